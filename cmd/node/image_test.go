package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
)

// newContainer returns the sources of a broker in a container with the image, and the path of its mounted server.properties.
// The broker listens on free ports.
func newContainer(t *testing.T) (sources config.Sources, mounted string) {
	root := t.TempDir()
	return config.Sources{Environ: []string{
		"TROUPE_IMAGE_ROOT=" + root, "TROUPE_DEFAULT_LOG_DIRS=" + root + "/data",
		"TROUPE_LISTENERS=127.0.0.1:0", "TROUPE_CLUSTER=127.0.0.1:0", "TROUPE_ADMIN=off",
	}}, root + "/mnt/shared/config/server.properties"
}

func mountFile(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// runOnce starts and stops a broker, and returns its configuration.
func runOnce(t *testing.T, sources config.Sources) config.Config {
	t.Helper()
	cfg := load(t, sources)
	n, err := Start(t.Context(), cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestUpgradedBrokerReportsMountedFileInsteadOfReadingIt(t *testing.T) {
	sources, mounted := newContainer(t)
	runOnce(t, config.Sources{Environ: append(sources.Environ, "TROUPE_IMAGE_ROOT=")}) // as in an image that does not look for the file
	for _, text := range []string{"num.partitions=many", "node.id=7"} {
		mountFile(t, mounted, text)
		got := runOnce(t, sources).Objections
		if len(got) != 1 || got[0].Key != mounted || got[0].Refusal || !strings.Contains(got[0].Remedy, "--config") {
			t.Errorf("objections with %s = %+v, want a warning about the file that names --config", text, got)
		}
	}
	sources.File = mounted
	if cfg := load(t, sources); cfg.Static[config.KeyNodeID] != "7" || cfg.Objections != nil {
		t.Errorf("with --config: settings = %v, objections = %v; want the file read", cfg.Static, cfg.Objections)
	}
}

// A broker that has run with the file must never start without it, because the file may secure its listeners.
func TestBrokerOfImageReadsMountedFileAtEachStart(t *testing.T) {
	sources, mounted := newContainer(t)
	mountFile(t, mounted, "num.partitions=7")
	runOnce(t, sources)
	if got := load(t, sources).Static["num.partitions"]; got != "7" {
		t.Errorf("num.partitions at the second start = %q, want 7", got)
	}
	mountFile(t, mounted, "num.partitions=many")
	if _, err := config.Load(sources); err == nil {
		t.Error("a mistake in the file is no error")
	}
}
