package config

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/certs"
)

func TestInsideAddressPrefersListenerAtWhichAllBrokersAnswer(t *testing.T) {
	const protocols = " KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=IN:PLAINTEXT,OUT:PLAINTEXT"
	for variables, want := range map[string]string{
		"": "127.0.0.1:9092",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker-2:29092,PLAINTEXT_HOST://localhost:9192":                       "127.0.0.1:29092",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092,PLAINTEXT_INSIDE://kafka:19092":                        "127.0.0.1:19092",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT_HOST://example.com:9092,PLAINTEXT://kafka:19092":                        "127.0.0.1:19092",
		"KAFKA_ADVERTISED_LISTENERS=OUT://10.0.0.1:9092,IN://k:19092 KAFKA_INTER_BROKER_LISTENER_NAME=in" + protocols: "127.0.0.1:19092",
		"KAFKA_LISTENERS=PLAINTEXT://kafka:29092,PLAINTEXT_HOST://0.0.0.0:9092":                                       "kafka:29092",
		"KAFKA_LISTENERS=PLAINTEXT://:9093 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092":                    "127.0.0.1:9093",
	} {
		if got := newContainer(t).load(strings.Fields(variables)...).InsideAddress(false, false); got != want {
			t.Errorf("address with %q = %s, want %s", variables, got, want)
		}
	}
}

func TestInsideAddressFitsEncryptionAndLoginOfClient(t *testing.T) {
	listeners := []Listener{
		{Name: "PLAINTEXT", Address: ":1", Advertise: "pod:1"},
		{Name: "LOGIN", Address: ":2", Advertise: "pod:2", SASL: &SASL{}},
		{Name: "TLS", Address: ":3", Advertise: "localhost:33", TLS: &certs.Config{}},
		{Name: "BOTH", Address: ":4", Advertise: "pod.svc:0", TLS: &certs.Config{}, SASL: &SASL{}},
	}
	for want, client := range map[string]struct{ encrypts, logsIn bool }{
		"127.0.0.1:1": {}, "127.0.0.1:2": {logsIn: true}, "localhost:3": {encrypts: true}, "pod.svc:4": {true, true},
	} {
		if got := (Config{Listeners: listeners}).InsideAddress(client.encrypts, client.logsIn); got != want {
			t.Errorf("address for %+v = %s, want %s", client, got, want)
		}
	}
	if got := (Config{Listeners: listeners[3:]}).InsideAddress(false, false); got != "pod.svc:4" {
		t.Errorf("address if no listener fits = %s, want pod.svc:4, whose answer names the missing flag", got)
	}
}
