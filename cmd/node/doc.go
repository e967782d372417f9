// Package node builds a broker out of its parts, starts it and stops it. It is the only package that knows all parts.
// Package config reads the configuration that a broker starts with.
//
//	node.go               the start, step by step; node_stop.go: the stop in reverse order; restart.go: when a broker starts again
//	objections.go         settings that an operator should change, and that may stop a new broker
//	config_running.go     settings that change at run time; kafka_config.go: those of the Kafka listener
//	identity.go           the broker's identity: meta.json in every log directory
//	directories.go        log directories, also offline ones; replace_directory.go: an operator replaces a lost one
//	bootstrap.go          a broker without a cluster founds or joins one, by the rules of cluster/bootstrap
//	authorizer.go         the audit log, and warnings about users and permissions
//	first_topics.go       the topics of KAFKA_CREATE_TOPICS
//	quorum_join.go        brokers with a server.properties of Kafka find each other
//	hello.go              requests between brokers that have no links yet
//	claims.go             a broker that lost its disk returns to its cluster; rejoin.go: a removed one joins again
//	recover.go            recovery of a cluster from one broker; left_behind.go: other brokers join the recovered cluster
//	copies.go             conflicts with copies of the cluster; yield.go: an operator decides; recovery_history.go: the evidence
//	survey.go             a Hello to all brokers of the cluster
//	cluster.go            links and gossip, once the cluster is known
//	address_book.go       addresses of the other brokers, from all sources
//	client_port.go        the port for clients, also during the start; mux.go: its two protocols
//	listener_stores*.go   key stores and trust stores that change at run time
//	admin_port.go         the port for the console and the metrics; probes.go: the port for Kubernetes
//	registry_port.go      the port of the schema registry
//	open_ports.go         warnings about ports that any program can use without authentication
//	cluster_port.go       the port for other brokers, with three protocols
//	wrong_port.go         answers for connections to the wrong port
//
// Start opens the log directories, finds the cluster, connects to its brokers, recovers the metadata log, registers the broker and
// opens its partitions. Only then does it serve clients. Stop hands leadership over to other brokers, disconnects clients, and
// closes the directories. The admin server stops last.
package node
