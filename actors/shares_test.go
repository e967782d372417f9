package actors

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// sharer is a member of a share group that reads the first partition of a topic.
type sharer struct {
	t *testing.T
	// broker returns the broker with the given id, or any running broker if that one is down or the id is NoBroker.
	broker func(wire.BrokerID) *testBroker
	key    wire.ShareKey
	member wire.MemberID
	epoch  int32
}

// always returns a function for joinShare. For every id, this function returns *c, the only broker of a cluster.
func always(c **testBroker) func(wire.BrokerID) *testBroker {
	return func(wire.BrokerID) *testBroker { return *c }
}

// joinShare joins a share group that reads the topic "jobs". It returns once the member has the partition.
func joinShare(t *testing.T, group wire.GroupID, member wire.MemberID, broker func(wire.BrokerID) *testBroker) *sharer {
	t.Helper()
	described, ok := broker(wire.NoBroker).View().Topic("jobs")
	if !ok {
		t.Fatal("the topic jobs is unknown")
	}
	s := &sharer{t: t, broker: broker, member: member, key: wire.ShareKey{Group: group, TopicPartition: wire.TopicPartition{Topic: described.ID}}}
	for assigned := false; !assigned; time.Sleep(time.Second) { // virtual time
		coordinator, err := broker(wire.NoBroker).FindCoordinator(t.Context(), group)
		var reply wire.GroupReply
		if err == nil {
			reply, err = broker(coordinator).AskGroup(t.Context(), &wire.ShareHeartbeat{
				Group: group, Member: member, MemberEpoch: s.epoch, Subscribed: s.epoch == wire.MemberJoins, Topics: []string{"jobs"},
			})
		}
		if err == nil {
			err = reply.Failure()
		}
		switch {
		case err == nil:
			beat := reply.(*wire.ShareHeartbeatReply)
			s.epoch, assigned = beat.MemberEpoch, beat.Assigned && len(beat.Assignment) > 0
		case !wire.Code(err).Retriable():
			t.Fatalf("heartbeat of %s: %v, want no error", member, err)
		}
	}
	return s
}

// leader returns the broker that leads the partition.
func (s *sharer) leader() *testBroker {
	state, _ := s.broker(wire.NoBroker).View().Partition(s.key.Topic, s.key.Partition)
	return s.broker(state.Leader)
}

// take fetches at most the given number of records, and waits up to a minute for the first of them. It returns the
// offsets with their delivery counts.
func (s *sharer) take(records int) map[wire.Offset]int16 {
	s.t.Helper()
	waiter := wire.NewWaiter()
	defer waiter.Leave()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	taken := make(map[wire.Offset]int16)
	for {
		fetched := s.leader().ShareFetch(ctx, &wire.ShareFetch{
			ShareKey: s.key, Member: s.member, Records: records, Exact: true, MaxBytes: 1 << 20, Await: waiter.Spot("partition"),
		})
		fetched.Records.Release()
		for _, a := range fetched.Acquired {
			for o := a.First; o <= a.Last; o++ {
				taken[o] = a.Deliveries
			}
		}
		switch {
		case len(taken) > 0:
			return taken
		case fetched.Err != nil && !wire.Code(fetched.Err).Retriable():
			s.t.Fatalf("fetch of %s: %v, want no error", s.member, fetched.Err)
		case fetched.Err != nil:
			time.Sleep(100 * time.Millisecond) // virtual time
			continue
		}
		select {
		case <-waiter.C():
		case <-ctx.Done():
			return taken
		}
	}
}

func (s *sharer) acknowledge(t wire.AcknowledgeType, first, last wire.Offset) error {
	return s.leader().ShareAcknowledge(&wire.ShareAcknowledge{
		ShareKey: s.key, Member: s.member, List: []wire.AcknowledgedRecords{{First: first, Last: last, Types: []wire.AcknowledgeType{t}}},
	})(s.t.Context())
}

func (s *sharer) mustAcknowledge(t wire.AcknowledgeType, first, last wire.Offset) {
	s.t.Helper()
	if err := s.acknowledge(t, first, last); err != nil {
		s.t.Fatalf("acknowledgement of type %d for the records from %d to %d = %v, want no error", t, first, last, err)
	}
}

// wantTaken checks the records that a member has got, from first to last.
func wantTaken(t *testing.T, what string, got map[wire.Offset]int16, deliveries int16, first, last wire.Offset) {
	t.Helper()
	good := len(got) == int(last-first)+1
	for o := first; o <= last; o++ {
		good = good && got[o] == deliveries
	}
	if !good {
		t.Errorf("%s = %v (offset: deliveries), want the records from %d to %d with %d deliveries", what, got, first, last, deliveries)
	}
}

