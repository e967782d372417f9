package kafka

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// fakeView is the metadata of a cluster, which by default has only broker 1.
type fakeView struct {
	brokers    []wire.Broker
	controller wire.BrokerID // 0 stands for broker 1
	topics     map[string]wire.Topic
	leader     map[wire.TopicPartition]wire.BrokerID  // leaders other than broker 1
	states     map[wire.TopicPartition]wire.Partition // partitions whose state differs from the default

	access         wire.Access // if nil, fakeView.security provides the authorizer
	quotas         wire.Quotas // if nil, fakeView.security provides the quotas
	noTransactions bool        // the metadata version is too low for transactions and share groups

	security *metadata.Local // has the ACLs, quotas and credentials, and the authorizer
}

func (v *fakeView) ClusterID() string         { return "troupe-test-cluster-id" }
func (v *fakeView) Controller() wire.BrokerID { return cmp.Or(v.controller, 1) }
func (v *fakeView) Brokers() []wire.Broker    { return v.brokers }

func (v *fakeView) TransactionVersion() wire.TransactionVersion {
	if v.noTransactions {
		return 0
	}
	return wire.TransactionV2
}

func (v *fakeView) ShareVersion() int16 {
	if v.noTransactions {
		return 0
	}
	return 1
}

func (v *fakeView) Topic(name string) (wire.Topic, bool) {
	t, ok := v.topics[name]
	return t, ok
}

func (v *fakeView) TopicByID(id wire.TopicID) (wire.Topic, bool) {
	for _, t := range v.topics {
		if t.ID == id {
			return t, true
		}
	}
	return wire.Topic{}, false
}

