package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// SyncMirror adapts the topics of a mirror to the source: it adds topics and partitions, copies settings, and keeps the
// leader epochs above the source's. The reply is a []error in the order of Topics.
type SyncMirror struct {
	MirrorVersion
	Topics []SourceTopic // sorted by name
}

// SourceTopic is what the controller needs to know of a topic of a source.
type SourceTopic struct {
	Name       string
	ID         wire.TopicID
	Settings   []Setting // valid values of mirror.CopiedKeys and validationKeys, sorted
	Partitions []SourcePartition
	Own        []string // keys that the topic sets itself; it inherits the other values
}

// SourcePartition is a partition of a SourceTopic.
type SourcePartition struct {
	LeaderEpoch wire.LeaderEpoch
	Start       wire.Offset // 0 if unknown
}

// NewSourceTopic converts a topic of a survey with settings and bounds. It also returns the settings that it leaves out,
// because Troupe does not accept their values.
func NewSourceTopic(t *mirror.SourceTopic) (s SourceTopic, omitted []string, _ error) {
	if err := cmp.Or(t.Err, t.SettingsErr); err != nil {
		return s, nil, err
	}
	s = SourceTopic{Name: t.Name, ID: t.ID, Own: t.Own, Partitions: make([]SourcePartition, len(t.Partitions))}
	for i, p := range t.Partitions {
		if s.Partitions[i].LeaderEpoch = p.Leader.LeaderEpoch; p.Err == nil {
			s.Partitions[i].Start = max(p.Start, 0)
		}
	}
	for _, name := range mirror.CopiedKeys() {
		value, given := t.Setting(name)
		if !given {
			continue
		}
		key, _ := settings.LookupTopicKey(name)
		switch err := key.Validate(key.Canonical(value)); {
		case err == nil:
			s.Settings = append(s.Settings, Setting{name, key.Canonical(value)})
		case slices.Contains(inheritedKeys, name):
			return s, nil, err
		default:
			omitted = append(omitted, fmt.Sprintf("%s=%.100s", name, value))
		}
	}
	return s, omitted, nil
}

// Decide implements Command.
func (c SyncMirror) Decide(img *Image, env Env) Decision {
	m, outdated := c.find(img)
	s := newMirrorSync(img, env, m)
	reply := make([]error, len(c.Topics))
	seen := make(map[wire.TopicID]bool, len(c.Topics))
	for i := range c.Topics {
		t := &c.Topics[i]
		if seen[t.ID] || i > 0 && c.Topics[i-1].Name >= t.Name {
			outdated = wire.Errorf(wire.InvalidRequest, "the source lists the name or the id of topic %.300q twice", t.Name)
		}
		if seen[t.ID], reply[i] = true, outdated; outdated == nil {
			reply[i] = s.topic(t)
		}
	}
	d := s.decision()
	if s.mirror != m {
		d.Records = append(d.Records, &MirrorChanged{Mirror: *s.mirror})
	}
	d.Reply = reply
	return d
}

// WouldSync reports whether a SyncMirror would change a topic, or why it would refuse it.
func (l *Local) WouldSync(m *mirror.Mirror, t *SourceTopic) (bool, error) {
	s := newMirrorSync(l.Image, Env{Static: l.static, NewTopicID: func() wire.TopicID { return wire.TopicID{} }}, m)
	err := s.topic(t)
	return len(s.records)+len(s.epochs) > 0, err
}

// mirrorSync is the state of SyncMirror.Decide.
type mirrorSync struct {
	mirrorEdit
	img      *Image
	env      Env
	mirror   *mirror.Mirror
	creation creation
}

func newMirrorSync(img *Image, env Env, m *mirror.Mirror) *mirrorSync {
	return &mirrorSync{img: img, env: env, mirror: m, creation: creation{img: img, env: env, next: img.nextTopic, room: settings.MaxPartitionsPerRequest}}
}

