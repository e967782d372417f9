package config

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
