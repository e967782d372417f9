// Package group has the rules of Kafka's groups: their members, the assignment of partitions, and the committed offsets.
// The rules only compute. Every method takes values and returns Effects, which the coordinator's actor performs.
//
//	         request, tick, metadata image                  Effects
//	               |                                           ^
//	+--------------v-------------------------------------------+----------------+
//	| Group        Handle, Tick, TopicsChanged, Cancel                          |
//	|  +--------------------------+   +--------------------------------------+  |
//	|  | classicGroup             |   | consumerGroup (KIP-848)              |  |
//	|  | generations, JoinGroup   |   | epochs, heartbeats; the coordinator  |  |
//	|  | and SyncGroup; the leader|   | assigns the partitions               |  |
//	|  | assigns the partitions   |   |                                      |  |
//	|  +--------------------------+   +--------------------------------------+  |
//	|  +---------------------------------------------------------------------+  |
//	|  | streamsGroup (KIP-1071): the threads of a Kafka Streams application |  |
//	|  +---------------------------------------------------------------------+  |
//	|  | shareGroup (KIP-932): consumers that share partitions               |  |
//	|  +---------------------------------------------------------------------+  |
//	|  +--------------------------------------+  +---------------------------+  |
//	|  | offsets: commit, fetch, expire       |  | history of rebalances     |  |
//	|  +--------------------------------------+  +---------------------------+  |
//	+---------------------------------------------------------------------------+
//	               ^ Replay: one record after the other        | Records
//	+--------------+-------------------------------------------v----------------+
//	|  __consumer_offsets: the group's records, in Kafka's binary formats       |
//	+---------------------------------------------------------------------------+
//
// A classic group uses JoinGroup and SyncGroup. In this package, a consumer group is a group that uses the protocol of
// KIP-848, also called the consumer protocol. A Streams group is a group that uses the protocol of KIP-1071, also called
// the streams protocol. A group that has only offsets is none of these. An empty group can change to another of these
// protocols, and keeps its committed offsets. A share group is the exception: it keeps its type until an operator deletes the
// group. A share group has no committed offsets: the share coordinators store its progress (package share).
//
// The log is the source of truth: replaying a group's records gives its persisted state. A rule changes the state when
// it emits a record, and never reverts the change. This is safe, because each answer waits until the log has committed the
// records that were emitted before this answer. If an append fails, the coordinator drops the whole Group, and the next coordinator
// replays the log. There is one exception: if the log refuses the offsets of a transaction, the Group removes only these
// offsets (offsets_pending.go).
//
// Invariants:
//
//	replaying the records that a group emitted gives its persisted state
//	the committed offset of a partition is the last one in the log that belongs to no open or aborted transaction
//	a commit is accepted only from a member of the present generation or epoch, or while the group has no members
//	    (exceptions: in a transaction, old clients commit without naming a member; a member of a consumer group or a
//	    Streams group may commit at an earlier epoch if it has owned the partitions without a break since then)
//	offsets of a topic expire only while no member subscribes to it
//	each call gets one answer, at once or later (until then the call is parked); a cancelled call gets none
//	the same calls at the same times give the same effects: nothing depends on the order of a map
//
// Start with group.go and effects.go, the interface of the package. Then read by subject:
//
//	classic.go              states of a classic group; classic_join.go, classic_sync.go ..., one file for each API
//	classic_expire.go       members that miss their session timeout; consumer_expire.go, the same for a consumer group
//	classic_static.go       static members that restart
//	consumer.go             state of a consumer group; consumer_heartbeat.go, its API
//	consumer_reconcile.go   how members reach their target assignments
//	assign.go               assignors, which compute the target assignments
//	members.go              rules for the members of consumer, Streams and share groups: their ids, progress and deadlines
//	streams.go              state of a Streams group; streams_heartbeat.go, its API
//	streams_topology.go     internal topics and tasks of an application; streams_assign*.go, which member gets them
//	shares.go               state of a share group; shares_heartbeat.go, its API; shares_assign.go, which members get a partition
//	shares_states.go        requests that go to the share coordinators, which store the progress of a share group
//	migrate.go              changes between the protocols
//	offsets.go              committed offsets; offsets_commit.go, offsets_fetch.go ..., one file for each API
//	offsets_pending.go      offsets that are committed as a part of a transaction
//	history.go              the last rebalances
//	records_*.go            record formats of the log
//	embedded.go             metadata that consumers exchange through a classic group
//
// Other packages have the log (storage), the actors (actors/group), and the formats of requests (wire/kafka).
//
// DESIGN.md explains the design.
package group
