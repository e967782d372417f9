package node_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire/client"
)

func TestWrongPortAnswersWithAddressOfRightPort(t *testing.T) {
	t.Parallel()
	cfg := localConfig("/a")
	cfg.Admin = "127.0.0.1:0"
	n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stopBroker(t, n) })
	ready := n.Ready()

	t.Run("a client at the cluster port", func(t *testing.T) {
		c, err := client.New(ready.Cluster)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if err := c.Reach(t.Context()); !errors.Is(err, client.ErrNotTroupe) || !strings.Contains(err.Error(), "clients connect to "+ready.Kafka) {
			t.Errorf("error = %v, want one with %s", err, ready.Kafka)
		}
	})
	for _, address := range []string{ready.Cluster, ready.Kafka} {
		t.Run("a browser at "+address, func(t *testing.T) {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/metrics", nil)
			if err != nil {
				t.Fatal(err)
			}
			answer, err := http.DefaultClient.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = answer.Body.Close() }()
			if text, err := io.ReadAll(answer.Body); answer.StatusCode != http.StatusBadRequest || !strings.Contains(string(text), "http://"+ready.Admin+"/") {
				t.Errorf("answer = %s, %q, %v; want 400 with %s", answer.Status, text, err, ready.Admin)
			}
		})
	}
	for name, c := range map[string]struct{ address, want string }{
		"a broker at the clients' port": {ready.Kafka, "use --join " + ready.Cluster},
		"a broker at the admin port":    {ready.Admin, "this port speaks HTTP, like the admin port of a broker"},
	} {
		t.Run(name, func(t *testing.T) {
			log, said := untilLogged(c.want)
			opts := options(t, crashfs.New())
			opts.Logger = slog.New(log)
			expectToWait(t, joining(c.address), opts, said)
		})
	}
}

// expectToWait starts a broker that must wait for a cluster, and stops it once it has logged the reason.
func expectToWait(t *testing.T, cfg config.Config, opts node.Options, said <-chan struct{}) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	started := make(chan error, 1)
	go func() {
		_, err := node.Start(ctx, cfg, opts)
		started <- err
	}()
	select {
	case <-said:
	case err := <-started:
		t.Fatalf("Start returned %v, want it to wait for a cluster", err)
	case <-time.After(patience):
		t.Error("the broker did not log the expected reason, want it in a message")
	}
	cancel()
	if err := <-started; err == nil {
		t.Error("Start returned nil after its wait for a cluster was cancelled, want an error")
	}
}

// reasons is the log handler of a broker that waits for a cluster. Once the broker logs a reason that contains
// reasons.want, the handler closes reasons.said.
type reasons struct {
	slog.Handler
	want string
	said chan struct{}
	once *sync.Once
}

func untilLogged(want string) (h slog.Handler, said <-chan struct{}) {
	r := &reasons{Handler: slog.DiscardHandler, want: want, said: make(chan struct{}), once: new(sync.Once)}
	return r, r.said
}

func (*reasons) Enabled(context.Context, slog.Level) bool { return true }

func (r *reasons) Handle(_ context.Context, record slog.Record) error {
	record.Attrs(func(a slog.Attr) bool {
		if a.Key == "why" && strings.Contains(a.Value.String(), r.want) {
			r.once.Do(func() { close(r.said) })
		}
		return true
	})
	return nil
}

func (r *reasons) WithAttrs([]slog.Attr) slog.Handler { return r }

func (r *reasons) WithGroup(string) slog.Handler { return r }
