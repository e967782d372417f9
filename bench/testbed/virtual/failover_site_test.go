//go:build synctests

package virtual_test

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// siteRetention is the retention.ms of recentTopic in a site, and the delete.retention.ms of keysTopic.
const siteRetention = 40 * time.Second

// siteTopics has a topic for each way in which records disappear. eventsTopic keeps all, and a client trims ordersTopic.
var siteTopics = []topic{
	{name: eventsTopic, partitions: 2, replicas: -1},
	{name: ordersTopic, partitions: 1, replicas: -1},
	{name: accountsTopic, partitions: 2, replicas: -1},
	{name: recentTopic, partitions: 2, replicas: -1, configs: map[string]string{"retention.ms": fmt.Sprint(siteRetention.Milliseconds())}},
	{name: keysTopic, partitions: 1, replicas: -1, configs: map[string]string{
		"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": fmt.Sprint(siteRetention.Milliseconds()),
	}},
}

// ledger is what the clients expect of a cluster.
type ledger struct {
	acknowledged records                 // includes those that are deleted by now
	written      map[record]time.Time    // timestamps
	trimmed      map[record]bool         // deleted by a client
	saved        map[position]bool       // saved by the operator, before the restart of a mirrored partition
	committed    map[history.Place]int64 // by consumerGroup
	consumed     records                 // by consumerGroup, also before a failover has set it back
	schemas      schemas
}

func newLedger() ledger {
	return ledger{records{}, map[record]time.Time{}, map[record]bool{}, map[position]bool{}, map[history.Place]int64{}, records{}, schemas{}}
}

func (l ledger) clone() ledger {
	return ledger{
		maps.Clone(l.acknowledged), maps.Clone(l.written), maps.Clone(l.trimmed), maps.Clone(l.saved), maps.Clone(l.committed), maps.Clone(l.consumed),
		maps.Clone(l.schemas),
	}
}

// superseded selects the records that compaction may remove at any time.
func (l ledger) superseded() func(position, record) bool {
	latest := l.acknowledged.of(keysTopic).latest()
	return func(at position, r record) bool { return at.Topic == keysTopic && latest[r.key] != at }
}

// kept returns the records that the cluster must still have.
func (l ledger) kept() records {
	return l.acknowledged.without(l.superseded()).without(func(at position, r record) bool {
		expires := at.Topic == recentTopic || r.value == ""
		return l.trimmed[r] || l.saved[at] || expires && time.Since(l.written[r]) >= siteRetention
	})
}

// compare returns an error if the content of a cluster lacks a record, has a foreign one, or has an erased key.
func (l ledger) compare(got records) error {
	if err := l.acknowledged.contain(got); err != nil {
		return fmt.Errorf("the cluster has records that were not written, since in the ledger %w", err)
	}
	superseded := l.superseded()
	for key, at := range got.of(keysTopic).latest() {
		if superseded(at, got[at]) {
			return fmt.Errorf("the key %s has its outdated value from offset %d", key, at.offset)
		}
	}
	return got.contain(l.kept())
}

// site is one cluster of a pair. Its clients work only when the test tells them to, so the ledger is exact.
type site struct {
	*scenario
	ledger
}

func (s *site) String() string { return "site " + strings.Split(s.members[0].Host, ".")[2] }

func (s *site) readAll() records { return s.read(s.members, siteTopics...) }

func (s *site) logs() map[history.Place]span {
	c := s.load.newClient()
	defer c.Close()
	return s.spans(c, append([]topic{{name: wire.SchemasTopic, partitions: 1}}, siteTopics...)...)
}

func (s *site) check(when string) {
	s.T.Helper()
	s.expect(fmt.Sprint(s, " ", when), s.compare(s.readAll()))
	s.expect(fmt.Sprint("the schemas of ", s, " ", when), s.compareSchemas(s.members, s.schemas))
}

func (s *site) turnOff() (turnOn func()) {
	mends := s.takeAllDown(s.members)
	return func() {
		s.mendAll(mends, time.Second)
		s.awaitHealthy()
	}
}

// live lets the clients work, and sometimes lets records expire before or afterwards.
func (s *site) live() {
	for range 1 + s.rng.IntN(3) {
		if s.oneIn(4) {
			s.note("the retention passes")
			time.Sleep(siteRetention + 5*time.Second)
		} else {
			s.work()
		}
	}
}

// work writes to some partitions, lets the group go on, and sometimes trims what the group has read.
func (s *site) work() {
	c := s.load.newClient()
	defer c.Close()
	for _, t := range siteTopics {
		if t.name != accountsTopic {
			s.enter(s.produce(c, t))
		}
	}
	for range s.rng.IntN(3) {
		s.beginTransaction("quick")(!s.oneIn(3))
	}
	maps.Copy(s.schemas, s.addSchemas(s.members))
	logs := s.spans(c, siteTopics...)
	s.consume(logs)
	if s.oneIn(2) {
		s.trim(history.Place{Topic: ordersTopic})
	}
	s.note("%s has %v, and its group %v", s, logs, s.committed)
}

