package settings

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

var keysByScope = map[string][]Key{scopeBroker: brokerKeys, scopeTopic: topicKeys, scopeGroup: groupKeys}

// The tables of keys include all keys of kafka_keys.tsv.
func TestEveryKeyHasAnEffectOrADecision(t *testing.T) {
	for scope, keys := range keysByScope {
		for _, k := range keys {
			if _, decided := findIgnored(scope, k.Name); decided != (k.Effect == NoEffect) {
				t.Errorf("%s key %s: in ignored_keys.go = %t, without effect = %t; want both or neither", scope, k.Name, decided, k.Effect == NoEffect)
			}
		}
	}
}

func TestDecisionsNameOnlyKeysThatExist(t *testing.T) {
	// Broker keys that Kafka 4.4 lacks: those of older versions, and those of clients.
	others := strings.Fields(`auto.include.jmx.reporter broker.id.generation.enable control.plane.listener.name delegation.token.master.key
		eligible.leader.replicas.enable group.coordinator.new.enable group.share.enable group.share.max.groups offsets.commit.required.acks
		password.encoder.secret quota.consumer.default quota.producer.default zookeeper.metadata.migration.enable
		sasl.mechanism sasl.oauthbearer.header.urlencode security.protocol`)
	seen := make(map[[2]string]bool)
	for _, n := range ignoredNames {
		exists := slices.ContainsFunc(keysByScope[n.scope], func(k Key) bool { return isLike(n.name, k.Name) }) ||
			slices.ContainsFunc(others, func(name string) bool { return isLike(n.name, name) })
		if !exists && !strings.HasPrefix(n.name, "confluent.") || seen[[2]string{n.scope, n.name}] {
			t.Errorf("%s key %s in ignored_keys.go is unknown or listed twice, want it known and listed once", n.scope, n.name)
		}
		seen[[2]string{n.scope, n.name}] = true
	}
}

// A class in a key means that Kafka runs other code, so a * in a harmless row must not cover such a key by accident.
func TestForeignClassesAreNotHarmless(t *testing.T) {
	for _, k := range brokerKeys {
		ofClass := k.Type == wire.TypeClass || strings.HasSuffix(k.Name, ".class.name")
		unused := strings.HasPrefix(k.Name, "remote.log.") // remote.storage.url replaces these plugins
		if row, ignored := IgnoredBrokerKey(k.Name); ignored && ofClass && !unused && !row.ObjectsTo("com.example.Plugin") {
			t.Errorf("%s=com.example.Plugin is harmless, want a warning or a refusal", k.Name)
		}
	}
}

// MirrorMaker and similar tools copy whatever a topic has, so no value of a topic key without effect is refused.
func TestTopicKeysWithoutEffectAreHarmless(t *testing.T) {
	for _, row := range ignoredKeys {
		if row.Topics != "" && row.Remedy != "" {
			t.Errorf("topic keys %s are refused, want them harmless", row.Topics)
		}
	}
}
