package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// groups is a workload: two consumer groups read the topic of the load, one for each group protocol. Their members join, leave
// and die. They commit what they have read, and the next owner of a partition must continue at the committed offset.
type groups struct {
	*scene
	names   []string
	working context.Context
	cease   context.CancelFunc
	members sync.WaitGroup
	calm    atomic.Bool  // after the last fault: members neither leave nor die
	begun   atomic.Int64 // how often a member began to read a partition

	accepted acceptedOffsets
}

const (
	workloadGroups = "groups"
	classicGroup   = "chaos-classic"
	consumerGroup  = "chaos-consumer" // uses the protocol of KIP-848
	groupMembers   = 3                // of each group
	commitEvery    = 500 * time.Millisecond
	commitWithin   = 10 * time.Second
	memberSession  = 6 * time.Second
)

// memberLibrary is a client library that can join a group. join returns the new member of the group. It makes the library call m.revoked
// before the member gives partitions back, and m.lost after the member has lost partitions.
type memberLibrary struct {
	name string
	join func(s *scene, group string, m *member) (groupClient, error)
}

// groupClient is a member of a group in a client library.
type groupClient interface {
	// poll waits a moment for records, and passes them to the given function.
	poll(ctx context.Context, each func(partition int32, offset int64, value []byte)) error
	// commit returns the partitions whose offsets were accepted. An error means that the outcome is unknown.
	commit(ctx context.Context, offsets map[int32]int64) (accepted []int32, err error)
	// close leaves the group. If crash is true, the coordinator must find out itself that the member is gone.
	close(crash bool)
}

func startGroups(ctx context.Context, s *scene) (activity, error) {
	g := &groups{scene: s}
	g.working, g.cease = context.WithCancel(ctx)
	classic, modern := []memberLibrary{{"franz-go, classic", joinClassic}}, []memberLibrary{{"franz-go, KIP-848", joinModern}}
	if s.native {
		modern = append(modern, memberLibrary{"wire/client", joinNative})
	}
	for i, libraries := range [][]memberLibrary{classic, modern} {
		name := []string{classicGroup, consumerGroup}[i]
		g.names = append(g.names, name)
		if s.native { // other systems do not promise that a replaced coordinator returns no old offsets
			if err := g.startWatching(name); err != nil {
				g.cease()
				return nil, err
			}
		}
		for slot := range groupMembers {
			random := rand.New(rand.NewPCG(s.seed, uint64(100+10*i+slot)))
			library := libraries[slot%len(libraries)]
			g.members.Go(func() { g.runMembers(name, slot+1, library, random) })
		}
	}
	return g, nil
}

func (g *groups) topic() string { return g.main.Topic }

func (g *groups) killed() {}

// runMembers runs one member of a group at a time. When a member has left the group or died, the next one joins.
func (g *groups) runMembers(group string, slot int, library memberLibrary, random *rand.Rand) {
	for life := 1; g.working.Err() == nil; life++ {
		m := &member{groups: g, group: group, name: fmt.Sprintf("member %d.%d of %s (%s)", slot, life, group, library.name), read: make(map[int32]*position)}
		client, err := library.join(g.scene, group, m)
		if err != nil {
			_ = testbed.Sleep(g.working, time.Second)
			continue
		}
		m.mu.Lock()
		m.client = client
		m.mu.Unlock()
		lifetime := 3*time.Second + time.Duration(random.Int64N(int64(10*time.Second)))
		dies := random.IntN(3) == 0
		err = m.live(lifetime)
		client.close(g.working.Err() == nil && (dies || err != nil))
	}
}

// member is a member of a group, with what it has read since it got its partitions.
type member struct {
	*groups
	group, name string

	mu     sync.Mutex // callbacks of the client library may run on its own goroutines
	client groupClient
	read   map[int32]*position // by partition
}

// position is how far a member has read a partition.
type position struct {
	reader          *history.Reader
	next, committed int64
}

