package group

import "github.com/troupe-mq/troupe/wire"

// This file has the records of Streams groups (KIP-1071). They have the same encoding as the records of consumer groups.

// streamsMetadata has what a member of a Streams group reports about itself.
type streamsMetadata struct {
	instance         string
	rack             string
	clientID         string
	clientHost       string
	rebalanceTimeout int32 // in milliseconds
	topologyEpoch    int32
	process          string
	endpoint         *wire.StreamsEndpoint
	tags             []wire.StreamsSetting // sorted by key
}

// streamsEpochValue has the state of a Streams group as a whole, except its epoch. Other records have the state of each member.
type streamsEpochValue struct {
	topicsHash     uint64
	validatedEpoch int32                 // epoch of the topology if its topics exist and have valid partition counts; otherwise -1
	config         []wire.StreamsSetting // settings for which the targets were computed, sorted by key
}

func newStreamsEpochRecord(group wire.GroupID, epoch int32, v *streamsEpochValue) Record {
	w := newConsumerValue()
	w.Int32(epoch)
	w.Int64(int64(v.topicsHash))
	var validated writer
	validated.Int32(v.validatedEpoch)
	config := newWriter(nil, true)
	config.settings(v.config)
	w.Tags(validated.Written, config.Written)
	return w.record(streamsEpochRecord, group, "")
}

func newStreamsTargetEpochRecord(group wire.GroupID, epoch int32, at int64) Record {
	w := newConsumerValue()
	w.Int32(epoch)
	var timestamp writer
	timestamp.Int64(at)
	w.Tags(timestamp.Written)
	return w.record(streamsTargetEpochRecord, group, "")
}

func newStreamsMemberRecord(group wire.GroupID, member wire.MemberID, m *streamsMetadata) Record {
	w := newConsumerValue()
	w.Nullable(m.instance)
	w.Nullable(m.rack)
	w.Text(m.clientID)
	w.Text(m.clientHost)
	w.Int32(m.rebalanceTimeout)
	w.Int32(m.topologyEpoch)
	w.Text(m.process)
	if m.endpoint == nil {
		w.Int8(-1)
	} else {
		w.Int8(1)
		w.Text(m.endpoint.Host)
		w.Int16(int16(m.endpoint.Port))
		w.NoTags()
	}
	w.settings(m.tags)
	w.NoTags()
	return w.record(streamsMemberRecord, group, string(member))
}

func newStreamsTargetRecord(group wire.GroupID, member wire.MemberID, target roles) Record {
	w := newConsumerValue()
	w.tasks(target.active, nil)
	w.tasks(target.standby, nil)
	w.tasks(nil, nil) // warm-up tasks
	w.NoTags()
	return w.record(streamsTargetRecord, group, string(member))
}

func newStreamsCurrentRecord(group wire.GroupID, member wire.MemberID, c *currentTasks) Record {
	w := newConsumerValue()
	w.Int32(c.epoch)
	w.Int32(c.previousEpoch)
	w.Int8(int8(c.state) + 1) // in records of Streams groups, the numbers of the states begin at 1
	w.tasks(c.assigned.active, c.since)
	w.tasks(c.assigned.standby, nil)
	w.tasks(nil, nil)
	w.tasks(c.revoking.active, c.since)
	w.tasks(c.revoking.standby, nil)
	w.tasks(nil, nil)
	w.NoTags()
	return w.record(streamsCurrentRecord, group, string(member))
}

func newTopologyRecord(group wire.GroupID, t *wire.StreamsTopology) Record {
	w := newConsumerValue()
	w.Int32(t.Epoch)
	w.Array(len(t.Subtopologies))
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		w.Text(s.ID)
		w.strings(s.Sources)
		w.strings(s.Patterns)
		w.internalTopics(s.Changelogs)
		w.strings(s.Sinks)
		w.internalTopics(s.Repartitions)
		w.Array(len(s.Copartitions))
		for _, g := range s.Copartitions {
			w.shorts(g.Sources)
			w.shorts(g.Patterns)
			w.shorts(g.Repartitions)
			w.NoTags()
		}
		w.NoTags()
	}
	w.NoTags()
	return w.record(topologyRecord, group, "")
}

// tasks writes tasks by subtopology. If the map "since" is not nil, tasks also writes the epoch in which the member
// got each task.
func (w *writer) tasks(s taskSet, since map[task]int32) {
	ids := s.ids()
	w.Array(len(ids))
	for _, of := range ids {
		w.Text(of.Subtopology)
		w.Array(len(of.Partitions))
		for _, p := range of.Partitions {
			w.Int32(p)
		}
		if since == nil {
			w.NoTags()
			continue
		}
		epochs := newWriter(nil, true)
		epochs.Array(len(of.Partitions))
		for _, p := range of.Partitions {
			epochs.Int32(since[task{of.Subtopology, p}])
		}
		w.Tags(epochs.Written)
	}
}

