// Package tiering has the tests of sim.RunTiering, which simulates a cluster with tiered storage. They are in a
// package of their own, so that they have their own number of seeds.
//
//	go test ./cluster/sim/tiering -sim.seeds 200                  200 seeds
//	go test ./cluster/sim/tiering -sim.mutantseeds 2000           20 seeds, and every mutant
//	go test ./cluster/sim/tiering -run Tiering -sim.seed 4711 -v  one seed, with a trace of all events
package tiering
