package actors

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestTopicCanBeCreatedAgainRightAfterItsDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		var r replies
		for i := range 50 {
			topic := c.topic("events", 2)
			c.produce(&r, i, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
			if reply := r.one(t, i); reply.Err != nil || reply.BaseOffset != 0 {
				t.Fatalf("reply to a produce after %d deletions of the topic = %+v, want offset 0", i, reply)
			}
			if d := c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "events"}}); d[0].Err != nil {
				t.Fatal(d[0].Err)
			}
		}
	})
}

// Topics of the same name have their logs in the same directories. The old log cannot be closed and deleted while its
// fsync hangs.
func TestNewTopicWaitsUntilLogsOfDeletedTopicAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New(), "/meta", "/data")
		defer c.end()
		// The log must be in /data, where this test blocks the fsyncs. If the broker puts the log of topic "a" in /meta, the
		// test uses a second topic "b", whose log then goes to /data.
		name := "a"
		before := c.topic(name, 1)
		if c.partitions.Find(before, 0).Log().Dir() == c.dirs[0] {
			name = "b"
			before = c.topic(name, 1)
		}
		gate := c.disk.Hold("/data")
		var r replies
		c.produce(&r, 1, before, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.none(t, 1)
		created := make(chan wire.CreatedTopic, 3)
		for range 3 { // the first two topics are deleted while they wait
			if d := c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: name}}); d[0].Err != nil {
				t.Fatal(d[0].Err)
			}
			go func() {
				created <- c.CreateTopics(context.Background(), []wire.NewTopic{{Name: name, Partitions: 1, ReplicationFactor: 1}}, false)[0]
			}()
			synctest.Wait()
		}
		<-created
		<-created
		select {
		case topic := <-created:
			t.Fatalf("topic %+v was created before the old log was removed, want it to wait", topic)
		default:
		}
		gate.Release()
		topic := <-created
		c.produce(&r, 2, topic.ID, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 2); reply.Err != nil || reply.BaseOffset != 0 {
			t.Fatalf("reply to a produce to the new topic = %+v, want offset 0", reply)
		}
	})
}

// stopTwice stops the replica actor of a topic's first partition twice. The first time, the next actor starts at once.
// The second time, it starts after a pause, so the partition has no replica actor when stopTwice returns.
func (c *testBroker) stopTwice(topic wire.TopicID) {
	c.t.Helper()
	for range 2 {
		synctest.Wait()
		c.sys.Stop(c.replicaOf(topic))
		synctest.Wait()
	}
	if c.replicaOf(topic) != nil {
		c.t.Fatal("the replica actor was replaced at once after its second stop, want a pause")
	}
}

func TestBrokerStopsWhileAReplicaWaitsToRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		c.stopTwice(c.topic("events", 1))
		c.end() // must not hang
	})
}

func TestTopicIsDeletedWhileItsReplicaWaitsToRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		c.stopTwice(c.topic("events", 1))
		if d := c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "events"}}); d[0].Err != nil {
			t.Fatal(d[0].Err)
		}
		synctest.Wait()
		if refs, err := c.dirs[0].Logs(); err != nil || len(refs) != 0 {
			t.Fatalf("logs on disk after the topic was deleted = %+v, %v, want none", refs, err)
		}
	})
}

// unreadable is a disk on which the files with the name partition.metadata cannot be read. Each log has such a
// file, with its topic id.
type unreadable struct {
	disk.FS
	on bool // reads of these files fail
}

func (u *unreadable) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if u.on && strings.HasSuffix(name, "partition.metadata") && flag == 0 {
		return nil, &fs.PathError{Op: "open", Path: name, Err: errors.New("input/output error")}
	}
	return u.FS.OpenFile(name, flag, perm)
}

func TestLogWithUnreadableTopicIDIsNotReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &unreadable{FS: crashfs.New()}
		c := start(t, disk)
		topic := c.topic("events", 1)
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(3, wire.NoProducer, 0))
		if reply := r.one(t, 1); reply.Err != nil {
			t.Fatal(reply.Err)
		}
		c.end()
		disk.on = true
		c = start(t, disk)
		if f := c.fetchAll(topic); f.Err == nil {
			t.Errorf("fetch from a log with an unreadable topic id = %+v, want an error", f)
		}
		c.end()
		disk.on = false
		c = start(t, disk)
		defer c.end()
		if start, end := c.offsets(topic); start != 0 || end != 3 {
			t.Errorf("when the topic id is readable again: log start = %d, high watermark = %d, want 0, 3", start, end)
		}
	})
}

func TestProducersWithoutRequestsExpire(t *testing.T) {
	t.Run("after a day by default", func(t *testing.T) { testProducerExpiry(t, 24*time.Hour) })
	t.Run("after the configured time", func(t *testing.T) {
		testProducerExpiry(t, time.Hour, wire.ConfigChange{Name: "producer.id.expiration.ms", Value: new("3600000")})
	})
}

// testProducerExpiry checks that a producer expires after producerExpiry without a request. The time counts from the
// request, not from the timestamps of its records, and the records stay in the log.
func testProducerExpiry(t *testing.T, producerExpiry time.Duration, changes ...wire.ConfigChange) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1, "retention.ms", "-1")
		allBrokers := wire.AlterConfigs{Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Changes: changes}
		if err := c.AlterConfigs(t.Context(), []wire.AlterConfigs{allBrokers}, false)[0]; err != nil {
			t.Fatal(err)
		}
		var r replies
		for slot := range 2 { // the timestamps are old; half of the expiry time passes after each request
			var b record.Builder
			b.Append(1000, nil, []byte("value"), nil)
			c.produce(&r, slot, topic, wire.AcksAll, b.Finish(wire.ProducerID(slot), 0, 0))
			r.one(t, slot)
			c.ahead.Add(int64(producerExpiry / 2))
		}
		// The broker removes expired producers every ten minutes on its own clock, which c.ahead has moved forward. It reads
		// this clock every 30 seconds.
		time.Sleep(time.Minute) // virtual time
		synctest.Wait()
		states, err := c.Producers(t.Context(), topic, 0)
		if err != nil || len(states) != 1 || states[0].Producer != 1 {
			t.Fatalf("producers = %+v, %v, want only producer 1, since producer 0 has expired", states, err)
		}
		if start, end := c.offsets(topic); start != 0 || end != 2 {
			t.Fatalf("log start and end = %d, %d, want 0, 2", start, end)
		}
	})
}

func TestReplicaActorThatKeepsStoppingIsReplacedAfterGrowingPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1)
		part := c.partitions.Find(topic, 0)
		var pauses []time.Duration
		for range 5 {
			c.sys.Stop(c.replicaOf(topic))
			synctest.Wait()
			stopped := time.Now()
			for part.View() == nil {
				time.Sleep(time.Millisecond) // virtual time
			}
			pauses = append(pauses, time.Since(stopped))
		}
		if pauses[0] != 0 {
			t.Errorf("pause before the first replacement = %s, want none", pauses[0])
		}
		for i := 2; i < len(pauses); i++ {
			if pauses[i] < 2*pauses[i-1]-time.Millisecond {
				t.Errorf("pauses before the replacements = %v, want each to be at least twice the previous one", pauses)
			}
		}
		c.ahead.Add(int64(2 * system.StableRun)) // the actor now has run long enough to count as stable
		c.sys.Stop(c.replicaOf(topic))
		synctest.Wait()
		if part.View() == nil {
			t.Error("the actor was not replaced at once after a stable run, want no pause")
		}
	})
}
