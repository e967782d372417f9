package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/console"
)

// A setting has Kafka's effect, or is harmless without it, or gets a warning or a refusal. This file finds the settings of the
// third kind. The decisions for Kafka's keys are in a table of package settings. No objection contains a value that may
// be a secret.

// strictFamilies are the prefixes under which a new broker refuses an unknown key. With a spelling mistake there, the broker
// would admit clients that it should not, or would found a cluster of its own.
var strictFamilies = []string{
	"allow.everyone.", "connection.failed.", "connections.max.reauth.", "controller.listener.", "controller.quorum.", OverridePrefix,
	"sasl.", "security.", "ssl.",
}

// Kafka's keys for the connections between brokers.
const (
	keyInsideListener = "inter.broker.listener.name"
	keyInsideProtocol = "security.inter.broker.protocol"
)

// objectToKeys adds the objections to settings that the broker accepts, but does not act on.
func (c *Config) objectToKeys(given map[string]Setting, names listenerNames) {
	for _, key := range slices.Sorted(maps.Keys(given)) {
		value := given[key].Value
		if _, isOwn := ownKeys[key]; isOwn || value == "" {
			continue
		}
		if strings.HasPrefix(key, OverridePrefix) {
			c.Objections = append(c.Objections, c.objectToOverride(key, value, names)...)
		} else {
			c.Objections = append(c.Objections, objectToKey(key, key, value)...)
		}
	}
	c.Objections = append(c.Objections, c.objectToOpenLinks(names)...)
}

// objectToKey returns the objection to one setting, if there is one. The parameter "general" is the key without the prefix for
// a listener.
func objectToKey(key, general, value string) []Objection {
	if row, ignored := settings.IgnoredBrokerKey(general); ignored {
		if row.ObjectsTo(value) {
			return []Objection{{Key: key, Problem: row.Reason, Remedy: row.Remedy, Refusal: !row.Tolerated}}
		}
		return nil
	}
	if key == KeyAuthorizer && !settings.IsKafkaAuthorizer(value) {
		return []Objection{{
			Key: key, Problem: "Troupe cannot run Java classes, and only ACLs decide what a client may do",
			Remedy: "set it to " + StandardAuthorizer + ", and express the rules of the class as ACLs", Refusal: true,
		}}
	}
	if isBrokerKey(general) {
		return nil
	}
	o := Objection{Key: key, Problem: "this is no key of Kafka or Troupe, so it has no effect", Remedy: "remove it", Refusal: hasPrefixIn(key, strictFamilies)}
	if nearest := settings.NearestBrokerKey(general); nearest != "" {
		o.Remedy = "did you mean " + strings.TrimSuffix(key, general) + nearest + "?"
	}
	return []Objection{o}
}

// objectToOverride returns the objection to a setting for one listener, if there is one.
func (c *Config) objectToOverride(key, value string, names listenerNames) []Objection {
	o, _ := SplitOverride(key)
	general := knownSuffix(strings.TrimPrefix(key, OverridePrefix+o.Listener))
	switch {
	case general == "":
		return objectToKey(key, o.Key, value)
	case !settings.IsListenerKey(general):
		return objectToKey(key, general, value)
	case general != o.Key && o.Key != "gssapi."+general: // a listener cannot enable GSSAPI, so its settings are harmless
		return []Objection{{
			Key: key, Problem: "the key has no effect, because the part before " + general + " is not the name of a listener and a mechanism",
			Remedy: "correct the key; in a KAFKA_ variable, write __ for a _ in the name of a listener, and ___ for a -", Refusal: true,
		}}
	case !c.knowsListener(strings.ToUpper(o.Listener), names):
		return []Objection{{
			Key: key, Problem: "the key has no effect, because no listener has the name " + strings.ToUpper(o.Listener),
			Remedy: "correct the name, or remove the key",
		}}
	}
	return nil
}

// knownSuffix returns the longest known broker key that follows a dot at the end of a text, or "".
func knownSuffix(text string) string {
	for strings.Contains(text, ".") {
		_, text, _ = strings.Cut(text, ".")
		if _, ignored := settings.IgnoredBrokerKey(text); ignored || isBrokerKey(text) {
			return text
		}
	}
	return ""
}

func isBrokerKey(key string) bool {
	_, known := settings.LookupBrokerKey(key)
	return known
}

// knowsListener reports whether this broker has a listener, or another broker with the same configuration may have it.
func (c *Config) knowsListener(name string, names listenerNames) bool {
	_, mapped := names.mapped(name)
	return mapped || names.isController(name) || strings.EqualFold(name, console.Listener) || strings.EqualFold(name, RegistryListener) ||
		slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Name == name })
}

// objectToOpenLinks returns an objection if Kafka would protect the traffic between brokers by these settings, but Troupe does
// not. A broker without other brokers has no such traffic.
func (c *Config) objectToOpenLinks(names listenerNames) []Objection {
	if c.ClusterTLS.Cert != "" || len(c.Join) == 0 && len(c.Quorum.Voters) < 2 {
		return nil
	}
	key, protocol := keyInsideProtocol, strings.ToUpper(c.Static[keyInsideProtocol])
	if name := strings.ToUpper(c.Static[keyInsideListener]); name != "" {
		var mapped bool
		key = keyInsideListener
		if protocol, mapped = names.mapped(name); !mapped {
			protocol = name
		}
	}
	if !slices.Contains(secured, protocol) {
		return nil
	}
	return []Objection{{
		Key: key, Problem: "it asks for " + protocol + " between brokers, but they use their cluster ports, without encryption and authentication",
		Remedy:  "set " + KeyClusterTLSCert + ", " + KeyClusterTLSKey + " and " + KeyClusterTLSCA + `, as "troupe cluster secure" does`,
		Refusal: strings.HasSuffix(protocol, "SSL"), // records that Kafka encrypts would be readable in the network
	}}
}

// ObjectToRunning returns the objections to the settings that a running broker describes. A broker of an older version does
// not report them itself.
func ObjectToRunning(entries []wire.ConfigEntry) (objections []Objection) {
	for _, e := range entries {
		if e.Source == wire.SourceDefault || e.Value == nil || *e.Value == "" || !isBrokerKey(e.Name) {
			continue
		}
		for _, o := range objectToKey(e.Name, e.Name, *e.Value) {
			if e.Source != wire.SourceStaticBroker {
				o.Remedy, o.Refusal = "troupe cluster config remove "+e.Name+", with --broker if it was set for one broker", false
			}
			objections = append(objections, o)
		}
	}
	return objections
}

// ObjectToClusterValues returns an objection for each setting that loses against the value of the whole cluster. The
// entries are the configuration of a running broker.
func (c Config) ObjectToClusterValues(entries []wire.ConfigEntry) (objections []Objection) {
	for _, e := range entries {
		own, set := c.Static[e.Name]
		if k, known := settings.LookupBrokerKey(e.Name); !set || !known || !k.ClusterOnly || e.Value != nil && *e.Value == own {
			continue
		}
		inForce := "no value"
		if e.Value != nil {
			inForce = *e.Value
		}
		objections = append(objections, Objection{
			Key:     e.Name,
			Problem: fmt.Sprintf("the configuration of the broker has %s, but the cluster has %s, and only the cluster's value counts", own, inForce),
			Remedy:  fmt.Sprintf(`remove the key, or run "troupe cluster config set %s=%s"`, e.Name, own),
		})
	}
	return objections
}
