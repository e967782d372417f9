package node

import (
	"reflect"
	"strings"
	"testing"
)

// The new listener gets the next free port after the port of an open listener.
func TestSecureListenerIsAddedBesideOpenOnes(t *testing.T) {
	for name, c := range map[string]struct {
		config       map[string]string
		address      string
		both, closed ListenerSettings // before and after the open listeners are removed
	}{
		"address without a name": {
			config:  map[string]string{KeyListen: "0.0.0.0:9092", KeyCluster: "host1:9093"},
			address: "host1:9094",
			both:    ListenerSettings{"PLAINTEXT://0.0.0.0:9092,SASL_SSL://0.0.0.0:9094", "SASL_SSL://host1:9094"},
			closed:  ListenerSettings{"SASL_SSL://0.0.0.0:9094", "SASL_SSL://host1:9094"},
		},
		"controller listener of Kafka on the next port": {
			config: map[string]string{
				KeyListen: "PLAINTEXT://:9092,CONTROLLER://:9093", KeyAdvertise: "PLAINTEXT://host1:9092", keyControllerNames: "CONTROLLER",
			},
			address: "host1:9094",
			both:    ListenerSettings{"PLAINTEXT://:9092,CONTROLLER://:9093,SASL_SSL://:9094", "PLAINTEXT://host1:9092,SASL_SSL://host1:9094"},
			closed:  ListenerSettings{"CONTROLLER://:9093,SASL_SSL://:9094", "SASL_SSL://host1:9094"},
		},
		"two open listeners": {
			config:  map[string]string{KeyListen: "IN://:1,OUT://:5", KeyAdvertise: "OUT://b:5,IN://a:1", keyProtocols: "IN:PLAINTEXT,OUT:PLAINTEXT"},
			address: "host1:2",
			both:    ListenerSettings{"IN://:1,OUT://:5,SASL_SSL://:2", "OUT://b:5,IN://a:1,SASL_SSL://host1:2"},
			closed:  ListenerSettings{"SASL_SSL://:2", "SASL_SSL://host1:2"},
		},
		"TLS without client certificates, and a plaintext listener on loopback": {
			config:  map[string]string{KeyListen: "SSL://:9093,PLAINTEXT://127.0.0.1:9092"},
			address: "host1:9094",
			both:    ListenerSettings{"SSL://:9093,PLAINTEXT://127.0.0.1:9092,SASL_SSL://:9094", "SASL_SSL://host1:9094"},
			closed:  ListenerSettings{"PLAINTEXT://127.0.0.1:9092,SASL_SSL://:9094", "SASL_SSL://host1:9094"},
		},
	} {
		plan, err := PlanSecurity(c.config, "host1", false)
		if err != nil || !plan.AddListener || plan.Address != c.address || plan.Both != c.both || plan.Closed != c.closed {
			t.Errorf("%s: plan = %+v, %v; want address %s, both %+v, closed %+v", name, plan, err, c.address, c.both, c.closed)
		}
	}
}

