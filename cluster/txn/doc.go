// Package txn has the rules of the transaction coordinator. The rules only compute. Every method of a Coordinator takes
// values and returns Effects, which the coordinator's actor performs.
//
//	    request, tick, committed records, written markers            Effects
//	               |                                                    ^
//	+--------------v----------------------------------------------------+-------+
//	| Coordinator: all transactional ids of one partition of __transaction_state|
//	|   transaction: the state of one id                                        |
//	|                                                                           |
//	|   Empty, CompleteCommit, CompleteAbort --partition added--> Ongoing       |
//	|   Ongoing --EndTransaction, timeout, InitProducerID--> Prepare*           |
//	|   PrepareCommit, PrepareAbort --all markers written--> Complete*          |
//	|   Empty, Complete* --InitProducerID--> Empty                              |
//	|   Empty, Complete* --unused for a long time--> tombstone                  |
//	+---------------------------------------------------------------------------+
//	               ^ Replay                                     | Records
//	+--------------+--------------------------------------------v---------------+
//	|  __transaction_state: the last record of an id is its state, as in Kafka  |
//	+---------------------------------------------------------------------------+
//
// The log is the source of truth. A rule changes the state when it emits a record, and never reverts the change. This is safe
// because answers and markers that depend on a record leave the coordinator only once the record is committed. If an append
// fails, the actor drops the whole Coordinator, and the next Coordinator replays the log.
//
// Invariants:
//
//	replaying the records gives the persisted state
//	a decision (Prepare*) in the log is never changed; only Complete* follows it
//	markers are sent only once the record with the decision is committed
//	Complete* is emitted once every partition has its marker
//	an id has one transaction at a time: requests that arrive during Prepare* wait, or get CONCURRENT_TRANSACTIONS
//	after epoch 32766, a producer gets another producer id: only markers have epoch 32767
//	from the confirmation of a halt to its end, no transaction is in the state PrepareCommit
//	each call gets one answer, at once or later; a cancelled call gets none
//	the same calls at the same times give the same effects
//
// Start with coordinator.go and effects.go, the interface of the package. Then read by subject:
//
//	transaction.go          the state of an id, and how it changes
//	init_producer.go        a producer gets its id and epoch, and the previous producer of the transactional id is fenced
//	add_partitions.go       partitions are added to a transaction, also those with the offsets of groups
//	end_transaction.go      commit and abort, in both versions of the protocol
//	markers.go              which broker gets which markers, and when markers are repeated
//	waiting.go              requests that wait for the end of the previous transaction
//	timeouts.go             transactions that take too long, and unused ids
//	halt.go                 commits that wait while a backup reads the ends of all partitions
//	describe.go             what operators see
//	records.go              the format of the log
//	config.go               limits and timeouts
//
// Other packages have the log (storage), the actors (actors/transaction), and what a marker changes in a partition
// (cluster/replica).
//
// DESIGN.md explains the design.
package txn
