// Package wire is the vocabulary of Troupe: the identifiers, messages and error codes that its
// parts exchange. It also encodes the messages in msgpack, for the links between brokers and for
// clients that use Troupe's native protocol. The rules of the cluster are in other packages, and so
// is all code that opens files or connections.
//
//	identifiers    ids.go: brokers, topics, partitions, epochs, offsets and producers; uuid.go: new ids
//	errors         errors.go: Kafka's error codes; an ErrorCode is an error
//	records        replication.go: requests to a replica and its replies, such as Produce and Fetch;
//	               pending.go: downloads from tiered storage; parking.go, gathering.go: fetches
//	               that wait; records.go: batches in a segment file, which a replica lends to a listener;
//	               disk_lock.go: a lock that may be held during disk I/O
//	memory         buffer.go: pooled bytes with a reference count; memory.go, budget.go: limits on the memory of
//	               requests; listing.go: the memory of an answer that lists every partition
//	metadata       metadata.go: what listeners read, and requests that change topics and configurations;
//	               metadata_cluster.go: reassignments
//	security       access.go: principals, operations, resources and ACLs; access_names.go: their names;
//	               access_parse.go: names that users type; access_texts.go: permissions in words; credentials.go: what
//	               brokers store of passwords; secret.go: texts that logs must not show; quotas.go: limits of clients;
//	               clients.go: the connected clients and the permissions that they need
//	operators      cluster.go: their requests; quorum.go: the voters of the metadata log; gossip_keys.go: key rotation;
//	               balance.go: the shares of the brokers, and the moves that even them
//	               backup.go: backups and restores; backup_work.go: what brokers tell each other for them
//	               tier.go: the state of a tiered partition; tier_report.go: totals, counters and the test of the store
//	               mirror.go: mirrors of other clusters; mirror_work.go: what brokers tell each other for them
//	groups         groups.go: requests to the coordinator; groups_consumer.go: KIP-848 and descriptions of groups;
//	               groups_streams.go: KIP-1071; group_partition.go: the partition whose leader coordinates a group
//	share groups   groups_share.go: members and offsets; share.go: the state of records; share_fetch.go,
//	               share_reader.go: fetching and acknowledging records; share_progress.go: lag
//	transactions   transactions.go: requests to the coordinator of a transactional id
//	schemas        schemas.go: requests to the built-in schema registry
//	reports        report.go: traffic, disks, topics and groups; disk_growth.go: when a disk is full;
//	               concern.go: what an operator should know about a broker; concern_sentences.go: the same from older brokers;
//	               explain.go: why a partition has a problem, or a group is behind; browse.go:
//	               records that the console shows; events.go: failures, elections and rebalances; figures.go: the
//	               values of metrics; actors.go: the actors of each broker; trend.go: the last hour of a topic or group
//	listeners      backend.go: what a broker does for the clients of all protocols; hosts.go: addresses of clients;
//	               patience.go: a time limit that progress renews;
//	               log_limit.go: a limit on repeated log lines; unread.go: putting back the first bytes of a
//	               connection; sendfile_linux.go, sendfile_other.go: sending records from their file
//	other brokers  peering.go: messages on links; hello.go: messages between brokers that have no link yet;
//	               sizes.go: the sizes of disks and logs, for the planner; relay.go: brokers without a link
//	encoding       kinds.go: the kinds of native requests, and the ranges of kinds; kind_names.go: their names,
//	               generated; codec.go: AppendMessage and Parse; codec_frame.go: frames; codec_fields.go: fields and
//	               lists; one more codec_*.go for each family of messages
//
// PROTOCOL.md describes the native protocol for authors of clients. A new feature gets a native request only if the
// command line or the Go client needs it. The table in native/requests.go says how to add one.
//
// Messages are immutable once sent: the receiver may keep a message, and the sender must not
// change it. Some messages lend memory (a Buffer, Records). The comments of these messages say which side releases the memory.
//
// Each term has one meaning in the whole project, unless its entry names another. If Kafka has a term for something, the
// project uses Kafka's term.
//
//	broker, BrokerID            a server process; its incarnation is one run of that process
//	replica                     one broker's copy of a partition. A complete replica has all committed records
//	leader epoch                grows with each election of a partition's leader
//	partition epoch             grows with each change of a partition's record in the metadata
//	log start, log end offset   the first offset kept; the offset that the next record gets
//	high watermark              the end of the records that every in-sync replica has: consumers read below it
//	last stable offset          the first offset of the oldest open transaction, or the high watermark if none is open:
//	                            read_committed consumers read below it
//	flushed offset              the end of the records that are fsynced
//	durability                  a setting of each topic. With durability=fsync, a record is committed once every in-sync replica
//	                            has fsynced it. With durability=replicated, it is enough that they have appended it
//	metadata log                the log with all changes to the cluster's metadata, which a Raft group replicates
//	metadata image              the metadata after the changes that a broker has applied so far
//	recovery epoch              how many times an operator has recovered the cluster after most voters were lost
//	controller                  the broker that leads the metadata log. Each broker has a controller actor,
//	                            which stores the broker's copy of this log, even while another broker is the controller
//	command                     a request to change the metadata. The controller refuses the command, or appends
//	                            records to the metadata log. The records take effect once they are committed
//	voter, learner, observer    a broker that votes on the metadata log; a broker that receives the log so that it
//	                            can become a voter; a broker that only fetches the log
//	lease                       the time in which a broker assumes that it still leads its partitions. Each heartbeat that
//	                            the controller answers extends the lease
//	inquiry                     the question "do I still lead?" of a leader without a lease. The leader sends the question to each
//	                            replica that could have been elected in its place
//	hint                        a broker's report to the controller that another broker may have failed. A LeaderHint is
//	                            something else: it names the leader of a partition to a client
//	silent broker               a broker that may be dead, but is not fenced yet: for example, its heartbeats have stopped.
//	                            The controller elects no leader on it
//	bulk link, control link     the two TCP connections between two brokers. The bulk link carries the messages that may be
//	                            large, and the control link all others
//	listener                    an address at which a broker serves clients, with a name and a security protocol; also
//	                            the code that serves these clients: package kafka or package native
//	endpoint                    the address that a broker advertises to the clients of one of its listeners
//	principal                   an authenticated user as ACLs name it, such as User:alice
//	coordinator                 the broker that manages a group or a transactional id. It leads the partition of
//	                            the internal topic in which the group or the id is stored
//	shard                       the actor that manages the groups or transactional ids in one partition of the internal topic
//	rules                       the code that decides how a broker reacts to an event, but performs no action itself: packages
//	                            metadata, replica, group, txn and share
//	effect                      an action that the rules return and an actor performs: send a message, append a batch, ...
//	turn                        the handling of one event by the rules of a group or a transactional id. It collects the effects
//	enlist                      make sure that the transaction of a producer includes a partition
//	topic actor                 the actor of a broker that starts, supervises and stops the broker's replicas of one topic
//	log directory               a directory with the logs of replicas, usually one on each disk (log.dirs)
//	syncer, truncator, keeper,  the goroutines of a log directory. The syncer fsyncs logs, and the truncator truncates them.
//	cleaner, scrubber           The keeper writes indexes and checkpoints, and removes files. The cleaner compacts logs. The
//	                            scrubber verifies all checksums, to find damage on the disk
//	journal                     a file of a log directory with a second copy of recent small appends, so that one fsync makes the
//	                            appends of many logs durable. It is replayed only after a crash
//	short                       of a replica or a metadata log: it may lack what it had confirmed, because its files were damaged,
//	                            removed or replaced by older ones
//	stray                       a log, or a file of a journal, that a broker has set aside. The broker never opens or deletes it
//	truncate                    remove the end of a log
//	reset                       remove all records of a log, which then starts at another offset
//	fence                       refuse messages of an older epoch or incarnation; a fenced broker leads no partition
//	admission control           limits on the bytes of requests that wait for an answer
//	validation                  checks of input from clients and other brokers
//	group, generation, member, member epoch
//	                            as in Kafka
//	stale name                  the host name of a broker in the first 35 seconds at a new IP address or in a new pod, while caches
//	                            of the DNS may have the old address. A stale image is something else: it lags behind the controller's
//	head                        the state of a partition's tier in the metadata: the range of offsets in the store, and the manifest
//	                            that names their objects. The head of a journal is something else: the place of its next write
//	twin                        another running cluster with the same id, made from copies of disks, that uses the same store
//	claim                       an object that each new controller puts into a store, so that twins notice each other. The type Claim
//	                            is something else: memory that a request has taken from a budget. So is the claim in a Hello: the
//	                            broker id that a cluster expects at an address
//	hold                        after a restore: the time in which restored records, tombstones and offsets do not expire by time.
//	                            Before a promotion: the state of mirrored topics in which producers retry instead of failing
//	cut                         the ends of all partitions at which a backup is consistent; also the steps that find these ends
//	halt                        the time during a cut in which the coordinators of transactions decide no commit
//	anchor                      keeps the records of a log readable while a backup copies them: retention and compaction wait
//	steward                     the goroutine on the controller's broker that copies all but the records for one mirror, such as
//	                            topics, settings and the offsets of groups
//	mark                        of a mirror: an offset and a time. A log that reaches the offset has all that the source had at that
//	                            time. Of a journal: a note that a replay must ignore the earlier entries of one log
//	concern                     something about a broker that an operator should know, with a kind and a remedy. A trouble is a
//	                            concern that makes the cluster unhealthy, and a warning is any other one
//	gossip key                  a secret with which brokers encrypt gossip (--cluster-key-file). Gossip is the exchange of
//	                            messages through which brokers find each other and detect failures
//	chaos token                 a secret that tests send to a broker to stop or crash its actors (--chaos-token-file)
//	floor broker                the minimal broker in bench/floor, with which benchmarks compare Troupe
//
// All ranges are half-open: the end of a range is the first offset after it.
//
// A comment that begins with "Kafka:" says what Apache Kafka does differently.
//
// Start reading at ids.go. This package imports no other package of Troupe.
package wire
