package embedded_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/troupe-mq/troupe/cmd/embedded"
)

func TestRegistryAuditsChangesAndKeepsItsAddress(t *testing.T) {
	t.Parallel()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	b := embedded.StartWith(t, embedded.Config{
		Brokers: 1, Settings: map[string]string{"schema.registry.listen": "127.0.0.1:0"}, Logger: slog.New(slog.NewTextHandler(log, nil)),
	}).Broker(1)
	c, err := sr.NewClient(sr.URLs(b.RegistryAddr()))
	if err != nil {
		t.Fatal(err)
	}
	created, err := c.CreateSchema(t.Context(), "orders-value", sr.Schema{Schema: `"int"`})
	if err != nil {
		t.Fatal(err)
	}
	b.Stop()
	text, _ := os.ReadFile(log.Name())
	if got := string(text); strings.Count(got, "listener=REGISTRY") != 1 || !strings.Contains(got, `arguments="POST /subjects/orders-value/versions"`) {
		t.Errorf("log = %s, want one line of the registry, about the registration", got)
	}
	b.Start()
	if got, err := c.SchemaTextByID(t.Context(), created.ID); got != `"int"` {
		t.Errorf("schema after a restart = %q, %v; want the registered one", got, err)
	}
}
