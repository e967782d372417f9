package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// plainListener returns a listener without encryption and authentication.
func plainListener(name, address, advertise string) Listener {
	return Listener{Name: name, Protocol: wire.ProtocolPlaintext, Address: address, Advertise: advertise}
}

func TestLoadReadsSeveralListeners(t *testing.T) {
	both := []Listener{
		plainListener("PLAINTEXT", "0.0.0.0:9392", "broker:9392"),
		plainListener("PLAINTEXT_HOST", "0.0.0.0:29092", "localhost:29092"),
	}
	named := []Listener{plainListener("INSIDE", ":19092", ""), plainListener("OUTSIDE", ":9092", "b.example.com:0")}
	for name, c := range map[string]struct {
		environ []string
		want    []Listener
	}{
		"names that begin with their protocol": {[]string{
			"TROUPE_LISTENERS=PLAINTEXT://0.0.0.0:9392,PLAINTEXT_HOST://0.0.0.0:29092",
			"TROUPE_ADVERTISED_LISTENERS=PLAINTEXT://broker:9392,PLAINTEXT_HOST://localhost:29092",
		}, both},
		"lower case, spaces and slashes": {[]string{
			"TROUPE_LISTENERS= plaintext://0.0.0.0:9392/ , plaintext_host://0.0.0.0:29092/",
			"TROUPE_ADVERTISED_LISTENERS=Plaintext_Host://localhost:29092,Plaintext://broker:9392",
		}, both},
		"protocols from the map of protocols, and one advertised address": {[]string{
			"TROUPE_LISTENERS=INSIDE://:19092,OUTSIDE://:9092", "TROUPE_ADVERTISED_LISTENERS=OUTSIDE://b.example.com",
			"TROUPE_LISTENER_SECURITY_PROTOCOL_MAP=inside:plaintext, outside : plaintext",
		}, named},
		"Kafka's example for docker compose": {[]string{
			"KAFKA_LISTENERS=CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
			"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092",
			"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
			"KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER", "KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT",
		}, []Listener{plainListener("PLAINTEXT_HOST", ":9092", "localhost:9092"), plainListener("PLAINTEXT", ":19092", "broker:19092")}},
		"only advertised listeners": {[]string{
			"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:19092,PLAINTEXT_HOST://localhost:9092",
		}, []Listener{plainListener("PLAINTEXT", ":19092", "broker:19092"), plainListener("PLAINTEXT_HOST", ":9092", "localhost:9092")}},
		"IPv4 and IPv6 on one port": {[]string{"TROUPE_LISTENERS=PLAINTEXT://127.0.0.1:9092,PLAINTEXT_6://[::1]:9092"}, []Listener{
			plainListener("PLAINTEXT", "127.0.0.1:9092", ""), plainListener("PLAINTEXT_6", "[::1]:9092", ""),
		}},
		"an advertised IPv6 address without a port": {
			[]string{"TROUPE_LISTENERS=:9092", "TROUPE_ADVERTISED_LISTENERS=fd00::1"}, []Listener{plainListener("PLAINTEXT", ":9092", "[fd00::1]:0")},
		},
		"a single listener with another advertised name": {
			[]string{"TROUPE_LISTENERS=:9092", "TROUPE_ADVERTISED_LISTENERS=PLAINTEXT_HOST://h:1"}, []Listener{plainListener("PLAINTEXT_HOST", ":9092", "h:1")},
		},
	} {
		if got := load(t, Sources{Environ: c.environ}).Listeners; !slices.Equal(got, c.want) {
			t.Errorf("%s: listeners = %+v, want %+v", name, got, c.want)
		}
	}
}

func TestLoadErrorNamesUnusableListener(t *testing.T) {
	const two = "TROUPE_LISTENERS=PLAINTEXT://:1,PLAINTEXT_HOST://:2"
	for name, c := range map[string]struct {
		environ []string
		want    string
	}{
		"no protocol":                      {[]string{"TROUPE_LISTENERS=EXTERNAL://:1"}, "TROUPE_LISTENERS: listener EXTERNAL has no protocol; add EXTERNAL:PLAINTEXT to listener.security.protocol.map"},
		"two protocols in the name":        {[]string{"TROUPE_LISTENERS=PLAINTEXT_SSL://:1"}, "listener PLAINTEXT_SSL has no protocol"},
		"unknown protocol":                 {[]string{"TROUPE_LISTENERS=A://:1", "TROUPE_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTXT"}, `the protocol "PLAINTXT"; write PLAINTEXT, SSL`},
		"one name twice":                   {[]string{"TROUPE_LISTENERS=PLAINTEXT://:1,plaintext://:2"}, "two listeners have the name PLAINTEXT"},
		"one port twice":                   {[]string{"TROUPE_LISTENERS=PLAINTEXT://0.0.0.0:1,PLAINTEXT_HOST://127.0.0.1:1"}, "use the same port; give each its own port"},
		"one port on 0.0.0.0 and [::]":     {[]string{"TROUPE_LISTENERS=PLAINTEXT://0.0.0.0:1,PLAINTEXT_6://[::]:1"}, "use the same port"},
		"advertised without a listener":    {[]string{two, "TROUPE_ADVERTISED_LISTENERS=PLAINTEXT_HSOT://h:1"}, "PLAINTEXT_HSOT://h:1 is advertised, but there is no listener PLAINTEXT_HSOT; the listeners are PLAINTEXT, PLAINTEXT_HOST"},
		"advertised twice":                 {[]string{two, "TROUPE_ADVERTISED_LISTENERS=PLAINTEXT://h:1,PLAINTEXT://h:2"}, "two advertised addresses"},
		"advertised wildcard":              {[]string{two, "TROUPE_ADVERTISED_LISTENERS=PLAINTEXT://h:1,PLAINTEXT_HOST://0.0.0.0:2"}, "not an address that other machines can connect to"},
		"advertised with another protocol": {[]string{"TROUPE_LISTENERS=PLAINTEXT://:1", "TROUPE_ADVERTISED_LISTENERS=SSL://h:1"}, "SSL://h:1 is advertised, but there is no listener SSL"},
	} {
		if _, err := Load(Sources{Environ: c.environ}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error = %v, want one with %q", name, err, c.want)
		}
	}
}
