package metadata

import (
	"cmp"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// AttachTiers gives a topic the tiers back that a recovery has lost, and turns its tiering on. The leaders then find
// the records with tier.Head.Adopt. The reply is an error or nil.
type AttachTiers struct {
	Topic wire.TopicID
	IDs   []tier.ID // by partition; 0 where the store has no tier
}

// Detached reports whether a tier in the store can be one that a recovery has lost.
func (img *Image) Detached(tp wire.TopicPartition, id tier.ID) bool {
	if _, exists := img.Partition(tp.Topic, tp.Partition); !exists || id == 0 || img.recoveryEpoch == 0 {
		return false
	}
	t, p, _ := img.partition(tp.Topic, tp.Partition)
	head, _ := img.Tier(tp)
	// An operator may have turned tiering off since the recovery. A folder from before a fork outlasts that.
	givenUp := !p.recovered() && isOn(t.configs, settings.KeyDeleteOnDisable)
	return head.ID == 0 && !img.TierDropped(tp, id) && !givenUp
}

// Decide implements Command.
func (c AttachTiers) Decide(img *Image, env Env) Decision {
	var heads []Record
	for number, id := range c.IDs {
		if tp := (wire.TopicPartition{Topic: c.Topic, Partition: int32(number)}); img.Detached(tp, id) {
			_, p, _ := img.partition(tp.Topic, tp.Partition)
			head, _ := img.Tier(tp)
			head.ID, head.Doubted = id, p.recovered() // once a replica has led, its records win over those in the store
			heads = append(heads, &TierChanged{p.ref(), head})
		}
	}
	t := img.topicByID(c.Topic)
	if len(heads) == 0 || t.tiered() {
		return Decision{Records: heads}
	}
	src := img.sources(env.Static).of(t.defaults)
	on := &ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: t.name}, Set: t.settingsToAttach(src)}
	next := changedSettings(t.configs, on.Set, nil)
	if err := cmp.Or(t.checkCopiedSettings(next), img.validateTiering(t.name, t.configs, next, src)); err != nil {
		return refused(err)
	}
	return Decision{Records: append([]Record{on}, heads...)}
}

// settingsToAttach returns the settings that turn tiering on without deleting a record. The lost settings probably had
// a longer retention, so the recovered one applies only to the disks.
func (t *topic) settingsToAttach(src sources) []Setting {
	set := []Setting{{settings.KeyTiered, "true"}}
	for _, keys := range ageAndSizeKeys {
		if set = append(set, Setting{keys.total, "-1"}); topicValue(keys.local, t.configs, src).number() == asTotal {
			set = append(set, Setting{keys.local, topicValue(keys.total, t.configs, src).value})
		}
	}
	return set
}
