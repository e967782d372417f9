package node_test

import (
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

func localConfig(data ...string) config.Config {
	cfg := config.Default()
	cfg.Data, cfg.Listeners, cfg.Cluster, cfg.Admin = data, config.ListenAt("127.0.0.1:0"), "127.0.0.1:0", config.AdminOff
	return cfg
}

// founded returns the disk of a stopped broker that has founded a cluster.
func founded(t *testing.T, data ...string) *crashfs.FS {
	t.Helper()
	disk := crashfs.New()
	n, err := node.Start(t.Context(), localConfig(data...), node.Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	return disk
}

func TestFailedStartReturnsCause(t *testing.T) {
	t.Run("the first directory has no metadata", func(t *testing.T) {
		_, err := node.Start(t.Context(), localConfig("/b", "/a"), node.Options{FS: founded(t, "/a", "/b")})
		if err == nil || !strings.Contains(err.Error(), "/b holds no metadata of cluster ") ||
			!strings.Contains(err.Error(), "if another directory contains __cluster_metadata, that directory must be the first --data") {
			t.Fatalf("error of Start = %v, want one that names /b and says which directory must be the first --data", err)
		}
	})
	t.Run("the metadata log is damaged", func(t *testing.T) {
		disk := founded(t, "/a")
		names, err := disk.ReadDir("/a/__cluster_metadata")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if !strings.HasSuffix(name.Name(), ".wal") {
				continue
			}
			f, err := disk.OpenFile(path.Join("/a/__cluster_metadata", name.Name()), os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt([]byte("rot"), 30); err != nil {
				t.Fatal(err)
			}
		}
		_, err = node.Start(t.Context(), localConfig("/a"), node.Options{FS: disk})
		if err == nil || !strings.Contains(err.Error(), "is damaged at byte") || strings.Contains(err.Error(), "NOT_CONTROLLER") {
			t.Fatalf("error of Start = %v, want one with \"is damaged at byte\" and without NOT_CONTROLLER", err)
		}
	})
}

func TestStartedNodeReportsReachableAddressAndAllDirectories(t *testing.T) {
	cfg := localConfig("/a", "/b")
	cfg.Listeners = config.ListenAt(":0")
	n, err := node.Start(t.Context(), cfg, node.Options{FS: crashfs.New()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Stop(t.Context()) }()
	host, port, err := net.SplitHostPort(n.Ready().Kafka)
	if err != nil || host == "" || host == "::" || host == "0.0.0.0" || port == "0" {
		t.Errorf("address for clients = %s, %v; want a host and a port", n.Ready().Kafka, err)
	}
	if n.Ready().Data != "/a,/b" {
		t.Errorf("directories = %s, want /a,/b", n.Ready().Data)
	}
}

func TestDescribeConfigsShowsAssignedNodeID(t *testing.T) {
	n, err := node.Start(t.Context(), localConfig("/a"), node.Options{FS: crashfs.New()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Stop(t.Context()) }()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	described, err := kadm.NewClient(c).DescribeBrokerConfigs(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == "node.id" })
	if i < 0 {
		t.Fatalf("configuration of broker 1 = %+v, want it to have node.id", described[0])
	}
	if value := described[0].Configs[i].MaybeValue(); value != "1" {
		t.Errorf("node.id = %s, want 1", value)
	}
}

func TestBusyAdminPortIsReplacedByFreePortUnlessConfigured(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()
	cfg := localConfig("/a")
	cfg.Admin = other.Addr().String()
	n, err := node.Start(t.Context(), cfg, node.Options{FS: crashfs.New()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Stop(t.Context()) }()
	if n.Ready().Admin == cfg.Admin {
		t.Errorf("admin address = %s, want another one, since this port is in use", cfg.Admin)
	}
	cfg.Static = map[string]string{config.KeyAdmin: cfg.Admin}
	if _, err := node.Start(t.Context(), cfg, node.Options{FS: crashfs.New()}); err == nil || !strings.Contains(err.Error(), "stop the process that uses this one") {
		t.Errorf("error of Start = %v, want one that says to stop the other process, since the configured admin port is in use", err)
	}
}
