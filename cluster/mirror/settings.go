package mirror

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
)

var copiedKeys = settings.TopicKeysThatTravel(settings.WithRecords)

const (
	keyTimestampAfter  = "message.timestamp.after.max.ms"
	keyTimestampBefore = "message.timestamp.before.max.ms"

	// Only Kafka before 4.0 has these keys.
	keyTimestampDifference = "message.timestamp.difference.max.ms"
	keyFormat              = "message.format.version"
)

// CopiedKeys returns the settings of topics that a mirror copies, sorted. The caller must not change the result.
func CopiedKeys() []string { return copiedKeys }

var sourceKeys = append(settings.TopicKeysThatTravel(settings.WithRecords, settings.IfEnforced, settings.OnlyChecked),
	keyTimestampDifference, keyFormat)

// SourceKeys returns the settings of topics that a survey reads. The caller must not change the result.
func SourceKeys() []string { return sourceKeys }

// Setting returns the value in force for one of CopiedKeys, also if the source has it under an older name.
//
// Kafka: has one limit for timestamps before 3.6. Until 3.9, that limit applies to each direction without a limit of its own.
func (t *SourceTopic) Setting(key string) (value string, given bool) {
	const unlimited = "9223372036854775807"
	value, given = t.Settings[key]
	both, old := t.Settings[keyTimestampDifference]
	if old && (key == keyTimestampAfter || key == keyTimestampBefore) && (!given || value == unlimited) {
		return both, true
	}
	return value, given
}

// shortDeleteRetention is the delete.retention.ms below which a first copy or a restart of brokers can stop a partition.
const shortDeleteRetention = time.Hour

// Risks describes the settings that are likely to stop the copy of a topic later.
func (t *SourceTopic) Risks() (risks []string) {
	millis, err := strconv.ParseInt(t.Settings["delete.retention.ms"], 10, 64)
	if err == nil && millis < shortDeleteRetention.Milliseconds() && strings.Contains(t.Settings["cleanup.policy"], "compact") {
		risks = append(risks, fmt.Sprintf("topic %s has delete.retention.ms=%d, so it can stop if its first copy or an interruption takes that long: "+
			"raise the setting at the source", t.Name, millis))
	}
	if format := t.Settings[keyFormat]; strings.HasPrefix(format, "0.") && !strings.HasPrefix(format, "0.11") {
		risks = append(risks, fmt.Sprintf("topic %s has %s=%.20s, and a record in a format from before Kafka 0.11 stops it: "+
			"raise the setting at the source, or use MirrorMaker", t.Name, keyFormat, format))
	}
	return risks
}
