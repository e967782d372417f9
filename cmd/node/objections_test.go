package node_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// refusing adds a refusal to a configuration.
func refusing(cfg config.Config) config.Config {
	cfg.Objections = append(cfg.Objections, config.Objection{Key: "some.key", Problem: "it does nothing", Remedy: "remove it", Refusal: true})
	return cfg
}

func TestRefusalStopsNewBrokerBeforeItWrites(t *testing.T) {
	t.Parallel()
	founder := startBroker(t, crashfs.New())
	for name, join := range map[string][]string{"alone": nil, "added to a cluster": {founder.Ready().Cluster}} {
		cfg := refusing(joining(join...))
		cfg.Data = []string{filepath.Join(t.TempDir(), "data")}
		_, err := node.Start(t.Context(), cfg, node.Options{})
		if !errors.As(err, new(*config.RefusedError)) || err.Error() != "some.key: it does nothing; remove it" {
			t.Errorf("%s: error of Start = %v, want a RefusedError for some.key", name, err)
		}
		if _, err := os.Stat(cfg.Data[0]); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: Stat of the log directory = %v, want that it does not exist", name, err)
		}
	}
	if got := len(founder.Broker().View().Brokers()); got != 1 {
		t.Errorf("brokers of the cluster = %d, want 1", got)
	}
}

func TestBrokerOfClusterStartsAndReportsRefusal(t *testing.T) {
	t.Parallel()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	n, err := node.Start(t.Context(), refusing(localConfig("/a")), node.Options{FS: founded(t, "/a"), Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	if logged, err := os.ReadFile(log.Name()); err != nil || !strings.Contains(string(logged), `key=some.key reason="it does nothing"`) {
		t.Errorf("log = %s, %v; want the objection to some.key", logged, err)
	}
	if warnings := n.Warnings(); !slices.ContainsFunc(warnings, func(w string) bool { return strings.HasPrefix(w, "setting some.key: ") }) {
		t.Errorf("warnings = %q, want one about some.key", warnings)
	}
}

func TestRefusalDoesNotStopBrokerThatLostItsDisk(t *testing.T) {
	t.Parallel()
	for name, identify := range map[string]func(*config.Config, node.Ready){
		"same id":      func(cfg *config.Config, was node.Ready) { cfg.Static["node.id"] = strconv.Itoa(int(was.BrokerID)) },
		"same address": func(cfg *config.Config, was node.Ready) { cfg.Cluster = was.Cluster },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			founder := startBroker(t, crashfs.New())
			lost := startBroker(t, crashfs.New(), founder.Ready().Cluster)
			expectOneCluster(t, founder, lost)
			stopBroker(t, lost)
			eventually(t, "the stopped broker is fenced", func() bool { return slices.Equal(brokersOf(founder), []wire.BrokerID{1}) })
			cfg := refusing(joining(founder.Ready().Cluster))
			identify(&cfg, lost.Ready())
			back, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
			if err != nil {
				t.Fatal(err)
			}
			defer stopBroker(t, back)
			if got, want := back.Ready().BrokerID, lost.Ready().BrokerID; got != want {
				t.Errorf("id of the returning broker = %d, want %d", got, want)
			}
		})
	}
}
