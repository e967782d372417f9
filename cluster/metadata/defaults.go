package metadata

import (
	"cmp"
	"slices"
)

// Tools such as Terraform remove each setting of a topic that they have not declared. So the values that Troupe chooses for a topic
// are its defaults instead of its settings: DescribeConfigs reports them as defaults, and the removal of a setting brings them back.
// See cluster/decisions/0006-two-in-sync-by-default.md.

func (img *Image) hasTopicDefaults() bool { return img.metadataVersion() >= VersionTopicDefaults }

// Defaults are the values of one topic for the keys that it does not set.
type Defaults struct {
	// Kept has the values that the topic inherited before a restore, or at the source of its mirror, sorted by key. They override
	// the settings of the brokers, whose retention may be shorter.
	Kept []Setting
	// MinISR replaces the built-in default of min.insync.replicas, so a value for the cluster overrides it.
	MinISR MinISRDefault
}

func (d Defaults) equal(o Defaults) bool { return d.MinISR == o.MinISR && slices.Equal(d.Kept, o.Kept) }

func (d Defaults) isZero() bool { return d.equal(Defaults{}) }

func (d *Defaults) fields(f *codec) {
	f.settings(&d.Kept)
	number(f, &d.MinISR)
}

// asSettings returns the settings that stand in for the defaults of a new topic before VersionTopicDefaults, with its own settings.
func (img *Image) asSettings(d Defaults, own []Setting) []Setting {
	configs := changedSettings(d.Kept, own, nil)
	if d.MinISR == MinISROne {
		return configs
	}
	return img.withOwnMinISR(configs)
}

// settingsWithout returns a copy of a list without some settings, or nil if none is left.
func settingsWithout(all []Setting, drop func(Setting) bool) (rest []Setting) {
	return append(rest, slices.DeleteFunc(slices.Clone(all), drop)...)
}

// DefaultsChanged replaces the defaults of topics.
type DefaultsChanged struct {
	Changes []DefaultsChange // ascending by topic
}

// DefaultsChange has the new defaults of one topic.
type DefaultsChange struct {
	Topic    TopicNumber
	Defaults Defaults
}

func (*DefaultsChanged) kind() Kind { return KindDefaultsChanged }

func (r *DefaultsChanged) fields(f *codec) {
	list(f, &r.Changes, func(c *DefaultsChange, f *codec) {
		number(f, &c.Topic)
		f.structure(c.Defaults.fields)
	})
}

func (r *DefaultsChanged) apply(d *draft) error {
	changed := make([]*topic, len(r.Changes))
	for i, c := range r.Changes {
		old := d.topic(c.Topic)
		if old == nil || i > 0 && c.Topic <= r.Changes[i-1].Topic || !orderedSettings(c.Defaults.Kept) {
			return mismatch("cannot change the defaults of topic %d: it does not exist, or the record is not sorted", c.Topic)
		}
		t := *old
		t.defaults = c.Defaults
		changed[i] = &t
	}
	d.topics = d.topics.replaced(changed, func(a, b *topic) int { return cmp.Compare(a.number, b.number) })
	return nil
}
