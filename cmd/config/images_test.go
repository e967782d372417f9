package config

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// container is the file system of a container with the image.
type container struct {
	t       *testing.T
	root    string
	volumes []string
}

func newContainer(t *testing.T, volumes ...string) container {
	return container{t, t.TempDir(), volumes}
}

func (c container) write(path, text string) {
	c.t.Helper()
	path = filepath.Join(c.root, path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		c.t.Fatal(err)
	}
}

func (c container) try(file string, environ ...string) (Config, error) {
	l := loader{hostName: "box", mounted: func(path string) bool { return slices.Contains(c.volumes, strings.TrimPrefix(path, c.root)) }}
	image := []string{imageRootVariable + "=" + c.root, "TROUPE_DEFAULT_LOG_DIRS=" + c.root + "/data"}
	return l.load(Sources{File: file, Environ: slices.Concat(imageDefaults, image, environ)})
}

func (c container) load(environ ...string) Config {
	c.t.Helper()
	config, err := c.try("", environ...)
	if err != nil {
		c.t.Fatal(err)
	}
	return config
}

// inputVariables returns the variables in a file of testdata/inputs.
func inputVariables(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/inputs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(text))
}

func TestImageUnderstandsFilesThatUsersBring(t *testing.T) {
	c := newContainer(t)
	config, err := c.try("testdata/inputs/mounted.properties")
	if got := fmt.Sprint(config.Data, listenersOf(config), err); got != "[/var/lib/kafka/data]PLAINTEXT 0.0.0.0:9092 kafka:9092<nil>" {
		t.Errorf("mounted.properties: directories, listeners and error = %s, want those of the file", got)
	}
	if config := c.load(inputVariables(t, "data-in-tmp.env")...); config.Data[0] != "/tmp/kraft-combined-logs" {
		t.Errorf("data-in-tmp.env: directories = %q, want /tmp/kraft-combined-logs", config.Data)
	}
	want := map[string]string{"node.id": "1", "log.retention.hours": "24", "auto.create.topics.enable": "false", "num.partitions": "3"}
	if config := load(t, Sources{Environ: inputVariables(t, "compose.env")}); !maps.Equal(config.Static, want) || config.Objections != nil {
		t.Errorf("compose.env: settings = %v, objections = %v; want %v and none", config.Static, config.Objections, want)
	}
	const two = "PLAINTEXT 0.0.0.0:9392 broker:9392, PLAINTEXT_HOST 0.0.0.0:29092 localhost:29092"
	if got := listenersOf(c.load(inputVariables(t, "two-listeners.env")...)); got != two {
		t.Errorf("two-listeners.env: listeners = %s, want %s", got, two)
	}
}

func TestComposeFilesListHostsOfConsole(t *testing.T) {
	for file, brokers := range map[string]int{"compose.yaml": 1, "compose-cluster.yaml": 3} {
		text, err := os.ReadFile("../release/container/" + file)
		if err != nil {
			t.Fatal(err)
		}
		var compose struct {
			Services map[string]struct{ Environment map[string]string }
		}
		if err := yaml.Unmarshal(text, &compose); err != nil || len(compose.Services) != brokers {
			t.Fatalf("%s: services = %v, error = %v; want %d services", file, compose.Services, err, brokers)
		}
		for name, service := range compose.Services {
			var environ []string
			for variable, value := range service.Environment {
				environ = append(environ, variable+"="+value)
			}
			config := newContainer(t).load(environ...)
			if hosts := config.AdminSecurity.AllowedHosts; !slices.Contains(splitList(hosts), name) || config.Objections != nil {
				t.Errorf("%s: allowed hosts = %q, objections = %v; want %s among the hosts, and no objections", file, hosts, config.Objections, name)
			}
		}
	}
}

