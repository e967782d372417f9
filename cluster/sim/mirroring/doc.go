// Package mirroring simulates a cluster that follows a source, and is then promoted. It runs the rules of package mirror, the
// commands of package metadata, the offsets of package group, and the producers of package replica. A seed always gives the
// same run.
//
//	source.go, source_changes.go   a model of Kafka: it elects, loses records, compacts, deletes, and adds partitions
//	puller.go, steward.go          take the place of actors/mirror; their requests are late, cut or lost (task.go)
//	replica.go, controller.go      two brokers, whose images can be old
//	producer.go, consumer.go       clients that move from the source to this cluster
//	faults.go                      faults, and the operator
//
// These invariants are checked during the whole run (truth.go, truth_clients.go):
//
//   - each committed batch is the source's at that offset, and follows the same batches as there
//   - nothing between the start and the end is missing, and no record stays without its tombstone or marker
//   - a partition stops or restarts only if the source has given a cause, and a stop names all lost offsets
//   - the last stable offset fits the log, and no client writes while a transaction of the source is open
//   - every acknowledged batch is in the log once, also if its producer has sent it to both clusters
//   - no consumer skips a record, or is sent back to records that it has read
//   - no copied offset is ahead of its group's input or output, or replaces a local commit or a newer copy
//   - a planned promotion loses nothing that the source had before the last survey
//
// After the faults, the logs and offsets must become equal to the source's. Then the promotion must succeed, a forced one
// without the source, and all clients must finish (settled.go). The simulation must detect every bug in mutants.go.
//
// The checks allow these limits of the rules:
//
//   - The copy can go on after a loss at the source, if the cursor names the lost offsets as unverified, or the log is empty.
//   - A replaced leader of the source hides the newest records from a round and from a promotion, while it still answers.
//   - An offset does not wait for output in a partition that is stopped, not mirrored yet, or in its first copy. The
//     last copy before a promotion waits only for the holding topics. While the rounds are stuck, a group's first offset
//     waits for no output.
//   - Consumers can skip records of a partition in which the source has lost records. They can also do so if the operator
//     empties a partition, and forces its promotion before it has reached their offsets again.
//   - A consumer must restart if it brings a source's epoch that has jumped above the epoch of the promotion.
//
// The simulation has no reverse mirror, no ACLs, and no unclean election or compaction in this cluster. Package sim simulates
// replication.
//
//	go test ./cluster/sim/mirroring                                 20 seeds
//	go test ./cluster/sim/mirroring -sim.mutantseeds 2000           also every mutant
//	go test ./cluster/sim/mirroring -run Mirrors -sim.seed 4711 -v  one seed, with a trace
package mirroring