// A broker warns of open ports if and only if "troupe cluster secure" has something to do. The first step of
// its plan adds encryption and logins, and the last step closes what is still open.
func TestSecurePlanHasOnlyWhatBrokerLacks(t *testing.T) {
	t.Parallel()
	open := map[string]string{KeyListen: "PLAINTEXT://0.0.0.0:9092", KeyCluster: "0.0.0.0:7946"}
	users := map[string]string{KeyListen: "SASL_SSL://0.0.0.0:9093,PLAINTEXT://127.0.0.1:9092", "ssl.keystore.location": "/a.pem", "sasl.enabled.mechanisms": "SCRAM-SHA-512"}
	certificates := map[string]string{
		KeyListen: "OUT://0.0.0.0:9093", keyProtocols: "OUT:SSL", "ssl.keystore.location": "/a.pem", "ssl.truststore.location": "/ca.pem",
		"listener.name.out.ssl.client.auth": "required",
	}
	brokers := map[string]string{KeyCluster: "0.0.0.0:7946", KeyClusterTLSCert: "/b.pem", KeyClusterTLSKey: "/b.key", KeyClusterTLSCA: "/ca.pem", KeyClusterKeyFile: "/keys"}
	with := func(configs ...map[string]string) map[string]string {
		all := make(map[string]string)
		for _, config := range configs {
			for key, value := range config {
				all[key] = value
			}
		}
		return all
	}
	for name, c := range map[string]struct {
		config map[string]string
		want   SecurePlan // without addresses
	}{
		"wholly open": {open, SecurePlan{AddListener: true, Certificates: true, Open: []string{"PLAINTEXT"}, OnlyTLS: true, GossipKey: true, Authorize: true}},
		"encryption without authentication": {
			with(users, brokers, map[string]string{KeyListen: "SSL://0.0.0.0:9093"}), SecurePlan{AddListener: true, Open: []string{"SSL"}, Authorize: true},
		},
		"clients authenticate with passwords, but brokers do not":    {with(users, map[string]string{KeyCluster: "0.0.0.0:7946"}), SecurePlan{Certificates: true, OnlyTLS: true, GossipKey: true}},
		"clients authenticate with certificates, but brokers do not": {with(certificates, map[string]string{KeyCluster: "0.0.0.0:7946"}), SecurePlan{Certificates: true, OnlyTLS: true, GossipKey: true}},
		"the first step of the plan is done, but not the last one": {
			with(users, brokers, map[string]string{KeyListen: "PLAINTEXT://0.0.0.0:9092,SASL_SSL://0.0.0.0:9093", KeyClusterTLSOptional: "true", KeyClusterKeyFile: ""}),
			SecurePlan{Open: []string{"PLAINTEXT"}, OnlyTLS: true, GossipKey: true, Authorize: true},
		},
		"gossip is open":                        {with(users, brokers, map[string]string{KeyClusterKeyFile: ""}), SecurePlan{GossipKey: true}},
		"admin port is open":                    {with(users, brokers, map[string]string{KeyAdmin: "0.0.0.0:9644"}), SecurePlan{Authorize: true}},
		"authorizer closes admin port":          {with(users, brokers, map[string]string{KeyAdmin: "0.0.0.0:9644", KeyAuthorizer: StandardAuthorizer}), SecurePlan{}},
		"resources without ACL are open to all": {with(open, brokers, map[string]string{KeyAuthorizer: StandardAuthorizer, KeyOpenWithoutACL: "true"}), SecurePlan{AddListener: true, Open: []string{"PLAINTEXT"}, Authorize: true}},
		"closed with users":                     {with(users, brokers), SecurePlan{}},
		"closed with certificates":              {with(certificates, brokers), SecurePlan{}},
	} {
		plan, err := PlanSecurity(c.config, "host1", false)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		got := plan
		got.Address, got.Both, got.Closed = "", ListenerSettings{}, ListenerSettings{}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: plan = %+v, want %+v", name, got, c.want)
		}

		settings := make(map[string]Setting)
		for key, value := range c.config {
			settings[key] = Setting{Key: key, Value: value}
		}
		cfg, err := newConfig(settings, reader{names: listenerNames{protocols: c.config[keyProtocols]}})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		n := &Node{cfg: cfg, admin: boundAt{address: cfg.Admin}, cluster: boundAt{address: cfg.Cluster}}
		for _, l := range cfg.Listeners {
			n.clients = append(n.clients, &clientPort{Listener: l, socket: boundAt{address: l.Address}})
		}
		if warned := n.openPorts().ports; (len(warned) == 0) != plan.Done(true) {
			t.Errorf("%s: the broker warns of the ports %q, and the plan is %+v; want something to do in the plan if and only if there is a warning", name, warned, plan)
		}
		if again, err := PlanSecurity(cfg.Static, "host1", false); err != nil || !reflect.DeepEqual(again, plan) {
			t.Errorf("%s: plan with the settings that the broker reports = %+v, %v; want %+v", name, again, err, plan)
		}
	}
}

func TestNewBrokerGetsListenersOfExistingBroker(t *testing.T) {
	config := map[string]string{
		KeyListen: "PLAINTEXT://0.0.0.0:1,SASL_SSL://10.0.0.1:2", KeyAdvertise: "PLAINTEXT://host1:1,SASL_SSL://host1:2", KeyCluster: "0.0.0.0:3",
		KeyClusterTLSCert: "/b.pem", KeyClusterKeyFile: "/keys", "ssl.keystore.location": "/a.pem", "log.dirs": "/data",
	}
	want := SecurePlan{
		Certificates: true, Open: []string{"PLAINTEXT"}, OnlyTLS: true, GossipKey: true, Authorize: true, Address: "host4:2",
		Both:   ListenerSettings{"PLAINTEXT://0.0.0.0:1,SASL_SSL://host4:2", "PLAINTEXT://host4:1,SASL_SSL://host4:2"},
		Closed: ListenerSettings{"SASL_SSL://host4:2", "SASL_SSL://host4:2"},
	}
	same := []Setting{{Key: "ssl.keystore.location", Value: "/a.pem"}, {Key: KeyCluster, Value: "0.0.0.0:3"}, {Key: KeyClusterAdvertise, Value: "host4:3"}}
	plan, kept, err := PlanNewBroker(config, []string{"10.0.0.1", "host1"}, "host4", false)
	if err != nil || !reflect.DeepEqual(plan, want) || !reflect.DeepEqual(kept, same) {
		t.Errorf("plan for a new broker = %+v, settings %+v, %v; want %+v, settings %+v", plan, kept, err, want, same)
	}
}

func TestPlanSecurityFailsWithoutPortForNewListener(t *testing.T) {
	for address, want := range map[string]string{"0.0.0.0:0": "port 0", "0.0.0.0:65535": "no port above 0.0.0.0:65535"} {
		if _, err := PlanSecurity(map[string]string{KeyListen: "PLAINTEXT://" + address}, "host1", false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("plan for a listener at %s: error = %v, want %q", address, err, want)
		}
	}
}

func TestNewBrokerLeavesDefaultAdminPortToPresentBroker(t *testing.T) {
	for want, taken := range map[string][]uint16{"127.0.0.1:9646": {9092, 9644, 9645}, "": {9092, 9700}} {
		_, settings, err := PlanNewBroker(map[string]string{}, []string{"127.0.0.1"}, "host1", false, taken...)
		var got string
		for _, s := range settings {
			if s.Key == KeyAdmin {
				got = s.Value
			}
		}
		if err != nil || got != want {
			t.Errorf("%s beside the ports %v = %q, %v; want %q", KeyAdmin, taken, got, err, want)
		}
	}
}
