package config

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func TestLoadReadsUnitsAndLeadingZeros(t *testing.T) {
	want := map[string]string{
		"log.retention.hours": "10", "log.segment.bytes": "1073741824", "log.retention.ms": "604800000",
		"broker.rack": "01", "num.partitions": "16", "log.retention.bytes": "1000000000",
	}
	for name, text := range map[string]string{
		"a.yaml": `
log.retention: {hours: 010, ms: 7d}
log.segment.bytes: 1GB
log.retention.bytes: 1e9
broker.rack: 01
num.partitions: 0x10
`,
		"a.properties": "log.retention.hours=010\nlog.retention.ms=7 days\nlog.segment.bytes = 1 GiB\nlog.retention.bytes=1e9\nbroker.rack=01\nnum.partitions=0x10\n",
	} {
		if got := load(t, Sources{File: writeConfig(t, name, text)}).Static; !maps.Equal(got, want) {
			t.Errorf("%s: static configuration = %v, want %v", name, got, want)
		}
	}
}

func TestLoadReadsFileFromWindows(t *testing.T) {
	text := "\ufefflog.dirs=/var/tmp/café logs\r\nbroker.rack=Zürich\r\n"
	var content []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		content = append(content, byte(unit), byte(unit>>8))
	}
	for _, name := range []string{"server.properties", "server.yaml"} {
		if strings.HasSuffix(name, "yaml") {
			content = []byte(strings.ReplaceAll(text, "=", ": "))
		}
		config := load(t, Sources{File: writeConfig(t, name, string(content))})
		if !slices.Equal(config.Data, []string{"/var/tmp/café logs"}) || config.Static[KeyRack] != "Zürich" {
			t.Errorf("%s: data directories = %q and rack = %q, want /var/tmp/café logs and Zürich", name, config.Data, config.Static[KeyRack])
		}
	}
}

func TestLoadReplacesTildeByHomeDirectory(t *testing.T) {
	file := writeConfig(t, "server.yaml", "log.dirs: [~/a, /b]\ncluster.key.file: ~/keys\n")
	config := load(t, Sources{File: file, Environ: []string{"HOME=/home/ann"}})
	if !slices.Equal(config.Data, []string{"/home/ann/a", "/b"}) || config.ClusterKeyFile != "/home/ann/keys" {
		t.Errorf("data directories = %q and key file = %q, want /home/ann/a, /b and /home/ann/keys", config.Data, config.ClusterKeyFile)
	}
}

func TestLoadReadsVariablesOfKafkaContainerImages(t *testing.T) {
	file := writeConfig(t, "server.properties", "num.partitions=2\nlog.retention.hours=2\nlog.roll.hours=2\n")
	config := load(t, Sources{File: file, Environ: []string{
		"KAFKA_NODE_ID=1", "KAFKA_LOG_RETENTION_HOURS=24", `KAFKA_AUTO_CREATE_TOPICS_ENABLE="false"`, "KAFKA_NUM_PARTITIONS=3", // override the file
		"TROUPE_NUM_PARTITIONS=4", // overrides KAFKA_NUM_PARTITIONS
		"KAFKA_CFG_LOG_SEGMENT_BYTES=1GB", "KAFKA_MESSAGE_MAX_BYTES=",
		"KAFKA_HEAP_OPTS=-Xmx1g", "KAFKA_OPTS=-D", "KAFKA_JVM_PERFORMANCE_OPTS=-server", "KAFKA_HOME=/opt/kafka", "CLUSTER_ID=abc",
		"KAFKA_LOG4J_ROOT_LOGLEVEL=INFO", "KAFKA_JMX_PORT=9101", "KAFKA_PORT=tcp://10.0.0.1:9092", "KAFKA_SERVICE_HOST=10.0.0.1",
		"KAFKA_BROKERS=other:9092",
	}})
	want := map[string]string{
		"node.id": "1", "log.retention.hours": "24", "auto.create.topics.enable": "false", "num.partitions": "4",
		"log.segment.bytes": "1073741824", "log.roll.hours": "2",
	}
	if !maps.Equal(config.Static, want) {
		t.Errorf("static configuration = %v, want %v", config.Static, want)
	}
	if !slices.Equal(config.Unknown, []string{"KAFKA_BROKERS"}) {
		t.Errorf("unknown variables = %q, want KAFKA_BROKERS", config.Unknown)
	}
	if _, err := Load(Sources{Environ: []string{"KAFKA_NUM_PARTITIONS=many"}}); err == nil || !strings.Contains(err.Error(), "KAFKA_NUM_PARTITIONS: ") {
		t.Errorf("error for a bad value = %v, want one that names the variable", err)
	}
}

func TestKafkaVariablesDecodeDotsDashesAndUnderscores(t *testing.T) {
	settings, _, err := kafkaVariables([]string{"KAFKA_LISTENER_NAME_MY__NET_SCRAM___SHA___256_X=1"}, "")
	if err != nil || len(settings) != 1 || settings[0].Key != "listener.name.my_net.scram-sha-256.x" {
		t.Errorf("settings = %+v, error = %v; want listener.name.my_net.scram-sha-256.x and no error", settings, err)
	}
}

func TestKafkaVariablesReadPasswordsAndUsersFromFiles(t *testing.T) {
	directory := t.TempDir()
	for name, content := range map[string]string{
		"password": "store secret\n",
		"jaas":     `KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required username="user_1" user_alice="x"; };`,
	} {
		if err := os.WriteFile(filepath.Join(directory, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	settings, unknown, err := kafkaVariables([]string{
		"KAFKA_SSL_KEYSTORE_FILENAME=broker.jks", "KAFKA_SSL_KEYSTORE_CREDENTIALS=password",
		"KAFKA_OPTS=-Djava.security.auth.login.config=/old -Djava.security.auth.login.config='" + filepath.Join(directory, "jaas") + "'\n-server",
	}, directory)
	got := make(map[string]string)
	for _, s := range settings {
		got[s.Key] = strings.TrimSpace(s.Value)
	}
	if err != nil || len(unknown) > 0 || got["ssl.keystore.location"] != filepath.Join(directory, "broker.jks") || got["ssl.keystore.password"] != "store secret" ||
		got[keyJAASFile] != filepath.Join(directory, "jaas") {
		t.Errorf("settings = %q, unknown %q, error %v; want the location and password of the key store, and the JAAS file", got, unknown, err)
	}
	_, _, err = kafkaVariables([]string{"KAFKA_SSL_KEY_CREDENTIALS=missing"}, directory)
	if err == nil || !strings.Contains(err.Error(), "KAFKA_SSL_KEY_CREDENTIALS: ") || !strings.Contains(err.Error(), "missing") {
		t.Errorf("error without the file = %v, want one that names the variable and the file", err)
	}
}

func TestKafkaAdvertisedListenersVariableSetsListenPort(t *testing.T) {
	for _, c := range []struct {
		environ string
		want    string
	}{
		{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:19092", ":19092"},
		{"KAFKA_ADVERTISED_LISTENERS=broker:19092", ":19092"},
		{"TROUPE_ADVERTISED_LISTENERS=PLAINTEXT://broker:19092", "127.0.0.1:9092"},
	} {
		if l := load(t, Sources{Environ: []string{c.environ}}).Listeners[0]; l.Address != c.want || l.Advertise != "broker:19092" {
			t.Errorf("%s: listener = %+v, want address %q and advertised address broker:19092", c.environ, l, c.want)
		}
	}
}
