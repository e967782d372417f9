package group

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestManyOffsetsAreDeletedInSeveralBatches(t *testing.T) {
	view := clusterOf(map[string]int{"wide": maxTurnRecords + 10})
	fill := func() *Group {
		g := New("g", newHarness(t).config)
		id, _ := view.Topic("wide")
		for p := range id.Partitions {
			r := newOffsetRecord("g", "wide", p, offsetValue{offset: 1, expiresAt: -1, committedAt: 1_700_000_000_000, topic: id.ID})
			if err := g.Replay(r); err != nil {
				t.Fatal(err)
			}
		}
		return g
	}
	now := time.UnixMilli(1_700_000_000_000)
	t.Run("deleted", func(t *testing.T) {
		g := fill()
		g.Loaded(view, now)
		e := g.Handle(&wire.DeleteGroup{Group: "g"}, 1, view, now)
		if len(e.Records) != maxTurnRecords || e.Gone {
			t.Fatalf("first batch: %d records, group is completely deleted = %v; want %d, false", len(e.Records), e.Gone, maxTurnRecords)
		}
		wantError(t, e.Answers[0].Reply.Failure(), wire.CoordinatorNotAvailable)
		e = g.Handle(&wire.DeleteGroup{Group: "g"}, 2, view, now)
		wantError(t, e.Answers[0].Reply.Failure(), wire.None)
		if len(e.Records) != 10 || !e.Gone {
			t.Errorf("second batch: %d records, group is completely deleted = %v; want 10, true", len(e.Records), e.Gone)
		}
	})
	t.Run("expired", func(t *testing.T) {
		g := fill()
		e := g.Loaded(view, now)
		e = g.Tick(view, e.Deadline)
		if len(e.Records) != maxTurnRecords || e.Gone {
			t.Fatalf("first batch: %d records, group is completely deleted = %v; want %d, false", len(e.Records), e.Gone, maxTurnRecords)
		}
		if e = g.Tick(view, e.Deadline); len(e.Records) != 10 || !e.Gone {
			t.Errorf("second batch: %d records, group is completely deleted = %v; want 10, true", len(e.Records), e.Gone)
		}
	})
}

func TestDeleteOffsetsReportsErrorPerPartition(t *testing.T) {
	deleting := func(topics ...wire.NamedPartitions) *wire.DeleteOffsets {
		return &wire.DeleteOffsets{Group: "g", Topics: topics}
	}
	h := newHarness(t)
	wantError(t, ask[*wire.CommittedOffsets](h, deleting()).Err, wire.GroupIDNotFound)
	members := h.formGroup(1)
	q := &wire.CommitOffsets{Group: "g", Member: members[0], Generation: 1, Offsets: []wire.OffsetCommit{
		{Topic: "orders", Offset: 7}, {Topic: "payments", Offset: 7}, {Topic: "payments", Partition: 1, Offset: 7},
	}}
	h.wantCommitted(q, wire.None, wire.None, wire.None)
	reply := ask[*wire.CommittedOffsets](h, deleting(
		wire.NamedPartitions{Topic: "orders", Partitions: []int32{0, 6}}, // a member subscribes to this topic
		wire.NamedPartitions{Topic: "payments", Partitions: []int32{0, 2, 3}},
		wire.NamedPartitions{Topic: "nothing", Partitions: []int32{0}},
	))
	wantError(t, reply.Err, wire.None)
	for i, want := range []wire.ErrorCode{
		wire.GroupSubscribedToTopic, wire.UnknownTopicOrPartition, wire.None, wire.None, wire.UnknownTopicOrPartition, wire.UnknownTopicOrPartition,
	} {
		wantError(t, reply.Errs[i], want)
	}
	all := ask[*wire.FetchedOffsets](h, &wire.FetchOffsets{Group: "g", All: true})
	if len(all.Offsets) != 2 || all.Offsets[0].Topic != "orders" || all.Offsets[1].Partition != 1 {
		t.Errorf("remaining offsets = %+v, want orders-0 and payments-1", all.Offsets)
	}
}

func TestDeleteOffsetsRejectsGroupWithUnreadableSubscriptions(t *testing.T) {
	for name, c := range map[string]struct {
		kind string
		want wire.ErrorCode
	}{"group of consumers": {"consumer", wire.GroupSubscribedToTopic}, "group of another type": {"connect", wire.NonEmptyGroup}} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			join := joinRequest("")
			join.ProtocolType = c.kind
			join.Protocols[0].Metadata = []byte("?")
			call := h.call(join)
			h.advance(3 * time.Second)
			ask[*wire.SyncedGroup](h, syncRequest(replyTo[*wire.JoinedGroup](h, call).Member, 1))
			reply := ask[*wire.CommittedOffsets](h, &wire.DeleteOffsets{Group: "g", Topics: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{0}}}})
			wantError(t, reply.Errs[0], c.want)
		})
	}
}

func TestRecreatedTopicDoesNotInheritOffsets(t *testing.T) {
	h := newHarness(t)
	h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 7}, wire.OffsetCommit{Topic: "orders", Partition: 5, Offset: 8}), wire.None, wire.None)
	again := h.view.topics["orders"]
	again.ID = topicID("another")
	h.view.topics["orders"] = again
	if got := h.committed(0); got != wire.NoOffset {
		t.Errorf("offset of the recreated topic = %d, want none", got)
	}
	h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 1}), wire.None)
	if a, b := h.committed(0), h.committed(5); a != 1 || b != wire.NoOffset {
		t.Errorf("after a commit for partition 0 of the recreated topic: offsets of partitions 0 and 5 = %d and %d, want 1 and none", a, b)
	}
}

