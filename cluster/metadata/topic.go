package metadata

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// topic is a topic with all its partitions, which are stored in chunks:
//
//	topic ── chunks ──> [ *chunk | *chunk | ... ]
//	                       |
//	                       +── states    28 bytes for each partition, no pointers
//	                       +── replicas   4 bytes for each replica: first those of partition 0, then those of partition 1 ...
//	                       +── dirs       1 byte for each replica: its log directory
//
// A change of one partition copies the states of its chunk and the list of chunks, but not the replicas. A partition
// with three replicas takes about 40 bytes. The garbage collector has to follow only a few pointers for every 64
// partitions.
type topic struct {
	number      TopicNumber
	id          wire.TopicID
	name        string
	replicated  bool      // whether the topic's durability is "replicated" instead of "fsync"
	configs     []Setting // the topic's own settings, by key
	defaults    Defaults
	partitions  int32
	leaderless  int32 // number of partitions without a leader
	reassigning int32 // number of partitions that are being reassigned
	chunks      []*chunk
	mirror      *mirror.Topic // nil unless the topic is or was mirrored
}

const chunkPartitions = 64

type chunk struct {
	states   []state
	replicas []wire.BrokerID
	dirs     []directory
}

// directory is the number of a log directory of a broker, counted from 1 in the order in which the broker first
// registered them. 0 is an unknown directory.
type directory = uint8

// state is the state of one partition in the metadata log. A set of replicas has one bit for each replica.
type state struct {
	leaderEpoch    wire.LeaderEpoch
	partitionEpoch wire.PartitionEpoch
	uncleanEpoch   wire.LeaderEpoch // leader epoch of the last unclean election; 0: there was none
	isr            ReplicaSet
	elr            ReplicaSet
	lastKnownELR   ReplicaSet
	adding         ReplicaSet // replicas that a reassignment is adding
	removing       ReplicaSet // replicas that a reassignment will remove; some can be in the field "adding", too: see reassign.go
	first          uint16     // index of the partition's first replica in the chunk
	count          uint8      // number of replicas
	leader         int8       // index of the leader among the replicas, or noLeader
	unclean        bool
	awaiting       bool // the election waits until the replicas have reported their log ends
}

const noLeader int8 = -1

// partition is a copy of one partition, on which rules compute the next state. A change of the copy does not
// change the image.
type partition struct {
	state
	topic    TopicNumber
	number   int32
	replicas []wire.BrokerID // shared with the image, like dirs
	dirs     []directory
	assigned bool // the replicas or their directories differ from those in the image
}

func (t *topic) partition(number int32) (partition, bool) {
	if number < 0 || number >= t.partitions {
		return partition{}, false
	}
	return t.chunks[number/chunkPartitions].partition(t, number), true
}

func (c *chunk) partition(t *topic, number int32) partition {
	st := c.states[number%chunkPartitions]
	end := int(st.first) + int(st.count)
	return partition{
		state: st, topic: t.number, number: number,
		replicas: c.replicas[st.first:end:end], dirs: c.dirs[st.first:end:end],
	}
}

// member returns the set with only the replica of a broker. The set is empty if the broker has no replica.
func (p *partition) member(broker wire.BrokerID) ReplicaSet {
	i := slices.Index(p.replicas, broker)
	if i < 0 {
		return 0
	}
	return 1 << i
}

// directoryOf returns the directory of a broker's replica. The broker must have a replica.
func (p *partition) directoryOf(broker wire.BrokerID) directory {
	return p.dirs[slices.Index(p.replicas, broker)]
}

func (p *partition) ref() PartitionRef { return PartitionRef{p.topic, p.number} }

func (p *partition) leaderID() wire.BrokerID {
	if p.leader == noLeader {
		return wire.NoBroker
	}
	return p.replicas[p.leader]
}

// brokers returns the members of a set in the order of the replicas. The caller must not change the result, which can
// be part of the image.
func (p *partition) brokers(set ReplicaSet) []wire.BrokerID {
	switch {
	case set == 0:
		return nil
	case set == p.all():
		return p.replicas
	}
	ids := make([]wire.BrokerID, 0, set.size())
	for i, b := range p.replicas {
		if set.has(i) {
			ids = append(ids, b)
		}
	}
	return ids
}

// all returns the set of all replicas.
func (p *partition) all() ReplicaSet { return 1<<len(p.replicas) - 1 }

func (s ReplicaSet) has(i int) bool { return s&(1<<i) != 0 }
func (s ReplicaSet) size() int      { return bits.OnesCount16(uint16(s)) }

// change returns the record that brings the partition into this state, in the next partition epoch.
func (p *partition) change() PartitionChange {
	c := PartitionChange{
		Topic:          p.topic,
		Partition:      p.number,
		PartitionEpoch: p.partitionEpoch + 1,
		LeaderEpoch:    p.leaderEpoch,
		Leader:         p.leaderID(),
		ISR:            p.isr,
		ELR:            p.elr,
		LastKnownELR:   p.lastKnownELR,
		Unclean:        p.unclean,
		Awaiting:       p.awaiting,
	}
	if p.assigned {
		c.Replicas, c.Directories = p.replicas, directoryBytes(p.dirs)
		c.Adding, c.Removing = p.adding, p.removing
	}
	return c
}

