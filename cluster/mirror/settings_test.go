package mirror

import (
	"strings"
	"testing"
)

func TestOldLimitForTimestampsAppliesWithoutNewOne(t *testing.T) {
	const unlimited = "9223372036854775807"
	for version, tc := range map[string]struct {
		settings      map[string]string
		before, after string
	}{
		"2.8": {map[string]string{keyTimestampDifference: unlimited}, unlimited, unlimited},
		"3.6": {map[string]string{keyTimestampDifference: "5", keyTimestampBefore: unlimited, keyTimestampAfter: "7"}, "5", "7"},
		"4.0": {map[string]string{keyTimestampBefore: unlimited, keyTimestampAfter: "7"}, unlimited, "7"},
	} {
		for key, want := range map[string]string{keyTimestampBefore: tc.before, keyTimestampAfter: tc.after, "retention.ms": ""} {
			got, given := (&SourceTopic{Settings: tc.settings}).Setting(key)
			equal(t, key+" of Kafka "+version, []any{got, given}, []any{want, want != ""})
		}
	}
}

func TestRisksNameShortDeleteRetentionAndOldFormat(t *testing.T) {
	for _, tc := range []struct{ policy, retention, format, want string }{
		{"compact", "86400000", "2.8-IV1", ""},
		{"delete", "100", "0.11.0-IV2", ""},
		{"delete,compact", "100", "", "delete.retention.ms=100"},
		{"delete", "", "0.10.2", "message.format.version=0.10.2"},
	} {
		topic := SourceTopic{Settings: map[string]string{"cleanup.policy": tc.policy, "delete.retention.ms": tc.retention, keyFormat: tc.format}}
		says(t, "risks", strings.Join(topic.Risks(), ";"), tc.want)
	}
}