func TestOffsetsOfDeletedTopicAreDeleted(t *testing.T) {
	h := newHarness(t)
	h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 7}, wire.OffsetCommit{Topic: "payments", Offset: 7}), wire.None, wire.None)
	h.failover() // a coordinator that has loaded the offsets handles the deletion
	h.view = clusterOf(map[string]int{"payments": 3})
	h.apply(h.g.TopicsChanged(h.view, h.now))
	if all := ask[*wire.FetchedOffsets](h, &wire.FetchOffsets{Group: "g", All: true}); len(all.Offsets) != 1 || all.Offsets[0].Topic != "payments" {
		t.Errorf("remaining offsets = %+v, want only those of payments", all.Offsets)
	}
}

func TestGroupOutlivesItsLastOffsetUntilNextCheck(t *testing.T) {
	deleteOffset := &wire.DeleteOffsets{Group: "g", Topics: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{0}}}}
	losses := map[string]func(*harness){
		"deleted offset": func(h *harness) { ask[*wire.CommittedOffsets](h, deleteOffset) },
		"deleted topic": func(h *harness) {
			h.view = clusterOf(map[string]int{"payments": 3})
			h.apply(h.g.TopicsChanged(h.view, h.now))
		},
	}
	ends := map[string]func(*harness){
		"deletion": func(h *harness) {
			wantError(h.t, ask[*wire.DeletedGroup](h, &wire.DeleteGroup{Group: "g"}).Err, wire.None)
		},
		"check": func(h *harness) { h.advance(h.config.OffsetsCheckInterval) },
	}
	for loss, lose := range losses {
		for name, end := range ends {
			t.Run(loss+"/"+name, func(t *testing.T) {
				h := newHarness(t)
				h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 7}), wire.None)
				lose(h)
				if d := ask[*wire.GroupDescription](h, &wire.DescribeGroup{Group: "g"}); d.Err != nil || d.State != wire.GroupEmpty {
					t.Errorf("group without its last offset = %+v, want an empty group", d)
				}
				wantError(t, ask[*wire.CommittedOffsets](h, deleteOffset).Err, wire.None)
				end(h)
				if !h.gone || !h.replayed().gone() {
					t.Errorf("group is gone = %t, after replay = %t; want true, true", h.gone, h.replayed().gone())
				}
			})
		}
	}
}

func TestOlderMetadataImageDoesNotDeleteOffsets(t *testing.T) {
	// The previous coordinator may have had a newer metadata image. An older image without the topic must not delete an
	// acknowledged offset.
	h := newHarness(t)
	h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 7}), wire.None)
	newer := h.view
	h.view = clusterOf(map[string]int{"payments": 3})
	h.failover()
	h.apply(h.g.TopicsChanged(h.view, h.now))
	h.view = newer
	h.apply(h.g.TopicsChanged(h.view, h.now))
	if got := h.committed(0); got != 7 {
		t.Errorf("committed offset = %d, want 7", got)
	}
}

// The metadata image of a new coordinator may be too old to have a topic whose offsets the coordinator has loaded. When
// an offset of another topic expires, the coordinator must keep the offsets of the topic that the image does not have.
func TestExpiryKeepsOffsetsOfTopicNewerThanMetadataImage(t *testing.T) {
	h := newHarness(t)
	day := 24 * time.Hour
	h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "payments", Offset: 3}), wire.None)
	h.advance(7*day - time.Hour)
	h.wantCommitted(commitRequest(wire.OffsetCommit{Topic: "orders", Offset: 7}), wire.None)
	newer := h.view
	h.view = clusterOf(map[string]int{"payments": 3})
	h.failover()
	h.advance(2 * time.Hour)
	h.view = newer
	h.apply(h.g.TopicsChanged(h.view, h.now))
	if got := h.committed(0); got != 7 {
		t.Errorf("committed offset of the newer topic = %d, want 7", got)
	}
}

func TestDeleteOffsetsRejectsSubscribedTopics(t *testing.T) {
	h := newConsumerHarness(t, map[string]int{"t": 1, "p": 1, "u": 1})
	m := h.client("m", "t")
	m.pattern = "p"
	m.join()
	for topic, want := range map[string]wire.ErrorCode{"t": wire.GroupSubscribedToTopic, "p": wire.GroupSubscribedToTopic, "u": wire.None} {
		reply := h.ask(&wire.DeleteOffsets{Group: "g", Topics: []wire.NamedPartitions{{Topic: topic, Partitions: []int32{0}}}}).(*wire.CommittedOffsets)
		if wire.Code(reply.Errs[0]) != want {
			t.Errorf("deletion of an offset of topic %s: error %v, want %s", topic, reply.Errs[0], want.Name())
		}
	}
}

// Old clients send a retention time with each commit, and Kafka's record for such an offset has no topic id.
func TestOffsetWithRetentionTimeEndsWithItsTopic(t *testing.T) {
	h := newHarness(t)
	h.wantCommitted(commitRequest(
		wire.OffsetCommit{Topic: "orders", Offset: 7, ExpiresAfter: time.Hour},
		wire.OffsetCommit{Topic: "payments", Offset: 7, ExpiresAfter: time.Hour},
	), wire.None, wire.None)
	h.failover()
	again := h.view.topics["orders"]
	again.ID = topicID("another")
	h.view = clusterOf(map[string]int{})
	h.view.topics["orders"] = again
	if got := h.committed(0); got != wire.NoOffset {
		t.Errorf("offset of the recreated topic = %d, want none", got)
	}
	h.apply(h.g.TopicsChanged(h.view, h.now))
	if all := ask[*wire.FetchedOffsets](h, &wire.FetchOffsets{Group: "g", All: true}); len(all.Offsets) != 0 {
		t.Errorf("offsets after both topics were deleted = %+v, want none", all.Offsets)
	}
}
