package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/troupe-mq/troupe/wire/certs"
)

// module has the steps of one Kafka module of Testcontainers in one of its modes. They are taken from the sources of the versions
// 2.0.2 for Java, 0.40.0 for Go, 4.15.0 for Python and 12.2.0 for Node.
type module struct {
	variables string // separated by white space; the last value of a variable counts
	starter   string // command for the script, which ends with its path
	script    string // MAPPED stands for the address of the published port
	port      string // port for clients in the container
	line      string // pattern of the log line that the module waits for
	ports     string // ports that the module waits for, or that must be open
}

const (
	commonVariables = ` KAFKA_INTER_BROKER_LISTENER_NAME=BROKER KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0
		KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1 KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=1 KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=9223372036854775807`
	javaVariables   = commonVariables + " KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1 KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1"
	pythonVariables = commonVariables + brokerID + " KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=10000000"
	nodeVariables   = commonVariables + brokerID + ` KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1 KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE=false
		KAFKA_ADVERTISED_LISTENERS=BROKER://localhost:9092`

	brokerID      = " KAFKA_BROKER_ID=1"
	listeners     = " KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092"
	javaListeners = " KAFKA_LISTENERS=CONTROLLER://0.0.0.0:9094,BROKER://0.0.0.0:9093,PLAINTEXT://0.0.0.0:9092"
	protocols     = " KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT"
	voter         = " KAFKA_CONTROLLER_QUORUM_VOTERS=1@"
	zooKeeper     = listeners + protocols + " KAFKA_ZOOKEEPER_CONNECT=localhost:2181"
	kraft         = listeners + ",CONTROLLER://0.0.0.0:9094" + protocols + ",CONTROLLER:PLAINTEXT" + voter + `localhost:9094
		CLUSTER_ID=4L6g3nShT-eMCtK--X86sw KAFKA_NODE_ID=1 KAFKA_PROCESS_ROLES=broker,controller KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER`
)

// The parts of the scripts.
const (
	advertise  = "\nexport KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://MAPPED,BROKER://"
	skipChecks = "\necho '' > /etc/confluent/docker/ensure"
	format     = `
sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /etc/confluent/docker/configure
echo 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure`
	startZooKeeper = "\necho 'clientPort=2181' > zookeeper.properties\nzookeeper-server-start zookeeper.properties &"
	runApache      = "\n/etc/kafka/docker/run"
	runConfluent   = "\n/etc/confluent/docker/run"
	launch         = "\n/etc/confluent/docker/configure\n/etc/confluent/docker/launch"
	pythonLaunch   = advertise + "$(hostname -i):9092\n. /etc/confluent/docker/bash-config" + launch
	nodeAdvertise  = "\nexport KAFKA_ADVERTISED_LISTENERS=BROKER://box:9092,PLAINTEXT://MAPPED"
	goScript       = "\nsource /etc/confluent/docker/bash-config" + advertise + "box:9092" + format + skipChecks + launch
)

const (
	starter       = "/tmp/testcontainers_start.sh"
	goStarter     = "bash /usr/sbin/testcontainers_start.sh"
	pythonStarter = "sh /tc-start.sh"
	kraftLine     = "Transitioning from RECOVERY to RUNNING"
	zooKeeperLine = `\[KafkaServer id=\d+\] started`
)

var modules = map[string]module{
	"Java KafkaContainer": {
		variables: javaVariables + kraft + javaListeners,
		starter:   starter, script: advertise + "box:9093" + runApache, port: "9092", line: kraftLine,
	},
	"Java ConfluentKafkaContainer with another listener": {
		variables: javaVariables + kraft + javaListeners + ",TC-0://alias:19092" + protocols + ",CONTROLLER:PLAINTEXT,TC-0:PLAINTEXT",
		starter:   starter, script: advertise + "box:9093,TC-0://alias:19092" + runConfluent, port: "9092", line: kraftLine, ports: "19092",
	},
	"Java deprecated KafkaContainer with ZooKeeper": {
		variables: javaVariables + brokerID + zooKeeper,
		starter:   starter, script: advertise + "box:9092" + skipChecks + startZooKeeper + runConfluent, port: "9093", line: zooKeeperLine,
	},
	"Java deprecated KafkaContainer with KRaft": {
		variables: javaVariables + brokerID + kraft,
		starter:   starter, script: advertise + "box:9092" + format + runConfluent, port: "9093", line: kraftLine,
	},
	"Go": {
		variables: javaVariables + brokerID + kraft + " KAFKA_REST_BOOTSTRAP_SERVERS=PLAINTEXT://0.0.0.0:9093",
		starter:   goStarter, script: goScript, port: "9093", line: kraftLine,
	},
	"Go in a network": {
		variables: javaVariables + brokerID + kraft + voter + "alias:9094",
		starter:   goStarter, script: goScript, port: "9093", line: kraftLine,
	},
	"Python with ZooKeeper": {
		variables: pythonVariables + zooKeeper,
		starter:   pythonStarter, script: startZooKeeper + pythonLaunch, port: "9093", line: zooKeeperLine,
	},
	"Python with KRaft": {
		variables: pythonVariables + kraft,
		starter:   pythonStarter, script: format + pythonLaunch, port: "9093", line: "Kafka Server started",
	},
	"Node with ZooKeeper": {
		variables: nodeVariables + zooKeeper,
		starter:   starter, script: nodeAdvertise + skipChecks + startZooKeeper + runConfluent, port: "9093", ports: "9093 2181",
	},
	"Node with KRaft": {
		variables: nodeVariables + kraft,
		starter:   starter, script: nodeAdvertise + runConfluent, port: "9093", ports: "9093",
	},
}

