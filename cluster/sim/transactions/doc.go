// Package transactions simulates transactions with the rules of packages txn, replica, group and backup. It has three brokers
// with leaders and coordinators, transactional clients, consumers, and a network that loses, delays and repeats messages.
// The clients use both versions of the transaction protocol, wire.TransactionV1 and wire.TransactionV2. One schedule and
// one source of randomness drive everything, so a seed always gives the same run.
//
//	program                  an application with a transactional id
//	└── producer             one process of the program: it makes one transaction after the other
//	    └── member           its member of a consumer group, if the program consumes the input topic
//	reader                   a consumer with read_committed
//	monitor                  a consumer with read_uncommitted, which commits its positions without a transaction
//	cutter                   takes the cuts of backups with backup.Cut; only in the runs with an even seed
//
//	broker                   a broker with its own clock and metadata image
//	└── leader               a partition that the broker leads: replica.Producers, replica.Guards and the log
//	    ├── coordinator      txn.Coordinator, if the partition belongs to __transaction_state
//	    └── groupShard       group.Group for each group, if the partition belongs to __consumer_offsets
//
//	partition                its committed batches, the batches that may still be lost, and its present leader
//	truth                    every transaction and all that was committed, for the checks below. The simulated
//	                         brokers cannot read it.
//
// These invariants are checked during the whole run (truth.go, transaction.go):
//
//   - the outcome of a transaction is the same everywhere: in the answer to the client, in each partition, and in the
//     offsets
//   - a transaction is committed only if its client has requested the commit
//   - a consumer reads a batch only after the marker of its transaction is committed, and reads the batches of a
//     transaction in their order
//   - all consumers of a partition receive the same batches
//   - no record of the input topic is processed in two committed transactions
//   - the last stable offset never decreases in a leader epoch
//   - when a leader appends a batch of a transaction, the coordinator knows that the transaction includes the partition
//   - the coordinator never changes a decision in its log, and no producer gets epoch 32767
//   - the coordinator of a group returns the committed offsets that follow from its log
//
// Each valid cut is restored: the logs end at the cut, and then get an abort marker for each open transaction. These
// invariants are checked for cuts (restore.go, halt.go):
//
//   - each transaction is whole or absent, with its offsets, and none stays open
//   - a transaction is whole if it was committed before the cut began
//   - no committed position is ahead of its records
//   - a halt delays the end of a transaction for at most wire.LongestHalt
//
// After the faults have ended, a cut must be valid, and every client must commit transactions again.
// Then the clients stop, and all transactions
// must end: no coordinator has an open transaction, and every consumer reaches the end of the log. The consumers must
// have received all batches of each committed transaction, and none of the aborted ones. Exactly the input records
// below the committed offsets must have been processed (settled.go).
//
// A mutant is a deliberate bug: each mutant in mutants.go disables one rule. The simulation must detect every mutant. Three
// mutants disable rules of package storage: cut-keeps-index, aborted-record-replaces-key and marker-compacted-before-data.
// The simulation has only simple models of these rules (log.go, compaction.go). The real rules are checked in package
// storage, by TestReadCommittedSkipsAbortedRecordsOfRandomLogs and TestReadCommittedSkipsAbortedRecordsOfRandomCompactedLogs.
//
// In TransactionV1, all transactions of a producer have the same epoch. So a late EndTxn request or marker can end the
// producer's next transaction, in Kafka too. The simulation sends no such late copies. It does send late copies of
// batches, because leaders recognize them by their sequences.
//
//	go test ./cluster/sim/transactions                               20 seeds
//	go test ./cluster/sim/transactions -sim.seed 4711 -v             one seed, with a trace of all events
//	go test ./cluster/sim/transactions -sim.seeds 50000 -timeout 2h  50,000 seeds
//
// Start with world.go. Then read leader.go, coordinator.go and groups.go, which take the place of the actors, and
// truth.go. Other packages have the schedule and the randomness (play), the replication of the log (sim), and the
// members of groups with all their faults (groups).
package transactions