// topic adds the records for one topic, or none if it returns an error.
func (s *mirrorSync) topic(source *SourceTopic) error {
	t := s.img.topicByName(source.Name)
	own := t != nil && t.mirror.ReadOnly() && t.mirror.Mirror == s.mirror.ID
	switch {
	case source.ID.IsZero():
		return wire.Errorf(wire.UnsupportedVersion, "the source has no topic ids: it needs Kafka 2.8 or later")
	case slices.ContainsFunc(source.Partitions, func(p SourcePartition) bool { return p.LeaderEpoch > mirror.MaxSourceEpoch }):
		return wire.Errorf(wire.InvalidRequest, "a leader epoch at the source is above %d", mirror.MaxSourceEpoch)
	case own && t.mirror.SourceID == source.ID:
		return s.update(t, source, false)
	case t == nil && !s.mirror.Selects(source.Name) && s.mirror.Covers(source.Name) && !s.img.WasDeleted(source.ID):
		return s.createAgain(source)
	case own || !s.mirror.Selects(source.Name): // the partitions of a topic that was created again say so themselves
		return nil
	case t == nil:
		return s.create(source)
	}
	if err := s.mayTakeOver(t, source); err != nil {
		return err
	}
	return s.update(t, source, true)
}

func (s *mirrorSync) mayTakeOver(t *topic, source *SourceTopic) error {
	why := ""
	switch {
	case t.mirror.ReadOnly():
		why = "mirror " + t.mirror.MirrorName + " has a topic with this name: exclude it from one of the mirrors"
	case !mirror.SameOrigin(t.id, source.ID) && (t.mirror == nil || t.mirror.SourceID != source.ID):
		why = "this cluster has another topic with this name: save what you need and delete that topic, or exclude it from the mirror"
	case !s.mirror.Reverse:
		why = "this cluster has the same topic, and clients can write it: give --reverse to make it follow the source"
	case t.tiered() || s.img.restore.has(t):
		why = "the topic here is tiered, or is being restored, and may have records that the source lacks: " +
			"save them, then delete it, and the mirror copies it again"
	case int(t.partitions) > len(source.Partitions):
		why = "the topic has more partitions here than at the source: add them there"
	default:
		return nil
	}
	return wire.Errorf(wire.TopicAlreadyExists, "%s", why)
}

func (s *mirrorSync) create(source *SourceTopic) error {
	if err := s.creation.validateName(source.Name); err != nil {
		return err
	}
	request := wire.NewTopic{Partitions: int32(len(source.Partitions)), ReplicationFactor: -1}
	assignment, err := s.creation.assignReplicas(request)
	if err != nil {
		return err
	}
	copied := s.settings(&topic{}, source)
	defaults := Defaults{Kept: copied.kept, MinISR: s.creation.minISRDefault(request, len(assignment[0]))}
	created := s.creation.topic(source.Name, mirror.CopyID(source.ID, s.img.WasDeleted), copied.set, assignment, defaults)
	s.records = append(s.records, created)
	t := &topic{number: created.Topic}
	s.begin(t, source)
	s.addPartitions(t, created.Partitions, source)
	return nil
}

// createAgain mirrors a new topic of the source that has the name of a promoted and deleted one.
func (s *mirrorSync) createAgain(source *SourceTopic) error {
	if err := s.create(source); err != nil {
		return err
	}
	next := *s.mirror
	next.Released = releasedWithout(&next, func(name string) bool { return name == source.Name })
	next.Version++
	s.mirror = &next
	return nil
}

// begin makes a topic one of the mirror.
func (s *mirrorSync) begin(t *topic, source *SourceTopic) {
	*s.state(t) = mirror.Topic{Mirror: s.mirror.ID, MirrorName: s.mirror.Name, SourceID: source.ID, State: s.mirror.State}
}

func (s *mirrorSync) update(t *topic, source *SourceTopic, takeOver bool) error {
	var added []NewPartition
	if len(source.Partitions) > int(t.partitions) {
		more, err := s.img.addPartitions(t, wire.MorePartitions{Count: int32(len(source.Partitions))}, s.creation.room)
		if err != nil {
			return err
		}
		added, s.records = more.Partitions, append(s.records, more)
		s.creation.room -= len(added)
	}
	copied := s.settings(t, source)
	if err := s.img.checkOwnedSettings(t, changedSettings(t.configs, copied.set, copied.unset)); err != nil {
		return err
	}
	s.records = append(s.records, copied.records(t)...)
	if takeOver {
		if s.begin(t, source); s.img.metadataVersion() >= versionInheritedOffsets {
			s.state(t).TakenOver = inMillis(s.env.Now)
		}
	}
	for number := range min(t.partitions, int32(len(source.Partitions))) {
		p, _ := t.partition(number)
		step := mirror.RaisedEpoch(p.leaderEpoch, source.Partitions[number].LeaderEpoch) - p.leaderEpoch
		switch {
		case takeOver:
			s.takeOver(t, number, s.raise(p, max(step, 1)), source)
		case s.becomesOverdue(t, number, source):
			s.state(t).Partitions[number].Overdue = true
			s.raise(p, max(step, 1))
		case step > 0:
			s.raise(p, step)
		}
	}
	s.addPartitions(t, added, source)
	return nil
}

