// Package actors assembles one broker out of its actors. Each kind of actor has a package of its own. Of these packages, each imports
// only those to its left:
//
//	system <- replica <- coordinator <- group, transaction, share
//	system <- replica <- observer
//	group, observer <- explainer
//	system <- controller
//	controller <- twin
//	replica, twin <- tier <- backup
//	group, controller <- mirror
//	coordinator, controller <- registry
//	actors    imports all of them: Broker starts and stops the parts, and has the methods that listeners and links call
//
//	broker.go                        Start and Stop of all parts
//	broker_actor.go                  the broker actor: passes each new metadata image to the parts
//	backend.go, backend_cluster.go   methods for the listeners; forwarder.go has those for native clients
//	backend_security.go              methods for ACLs, quotas and the credentials of users
//	backend_backups.go               methods for backups and restores; backend_mirrors.go, for mirrors
//	backend_unregister.go            the method for Kafka's request UnregisterBroker
//	broker_links.go                  methods for the links to other brokers
//	health.go, health_racks.go       whether the cluster is healthy, and why not
//	failures.go                      writes a file for each actor that panics
//	loggers.go, metrics.go           the levels of the log, and the metrics of all parts
//
// The actors of a broker, by name. The controller actors of all brokers replicate the metadata log. In this list, "the
// controller" is the controller actor that leads this log.
//
//	broker                     passes new metadata to the other parts; supervises the controller actor and the topic actors
//	topic/<id>                 supervises the replicas of one topic on this broker
//	replica/<topic id>/<n>     owns the log of one partition
//	isr-proposals              collects the ISR changes that leaders propose, and sends them to the controller
//	inquiries                  asks other brokers whether this one still leads its partitions, while the controller does not answer heartbeats
//	controller                 stores this broker's copy of the metadata log, and decides changes of the metadata if it leads that log
//	commands                   sends commands to the controller on another broker
//	membership                 sends heartbeats and reports of dead brokers to the controller
//	forward                    handles requests that brokers forward to each other
//	backups                    starts backups and restores on the controller's broker, also by the schedule
//	mirrors                    starts the pullers, and on the controller's broker the stewards, of mirrors
//	mirrors/<id>               the puller: fetches the partitions of one mirror that this broker leads
//	producer-ids               allocates producer ids
//	groups/<n>                 coordinates the consumer groups that are stored in partition n of the offsets topic
//	groups/<n>/group/<id>      coordinates one of these groups
//	transactions/<n>           coordinates the transactions that are stored in partition n of the transactions topic
//	shares/<n>                 keeps the progress of share groups that is stored in partition n of __share_group_state
//
// A produce request goes through Broker.Produce to replica.Partitions. After admission control it enters the mailbox of
// the replica actor, which answers through the field Done of the request. Fetches bypass the mailboxes: they read
// immutable views that the replicas publish.
//
// Only package actors and the packages in its directory import the actor runtime, protoactor-go. The rules for actors are in package system.
package actors