func TestRecordsGoToVolumeAtPathOfKafkaImage(t *testing.T) {
	for mount, want := range map[string]string{
		"/var/lib/kafka/data": "/var/lib/kafka/data", "/var/lib/kafka": "/var/lib/kafka/data", "/bitnami": "/bitnami/kafka/data",
		"/bitnami/kafka": "/bitnami/kafka/data", "/kafka": "/kafka/kafka-logs", "/tmp/kafka-logs": "/tmp/kafka-logs", "/tmp": "/data",
	} {
		c := newContainer(t, mount)
		if config := c.load(); config.Data[0] != c.root+want || config.Objections != nil {
			t.Errorf("volume at %s: directories = %q, objections = %v; want %s and none", mount, config.Data, config.Objections, want)
		}
		if config := c.load("KAFKA_LOG_DIRS=" + c.root + "/own"); config.Data[0] != c.root+"/own" {
			t.Errorf("volume at %s and log.dirs: directories = %q, want those of log.dirs", mount, config.Data)
		}
		withBrokerData(t, c.root+"/data")
		if config := c.load(); config.Data[0] != c.root+"/data" {
			t.Errorf("empty volume at %s after an upgrade: directories = %q, want /data", mount, config.Data)
		}
	}
	c := newContainer(t, "/var/lib/kafka/data", "/kafka")
	if used := withBrokerData(t, c.root+"/kafka/kafka-logs"); c.load().Data[0] != used {
		t.Errorf("directories with a second, empty volume = %q, want %s", c.load().Data, used)
	}
}

func TestVolumeWithDataOfKafkaIsRefused(t *testing.T) {
	for mount, dir := range map[string]string{"/bitnami": "/bitnami/kafka/data", "/kafka": "/kafka/kafka-logs-0a1b2c"} {
		c := newContainer(t, mount)
		c.write(dir+"/meta.properties", "version=1\n")
		wantObjection(t, c.load(), KeyData, "refusal", dir+" has the data of Apache Kafka")
	}
}

func TestLogDirsWinsOverLogDirUnlessOnlyLogDirHasData(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	sources := Sources{File: writeConfig(t, "server.properties", "log.dirs="+a+"\nlog.dir="+b)}
	if got := load(t, sources).Data; got[0] != a {
		t.Errorf("directories = %q, want log.dirs %s", got, a)
	}
	withBrokerData(t, b)
	if got := load(t, sources).Data; got[0] != b {
		t.Errorf("directories of a broker that has used log.dir = %q, want %s", got, b)
	}
}

func TestImageReadsMountedServerProperties(t *testing.T) {
	for _, dir := range []string{"/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config"} {
		c := newContainer(t)
		c.write(dir+"/server.properties", "num.partitions=7\nbroker.rack=file")
		if got := c.load("KAFKA_BROKER_RACK=variable").Static; got["num.partitions"] != "7" || got[KeyRack] != "variable" {
			t.Errorf("settings with a file in %s = %v, want 7 partitions from the file, and the rack from the variable", dir, got)
		}
	}
}

func TestAddressVariablesOfOlderImagesBecomeListeners(t *testing.T) {
	for environ, want := range map[string]string{
		"KAFKA_ADVERTISED_HOST_NAME=kafka":                                                 "PLAINTEXT :9092 kafka:0",
		"KAFKA_ADVERTISED_HOST_NAME=kafka KAFKA_ADVERTISED_PORT=19092":                     "PLAINTEXT :9092 kafka:19092",
		"KAFKA_ADVERTISED_HOST_NAME=kafka KAFKA_PORT=9094 KAFKA_HOST_NAME=10.0.0.1":        "PLAINTEXT 10.0.0.1:9094 kafka:0",
		"KAFKA_CFG_ADVERTISED_HOST_NAME=fd00::1 KAFKA_PORT=tcp://10.0.0.1:1":               "PLAINTEXT :9092 [fd00::1]:0",
		"KAFKA_ADVERTISED_PORT=19092":                                                      "PLAINTEXT :9092 box:19092",
		"KAFKA_ADVERTISED_HOST_NAME=kafka KAFKA_LISTENERS=PLAINTEXT://:9094":               "PLAINTEXT :9094 kafka:0",
		"KAFKA_ADVERTISED_HOST_NAME=kafka KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://new:9094": "PLAINTEXT :9094 new:9094",
		"KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092":                                 "PLAINTEXT :9092 box:9092",
		"KAFKA_CFG_ZOOKEEPER_CONNECT=zoo:2181":                                             "PLAINTEXT :9092 box:9092",
	} {
		config := newContainer(t).load(strings.Fields(environ)...)
		if got := listenersOf(config); got != want || len(config.Unknown) > 0 {
			t.Errorf("%s: listeners = %s, unknown variables = %q; want %s and none", environ, got, config.Unknown, want)
		}
	}
}

