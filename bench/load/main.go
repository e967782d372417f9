// Command load measures brokers with real clients. It produces the figures of bench/RESULTS.md. The script .ci/run uses some of its scenarios
// as tests.
//
//	go run ./bench/load SCENARIO [flags]
//
//	kafka         compares Troupe with Apache Kafka                                       compare_kafka.go
//	small         compares many small producers on volumes with limited IOPS              small.go
//	restart       compares how a broker catches up after a restart under load             restart.go
//	clients       compares how much CPU time client libraries need                        compare_clients.go
//	transactions  measures the cost of transactions, and compares them with Kafka's       compare_transactions.go
//	security      measures the cost of encryption, logins and ACLs                        compare_security.go
//	mirror        compares how fast MirrorMaker 2 copies to and from Troupe and Kafka     compare_mirrormaker.go
//	shares        compares how fast share groups process records on Troupe and Kafka      compare_shares.go
//	streams       measures a Kafka Streams application on Troupe and on Kafka             compare_streams.go
//	side-by-side  compares Troupe with the minimal broker in bench/floor                  compare_floor.go
//	regression    compares the CPU time of a broker with that of another version          regression.go
//	broker        measures start, memory and allocations of one broker                    broker.go
//	dev           compares how quickly troupe dev and Apache Kafka serve a test           dev.go
//	cluster       measures throughput, elections and replication of a cluster             cluster.go
//	groups        measures rebalances, commits and lag of consumer groups                 groups.go
//	growth        measures what small events cost in a cluster of ten times the size      growth.go
//	failover      measures how long partitions acknowledge no record while brokers fail   failover.go
//	balance       measures how a cluster gives a new broker its share                     balance.go
//	backup        measures speed, memory and requests of backups and restores             backup.go
//	tiering       measures reads, latency, new replicas and memory with tiered storage    tiering.go
//	migration     measures first copy, lag and promotion of a mirror of Apache Kafka      mirror.go
//	registry      measures failover, start and memory of the registry, and validation     registry.go
//	kill          checks that a killed broker loses no acknowledged record                kill.go
//	join          checks that brokers that start together form one cluster                join.go
//	mutants       checks that the command troupe chaos finds deliberate bugs in Troupe    mutants.go
//
// Each scenario builds Troupe and starts brokers with free ports on temporary directories.
//
//	scenario.go   a scenario as a command, with its report as a table or as JSON
//	compare.go    the rules that make a comparison fair; runner.go runs the systems in turns, after warm_up.go has warmed them up
//	sample.go     the quantities of one run
//	workload.go   describes a load; produce.go, consume.go, latency.go and silence.go run and measure it
//	system.go     the brokers under load; topics.go creates and deletes their topics
//	client_*.go   client libraries
//	batches.go    producers and consumers that need little CPU time, for measurements that depend only on the brokers
//	              many_clients.go runs a thousand of them, and highest_rate.go finds the rate that the brokers sustain
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	root := &cobra.Command{Use: "load", Short: "Measure brokers with real clients", SilenceUsage: true, SilenceErrors: true}
	for _, s := range []scenario{
		kafkaScenario(), clientsScenario(), transactionsScenario(), securityScenario(), mirrorMakerScenario(), streamsScenario(),
		sharesScenario(), sideBySideScenario(), regressionScenario(), brokerScenario(), clusterScenario(), groupsScenario(),
		failoverScenario(), balanceScenario(), backupScenario(), tieringScenario(), mirrorScenario(),
		registryScenario(), smallScenario(), restartScenario(), growthScenario(), devScenario(), killScenario(), joinScenario(), mutantsScenario(),
	} {
		root.AddCommand(s.command())
	}
	root.AddCommand(loginsCommand())
	if err := root.ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		stop()
		os.Exit(1)
	}
}
