package config

import "testing"

func TestEnvironmentKeyFindsListenerNameWithUnderscore(t *testing.T) {
	for name, want := range map[string]string{
		"LOG_RETENTION_HOURS":                                            "log.retention.hours",
		"LISTENER_NAME_OUT_SSL_CLIENT_AUTH":                              "listener.name.out.ssl.client.auth",
		"LISTENER_NAME_SSL_SSL_CLIENT_AUTH":                              "listener.name.ssl.ssl.client.auth",
		"LISTENER_NAME_SASL_SSL_SASL_ENABLED_MECHANISMS":                 "listener.name.sasl_ssl.sasl.enabled.mechanisms",
		"LISTENER_NAME_SASL_SSL_SCRAM_SHA_512_CONNECTIONS_MAX_REAUTH_MS": "listener.name.sasl_ssl.scram-sha-512.connections.max.reauth.ms",
		"LISTENER_NAME_SASL_SSL_PLAIN_CONNECTIONS_MAX_REAUTH_MS":         "listener.name.sasl_ssl.plain.connections.max.reauth.ms",
		"LISTENER_NAME_SASL_SSL_UNKNOWN":                                 "listener.name.sasl.ssl.unknown",
	} {
		if got := environmentKey(name); got != want {
			t.Errorf("key of TROUPE_%s = %s, want %s", name, got, want)
		}
	}
}
