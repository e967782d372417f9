// Package doctor has the rules of the command troupe doctor: they find what an operator should change on a machine and in a cluster.
//
//	machine.go, measure*.go   a machine: open files, memory, clock and disks
//	temporary.go              log directories and stores that the system cleans
//	machines.go               the machines of running brokers, and differences between their clocks
//	cluster.go                a cluster: addresses of the brokers, partitions, replicas, versions
//	balance.go                empty and overloaded brokers, and what keeps the cluster from balancing itself
//	backups.go                missing, failed and old backups, and a restore that has not ended
//	tiers.go                  the store of tiered topics: whether it works, and is the same for all brokers
//	journals.go               damaged journals, before and after the start of the broker
//	certificates.go           certificates that are missing, not valid, or about to expire
//	settings.go               settings that a broker objects to
//	upgrade.go                a rolling upgrade, before the first broker restarts
//
// The rules are pure functions from facts to findings. ReadMachine collects the facts about this machine. cmd/troupe
// collects the facts about a cluster, in which each broker reports the facts about its own machine.
package doctor

// Finding is something that an operator should change.
type Finding struct {
	Subject string // what has the problem, such as a directory
	Problem string // a sentence without a full stop
	Mend    string // the line that mends the problem: a command, or a line of a configuration; "" if it is unknown
	Where   string // where the line belongs, such as the configuration of broker 2; "" for a shell
	Advice  bool   // everything works without the change
}

// NeedsMending reports whether a finding is more than advice.
func NeedsMending(findings []Finding) bool {
	for _, f := range findings {
		if !f.Advice {
			return true
		}
	}
	return false
}