// takeOver adds the state of a partition that keeps its log, and follows the source from a leader epoch on.
func (s *mirrorSync) takeOver(t *topic, partition int32, epoch wire.LeaderEpoch, source *SourceTopic) {
	state, before := s.state(t), t.mirror.Partition(partition)
	next := mirror.Partition{
		RestartEpoch: before.RestartEpoch, RestartOffset: before.RestartOffset, Replaced: before.Replaced, Unverified: before.Unverified,
		Began: inMillis(s.env.Now), OwnBelow: epoch,
	}
	if s.img.metadataVersion() >= versionComparisons {
		next.Inherited, next.CopiedBelow = before.LastMark(), before.AgreedBelow()
	}
	// Without a mark, this cluster may have been down for any time.
	next.Overdue = next.Inherited.At.IsZero() || s.becomesOverdue(t, partition, source)
	state.Partitions = append(state.Partitions, next)
}

// becomesOverdue reports whether delete.retention.ms changes while a partition is behind for longer than the old value.
func (s *mirrorSync) becomesOverdue(t *topic, partition int32, source *SourceTopic) bool {
	const key = "delete.retention.ms"
	before := topicValue(key, t.configs, s.creation.sources().of(t.defaults))
	if after, given := setting(source.Settings, key); !given || after == before.text() {
		return false
	}
	state := t.mirror.Partition(partition)
	return state.Behind(s.env.Now) >= durationOrMax(before.number())
}

// addPartitions lets new partitions begin at the source's log start, and above its leader epoch.
func (s *mirrorSync) addPartitions(t *topic, added []NewPartition, source *SourceTopic) {
	for i, p := range added {
		number, state := t.partitions+int32(i), s.state(t)
		from := source.Partitions[number]
		epoch := mirror.RaisedEpoch(0, from.LeaderEpoch)
		state.Partitions = append(state.Partitions, mirror.Partition{RestartEpoch: epoch, RestartOffset: from.Start, Began: inMillis(s.env.Now)})
		s.epochs = append(s.epochs, PartitionChange{
			Topic: t.number, Partition: number, PartitionEpoch: 1, LeaderEpoch: epoch, Leader: p.Leader, ISR: p.ISR,
		})
	}
}

// copiedSettings is the change that gives a topic the values of its source.
type copiedSettings struct {
	set   []Setting
	unset []string
	kept  []Setting // new values of Defaults.Kept
}

// settings returns the change that a topic needs. The settings of the source's topic become settings, and the values that it inherits become
// defaults. So a tool finds the same settings in both clusters. The values of inheritedKeys never depend on the brokers of this cluster.
func (s *mirrorSync) settings(t *topic, source *SourceTopic) (c copiedSettings) {
	src := s.creation.sources().of(t.defaults)
	// The registry needs cleanup.policy as a setting of its topic, which a restore gives no defaults.
	keeps := s.img.hasTopicDefaults() && s.img.CheckUnowned(source.Name) == nil
	for _, want := range source.Settings {
		_, isSet := setting(t.configs, want.Key)
		_, isKept := setting(t.defaults.Kept, want.Key)
		decidesRetention := slices.Contains(inheritedKeys, want.Key)
		differs := topicValue(want.Key, t.configs, src).text() != want.Value
		switch {
		case !keeps || !slices.Contains(mirror.CopiedKeys(), want.Key):
			if differs || !isSet && decidesRetention {
				c.set = append(c.set, want)
			}
		case slices.Contains(source.Own, want.Key):
			if differs || !isSet {
				c.set = append(c.set, want)
			}
		default:
			if isSet {
				c.unset = append(c.unset, want.Key)
			}
			if topicValue(want.Key, nil, src).text() != want.Value || !isKept && decidesRetention {
				c.kept = append(c.kept, want)
			}
		}
	}
	return c
}

// records returns the records of the change for an existing topic.
func (c copiedSettings) records(t *topic) (records []Record) {
	if len(c.kept) > 0 {
		next := Defaults{Kept: changedSettings(t.defaults.Kept, c.kept, nil), MinISR: t.defaults.MinISR}
		records = append(records, &DefaultsChanged{Changes: []DefaultsChange{{t.number, next}}})
	}
	if len(c.set)+len(c.unset) > 0 {
		records = append(records, &ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: t.name}, Set: c.set, Unset: c.unset})
	}
	return records
}
