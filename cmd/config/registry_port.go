package config

import (
	"fmt"
	"slices"
	"strings"
)

// The keys for the port of the built-in schema registry.
const (
	KeyRegistryListen    = registryPrefix + "listen"
	KeyRegistryLogin     = registryPrefix + "login"
	keyRegistryClearText = registryPrefix + "login.cleartext"
	keyRegistryHosts     = registryPrefix + "allowed.hosts"
)

// RegistryListener is the name of that port in logs, and in keys such as listener.name.registry.ssl.keystore.location.
const RegistryListener = "REGISTRY"

// RegistryPort describes the port of the built-in schema registry.
type RegistryPort struct {
	Address      string // host:port; "" without the port
	NeedsLogin   bool
	ClearText    bool // passwords and tokens are accepted without TLS
	AllowedHosts []string
}

// RegistryPort returns the settings of the registry's port. By default, the port demands a login if any listener does.
func (c Config) RegistryPort() RegistryPort {
	address, _ := parseRegistryAddress(c.Static[KeyRegistryListen]) // Static has only valid values
	hosts, _ := parseHosts(c.Static[keyRegistryHosts])
	logins := slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.SASL != nil || NeedsCertificate(l.TLS) })
	return RegistryPort{Address: address, NeedsLogin: c.Bool(KeyRegistryLogin, logins), ClearText: c.Bool(keyRegistryClearText, false), AllowedHosts: hosts}
}

func parseRegistryAddress(value string) (string, error) {
	address := strings.TrimPrefix(adminAddress(value), "http://")
	switch {
	case value == "" || address == AdminOff:
		return "", nil
	case strings.Contains(address, "://"):
		return "", fmt.Errorf("%q is not valid: write host:port, or https://host:port", value)
	}
	return joinAddress(address)
}

func (c Config) validateRegistry() error {
	if c.RegistryPort().Address != "" && slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Name == RegistryListener }) {
		return fmt.Errorf("the port of %s has the name %s: rename that listener in %s", KeyRegistryListen, RegistryListener, KeyListen)
	}
	return nil
}

// registryObjections objects to a port at which no client can log in.
func (c Config) registryObjections() []Objection {
	if p := c.RegistryPort(); p.Address == "" || !p.NeedsLogin || p.ClearText || c.RegistryTLS != nil || isLocal(p.Address) {
		return nil
	}
	return []Objection{{
		Key:     KeyRegistryListen,
		Problem: "the schema registry refuses all clients, because it demands a login, but accepts no passwords without TLS",
		Remedy:  "write https://host:port, or set " + keyRegistryClearText + "=true, or " + KeyRegistryLogin + "=false",
	}}
}