func (v *fakeView) TopicNames() []string {
	var names []string
	for name := range v.topics {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func (v *fakeView) Partition(id wire.TopicID, partition int32) (wire.Partition, bool) {
	t, ok := v.TopicByID(id)
	if !ok || partition < 0 || partition >= t.Partitions {
		return wire.Partition{}, false
	}
	if state, known := v.states[wire.TopicPartition{Topic: id, Partition: partition}]; known {
		return state, true
	}
	leader, elsewhere := v.leader[wire.TopicPartition{Topic: id, Partition: partition}]
	if !elsewhere {
		leader = 1
	}
	return wire.Partition{Leader: leader, LeaderEpoch: 3, Replicas: []wire.BrokerID{1}, ISR: []wire.BrokerID{1}}, true
}

// fakeLog is the log of a partition.
type fakeLog struct {
	bytes   []byte
	batches []fakeBatch
	end     wire.Offset
	open    bool // an open transaction begins at offset 0
	parking wire.Parking
	file    *os.File // file with a copy of the bytes, for tests with sendfile
}

type fakeBatch struct {
	position     int
	base, end    wire.Offset
	maxTimestamp int64
}

// fakeFile is a snapshot of a fakeLog.
type fakeFile struct {
	*bytes.Reader
	file    *os.File
	release func()
}

func (f *fakeFile) Descriptor() (uintptr, bool) {
	if f.file == nil {
		return 0, false
	}
	return f.file.Fd(), true
}

func (f *fakeFile) Release() { f.release() }

// fakeBackend is a broker in memory.
type fakeBackend struct {
	logDirs []wire.LogDir // replaces the usual result of LogDirs; never changes after the start

	mu           sync.Mutex
	view         *fakeView
	logs         map[wire.TopicPartition]*fakeLog
	broken       bool            // ListOffsets panics
	hold         bool            // Produce requests stay incomplete until the test calls release
	held         []*wire.Produce // requests that release will complete
	fail         error           // error in the reply to each Produce request
	hint         wire.LeaderHint // leader in the reply to a failed Produce request
	async        bool            // Produce completes on another goroutine
	lent         int             // number of files that are not released yet
	parkings     int             // number of calls of ParkAt
	fetches      int             // number of calls of Fetch
	produced     chan struct{}   // if not nil, each call of Produce sends a value to it
	parked       chan struct{}   // if not nil, each call of ParkAt sends a value to it
	wholeBatches bool            // Fetch returns no incomplete batch
	autoErr      error           // error of AutoCreateTopics
	configs      map[wire.ConfigResource][]wire.ConfigEntry
	altered      []wire.AlterConfigs
	calls        int // number of calls of CreatePartitions, DeleteRecords and InitProducerID
	elections    []wire.ElectLeaders
	moves        []wire.AlterReassignments
	operator     error // error of ElectLeaders and AlterReassignments
	cluster      wire.ClusterDescription
	groups       fakeGroups
	transactions fakeTransactions
	shares       fakeShares
	static       map[string]string // configuration of the broker
	directory    string            // directory for files with records; if it is "", records are only in memory
	nextID       byte
	working      sync.WaitGroup
}

func newFakeBackend() *fakeBackend {
	return &fakeBackend{
		view: &fakeView{
			topics:  map[string]wire.Topic{},
			brokers: []wire.Broker{{ID: 1, Host: "127.0.0.1", Port: 9092}},
			leader:  map[wire.TopicPartition]wire.BrokerID{},

			security: foundedCluster(),
		},
		logs:    map[wire.TopicPartition]*fakeLog{},
		configs: map[wire.ConfigResource][]wire.ConfigEntry{},
	}
}

func (b *fakeBackend) View() wire.View {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.view
}

func (b *fakeBackend) AutoCreates() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !errors.Is(b.autoErr, wire.UnknownTopicOrPartition)
}

func (b *fakeBackend) Self() wire.BrokerID { return 1 }

func (b *fakeBackend) create(name string, partitions int32) wire.Topic {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.createLocked(name, partitions)
}

func (b *fakeBackend) createLocked(name string, partitions int32) wire.Topic {
	b.nextID++
	topic := wire.Topic{Name: name, ID: wire.TopicID{15: b.nextID}, Partitions: partitions, Limits: &wire.RecordLimits{
		MaxBatchBytes: 2 << 20, TimestampBefore: -1, TimestampAfter: -1, Compression: "producer",
	}}
	fresh := *b.view // views are immutable
	fresh.topics = map[string]wire.Topic{name: topic}
	for n, t := range b.view.topics {
		fresh.topics[n] = t
	}
	b.view = &fresh
	for i := range partitions {
		l := &fakeLog{}
		if b.directory != "" {
			l.file, _ = os.Create(filepath.Join(b.directory, name+strconv.Itoa(int(i))))
		}
		b.logs[wire.TopicPartition{Topic: topic.ID, Partition: i}] = l
	}
	return topic
}

func (b *fakeBackend) Produce(p *wire.Produce) {
	b.mu.Lock()
	if b.hold {
		b.held = append(b.held, p)
	}
	hold, async := b.hold, b.async
	b.mu.Unlock()
	switch {
	case hold:
	case async:
		b.working.Go(func() { b.complete(p) })
	default:
		b.complete(p)
	}
	if b.produced != nil {
		b.produced <- struct{}{}
	}
}

// complete appends the batch of p and replies. If fakeBackend.fail is set, it replies with this error, and appends
// nothing.
func (b *fakeBackend) complete(p *wire.Produce) {
	b.mu.Lock()
	reply := wire.ProduceReply{Err: b.fail, Leader: b.hint}
	if b.fail == nil {
		reply = b.append(p)
	}
	b.mu.Unlock()
	p.Buffer.Release()
	p.Done.ProduceDone(p.Slot, reply)
}

func (b *fakeBackend) append(p *wire.Produce) wire.ProduceReply {
	l := b.logs[wire.TopicPartition{Topic: p.Topic, Partition: p.Partition}]
	h, batch, _, err := record.Next(p.Batches)
	if err != nil {
		return wire.ProduceReply{Err: err}
	}
	record.SetBaseOffset(batch, l.end)
	record.SetLeaderEpoch(batch, 3)
	base := l.end
	l.batches = append(l.batches, fakeBatch{len(l.bytes), base, base + wire.Offset(h.Count), h.MaxTimestamp})
	if l.file != nil {
		_, _ = l.file.WriteAt(batch, int64(len(l.bytes)))
	}
	l.bytes = append(l.bytes, batch...)
	l.end += wire.Offset(h.Count)
	l.parking.Passed(l.end)
	return wire.ProduceReply{BaseOffset: base, Leader: wire.NoHint}
}

// readable returns the end of the records that a consumer with that isolation level can read.
func (l *fakeLog) readable(isolation wire.IsolationLevel) wire.Offset {
	if l.open && isolation == wire.ReadCommitted {
		return 0
	}
	return l.end
}

// commit ends the open transaction of a partition.
func (b *fakeBackend) commit(topic wire.TopicID, partition int32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.logs[wire.TopicPartition{Topic: topic, Partition: partition}]
	l.open = false
	l.parking.Passed(l.end)
}

// stored returns the batches of a partition.
func (b *fakeBackend) stored(topic wire.TopicID, partition int32) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.logs[wire.TopicPartition{Topic: topic, Partition: partition}].bytes
}

