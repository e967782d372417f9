// Package replica has the replicas on this broker. Each replica actor owns the log of one partition, and leads or
// follows. When a replica actor is started again, it recovers its state from the log. The rules are in
// cluster/replica.
//
//	listeners, coordinators
//	      |  Produce, Fetch, ListOffsets, ...                                  new metadata images
//	      v                                                                            v
//	  Partitions --finds--> Partition <---------- replica actor <--- topic actor <--- Host
//	                          |  admission: bytes in flight, Produce requests without an answer
//	                          |  LeaderView, FollowerView: what readers see
//	                          '  parking: fetches that wait for new records
//
//	partitions.go, partition.go   the table of partitions, and the state of a partition that all goroutines may read
//	admission.go                  admission control, before the mailbox of a replica
//	reading.go, offsets.go        fetches and requests for offsets, which bypass the mailboxes
//	replica.go                    the replica actor; messages.go has the messages of all actors
//	leading.go, following.go      what a replica does as a leader, and as a follower
//	streams.go, parked.go         how a leader sends batches to followers, and when it answers producers
//	catch_up.go, link_room.go     how it reads pieces for a follower that is behind, in turns with the other leaders
//	transactions.go               how transactions begin and end in a partition
//	shares.go, share_*.go         share groups that read a partition; dead_letters.go copies records that they cannot process
//	isr_proposals.go, throttle.go what all leaders of a broker share: proposals to the controller, and the rate for new replicas
//	give_way.go                   how a move between brokers gives way to producers
//	recorded.go                   records the calls of the rules, for a replay after a panic
//	mutants*.go                   deliberate bugs, which only special builds have
//	topic.go, topic_*.go          supervises the replicas of one topic, and reports damaged logs
//	dir_moves*.go                 moves replicas between the log directories of this broker
//	host.go, host_*.go            starts, changes and stops replicas when the metadata changes
//	inquiries.go                  while this broker has no lease, asks the others whether it still leads
//	tiering.go, history.go        the part of a replica in tiered storage, and reads from both tiers
//	proof.go                      a replica asks the store before it removes or skips uploaded records
//	mirroring.go                  the part of a leader in a mirror
//	backups.go                    the end of a partition for a backup; filling.go fills a log from a backup
//	browsing.go                   reads records that the console shows
//	collector.go, reports.go      metrics, and reports for the console; metrics.go and append_counts.go have the counters
//	forwarder*.go, forwarded.go   requests that this broker forwards to other leaders, and requests that other brokers forward to it
//
// How a Produce is handled: Partitions.Produce or ProduceHere finds the partition and admits the batch. The replica actor appends the
// batch and sends it to the followers. With acks=all, it answers once the high watermark has passed the batch.
package replica
