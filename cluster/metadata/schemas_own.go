package metadata

import (
	"cmp"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// OwnSchemas gives an existing topic _schemas to the built-in registry, or makes it an ordinary topic again. A standby can take over
// a topic that still follows its mirror, and then writes to it after the promotion. The reply is an error or nil.
type OwnSchemas struct{ Own bool }

func (OwnSchemas) commandKind() CommandKind { return CommandOwnSchemas }

func (c *OwnSchemas) fields(f *codec) { f.bool(&c.Own) }

// Decide implements Command.
func (c OwnSchemas) Decide(img *Image, env Env) Decision {
	t := img.topicByName(wire.SchemasTopic)
	switch state := img.Registry(); {
	case state.Owned == c.Own:
		return Decision{}
	case !c.Own:
		return Decision{Records: []Record{img.ownedAnew(0, env)}}
	case state.Unreadable != nil:
		return refused(state.Unreadable)
	case t == nil:
		return refused(cmp.Or(state.ReadOnly,
			wire.Errorf(wire.InvalidRequest, "there is no topic _schemas to take over: the registry creates it with the first schema")))
	case t.tiered() || topicValue(settings.KeyCleanupPolicy, t.configs, img.sources(env.Static).of(t.defaults)).text() != settings.PolicyCompact:
		return refused(wire.Errorf(wire.InvalidConfig, "retention can delete records of topic _schemas: check that no schemas are missing, "+
			"and give the topic cleanup.policy=compact without tiered storage; for a mirrored topic, do that at the source"))
	}
	// The settings become the topic's own, so that no default of the brokers can change them.
	policy := &ConfigChanged{
		Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: t.name},
		Set:      []Setting{{settings.KeyCleanupPolicy, settings.PolicyCompact}, {settings.KeyDurability, "fsync"}},
	}
	return Decision{Records: []Record{policy, img.ownedAnew(t.number, env)}}
}

// ownedAnew returns the record that gives the registry a topic, or none for 0, and begins a new lineage.
func (img *Image) ownedAnew(topic TopicNumber, env Env) *RegistryChanged {
	return &RegistryChanged{Servers: img.schemas.Servers, Owned: topic, Seed: env.random()}
}

// expectForeignIDs returns the records for a command that brings records of another cluster. A registry without a topic of its
// own needs none, since it begins a lineage when it gets one.
func (img *Image) expectForeignIDs(env Env) []Record {
	if img.schemas.Owned == 0 {
		return nil
	}
	return []Record{img.ownedAnew(img.schemas.Owned, env)}
}

// ownCreated returns the decision that creates _schemas for the registry. Its ids begin at 1, unless the cluster may have records with
// the ids of another registry.
func (d *creation) ownCreated(created *TopicCreated) Decision {
	img := d.img
	state := img.Registry()
	if err := cmp.Or(state.Unreadable, state.ReadOnly); err != nil {
		return refused(err)
	}
	received := img.restore.Number != 0 || len(img.mirrors) > 0
	for t := range img.topics.all() {
		received = received || t.mirror != nil
	}
	owned := img.ownedAnew(created.Topic, d.env)
	if !received {
		owned.Seed = img.schemas.Seed
	}
	return Decision{Records: []Record{created, owned}}
}

// checkOwnedSettings refuses settings with which the registry's topic could lose records.
func (img *Image) checkOwnedSettings(t *topic, next []Setting) error {
	if policy, _ := setting(next, settings.KeyCleanupPolicy); policy != settings.PolicyCompact || isOn(next, settings.KeyTiered) {
		return img.CheckUnowned(t.name)
	}
	return nil
}