// start carries out the steps of a module, and returns the address for clients.
func (m module) start(c *container) string {
	c.t.Helper()
	path, mapped := m.starter[strings.IndexByte(m.starter, '/'):], c.publish(m.port)
	c.start(strings.Fields(m.variables), "sh", "-c", "while [ ! -f "+path+" ]; do sleep 0.1; done; "+m.starter)
	c.copyIn(path, []byte("#!/bin/bash"+strings.ReplaceAll(m.script, "MAPPED", mapped)))
	c.awaitLog(m.line)
	for port := range strings.FieldsSeq(m.ports) {
		c.awaitPort(port)
	}
	return mapped
}

func TestShellImageServesClientsAfterStepsOfTestcontainers(t *testing.T) {
	for name, m := range modules {
		t.Run(name, func(t *testing.T) {
			c := newContainer(t)
			roundTrip(t, kgo.SeedBrokers(m.start(c)))
			for _, complaint := range []string{"not found", "No such file", "Permission denied"} {
				if strings.Contains(c.log(), complaint) {
					t.Errorf("the log has %q, want no failed command in the script", complaint)
				}
			}
		})
	}
}

func TestShellImageAddsUserOfNodeModule(t *testing.T) {
	const variables = ` KAFKA_SSL_PROTOCOL=TLSv1.2 KAFKA_SSL_KEYSTORE_LOCATION=/etc/kafka/secrets/server.keystore.pfx
		KAFKA_SSL_KEYSTORE_PASSWORD=store KAFKA_SSL_KEYSTORE_TYPE=PKCS12 KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512`
	const addScram = `
echo 'kafka-storage format --ignore-formatted -t "id" --add-scram "SCRAM-SHA-512=[name=app,password=top secret]"' >> /etc/confluent/docker/configure`
	for _, mode := range []string{"KRaft", "ZooKeeper"} {
		t.Run(mode, func(t *testing.T) {
			c, m := newContainer(t), modules["Node with "+mode]
			secure := c.publish("9096")
			m.variables = strings.NewReplacer("KAFKA_LISTENERS=", "KAFKA_LISTENERS=SECURE://0.0.0.0:9096,", "_MAP=", "_MAP=SECURE:SASL_SSL,").
				Replace(m.variables + variables)
			m.script = strings.Replace(m.script, "MAPPED", "MAPPED,SECURE://"+secure, 1)
			if mode == "KRaft" {
				m.script = addScram + m.script
			}
			store, roots := newKeyStore(t, "store")
			c.copyIn("/etc/kafka/secrets/server.keystore.pfx", store)
			plain := m.start(c)
			if mode == "ZooKeeper" {
				c.exec("kafka-configs", "--alter", "--zookeeper", "localhost:2181", "--entity-type", "users", "--entity-name", "app",
					"--add-config", "SCRAM-SHA-512=[password=top secret]")
			}
			roundTrip(t, kgo.SeedBrokers(secure), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
				kgo.SASL(scram.Auth{User: "app", Pass: "top secret"}.AsSha512Mechanism()))
			roundTrip(t, kgo.SeedBrokers(plain))
		})
	}
}

func TestShellImageRunsBrokerByDefault(t *testing.T) {
	c := newContainer(t)
	c.start(nil, c.image.Cmd...)
	c.awaitLog(kraftLine)
	roundTrip(t, kgo.SeedBrokers("localhost:9092"))
}

func TestShellImageAnnouncesNoStartAfterWrongSetting(t *testing.T) {
	c := newContainer(t)
	c.start([]string{"KAFKA_NUM_PARTITIONS=many"}, c.image.Cmd...)
	<-c.ended
	if log := c.log(); c.process.ProcessState.Success() || !strings.Contains(log, "many") || strings.Contains(log, kraftLine) {
		t.Errorf("end of the container = %v, want a failure that names the value, and no line %q", c.process.ProcessState, kraftLine)
	}
}

// roundTrip writes a record to a new topic in a transaction, and reads it in a new group.
func roundTrip(t *testing.T, options ...kgo.Opt) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), containerTimeout)
	defer cancel()
	name := rand.Text()
	producer, err := kgo.NewClient(slices.Concat(options, []kgo.Opt{kgo.AllowAutoTopicCreation(), kgo.TransactionalID(name)})...)
	check(t, err)
	defer producer.Close()
	check(t, producer.BeginTransaction())
	check(t, producer.ProduceSync(ctx, &kgo.Record{Topic: name, Value: []byte("hello")}).FirstErr())
	check(t, producer.EndTransaction(ctx, kgo.TryCommit))
	consumer, err := kgo.NewClient(slices.Concat(options, []kgo.Opt{kgo.ConsumerGroup(name), kgo.ConsumeTopics(name)})...)
	check(t, err)
	defer consumer.Close()
	fetches := consumer.PollFetches(ctx)
	if got := fetches.Records(); len(got) != 1 || string(got[0].Value) != "hello" {
		t.Errorf("records = %v, error = %v, want one record with hello", got, fetches.Err())
	}
}

// newKeyStore returns a store in PKCS #12 with a certificate for localhost, and the authority of the certificate.
func newKeyStore(t *testing.T, password string) ([]byte, *x509.CertPool) {
	t.Helper()
	authority, err := certs.NewAuthority("test", time.Now())
	check(t, err)
	issued, err := authority.Issue(certs.Request{Name: "broker", Hosts: []string{"localhost"}}, time.Now())
	check(t, err)
	pair, err := tls.X509KeyPair(issued.Certificate, issued.Key)
	check(t, err)
	store, err := pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, nil, password)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Certificate())
	return store, roots
}
