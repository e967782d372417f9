package metadata

import (
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// validationKeys turn schema validation on.
var validationKeys = settings.TopicKeysThatTravel(settings.IfEnforced)

// strategyKeys has the key of the subject name strategy for each of validationKeys.
var strategyKeys = map[string]string{
	settings.KeyValidateKeys:   settings.KeyKeySubjects,
	settings.KeyValidateValues: settings.KeyValueSubjects,
}

func turnsValidationOn(s Setting) bool {
	return s.Value == "true" && slices.Contains(validationKeys, s.Key)
}

// losesValidation reports whether a restore has to omit the schema validation of a topic.
func (img *Image) losesValidation(saved *SavedTopic, override []Setting) bool {
	wanted := changedSettings(changedSettings(nil, saved.Configs, nil), override, nil)
	return slices.ContainsFunc(wanted, func(s Setting) bool { return turnsValidationOn(s) && img.allowsSetting(s) != nil })
}

// FollowValidation adds the schema validation of a surveyed topic to its SourceTopic, and returns a note for each setting that it omits.
// The sender of a SyncMirror decides this, because an older controller does not know the keys.
func (img *Image) FollowValidation(s *SourceTopic, surveyed *mirror.SourceTopic) (notes []string) {
	local := img.topicByName(s.Name)
	for _, key := range validationKeys {
		on, _ := settings.ParseBool(surveyed.Settings[key])
		err := img.allowsSetting(Setting{key, "true"})
		if strategy := surveyed.Settings[strategyKeys[key]]; err == nil && strategy != "" {
			err = settings.ValidateTopicConfig(strategyKeys[key], strategy)
		}
		if on && err != nil {
			on, notes = false, append(notes, fmt.Sprintf("topic %s does not get %s: %.400s", s.Name, key, wire.Sentence(err)))
		}
		if on || local != nil && isOn(local.configs, key) {
			s.Settings = changedSettings(s.Settings, []Setting{{key, fmt.Sprint(on)}}, nil)
		}
	}
	return notes
}
