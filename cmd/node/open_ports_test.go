package node

import (
	"bytes"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/cmd/config"
)

// boundAt is a listener with the given address.
type boundAt struct {
	net.Listener
	address string
}

func (b boundAt) Addr() net.Addr {
	address, _ := net.ResolveTCPAddr("tcp", b.address)
	return address
}

func TestOpenPortsAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		static  map[string]string
		cluster config.TLSFiles
		plain   bool   // ClusterTLSOptional
		keys    string // ClusterKeyFile
		client  config.Listener
		host    string
		want    []string // each open port with the key that sets it: 1 for clients, 2 for the admin server, 3 for brokers
	}{
		"loopback":                              {host: "127.0.0.1"},
		"loopback of IPv6":                      {host: "[::1]"},
		"all interfaces":                        {host: "0.0.0.0", want: []string{"1 (listeners)", "2 (admin.listener)", "3 (cluster.listener)"}},
		"SASL":                                  {host: "0.0.0.0", client: config.Listener{SASL: &config.SASL{}}, want: []string{"2 (admin.listener)", "3 (cluster.listener)"}},
		"authorizer":                            {host: "0.0.0.0", static: map[string]string{config.KeyAuthorizer: config.StandardAuthorizer}, want: []string{"3 (cluster.listener)"}},
		"authorizer and TLS":                    {host: "0.0.0.0", static: map[string]string{config.KeyAuthorizer: config.StandardAuthorizer}, cluster: config.TLSFiles{Cert: "a"}, keys: "k"},
		"TLS but open gossip":                   {host: "0.0.0.0", static: map[string]string{config.KeyAuthorizer: config.StandardAuthorizer}, cluster: config.TLSFiles{Cert: "a"}, want: []string{"3 (cluster.listener)"}},
		"optional TLS":                          {host: "0.0.0.0", static: map[string]string{config.KeyAuthorizer: config.StandardAuthorizer}, cluster: config.TLSFiles{Cert: "a"}, keys: "k", plain: true, want: []string{"3 (cluster.listener)"}},
		"resources without ACL are open to all": {host: "0.0.0.0", static: map[string]string{config.KeyAuthorizer: config.StandardAuthorizer, config.KeyOpenWithoutACL: "true"}, cluster: config.TLSFiles{Cert: "a"}, keys: "k", want: []string{"1 (listeners)", "2 (admin.listener)"}},
	} {
		n := &Node{
			cfg:     config.Config{Static: c.static, ClusterTLS: c.cluster, ClusterTLSOptional: c.plain, ClusterKeyFile: c.keys},
			clients: []*clientPort{{Listener: c.client, socket: boundAt{address: c.host + ":1"}}},
			admin:   boundAt{address: c.host + ":2"}, cluster: boundAt{address: c.host + ":3"},
		}
		open := n.openPorts()
		if !slices.Equal(open.ports, c.want) {
			t.Errorf("%s: open ports = %q, want %q", name, open.ports, c.want)
		}
		if warnings := open.warnings().Sentences(); (len(warnings) > 0) != (len(c.want) > 0) {
			t.Errorf("%s: warnings = %q, want one if and only if a port is open", name, warnings)
		}
		if named := strings.Contains(strings.Join(open.remedies, ""), config.KeyClusterKeyFile); named != (c.keys == "" && slices.Contains(c.want, "3 (cluster.listener)")) {
			t.Errorf("%s: remedies = %q, want %s if and only if the gossip is open", name, open.remedies, config.KeyClusterKeyFile)
		}
	}
}