// forget empties the list of held Produce requests. The test must have completed them.
func (b *fakeBackend) forget() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held = nil
}

// release completes the held Produce requests with the given indexes, in this order.
func (b *fakeBackend) release(order ...int) {
	b.mu.Lock()
	held := slices.Clone(b.held)
	b.mu.Unlock()
	for _, i := range order {
		b.complete(held[i])
	}
}

func (b *fakeBackend) Fetch(f *wire.Fetch) wire.Fetched {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fetches++
	l, ok := b.logs[wire.TopicPartition{Topic: f.Topic, Partition: f.Partition}]
	if !ok {
		return wire.FailedFetch(wire.UnknownTopicOrPartition)
	}
	fetched := wire.Fetched{HighWatermark: l.end, LastStableOffset: l.readable(wire.ReadCommitted), Leader: wire.NoHint}
	if f.FetchOffset < 0 || f.FetchOffset > l.end {
		fetched.Err = wire.OffsetOutOfRange
		return fetched
	}
	at := slices.IndexFunc(l.batches, func(x fakeBatch) bool { return x.end > f.FetchOffset })
	if at < 0 || l.readable(f.Isolation) == 0 {
		return fetched
	}
	from := l.batches[at].position
	n := min(f.MaxBytes, len(l.bytes)-from)
	if f.AtLeastOne {
		first := len(l.bytes)
		if at+1 < len(l.batches) {
			first = l.batches[at+1].position
		}
		n = max(n, first-from)
	}
	omitted := 0
	if b.wholeBatches {
		end := from
		for _, x := range append(l.batches[at+1:], fakeBatch{position: len(l.bytes)}) {
			if x.position <= from+n {
				end = x.position
			}
		}
		n, omitted = end-from, n-(end-from)
	}
	if n == 0 {
		return fetched
	}
	b.lent++
	fetched.Records = wire.Records{
		File: &fakeFile{Reader: bytes.NewReader(l.bytes), file: l.file, release: func() {
			b.mu.Lock()
			b.lent--
			b.mu.Unlock()
		}},
		Position: int64(from), Length: n, Omitted: omitted,
	}
	return fetched
}

func (b *fakeBackend) ParkAt(s *wire.Spot, f *wire.Fetch, offset wire.Offset) bool {
	b.mu.Lock()
	l := b.logs[wire.TopicPartition{Topic: f.Topic, Partition: f.Partition}]
	there := l.readable(f.Isolation) > offset
	if !there {
		l.parking.Enter(s, offset)
	}
	b.parkings++
	b.mu.Unlock()
	if b.parked != nil {
		b.parked <- struct{}{}
	}
	return !there
}

