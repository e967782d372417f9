package node

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestAdminPortShowsMirrorAlsoWhileSourceIsDown(t *testing.T) {
	slow.Test(t)
	from, to := startWithAdminPort(t), startWithAdminPort(t)
	if err := from.broker.CreateTopics(t.Context(), []wire.NewTopic{{Name: "orders", Partitions: 2, ReplicationFactor: 1}}, false)[0].Err; err != nil {
		t.Fatal(err)
	}
	awaitAdminText(t, to, "/mirrors", "This cluster has no mirror.")
	mirror := wire.MirrorConfig{Name: "old", Source: []string{from.Ready().Kafka}}
	if _, err := to.broker.CreateMirror(t.Context(), wire.CreateMirror{MirrorConfig: mirror}); err != nil {
		t.Fatal(err)
	}
	awaitAdminText(t, to, "/mirrors", "The mirror follows its source.")
	awaitAdminText(t, to, "/topics/orders", "mirror old</a> copies it")
	awaitAdminText(t, to, "/metrics", `troupe_mirror_lag_records{mirror="old",topic="orders"} 0`)

	if err := from.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitAdminText(t, to, "/mirrors", "orders/0, orders/1")
	awaitAdminText(t, to, "/mirrors/old/groups", "may be incomplete")

	if err := to.broker.ChangeMirror(t.Context(), wire.ChangeMirror{Name: "old", Action: wire.MirrorForce}); err != nil {
		t.Fatal(err)
	}
	awaitAdminText(t, to, "/mirrors", "All topics are promoted.")
	awaitAdminText(t, to, "/topics/orders", "Add partitions")
}

func startWithAdminPort(t *testing.T) *Node {
	t.Helper()
	const anyPort = "127.0.0.1:0"
	cfg := config.Default()
	cfg.Data, cfg.Listeners[0].Address, cfg.Cluster, cfg.Admin = []string{"/a"}, anyPort, anyPort, anyPort
	n, err := Start(t.Context(), cfg, Options{FS: crashfs.New()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Stop(context.WithoutCancel(t.Context())) })
	return n
}

// awaitAdminText waits until a page of the admin port has a text.
func awaitAdminText(t *testing.T, n *Node, path, text string) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		response, err := http.Get("http://" + n.admin.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if strings.Contains(string(body), text) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s = %s, %v; want the text %q", path, body, err, text)
		}
	}
}
