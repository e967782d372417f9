// Package replica has the rules of one replica of a partition: replication, the ISR, the high watermark, idempotent
// producers and transactions. The rules only compute. Each method takes values and returns Effects, which the replica actor
// performs.
//
//	offsets   0 ..... LogStartOffset ........ HighWatermark ........ LogEndOffset
//	                  | committed, readable   | appended, not yet    |
//	                                            safe on all of the ISR
//
// The topic's durability defines when a record is safe on a replica. Under durability=fsync the record must lie below the
// replica's flushed offset, under durability=replicated below its log end offset.
//
// In each leader epoch, a replica either leads or follows. The leader sends its log to the followers:
//
//	leader                                            follower
//	   Probe         "where does your log end?"  ------->
//	   <-------  Position    last epoch, log end offset, flushed offset
//	   Truncate      "remove what I do not have" ------->    repeated until the follower's log is a prefix of the leader's
//	   Append        batches, high watermark     ------->    accepted only if it begins exactly at the follower's log end
//	   <-------  Appended    new log end offset and flushed offset
//
// Messages may be lost, repeated or late. So every message names the leader epoch. After a restart of the follower's
// broker or replica actor, the log may be shorter than before. So every message except Probe also names the follower's
// incarnation and run. A run is the time from one start of the replica actor to the next. Within one run, the offsets that
// the follower acknowledges only grow.
//
// The leader proposes changes of the ISR, and the controller accepts or rejects them. The committed ISR is the one in the
// leader's metadata image.
//
// These invariants are checked where the state changes. A violation is a bug: the rules panic, and the replica actor stops.
//
//	LogStartOffset <= HighWatermark <= LogEndOffset
//	FlushedOffset  <= LogEndOffset
//	the HighWatermark never decreases within a LeaderEpoch
//	the HighWatermark advances only while the committed ISR has at least min.insync.replicas members
//	  (if the partition has fewer replicas than that: only while all of them are in the ISR)
//	a log is truncated below the HighWatermark only after an unclean election
//
// Start with leader.go, which decides what is committed.
//
//	leader_followers.go  whether a follower's log matches the leader's, and what the follower has acknowledged
//	leader_streams.go    which records the leader sends a follower next
//	window.go            how many bytes all leaders send to a broker that catches up
//	pace.go              which of these records count towards a throttle
//	leader_purged.go     followers that have missed tombstones or markers, because compaction has removed them
//	follower.go          the follower's side; follower_start.go, a follower that has lost its oldest records
//	isr.go               which ISR the leader proposes
//	min_isr.go           which batches the leader refuses while too few replicas are in sync
//	copies.go            which log a broker uses if it has a partition in several directories
//	inquiry.go           how long a leader answers clients after its broker has lost contact with the controller
//	producers.go         idempotent producers; producer_tree.go, how they are stored, frozen and expired
//	transactions.go      open transactions, their markers, and the last stable offset
//	guards.go            batches that have to wait until the coordinator has confirmed their transaction
//	parked.go            produce requests that wait for the high watermark
//	effects.go           what the actor has to do after an event
//
// Package cluster/sim runs these rules with simulated faults, and shows which invariant breaks when a rule is disabled.
// Other packages have the log itself (storage), the replica actor (actors/replica), and the election of leaders
// (metadata).
//
// DESIGN.md explains the design.
package replica
