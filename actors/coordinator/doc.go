// Package coordinator runs the coordinators of an internal topic. In this package, a coordinator is an actor, also called
// a shard. A shard manages the groups or transactional ids whose records are in one partition of the topic. It runs on the
// broker that leads this partition, and keeps the state that results from the records. There are three kinds of
// coordinators: for consumer groups, for transactions, and for the progress of share groups. Each kind supplies a State,
// and this package does the work that is the same for all kinds.
//
//	            Shards: one shard for each partition that this broker leads
//	                                  |
//	log --committed records--> Fold --Loaded--> State <-- messages of clients
//	 ^                                           |
//	 '---- one batch at a time <--- Emit(records, effect)
//	                |
//	                '-- committed --> Effect.Release: answers and messages that depend on the records
//
// When a shard starts, its Fold builds the state from the committed records, and State.Loaded takes over the result.
//
// Invariants:
//
//   - A shard belongs to one leader epoch. It first loads all records of the partition, and appends records only in this
//     epoch. So a coordinator that has been replaced, and does not know it yet, can commit nothing.
//   - The state changes when records are emitted. An effect, such as an answer to a client, is carried out only when
//     all records emitted before it are committed. So no client sees a state that could still be lost.
//   - If the outcome of an append is unknown, the shard fails. A new shard then loads the partition again, so the State
//     need not undo any change.
//   - If the leader refuses the records of a transaction, for example because the transaction has ended, the shard
//     continues. This is the only case in which the State must undo the changes that it made for emitted records.
//
// Start starts the coordinators of one kind. Each State gets a Runtime, and emits its records through it. The smallest
// example is in runtime_test.go.
//
// A client's request can belong to a transaction, for example a commit of offsets. The records of such requests, and the
// markers that end the transactions, have batches of their own: see append_transactional.go. A TransactionalFold gets
// both the records and the markers.
package coordinator
