package metadata

import (
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

const strategyPackage = "io.confluent.kafka.serializers.subject."

func TestSchemaValidationNeedsRegistryAndFinishedUpgrade(t *testing.T) {
	for _, tc := range []struct {
		old, registry       bool
		key, value, refusal string
	}{
		{false, true, settings.KeyValidateValues, "true", ""},
		{false, false, settings.KeyValidateValues, "false", ""},
		{false, false, settings.KeyValidateKeys, " TRUE", "schema.registry.listen"},
		{true, true, settings.KeyValidateValues, "true", "finish-upgrade"},
		{true, true, settings.KeyValidateValues, "false", "finish-upgrade"},
		{false, false, settings.KeyValueSubjects, strategyPackage + "TopicNameStrategy", ""},
		{false, true, settings.KeyKeySubjects, strategyPackage + "TopicRecordNameStrategy", "only TopicNameStrategy"},
	} {
		c, what := newCluster(t, 1), tc.key+"="+tc.value
		if c.mustCreate("t", 1, 1); tc.old {
			c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionSchemas - 1}})
		} else if tc.registry {
			c.write(c.img.noteRegistryPort(1, true))
		}
		expectRefusal(t, "new topic with "+what, c.create("u", 1, 1, tc.key, tc.value).Err, tc.refusal)
		expectRefusal(t, "change to "+what, c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}, false, set(tc.key, tc.value)), tc.refusal)
	}
}

func TestValidatedTopicCanBeChangedAfterRegistryIsTurnedOff(t *testing.T) {
	c := newCluster(t, 1)
	c.write(c.img.noteRegistryPort(1, true))
	c.mustCreate("t", 1, 1, settings.KeyValidateKeys, "true")
	c.write(c.img.noteRegistryPort(1, false))
	expectRefusal(t, "change", c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}, false, set("retention.ms", "5")), "")
	if got, _ := EffectiveTopicConfig(c.img, "t"); !got.Limits.KeySchema || got.Limits.ValueSchema {
		t.Errorf("limits = %+v, want validation of keys alone", got.Limits)
	}
}

func TestMirrorFollowsValidationThatItCanEnforce(t *testing.T) {
	c := newMirroring(t)
	follow := func(value, strategy string, want bool, wantNote string) {
		t.Helper()
		source := atSource("t", 2)
		surveyed := mirror.SourceTopic{Settings: map[string]string{settings.KeyValidateValues: value, settings.KeyValueSubjects: strategy}}
		note := strings.Join(c.img.FollowValidation(&source, &surveyed), "")
		c.expect(c.sync(source), "")
		got, _ := EffectiveTopicConfig(c.img, "t")
		if got.Limits.ValueSchema != want || !strings.Contains(note, wantNote) || (note == "") != (wantNote == "") {
			t.Errorf("validation = %t with the note %q, want %t and %q", got.Limits.ValueSchema, note, want, wantNote)
		}
	}
	follow("false", "", false, "")
	follow("true", "", false, "schema.registry.listen")
	c.equal("number of settings that an older broker would not know", len(c.img.topicByName("t").configs), 0)
	c.write(c.img.noteRegistryPort(1, true))
	follow("true", strategyPackage+"TopicNameStrategy", true, "")
	follow("true", strategyPackage+"RecordNameStrategy", false, "RecordNameStrategy")
	follow("true", "", true, "")
	follow("", "", false, "")
	err := c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}, false, set(settings.KeyValidateValues, "true"))
	c.equal("a client's change while the topic follows", wire.Code(err), wire.PolicyViolation)
}
