// Package metadata holds the metadata of a cluster and the rules by which it changes. The rules are pure functions: they
// use no clock, disk, network, locks or random numbers.
//
//	          Command ── Decide(img, env) ──> Decision{Records, Reply}
//	                          ^                   |
//	                          |                   | EncodeRecords: one entry of the metadata log
//	                          |                   v
//	Image ────────────────────┴──────── Apply(index, records) ──> next Image, Delta
//	(immutable, shared by all readers)
//
// The controller keeps two images. The committed image follows from the committed log. The speculative image also has the
// controller's own uncommitted entries. The controller passes the speculative image to Decide, so that each entry is
// applied to exactly the state that it was computed for. Every broker applies the committed entries and so has the same
// image. The Delta lists what an entry changed.
//
// Invariants:
//   - An Image never changes. Any goroutine can read it.
//   - Apply depends only on the image, the index and the records: the same log gives the same image.
//   - An entry that Apply refuses leaves the image unchanged. A record names the epochs that it was made for. If the image has
//     other epochs, this broker's log differs from the controller's, and the broker must not apply any more entries.
//   - Apply accepts the records that Decide returns for the same image.
//   - A refused command changes nothing, with one exception: a refused ISR proposal can still raise the partition epoch, so that a
//     delayed copy of the proposal is invalid.
//   - The lower bits of a broker's epoch are the index of the log entry that registered the broker. The upper bits are the
//     recovery epoch: how many times the cluster was recovered after it had lost most of its voters (recover.go).
//   - Leader epochs and partition epochs never decrease.
//   - Topic numbers are never reused, and neither are raft ids, which identify voters and learners. The controller reuses the
//     broker id of a removed broker only if a new broker requests this id.
//
// In this package, a replica is complete if it has all committed records.
//
// Where to begin:
//
//	image.go, topic.go            the image, and how a million partitions fit into memory
//	records.go, apply.go          the records, and how they change the image
//	command.go                    commands; each command is in the file with its name, such as create_topics.go
//	versions.go                   the metadata versions, and the features that wait for each
//	elect.go, availability.go     elections, the ISR, and the ELR (eligible leader replicas, KIP-966)
//	placement.go, reassign.go     the brokers of new partitions; moves to other brokers
//	balancer.go, moves.go         the planner of package balance in the controller; its moves in the image
//	config_sources.go             which value of a configuration key is in force; package settings has the keys
//	twins.go                      the claim to the stores, and the alarm about another cluster with the same id
//	backups.go, restore*.go       the running backup, and the steps of a restore; saved.go, the metadata in a backup
//	mirrors.go                    mirrors of other clusters, and their topics
//	schemas.go, schemas_own.go    the built-in schema registry, and its ownership of the topic _schemas
//	local_access.go               users, ACLs and quotas; the packages access and quota have their rules
//
// DESIGN.md explains the design.
//
// The controller also has state that is not in the log. A new controller begins without this state. Three types hold it.
// They use no clock, so the controller passes the time to them:
//
//	heartbeats, hints, now ──> Liveness ──> ChangeBrokers      which brokers are fenced (liveness.go)
//	raft's progress, now   ──> Quorum   ──> VoterChange        which brokers vote (quorum.go)
//	size reports, now      ──> Balancer ──> ChangeMoves        which replicas move (balancer.go)
//
// The Lease of a broker (lease.go) ends before the broker's session at the controller. After its lease, a broker may be
// fenced without knowing it, because the log entry that fences it may not have arrived yet. During a lease, the controller
// fences a broker only if other brokers report that its process has ended.
//
// Brokers send commands and replies as bytes (command_codec.go, reply_codec.go). Brokers that do not vote also receive the
// log entries as bytes (entries_codec.go).
//
// Other packages run raft (actors), store the metadata log (storage), exchange gossip (cluster/gossip), and have the rules
// of a single replica (cluster/replica).
package metadata
