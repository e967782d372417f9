package config

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// withSecurity returns the settings of a broker with two listeners: PLAINTEXT, and OUTSIDE with encryption and authentication.
func withSecurity(t *testing.T, more ...string) Sources {
	t.Helper()
	home := filepath.Dir(writeConfig(t, "broker.pem", ""))
	lines := append([]string{
		"listeners=PLAINTEXT://127.0.0.1:9092,OUTSIDE://0.0.0.0:9093", "listener.security.protocol.map=OUTSIDE:SASL_SSL",
		"listener.name.outside.ssl.keystore.location=~/broker.pem", "sasl.enabled.mechanisms=SCRAM-SHA-512,plain",
	}, more...)
	return Sources{File: writeConfig(t, "server.properties", strings.Join(lines, "\n")), Environ: []string{"HOME=" + home}}
}

func TestLoadReadsSecurityOfListener(t *testing.T) {
	config := load(t, withSecurity(t, "ssl.client.auth=none", "listener.name.inside.ssl.enabled.protocols=TLSv1.3",
		"listener.name.outside.max.connections=1000", "max.connection.creation.rate=50"))
	inside, outside := config.Listeners[0], config.Listeners[1]
	if inside.TLS != nil || inside.SASL != nil {
		t.Errorf("listener with the protocol PLAINTEXT = %+v, want neither encryption nor authentication", inside)
	}
	if outside.TLS == nil || !filepath.IsAbs(outside.TLS.KeyStore.Files[0]) {
		t.Errorf("encryption of the listener with the protocol SASL_SSL = %+v, want its own certificate", outside.TLS)
	}
	if s := outside.SASL; s == nil || !slices.Equal(s.Mechanisms, []string{"SCRAM-SHA-512", "PLAIN"}) || s.RefusalDelay != 100*time.Millisecond {
		t.Errorf("authentication of the listener = %+v, want two mechanisms, and a delay of 100ms", s)
	}
	if outside.MaxConnections != 1000 || outside.CreationRate != 0 || inside.MaxConnections != 0 {
		t.Errorf("limits of the listeners = %+v and %+v, want 1000 connections for the second", inside, outside)
	}
	if want := []string{"listener.name.inside.ssl.enabled.protocols"}; !slices.Equal(config.Ignored, want) { // no listener has the name INSIDE
		t.Errorf("ignored keys = %q, want %q", config.Ignored, want)
	}
}

func TestLoadRefusesLoginForMonitoringWithoutAuthorizer(t *testing.T) {
	_, err := Load(Sources{Environ: []string{"TROUPE_ADMIN_MONITORING_LOGIN=true"}})
	if err == nil || !strings.Contains(err.Error(), "set authorizer.class.name") {
		t.Errorf("admin.monitoring.login without an authorizer = %v, want an error with the missing setting", err)
	}
}

func TestLoadReadsSettingsOfMechanism(t *testing.T) {
	config := load(t, withSecurity(t,
		"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN,OAUTHBEARER",
		"connections.max.reauth.ms=1h", "listener.name.outside.connections.max.reauth.ms=2h",
		"listener.name.outside.scram-sha-512.connections.max.reauth.ms=3h", "listener.name.outside.plain.connections.max.reauth.ms=4h",
		"listener.name.outside.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=https://login.example/keys",
		"listener.name.outside.oauthbearer.sasl.oauthbearer.expected.issuer=right", "listener.name.outside.plain.sasl.oauthbearer.expected.issuer=wrong",
		"listener.name.outside.oauthbearer.sasl.oauthbearer.expected.audience=troupe", "listener.name.outside.plain.max.connections=7",
	))
	outside := config.Listeners[1]
	want := map[string]time.Duration{"SCRAM-SHA-256": 2 * time.Hour, "SCRAM-SHA-512": 3 * time.Hour, "PLAIN": 4 * time.Hour, "OAUTHBEARER": 2 * time.Hour}
	if got := outside.SASL.MaxLifetimes; !maps.Equal(got, want) {
		t.Errorf("lifetimes of logins = %v, want %v", got, want)
	}
	if issuer := outside.SASL.Tokens.Issuer; issuer != "right" || outside.MaxConnections != 0 {
		t.Errorf("issuer = %q, largest number of connections = %d; want the issuer for OAUTHBEARER, and no limit", issuer, outside.MaxConnections)
	}
	ignored := []string{"listener.name.outside.plain.max.connections", "listener.name.outside.plain.sasl.oauthbearer.expected.issuer"}
	if !slices.Equal(config.Ignored, ignored) {
		t.Errorf("ignored keys = %q, want those that a mechanism cannot have: %q", config.Ignored, ignored)
	}
}

