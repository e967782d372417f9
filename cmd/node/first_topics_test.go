package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// startWithVariables starts a broker on free ports with settings from the environment.
func startWithVariables(t *testing.T, environ ...string) *node.Node {
	t.Helper()
	cfg, err := config.Load(config.Sources{
		Environ: append(environ, "TROUPE_DATA=/a", "TROUPE_LISTEN=127.0.0.1:0", "TROUPE_CLUSTER=127.0.0.1:0", "TROUPE_ADMIN=off"),
	})
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, n) })
	return n
}

func TestCreateTopicsVariableWaitsForEnoughBrokers(t *testing.T) {
	t.Parallel()
	first := startWithVariables(t, "KAFKA_CREATE_TOPICS=one:3:1,two:1:2")
	exists := func(name string) bool { _, found := first.Broker().View().Topic(name); return found }
	if !exists("one") || exists("two") {
		t.Fatalf("topics with one and two replicas exist at the start = %v, %v; want true, false", exists("one"), exists("two"))
	}
	startWithVariables(t, "TROUPE_JOIN="+first.Ready().Cluster)
	eventually(t, "the topic with two replicas exists", func() bool { return exists("two") })
}

func TestBrokerResolvesNoReferenceOfClient(t *testing.T) {
	t.Parallel()
	n := startWithVariables(t, "HOURS=5", "KAFKA_LOG_RETENTION_HOURS=${env:HOURS}", "KAFKA_CONFIG_PROVIDERS=env",
		"KAFKA_CONFIG_PROVIDERS_ENV_CLASS=org.apache.kafka.common.config.provider.EnvVarConfigProvider")
	value := "${env:HOURS}"
	topic := wire.NewTopic{Name: "a", Partitions: 1, ReplicationFactor: 1, Configs: []wire.ConfigValue{{Name: "retention.ms", Value: &value}}}
	if err := n.Broker().CreateTopics(t.Context(), []wire.NewTopic{topic}, false)[0].Err; err == nil || !strings.Contains(err.Error(), value) {
		t.Errorf("creation of a topic with a reference = %v, want an error about the text %s", err, value)
	}
}

func TestKRaftFilesThatUsersBringFormOneCluster(t *testing.T) {
	t.Parallel()
	opts, configs := make([]node.Options, 3), make([]config.Config, 3)
	var free []string // each address of the files, and its replacement
	for i := range opts {
		opts[i] = options(t, crashfs.New())
		opts[i].Cluster, opts[i].ClusterPackets = bindCluster(t)
		free = append(free, fmt.Sprintf("127.0.0.1:951%d", i+1), opts[i].Cluster.Addr().String(), fmt.Sprintf("127.0.0.1:950%d", i+1), "127.0.0.1:0")
	}
	for i := range configs {
		text, err := os.ReadFile(fmt.Sprintf("testdata/inputs/kraft-%d.properties", i+1))
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "server.properties")
		if err := os.WriteFile(file, []byte(strings.NewReplacer(free...).Replace(string(text))), 0o600); err != nil {
			t.Fatal(err)
		}
		if configs[i], err = config.Load(config.Sources{File: file, Environ: []string{"TROUPE_ADMIN=off"}}); err != nil {
			t.Fatal(err)
		}
	}
	expectOneCluster(t, startAll(t, configs, opts)...)
}
