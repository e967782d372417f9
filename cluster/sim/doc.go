// Package sim simulates whole clusters with the rules of packages replica and metadata. It has several brokers and one
// controller, a network that breaks links and loses messages, disks that lose unsynced records, clients, and faults. One
// schedule and one source of randomness drive everything, so the same seed always gives the same events.
//
//	controller ── metadata.Image, Commands, Liveness
//	machine ── disks, a clock, links to the other machines
//	   └── process ── a metadata.Image, connections to the other processes
//	          └── replicaActor ── replica.Leader or replica.Follower
//
//	truth    everything that any leader ever committed, for the checks below; the simulated brokers cannot read it
//
// These invariants are checked after every event (truth.go, truth_serving.go):
//
//   - below its high watermark, a replica has exactly the committed records
//   - every member of the ISR and the ELR (eligible leader replicas, KIP-966) has all committed records; with durability=fsync, it
//     has them on disk
//   - at most one replica leads in each leader epoch, and it starts to lead only once
//   - every batch that was acknowledged with acks=all is committed
//   - no batch of an idempotent producer is committed twice, unless the first copy was deleted
//   - the rules of a replica never panic
//   - a leader stops answering clients soon after another replica has begun to lead
//   - even without a controller, a leader answers clients as long as it can reach all replicas that could be elected in its place
//
// Some time after the last fault, each partition must have a leader and all its replicas in the ISR. The logs of these replicas
// must be equal and committed up to the end, and the leader must have no work left (truth_healed.go).
//
// A mutant is a deliberate bug: each mutant in mutants.go disables one rule. The simulation must detect each mutant;
// otherwise a run without a violation would prove nothing about that rule.
//
//	go test ./cluster/sim                                             20 seeds
//	go test ./cluster/sim -sim.mutantseeds 2000                       also every mutant, with up to 2,000 seeds each
//	go test ./cluster/sim -sim.seed 4711 -v                           one seed, with a trace of all events
//	go test ./cluster/sim -run Protocol -sim.seeds 50000 -timeout 2h  50,000 seeds
//
// RunBalancing adds the planner to such a cluster, with sizes, racks, disks and late reports (balancing.go). Its tests are in
// package balancing.
//
// Start with world.go. Then read replica.go, which takes the place of the replica actor, and truth.go. The schedule and the
// randomness are in package play. Package groups simulates Kafka's groups, package transactions simulates transactions,
// package shares simulates share groups, and package mirroring simulates mirrors.
package sim
