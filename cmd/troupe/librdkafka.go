package main

import (
	"cmp"
	"os"
	"slices"
	"strings"
)

// librdkafkaTLS lists the keys for TLS that only librdkafka has.
var librdkafkaTLS = []string{
	"enable.ssl.certificate.verification", "ssl.ca.certificate.stores", "ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location",
	"ssl.certificate.pem", "ssl.crl.location", "ssl.curves.list", "ssl.engine.id", "ssl.engine.location", "ssl.key.location", "ssl.key.pem",
	"ssl.providers", "ssl.sigalgs.list",
}

// translateLibrdkafka replaces the keys of librdkafka by those of the Java client, unless the settings have both. It returns
// the keys for TLS that have no effect.
func translateLibrdkafka(settings map[string]string) (ignored []string) {
	value := func(key string) string { return strings.TrimSpace(settings[key]) }
	has := func(keys ...string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return value(key) != "" })
	}
	move := func(to string, from ...string) {
		var values []string
		for _, key := range from {
			values = append(values, value(key))
			delete(settings, key)
		}
		settings[to] = strings.Join(values, ",")
	}
	// librdkafka also takes "probe" or a directory, which usually stand for the authorities of the system.
	switch info, err := os.Stat(value("ssl.ca.location")); {
	case has("ssl.truststore.location", "ssl.truststore.certificates"):
	case has("ssl.ca.pem"):
		move("ssl.truststore.certificates", "ssl.ca.pem")
	case err == nil && !info.IsDir():
		move("ssl.truststore.location", "ssl.ca.location")
	}
	switch {
	case has("ssl.keystore.location", "ssl.keystore.key"):
	case has("ssl.certificate.location") && has("ssl.key.location"):
		move("ssl.keystore.location", "ssl.certificate.location", "ssl.key.location")
	case has("ssl.certificate.pem") && has("ssl.key.pem"):
		move("ssl.keystore.certificate.chain", "ssl.certificate.pem")
		move("ssl.keystore.key", "ssl.key.pem")
	}
	if value("ssl.endpoint.identification.algorithm") == "none" {
		settings["ssl.endpoint.identification.algorithm"] = ""
	}
	settings["bootstrap.servers"] = cmp.Or(settings["bootstrap.servers"], settings["metadata.broker.list"])
	return slices.DeleteFunc(slices.Clone(librdkafkaTLS), func(key string) bool { return !has(key) })
}
