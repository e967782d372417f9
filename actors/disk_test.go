package actors

import (
	"errors"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// fetchAll fetches from the first partition of a topic, from offset 0 on.
func (c *testBroker) fetchAll(topic wire.TopicID) wire.Fetched {
	c.t.Helper()
	f := c.Fetch(&wire.Fetch{Topic: topic, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch, MaxBytes: 1 << 20, AtLeastOne: true})
	c.t.Cleanup(f.Records.Release)
	return f
}

func TestHangingSyncDelaysNeitherFetchesNorOtherDirectories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New(), "/data", "/more")
		defer c.end()
		held, free := c.topic("a", 1), c.topic("b", 1)
		if c.partitions.Find(held, 0).Log().Dir() == c.dirs[0] {
			held, free = free, held
		}
		var r replies
		c.produce(&r, 1, held, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.one(t, 1)
		gate := c.disk.Hold("/more")
		c.produce(&r, 2, held, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		c.produce(&r, 3, free, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		r.none(t, 2)
		if reply := r.one(t, 3); reply.Err != nil {
			t.Fatalf("reply to a produce in the other directory = %+v, want no error", reply)
		}
		if f := c.fetchAll(held); f.Err != nil || f.HighWatermark != 1 || f.Records.Length == 0 {
			t.Fatalf("fetch while a sync of the same log hangs = %+v, want records and high watermark 1", f)
		}
		gate.Release()
		r.one(t, 2)
	})
}

func TestFullDiskRefusesOnlyWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New(), "/data", "/more")
		defer c.end()
		topic, other := c.topic("a", 1), c.topic("b", 1)
		var r replies
		for slot, topic := range []wire.TopicID{topic, other} {
			c.produce(&r, slot, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
			r.one(t, slot)
		}
		c.disk.SetFree(0)
		c.produce(&r, 10, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		reply := r.one(t, 10)
		if reply.Err == nil || !wire.Code(reply.Err).Retriable() {
			t.Fatalf("reply to a produce with a full disk = %+v, want a retriable error", reply)
		}
		if f := c.fetchAll(topic); f.Err != nil || f.Records.Length == 0 {
			t.Fatalf("fetch with a full disk = %+v, want records", f)
		}
		// The metadata log is on the full disk too, so a change of the metadata waits. The broker must not fail.
		ctx := t.Context()
		deleted := make(chan []wire.DeletedTopic, 1)
		go func() { deleted <- c.DeleteTopics(ctx, []wire.TopicRef{{ID: other}}) }()
		time.Sleep(time.Minute) // virtual time
		select {
		case <-c.Failed():
			t.Fatalf("the broker failed: %v, want it to keep running with a full disk", c.Err())
		default:
		}
		c.disk.SetFree(1 << 30)
		time.Sleep(time.Minute) // virtual time, until the broker has noticed the free space
		if d := <-deleted; d[0].Err != nil && !errors.Is(d[0].Err, wire.NotController) {
			t.Fatalf("DeleteTopics = %v, want no error or NOT_CONTROLLER", d[0].Err)
		}
		c.produce(&r, 11, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 11); reply.Err != nil || reply.BaseOffset != 1 {
			t.Fatalf("reply to a produce with free space again = %+v, want offset 1", reply)
		}
	})
}

// If the broker led the partitions of a missing disk, it would begin with empty logs, and consumers would not get the
// records on that disk.
func TestBrokerDoesNotLeadPartitionsOfMissingDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk, "/data", "/more")
		topics := []wire.TopicID{c.topic("a", 1), c.topic("b", 1)}
		var r replies
		lost := topics[0]
		for slot, topic := range topics {
			c.produce(&r, slot, topic, wire.AcksAll, recordsOf(2, wire.NoProducer, 0))
			r.one(t, slot)
			if c.partitions.Find(topic, 0).Log().Dir() == c.dirs[1] {
				lost = topic
			}
		}
		missing := c.dirs[1].Identity().DirectoryID
		c.end()
		var logged strings.Builder
		c = startWith(t, disk, Dependencies{Logger: slog.New(slog.NewTextHandler(&logged, nil))}, "/data")
		for slot, topic := range topics {
			c.produce(&r, 10+slot, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
			reply := r.one(t, 10+slot)
			if (reply.Err != nil) != (topic == lost) {
				t.Fatalf("disk missing: %t; reply to a produce = %+v, want an error only if the disk is missing",
					topic == lost, reply)
			}
			if f := c.fetchAll(topic); (f.Err != nil) != (topic == lost) {
				t.Fatalf("disk missing: %t; fetch = %+v, want an error only if the disk is missing", topic == lost, f)
			}
		}
		c.end()
		if warned := "add it with --data\" directory_id=" + missing + " partitions=1\n"; strings.Count(logged.String(), warned) != 1 {
			t.Fatalf("log messages that end in %q = %d, want 1; the log is:\n%s", warned, strings.Count(logged.String(), warned), &logged)
		}
		c = start(t, disk, "/data", "/more")
		defer c.end()
		if start, end := c.offsets(lost); start != 0 || end != 2 {
			t.Fatalf("after the disk is mounted again: log start = %d, high watermark = %d, want 0, 2", start, end)
		}
	})
}

// corruptHeader gives the first batch of a topic's first partition an invalid magic byte, on the disk of a stopped broker.
func corruptHeader(t *testing.T, disk *crashfs.FS, topic string) {
	t.Helper()
	f, err := disk.OpenFile("/data/"+topic+"-0/00000000000000000000.log", 2, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xff}, 16); err != nil {
		t.Fatal(err)
	}
}

// The metadata must show the partition without a leader as soon as the broker has started.
func TestPartitionHasNoLeaderIfItsLogCannotBeOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		topics := []wire.TopicID{c.topic("damaged", 1), c.topic("intact", 1)}
		var r replies
		for slot, topic := range topics {
			c.produce(&r, slot, topic, wire.AcksAll, recordsOf(2, wire.NoProducer, 0))
			r.one(t, slot)
		}
		for restart := range 2 { // at the second restart, the replica is already offline in the metadata
			c.end()
			corruptHeader(t, disk, "damaged")
			c = start(t, disk)
			for slot, topic := range topics {
				damaged := slot == 0
				state, _ := c.View().Partition(topic, 0)
				if (state.Leader == wire.NoBroker) != damaged || (len(state.Offline) == 1) != damaged {
					t.Fatalf("restart %d, log damaged: %t; partition = %+v, want it offline only if its log is damaged",
						restart+1, damaged, state)
				}
				c.produce(&r, 10*restart+10+slot, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
				for _, err := range []error{r.one(t, 10*restart+10+slot).Err, c.fetchAll(topic).Err} {
					if (err != nil) != damaged || err != nil && !wire.Code(err).Retriable() {
						t.Fatalf("restart %d, log damaged: %t; error = %v, want a retriable one only for the damaged log",
							restart+1, damaged, err)
					}
				}
			}
		}
		c.end()
	})
}

func TestFailedSyncOfTheMetadataLogStopsTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New(), "/data", "/more")
		defer c.end()
		c.disk.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Under("/data/__cluster_metadata"), Nth: 1})
		created := c.CreateTopics(t.Context(), []wire.NewTopic{{Name: "a", Partitions: 1, ReplicationFactor: 1}}, false)
		if created[0].Err == nil {
			t.Fatal("CreateTopics succeeded although the metadata log could not be synced, want an error")
		}
		<-c.Failed()
		if !errors.Is(c.Err(), syscall.EIO) {
			t.Fatalf("failure of the broker = %v, want EIO", c.Err())
		}
	})
}
