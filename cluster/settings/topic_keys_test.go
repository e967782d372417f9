package settings

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestEveryKeyAcceptsItsDefaultAndDocumentsItsEffect(t *testing.T) {
	for _, keys := range [][]Key{TopicKeys(), BrokerKeys()} {
		for i, k := range keys {
			if !k.Unset {
				if err := k.Validate(k.Default); err != nil {
					t.Errorf("validation of the default of %s = %v, want no error", k.Name, err)
				}
			}
			if !strings.HasSuffix(k.Doc, ".") || strings.HasPrefix(k.Doc, "No effect") != (k.Effect == NoEffect) {
				t.Errorf("documentation of %s = %q, want sentences that begin with \"No effect\" only if the key has no effect",
					k.Name, k.Doc)
			}
			if i > 0 && keys[i-1].Name == k.Name {
				t.Errorf("key %s is listed twice, want once", k.Name)
			}
			for _, s := range k.Synonyms {
				if _, known := LookupBrokerKey(s.Name); !known {
					t.Errorf("synonym %s of %s is not a broker key, want one", s.Name, k.Name)
				}
			}
		}
	}
}

func TestValidateTopicConfig(t *testing.T) {
	for _, tc := range []struct {
		key, value string
		sentence   string // a part of the error; "" if the value is valid
	}{
		{"retention.ms", "-1", ""},
		{"retention.ms", "-2", "at least -1"},
		{"retention.ms", "1e3", "retention.ms, in milliseconds: expected a whole number"},
		{"retention.ms", "", "whole number"},
		{"segment.bytes", "2147483648", "whole number from -2147483648 to 2147483647"},
		{"segment.bytes", "1048575", "segment.bytes, in bytes: it must be at least 1048576"},
		{"internal.segment.bytes", "14", ""},
		{"cleanup.policy", "delete", ""},
		{"cleanup.policy", "compact", ""},
		{"cleanup.policy", "delete, compact", ""},
		{"cleanup.policy", "compaction", "one of compact, delete"},
		{"cleanup.policy", "delete,", "one of compact, delete"},
		{"cleanup.policy", "", ""},
		{"compression.type", "zstd", ""},
		{"compression.type", "brotli", "one of uncompressed"},
		{"compression.gzip.level", "0", "between 1 and 9"},
		{"compression.gzip.level", "-1", ""},
		{"min.insync.replicas", "0", "at least 1"},
		{"min.cleanable.dirty.ratio", "1.5", "between 0 and 1"},
		{"min.cleanable.dirty.ratio", "NaN", "between 0 and 1"},
		{"unclean.leader.election.enable", "TRUE", ""},
		{"unclean.leader.election.enable", "yes", "true or false"},
		{"durability", "replicated", ""},
		{"durability", "none", "one of fsync, replicated"},
		{"remote.storage.enable", "yes", "true or false"},
		{"leader.replication.throttled.replicas", "*", ""},
		{"leader.replication.throttled.replicas", "0:1,10:2", ""},
		{"leader.replication.throttled.replicas", "0:1,2", "list of partition:broker"},
		{"retention.mss", "1", "did you mean retention.ms?"},
		{"log.retention.hours", "1", "did you mean retention.ms?"},
		{"leader.replication.throttled.replicas", strings.Repeat("x", 40_000), "40000 bytes"},
		{strings.Repeat("y", 5000), "1", "unknown topic configuration"},
	} {
		err := ValidateTopicConfig(tc.key, tc.value)
		if tc.sentence == "" {
			if err != nil {
				t.Errorf("validation of %s=%.20s: %v, want no error", tc.key, tc.value, err)
			}
			continue
		}
		if wire.Code(err) != wire.InvalidConfig || !strings.Contains(wire.Sentence(err), tc.sentence) {
			t.Errorf("validation of %s=%.20s: %v, want INVALID_CONFIG with %q", tc.key, tc.value, err, tc.sentence)
		}
	}
}

func TestUnknownBrokerKeySuggestsNearestKey(t *testing.T) {
	for key, want := range map[string]string{
		"log.retention.hour":       "log.retention.hours",
		"retention.ms":             "log.retention.ms",
		"max.message.bytes":        "message.max.bytes",
		"auto.create.topic.enable": "auto.create.topics.enable",
		"advertised.listener":      "advertised.listeners",
		"qqqqqqqqqqqqqqqqqq":       "",
	} {
		if got := NearestBrokerKey(key); got != want {
			t.Errorf("broker key nearest to %s = %q, want %q", key, got, want)
		}
	}
}

func TestReplicaSelectorAcceptsOnlyKafkasClasses(t *testing.T) {
	for value, accepted := range map[string]bool{
		"org.apache.kafka.common.replica.RackAwareReplicaSelector": true, "RackAwareReplicaSelector": true,
		"org.apache.kafka.common.replica.LeaderSelector": true, "LeaderSelector": true, "": true,
		"com.example.NearestReplicaSelector": false, "rack": false,
	} {
		if err := ValidateBrokerConfig("replica.selector.class", value); (err == nil) != accepted {
			t.Errorf("validation of replica.selector.class=%s returned %v; want the value accepted = %t", value, err, accepted)
		}
	}
}
