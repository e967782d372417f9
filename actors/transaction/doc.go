// Package transaction runs the transaction coordinators of this broker. The rules are in cluster/txn.
//
//	Transactions.Ask --> shard --records--> partition of the transactions topic
//	     ^                 |                             |
//	     '---- answer -----+-------- committed ----------'
//	                       |
//	                       '--markers--> leaders of the partitions in the transaction
//
// A shard is an actor. It has all transactional ids whose records are in one partition of the transactions topic. So a
// transactional id has neither an actor nor a goroutine of its own.
//
//	transactions.go  methods that any goroutine may call, for requests from clients and from the leaders of partitions
//	shard.go         the actor, which passes events to a txn.Coordinator and carries out the returned effects
//	markers.go       markers for the partitions of this broker and of others
//	halt.go          delays commits while a backup reads the ends of all partitions
//	forward.go       requests that brokers forward to each other
//	list.go          lists of transactional ids, for operators
//	open.go          the open transactions of the cluster, including those that hang
//	metrics.go       metrics of the coordinators and their transactional ids
//	recorded.go      records the calls of the rules, for a replay after a panic
//	mutants*.go      deliberate bugs, which only special builds have
package transaction
