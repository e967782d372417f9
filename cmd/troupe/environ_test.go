package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cmd/config"
)

// variableName matches the name of an environment variable in double quotes, as in Go code. Help texts and comments have
// the names without quotes.
var variableName = regexp.MustCompile(`"(` + config.EnvironmentPrefix + `[A-Z_]+)"`)

// The environment of a broker may also contain the variables for the other commands of troupe. This test finds the names of
// these variables in the source code, so it covers new variables, too.
func TestBrokerIgnoresEnvironmentVariablesOfOtherCommands(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range variableName.FindAllSubmatch(text, -1) {
			names[string(match[1])] = true
		}
	}
	if !names["TROUPE_BOOTSTRAP"] || !names[loginPasswordVariable] {
		t.Fatalf("variables in the source code = %v, want at least TROUPE_BOOTSTRAP and %s", names, loginPasswordVariable)
	}
	delete(names, "TROUPE_BACKUP_KEY") // a setting of the broker, which "backup verify" reads too
	for name := range names {
		cfg, err := config.Load(config.Sources{Environ: []string{name + "=a"}})
		if err != nil || len(cfg.Static) != 0 || len(cfg.Ignored) != 0 {
			t.Errorf("config.Load with %s: keys %v, ignored keys %v, error %v; want none: add the variable to isForeign in package config",
				name, cfg.Static, cfg.Ignored, err)
		}
	}
}