func TestLoadRefusesHalfConfiguredSecurity(t *testing.T) {
	for setting, want := range map[string]string{
		"listener.name.outside.ssl.keystore.location=":                                "listener OUTSIDE: a listener with TLS needs a certificate: set ssl.keystore.location",
		"sasl.enabled.mechanisms=":                                                    "listener OUTSIDE: sasl.enabled.mechanisms is empty: use SCRAM-SHA-512",
		"sasl.enabled.mechanisms=GSSAPI":                                              `sasl.enabled.mechanisms has "GSSAPI", which Troupe does not support`,
		"sasl.enabled.mechanisms=OAUTHBEARER":                                         "sasl.oauthbearer.expected.issuer is missing",
		"connections.max.reauth.ms=never":                                             "connections.max.reauth.ms",
		"listener.name.outside.ssl.client.auth=maybe":                                 `ssl.client.auth: "maybe" is not supported`,
		"listener.name.outside.ssl.client.auth=required":                              "set ssl.truststore.location",
		`listener.name.outside.plain.sasl.jaas.config=M required user_alice="secret"`: "listener.name.outside.plain.sasl.jaas.config: line 1: expected ;",
	} {
		if _, err := Load(withSecurity(t, setting)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), `="secret"`) {
			t.Errorf("setting %q: error = %v, want one with %q", setting, err, want)
		}
	}
}

func TestLoadRefusesMisspeltKeyThatDemandsCertificates(t *testing.T) {
	const right = "write listener.name.outside.ssl.client.auth"
	for setting, want := range map[string]string{
		"listener.name.outsid.ssl.client.auth=required":            right,
		"listener.name.outside.plain.ssl.client.auth=required":     right,
		"listener.name.other.ssl.client.auth=requested":            right,
		"listener.name.outside.ssl.clinet.auth=required":           right,
		"listener.name.outside.ssl.client.authentication=required": right,
		"ssl.client.auht=required":                                 "write ssl.client.auth",

		"listener.name.other.ssl.client.auth=none":         "", // demands nothing
		"listener.name.plaintext.ssl.client.auth=required": "", // has no TLS
		// This broker lacks the next two listeners. Other brokers that share the configuration may have them.
		"listener.name.controller.ssl.client.auth=required":                                                         "",
		"listener.name.inside.ssl.client.auth=required\nlistener.security.protocol.map=OUTSIDE:SASL_SSL,INSIDE:SSL": "",
	} {
		_, err := Load(withSecurity(t, "controller.listener.names=CONTROLLER", setting))
		if (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("setting %q: error = %v, want one that ends with %q (no error if this is empty)", setting, err, want)
		}
	}
}

// Load must not mistake Kafka's other TLS keys for misspelt forms of ssl.client.auth.
func TestLoadAcceptsKafkaKeysForTLS(t *testing.T) {
	for _, key := range []string{
		"allow.dn.changes", "allow.san.changes", "cipher.suites", "endpoint.identification.algorithm", "engine.factory.class", "keymanager.algorithm",
		"keystore.type", "protocol", "provider", "secure.random.implementation", "trustmanager.algorithm", "truststore.type",
	} {
		if _, err := Load(withSecurity(t, "ssl."+key+"=", "listener.name.outside.ssl."+key+"=")); err != nil {
			t.Errorf("error with ssl.%s = %v, want none", key, err)
		}
		if general := "ssl." + key; meansClientAuth(general) {
			t.Errorf("%s counts as a misspelt ssl.client.auth, want it to count as a key of its own", general)
		}
	}
}
