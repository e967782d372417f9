package node_test

import (
	"bytes"
	"errors"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire/client"
)

// The environment variables are those of a broker in a container, with clients in other containers and on the host.
func TestBrokerStartsFromVariablesOfContainer(t *testing.T) {
	cfg, err := config.Load(config.Sources{Environ: []string{
		"TROUPE_LISTENERS=PLAINTEXT://127.0.0.1:0,PLAINTEXT_HOST://127.0.0.1:0", "TROUPE_ADVERTISED_LISTENERS=PLAINTEXT://broker:0,PLAINTEXT_HOST://localhost:0",
		"KAFKA_NODE_ID=7", "KAFKA_LOG_RETENTION_HOURS=24", "KAFKA_AUTO_CREATE_TOPICS_ENABLE=false", "KAFKA_NUM_PARTITIONS=3",
	}})
	if err != nil {
		t.Fatal(err)
	}
	local := localConfig("/a")
	cfg.Data, cfg.Cluster, cfg.Admin = local.Data, local.Cluster, local.Admin
	n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	for i, host := range []string{"broker", "localhost"} {
		_, port, _ := strings.Cut(n.Ready().Listeners[i], host+":")
		c, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:" + port))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		described, err := kadm.NewClient(c).BrokerMetadata(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if b := described.Brokers[0]; b.NodeID != 7 || b.Host != host || strconv.Itoa(int(b.Port)) != port {
			t.Errorf("clients of listener %s get the address %s:%d of broker %d, want the address of this listener and broker 7", n.Ready().Listeners[i], b.Host, b.Port, b.NodeID)
		}
	}
}

func TestClientsOfEachListenerGetItsAddresses(t *testing.T) {
	cfg := localConfig("/a")
	cfg.Listeners = []config.Listener{
		{Name: "INSIDE", Protocol: "PLAINTEXT", Address: "127.0.0.1:0"},
		{Name: "OUTSIDE", Protocol: "PLAINTEXT", Address: "127.0.0.1:0", Advertise: "localhost:0"},
	}
	n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	listeners := n.Ready().Listeners
	if len(listeners) != 2 || listeners[0] != "INSIDE://"+n.Ready().Kafka || !strings.HasPrefix(listeners[1], "OUTSIDE://localhost:") {
		t.Fatalf("listeners = %q, address for clients = %s; want both listeners, and the address of INSIDE", listeners, n.Ready().Kafka)
	}
	for _, listener := range listeners {
		_, address, _ := strings.Cut(listener, "://")
		c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.ProduceSync(t.Context(), kgo.StringRecord(listener)).FirstErr(); err != nil {
			t.Errorf("produce at %s = %v, want no error", listener, err)
		}
		described, err := kadm.NewClient(c).BrokerMetadata(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if b := described.Brokers[0]; net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))) != address {
			t.Errorf("address of the broker for Kafka clients at %s = %s:%d, want the address of this listener", listener, b.Host, b.Port)
		}
		native, err := client.New(address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = native.Close() }()
		cluster, err := native.DescribeCluster(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if b := cluster.Brokers[0]; net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))) != address || len(b.Endpoints) != 2 {
			t.Errorf("broker for native clients at %s = %+v, want the address of this listener, and both endpoints", listener, b)
		}
	}
}

// With TLS, the broker cannot use sendfile for a large record, such as the one in this test.
func TestKafkaClientsProduceAndConsumeOverTLS(t *testing.T) {
	listener, tls := node.NewTLSListener(t)
	cfg := localConfig("/a")
	cfg.Listeners = append(cfg.Listeners, listener)
	n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	_, address, _ := strings.Cut(n.Ready().Listeners[1], "://")
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTLSConfig(tls), kgo.DefaultProduceTopic("t"), kgo.ConsumeTopics("t"),
		kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	sent := make([]byte, 700_000)
	for i := range sent {
		sent[i] = byte(i * i >> 8)
	}
	if err := c.ProduceSync(t.Context(), &kgo.Record{Value: sent}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	fetched := c.PollFetches(t.Context())
	if records := fetched.Records(); fetched.Err() != nil || len(records) != 1 || !bytes.Equal(records[0].Value, sent) {
		t.Errorf("fetched over TLS = %d records, %v; want the record that was produced", len(records), fetched.Err())
	}
}

func TestClientsAuthenticateWithSCRAMOverTLS(t *testing.T) {
	listener, tls := node.NewTLSListener(t)
	listener.Protocol, listener.SASL = "SASL_SSL", &config.SASL{Mechanisms: []string{"SCRAM-SHA-512", "PLAIN"}}
	cfg := localConfig("/a")
	cfg.Listeners = append(cfg.Listeners, listener)
	n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	inside, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka))
	if err != nil {
		t.Fatal(err)
	}
	defer inside.Close()
	created, err := kadm.NewClient(inside).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{
		User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "alice's secret",
	}})
	if err != nil || !created.Ok() {
		t.Fatalf("creation of the user alice = %+v, %v; want no error", created, err)
	}
	_, address, _ := strings.Cut(n.Ready().Listeners[1], "://")
	native, err := client.NewWith(client.Config{Addrs: []string{address}, TLS: tls, Login: client.Password("alice", "alice's secret")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = native.Close() }()
	if _, err := native.DescribeCluster(t.Context()); err != nil {
		t.Errorf("native client = %v, want no error", err)
	}
	for password, want := range map[string]error{"alice's secret": nil, "wrong": kerr.SaslAuthenticationFailed} {
		for _, mechanism := range []sasl.Mechanism{
			scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism(), plain.Auth{User: "alice", Pass: password}.AsMechanism(),
		} {
			c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTLSConfig(tls), kgo.SASL(mechanism), kgo.DefaultProduceTopic("t"),
				kgo.AllowAutoTopicCreation(), kgo.RecordDeliveryTimeout(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if err := c.Ping(t.Context()); !errors.Is(err, want) {
				t.Errorf("login by %s with the password %q: error = %v, want %v", mechanism.Name(), password, err, want)
			}
			if want == nil {
				if err := c.ProduceSync(t.Context(), kgo.StringRecord(password)).FirstErr(); err != nil {
					t.Errorf("produce after %s = %v, want no error", mechanism.Name(), err)
				}
			}
		}
	}
}
