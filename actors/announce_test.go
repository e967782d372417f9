package actors

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// countReplication waits until the replicas are idle, and then begins to count their messages.
func (cl *cluster) countReplication() *atomic.Int64 {
	time.Sleep(time.Second)
	var count atomic.Int64
	cl.net.lose(func(_ wire.BrokerID, message any) bool {
		switch message.(type) {
		case *wire.Append, *wire.Appended, *wire.Probe, *wire.Position:
			count.Add(1)
		}
		return false
	})
	return &count
}

// commitOne produces a record, and returns once it is acknowledged.
func (cl *cluster) commitOne(topic wire.TopicID) {
	cl.t.Helper()
	var r replies
	cl.leader(topic, 0).produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
	if reply := r.one(cl.t, 1); reply.Err != nil {
		cl.t.Fatal(reply.Err)
	}
}

func (cl *cluster) expectHighWatermarks(topic wire.TopicID, want wire.Offset) {
	cl.t.Helper()
	for id, b := range cl.members {
		if got := b.partitions.Find(topic, 0).Log().CheckpointedHighWatermark(); got != want {
			cl.t.Errorf("high watermark of broker %d = %d, want %d", id, got, want)
		}
	}
}

func TestSteadyRecordsCostTwoMessagesForEachFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.smallTopic(3)
		messages := cl.countReplication()
		const records = 20
		for range records {
			cl.commitOne(topic)
			time.Sleep(75 * time.Millisecond)
		}
		if got := messages.Swap(0); got != 4*records {
			t.Errorf("messages for %d records = %d, want %d", records, got, 4*records)
		}
		time.Sleep(200 * time.Millisecond)
		cl.expectHighWatermarks(topic, records)
		time.Sleep(5 * time.Second)
		if got := messages.Load(); got != 2 {
			t.Errorf("messages after the last record = %d, want one for each follower", got)
		}
	})
}

func TestFollowersThatServeConsumersLearnHighWatermarkSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, topic, _ := inRacks(t)
		defer cl.end()
		time.Sleep(time.Second)
		cl.commitOne(topic)
		time.Sleep(6 * time.Millisecond)
		cl.expectHighWatermarks(topic, 1)
	})
}

func TestNewLogStartShortensWaitOfAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.smallTopic(3)
		time.Sleep(time.Second)
		cl.commitOne(topic)
		if _, err := cl.leader(topic, 0).partitions.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 1}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(6 * time.Millisecond)
		cl.expectHighWatermarks(topic, 1)
	})
}

func TestLatestOffsetDoesNotGoBackIfLeaderDiesBeforeAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		topic := cl.smallTopic(3)
		time.Sleep(time.Second)
		cl.commitOne(topic)
		cl.net.lose(func(_ wire.BrokerID, message any) bool {
			_, position := message.(*wire.Position)
			return position
		})
		cl.kill(cl.leader(topic, 0).cfg.ID)
		next := cl.leader(topic, 0).partitions
		latest := &wire.ListOffsets{Topic: topic, CurrentEpoch: wire.NoEpoch, Timestamp: wire.LatestTimestamp}
		if got := next.ListOffsets(latest); wire.Code(got.Err) != wire.OffsetNotAvailable {
			t.Errorf("latest offset before the follower has answered = %+v, want OFFSET_NOT_AVAILABLE", got)
		}
		cl.net.lose(nil)
		cl.await("the latest offset is 1", func() bool { return next.ListOffsets(latest).Offset == 1 })
	})
}
