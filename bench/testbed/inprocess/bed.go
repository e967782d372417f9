// Package inprocess runs whole brokers within the tests of this project. It adds to the clusters of package cmd/embedded
// what only these tests need: an admin server for each broker, and ways to wait for a state of the cluster.
package inprocess

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cmd/embedded"
)

// patience is the longest wait for a state of the cluster. It is long, because the machine may be busy.
const patience = 30 * time.Second

// Bed is a cluster of brokers in this process, each with a disk in memory.
type Bed struct {
	*embedded.Cluster
	t embedded.TB
}

// Start starts n brokers that form a cluster, and ends them with the test. A failed test shows the last lines of their
// log. If TROUPE_TEST_LOG is set, the whole log goes to stderr instead.
func Start(t embedded.TB, n int) *Bed {
	t.Helper()
	return StartTuned(t, n, nil)
}

// StartTuned does the same as Start, with settings for single brokers, by broker id.
func StartTuned(t embedded.TB, n int, settings map[int]map[string]string) *Bed {
	t.Helper()
	cfg := embedded.Config{Brokers: n, Settings: map[string]string{"admin.listener": "127.0.0.1:0"}, BrokerSettings: settings}
	if os.Getenv("TROUPE_TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	return &Bed{Cluster: embedded.StartWith(t, cfg), t: t}
}

// Eventually waits until holds returns true. It polls, because the brokers do not notify the test when their state changes.
func (b *Bed) Eventually(what string, holds func() bool) {
	b.t.Helper()
	for begun := time.Now(); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Since(begun) > patience {
			b.t.Fatalf("condition not reached within %s: %s", patience, what)
		}
	}
}

// AwaitMetadata waits until holds returns true for the metadata that a broker sends to clients. The metadata has all
// topics, and the brokers that are not fenced.
func (b *Bed) AwaitMetadata(of *embedded.Broker, what string, holds func(*kmsg.MetadataResponse) bool) {
	b.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(of.Addr()))
	if err != nil {
		b.t.Fatalf("create a client for %v: %v", of, err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	b.Eventually(what, func() bool {
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client.SeedBrokers()[0])
		return err == nil && holds(metadata)
	})
}
