package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
)

// foreignFamilies are prefixes of Kafka's keys. An unknown key with such a prefix is no error, but gets an objection
// (refusals.go).
var foreignFamilies = []string{
	"allow.everyone.", "alter.log.dirs.", "auto.include.", "broker.id.", "config.providers", "connection.failed.",
	"connections.max.reauth.", "controller.", "cordoned.", "delegation.token.", "delete.records.purgatory.",
	"eligible.leader.", "follower.", "group.", "leader.", "listener.name.", "log.cleaner.", "log.dir.failure.",
	"log.local.", "metadata.log.", "offsets.", "password.encoder.", "producer.purgatory.", "remote.",
	"replica.alter.", "replication.quota.", "sasl.", "security.", "share.coordinator.", "socket.connection.",
	"ssl.", "telemetry.", "transaction.", "zookeeper.",
}

// isOfFamily reports whether a broker accepts a key even if DescribeConfigs does not know it.
func isOfFamily(key string) bool {
	_, ignored := settings.IgnoredBrokerKey(key)
	return ignored || hasPrefixIn(key, foreignFamilies)
}

func hasPrefixIn(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// keyUse says what a broker does with a configuration key.
type keyUse int

const (
	keyInForce  keyUse = iota // effective
	keyNoEffect               // without effect, but kept and shown to Kafka's tools
	keyDropped                // without effect, and not kept
)

// checkKey returns what the broker does with a key, and the value in the form that the broker keeps.
// An invalid value is an error. So is an unknown key, unless it belongs to a family of keys that the broker drops.
func checkKey(key, value string) (keyUse, string, error) {
	known, ok := settings.LookupBrokerKey(key)
	if !ok && isOfFamily(key) {
		return keyDropped, "", nil
	}
	if !ok && settings.NearestBrokerKey(key) == "" {
		if !looksLikeKey(key, value) {
			return 0, "", errors.New("this is no setting: write key=value, and a backslash at the end of each line whose value continues on the next one")
		}
		return 0, "", fmt.Errorf("unknown broker configuration %s: the keys are those of Kafka, and those that the page SETTINGS.md lists", key)
	}
	if ok && (known.Type == wire.TypeBoolean || isWhole(known.Type)) {
		value = strings.Trim(value, `"'`) // docker run --env-file keeps the quotes
	}
	value, err := amount.Value(key, value)
	if err != nil {
		return 0, "", err
	}
	if ok && isWhole(known.Type) {
		value = amount.Number(value)
	}
	if ok {
		value = known.Canonical(value)
	}
	if err := settings.ValidateBrokerConfig(key, value); err != nil {
		return 0, "", errors.New(wire.Sentence(err)) // leaves out Kafka's error code, because it does not help an operator
	}
	switch {
	case known.Effect != settings.NoEffect && known.Sensitive && value != "":
		value = "hidden" // the real value is not needed here: reader.readListeners takes it from the settings
	case known.Effect != settings.NoEffect:
	case known.Sensitive:
		return keyDropped, "", nil // a password without effect is not kept
	default:
		return keyNoEffect, value, nil
	}
	return keyInForce, value, nil
}

// dropInvalidLenient returns the settings without the invalid values of settings.LenientKeys, and an objection to each such value.
func dropInvalidLenient(given map[string]Setting) (kept map[string]Setting, objections []Objection) {
	kept = maps.Clone(given)
	for _, key := range settings.LenientKeys() {
		setting, set := given[key]
		_, value, err := checkKey(key, setting.Value)
		if !set || err != nil {
			continue // Config.apply returns the error
		}
		known, _ := settings.LookupBrokerKey(key)
		if err := known.Validate(value); err != nil {
			delete(kept, key)
			objections = append(objections, Objection{Key: key, Problem: wire.Sentence(err), Remedy: "correct the value; until then, the default applies"})
		}
	}
	return kept, objections
}

// looksLikeKey guesses whether an unknown key is the name of a setting. An operator may have written a password or a private
// key on the lines below the name of its setting. Then each line of this secret is parsed as an unknown key, and the error must
// not show the line.
func looksLikeKey(key, value string) bool {
	return value != "" && value[0] != '=' && (strings.Contains(key, ".") || key == strings.ToLower(key))
}

// isWhole reports whether values of a type are whole numbers.
func isWhole(t wire.ConfigType) bool {
	return t == wire.TypeShort || t == wire.TypeInt || t == wire.TypeLong
}
