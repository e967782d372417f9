package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var (
	imageDefaults = []string{"TROUPE_DEFAULT_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092", "TROUPE_DEFAULT_ADMIN_LISTENER=0.0.0.0:9644"}
	chartDefaults = []string{
		"TROUPE_DEFAULT_LISTENERS=PLAINTEXT://0.0.0.0:9092,PLAINTEXT_EXTERNAL://0.0.0.0:9094",
		"TROUPE_DEFAULT_ADVERTISED_LISTENERS=PLAINTEXT://pod:9092,PLAINTEXT_EXTERNAL://node:30090",
	}
)

// listenersOf returns each listener as "NAME ADDRESS ADVERTISED".
func listenersOf(config Config) string {
	var texts []string
	for _, l := range config.Listeners {
		texts = append(texts, strings.TrimSpace(l.Name+" "+l.Address+" "+l.Advertise))
	}
	return strings.Join(texts, ", ")
}

// objectionTo returns the first objection to a key, as one text that begins with "refusal" or "warning", or "".
func objectionTo(config Config, key string) string {
	for _, o := range config.Objections {
		if o.Key == key {
			return map[bool]string{true: "refusal: ", false: "warning: "}[o.Refusal] + o.Problem + "; " + o.Remedy
		}
	}
	return ""
}

// wantObjection checks that the objection to a key has all parts.
func wantObjection(t *testing.T, config Config, key string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if got := objectionTo(config, key); !strings.Contains(got, part) {
			t.Errorf("objection to %s = %q, want one with %q; all objections: %+v", key, got, part, config.Objections)
		}
	}
}

func TestDefaultListenersGiveWayToRelatedKeys(t *testing.T) {
	const scram = "\nsasl.enabled.mechanisms=SCRAM-SHA-512"
	for _, c := range []struct {
		defaults   []string
		file, want string
	}{
		{imageDefaults, "", "PLAINTEXT :9092 localhost:9092"},
		{imageDefaults, "listeners=PLAINTEXT://kafka:9092", "PLAINTEXT kafka:9092"},
		{imageDefaults, "listeners=PLAINTEXT://:9092", "PLAINTEXT :9092"},
		{imageDefaults, "listeners=PLAINTEXT://0.0.0.0:9092", "PLAINTEXT 0.0.0.0:9092 localhost:9092"},
		{imageDefaults, "listeners=PLAINTEXT://0.0.0.0:9093", "PLAINTEXT 0.0.0.0:9093"},
		{imageDefaults, "advertised.listeners=PLAINTEXT://kafka:19092", "PLAINTEXT :19092 kafka:19092"},
		{imageDefaults, "advertised.listeners=kafka", "PLAINTEXT :9092 kafka:0"},
		{chartDefaults, "", "PLAINTEXT 0.0.0.0:9092 pod:9092, PLAINTEXT_EXTERNAL 0.0.0.0:9094 node:30090"},
		{chartDefaults, "listeners=SASL_PLAINTEXT://:9093" + scram, "SASL_PLAINTEXT :9093 pod:0"},
		{chartDefaults, "listeners=SASL_PLAINTEXT://:9094" + scram, "SASL_PLAINTEXT :9094 node:30090"},
		{chartDefaults, "advertised.listeners=SASL_PLAINTEXT://lb:9093" + scram, "SASL_PLAINTEXT :9093 lb:9093"},
		{chartDefaults, "advertised.listeners=PLAINTEXT://lb:443", "PLAINTEXT 0.0.0.0:9092 lb:443"},
	} {
		config := load(t, Sources{Environ: c.defaults, File: writeConfig(t, "server.properties", c.file)})
		if got := listenersOf(config); got != c.want {
			t.Errorf("listeners with %q and the defaults %q = %s, want %s", c.file, c.defaults, got, c.want)
		}
	}
}

func TestOpenDefaultListenerBesideSecuredOneIsRefused(t *testing.T) {
	file := writeConfig(t, "server.properties", "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512")
	wantObjection(t, load(t, Sources{Environ: chartDefaults, File: file}), KeyListen, "refusal", "PLAINTEXT_EXTERNAL")
	if got := objectionTo(load(t, Sources{Environ: imageDefaults, File: file}), KeyListen); got != "" {
		t.Errorf("objection although the only listener is secured = %q, want none", got)
	}
}

