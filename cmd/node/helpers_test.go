package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
)

// writeConfig writes text to a new file with this name and returns its path.
func writeConfig(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// load returns the Config of valid sources.
func load(t *testing.T, sources config.Sources) config.Config {
	t.Helper()
	cfg, err := config.Load(sources)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}