func (w *writer) settings(all []wire.StreamsSetting) {
	w.Array(len(all))
	for _, s := range all {
		w.Text(s.Key)
		w.Text(s.Value)
		w.NoTags()
	}
}

func (w *writer) internalTopics(all []wire.InternalTopic) {
	w.Array(len(all))
	for i := range all {
		w.Text(all[i].Name)
		w.Int32(all[i].Partitions)
		w.Int16(all[i].ReplicationFactor)
		w.settings(all[i].Configs)
		w.NoTags()
	}
}

func (w *writer) shorts(all []int16) {
	w.Array(len(all))
	for _, v := range all {
		w.Int16(v)
	}
}

func readStreamsEpochValue(b []byte) (epoch int32, v streamsEpochValue, err error) {
	v.validatedEpoch = -1
	err = readConsumerValue(b, func(r *reader) {
		epoch = r.Int32()
		v.topicsHash = uint64(r.Int64())
	}, func(value []byte) error {
		r := newReader(value, false)
		v.validatedEpoch = r.Int32()
		return r.Err
	}, func(value []byte) error {
		r := newReader(value, true)
		v.config = r.settings()
		return r.Err
	})
	return epoch, v, err
}

func readStreamsMemberValue(b []byte) (m streamsMetadata, err error) {
	err = readConsumerValue(b, func(r *reader) {
		m.instance = string(r.Text())
		m.rack = string(r.Text())
		m.clientID = string(r.Text())
		m.clientHost = string(r.Text())
		m.rebalanceTimeout = r.Int32()
		m.topologyEpoch = r.Int32()
		m.process = string(r.Text())
		if r.Int8() > 0 {
			m.endpoint = &wire.StreamsEndpoint{Host: string(r.Text()), Port: uint16(r.Int16())}
			r.Tagged(nil)
		}
		m.tags = r.settings()
	})
	return m, err
}

func readStreamsTargetValue(b []byte) (target roles, err error) {
	err = readConsumerValue(b, func(r *reader) { target = r.roles(nil) })
	return target, err
}

func readStreamsCurrentValue(b []byte) (c currentTasks, err error) {
	c.since = map[task]int32{}
	err = readConsumerValue(b, func(r *reader) {
		c.epoch = r.Int32()
		c.previousEpoch = r.Int32()
		c.state = memberState(r.Int8() - 1)
		c.assigned = r.roles(c.since)
		c.revoking = r.roles(c.since)
	})
	return c, err
}

func readTopologyValue(b []byte) (*wire.StreamsTopology, error) {
	t := &wire.StreamsTopology{}
	err := readConsumerValue(b, func(r *reader) {
		t.Epoch = r.Int32()
		for range r.Array(1) {
			s := wire.Subtopology{
				ID: string(r.Text()), Sources: r.strings(), Patterns: r.strings(), Changelogs: r.internalTopics(),
				Sinks: r.strings(), Repartitions: r.internalTopics(),
			}
			for range r.Array(1) {
				s.Copartitions = append(s.Copartitions, wire.Copartition{Sources: r.shorts(), Patterns: r.shorts(), Repartitions: r.shorts()})
				r.Tagged(nil)
			}
			r.Tagged(nil)
			t.Subtopologies = append(t.Subtopologies, s)
		}
	})
	return t, err
}

// roles reads the active, standby and warm-up tasks. If the map "since" is not nil, roles adds the epochs of the
// active tasks to it.
func (r *reader) roles(since map[task]int32) roles {
	return newRoles(wire.StreamsTasks{Active: r.tasks(since), Standby: r.tasks(nil), Warmup: r.tasks(nil)})
}

func (r *reader) tasks(since map[task]int32) []wire.TaskIDs {
	var all []wire.TaskIDs
	for range r.Array(3) {
		ids := wire.TaskIDs{Subtopology: string(r.Text())}
		for range r.Array(4) {
			ids.Partitions = append(ids.Partitions, r.Int32())
		}
		r.Tagged(func(tag int, value []byte) {
			if tag != 0 || since == nil {
				return
			}
			epochs := newReader(value, true)
			for i := range min(epochs.Array(4), len(ids.Partitions)) {
				since[task{ids.Subtopology, ids.Partitions[i]}] = epochs.Int32()
			}
		})
		all = append(all, ids)
	}
	return all
}

func (r *reader) settings() []wire.StreamsSetting {
	var all []wire.StreamsSetting
	for range r.Array(3) {
		all = append(all, wire.StreamsSetting{Key: string(r.Text()), Value: string(r.Text())})
		r.Tagged(nil)
	}
	return all
}

func (r *reader) internalTopics() []wire.InternalTopic {
	var all []wire.InternalTopic
	for range r.Array(9) {
		all = append(all, wire.InternalTopic{
			Name: string(r.Text()), Partitions: r.Int32(), ReplicationFactor: r.Int16(), Configs: r.settings(),
		})
		r.Tagged(nil)
	}
	return all
}

func (r *reader) shorts() []int16 {
	var all []int16
	for range r.Array(2) {
		all = append(all, r.Int16())
	}
	return all
}