func TestImageAcceptsCommonVariablesOfKafkaImages(t *testing.T) {
	for name, environ := range map[string]string{
		"generated id": "KAFKA_BROKER_ID=-1 KAFKA_ZOOKEEPER_CONNECT=zoo:2181 KAFKA_ADVERTISED_HOST_NAME=localhost",
		"wurstmeister with two listeners": `KAFKA_LISTENERS=INSIDE://:9092,OUTSIDE://:9094 KAFKA_INTER_BROKER_LISTENER_NAME=INSIDE
			KAFKA_ADVERTISED_LISTENERS=INSIDE://:9092,OUTSIDE://localhost:9094 KAFKA_ZOOKEEPER_CONNECT=zoo:2181
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT JMX_PORT=9999`,
		"older Bitnami": `KAFKA_ENABLE_KRAFT=yes ALLOW_PLAINTEXT_LISTENER=yes KAFKA_BROKER_ID=1 KAFKA_CFG_NODE_ID=1
			KAFKA_CFG_PROCESS_ROLES=broker,controller KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@:9093
			KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
			KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:9092 KAFKA_HEAP_OPTS=-Xmx1g`,
		"Confluent with ACLs": `KAFKA_ADVERTISED_LISTENERS=INTERNAL://kafka1:19092,EXTERNAL://127.0.0.1:9092 KAFKA_BROKER_ID=1
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT KAFKA_INTER_BROKER_LISTENER_NAME=INTERNAL
			KAFKA_ZOOKEEPER_CONNECT=zoo1:2181 KAFKA_LOG4J_LOGGERS=kafka.controller=INFO KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=true
			KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1`,
	} {
		config, err := newContainer(t).try("", strings.Fields(environ)...)
		if refused := slices.ContainsFunc(config.Objections, func(o Objection) bool { return o.Refusal }); err != nil || refused {
			t.Errorf("%s: error = %v, objections = %v; want no error and no refusal", name, err, config.Objections)
		}
	}
}

func TestImageRefusesVariablesWithoutEffectByName(t *testing.T) {
	const login = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092 "
	for environ, key := range map[string]string{
		"HOSTNAME_COMMAND=hostname":                                          "HOSTNAME_COMMAND",
		"KAFKA_NODE_ID_COMMAND=true":                                         "KAFKA_NODE_ID_COMMAND",
		"KAFKA_ADVERTISED_HOST_NAME=0.0.0.0":                                 "KAFKA_ADVERTISED_HOST_NAME",
		"KAFKA_ADVERTISED_HOST_NAME=a KAFKA_LISTENERS=PLAINTEXT_IN://:1":     "KAFKA_ADVERTISED_HOST_NAME",
		"KAFKA_CREATE_TOPICS=a:1":                                            TopicsVariable,
		"KAFKA_CREATE_TOPICS=a:0:1":                                          TopicsVariable,
		"KAFKA_CREATE_TOPICS=a/b:1:1":                                        TopicsVariable,
		"KAFKA_CREATE_TOPICS=a:1:1:compress":                                 TopicsVariable,
		"ALLOW_PLAINTEXT_LISTENER=no":                                        "ALLOW_PLAINTEXT_LISTENER",
		login + "KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=secret":       bitnamiPasswords,
		login + "KAFKA_CLIENT_USERS=a KAFKA_CLIENT_PASSWORDS_FILE=/not/here": bitnamiPasswords + "_FILE",
	} {
		wantObjection(t, newContainer(t).load(strings.Fields(environ)...), key, "refusal")
	}
	c := newContainer(t)
	c.write("/docker-entrypoint-initdb.d/users.sh", "")
	wantObjection(t, c.load(), "/docker-entrypoint-initdb.d", "refusal")
}

