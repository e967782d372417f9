// Package controller stores the metadata log of this broker, and sends commands to the controller of the cluster. A
// command is a change of the metadata, such as a new topic. To decide a command means to compute its reply, and the
// records that it adds to the metadata log. The rules for that are in cluster/metadata.
//
// Each broker has one controller actor. The controller actor whose raft node leads the metadata log is the controller
// of the cluster.
//
//	Client.Ask --> controller of the cluster --> metadata log --> controller actor of each broker --> image --> broker actor
//
//	client.go, commands.go, repeats.go   send commands to the controller of the cluster, on this broker or another one
//	await_brokers.go                     delays the answer to a client until the other brokers have applied its change
//	batch_limit.go                       logs a max.message.bytes that brokers cannot apply
//	controller.go                        the controller actor, with a list of its files
//	metadata_log.go                      writes the metadata log to disk
//	metadata_recover.go, _salvage.go     read and recover the metadata log of a broker that does not run
//	metadata_verify.go                   checks the files of the metadata log
//	supervisor.go, _repair.go            restart the controller actor, and replace a damaged metadata log
//	positions_file.go, log_copier.go     remember how far the logs have reached, and replace a log that has gone back
//	membership.go, heartbeats.go         the lease of this broker, and its reports of dead brokers
//	missing_links.go                     notices that two running brokers cannot reach each other
//	staleness.go                         notices that the image of this broker is stale
//	disks.go, slow_disks.go              the health of the log directories, which heartbeats report
//	balancing.go, balancer.go            repair and balance the cluster while this broker is the controller; metrics.go
//	producer_ids.go                      allocates producer ids in blocks
//	gossip_keys.go                       replaces the key that encrypts gossip
package controller
