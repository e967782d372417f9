package metadata

import (
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// validationKeys turn schema validation on. strategyKeys has their subject name strategies, in the same order.
var (
	validationKeys = []string{settings.KeyValidateKeys, settings.KeyValidateValues}
	strategyKeys   = []string{settings.KeyKeySubjects, settings.KeyValueSubjects}
)

// allowsSchemaSetting returns why a topic cannot get a setting of schema validation. It returns nil for all other settings.
func (img *Image) allowsSchemaSetting(s Setting) error {
	switch {
	case !settings.IsSchemaKey(s.Key):
		return nil
	case img.metadataVersion() < versionSchemas:
		return wire.Errorf(wire.InvalidConfig, "%s cannot be set yet: upgrade every broker, then run \"troupe cluster finish-upgrade\"", s.Key)
	case s.Value == "true" && len(img.schemas.Servers) == 0: // unlike Registry.Enabled, this does not change during a restore
		return wire.Errorf(wire.InvalidConfig, "%s=true needs the built-in schema registry: start a broker with schema.registry.listen", s.Key)
	}
	return nil
}

// validateSchemaSettings checks the settings that a topic gains. So a topic can still be changed after the registry was turned off.
func (img *Image) validateSchemaSettings(before, next []Setting) error {
	for _, s := range next {
		if err := img.allowsSchemaSetting(s); err != nil && !slices.Contains(before, s) {
			return err
		}
	}
	return nil
}

// losesValidation reports whether a restore has to omit the schema validation of a topic.
func (img *Image) losesValidation(saved *SavedTopic, override []Setting) bool {
	wanted := changedSettings(changedSettings(nil, saved.Configs, nil), override, nil)
	return slices.ContainsFunc(wanted, func(s Setting) bool { return s.Value == "true" && img.allowsSchemaSetting(s) != nil })
}

// FollowValidation adds the schema validation of a surveyed topic to its SourceTopic, and returns a note for each setting that it omits.
// The sender of a SyncMirror decides this, because an older controller does not know the keys.
func (img *Image) FollowValidation(s *SourceTopic, surveyed *mirror.SourceTopic) (notes []string) {
	local := img.topicByName(s.Name)
	for i, key := range validationKeys {
		on, _ := settings.ParseBool(surveyed.Settings[key])
		err := img.allowsSchemaSetting(Setting{key, "true"})
		if strategy := surveyed.Settings[strategyKeys[i]]; err == nil && strategy != "" {
			err = settings.ValidateTopicConfig(strategyKeys[i], strategy)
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
