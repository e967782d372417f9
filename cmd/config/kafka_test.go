package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
)

// Some tools write a file that sets every key of Kafka to its default value.
func TestLoadAcceptsEveryKafkaKeyWithItsDefault(t *testing.T) {
	table, err := os.ReadFile("../../cluster/settings/kafka_keys.tsv")
	if err != nil {
		t.Fatal(err)
	}
	var properties strings.Builder
	for line := range strings.Lines(string(table)) {
		column := strings.Split(line, "\t")
		if column[0] == "broker" && column[3] != "null" {
			properties.WriteString(column[1] + "=" + column[3] + "\n")
		}
	}
	config := load(t, Sources{File: writeConfig(t, "server.properties", properties.String())})
	if got := config.Static["producer.id.expiration.ms"]; got != "86400000" {
		t.Errorf("producer.id.expiration.ms = %q, want 86400000", got)
	}
}

func TestLoadRejectsZeroRetention(t *testing.T) {
	_, err := Load(Sources{File: writeConfig(t, "server.properties", "log.retention.hours=0\n")})
	for _, part := range []string{"server.properties:1", "log.retention.hours", "invalid value 0", "at least 1, or -1 to keep records for ever"} {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("log.retention.hours=0: error = %v, want one with %q", err, part)
		}
	}
}

// Earlier versions of Troupe accepted any value for a key that has no effect. After an upgrade, a broker must still start if
// its file has an invalid value for such a key.
func TestLoadAcceptsBadValueOfKeyWithoutEffect(t *testing.T) {
	config := load(t, Sources{File: writeConfig(t, "server.properties", "num.io.threads=many\nssl.keystore.password=secret\n")})
	if kept := config.Static["ssl.keystore.password"]; kept == "secret" {
		t.Error("the configuration shows the password of a keystore, want it hidden")
	}
	if !slices.Contains(config.Ignored, "ssl.keystore.password") {
		t.Errorf("ignored keys = %q, want ssl.keystore.password, since no listener has TLS", config.Ignored)
	}
}

// Each broker key with HasEffect must occur in the code, as a text or as a constant of package settings. The only exceptions
// are broker keys that set the default of a topic key, because the code asks for the topic key instead.
// TestEveryKeyWithAnEffectChangesTheTopicConfig of package metadata covers them.
func TestCodeReadsEveryEffectiveBrokerKey(t *testing.T) {
	var code, tables strings.Builder
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || entry.Name() == "deprecated.go" {
			return err
		}
		text, err := os.ReadFile(path)
		if strings.HasSuffix(path, "_keys.go") {
			tables.Write(text)
		} else {
			code.Write(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	byConstant := make(map[string]bool)
	for _, constant := range regexp.MustCompile(`\b(Key\w+) += "(.+?)"`).FindAllStringSubmatch(tables.String(), -1) {
		if regexp.MustCompile(`settings\.` + constant[1] + `\b`).MatchString(code.String()) {
			byConstant[constant[2]] = true
		}
	}
	inherited := make(map[string]bool)
	for _, k := range settings.TopicKeys() {
		for _, s := range k.Synonyms {
			inherited[s.Name] = k.Effect == settings.HasEffect
		}
	}
	for _, k := range settings.BrokerKeys() {
		if k.Effect == settings.HasEffect && !inherited[k.Name] && !byConstant[k.Name] && !strings.Contains(code.String(), `"`+k.Name+`"`) {
			t.Errorf("broker key %s has HasEffect, but no code reads it; want NoEffect, or code that reads the key", k.Name)
		}
	}
}