// fromStart makes a share group begin at the start of each partition.
func (c *testBroker) fromStart(group string) {
	c.t.Helper()
	c.configureGroup(group, "share.auto.offset.reset", "earliest")
}

func (c *testBroker) configureGroup(group, key, value string) {
	c.t.Helper()
	for _, err := range c.AlterConfigs(c.t.Context(), []wire.AlterConfigs{{
		Resource: wire.ConfigResource{Type: wire.ConfigGroup, Name: group}, Changes: []wire.ConfigChange{{Name: key, Value: &value}},
	}}, false) {
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestShareGroupKeepsItsProgressWhenTheBrokerCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		broker := always(&c)
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(10, wire.NoProducer, 0))
		a := joinShare(t, "workers", "a", broker)
		wantTaken(t, "records of the first member", a.take(10), 1, 0, 9)
		a.mustAcknowledge(wire.AcknowledgeAccept, 0, 3)
		a.mustAcknowledge(wire.AcknowledgeRelease, 4, 5)
		b := joinShare(t, "workers", "b", broker)
		wantTaken(t, "records after a release", b.take(10), 2, 4, 5)
		b.mustAcknowledge(wire.AcknowledgeAccept, 4, 5)
		if err := b.acknowledge(wire.AcknowledgeAccept, 6, 6); !errors.Is(err, wire.InvalidRecordState) {
			t.Errorf("acknowledgement of another member's record: %v, want INVALID_RECORD_STATE", err)
		}
		disk = disk.Crash(rand.New(rand.NewPCG(1, 2)))
		c.end()
		c = start(t, disk)
		defer c.end()
		wantTaken(t, "records after the restart", b.take(10), 2, 6, 9)
	})
}

func TestShareFetchWaitsForFurtherRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		broker := always(&c)
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		a, b := joinShare(t, "workers", "a", broker), joinShare(t, "workers", "b", broker)
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		wantTaken(t, "new records", a.take(1), 1, 0, 0)
		for i, step := range []struct {
			what string
			do   func()
		}{
			{"released records", func() { a.mustAcknowledge(wire.AcknowledgeRelease, 0, 0) }},
			{"records of a session that has ended", func() {
				_ = c.ShareAcknowledge(&wire.ShareAcknowledge{ShareKey: b.key, Member: b.member, Release: true})(t.Context())
			}},
			{"records whose lock has expired", func() {}},
		} {
			to := []*sharer{b, a, b}[i]
			got := make(chan map[wire.Offset]int16, 1)
			began := time.Now()
			go func() { got <- to.take(1) }()
			synctest.Wait()
			step.do()
			wantTaken(t, step.what, <-got, int16(i+2), 0, 0)
			if took := time.Since(began); i < 2 && took > time.Second || took > 31*time.Second {
				t.Errorf("%s came after %v, want them at once, or when the lock has expired", step.what, took)
			}
		}
	})
}

// The leader stores the delivery count of a record before a member gets the record. So this count grows with each
// delivery, even if the share coordinator panics, and every broker fails in turn.
func TestShareGroupLosesNothingWhenBrokersFail(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		created := cl.any().CreateTopics(t.Context(), []wire.NewTopic{{Name: "jobs", Partitions: 1, ReplicationFactor: 3}}, false)
		if created[0].Err != nil {
			t.Fatal(created[0].Err)
		}
		cl.awaitTopic("jobs")
		cl.awaitVoters(1, 2, 3)
		cl.any().fromStart("workers")
		const records = 60
		done := make(chan wire.ProduceReply, 1)
		cl.any().Forwarder().Produce(&wire.Produce{
			Topic: created[0].ID, Acks: wire.AcksAll, Batches: recordsOf(records, wire.NoProducer, 0), Done: produceDone(done), Deadline: time.Now().Add(time.Minute),
		})
		if reply := <-done; reply.Err != nil {
			t.Fatal(reply.Err)
		}
		member := joinShare(t, "workers", "a", cl.memberOrAny)
		last, accepted := make(map[wire.Offset]int16), make(map[wire.Offset]bool)
		for round := 0; len(accepted) < records; round++ {
			if round == 100 {
				t.Fatalf("records accepted after %d rounds = %d, want %d", round, len(accepted), records)
			}
			taken := member.take(10)
			if round%3 == 1 { // the partition leader or the share coordinator may fail before the acknowledgement
				down := wire.BrokerID(1 + round/3%3)
				cl.kill(down)
				time.Sleep(5 * time.Second) // virtual time
				cl.start(down)
				cl.awaitReady()
				cl.awaitVoters(1, 2, 3)
			}
			if round == 0 && cl.killShareCoordinators() == 0 {
				t.Fatal("share coordinators that could be killed after the first delivery = 0, want at least 1")
			}
			for offset, deliveries := range taken {
				if accepted[offset] || deliveries <= last[offset] {
					t.Fatalf("the member got a record with delivery count %d; offset = %d, accepted before = %t, previous delivery count = %d; want a higher count, and no accepted record",
						deliveries, offset, accepted[offset], last[offset])
				}
				last[offset] = deliveries
				if member.acknowledge(wire.AcknowledgeAccept, offset, offset) == nil {
					accepted[offset] = true
				}
			}
		}
	})
}