// live reads and commits for a while. It returns an error if the outcome of a commit is unknown. Then the member must
// not commit again, because the earlier commit could still arrive and replace the later one.
func (m *member) live(lifetime time.Duration) error {
	last := m.now()
	for end := last + lifetime; m.working.Err() == nil && (m.now() < end || m.calm.Load()); {
		if err := m.client.poll(m.working, m.saw); err != nil {
			_ = testbed.Sleep(m.working, 50*time.Millisecond)
		}
		if m.now()-last >= commitEvery {
			last = m.now()
			m.mu.Lock()
			err := m.commit(nil)
			m.mu.Unlock()
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *member) saw(partition int32, offset int64, value []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := m.read[partition]
	if at == nil { // the first record shows where the member begins
		at = &position{committed: offset, reader: m.rec.NewReader(m.now(), history.Reading{
			Client: m.name, Place: history.Place{Topic: m.main.Topic, Partition: partition}, From: offset, Group: m.group,
		})}
		m.read[partition] = at
		m.begun.Add(1)
	}
	at.reader.Read(m.now(), offset, value)
	at.next = offset + 1
}

// commit commits the positions in the given partitions, or in all if partitions is nil. The caller holds the lock.
func (m *member) commit(partitions []int32) error {
	offsets := make(map[int32]int64)
	for partition, at := range m.read {
		if at.next > at.committed && (partitions == nil || slices.Contains(partitions, partition)) {
			offsets[partition] = at.next
			at.reader.Commit(m.now(), at.next)
		}
	}
	if len(offsets) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(m.working, commitWithin)
	defer cancel()
	accepted, err := m.client.commit(ctx, maps.Clone(offsets))
	for _, partition := range accepted {
		m.read[partition].reader.Committed(m.now())
		m.read[partition].committed = offsets[partition]
		m.accepted.set(m.group, partition, offsets[partition])
	}
	return err
}

// revoked commits what the member has read, before it gives partitions back.
func (m *member) revoked(partitions []int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	_ = m.commit(partitions) // the next owner begins at the last accepted commit
	for _, partition := range partitions {
		if at := m.read[partition]; at != nil {
			at.reader.End(m.now(), at.next)
			delete(m.read, partition)
		}
	}
}

// lost removes the positions in partitions that other members may already own.
func (m *member) lost(partitions []int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, partition := range partitions {
		delete(m.read, partition)
	}
}

// finish waits until each group has committed the offsets of all records. Then it adds the committed offsets to the
// history, as if new members had begun to read at these offsets. So the check of the history also covers the last commits.
func (g *groups) finish(ctx context.Context) error {
	g.calm.Store(true)
	ctx, cancel := testbed.Within(ctx, readWithin)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(g.addresses...), kgo.MetadataMinAge(metadataMinAge))
	if err != nil {
		return err
	}
	defer client.Close()
	var errs []error
	for _, name := range g.names {
		errs = append(errs, awaitCommitted(ctx, g.main, name))
	}
	g.cease()
	g.members.Wait()
	for _, name := range g.names {
		offsets, err := kadm.NewClient(client).FetchOffsets(ctx, name)
		if err != nil {
			errs = append(errs, fmt.Errorf("fetch the offsets of group %s: %w", name, err))
			continue
		}
		for partition := range g.main.Partitions {
			if at, committed := offsets.Lookup(g.main.Topic, partition); committed {
				g.rec.NewReader(g.now(), history.Reading{
					Client: "the end of the run", Place: history.Place{Topic: g.main.Topic, Partition: partition}, From: at.At, Group: name,
				})
			}
		}
	}
	g.rec.Work(g.now(), workloadGroups, g.begun.Load(), "times that a member began to read a partition")
	return errors.Join(errs...)
}

// awaitCommitted waits until a group has committed the end offsets of all partitions of a topic.
func awaitCommitted(ctx context.Context, cfg *LoadConfig, group string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(cfg.Addresses...), kgo.MetadataMinAge(metadataMinAge))
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		ends, err := endOffsets(ctx, cfg)
		if err != nil {
			return err
		}
		committed, err := kadm.NewClient(client).FetchOffsets(ctx, group)
		left := uncommitted(cfg.Topic, ends, committed)
		if err == nil && left == 0 {
			return nil
		}
		if sleepErr := testbed.Sleep(ctx, 200*time.Millisecond); sleepErr != nil {
			return fmt.Errorf("group %s has not read %d records yet: %w", group, left, errors.Join(sleepErr, err))
		}
	}
}

// uncommitted returns the number of records between the committed offsets and the end offsets. A committed offset
// can be above the end offset, because the end offsets were listed earlier.
func uncommitted(topic string, ends []int64, committed kadm.OffsetResponses) (left int64) {
	for partition, end := range ends {
		at, _ := committed.Lookup(topic, int32(partition)) // 0 if there is none yet
		left += max(0, end-at.At)
	}
	return left
}

func (g *groups) close() {
	g.cease()
	g.members.Wait()
}
