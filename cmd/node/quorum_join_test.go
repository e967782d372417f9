package node_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// kraftConfig returns the configuration that a broker reads from the server.properties of a Kafka broker. The id selects the
// broker's own address among those of the controllers.
func kraftConfig(t *testing.T, id int, controllers []string, flags ...config.Setting) config.Config {
	t.Helper()
	var voters []string
	for i, address := range controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	file := filepath.Join(t.TempDir(), "server.properties")
	text := fmt.Sprintf("process.roles=broker,controller\nnode.id=%d\ncontroller.quorum.voters=%s\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://%s\n"+
		"controller.listener.names=CONTROLLER\nlog.dirs=/a\nadmin.listener=off\n", id, strings.Join(voters, ","), controllers[id-1])
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(config.Sources{File: file, Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestServerPropertiesOfThreeKafkaBrokersFormOneCluster(t *testing.T) {
	t.Parallel()
	disks := []*crashfs.FS{crashfs.New(), crashfs.New(), crashfs.New()}
	opts, configs, controllers := make([]node.Options, 3), make([]config.Config, 3), make([]string, 3)
	for i := range opts {
		opts[i] = options(t, disks[i])
		opts[i].Cluster, opts[i].ClusterPackets = bindCluster(t)
		controllers[i] = opts[i].Cluster.Addr().String()
	}
	for i := range configs {
		configs[i] = kraftConfig(t, i+1, controllers)
	}
	nodes := startAll(t, configs, opts)
	expectOneCluster(t, nodes...)
	for i, n := range nodes {
		if n.Ready().BrokerID != wire.BrokerID(i+1) || n.Ready().Cluster != controllers[i] {
			t.Errorf("broker %d is at %s, want broker %d at its controller listener %s", n.Ready().BrokerID, n.Ready().Cluster, i+1, controllers[i])
		}
	}
	stopBroker(t, nodes[2])
	again, err := node.Start(t.Context(), configs[2], options(t, disks[2]))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, again) })
	expectOneCluster(t, nodes[0], nodes[1], again)
	if again.Ready().Cluster != controllers[2] {
		t.Errorf("cluster address after a restart = %s, want the controller listener %s", again.Ready().Cluster, controllers[2])
	}
}

func TestBrokersWithKafkaConfigurationAndSeparateClusterPortFormOneCluster(t *testing.T) {
	t.Parallel()
	opts, configs, controllers := make([]node.Options, 3), make([]config.Config, 3), make([]string, 3)
	for i := range opts {
		opts[i] = options(t, crashfs.New())
		var err error
		if opts[i].Controllers, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
		controllers[i] = opts[i].Controllers.Addr().String()
	}
	for i := range configs {
		configs[i] = kraftConfig(t, i+1, controllers, config.Setting{Key: "cluster", Value: "127.0.0.1:0"})
	}
	nodes := startAll(t, configs, opts)
	expectOneCluster(t, nodes...)
	for i, n := range nodes {
		if slices.Contains(controllers, n.Ready().Cluster) {
			t.Errorf("cluster address of broker %d = %s, want its own port instead of the controller listener", i+1, n.Ready().Cluster)
		}
	}
}

func TestBrokerOfExistingClusterKeepsItsClusterAddress(t *testing.T) {
	t.Parallel()
	disk := founded(t, "/a")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	// The test has bound the address of the controller listener, so the broker cannot listen there. It must start nevertheless.
	cfg := kraftConfig(t, 1, []string{l.Addr().String(), "127.0.0.1:1", "127.0.0.1:2"})
	opts := options(t, disk)
	opts.Cluster, opts.ClusterPackets = bindCluster(t)
	n, err := node.Start(t.Context(), cfg, opts)
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	expectOneCluster(t, n)
	if want := opts.Cluster.Addr().String(); n.Ready().Cluster != want {
		t.Errorf("cluster address = %s, want %s", n.Ready().Cluster, want)
	}
}

func TestEncryptedControllerListenerNeedsClusterTLS(t *testing.T) {
	cfg := kraftConfig(t, 1, []string{"127.0.0.1:0"}, config.Setting{Key: "controller.quorum.voters", Value: "1@127.0.0.1:9"},
		config.Setting{Key: "listener.security.protocol.map", Value: "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL"})
	if _, err := node.Start(t.Context(), cfg, options(t, crashfs.New())); err == nil || !strings.Contains(err.Error(), "set cluster.tls.cert") {
		t.Errorf("error = %v, want one that says what to set", err)
	}
}