func TestBitnamiVariablesDemandClientCertificates(t *testing.T) {
	c := newContainer(t)
	for _, name := range []string{"keystore.jks", "truststore.jks", "keystore.pem", "keystore.key", "truststore.pem"} {
		c.write("/opt/bitnami/kafka/config/certs/kafka."+name, "")
	}
	const listeners = "KAFKA_CFG_LISTENERS=SSL://:9092,SASL_SSL://:9094 KAFKA_CERTIFICATE_PASSWORD=secret "
	for environ, want := range map[string]string{
		"":                           "RequireAndVerifyClientCert NoClientCert 1",
		"KAFKA_TLS_TYPE=PEM":         "RequireAndVerifyClientCert NoClientCert 2",
		"KAFKA_TLS_CLIENT_AUTH=none": "NoClientCert NoClientCert 1",
		"KAFKA_TLS_CLIENT_AUTH=none KAFKA_CFG_SSL_CLIENT_AUTH=required":               "RequireAndVerifyClientCert RequireAndVerifyClientCert 1",
		"KAFKA_TLS_SSL_CLIENT_AUTH=requested KAFKA_TLS_SASL_SSL_CLIENT_AUTH=required": "VerifyClientCertIfGiven RequireAndVerifyClientCert 1",
		"KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=required":                   "RequireAndVerifyClientCert RequireAndVerifyClientCert 1",
	} {
		config := c.load(strings.Fields(listeners + environ)...)
		ssl, saslSSL := config.Listeners[0].TLS, config.Listeners[1].TLS
		if got := fmt.Sprint(ssl.ClientAuth, saslSSL.ClientAuth, len(ssl.KeyStore.Files)); got != want || len(config.Unknown) > 0 {
			t.Errorf("%q: demands of SSL and SASL_SSL, files of the key store = %s, unknown variables = %q; want %s", environ, got, config.Unknown, want)
		}
	}
	wantObjection(t, c.load(strings.Fields(listeners+"KAFKA_TLS_SLL_CLIENT_AUTH=required")...), "KAFKA_TLS_SLL_CLIENT_AUTH", "refusal")
}

func TestSeveralBrokersWithZooKeeperAreRefusedAndOneIsWarned(t *testing.T) {
	for i := 1; i <= 3; i++ {
		environ := inputVariables(t, fmt.Sprintf("zookeeper-%d.env", i))
		wantObjection(t, load(t, Sources{Environ: environ}), keyZooKeeper, "refusal", KeyJoin)
		if got := objectionTo(load(t, Sources{Environ: append(environ, "TROUPE_JOIN=127.0.0.1:7946")}), keyZooKeeper); got != "" {
			t.Errorf("objection with %s = %q, want none", KeyJoin, got)
		}
	}
	for variable, want := range map[string]string{
		"KAFKA_BROKER_ID=1": "warning", "KAFKA_BROKER_ID=1001": "warning", "KAFKA_BROKER_ID=2": "refusal",
		"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1": "warning", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=2": "refusal",
		"KAFKA_CREATE_TOPICS=a:1:2": "refusal",
	} {
		wantObjection(t, load(t, Sources{Environ: []string{"KAFKA_ZOOKEEPER_CONNECT=zoo:2181", variable}}), keyZooKeeper, want, KeyJoin)
	}
}

func TestCreateTopicsVariableTakesOtherSeparator(t *testing.T) {
	config := newContainer(t).load("KAFKA_CREATE_TOPICS=a:3:1\n b:1:2:compact,delete\na:1:1\n", "KAFKA_CREATE_TOPICS_SEPARATOR=$'\n'")
	topics := config.FirstTopics
	if len(topics) != 2 || topics[0].Partitions != 3 || topics[1].ReplicationFactor != 2 || *topics[1].Configs[0].Value != "compact,delete" {
		t.Errorf("topics = %+v, want a with 3 partitions, and b with 2 replicas and two policies", topics)
	}
}
