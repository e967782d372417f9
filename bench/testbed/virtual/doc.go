// Package virtual runs unmodified brokers and clients in virtual time (testing/synctest), with disks, stores and a network in memory.
//
//	World ---- Cluster ---- Broker ---- process: node.Start, as in "troupe broker"
//	  |                       |            |-- faultfs: slow, hanging or full
//	  |                       |            '-- sockets, which end with the process
//	  |-- stores              |-- Devices: the operations and bytes that each disk manages in a second
//	  '-- Network             '-- crashfs: what a kill or a power cut leaves
//
// Virtual time advances only while all goroutines wait, and a wait for a sync.Mutex does not count. So no code may hold a mutex while it
// waits for a disk or a peer. If the clock stands still, the package ends the test and prints the goroutines that stop it.
//
// The package's own test, in random_test.go, runs all features under random faults. It needs the build tag synctests, which gives
// franz-go suitable locks. bench/CHAOS.md says how to run it. Begin with world.go.
package virtual