func TestAddressAloneDoesNotOpenSecuredDefaultListener(t *testing.T) {
	secured := []string{
		"TROUPE_DEFAULT_LISTENERS=SASL_PLAINTEXT://0.0.0.0:9092", "TROUPE_DEFAULT_ADVERTISED_LISTENERS=SASL_PLAINTEXT://pod:9092",
		"TROUPE_DEFAULT_SASL_ENABLED_MECHANISMS=SCRAM-SHA-512",
	}
	for environ, want := range map[string]string{
		"TROUPE_ADVERTISE=lb:443":                     "SASL_PLAINTEXT 0.0.0.0:9092 lb:443",
		"TROUPE_LISTEN=:9093":                         "SASL_PLAINTEXT :9093 pod:0",
		"TROUPE_LISTEN=:9093 TROUPE_ADVERTISE=lb":     "SASL_PLAINTEXT :9093 lb:0",
		"KAFKA_ADVERTISED_HOST_NAME=lb":               "SASL_PLAINTEXT 0.0.0.0:9092 pod:9092",
		"TROUPE_LISTENERS=PLAINTEXT://127.0.0.1:9093": "PLAINTEXT 127.0.0.1:9093",
	} {
		if got := listenersOf(load(t, Sources{Environ: slices.Concat(secured, strings.Fields(environ))})); got != want {
			t.Errorf("%s: listeners = %s, want %s", environ, got, want)
		}
	}
	for variable, key := range map[string]string{
		"KAFKA_ADVERTISED_HOST_NAME=lb": "KAFKA_ADVERTISED_HOST_NAME", "TROUPE_ADVERTISE=PLAINTEXT://lb:9092": KeyAdvertise,
	} {
		wantObjection(t, load(t, Sources{Environ: append(secured, variable)}), key, "refusal")
	}
}

func TestDefaultsRankBelowEverySourceAndOverridesAreListed(t *testing.T) {
	file := writeConfig(t, "server.properties", "log.dir=/file\nlog.retention.hours=1\nnum.partitions=2\nadmin=off\n")
	config := load(t, Sources{File: file, Environ: []string{
		"KAFKA_NUM_PARTITIONS=3", "TROUPE_DEFAULT_NUM_PARTITIONS=4", "TROUPE_DEFAULT_LOG_DIRS=/default", "TROUPE_DEFAULT_LOG_RETENTION_MS=5",
		"TROUPE_DEFAULT_ADMIN_LISTENER=off", "TROUPE_DEFAULT_BROKER_RACK=a", "TROUPE_DEFAULT_CLUSTER_JOIN=",
		"TROUPE_DEFAULT_REPLICATION_FACTOR=2", "TROUPE_DEFAULT_DEFAULT_REPLICATION_FACTOR=3",
	}})
	for key, want := range map[string]string{
		KeyData: "/file", "log.retention.ms": "", "num.partitions": "3", KeyRack: "a", "default.replication.factor": "2",
	} {
		if got := config.Static[key]; got != want {
			t.Errorf("%s = %q, want %q", key, got, want)
		}
	}
	want := []Overridden{
		{"default.replication.factor", "TROUPE_DEFAULT_DEFAULT_REPLICATION_FACTOR", "TROUPE_DEFAULT_REPLICATION_FACTOR"},
		{KeyData, "TROUPE_DEFAULT_LOG_DIRS", file + ":1"},
		{"log.retention.ms", "TROUPE_DEFAULT_LOG_RETENTION_MS", file + ":2"},
		{"num.partitions", file + ":3", "KAFKA_NUM_PARTITIONS"},
		{"num.partitions", "TROUPE_DEFAULT_NUM_PARTITIONS", "KAFKA_NUM_PARTITIONS"},
	}
	if !slices.Equal(config.Overridden, want) {
		t.Errorf("overridden settings = %+v, want %+v", config.Overridden, want)
	}
}

// withBrokerData makes a directory look like the first directory of a broker, and returns it.
func withBrokerData(t *testing.T, dir string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(dir, MetadataLogDir), 0o700); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestBrokerKeepsDefaultDirectoryThatHasItsData(t *testing.T) {
	used, empty, other := withBrokerData(t, t.TempDir()), t.TempDir(), withBrokerData(t, t.TempDir())
	for _, c := range []struct{ byDefault, given, want, warning string }{
		{used, empty, used, "keeps its data in " + used},
		{used, used + "/kafka", used, "keeps its data in " + used},
		{used, empty + "," + used, used, "keeps its data in " + used},
		{used, used + "/," + empty, used + "/," + empty, ""},
		{used, other, other, used + " also has the data of a broker"},
		{empty, other, other, ""},
		{empty, empty + "/new", empty + "/new", ""},
	} {
		config := load(t, Sources{
			Environ: []string{"TROUPE_DEFAULT_LOG_DIRS=" + c.byDefault}, File: writeConfig(t, "server.properties", "log.dirs="+c.given),
		})
		got := objectionTo(config, KeyData)
		if config.Static[KeyData] != c.want || !strings.Contains(got, c.warning) || strings.HasPrefix(got, "warning") != (c.warning != "") {
			t.Errorf("default %s, log.dirs=%s: directories %q, objection %q; want %s and %q", c.byDefault, c.given, config.Data, got, c.want, c.warning)
		}
	}
}
