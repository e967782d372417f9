package metadata

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// model is a simple form of the metadata: nested maps that are changed in place, without regard to memory. It applies
// the same records as the image. Afterwards both must have the same state.
type model struct {
	topics   map[string]*modelTopic
	brokers  map[wire.BrokerID]*Registration
	cluster  map[string]string
	dynamic  map[wire.BrokerID]map[string]string
	producer wire.ProducerID
	failed   map[wire.BrokerID]map[PartitionRef]bool // replicas that the broker cannot use
	epoch    uint32                                  // recovery epoch
	wrong    string                                  // describes a record that breaks a rule; "" if there was none
}

type modelTopic struct {
	number     TopicNumber
	id         wire.TopicID
	configs    map[string]string
	partitions []wire.Partition
	dirs       [][]byte // directories of the replicas, by partition
}

func newModel() *model {
	return &model{
		topics: map[string]*modelTopic{}, brokers: map[wire.BrokerID]*Registration{},
		cluster: map[string]string{}, dynamic: map[wire.BrokerID]map[string]string{},
		failed: map[wire.BrokerID]map[PartitionRef]bool{},
	}
}

func (m *model) byNumber(number TopicNumber) (name string, t *modelTopic) {
	for name, t := range m.topics {
		if t.number == number {
			return name, t
		}
	}
	panic(fmt.Sprintf("the model has no topic %d", number))
}

