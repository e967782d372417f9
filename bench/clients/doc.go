// Package clients tests brokers with the Kafka clients of other projects: every client must read the records of every other client, byte for
// byte and in order.
//
//	         JSON lines on stdin and stdout            Kafka protocol
//	test ────────────────────────────────── driver ────────────────── troupe broker
//
// A driver is a small program around a client library. These clients are tested with a driver:
//
//	gomod/     sarama and segmentio/kafka-go, in a Go module of their own
//	java/      the Java client
//	python/    kafka-python, and confluent-kafka, which includes librdkafka
//	kafkajs/   kafkajs, which cannot consume without a group
//
// These are tested without a driver:
//
//	franz-go   imported by the tests, which also use it to check the other clients
//	kcat       a program of its own
//	java/      the command line tools of Apache Kafka, and an application with Kafka Streams
//	connect/   Kafka Connect and MirrorMaker 2
//	python/    the serializers of confluent-kafka, against troupe consume and troupe produce
//	java/      Apache Avro, against the verdicts and prints of the schema registry
//
// registry_test.go tests the built-in schema registry with confluent-kafka, with franz-go, and with the two JavaScript clients in serializers/.
//
// The tables of single requests run against Troupe and against a node of Apache Kafka, which the tests start: see onTroupeAndKafka.
//
// The package console opens the web console of the brokers in a browser. The package monitoring reads the metrics of the brokers with
// Prometheus.
//
// The command bench/suites runs tests that come with franz-go, sarama and librdkafka, and programs for Flink, Spark and Debezium.
//
// The argument of a driver is the bootstrap address. First the driver prints the name and version of its client library:
//
//	{"client": "sarama", "version": "1.61.1"}
//
// Then it answers each line with a line, until its input ends. These are the requests and their answers:
//
//	{"op": "produce", "topic", "codec", "acks", "idempotent", "records": [...]}          {}
//	{"op": "consume", "topic", "partition", "from", "at", "count", "committed"}          {"records": [...]}
//	{"op": "create",  "topic", "partitions", "configs": {...}}                           {}
//	{"op": "describe", "topic"}                                                          {"partitions", "configs": {...}}
//	{"op": "alter",   "topic", "configs": {...}}                                         {}
//	{"op": "grow",    "topic", "partitions"}                                             {}
//	{"op": "delete",  "topic"}                                                           {}
//	{"op": "join",    "topic", "pattern", "group", "assignor", "instance", "protocol"}   {}
//	{"op": "poll",    "count", "millis"}                                                 {"records": [...]}
//	{"op": "leave"}                                                                      {}
//	{"op": "remove",  "group", "instances"}                                              {}
//	{"op": "transact", "id", "topic", "records", "count", "millis", "end"}               {"records"}
//	{"op": "tool",    "class", "args"}                                                   {"output"}
//	{"op": "share",   "topic", "group", "configs"}                                       {}
//	{"op": "take",    "millis"}                                                          {"records": [...]}
//	{"op": "acknowledge", "partition", "offsets", "mark"}                                {}
//	{"op": "unshare"}                                                                    {}
//
// If a request fails, the answer is {"error": "..."}. Bytes are in base64, or null. A record has this form:
//
//	{"partition", "offset", "timestamp", "key", "value", "headers": [{"key", "value"}]}
//
// The requests produce and consume can also have a login; for kafkajs, the request join can have one, too. Then the client connects to
// another address, with TLS:
//
//	"login": {"address", "authority", "certificate", "mechanism", "user", "password", "token"}
//
// "authority", "certificate" and "token" are paths of files. The first file has the certificate of the authority, the second one
// has the client's certificate and key, and the third one has a token for OAUTHBEARER.
//
// "from" is beginning, end, offset or timestamp; "at" has the offset or the timestamp. consume reads "count" records. With "committed", it leaves out
// records of aborted transactions.
//
// After join, a driver is a member of a group with a session timeout of 6 s. poll reads records for at most "millis" milliseconds, commits their offsets,
// and returns the records. It also returns the error of the commit, unless the commit failed because of a rebalance. If "protocol" is consumer, the group
// uses the protocol of KIP-848. With "pattern", the topic is a regular expression. group_members_test.go runs several members at
// the same time.
//
// kcat has no driver: for each request, the test calls the program kcat with the matching options. As a member of a group, kcat
// commits every five seconds and before it leaves the group, but not in each poll.
//
// remove is only for the driver of the Java client. It removes the members with the given instance ids from a group, or all members if the request has no
// instance ids.
//
// transact writes records to a topic in a transaction. If the driver has no open transaction, it begins one. "id" is the transactional id. With "count", a
// member also reads records, writes them to the topic, and commits their offsets in the transaction. "end" is commit or abort. Without "end", the
// transaction stays open.
//
// share, take, acknowledge and unshare are only for the driver of the Java client. After share, this driver is a member of
// a share group (KIP-932). take reads records for at most "millis" milliseconds. acknowledge accepts, releases, rejects or
// renews them, as "mark" says, and waits for the outcome.
//
// tool is only for the driver of the Java client. It runs a command line tool of Apache Kafka within the driver, which is
// faster than a new JVM for each command.
//
// ".ci/run clients" installs all clients and runs the tests with TROUPE_CLIENTS=require, so that a missing client fails them. With
// TROUPE_CLIENTS=installed, the tests skip missing clients. If neither this variable nor TROUPE_CLIENTS_BOOTSTRAP is set, all tests are
// skipped. With TROUPE_CLIENTS_BOOTSTRAP=ADDRESS, the tests use the broker of Apache Kafka at this address, and expect Kafka's answer where Troupe's differs.
// If a test fails there, the test is wrong. The tests of security need an authorizer on that broker, and one more setting, which
// depends on the test: see the calls of startWithAuthorizer.
package clients
