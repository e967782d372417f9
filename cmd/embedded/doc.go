// Package embedded runs Troupe brokers inside a Go program or test. A test needs no container and no configuration:
//
//	func TestOrders(t *testing.T) {
//		cluster := embedded.Start(t, 1) // one broker, until the end of the test
//		client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...))
//		// ...
//	}
//
// Any Kafka client can use the addresses, and so can package wire/client. The brokers are the same as those of the command
// "troupe broker", and listen at free ports of the loopback interface.
// Tests can run in parallel, and each can have several clusters.
//
// # Faults
//
// A cluster of three brokers replicates each partition to all of them, and survives the failure of any one broker:
//
//	cluster := embedded.Start(t, 3)
//	cluster.CreateTopic("orders", 6)
//	leader := cluster.Leader("orders", 0)
//	leader.Kill()
//	// the program under test must go on now
//	leader.Start()
//
//	Fault    End of the fault  Effect on the connections of the broker
//	Kill     Start             all connections break, and new ones are refused
//	Stop     Start             as with Kill, but clients first get their answers, and other brokers take over the partitions
//	Pause    Resume            all connections stay open, but the broker does not answer
//	CutOff   Reconnect         connections with other brokers break, and new ones fail; clients still reach the broker
//
// [Cluster.CutPower] kills several brokers at the same time, and they lose data that they have not synced. [Broker.Move] gives a
// broker that is down a new address.
//
// Other brokers take over the partitions of a killed broker at once, and those of a paused broker after some seconds.
//
// # Data
//
// The data is in memory, and survives Kill. With [Config.Dir], the data is in a directory, and a later cluster can use it again. A broker in memory
// keeps all records until their retention ends, so a test with gigabytes of records needs a directory.
//
// # Logs and errors
//
// A failed test shows the last lines of the brokers' log. Misuse, such as a second Kill of the same broker, ends the test with an error.
// For methods that may end the test, the rule of [testing.T.FailNow] applies: call them from the goroutine of the test.
//
// # Outside of tests
//
// [New] returns an error instead of ending a test. Use it in programs, or in TestMain if all tests of a package share a cluster. The methods
// of a cluster from New panic after misuse.
//
// # Global state
//
// Importing this package changes global variables of two other packages:
//
//   - SHARD_COUNT of github.com/orcaman/concurrent-map (v1, not v2) becomes 1, so that the actor runtime starts faster.
//     If the program has such maps too, each has only one shard. The program must not fill them in the initialization of
//     a package, and must not change SHARD_COUNT while brokers run.
//   - [net/http.DefaultServeMux] gets /debug/pprof/ and /debug/vars, because the brokers import net/http/pprof and expvar.
//     The brokers do not serve that mux. To keep these pages private, give the program's own HTTP server another mux.
package embedded
