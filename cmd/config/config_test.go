package config

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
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
func load(t *testing.T, sources Sources) Config {
	t.Helper()
	config, err := Load(sources)
	if err != nil {
		t.Fatal(err)
	}
	return config
}

func TestLoadPrefersFlagsOverEnvironmentOverFile(t *testing.T) {
	file := writeConfig(t, "server.properties", "num.partitions=2\nlisteners=127.0.0.1:2\nadmin.listener=127.0.0.1:3\ncluster.listener=127.0.0.1:4\n")
	environ := []string{"TROUPE_NUM_PARTITIONS=3", "TROUPE_LISTENERS=127.0.0.1:5", "TROUPE_ADMIN=off", "HOME=/root"}
	flags := []Setting{
		{Key: "num.partitions", Value: "3", Origin: "--set"},
		{Key: "num.partitions", Value: "4", Origin: "--set"}, // the last flag counts
	}
	for _, c := range []struct {
		name    string
		sources Sources
		want    [4]string // listen, cluster, admin, num.partitions
	}{
		{"nothing set", Sources{}, [4]string{"127.0.0.1:9092", "127.0.0.1:7946", "127.0.0.1:9644", ""}},
		{"file", Sources{File: file}, [4]string{"127.0.0.1:2", "127.0.0.1:4", "127.0.0.1:3", "2"}},
		{"environment", Sources{Environ: environ}, [4]string{"127.0.0.1:5", "127.0.0.1:7946", "off", "3"}},
		{"environment over file", Sources{File: file, Environ: environ}, [4]string{"127.0.0.1:5", "127.0.0.1:4", "off", "3"}},
		{"flags over all", Sources{File: file, Environ: environ, Flags: flags}, [4]string{"127.0.0.1:5", "127.0.0.1:4", "off", "4"}},
		{"flags over file", Sources{File: file, Flags: flags}, [4]string{"127.0.0.1:2", "127.0.0.1:4", "127.0.0.1:3", "4"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := load(t, c.sources)
			got := [4]string{config.Listeners[0].Address, config.Cluster, config.Admin, config.Static["num.partitions"]}
			if got != c.want {
				t.Errorf("listen, cluster, admin and num.partitions = %q, want %q", got, c.want)
			}
		})
	}
}

func TestLoadReadsFlatAndNestedYAML(t *testing.T) {
	want := map[string]string{
		"log.dirs":                  "/Data/A,/Data/B",
		"num.partitions":            "6",
		"auto.create.topics.enable": "false",
		"log.durability":            "replicated",
		"log.retention.bytes":       "-1",
	}
	for name, text := range map[string]string{
		"flat": `
log.dirs: [/Data/A, /Data/B]
num.partitions: 6
auto.create.topics.enable: FALSE
log.durability: replicated
log.retention.bytes: -1
`,
		"nested": `
log:
  dirs: /Data/A, /Data/B
  durability: replicated
  retention: {bytes: -1}
num: {partitions: 6}
auto.create:
  topics.enable: false
`,
	} {
		t.Run(name, func(t *testing.T) {
			config := load(t, Sources{File: writeConfig(t, "troupe.yaml", text)})
			if !slices.Equal(config.Data, []string{"/Data/A", "/Data/B"}) {
				t.Errorf("data directories = %q, want /Data/A and /Data/B", config.Data)
			}
			config.Static["log.dirs"] = strings.Join(config.Data, ",") // only one of the files has a space after the comma
			if !maps.Equal(config.Static, want) {
				t.Errorf("static configuration = %v, want %v", config.Static, want)
			}
		})
	}
}

