// Package chaos injects faults into a cluster of real processes while clients use it, and checks that no record was
// lost, duplicated or reordered.
//
//	run.go          a whole run: the faults of a plan on a Stage, and the verdict
//	plan.go         which faults come when, from a seed
//	fault.go        the table of faults; fault_*.go: how they are injected
//	aim.go          which broker a fault hits, and at which moment
//	nemesis.go      injects the faults of a plan; disturb.go: the active faults of each broker
//	balancing.go    brokers that join and are removed during the faults
//	backups.go      backups during the faults, and their restore; backups_check.go: the checks of a restored cluster
//	tiering.go      tiered topics, and readers of their old records; tiering_check.go: the checks of their store
//	control.go      requests to the admin port of a broker; segments.go: the files that faults damage
//	target.go       the cluster that is hit: processes of this run, or another cluster (external.go, running.go)
//	stage.go        a cluster under load, from its start until everything is read back
//	observer.go     leaders, in-sync replicas and the controller, as the brokers report them
//	load.go         writers and readers of several client libraries; client_*.go: one library each
//	transfers.go    a program that consumes and produces in transactions, exactly once
//	workload.go     what other clients do beside the load; workload_*.go: one workload each
//	readback.go     final readings, and the comparison of replicas
//	report.go       the result, as a table and as JSON; the package page writes it as an HTML page
//	benchmark.go    the figures by which releases and systems are compared
//
// The load is an open loop: it offers records at fixed times, whether the cluster answers or not. If the load stopped during a fault, the
// effect of the fault would not be visible. Package history checks what the clients saw.
//
// A seed determines the order and the durations of the faults. Two runs with the same seed still differ, because
// processes do not run at exactly the same speed each time.
//
// A fault is effective if two conditions hold. First, the victim was seen dead or stopped. Second, an effect followed: a leader epoch changed,
// an ISR shrank, the controller changed, or a client got no acknowledgement for 250 ms. A fault of disks or links is also effective if the
// victim reports disturbed operations. If a run has too few effective faults or too little load, its verdict is "unknown".
package chaos
