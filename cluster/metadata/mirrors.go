package metadata

import (
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the mirrors in the image, and their records. The commands are in three files:
//
//	mirrors_operate.go   of operators
//	mirrors_sync.go      of the steward, for topics; mirrors_access.go, for ACLs and quotas
//	mirrors_progress.go  of the steward and the leaders, about the records

// Mirrors returns the mirrors, sorted by name. The caller must not change them.
func (img *Image) Mirrors() []*mirror.Mirror { return img.mirrors }

// Mirror returns the mirror with an id, or nil.
func (img *Image) Mirror(id mirror.ID) *mirror.Mirror {
	if i := slices.IndexFunc(img.mirrors, func(m *mirror.Mirror) bool { return m.ID == id }); i >= 0 {
		return img.mirrors[i]
	}
	return nil
}

// MirrorByName returns a mirror, or RESOURCE_NOT_FOUND.
func (img *Image) MirrorByName(name string) (*mirror.Mirror, error) {
	if i := slices.IndexFunc(img.mirrors, func(m *mirror.Mirror) bool { return m.Name == name }); i >= 0 {
		return img.mirrors[i], nil
	}
	return nil, wire.Errorf(wire.ResourceNotFound, "mirror %.300q does not exist", name)
}

// Mirrored returns the state of a topic that is or was mirrored, or nil.
func (img *Image) Mirrored(id wire.TopicID) *mirror.Topic {
	if t := img.topicByID(id); t != nil {
		return t.mirror
	}
	return nil
}

// TopicsOfMirror returns the topics of a mirror, also the promoted ones, sorted by name.
func (img *Image) TopicsOfMirror(id mirror.ID) (topics []mirror.Local) {
	for t := range img.topics.all() {
		if t.mirror != nil && t.mirror.Mirror == id {
			topics = append(topics, mirror.Local{Name: t.name, ID: t.id, Topic: t.mirror})
		}
	}
	slices.SortFunc(topics, func(a, b mirror.Local) int { return strings.Compare(a.Name, b.Name) })
	return topics
}

// CheckAutoCreation refuses to create a topic automatically if a mirror or the schema registry may need its name.
func (img *Image) CheckAutoCreation(name string) error {
	if name == wire.SchemasTopic && len(img.schemas.Servers) > 0 && img.topicByName(name) == nil {
		return wire.Errorf(wire.UnknownTopicOrPartition, "topic %s is not created automatically: the schema registry creates it with the first schema", name)
	}
	for _, m := range img.mirrors {
		if m.Selects(name) && img.topicByName(name) == nil {
			return wire.Errorf(wire.UnknownTopicOrPartition,
				"topic %.300q is not created automatically, because mirror %s selects that name", name, m.Name)
		}
	}
	return nil
}

// checkCopiedSettings refuses a client's change of the settings that a mirror copies. It also refuses tiered storage, whose
// retention would not follow the source.
func (t *topic) checkCopiedSettings(next []Setting) error {
	differs := func(key string) bool {
		before, _ := setting(t.configs, key)
		after, _ := setting(next, key)
		return before != after
	}
	switch {
	case !t.mirror.ReadOnly():
		return nil
	case isOn(next, settings.KeyTiered):
		return wire.Errorf(wire.PolicyViolation, "topic %s can be tiered only after \"troupe mirror promote %s\"", t.name, t.mirror.MirrorName)
	case slices.ContainsFunc(mirror.CopiedKeys(), differs), slices.ContainsFunc(validationKeys, differs):
		return t.mirror.Refusal(t.name)
	}
	return nil
}

// MirrorChanged creates, replaces or deletes a mirror.
type MirrorChanged struct {
	Mirror  mirror.Mirror
	Deleted bool
}

func (*MirrorChanged) kind() Kind { return KindMirrorChanged }

func (r *MirrorChanged) apply(d *draft) error {
	var next []*mirror.Mirror
	for _, m := range d.mirrors {
		if m.ID != r.Mirror.ID {
			next = append(next, m)
		}
	}
	if !r.Deleted {
		next = append(next, &r.Mirror)
	}
	slices.SortFunc(next, func(a, b *mirror.Mirror) int { return strings.Compare(a.Name, b.Name) })
	d.mirrors = next
	return nil
}

// TopicMirrored replaces the state of a mirrored topic.
type TopicMirrored struct {
	Topic TopicNumber
	State mirror.Topic
}

func (*TopicMirrored) kind() Kind { return KindTopicMirrored }

func (r *TopicMirrored) apply(d *draft) error {
	old := d.topic(r.Topic)
	if old == nil || len(r.State.Partitions) != int(old.partitions) {
		return mismatch("topic %d does not have %d partitions to mirror", r.Topic, len(r.State.Partitions))
	}
	t := *old
	t.mirror = &r.State
	d.setTopic(&t)
	return nil
}

// changedMirrors returns copies of the mirrors with a change.
func (img *Image) changedMirrors(change func(*mirror.Mirror)) (next []*mirror.Mirror) {
	for _, m := range img.mirrors {
		changed := *m
		change(&changed)
		next = append(next, &changed)
	}
	return next
}

// mirrorState returns the state of a topic, or "" if it was never mirrored.
func (t *topic) mirrorState() wire.MirrorState {
	if t.mirror == nil {
		return ""
	}
	return t.mirror.State
}

// mirrorEdit collects the changes of mirrored topics in one decision.
type mirrorEdit struct {
	states  map[TopicNumber]*TopicMirrored
	records []Record
	epochs  []PartitionChange
}

// state returns the next state of a mirrored topic, for the caller to change.
func (e *mirrorEdit) state(t *topic) *mirror.Topic {
	if e.states[t.number] == nil {
		r := &TopicMirrored{Topic: t.number}
		if t.mirror != nil {
			r.State = *t.mirror
			r.State.Partitions = slices.Clone(r.State.Partitions)
		}
		if e.states == nil {
			e.states = make(map[TopicNumber]*TopicMirrored)
		}
		e.states[t.number], e.records = r, append(e.records, r)
	}
	return &e.states[t.number].State
}

// raise lets the leader of a partition continue in a higher epoch, and returns that epoch. It fences the puller's earlier
// appends and commands. A decision can raise each partition once.
func (e *mirrorEdit) raise(p partition, by wire.LeaderEpoch) wire.LeaderEpoch {
	p.leaderEpoch, p.unclean = p.leaderEpoch+by, false
	e.epochs = append(e.epochs, p.change())
	return p.leaderEpoch
}

// restart empties a partition at an offset.
func (e *mirrorEdit) restart(t *topic, p partition, offset wire.Offset, env Env) {
	state := &e.state(t).Partitions[p.number]
	*state = mirror.Partition{RestartEpoch: e.raise(p, 1), RestartOffset: offset, Began: inMillis(env.Now), Skipped: state.Skipped, Replaced: state.Replaced}
}

// promote makes topics writable, and adds them to the released ones of the next state of their mirror.
func (e *mirrorEdit) promote(next *mirror.Mirror, topics []*topic) {
	next.Released = slices.Clone(next.Released)
	for _, t := range topics {
		state := e.state(t)
		state.State = wire.MirrorPromoted
		for p := range t.all {
			state.Partitions[p.number].PromotedEpoch = e.raise(p, mirror.EpochLead)
		}
		next.Released = append(next.Released, t.name)
	}
	slices.Sort(next.Released)
}

func (e *mirrorEdit) decision(more ...Record) Decision {
	return Decision{Records: slices.Concat(e.records, partitionsChanged(e.epochs), more)}
}

// MirrorVersion names the state of a mirror for which the steward has made a command.
type MirrorVersion struct {
	ID      mirror.ID
	Version int64
}

// find returns the mirror, unless an operator has changed it since.
func (v MirrorVersion) find(img *Image) (*mirror.Mirror, error) {
	if m := img.Mirror(v.ID); m != nil && m.Version == v.Version && !m.Paused {
		return m, nil
	}
	return nil, wire.Errorf(wire.InvalidUpdateVersion, "the mirror has changed meanwhile")
}
