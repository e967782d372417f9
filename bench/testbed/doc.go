// Package testbed starts brokers as processes, alone or as a cluster, and kills, pauses and restarts them.
//
//	process*.go  the process of a broker
//	cluster.go   several brokers that form a cluster, and keep their addresses and data directories when they restart
//	view.go      the state of the cluster as one broker reports it
//	existing.go  a cluster that runs already
//	program_*.go processes of other programs
//	metrics.go   metrics of a broker
//	kafka.go     nodes of Apache Kafka, which Maven downloads
//	ports*.go    free addresses
//	within.go    waits with a time limit
//
// The package controls brokers only by flags, signals, and the line "ready key=value ..." that a broker prints. So the same code
// starts Troupe, Apache Kafka, and the floor broker, which is a minimal broker for comparisons (bench/floor).
//
// Six more packages add to this one:
//
//	network       disturbs connections to brokers
//	volume        gives a broker a loop device, and counts and limits its writes
//	secured       starts a broker with encryption and authentication
//	kafkaconnect  runs Kafka Connect and MirrorMaker 2
//	kafkastreams  runs a Kafka Streams application
//	inprocess     runs brokers within a test
//
// The released program troupe imports testbed for the command "troupe chaos", but it imports none of these six packages.
package testbed