// produce writes no records, a few, or some segments to each partition of a topic. All values differ.
func (s *site) produce(c *kgo.Client, t topic) (sent []*kgo.Record) {
	defer context.AfterFunc(within(s.Patience), c.Close)() // an idempotent producer ignores the end of a context
	for partition := range t.partitions {
		for range pick(s.rng, 0, 0, 1, 3, 10, 40) {
			r := &kgo.Record{Topic: t.name, Partition: partition, Key: fmt.Append(nil, "key-", s.rng.IntN(12))}
			if t.name != keysTopic || !s.oneIn(4) {
				r.Value = fmt.Appendf(nil, "%s %s %-150x", s, clock(), s.rng.Uint64())
			}
			sent = append(sent, r)
		}
	}
	s.Must("write to "+t.name, func(ctx context.Context) error { return c.ProduceSync(ctx, sent...).FirstErr() })
	return sent
}

// enter adds acknowledged records to the ledger.
func (s *site) enter(sent []*kgo.Record) {
	for _, r := range sent {
		at := position{placeOf(r), r.Offset}
		if _, taken := s.acknowledged[at]; taken {
			s.expect("a new record", fmt.Errorf("%s gives it offset %d of %s, which another record had", s, at.offset, at.Place))
		}
		s.acknowledged.add(r)
		if _, ok := s.written[s.acknowledged[at]]; !ok { // the tombstones of a key are equal, and count as the oldest
			s.written[s.acknowledged[at]] = r.Timestamp
		}
	}
}

// beginTransaction writes to accountsTopic. An abort may fail, since the site may be off by then.
func (s *site) beginTransaction(id string) (end func(commit bool)) {
	c := s.load.newClient(kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute))
	s.CloseAtEnd(closer(c.Close))
	s.Await("begin a transaction", func(context.Context) error { return c.BeginTransaction() })
	sent := s.produce(c, topic{name: accountsTopic, partitions: 2})
	return func(commit bool) {
		defer c.Close()
		if !commit {
			s.load.report(id, c.EndTransaction(within(3*time.Second), kgo.TryAbort))
			return
		}
		s.Must("commit a transaction", func(ctx context.Context) error { return c.EndTransaction(ctx, kgo.TryCommit) })
		s.enter(sent)
		time.Sleep(500 * time.Millisecond) // the markers follow the answer
	}
}

type closer func()

func (c closer) Close() error {
	c()
	return nil
}

// consume lets the group read none, some or all of the remaining records of each partition.
func (s *site) consume(logs map[history.Place]span) {
	var commits []client.GroupOffset
	for _, t := range siteTopics {
		for _, place := range t.places() {
			from, end := max(s.committed[place], logs[place].start), logs[place].end
			if !s.oneIn(3) {
				s.committed[place] = pick(s.rng, (from+end)/2, end)
				commits = append(commits, client.GroupOffset{Topic: t.name, Partition: place.Partition, Offset: wire.Offset(s.committed[place])})
			}
		}
	}
	maps.Copy(s.consumed, s.acknowledged.without(func(at position, _ record) bool { return at.offset >= s.committed[at.Place] }))
	s.Await("commit offsets", func(ctx context.Context) error { return s.admin.CommitOffsets(ctx, consumerGroup, commits...) })
}

func (s *site) trim(place history.Place) {
	s.Await("trim "+place.String(), func(ctx context.Context) error {
		_, err := s.admin.DeleteRecords(ctx, place.Topic, place.Partition, wire.Offset(s.committed[place]))
		return err
	})
	for at, r := range s.acknowledged {
		if at.Place == place && at.offset < s.committed[place] {
			s.trimmed[r] = true
		}
	}
}

// takeOverGroups checks that the group skips no record when it moves to this site, and continues at the site's offsets. Without a
// valid offset, a consumer begins at the end of the log. The site must have an offset wherever the ledger known has one.
func (s *site) takeOverGroups(known ledger) {
	s.T.Helper()
	before := s.logs()
	offsets, after := s.offsets(s.admin, consumerGroup), s.logs()
	for place, unread := range s.committed {
		offset, has := offsets[place]
		_, wanted := known.committed[place]
		valid := span{before[place].start, after[place].end + 1}
		for at, r := range s.kept() {
			if at.Place == place && at.offset >= unread && s.consumed[at] != r {
				valid.end = min(valid.end, at.offset+1)
			}
		}
		if unread < after[place].start { // the group had missed records in the other site, too
			valid.start = 0
		}
		if has && !valid.has(offset) || wanted && !has {
			s.expect("the group", fmt.Errorf("it has read %s up to offset %d, but %s has the log %v and the offsets %v", place, unread, s, after[place], offsets))
		}
	}
	s.committed = offsets
}
