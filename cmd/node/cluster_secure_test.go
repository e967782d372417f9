package node_test

import (
	"context"
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
)

func TestClusterWithTLSAcceptsOnlyCertificatesOfItsAuthority(t *testing.T) {
	t.Parallel()
	ours, theirs := node.NewBrokerCertificates(t), node.NewBrokerCertificates(t)
	keys := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keys, []byte(base64.StdEncoding.EncodeToString(make([]byte, 32))+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var nodes []*node.Node
	for _, name := range []string{"one", "two", "three"} {
		cfg := joining()
		if len(nodes) > 0 {
			cfg.Join = []string{nodes[0].Ready().Cluster}
		}
		cfg.ClusterTLS, cfg.ClusterKeyFile = ours(name), keys
		n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { stopBroker(t, n) })
		nodes = append(nodes, n)
	}
	expectOneCluster(t, nodes...)

	for name, files := range map[string]config.TLSFiles{"without a certificate": {}, "with a certificate of another authority": theirs("stranger")} {
		cfg := joining(nodes[0].Ready().Cluster)
		cfg.ClusterTLS = files
		// A refused broker tries again until it is stopped. The test stops the broker after the log message "waiting for a
		// cluster".
		ctx, cancel := context.WithCancel(t.Context())
		opts := options(t, crashfs.New())
		opts.Logger = untilWaiting(cancel)
		if n, err := node.Start(ctx, cfg, opts); err == nil {
			stopBroker(t, n)
			t.Errorf("a broker %s joined the cluster, want it refused", name)
		}
		cancel()
	}
	expectOneCluster(t, nodes...)
}

func TestBrokersWithOptionalTLSJoinBrokerWithoutTLS(t *testing.T) {
	t.Parallel()
	ours := node.NewBrokerCertificates(t)
	first, err := node.Start(t.Context(), joining(), options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, first) })
	nodes := []*node.Node{first}
	for _, name := range []string{"two", "three"} { // broker "three" joins at the address of "two", and checks its certificate
		cfg := joining(nodes[len(nodes)-1].Ready().Cluster)
		cfg.ClusterTLS, cfg.ClusterTLSOptional = ours(name), true
		n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { stopBroker(t, n) })
		nodes = append(nodes, n)
	}
	expectOneCluster(t, nodes...)
}
