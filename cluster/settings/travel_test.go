package settings

import (
	"slices"
	"strings"
	"testing"
)

func TestEveryTopicKeyWithEffectSaysHowItTravels(t *testing.T) {
	for _, k := range TopicKeys() {
		if says, want := k.Travels != 0, k.Effect == HasEffect; says != want {
			t.Errorf("topic key %s has Travels = %t, want %t: exactly the keys with an effect need it (travel.go)", k.Name, says, want)
		}
		if k.Since > 0 && (k.Travels == WithRecords || k.Travels == InRestores) {
			t.Errorf("topic key %s has Since, but mirrors and restores would store its value in force before finish-upgrade: "+
				"let NewSourceTopic and restoredSettings of package metadata omit it until then, and remove this check", k.Name)
		}
	}
}

// Users rely on these lists. A new key extends one of them, but no key may move to another.
func TestTopicKeysTravelAsReleased(t *testing.T) {
	for way, names := range map[Travel]string{
		WithRecords: `cleanup.policy compression.gzip.level compression.lz4.level compression.type compression.zstd.level
			delete.retention.ms errors.deadletterqueue.group.enable max.compaction.lag.ms max.decompressed.message.bytes
			max.message.bytes message.decompression.check.enable message.timestamp.after.max.ms message.timestamp.before.max.ms
			message.timestamp.type min.cleanable.dirty.ratio min.compaction.lag.ms retention.bytes retention.ms segment.bytes segment.ms`,
		InRestores: `durability local.retention.bytes local.retention.ms min.insync.replicas remote.copy.lag.bytes remote.copy.lag.ms
			unclean.leader.election.enable`,
		IfEnforced:  "confluent.key.schema.validation confluent.value.schema.validation",
		OnlyChecked: "confluent.key.subject.name.strategy confluent.value.subject.name.strategy",
	} {
		if got, want := TopicKeysThatTravel(way), strings.Fields(names); !slices.Equal(got, want) {
			t.Errorf("keys with Travels %d = %v, want %v", way, got, want)
		}
	}
}
