package actors

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// replyHook is called with the reply to a produce request, on the goroutine that replies.
type replyHook func(wire.ProduceReply)

// ProduceDone implements wire.ProduceDone.
func (h replyHook) ProduceDone(_ int, reply wire.ProduceReply) { h(reply) }

func TestReadersSeeRecordsOfOneReplicaBeforeTheProducerIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		for _, durability := range []string{"fsync", "replicated"} {
			topic := c.topic(durability, 1, "durability", durability)
			for _, acks := range []wire.Acks{wire.AcksLeader, wire.AcksAll} {
				answered := make(chan struct{})
				check := replyHook(func(reply wire.ProduceReply) {
					defer close(answered)
					if _, end := c.offsets(topic); reply.Err != nil || end != reply.BaseOffset+2 {
						t.Errorf("durability=%s, acks=%d: readers' end at the reply %+v = %d, want it after the batch", durability, acks, reply, end)
					}
				})
				c.Produce(&wire.Produce{Topic: topic, Acks: acks, Batches: recordsOf(2, wire.NoProducer, 0), Done: check})
				<-answered
			}
		}
	})
}

func TestAcksLeaderOutlastsShortTimeoutAndIsAcknowledgedWhenTheLeadershipEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		var r replies
		c.Produce(&wire.Produce{Topic: topic, Acks: wire.AcksLeader, Batches: recordsOf(1, wire.NoProducer, 0), Done: &r, Deadline: time.Now()})
		time.Sleep(time.Second)
		r.none(t, 0)
		c.sys.Stop(c.replicaOf(topic))
		if reply := r.one(t, 0); reply.Err != nil {
			t.Errorf("reply to acks=1 when the leadership ends = %v, want an acknowledgement, since a retry would be a duplicate", reply.Err)
		}
	})
}

// The answer frees the memory of the request, which producers for other disks need.
func TestAcksLeaderTimesOutWhileItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		var r replies
		timeouts := []time.Duration{0, 12 * time.Second}
		for slot, timeout := range timeouts {
			batch := recordsOf(1, wire.NoProducer, 0)
			c.Produce(&wire.Produce{Topic: topic, Acks: wire.AcksLeader, Batches: batch, Done: &r, Slot: slot, Deadline: time.Now().Add(timeout)})
		}
		time.Sleep(9 * time.Second)
		for slot, timeout := range timeouts {
			r.none(t, slot)
			time.Sleep(2 * time.Second)
			if reply := r.one(t, slot); !errors.Is(reply.Err, wire.RequestTimedOut) {
				t.Errorf("reply to acks=1 with a timeout of %v = %+v, want REQUEST_TIMED_OUT", timeout, reply)
			}
		}
	})
}

func TestAcksLeaderGetsErrorIfItsFsyncFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		c.disk.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Under("/data"), Times: -1})
		var r replies
		c.produce(&r, 1, topic, wire.AcksLeader, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.KafkaStorageError) {
			t.Errorf("reply to acks=1 after a failed fsync = %+v, want KAFKA_STORAGE_ERROR", reply)
		}
	})
}
