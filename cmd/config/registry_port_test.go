package config

import (
	"slices"
	"strings"
	"testing"
)

func TestRegistryDemandsLoginsIfAnyListenerDoes(t *testing.T) {
	const logins = "listeners=PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9093\nsasl.enabled.mechanisms=SCRAM-SHA-256\n"
	for settings, want := range map[string]struct{ login, objection bool }{
		"":                                     {},
		"schema.registry.login=true":           {true, true},
		logins:                                 {true, true},
		logins + "schema.registry.login=false": {},
		logins + "schema.registry.login.cleartext=true": {true, false},
	} {
		cfg := load(t, Sources{File: writeConfig(t, "server.properties", settings), Environ: []string{"TROUPE_SCHEMA_REGISTRY_LISTEN=http://0.0.0.0:8081/"}})
		objects := slices.ContainsFunc(cfg.Objections, func(o Objection) bool { return o.Key == KeyRegistryListen })
		if got := cfg.RegistryPort(); got.Address != "0.0.0.0:8081" || got.NeedsLogin != want.login || objects != want.objection {
			t.Errorf("port with %q = %+v, objections %v; want %+v", settings, got, cfg.Objections, want)
		}
	}
}

func TestRegistryPortThatCannotWorkIsRefused(t *testing.T) {
	for value, want := range map[string]string{
		"127.0.0.1:9092":                   "use the same port",
		"SSL://127.0.0.1:8081":             "https://host:port",
		"https://127.0.0.1:8081":           "ssl.keystore.location",
		":8081\nschema.registry.login=yes": "true or false",
		":8081\nlisteners=REGISTRY://127.0.0.1:9092\nlistener.security.protocol.map=REGISTRY:PLAINTEXT": "rename",
	} {
		if _, err := Load(Sources{File: writeConfig(t, "server.properties", KeyRegistryListen+"="+value)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error for %q = %v, want %q in it", value, err, want)
		}
	}
}

func TestNewBrokerGetsRegistryAtItsOwnHost(t *testing.T) {
	_, same, err := PlanNewBroker(map[string]string{KeyRegistryListen: "https://host1:8081"}, []string{"host1"}, "host2", false, 8081)
	if want := (Setting{Key: KeyRegistryListen, Value: "https://host2:8082"}); !slices.Contains(same, want) {
		t.Errorf("settings = %v, %v; want %v among them", same, err, want)
	}
}