// withStates returns a copy of t in which the states of some partitions are changed. It passes a copy of each of these
// states to set, which changes the copy. Each chunk is copied once.
func (t *topic) withStates(numbers []int32, set func(i int, st *state)) *topic {
	next := *t
	next.chunks = slices.Clone(t.chunks)
	for i, n := range numbers {
		at := n / chunkPartitions
		if next.chunks[at] == t.chunks[at] {
			c := *t.chunks[at]
			c.states = slices.Clone(c.states)
			next.chunks[at] = &c
		}
		st := &next.chunks[at].states[n%chunkPartitions]
		next.count(st, -1)
		set(i, st)
		next.count(st, +1)
	}
	return &next
}

// withAssignments returns a copy of t in which each changed partition replaces the partition with the same number, including its
// replicas and directories. The changed partitions must be sorted by number. Each chunk with a changed partition is built again.
func (t *topic) withAssignments(changed []partition) *topic {
	next := *t
	next.chunks = slices.Clone(t.chunks)
	for len(changed) > 0 {
		at := int(changed[0].number) / chunkPartitions
		old := t.chunks[at]
		list := make([]partition, len(old.states))
		for i := range list {
			list[i] = old.partition(t, int32(at*chunkPartitions+i))
		}
		for len(changed) > 0 && int(changed[0].number)/chunkPartitions == at {
			i := int(changed[0].number) % chunkPartitions
			next.count(&list[i].state, -1)
			list[i] = changed[0]
			next.count(&list[i].state, +1)
			changed = changed[1:]
		}
		next.chunks[at] = chunk{}.extended(list)
	}
	return &next
}

// count adds a partition to t.leaderless if it has no leader, and to t.reassigning if it is being reassigned. The
// parameter change is 1 to add the partition, or -1 to subtract it.
func (t *topic) count(st *state, change int32) {
	if st.leader == noLeader {
		t.leaderless += change
	}
	if st.adding|st.removing != 0 {
		t.reassigning += change
	}
}

// withDirectory returns t with one replica in another directory. The partition gets a new partition epoch.
func (t *topic) withDirectory(p *partition, replica int, dir directory) *topic {
	next := t.withStates([]int32{p.number}, func(_ int, st *state) { st.partitionEpoch++ })
	c := next.chunks[p.number/chunkPartitions] // withStates has copied it
	c.dirs = slices.Clone(c.dirs)
	c.dirs[int(p.first)+replica] = dir
	return next
}

// withPartitions returns t with more partitions.
func (t *topic) withPartitions(added []partition) *topic {
	next := *t
	next.chunks = slices.Clone(t.chunks)
	for len(added) > 0 {
		at := int(next.partitions / chunkPartitions)
		var last chunk
		if at < len(next.chunks) {
			last = *next.chunks[at]
			next.chunks = next.chunks[:at]
		}
		room := min(chunkPartitions-len(last.states), len(added))
		c := last.extended(added[:room])
		for _, p := range added[:room] {
			next.count(&p.state, +1)
		}
		next.chunks = append(next.chunks, c)
		next.partitions += int32(room)
		added = added[room:]
	}
	next.chunks = slices.Clip(next.chunks)
	return &next
}

func (c chunk) extended(added []partition) *chunk {
	replicas := len(c.replicas)
	for _, p := range added {
		replicas += len(p.replicas)
	}
	next := &chunk{
		states:   append(make([]state, 0, len(c.states)+len(added)), c.states...),
		replicas: append(make([]wire.BrokerID, 0, replicas), c.replicas...),
		dirs:     append(make([]directory, 0, replicas), c.dirs...),
	}
	for _, p := range added {
		p.first, p.count = uint16(len(next.replicas)), uint8(len(p.replicas))
		next.states = append(next.states, p.state)
		next.replicas = append(next.replicas, p.replicas...)
		next.dirs = append(next.dirs, p.dirs...)
	}
	return next
}

// hosts returns the brokers that have a replica of the topic, sorted by id.
func (t *topic) hosts() []wire.BrokerID {
	var ids []wire.BrokerID
	for _, c := range t.chunks {
		ids = append(ids, c.replicas...)
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	return ids
}

// hostedBy yields the partitions that have a replica on a broker. It stops and returns false once yield returns
// false.
func (t *topic) hostedBy(broker wire.BrokerID, yield func(partition) bool) bool {
	for i, c := range t.chunks {
		if !slices.Contains(c.replicas, broker) {
			continue
		}
		for j := range c.states {
			st := &c.states[j]
			replicas := c.replicas[st.first : int(st.first)+int(st.count)]
			if slices.Contains(replicas, broker) && !yield(c.partition(t, int32(i*chunkPartitions+j))) {
				return false
			}
		}
	}
	return true
}

// all yields every partition.
func (t *topic) all(yield func(partition) bool) {
	for i, c := range t.chunks {
		for j := range c.states {
			if !yield(c.partition(t, int32(i*chunkPartitions+j))) {
				return
			}
		}
	}
}

// setting returns the value of a key in settings, which must be sorted by key.
func setting(settings []Setting, key string) (string, bool) {
	i, found := slices.BinarySearchFunc(settings, key, func(s Setting, key string) int {
		return cmp.Compare(s.Key, key)
	})
	if !found {
		return "", false
	}
	return settings[i].Value, true
}

// changedSettings returns the settings with some keys set and others removed, sorted by key.
func changedSettings(settings, set []Setting, unset []string) []Setting {
	next := slices.DeleteFunc(slices.Clone(settings), func(s Setting) bool {
		return slices.Contains(unset, s.Key)
	})
	for _, s := range set {
		i, found := slices.BinarySearchFunc(next, s.Key, func(s Setting, key string) int {
			return cmp.Compare(s.Key, key)
		})
		if found {
			next[i] = s
		} else {
			next = slices.Insert(next, i, s)
		}
	}
	if len(next) == 0 {
		return nil
	}
	return next
}
