package config

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestUpgradedBrokerKeepsItsAddress(t *testing.T) {
	c := newContainer(t)
	withBrokerData(t, c.root+"/data")
	for environ, want := range map[string]string{
		"KAFKA_LISTENERS=PLAINTEXT://:9092":    "PLAINTEXT :9092 localhost:9092",
		"KAFKA_LISTENERS=PLAINTEXT://:29092":   "PLAINTEXT :29092 localhost:9092",
		"KAFKA_CFG_ZOOKEEPER_CONNECT=zoo:2181": "PLAINTEXT :9092 localhost:9092",
		"KAFKA_ADVERTISED_HOST_NAME=kafka":     "PLAINTEXT :9092 kafka:0",
	} {
		if got := listenersOf(c.load(environ)); got != want {
			t.Errorf("%s: listeners = %s, want %s", environ, got, want)
		}
	}
}

func TestUpgradedBrokerDemandsCertificatesOnlyIfTold(t *testing.T) {
	c := newContainer(t)
	withBrokerData(t, c.root+"/data")
	const store = "/opt/bitnami/kafka/config/certs/kafka.keystore.jks"
	c.write(store, "")
	environ := []string{"KAFKA_CFG_LISTENERS=SSL://:9092", "KAFKA_CFG_SSL_KEYSTORE_LOCATION=" + c.root + store}
	config := c.load(environ...)
	wantObjection(t, config, "KAFKA_TLS_CLIENT_AUTH", "warning")
	c.write(strings.Replace(store, "keystore", "truststore", 1), "")
	told := c.load(append(environ, "KAFKA_TLS_CLIENT_AUTH=required")...)
	if a, b := config.Listeners[0].TLS.ClientAuth, told.Listeners[0].TLS.ClientAuth; a != tls.NoClientCert || b != tls.RequireAndVerifyClientCert {
		t.Errorf("demand without and with the variable = %v, %v; want none, and a certificate", a, b)
	}
}