// kafkaDefault is the server.properties of a Kafka 4 distribution, without most comments.
const kafkaDefault = `
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
#log.flush.interval.messages=10000
log.retention.hours=168
#log.retention.bytes=1073741824
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

func TestLoadAcceptsKafkaDefaultServerProperties(t *testing.T) {
	config := load(t, Sources{File: writeConfig(t, "server.properties", kafkaDefault)})
	if want := []Listener{plainListener("PLAINTEXT", ":9092", "localhost:9092")}; !slices.Equal(config.Listeners, want) {
		t.Errorf("listeners = %+v, want %+v", config.Listeners, want)
	}
	if !slices.Equal(config.Data, []string{"/tmp/kraft-combined-logs"}) {
		t.Errorf("data directories = %q, want /tmp/kraft-combined-logs", config.Data)
	}
	for key, want := range map[string]string{"log.retention.hours": "168", "log.segment.bytes": "1073741824", "num.partitions": "1"} {
		if config.Static[key] != want {
			t.Errorf("%s is %q, want %q", key, config.Static[key], want)
		}
	}
	if _, kept := config.Static["process.roles"]; !kept {
		t.Error("the configuration lacks process.roles, want it kept for Kafka's tools")
	}
	if !slices.IsSorted(config.Ignored) || !slices.Contains(config.Ignored, "process.roles") || slices.Contains(config.Ignored, "log.dirs") {
		t.Errorf("ignored keys = %q, want a sorted list with process.roles and without log.dirs", config.Ignored)
	}
}

func TestLoadIgnoresVariablesForKubernetesServicesAndClientCommands(t *testing.T) {
	config := load(t, Sources{Environ: []string{
		"TROUPE_PORT=tcp://10.0.0.1:9092", "TROUPE_PORT_9092_TCP_ADDR=10.0.0.1", "TROUPE_SERVICE_HOST=10.0.0.1",
		"TROUPE_BOOTSTRAP=other:9092", "TROUPE_CONFIRM=true",
	}})
	if len(config.Static) != 0 || len(config.Ignored) != 0 {
		t.Errorf("static keys = %v and ignored keys = %v, want none from these variables", config.Static, config.Ignored)
	}
}

func TestLoadErrorNamesOriginAndRemedy(t *testing.T) {
	flag := func(key, value string) Sources {
		return Sources{Flags: []Setting{{Key: key, Value: value, Origin: "--" + key}}}
	}
	for name, c := range map[string]struct {
		sources Sources
		want    []string
	}{
		"unknown key similar to a known key":    {flag("log.retention.hour", "1"), []string{"log.retention.hour", "unknown broker configuration log.retention.hour: did you mean log.retention.hours?"}},
		"unknown key similar to an ignored key": {flag("num.netwrk.threads", "3"), []string{"did you mean num.network.threads?"}},
		"unknown key similar to no other":       {flag("xyzzy.plugh.frobnicate", "1"), []string{`unknown broker configuration xyzzy.plugh.frobnicate: the keys are those of Kafka, and those that the page SETTINGS.md lists`}},
		"unknown key in a variable":             {Sources{Environ: []string{"TROUPE_NUM_PARTITION=1"}}, []string{"TROUPE_NUM_PARTITION", "did you mean num.partitions?"}},
		"unknown key in a file":                 {Sources{File: writeConfig(t, "a.properties", "# hi\n\nnum.partitons=1")}, []string{"a.properties:3:", "num.partitions"}},
		"bad value":                             {flag("num.partitions", "many"), []string{"--num.partitions", "many"}},
		"several mistakes":                      {Sources{Environ: []string{"TROUPE_A=1", "TROUPE_B=2"}}, []string{"TROUPE_A", "TROUPE_B"}},
		"address without port":                  {flag("listen", "localhost"), []string{"localhost", "write host:port"}},
		"port out of range":                     {flag("listen", "localhost:70000"), []string{"70000", "0 to 65535"}},
		"TLS listener without a certificate":    {flag("listen", "SSL://:9093"), []string{"listener SSL: ", "needs a certificate: set ssl.keystore.location"}},
		"two listeners without names":           {flag("listen", ":9092,:9093"), []string{"two listeners have the name PLAINTEXT"}},
		"advertised wildcard":                   {flag("advertise", "0.0.0.0:9092"), []string{"not an address that other machines can connect to"}},
		"custom authorizer":                     {flag("authorizer.class.name", "org.example.A"), []string{"authorizer.class.name", "run no Java classes"}},
		"data named twice":                      {flag("data", "a,./a"), []string{"twice"}},
		"data empty":                            {flag("data", ""), []string{"--data ./troupe-data"}},
		"data with an empty entry":              {flag("data", "a,,b"), []string{"empty entry"}},
		"two listeners with the same port":      {flag("admin", "127.0.0.1:9092"), []string{"its own port"}},
		"file missing":                          {Sources{File: "/nonexistent/x.yaml"}, []string{"/nonexistent/x.yaml"}},
		"yaml set twice":                        {Sources{File: writeConfig(t, "a.yaml", "log.dirs: a\nlog: {dirs: b}")}, []string{"log.dirs is set twice"}},
		"yaml broken":                           {Sources{File: writeConfig(t, "b.yaml", "a: [")}, []string{"b.yaml"}},
		"yaml date":                             {Sources{File: writeConfig(t, "c.yaml", "num.partitions: 2001-01-01")}, []string{"2001-01-01", "whole number"}},
		"properties not UTF-8":                  {Sources{File: writeConfig(t, "d.properties", "a=\xff")}, []string{"not UTF-8"}},
		"file too large":                        {Sources{File: writeConfig(t, "e.properties", strings.Repeat("#", maxConfigFileBytes+1))}, []string{"bytes"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Load(c.sources)
			if err == nil {
				t.Fatal("Load accepted an invalid configuration, want an error")
			}
			for _, want := range c.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error = %q, want one with %q", err, want)
				}
			}
		})
	}
}

func TestBrokerIDIsAliasOfNodeID(t *testing.T) {
	config := load(t, Sources{File: writeConfig(t, "server.properties", "broker.id=7\n")})
	if id, ok := config.NodeID(); !ok || id != 7 || len(config.Ignored) != 0 {
		t.Errorf("node id = %d, %v and ignored keys = %q; want 7 and no ignored keys", id, ok, config.Ignored)
	}
	config = load(t, Sources{File: writeConfig(t, "server.properties", "broker.id=-1\n")})
	if id, ok := config.NodeID(); ok {
		t.Errorf("broker.id=-1: node id = %d, want none, so that the broker may get any id", id)
	}
}

func TestAdvertisedAddressIsReachableFromOtherMachinesIfPossible(t *testing.T) {
	interfaces := func(prefixes ...string) func() ([]net.Addr, error) {
		var addresses []net.Addr
		for _, text := range prefixes {
			prefix := netip.MustParsePrefix(text)
			addresses = append(addresses, &net.IPNet{IP: prefix.Addr().AsSlice(), Mask: net.CIDRMask(prefix.Bits(), prefix.Addr().BitLen())})
		}
		return func() ([]net.Addr, error) { return addresses, nil }
	}
	usual := interfaces("127.0.0.1/8", "::1/128", "169.254.7.7/16", "fd00::1/64", "10.1.2.3/24", "172.17.0.1/16")
	bound := &net.TCPAddr{IP: net.IPv4zero, Port: 4711}
	for _, c := range []struct {
		listen, advertise string
		interfaces        func() ([]net.Addr, error)
		want              string
	}{
		{"127.0.0.1:0", "", usual, "127.0.0.1:4711"},
		{"localhost:9092", "", usual, "localhost:4711"},
		{":9092", "", usual, "10.1.2.3:4711"},
		{"0.0.0.0:0", "", usual, "10.1.2.3:4711"},
		{"[::]:0", "", usual, "10.1.2.3:4711"},
		{":0", "", interfaces("127.0.0.1/8"), "127.0.0.1:4711"},
		{":0", "broker.example.com", usual, "broker.example.com:4711"},
		{":0", "broker.example.com:0", usual, "broker.example.com:4711"},
		{":0", "PLAINTEXT://broker.example.com:19092", usual, "broker.example.com:19092"},
		{"http://:0", "http://broker.example.com:19092/", usual, "broker.example.com:19092"},
		{"[::1]:0", "", usual, "[::1]:4711"},
	} {
		flags := []Setting{{Key: "listen", Value: c.listen}}
		if c.advertise != "" {
			flags = append(flags, Setting{Key: "advertise", Value: c.advertise})
		}
		l := load(t, Sources{Flags: flags}).Listeners[0]
		host, port, err := ReachableAddress(l.Address, l.Advertise, bound, c.interfaces)
		if got := net.JoinHostPort(host, fmt.Sprint(port)); err != nil || got != c.want {
			t.Errorf("listen %q, advertise %q: address = %s, %v; want %s", c.listen, c.advertise, got, err, c.want)
		}
	}

	broken := func() ([]net.Addr, error) { return nil, errors.New("no netlink") }
	if _, _, err := ReachableAddress(":0", "", bound, broken); err == nil || !strings.Contains(err.Error(), "--advertise") {
		t.Errorf("error without interfaces = %v, want one with --advertise", err)
	}
}
