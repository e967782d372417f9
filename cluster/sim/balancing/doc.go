// Package balancing has the tests of sim.RunBalancing, which simulates a cluster that repairs and balances itself. They are in a
// package of their own, so that they have their own number of seeds.
//
//	go test ./cluster/sim/balancing -sim.seeds 200                  200 seeds
//	go test ./cluster/sim/balancing -sim.mutantseeds 2000           20 seeds, and every mutant
//	go test ./cluster/sim/balancing -run Planner -sim.seed 4711 -v  one seed, with a trace of all events
package balancing
