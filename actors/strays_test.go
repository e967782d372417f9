package actors

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// expectLogDirs checks which directories of the topic "orders" a log directory has. "stray" stands for one that was set aside.
func expectLogDirs(t *testing.T, fsys disk.FS, dir string, want ...string) {
	t.Helper()
	time.Sleep(3 * time.Second) // virtual time, in which the files of deleted logs are removed
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, "-stray") {
			got = append(got, "stray")
		} else if strings.HasPrefix(name, "orders") {
			got = append(got, name)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("logs in %s = %v, want %v", dir, got, want)
	}
}

// copyLogDir copies the directory of a partition.
func copyLogDir(t *testing.T, fsys disk.FS, from, to string) {
	t.Helper()
	entries, err := fsys.ReadDir(from)
	if err = errors.Join(err, fsys.MkdirAll(to, 0o755)); err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		source, err1 := fsys.OpenFile(path.Join(from, entry.Name()), os.O_RDONLY, 0)
		target, err2 := fsys.OpenFile(path.Join(to, entry.Name()), os.O_RDWR|os.O_CREATE, 0o644)
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		size, err1 := source.Size()
		_, err2 = io.Copy(io.NewOffsetWriter(target, 0), io.NewSectionReader(source, 0, size))
		if err := errors.Join(err1, err2, source.Close(), target.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestReturningBrokerDeletesLogOfDeletedTopicButNoOtherStray(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.put(cl.smallTopic(3), "key", []byte("value"))
		cl.kill(3)
		copyLogDir(t, cl.disks[3], "/data/orders-0", "/data/orders-0.0123-stray")
		cl.offline(3, func(dir *storage.Dir) error {
			_, err := dir.OpenLog(storage.LogRef{Topic: "unknown", ID: wire.TopicID{7}}, storage.DefaultLogConfig())
			return err
		})
		cl.await("the topic is deleted", func() bool {
			return cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})[0].Err == nil
		})
		cl.start(3)
		expectLogDirs(t, cl.disks[3], "/data", "stray", "stray")
	})
}

// moveAwayWhileDown moves the only partition of "orders" from brokers 1 and 4 to brokers 1 and 2, while broker 4 is down.
func moveAwayWhileDown(t *testing.T) (*cluster, wire.TopicID) {
	cl := startCluster(t, 4)
	topic := cl.smallTopic(2)
	finishMove := func(to ...wire.BrokerID) {
		cl.move(to...)
		cl.await("the move has finished", func() bool {
			p, _ := cl.any().View().Partition(topic, 0)
			return slices.Equal(p.Replicas, to) && len(p.ISR) == 2
		})
	}
	finishMove(1, 4)
	cl.put(topic, "key", []byte("value"))
	cl.kill(4)
	finishMove(1, 2)
	return cl, topic
}

func TestReturningBrokerDeletesMovedLogOnceAllReplicasAreInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, topic := moveAwayWhileDown(t)
		defer cl.end()
		cl.kill(2)
		cl.inSync(topic, 1, 1)
		cl.start(4)
		expectLogDirs(t, cl.disks[4], "/data", "orders-0")
		cl.start(2)
		cl.inSync(topic, 1, 2)
		expectLogDirs(t, cl.disks[4], "/data")
	})
}

func TestMovedLogIsUsedAgainIfItsPartitionReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, topic := moveAwayWhileDown(t)
		defer cl.end()
		cl.kill(2)
		cl.inSync(topic, 1, 1)
		cl.start(4)
		cl.move(1, 4)
		cl.inSync(topic, 1, 2)
		expectLogDirs(t, cl.disks[4], "/data", "orders-0")
		if got := keysIn(t, cl.logOn(4, topic)); got != "key" {
			t.Errorf("records of the replica = %q, want %q", got, "key")
		}
	})
}

// twoVersions writes 2 and then 3 records on a broker with two log directories, and stops it. /older has the partition as it
// was after 2 records. The results are the directory of the log, and the other one.
func twoVersions(t *testing.T, fsys disk.FS) (topic wire.TopicID, home, other string) {
	home, other = "/data", "/more"
	for round, records := range []int{2, 3} {
		c := start(t, fsys, "/data", "/more")
		if round == 0 {
			topic = c.topic("orders", 1)
		}
		var r replies
		c.produce(&r, 0, topic, wire.AcksAll, recordsOf(records, wire.NoProducer, 0))
		if reply := r.one(t, 0); reply.Err != nil {
			t.Fatal(reply.Err)
		}
		if c.partitions.Find(topic, 0).Log().Dir().Path() != home {
			home, other = other, home
		}
		if c.end(); round == 0 {
			copyLogDir(t, fsys, home+"/orders-0", "/older")
		}
	}
	return topic, home, other
}

func TestStaleCopyInAnotherDirectoryNeverReplacesTheLog(t *testing.T) {
	for _, moved := range []bool{false, true} { // in one of the two cases, the stale copy is in the first directory
		synctest.Test(t, func(t *testing.T) {
			disk := crashfs.New()
			topic, live, stale := twoVersions(t, disk)
			if moved {
				if err := disk.Rename(live+"/orders-0", stale+"/orders-0"); err != nil {
					t.Fatal(err)
				}
				live, stale = stale, live
			}
			for n := range 2 { // at the second start, the metadata names the directory of the live log in both cases
				copyLogDir(t, disk, "/older", stale+"/orders-0")
				c := start(t, disk, "/data", "/more")
				expectLogDirs(t, disk, live, "orders-0")
				expectLogDirs(t, disk, stale, slices.Repeat([]string{"stray"}, n+1)...)
				if _, end := c.offsets(topic); end != 5 {
					t.Errorf("log was moved: %t; high watermark = %d, want 5", moved, end)
				}
				c.end()
			}
		})
	}
}

func TestMovedLogIsShortOnlyIfItLacksRecords(t *testing.T) {
	for _, older := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			disk := crashfs.New()
			_, home, other := twoVersions(t, disk)
			source := home + "/orders-0"
			if older {
				source = "/older"
			}
			copyLogDir(t, disk, source, other+"/orders-0")
			if err := disk.RemoveAll(home + "/orders-0"); err != nil {
				t.Fatal(err)
			}
			var logged strings.Builder
			startWith(t, disk, Dependencies{Logger: slog.New(slog.NewTextHandler(&logged, nil))}, "/data", "/more").end()
			if got := strings.Contains(logged.String(), "log is in another directory"); got != older {
				t.Errorf("moved log is older: %t; it counts as short = %t; the log is:\n%s", older, got, &logged)
			}
		})
	}
}
