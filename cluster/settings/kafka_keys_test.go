package settings

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// troupeKey returns the key of Troupe that has the scope and the name of a key of Kafka.
func troupeKey(t *testing.T, k *kafkaKey) *Key {
	t.Helper()
	lookup := map[string]func(string) (*Key, bool){scopeTopic: LookupTopicKey, scopeBroker: LookupBrokerKey, scopeGroup: LookupGroupKey}[k.scope]
	own, known := lookup(k.name)
	if !known {
		t.Fatalf("Kafka's %s key %s does not exist in Troupe, want it to exist", k.scope, k.name)
	}
	return own
}

func TestKeysAcceptTheDefaultsOfKafka(t *testing.T) {
	if len(kafkaKeys) < 440 {
		t.Errorf("keys in kafka_keys.tsv = %d, want at least the 440 of Kafka 4.4", len(kafkaKeys))
	}
	for _, k := range kafkaKeys {
		own := troupeKey(t, &k)
		if own.Type != k.typ {
			t.Errorf("type of %s key %s = %d, want Kafka's %d", k.scope, k.name, own.Type, k.typ)
		}
		if k.noDefault {
			continue
		}
		if err := own.Validate(k.defaultValue); err != nil {
			t.Errorf("validation of Kafka's default for %s key %s returned %v, want no error", k.scope, k.name, err)
		}
	}
}

func TestKeysAcceptTheRangesOfKafka(t *testing.T) {
	// The keys that accept other values than in Kafka, and why.
	others := map[string]string{
		"node.id":                          "-1 leaves the choice to the cluster",
		"max.connections":                  "with 0, no client could connect",
		"max.connection.creation.rate":     "with 0, no client could connect",
		"offsets.topic.num.partitions":     "one command creates all these partitions, and the number for each command is limited",
		"offsets.topic.replication.factor": "a partition has at most 16 replicas",
	}
	for _, k := range kafkaKeys {
		own := troupeKey(t, &k)
		if _, other := others[k.name]; other || k.valid == "" || k.typ == wire.TypeDouble {
			continue
		}
		for alternative := range strings.SplitSeq(k.valid, "|") {
			low, high, isRange := strings.Cut(alternative, "..")
			if !isRange {
				if err := own.Validate(alternative); err != nil {
					t.Errorf("validation of Kafka's value %q for %s key %s returned %v, want no error", alternative, k.scope, k.name, err)
				}
				continue
			}
			for limit, beyond := range map[string]int64{low: -1, high: +1} {
				if limit == "" {
					continue
				}
				n, err := strconv.ParseInt(limit, 10, 64)
				if err != nil {
					t.Fatal(err)
				}
				if err := own.Validate(limit); err != nil {
					t.Errorf("validation of Kafka's limit %s for %s key %s returned %v, want no error", limit, k.scope, k.name, err)
				}
				outside := strconv.FormatInt(n+beyond, 10)
				if oneOfAlternatives(k.typ, k.valid)(outside) != nil && own.Validate(outside) == nil {
					t.Errorf("%s key %s accepts %s, which Kafka refuses; want an error", k.scope, k.name, outside)
				}
			}
		}
	}
}

func TestDynamicKeysOfKafkaCanChangeWhileABrokerRuns(t *testing.T) {
	for _, k := range kafkaKeys {
		own := troupeKey(t, &k)
		if k.scope != scopeBroker || k.update == ReadOnly {
			continue
		}
		if k.name == "listeners" || k.name == "listener.security.protocol.map" { // Kafka: a running broker can add listeners. Troupe needs a restart
			continue
		}
		if k.name == "config.providers" { // Kafka: also resolves references in values that clients send. Troupe does so only at the start
			continue
		}
		if slices.ContainsFunc(brokerListenerKeys, func(own Key) bool { return own.Name == k.name && own.Update == ReadOnly }) {
			continue // Kafka: the security settings of listeners can change while a broker runs. In Troupe, these keys are read-only
		}
		if own.Update == ReadOnly {
			t.Errorf("a change of %s while a broker runs is refused, want it allowed as in Kafka", k.name)
		}
	}
}

// A retention of 0 would delete acknowledged records as soon as a segment is closed.
func TestRetentionOfZeroIsRefusedForABroker(t *testing.T) {
	for _, key := range []string{"log.retention.hours", "log.retention.minutes", "log.retention.ms"} {
		err := ValidateBrokerConfig(key, "0")
		if wire.Code(err) != wire.InvalidConfig || !strings.Contains(err.Error(), "Set at least 1, or -1 to keep records for ever") {
			t.Errorf("validation of 0 for %s returned %v, want INVALID_CONFIG and the valid values", key, err)
		}
		for _, good := range []string{"1", "-1", "-5", strconv.Itoa(math.MaxInt32)} {
			if err := ValidateBrokerConfig(key, good); err != nil {
				t.Errorf("validation of %s for %s returned %v, want no error", good, key, err)
			}
		}
	}
	if err := ValidateTopicConfig("retention.ms", "0"); err != nil { // Kafka's way to empty one topic
		t.Errorf("validation of 0 for retention.ms of a topic returned %v, want no error", err)
	}
}
