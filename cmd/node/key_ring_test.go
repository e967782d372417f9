package node_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// sharedLog keeps the log of a broker. A test can read it while the broker runs.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *sharedLog) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *sharedLog) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// keyed is a broker with a key file of its own.
type keyed struct {
	*node.Node
	disk *crashfs.FS
	file string
	log  *sharedLog
}

func startKeyed(t *testing.T, k *keyed, join ...string) {
	t.Helper()
	cfg := joining(join...)
	cfg.ClusterKeyFile = k.file
	k.log = new(sharedLog)
	opts := options(t, k.disk)
	opts.Logger = slog.New(slog.NewTextHandler(k.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	var err error
	if k.Node, err = node.Start(t.Context(), cfg, opts); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, k.Node) })
}

func (k *keyed) keys(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(k.file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestRotatedGossipKeySurvivesRestart(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	old := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{5}, 32))
	var brokers []*keyed
	for _, name := range []string{"one", "two", "three"} {
		k := &keyed{disk: crashfs.New(), file: filepath.Join(t.TempDir(), name)}
		if err := os.WriteFile(k.file, []byte(old+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		if len(brokers) == 0 {
			startKeyed(t, k)
		} else {
			startKeyed(t, k, brokers[0].Ready().Cluster)
		}
		brokers = append(brokers, k)
	}
	one, two, three := brokers[0], brokers[1], brokers[2]
	expectOneCluster(t, one.Node, two.Node, three.Node)

	// A rotation fails if a broker cannot write its key file. The next rotation can succeed.
	if err := os.Rename(three.file, three.file+".away"); err != nil {
		t.Fatal(err)
	}
	_, err := two.Broker().RotateGossipKey(t.Context(), wire.RotateGossipKey{})
	if !errors.Is(err, wire.KafkaStorageError) || !strings.Contains(err.Error(), "broker 3") || !strings.Contains(err.Error(), three.file) {
		t.Fatalf("error of a rotation without the key file of broker 3 = %v, want KAFKA_STORAGE_ERROR with the broker and the file", err)
	}
	if err := os.Rename(three.file+".away", three.file); err != nil {
		t.Fatal(err)
	}
	rotated, err := two.Broker().RotateGossipKey(t.Context(), wire.RotateGossipKey{})
	if err != nil || len(rotated) != 3 {
		t.Fatalf("result of the rotation = %+v, %v; want 3 brokers", rotated, err)
	}
	for i, k := range brokers {
		text := k.keys(t)
		if text != one.keys(t) || strings.Contains(text, old) || strings.Count(text, "\n") != 2 {
			t.Errorf("key file of broker %d =\n%s\nwant a comment line and one new key, equal on all brokers", i+1, text)
		}
		if info, err := os.Stat(k.file); err != nil || info.Mode() != 0o600 {
			t.Errorf("mode of the key file = %v, %v; want 0600", info.Mode(), err)
		}
		if names := rotated[i].Fingerprints; len(names) != 1 || names[0] != rotated[0].Fingerprints[0] || !strings.Contains(k.log.String(), names[0]) {
			t.Errorf("keys of broker %d = %v, want only the key of broker 1, and its fingerprint in the broker's log", i+1, names)
		}
	}
	// A restarted broker still has the new key, so gossip sees the broker.
	stopBroker(t, three.Node)
	startKeyed(t, three)
	expectOneCluster(t, one.Node, two.Node, three.Node)
	eventually(t, "gossip sees the restarted broker", func() bool {
		return strings.Contains(one.log.String(), `msg="gossip sees a broker" broker=3 address=`+three.Ready().Cluster)
	})

	// A broker that misses a rotation still belongs to the cluster. With a copy of another broker's key file, it is visible to gossip again.
	stopBroker(t, three.Node)
	eventually(t, "broker 3 is fenced", func() bool { return len(brokersOf(one.Node)) == 2 })
	if _, err := one.Broker().RotateGossipKey(t.Context(), wire.RotateGossipKey{Without: true}); err != nil {
		t.Fatal(err)
	}
	startKeyed(t, three)
	expectOneCluster(t, one.Node, two.Node, three.Node)
	if shown := one.Broker().DescribeGossipKeys(t.Context()); len(shown) != 3 || shown[2].Fingerprints[0] == shown[0].Fingerprints[0] {
		t.Errorf("gossip keys of the brokers = %+v, want 3 brokers, and another key at broker 3 than at broker 1", shown)
	}
	stopBroker(t, three.Node)
	if err := os.WriteFile(three.file, []byte(one.keys(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	startKeyed(t, three)
	eventually(t, "gossip sees broker 3", func() bool {
		return strings.Contains(one.log.String(), `msg="gossip sees a broker" broker=3 address=`+three.Ready().Cluster)
	})
	for i, k := range brokers {
		key := strings.Split(one.keys(t), "\n")[1]
		if log := k.log.String(); strings.Contains(log, old) || strings.Contains(log, key) {
			t.Errorf("the log of broker %d contains a gossip key, want none", i+1)
		}
	}
}

func TestRotateGossipKeyFailsWithoutEncryption(t *testing.T) {
	t.Parallel()
	n := startBroker(t, crashfs.New())
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if _, err := n.Broker().RotateGossipKey(ctx, wire.RotateGossipKey{}); !errors.Is(err, wire.SecurityDisabled) {
		t.Errorf("error of RotateGossipKey = %v, want %v", err, wire.SecurityDisabled)
	}
	if shown := n.Broker().DescribeGossipKeys(ctx); len(shown) != 1 || len(shown[0].Fingerprints) != 0 || shown[0].Err != nil {
		t.Errorf("gossip keys of the brokers = %+v, want 1 broker without keys", shown)
	}
}