func TestOpenPortIsReportedInLogWarningsAndMetric(t *testing.T) {
	for host, want := range map[string]float64{"0.0.0.0": 2, "127.0.0.1": 0} { // boundAt opens no socket
		log := &bytes.Buffer{}
		n := &Node{
			clients: []*clientPort{{socket: boundAt{address: host + ":1"}}}, admin: boundAt{address: host + ":2"}, cluster: boundAt{address: "127.0.0.1:3"},
			book: newAddressBook(), log: slog.New(slog.NewTextHandler(log, nil)), registry: prometheus.NewRegistry(),
		}
		if err := n.findOpenPorts(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := gauge(t, n.registry, "troupe_security_open_ports"); got != want {
			t.Errorf("ports at %s: troupe_security_open_ports = %v, want %v", host, got, want)
		}
		for source, text := range map[string]string{"log": log.String(), "warnings": strings.Join(n.warnings().Sentences(), "\n")} {
			for _, part := range []string{"without authentication", "1 (listeners)", "2 (admin.listener)", "troupe cluster secure"} {
				if got := strings.Contains(text, part); got != (want > 0) {
					t.Errorf("ports at %s: %s = %q, want %q in it if and only if a port is open", host, source, text, part)
				}
			}
		}
		if want > 0 && !strings.Contains(log.String(), "level=WARN") {
			t.Errorf("ports at %s: log = %q, want the level WARN", host, log)
		}
	}
}

func TestSuperUsersWithoutAuthorizerAreReported(t *testing.T) {
	for name, c := range map[string]struct {
		static map[string]string
		want   bool
	}{
		"without authorizer": {map[string]string{"super.users": "User:admin"}, true},
		"with authorizer":    {map[string]string{"super.users": "User:admin", config.KeyAuthorizer: "StandardAuthorizer"}, false},
		"no super users":     {nil, false},
	} {
		log := &bytes.Buffer{}
		n := &Node{
			cfg: config.Config{Static: c.static}, cluster: boundAt{address: "127.0.0.1:3"},
			log: slog.New(slog.NewTextHandler(log, nil)), registry: prometheus.NewRegistry(),
		}
		if err := n.findOpenPorts(t.Context()); err != nil {
			t.Fatal(err)
		}
		const text = "super.users has no effect without an authorizer"
		shown := strings.Contains(strings.Join(n.exposed.warnings().Sentences(), "\n"), text)
		if logged := strings.Contains(log.String(), text); logged != c.want || shown != c.want {
			t.Errorf("%s: warning in the log = %v, for operators = %v; want %v", name, logged, shown, c.want)
		}
	}
}

// On a broker without an authorizer, each client that logs in may do everything. That is intended if no broker has an authorizer.
// But if another broker has one, the port of the broker without an authorizer counts as open.
func TestPortWithLoginIsOpenIfOnlyOtherBrokersHaveAuthorizer(t *testing.T) {
	n := &Node{
		clients: []*clientPort{{Listener: config.Listener{SASL: &config.SASL{}}, socket: boundAt{address: "0.0.0.0:1"}}},
		cluster: boundAt{address: "127.0.0.1:3"}, book: newAddressBook(), log: slog.New(slog.DiscardHandler), registry: prometheus.NewRegistry(),
	}
	if err := n.findOpenPorts(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		other gossip.Member
		want  float64
	}{{gossip.Member{Broker: 2, Incarnation: 1}, 0}, {gossip.Member{Broker: 2, Incarnation: 2, Authorizer: true}, 1}} {
		n.book.setAlive(c.other)
		metrics, err := n.registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		if got := metrics[0].GetMetric()[0].GetGauge().GetValue(); got != c.want {
			t.Errorf("another broker has an authorizer: %t; open ports of this broker = %v, want %v", c.other.Authorizer, got, c.want)
		}
	}
}

// A broker warns of open ports if and only if "troupe cluster secure" has something to do. The first step of
// its plan adds encryption and logins, and the last step closes what is still open.
func TestSecurePlanHasOnlyWhatBrokerLacks(t *testing.T) {
	t.Parallel()
	open := map[string]string{config.KeyListen: "PLAINTEXT://0.0.0.0:9092", config.KeyCluster: "0.0.0.0:7946"}
	users := map[string]string{config.KeyListen: "SASL_SSL://0.0.0.0:9093,PLAINTEXT://127.0.0.1:9092", "ssl.keystore.location": "/a.pem", "sasl.enabled.mechanisms": "SCRAM-SHA-512"}
	certificates := map[string]string{
		config.KeyListen: "OUT://0.0.0.0:9093", "listener.security.protocol.map": "OUT:SSL", "ssl.keystore.location": "/a.pem", "ssl.truststore.location": "/ca.pem",
		"listener.name.out.ssl.client.auth": "required",
	}
	brokers := map[string]string{config.KeyCluster: "0.0.0.0:7946", config.KeyClusterTLSCert: "/b.pem", config.KeyClusterTLSKey: "/b.key", config.KeyClusterTLSCA: "/ca.pem", config.KeyClusterKeyFile: "/keys"}
	with := func(configs ...map[string]string) map[string]string {
		all := make(map[string]string)
		for _, static := range configs {
			for key, value := range static {
				all[key] = value
			}
		}
		return all
	}
	registry := map[string]string{config.KeyRegistryListen: "0.0.0.0:8081"}
	for name, c := range map[string]struct {
		config map[string]string
		want   config.SecurePlan // without addresses
	}{
		"wholly open": {open, config.SecurePlan{AddListener: true, Certificates: true, Open: []string{"PLAINTEXT"}, OnlyTLS: true, GossipKey: true, Authorize: true}},
		"encryption without authentication": {
			with(users, brokers, map[string]string{config.KeyListen: "SSL://0.0.0.0:9093"}), config.SecurePlan{AddListener: true, Open: []string{"SSL"}, Authorize: true},
		},
		"clients authenticate with passwords, but brokers do not":    {with(users, map[string]string{config.KeyCluster: "0.0.0.0:7946"}), config.SecurePlan{Certificates: true, OnlyTLS: true, GossipKey: true}},
		"clients authenticate with certificates, but brokers do not": {with(certificates, map[string]string{config.KeyCluster: "0.0.0.0:7946"}), config.SecurePlan{Certificates: true, OnlyTLS: true, GossipKey: true}},
		"the first step of the plan is done, but not the last one": {
			with(users, brokers, map[string]string{config.KeyListen: "PLAINTEXT://0.0.0.0:9092,SASL_SSL://0.0.0.0:9093", config.KeyClusterTLSOptional: "true", config.KeyClusterKeyFile: ""}),
			config.SecurePlan{Open: []string{"PLAINTEXT"}, OnlyTLS: true, GossipKey: true, Authorize: true},
		},
		"gossip is open":                        {with(users, brokers, map[string]string{config.KeyClusterKeyFile: ""}), config.SecurePlan{GossipKey: true}},
		"admin port is open":                    {with(users, brokers, map[string]string{config.KeyAdmin: "0.0.0.0:9644"}), config.SecurePlan{Authorize: true}},
		"authorizer closes admin port":          {with(users, brokers, map[string]string{config.KeyAdmin: "0.0.0.0:9644", config.KeyAuthorizer: config.StandardAuthorizer}), config.SecurePlan{}},
		"resources without ACL are open to all": {with(open, brokers, map[string]string{config.KeyAuthorizer: config.StandardAuthorizer, config.KeyOpenWithoutACL: "true"}), config.SecurePlan{AddListener: true, Open: []string{"PLAINTEXT"}, Authorize: true}},
		"registry has the logins of clients":    {with(users, brokers, registry), config.SecurePlan{}},
		"registry is open": {
			with(users, brokers, registry, map[string]string{config.KeyRegistryLogin: "false"}),
			config.SecurePlan{Authorize: true, RegistryLogin: true, RegistryTLS: "0.0.0.0:8081"},
		},
		"closed with users":        {with(users, brokers), config.SecurePlan{}},
		"closed with certificates": {with(certificates, brokers), config.SecurePlan{}},
	} {
		plan, err := config.PlanSecurity(c.config, "host1", false)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		got := plan
		got.Address, got.Both, got.Closed = "", config.ListenerSettings{}, config.ListenerSettings{}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: plan = %+v, want %+v", name, got, c.want)
		}

		var flags []config.Setting
		for key, value := range c.config {
			flags = append(flags, config.Setting{Key: key, Value: value})
		}
		cfg, err := config.Load(config.Sources{Flags: flags})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		n := &Node{cfg: cfg, admin: boundAt{address: cfg.Admin}, cluster: boundAt{address: cfg.Cluster}}
		if address := cfg.RegistryPort().Address; address != "" {
			n.schemas.socket = boundAt{address: address}
		}
		for _, l := range cfg.Listeners {
			n.clients = append(n.clients, &clientPort{Listener: l, socket: boundAt{address: l.Address}})
		}
		if warned := n.openPorts().ports; (len(warned) == 0) != plan.Done(true) {
			t.Errorf("%s: the broker warns of the ports %q, and the plan is %+v; want something to do in the plan if and only if there is a warning", name, warned, plan)
		}
		if again, err := config.PlanSecurity(cfg.Static, "host1", false); err != nil || !reflect.DeepEqual(again, plan) {
			t.Errorf("%s: plan with the settings that the broker reports = %+v, %v; want %+v", name, again, err, plan)
		}
	}
}
