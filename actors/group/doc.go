// Package group has the consumer groups that this broker coordinates. Each group that clients use has an actor. The
// rules are in cluster/group.
//
//	Groups.Ask --> coordinator actor of the group --groupEmitted--> groupShard
//	     ^                                                             |
//	     '------------- answer, once the records are committed <-------'
//
//	groups.go        requests of clients, from any goroutine
//	coordinator.go   the actor of one group
//	shard.go         groupShard: the groups of one partition of the offsets topic; it implements coordinator.State
//	runs.go          the table of the groups of a shard, which any goroutine may read
//	transactions.go  offsets that producers commit in transactions
//	states.go        requests to the share coordinators, which store what each share group has processed
//	fold.go          builds groups from the records in the log
//	forward.go       requests that brokers forward to each other
//	config.go        the configuration of a group, from its settings and those of the broker
//	recorded.go      records the calls of the rules, for a replay after a panic
//	report.go        reports about groups; metrics.go has their metrics
package group
