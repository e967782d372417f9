// Package balance decides where replicas live. Its rules are pure: they take the state of a cluster and the time, and return
// moves. Each move is an ordinary reassignment, so this package plays no part in keeping records safe.
//
// A [Planner] works on these goals, in this order. A move improves one goal, and harms none above it.
//
//	Repair, Drain  replace replicas that are gone, or on a broker that is being removed; fewest copies first   repair.go
//	Room           relieve a disk above 85 % until it is below 80 %, first within its broker                   room.go
//	Racks          spread a partition over as many racks as it can have                                        racks.go
//	Shares         even the bytes, the replicas, and the replicas of each topic                                shares.go
//	Leaders        even the preferred leaders, within each topic and then in total                             leaders.go
//
// A round builds a model of the cluster after all running moves (model.go). It then goes through the goals twice. The first
// pass begins the moves that are allowed now and have a slot (slots.go). The second pass is a preview: it continues without
// slots and waiting times, and so finds the next moves. The planner cancels only its own moves (cancel.go).
//
// While sizes stay the same, each move lowers an ordered list of costs, so moves end and no state returns. Against changing
// sizes, a goal begins and ends at different limits, and a moved replica rests for an hour.
//
// The time of a round is linear in the number of replicas, plus a search of bounded length.
//
// [Place] and [Choose] choose brokers for new replicas, and [Spread] plans a reassignment for an operator.
//
// Start with planner.go.
//
// DESIGN.md explains the design.
package balance
