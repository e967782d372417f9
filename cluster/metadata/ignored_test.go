package metadata

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

var keysByScope = map[string][]ConfigKey{scopeBroker: brokerKeys, scopeTopic: topicKeys, scopeGroup: groupKeys}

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
		exists := slices.ContainsFunc(keysByScope[n.scope], func(k ConfigKey) bool { return isLike(n.name, k.Name) }) ||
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

func TestClientsCannotSetRefusedValues(t *testing.T) {
	c := newCluster(t, 3)
	group := wire.ConfigResource{Type: wire.ConfigGroup, Name: "g"}
	for _, tc := range []struct {
		res        wire.ConfigResource
		key, value string
		want       wire.ErrorCode
	}{
		{brokerOne, "ssl.provider", "Conscrypt", wire.InvalidConfig},
		{brokerOne, "ssl.provider", "", wire.None},
		{allBrokers, "principal.builder.class", "com.example.Builder", wire.InvalidConfig},
		{allBrokers, "principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", wire.None},
		{allBrokers, "num.io.threads", "16", wire.None},
		{allBrokers, "config.providers", "env", wire.None},
		{group, "streams.rack.aware.assignment.tags", "zone", wire.None},
		{group, "streams.assignor.name", "mine", wire.None},
		{group, "streams.assignor.name", "sticky", wire.None},
	} {
		err := c.alter(tc.res, false, set(tc.key, tc.value))
		if wire.Code(err) != tc.want || err != nil && !strings.Contains(err.Error(), tc.key) {
			t.Errorf("change of %s to %q returned %v, want %v, and the key in an error", tc.key, tc.value, err, tc.want)
		}
	}
	if err := c.create("t", 1, 1, "confluent.value.schema.validation", "true").Err; wire.Code(err) != wire.InvalidConfig {
		t.Errorf("creation of a topic with schema validation returned %v, want INVALID_CONFIG", err)
	}
}

func TestRefusedValueFromEarlierVersionIsReplayedAndCanBeRemoved(t *testing.T) {
	c := newCluster(t, 1)
	c.write([]Record{&ConfigChanged{Resource: allBrokers, Set: []Setting{{"ssl.provider", "Conscrypt"}}}})
	for _, change := range []wire.ConfigChange{set("log.retention.ms", "5000"), unset("ssl.provider")} {
		if err := c.alter(allBrokers, false, change); err != nil {
			t.Errorf("change of %s returned %v, want no error", change.Name, err)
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