// killShareCoordinators makes the share coordinators of all brokers panic, and returns their number.
func (cl *cluster) killShareCoordinators() (killed int) {
	for _, m := range cl.members {
		for partition := range m.shares.Shards().All() {
			if m.Kill("shares/"+strconv.Itoa(partition), "panic") == nil {
				killed++
			}
		}
	}
	return killed
}

func TestShareProgressCountsRecordsByState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(10, wire.NoProducer, 0))
		a := joinShare(t, "workers", "a", always(&c))
		wantTaken(t, "records of the member", a.take(10), 1, 0, 9)
		a.mustAcknowledge(wire.AcknowledgeAccept, 0, 2)
		a.mustAcknowledge(wire.AcknowledgeRelease, 3, 4)
		a.mustAcknowledge(wire.AcknowledgeReject, 6, 6)
		time.Sleep(10 * time.Second) // virtual time
		all, err := c.Forwarder().ShareProgress(t.Context(), "workers")
		if err != nil || len(all) != 1 {
			t.Fatalf("progress = %+v, %v, want one partition", all, err)
		}
		got := all[0]
		if got.Oldest < 10*time.Second || got.Oldest > time.Minute {
			t.Errorf("age of the oldest record = %v, want about 10 s", got.Oldest)
		}
		got.Oldest = 0
		if want := (wire.SharedPartition{Topic: "jobs", StartOffset: 3, EndOffset: 10, Lag: 6, InFlight: 4, Again: 2, Dead: 1}); got != want {
			t.Errorf("progress = %+v, want %+v", got, want)
		}
		totals := wire.ShareTotals{Lag: 6, InFlight: 4, Waiting: 2, Again: 2, Dead: 1}
		if groups := c.Observe(t.Context()).Groups; len(groups) != 1 || groups[0].Share == nil || groups[0].Lag != 6 || groups[0].LagTime < 10*time.Second {
			t.Errorf("groups for the console = %+v, want a share group with its lag", groups)
		} else if shown := *groups[0].Share; shown.Oldest != groups[0].LagTime || shown.InFlight != totals.InFlight || shown.Again != totals.Again || shown.Dead != totals.Dead {
			t.Errorf("figures for the console = %+v, want %+v", shown, totals)
		}
		if groups := c.Figures(t.Context()).Groups; len(groups) != 1 || len(groups[0].Shared) != 1 || groups[0].Shared[0].InFlight != 4 {
			t.Errorf("groups for the metrics = %+v, want a share group with 4 records in flight", groups)
		}
		if _, err := c.Forwarder().ShareProgress(t.Context(), "others"); !errors.Is(err, wire.GroupIDNotFound) {
			t.Errorf("progress of a group that does not exist: %v, want GROUP_ID_NOT_FOUND", err)
		}
	})
}

func TestPauseBetweenDeliveriesGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		c.configureGroup("workers", "share.delivery.pause.ms", "10000")
		c.configureGroup("workers", "share.delivery.max.pause.ms", "15000")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		a := joinShare(t, "workers", "a", always(&c))
		wantTaken(t, "new record", a.take(1), 1, 0, 0)
		for i, want := range []time.Duration{10 * time.Second, 15 * time.Second, 15 * time.Second} {
			a.mustAcknowledge(wire.AcknowledgeRelease, 0, 0)
			began := time.Now()
			wantTaken(t, "record after a pause", a.take(1), int16(i+2), 0, 0)
			if took := time.Since(began); took < want || took > want+time.Second {
				t.Errorf("pause before delivery %d = %v, want %v", i+2, took, want)
			}
		}
	})
}