func members(replicas []wire.BrokerID, set ReplicaSet) (ids []wire.BrokerID) {
	for i, id := range replicas {
		if set&(1<<i) != 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

func (m *model) add(t *modelTopic, added []NewPartition) {
	for _, n := range added {
		t.partitions = append(t.partitions, wire.Partition{
			Leader: n.Leader, Replicas: n.Replicas, ISR: members(n.Replicas, n.ISR),
		})
		t.dirs = append(t.dirs, slices.Clone(n.Directories))
	}
}

func (m *model) apply(index uint64, records []Record) {
	for _, rec := range records {
		switch r := rec.(type) {
		case *BrokerRegistered:
			b := &Registration{
				ID: r.Broker, Epoch: index | uint64(m.epoch)<<48, Incarnation: r.Incarnation, Host: r.Host,
				Port: r.Port, ClusterAddress: r.ClusterAddress, Rack: r.Rack, BootID: r.BootID, Fenced: r.Fenced,
				MetadataVersion: r.MetadataVersion, Endpoints: r.Endpoints,
			}
			if old := m.brokers[r.Broker]; old != nil {
				b.Directories, b.Draining = old.Directories, old.Draining
			}
			b.RaftID = r.RaftID
			if r.RaftID == 0 && len(m.brokers) == 0 {
				b.RaftID = 1
			} else if old := m.brokers[r.Broker]; r.RaftID == 0 && old != nil && slices.ContainsFunc(r.Directories, old.has) {
				b.RaftID = old.RaftID
			}
			for _, dir := range r.Directories {
				if !b.has(dir) {
					b.Directories = append(b.Directories, Directory{ID: dir})
				}
			}
			for i := range b.Directories {
				b.Directories[i].Offline, b.Directories[i].Slow = !slices.Contains(r.Directories, b.Directories[i].ID), false
			}
			m.brokers[r.Broker] = b
			m.failed[r.Broker] = map[PartitionRef]bool{}
		case *DirectoriesFailed:
			dirs := m.brokers[r.Broker].Directories
			for i := range dirs {
				dirs[i].Offline = dirs[i].Offline || slices.Contains(r.Directories, dirs[i].ID)
			}
		case *DisksSlow:
			dirs := m.brokers[r.Broker].Directories
			for i := range dirs {
				dirs[i].Slow = slices.Contains(r.Directories, dirs[i].ID)
			}
		case *ReplicasFailed:
			for _, ref := range r.Replicas {
				m.failed[r.Broker][ref] = true
			}
		case *ReplicaMoved:
			_, t := m.byNumber(r.Topic)
			t.partitions[r.Partition].PartitionEpoch++
			t.dirs[r.Partition][slices.Index(t.partitions[r.Partition].Replicas, r.Broker)] = r.Directory
		case *BrokerChanged:
			b := m.brokers[r.Broker]
			b.Fenced, b.ShuttingDown, b.Draining = r.Fenced, r.ShuttingDown, r.Draining
			if r.MetadataVersion > 0 {
				b.MetadataVersion, b.Endpoints = r.MetadataVersion, r.Endpoints
			}
		case *TopicCreated:
			t := &modelTopic{number: r.Topic, id: r.ID, configs: map[string]string{}}
			for _, s := range r.Configs {
				t.configs[s.Key] = s.Value
			}
			m.add(t, r.Partitions)
			m.topics[r.Name] = t
		case *PartitionsAdded:
			_, t := m.byNumber(r.Topic)
			m.add(t, r.Partitions)
		case *PartitionsChanged:
			for _, c := range r.Changes {
				_, t := m.byNumber(c.Topic)
				p := &t.partitions[c.Partition]
				if c.Replicas != nil {
					m.reassign(p, t, c)
				}
				p.Leader, p.LeaderEpoch, p.PartitionEpoch = c.Leader, c.LeaderEpoch, c.PartitionEpoch
				p.ISR, p.ELR = members(p.Replicas, c.ISR), members(p.Replicas, c.ELR)
				p.LastKnownELR = members(p.Replicas, c.LastKnownELR)
			}
		case *ClusterRecovered:
			m.recover(r)
		case *ReplicasReported: // the reported log ends only affect later unclean elections
		case *BrokerRemoved:
			delete(m.brokers, r.Broker)
		case *TopicDeleted:
			name, _ := m.byNumber(r.Topic)
			delete(m.topics, name)
		case *ConfigChanged:
			m.configure(r)
		case *ProducerIDsAllocated:
			m.producer += wire.ProducerID(r.Count)
		}
	}
}

func (m *model) recover(r *ClusterRecovered) {
	m.producer += recoveredProducerIDs
	for _, b := range m.brokers {
		b.Fenced, b.ShuttingDown = true, false
		if b.RaftID != r.RaftID {
			b.RaftID = 0
		}
	}
	m.epoch = r.RecoveryEpoch
	for _, t := range m.topics {
		for i := range t.partitions {
			p := &t.partitions[i]
			p.Leader, p.ISR, p.ELR, p.LastKnownELR = wire.NoBroker, nil, nil, nil
			p.LeaderEpoch += recoveredEpochs
			p.PartitionEpoch++
		}
	}
}

func (m *model) reassign(p *wire.Partition, t *modelTopic, c PartitionChange) {
	for _, id := range p.Replicas {
		if !slices.Contains(c.Replicas, id) && c.LeaderEpoch <= p.LeaderEpoch {
			m.wrong = fmt.Sprintf("replica %d of %+v is removed without a new leader epoch: %+v", id, *p, c)
		}
	}
	p.Replicas, p.Adding, p.Removing = c.Replicas, members(c.Replicas, c.Adding), members(c.Replicas, c.Removing)
	t.dirs[c.Partition] = slices.Concat(c.Directories, make([]byte, len(c.Replicas)-len(c.Directories)))
	for id, failed := range m.failed {
		if !slices.Contains(c.Replicas, id) {
			delete(failed, PartitionRef{t.number, c.Partition})
		}
	}
}

func (m *model) configure(r *ConfigChanged) {
	configs := m.cluster
	if r.Resource.Type == wire.ConfigTopic {
		configs = m.topics[r.Resource.Name].configs
	} else if r.Resource.Name != "" {
		id, _ := strconv.Atoi(r.Resource.Name)
		if m.dynamic[wire.BrokerID(id)] == nil {
			m.dynamic[wire.BrokerID(id)] = map[string]string{}
		}
		configs = m.dynamic[wire.BrokerID(id)]
	}
	for _, s := range r.Set {
		configs[s.Key] = s.Value
	}
	for _, key := range r.Unset {
		delete(configs, key)
	}
}

// compare fails unless the image has the same state as the model.
func (m *model) compare(t *rapid.T, img *Image) {
	if m.wrong != "" {
		t.Fatal(m.wrong)
	}
	names := slices.Sorted(maps.Keys(m.topics))
	if !slices.Equal(names, img.TopicNames()) {
		t.Fatalf("topics = %q, want %q", img.TopicNames(), names)
	}
	hosted := map[wire.BrokerID]map[wire.TopicPartition]bool{}
	leaderless, reassigning, partitions := map[wire.TopicPartition]bool{}, map[wire.TopicPartition]bool{}, 0
	for name, want := range m.topics {
		got, ok := img.Topic(name)
		byID, _ := img.TopicByID(want.id)
		if !ok || !reflect.DeepEqual(got, byID) || got.ID != want.id || int(got.Partitions) != len(want.partitions) {
			t.Fatalf("topic %s by name = %+v, by id = %+v; want both with id %s and %d partitions", name, got, byID, want.id, len(want.partitions))
		}
		if own := img.topicByName(name).configs; !maps.Equal(want.configs, settingsMap(own)) || !orderedSettings(own) {
			t.Fatalf("configurations of %s = %v, want %v, sorted", name, own, want.configs)
		}
		for n, p := range want.partitions {
			tp := wire.TopicPartition{Topic: want.id, Partition: int32(n)}
			partitions++
			for i, id := range p.Replicas {
				dir := Directory{Offline: !slices.ContainsFunc(m.brokers[id].Directories, func(d Directory) bool { return !d.Offline })}
				if at := want.dirs[n][i]; at > 0 {
					dir = m.brokers[id].Directories[at-1]
				}
				if got, _ := img.Directory(want.id, int32(n), id); got != dir.ID {
					t.Fatalf("directory of %s-%d on broker %d = %s, want %s", name, n, id, got, dir.ID)
				}
				if hosted[id] == nil {
					hosted[id] = map[wire.TopicPartition]bool{}
				}
				hosted[id][tp] = true
				if m.brokers[id].Fenced || dir.Offline || m.failed[id][PartitionRef{want.number, int32(n)}] {
					p.Offline = append(p.Offline, id)
				}
			}
			if p.Leader == wire.NoBroker {
				leaderless[tp] = true
			}
			if p.Unavailable() != (p.Leader == wire.NoBroker) {
				t.Fatalf("%s-%d = %+v has an offline replica in its ISR, want only online ones", name, n, p)
			}
			if len(p.Adding)+len(p.Removing) > 0 {
				reassigning[tp] = true
			}
			if got, _ := img.Partition(want.id, int32(n)); !reflect.DeepEqual(got, p) {
				t.Fatalf("%s-%d = %+v, want %+v", name, n, got, p)
			}
		}
	}
	if img.PartitionCount() != partitions || img.TopicCount() != len(names) || img.nextProducerID != m.producer {
		t.Fatalf("topics, partitions and next producer id = %d, %d, %d; want %d, %d, %d",
			img.TopicCount(), img.PartitionCount(), img.nextProducerID, len(names), partitions, m.producer)
	}
	if got := maps.Collect(keyed(img.Reassigning())); !maps.Equal(got, reassigning) {
		t.Fatalf("partitions being reassigned = %v, want %v", got, reassigning)
	}
	if got := maps.Collect(keyed(img.Leaderless())); !maps.Equal(got, leaderless) {
		t.Fatalf("partitions without a leader = %v, want %v", got, leaderless)
	}
	indexed := 0
	for _, t := range m.topics {
		if slices.ContainsFunc(t.partitions, func(p wire.Partition) bool { return p.Leader == wire.NoBroker }) {
			indexed++
		}
	}
	if img.leaderless.len() != indexed {
		t.Fatalf("number of topics in the index img.leaderless = %d, want %d", img.leaderless.len(), indexed)
	}
	for id, want := range m.brokers {
		if got, _ := img.Registration(id); !reflect.DeepEqual(got, *want) {
			t.Fatalf("registration of broker %d = %+v, want %+v", id, got, *want)
		}
		if got := maps.Collect(keyed(img.Hosted(id))); !maps.Equal(got, hosted[id]) {
			t.Fatalf("partitions on broker %d = %v, want %v", id, got, hosted[id])
		}
	}
	if !maps.Equal(settingsMap(img.clusterConfigs), m.cluster) {
		t.Fatalf("settings of all brokers = %v, want %v", img.clusterConfigs, m.cluster)
	}
	for id, want := range m.dynamic {
		if got := settingsMap(img.ownBrokerConfigs(id)); !maps.Equal(got, want) {
			t.Fatalf("settings of broker %d = %v, want %v", id, got, want)
		}
	}
}

func settingsMap(list []Setting) map[string]string {
	m := make(map[string]string, len(list))
	for _, s := range list {
		m[s.Key] = s.Value
	}
	return m
}

func keyed[K comparable](seq func(func(K) bool)) func(func(K, bool) bool) {
	return func(yield func(K, bool) bool) {
		seq(func(k K) bool { return yield(k, true) })
	}
}

// follower copies the metadata as a broker does: from each new image, it reads only the parts that the delta lists.
type follower struct {
	partitions map[wire.TopicID][]wire.Partition
	names      map[wire.TopicID]string
	configs    map[wire.TopicID]map[string]string
	brokers    map[wire.BrokerID]Registration
}

func newFollower() *follower {
	return &follower{
		partitions: map[wire.TopicID][]wire.Partition{}, names: map[wire.TopicID]string{},
		configs: map[wire.TopicID]map[string]string{}, brokers: map[wire.BrokerID]Registration{},
	}
}

func (f *follower) follow(d Delta, img *Image) {
	for _, td := range d.Topics {
		if td.Deleted {
			delete(f.partitions, td.ID)
			delete(f.names, td.ID)
			delete(f.configs, td.ID)
			continue
		}
		f.names[td.ID] = td.Name
		if td.Created || td.Configured {
			f.configs[td.ID] = settingsMap(img.topicByID(td.ID).configs)
		}
		for _, n := range td.Partitions {
			p, _ := img.Partition(td.ID, n)
			p.Offline = nil // depends on the brokers, and is not in the delta of the partition
			if int(n) == len(f.partitions[td.ID]) {
				f.partitions[td.ID] = append(f.partitions[td.ID], p)
			} else {
				f.partitions[td.ID][n] = p
			}
		}
	}
	for _, id := range d.Brokers {
		if b, ok := img.Registration(id); ok {
			f.brokers[id] = b
		} else {
			delete(f.brokers, id)
		}
	}
}

// For any sequence of commands: the image accepts the records of each decision and agrees with the model, the deltas list every
// difference, a snapshot restores the image, the log gives the same image again, and no image ever changes.
func TestImageAgreesWithTheModel(t *testing.T) {
	slow.Test(t)
	rapid.Check(t, func(rt *rapid.T) {
		c := newCluster(t, 0)
		m, f := newModel(), newFollower()
		m.cluster[settings.KeyBalanceMode] = "full" // from the entry that has founded the cluster
		held := map[*Image][]byte{}                 // the snapshot of each image when it was new
		step := func(cmd Command) {
			entries := len(c.log)
			c.do(cmd)
			if len(c.log) == entries {
				return
			}
			records, err := DecodeRecords(c.log[entries])
			if err != nil {
				rt.Fatal(err)
			}
			m.apply(c.img.Index(), records)
			m.compare(rt, c.img)
			f.follow(c.delta, c.img)
			held[c.img] = c.img.EncodeSnapshot()
		}
		for id := range 3 {
			step(registration(wire.BrokerID(id+1), 1))
		}
		for range rapid.IntRange(1, 50).Draw(rt, "steps") {
			step(anyCommand(rt, c.img))
		}

		all := newFollower()
		all.follow(Diff(NewImage(), c.img), c.img)
		if !reflect.DeepEqual(f, all) {
			rt.Fatalf("state after applying the delta of each entry = %+v, want %+v, as after one delta for all entries", f, all)
		}
		for img, was := range held {
			if !slices.Equal(img.EncodeSnapshot(), was) {
				rt.Fatal("an image has changed since it was new, want it immutable")
			}
		}
		restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
		if err != nil {
			rt.Fatal(err)
		}
		m.compare(rt, restored)
		if !Diff(c.img, restored).empty() {
			rt.Fatalf("difference between the image and its snapshot = %+v, want none", Diff(c.img, restored))
		}
		again := NewImage()
		for i, entry := range c.log {
			records, _ := DecodeRecords(entry)
			if again, _, err = again.Apply(uint64(i+1), records); err != nil {
				rt.Fatal(err)
			}
		}
		if !reflect.DeepEqual(again, c.img) {
			rt.Fatal("the image differs after all log entries were applied to an empty image again, want the same image")
		}
	})
}
