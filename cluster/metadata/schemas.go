package metadata

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// AllowsSchemaSettings reports whether all brokers know the newer fields of wire.ChangeSchemas.
func (img *Image) AllowsSchemaSettings() bool { return img.metadataVersion() >= versionSchemaSettings }

// Registry is the state of the built-in schema registry.
type Registry struct {
	Enabled bool         // a registered broker has schema.registry.listen, or the registry owns its topic
	Topic   wire.TopicID // of _schemas, owned or not; zero if it does not exist
	Owned   bool         // clients cannot change the topic
	// Lineage gets a new pseudo-random value when the topic may have lost records, or when other topics may have got schema ids from
	// elsewhere. It is 0 if neither has ever happened.
	Lineage    uint64
	Unreadable error // why the registry cannot answer, or nil
	ReadOnly   error // why it refuses changes, or nil
}

var (
	errSchemasNeedUpgrade = wire.Errorf(wire.UnsupportedVersion,
		`the schema registry needs a newer metadata version: upgrade all brokers, and run "troupe cluster finish-upgrade"`)
	errSchemasOff = wire.Errorf(wire.InvalidRequest,
		"this cluster has no built-in schema registry: set schema.registry.listen on a broker, and restart it")
	errSchemasUnfilled   = wire.Errorf(wire.LeaderNotAvailable, "a restore is running, and has not filled topic _schemas yet: try again")
	errSchemasPartitions = wire.Errorf(wire.InvalidPartitions,
		"topic _schemas has several partitions, so its records have no order: save what you need, and delete the topic")
	errSchemasForeign = wire.Errorf(wire.PolicyViolation,
		`topic _schemas may belong to another schema registry: stop that registry, and run "troupe schema take-over"`)
	errSchemasOwned = wire.Errorf(wire.PolicyViolation,
		`topic _schemas belongs to the built-in schema registry: use the registry, or run "troupe schema release" first`)
)

// Registry returns the state of the built-in schema registry. It is cheap enough to be called for each batch.
func (img *Image) Registry() Registry {
	t := img.topicByName(wire.SchemasTopic)
	r := Registry{Owned: img.ownsSchemas(t), Lineage: img.lineage(t), ReadOnly: img.schemasReadOnly(t)}
	r.Enabled = r.Owned || len(img.schemas.Servers) > 0
	if t != nil {
		r.Topic = t.id
	}
	switch {
	case img.metadataVersion() < versionSchemas:
		r.Unreadable = errSchemasNeedUpgrade
	case !r.Enabled:
		r.Unreadable = errSchemasOff
	case img.restore.checkName(wire.SchemasTopic) != nil || img.Unfilled(r.Topic, 0):
		r.Unreadable = errSchemasUnfilled
	case t != nil && t.partitions > 1:
		r.Unreadable = errSchemasPartitions
	}
	return r
}

// schemasReadOnly returns why the registry cannot write to its topic, which may be nil.
func (img *Image) schemasReadOnly(t *topic) error {
	switch {
	case img.ownsSchemas(t) || t != nil && t.mirror.ReadOnly():
		return t.mirror.Refusal(t.name)
	case t != nil:
		return errSchemasForeign
	}
	for _, m := range img.mirrors {
		if m.Selects(wire.SchemasTopic) {
			return wire.Errorf(wire.PolicyViolation, "mirror %s copies topic _schemas once its source has it: register schemas there, "+
				`promote the mirror, or exclude the topic with "troupe mirror create --replace"`, m.Name)
		}
	}
	return nil
}

// lineage combines the seed with the epochs of the events that can remove records from the registry's topic, which may be nil.
func (img *Image) lineage(t *topic) uint64 {
	events := [6]uint64{img.schemas.Seed, uint64(img.recoveryEpoch)}
	if t != nil {
		p, _ := t.partition(0)
		copied := t.mirror.Partition(0)
		for i, epoch := range [...]wire.LeaderEpoch{p.uncleanEpoch, copied.RestartEpoch, copied.OwnBelow, copied.PromotedEpoch} {
			events[2+i] = uint64(epoch)
		}
	}
	if events == [6]uint64{} {
		return 0
	}
	b := append(make([]byte, 0, 128), img.clusterID...)
	for _, event := range events {
		b = binary.BigEndian.AppendUint64(b, event)
	}
	h := fnv.New64a()
	h.Write(b)
	return max(h.Sum64(), 1)
}

func (img *Image) ownsSchemas(t *topic) bool { return t != nil && t.number == img.schemas.Owned }

// CheckUnowned refuses a client's change of a topic's records if the built-in schema registry owns the topic.
func (img *Image) CheckUnowned(name string) error {
	if name == wire.SchemasTopic && img.ownsSchemas(img.topicByName(name)) {
		return errSchemasOwned
	}
	return nil
}

// KnowsRegistryPort reports whether the image is right about a broker's schema.registry.listen, or cannot store it yet.
func (img *Image) KnowsRegistryPort(id wire.BrokerID, listens bool) bool {
	return img.metadataVersion() < versionSchemas || slices.Contains(img.schemas.Servers, id) == listens
}

// noteRegistryPort returns the records that store whether a broker has schema.registry.listen.
func (img *Image) noteRegistryPort(id wire.BrokerID, listens bool) []Record {
	if img.KnowsRegistryPort(id, listens) {
		return nil
	}
	next := img.schemas.withoutServer(id)
	if listens {
		next.Servers = append(next.Servers, id)
	}
	return []Record{&next}
}

// RegistryChanged replaces the stored state of the built-in schema registry.
type RegistryChanged struct {
	Servers []wire.BrokerID // brokers with schema.registry.listen
	Owned   TopicNumber     // of _schemas while the registry owns it; otherwise 0
	Seed    uint64          // random part of Registry.Lineage
}

func (*RegistryChanged) kind() Kind { return KindRegistryChanged }

func (r *RegistryChanged) apply(d *draft) error {
	if t := d.topic(r.Owned); r.Owned != 0 && (t == nil || t.name != wire.SchemasTopic) {
		return mismatch("the schema registry cannot own topic %d", r.Owned)
	}
	d.schemas = *r
	return nil
}

func (r *RegistryChanged) fields(f *codec) {
	numbers(f, &r.Servers)
	number(f, &r.Owned)
	number(f, &r.Seed)
}

func (r *RegistryChanged) withoutServer(id wire.BrokerID) RegistryChanged {
	next := RegistryChanged{Owned: r.Owned, Seed: r.Seed}
	for _, server := range r.Servers {
		if server != id {
			next.Servers = append(next.Servers, server)
		}
	}
	return next
}