// expectNoFetchParked fails the test if a fetch still waits for a partition.
func (b *fakeBackend) expectNoFetchParked(t testing.TB) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for place, l := range b.logs {
		if n := l.parking.Len(); n > 0 {
			t.Errorf("%d fetches still wait for %v, want 0", n, place)
		}
	}
}

func (b *fakeBackend) ListOffsets(q *wire.ListOffsets) wire.ListedOffset {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.broken {
		panic("a bug")
	}
	l := b.logs[wire.TopicPartition{Topic: q.Topic, Partition: q.Partition}]
	listed := wire.ListedOffset{Offset: wire.NoOffset, Timestamp: -1, LeaderEpoch: 3}
	switch {
	case q.Timestamp == wire.LatestTimestamp:
		listed.Offset = l.end
	case q.Timestamp == wire.EarliestTimestamp, q.Timestamp == wire.EarliestLocalTimestamp:
		listed.Offset = 0
	case q.Timestamp == wire.MaxTimestamp && len(l.batches) > 0:
		newest := slices.MaxFunc(l.batches, func(x, y fakeBatch) int { return cmp.Compare(x.maxTimestamp, y.maxTimestamp) })
		listed.Offset, listed.Timestamp = newest.end-1, newest.maxTimestamp
	case q.Timestamp >= 0:
		for _, x := range l.batches {
			if x.maxTimestamp >= q.Timestamp {
				listed.Offset, listed.Timestamp = x.base, x.maxTimestamp
				break
			}
		}
	}
	return listed
}

func (b *fakeBackend) OffsetForEpoch(q *wire.OffsetForEpoch) wire.OffsetForEpochReply {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.logs[wire.TopicPartition{Topic: q.Topic, Partition: q.Partition}]
	return wire.OffsetForEpochReply{End: wire.EpochEnd{LeaderEpoch: min(q.LeaderEpoch, 3), EndOffset: l.end}}
}

func (b *fakeBackend) DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error) {
	if ctx.Err() != nil {
		return wire.NoOffset, wire.RequestTimedOut
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.logs[wire.TopicPartition{Topic: q.Topic, Partition: q.Partition}]
	b.calls++
	if q.Before == wire.NoOffset {
		return l.end, nil
	}
	if q.Before > l.end {
		return wire.NoOffset, wire.OffsetOutOfRange
	}
	return q.Before, nil
}

func (b *fakeBackend) Producers(context.Context, wire.TopicID, int32) ([]wire.ProducerState, error) {
	return []wire.ProducerState{
		{Producer: 7, Epoch: 1, LastSequence: 41, LastOffset: 99, LastTimestamp: 5, CoordinatorEpoch: -1, CurrentTxnStart: -1},
		{Producer: 8, Epoch: 1, LastSequence: 3, LastOffset: 90, LastTimestamp: 4, CoordinatorEpoch: 5, CurrentTxnStart: 87},
	}, nil
}

func (b *fakeBackend) LogDirs() []wire.LogDir {
	if b.logDirs != nil {
		return b.logDirs
	}
	return []wire.LogDir{
		{Path: "/data/a", TotalBytes: 100, UsableBytes: 50, Partitions: []wire.LogDirPartition{
			{Topic: "one", Partition: 0, Bytes: 10}, {Topic: "two", Partition: 0, Bytes: 20}, {Topic: "one", Partition: 1, Bytes: 30},
		}},
		{Path: "/data/b", Err: wire.KafkaStorageError, TotalBytes: -1, UsableBytes: -1},
	}
}

func (b *fakeBackend) InitProducerID(_ context.Context, q wire.InitProducerID) (wire.ProducerIdentity, error) {
	b.change(func() { b.calls++ })
	if q.Producer != wire.NoProducer {
		return wire.ProducerIdentity{Producer: q.Producer, Epoch: q.Epoch + 1}, nil
	}
	return wire.ProducerIdentity{Producer: 4000, Epoch: 0}, nil
}
