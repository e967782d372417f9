package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
)

func TestClusterSecureClosesRegistryOnlyInLastStep(t *testing.T) {
	s, b := &securing{}, &securedBroker{config: map[string]string{config.KeyRegistryListen: "0.0.0.0:8081"}}
	s.dir, s.install, s.user, b.Host = t.TempDir(), "/etc/troupe", "admin", "localhost"
	if err := s.planFor(b); err != nil {
		t.Fatal(err)
	}
	file, settings := filepath.Join(s.dir, "server.properties"), []byte(config.KeyRegistryListen+"=0.0.0.0:8081")
	for step, added := range [][]byte{s.bothSettings(b), s.closedSettings(b)} {
		settings = append(settings, added...)
		if err := os.WriteFile(file, settings, 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(config.Sources{File: file})
		if closed := step == 1; err != nil || cfg.RegistryPort().NeedsLogin != closed || (cfg.RegistryTLS != nil) != closed {
			t.Errorf("settings = %s, error = %v; want logins and TLS at the registry = %t", settings, err, closed)
		}
	}
}
