package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// restoredKeys decide which records a topic accepts and keeps. A restored topic keeps their values, also if it has
// inherited them, and the brokers have other defaults now. Unlike a mirror, a restore includes the keys about replicas and disks.
var restoredKeys = settings.TopicKeysThatTravel(settings.WithRecords, settings.InRestores)

// defaultsIn returns the values of restoredKeys for a topic without settings. It has the built-in values only on request.
func defaultsIn(src sources, builtIn bool) (defaults []Setting) {
	for _, key := range restoredKeys {
		if v := topicValue(key, nil, src); builtIn || v.source != wire.SourceDefault {
			defaults = append(defaults, Setting{key, v.text()})
		}
	}
	return changedSettings(nil, defaults, nil)
}

// withDefaults returns a topic of the backup with all the values that it has inherited.
func (s *Saved) withDefaults(t SavedTopic) SavedTopic {
	defaults := s.Defaults
	if defaults == nil { // the backup does not know the brokers' files
		defaults = defaultsIn(sources{cluster: s.Settings}, false)
	}
	t.Inherited = changedSettings(defaults, t.Inherited, nil)
	return t
}

// restoredSettings returns the settings of a restored topic, and the inherited values that it keeps as defaults. If the topic asks for
// tiering but cannot have it, the settings lack remote.storage.enable, and untiered is true. The local retention has no effect then.
// Schema validation is omitted without a registry.
func (img *Image) restoredSettings(saved *SavedTopic, override []Setting, src sources) (configs, kept []Setting, untiered bool) {
	configs = changedSettings(nil, saved.Configs, nil)
	if !wire.IsInternalTopic(saved.Name) && !saved.Owned {
		configs = changedSettings(configs, override, nil)
		kept = settingsWithout(changedSettings(nil, saved.Inherited, nil), func(s Setting) bool {
			return !slices.Contains(restoredKeys, s.Key) || topicValue(s.Key, nil, src).text() == s.Value || img.leftToDefault(saved, s)
		})
	}
	configs = slices.DeleteFunc(configs, func(s Setting) bool { return img.allowsSetting(s) != nil })
	if isOn(configs, settings.KeyTiered) && (compacts(configs, src.of(Defaults{Kept: kept})) || img.allowsTiering(saved.Name, src) != nil) {
		return changedSettings(configs, nil, []string{settings.KeyTiered}), kept, true
	}
	return configs, kept, false
}

// leftToDefault reports whether the restored topic does not keep an inherited value of min.insync.replicas, because it gets
// MinISRTwo. The value 1 would keep a topic that has or had three replicas below every default.
func (img *Image) leftToDefault(saved *SavedTopic, inherited Setting) bool {
	switch inherited {
	case Setting{settings.KeyMinISR, "1"}:
		return saved.TwoInSync || saved.Factor >= replicasForTwo
	case Setting{settings.KeyMinISR, "2"}:
		return saved.TwoInSync && !setsMinISR(nil, img.clusterConfigs)
	}
	return false
}

// RestoredTopic is what a restore would make of a topic.
type RestoredTopic struct {
	TopicConfig

	Untiered    bool // the restore has to turn tiering off
	Uploaded    bool // the records go to the tier instead of the disks
	Unvalidated bool // the restore has to turn schema validation off
}

// Restored returns what a restore would make of a topic of a backup.
func (l *Local) Restored(s *Saved, t SavedTopic, override []Setting) RestoredTopic {
	t = s.withDefaults(t)
	configs, kept, untiered := l.restoredSettings(&t, override, l.sources())
	config := l.topics.with(&topic{configs: configs, defaults: Defaults{Kept: kept}})
	return RestoredTopic{config, untiered, l.uploadsRestored(configs), l.losesValidation(&t, override)}
}