// recordsDue returns a compressed batch with a record for each time. The time is in the record's header "due". For a nil time, the
// record has no header.
func recordsDue(times ...[]byte) []byte {
	var b record.Builder
	b.Reset(record.Snappy, 0, false) // not zstd: its pooled encoders have channels, which belong to one synctest bubble
	for _, due := range times {
		var headers []record.RecordHeader
		if due != nil {
			headers = []record.RecordHeader{{Key: "due", Value: due}}
		}
		b.Append(time.Now().UnixMilli(), nil, []byte("job"), headers)
	}
	return b.Finish(-1, -1, -1)
}

func TestRecordWaitsForTheTimeInItsHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		c.configureGroup("workers", "share.delivery.time.header", "due")
		began := time.Now()
		soon := strconv.AppendInt(nil, began.Add(50*time.Second).UnixMilli(), 10)
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsDue(nil, nil, soon, soon, nil, []byte("tomorrow"), nil, nil, nil, soon))
		a := joinShare(t, "workers", "a", always(&c))
		first := a.take(100)
		if _, early := first[2]; early || len(first) != 7 {
			t.Errorf("first records = %v, want the 7 records that are not delayed", first)
		}
		for offset := range first {
			a.mustAcknowledge(wire.AcknowledgeAccept, offset, offset)
		}
		later := a.take(100)
		if took := time.Since(began); len(later) != 3 || took < 50*time.Second || took > 51*time.Second {
			t.Errorf("delayed records = %v after %v, want 3 records after 50 s", later, took)
		}
		for offset := range later {
			a.mustAcknowledge(wire.AcknowledgeAccept, offset, offset)
		}
		began = time.Now()
		c.produce(&r, 2, topic, wire.AcksAll, recordsDue(strconv.AppendInt(nil, began.Add(20*time.Second).UnixMilli(), 10)))
		wantTaken(t, "delayed record in a batch of its own", a.take(1), 1, 10, 10)
		if took := time.Since(began); took < 20*time.Second || took > 21*time.Second {
			t.Errorf("a delayed record in a batch of its own came after %v, want 20 s", took)
		}
	})
}

// The stored state of the group has only the later record. The window that the leader opens from this state reaches beyond
// the delayed records, although the leader has not read their headers yet.
func TestRecordStillWaitsAfterStateIsReadAgain(t *testing.T) {
	slow.Test(t)
	for _, cause := range []string{"restart", "idle group"} {
		t.Run(cause, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := crashfs.New()
				c := start(t, disk)
				defer func() { c.end() }()
				topic := c.topic("jobs", 1)
				c.fromStart("workers")
				c.configureGroup("workers", "share.delivery.time.header", "due")
				due := time.Now().Add(2 * time.Hour)
				var r replies
				for slot, header := range [][]byte{strconv.AppendInt(nil, due.UnixMilli(), 10), nil} {
					c.produce(&r, slot, topic, wire.AcksAll, recordsDue(header))
					c.produce(&r, slot, topic, wire.AcksAll, recordsDue(header))
				}
				a := joinShare(t, "workers", "a", always(&c))
				wantTaken(t, "records that are not delayed", a.take(10), 1, 2, 3)
				a.mustAcknowledge(wire.AcknowledgeAccept, 2, 3)
				if cause == "restart" {
					c.end()
					c = start(t, disk)
				} else {
					time.Sleep(time.Hour) // virtual time; the leader removes the window
				}
				if early := a.take(1); len(early) > 0 {
					t.Fatalf("records %v before they are due = %v, want none", time.Until(due), early)
				}
				time.Sleep(time.Until(due)) // virtual time
				wantTaken(t, "records that are due", a.take(10), 1, 0, 1)
			})
		})
	}
}

func TestShareGroupReadsOldRecordsAfterReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(10, wire.NoProducer, 0))
		a := joinShare(t, "workers", "a", always(&c))
		wantTaken(t, "records of the member", a.take(10), 1, 0, 9)
		a.mustAcknowledge(wire.AcknowledgeAccept, 0, 9)
		if _, err := c.AskGroup(t.Context(), &wire.ShareHeartbeat{Group: "workers", Member: "a", MemberEpoch: wire.MemberLeaves}); err != nil {
			t.Fatal(err)
		}
		reply, err := c.AskGroup(t.Context(), &wire.AlterShareOffsets{Group: "workers", Offsets: []wire.ShareOffset{{Topic: "jobs", StartOffset: 4}}})
		if err != nil || reply.Failure() != nil {
			t.Fatalf("reset = %+v, %v, want no error", reply, err)
		}
		b := joinShare(t, "workers", "b", always(&c))
		wantTaken(t, "records after the reset", b.take(10), 1, 4, 9)
	})
}
