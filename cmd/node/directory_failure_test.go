package node_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

// When a directory fails, the broker continues with its other directories. But it cannot run without the first directory, which
// holds the metadata log.
func TestBrokerEndsOnlyWhenFirstDirectoryFails(t *testing.T) {
	for _, c := range []struct {
		name string
		data []string
		fail []string // directories that fail one after the other; the broker ends at the last failure
	}{
		{"the only directory", []string{"/a"}, []string{"/a"}},
		{"the first of two directories", []string{"/a", "/b"}, []string{"/a"}},
		{"the second directory, then the first", []string{"/a", "/b"}, []string{"/b", "/a"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := faultfs.New(crashfs.New())
			n, admin := startOn(t, disk, c.data...)
			createTopics(t, admin, "one", "two") // a partition in each directory
			for i, dir := range c.fail {
				if i > 0 {
					select {
					case err := <-n.Ended():
						t.Fatalf("the broker ended with %v when only %s had failed, want it to keep running", err, c.fail[i-1])
					default:
					}
				}
				disk.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Under(dir), Times: -1})
				produceTo(t, n, "one", "two")
			}
			last := c.fail[len(c.fail)-1]
			select {
			case err := <-n.Ended():
				if !strings.Contains(err.Error(), last) || !strings.Contains(err.Error(), syscall.EIO.Error()) {
					t.Fatalf("the broker ended with %q, want an error that names %s and %v", err, last, syscall.EIO)
				}
			case <-time.After(30 * time.Second):
				t.Fatalf("the broker still runs after %s has failed, want it to end", last)
			}
		})
	}
}

// A disk that is not mounted leaves an empty mount point. When the disk is back, the broker ends with a
// DirectoryBackError, because the broker needs a restart to use the directory.
func TestUnmountedDirectoryIsOfflineUntilItIsBack(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]func(*faultfs.FS) error{
		"with the list of directories":             func(*faultfs.FS) error { return nil },
		"without the list, as in earlier versions": func(disk *faultfs.FS) error { return disk.Remove("/a/directories.json") },
		"with an unreadable list": func(disk *faultfs.FS) error {
			f, err := disk.OpenFile("/a/directories.json", os.O_RDWR, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte("no json"), 0)
			return errors.Join(err, f.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk := faultfs.New(crashfs.New())
			n, admin := startOn(t, disk, "/a", "/b")
			createTopics(t, admin, "one", "two") // a partition in each directory
			stopNode(t, n)
			if err := errors.Join(before(disk), disk.Rename("/b", "/unmounted"), disk.MkdirAll("/b", 0o755)); err != nil {
				t.Fatal(err)
			}

			n, admin = startOn(t, disk, "/a", "/b")
			if left, err := disk.ReadDir("/b"); err != nil || len(left) > 0 {
				t.Errorf("entries in the mount point = %d, %v; want none", len(left), err)
			}
			createTopics(t, admin, "three", "four")
			if got := leaderless(t, admin); len(got) != 1 || got[0] != "one" && got[0] != "two" {
				t.Errorf("topics without a leader = %v, want only the one on the offline directory", got)
			}
			health := n.Broker().ClusterHealth(t.Context())
			if want := "broker 1: log directory /b is offline: its disk is not mounted"; health.Healthy || !slices.Contains(health.Reasons, want) {
				t.Errorf("health = %+v, want the reason %q", health, want)
			}

			if err := errors.Join(disk.Remove("/b"), disk.Rename("/unmounted", "/b")); err != nil {
				t.Fatal(err)
			}
			if err := <-n.Ended(); !errors.As(err, new(*node.DirectoryBackError)) {
				t.Fatalf("error that ended the broker = %v, want a DirectoryBackError", err)
			}
			stopNode(t, n)
			_, admin = startOn(t, disk, "/a", "/b")
			if got := leaderless(t, admin); len(got) > 0 {
				t.Errorf("topics without a leader after the disk is back = %v, want none", got)
			}
		})
	}
}

func TestLostDirectoryIsReplacedByEmptyDirectory(t *testing.T) {
	disk := faultfs.New(crashfs.New())
	n, admin := startOn(t, disk, "/a", "/b")
	createTopics(t, admin, "one", "two")
	opts := node.Options{FS: disk}
	replace := func(lost string) error {
		r, err := node.PrepareReplacement("/a", lost, opts)
		if err != nil {
			return err
		}
		return errors.Join(r.Run(), r.Close())
	}
	refuse := func(lost, want string) {
		if err := replace(lost); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error of replacing %s = %v, want one with %q", lost, err, want)
		}
	}
	refuse("/b", "is not lost")
	refuse("/c", "a broker runs on /a")
	stopNode(t, n)
	refuse("/c", "has no record of /c")
	if err := disk.RemoveAll("/b"); err != nil {
		t.Fatal(err)
	}
	if err := replace("/b"); err != nil {
		t.Fatal(err)
	}
	n, admin = startOn(t, disk, "/a", "/b")
	if want := "/a,/b"; n.Ready().Data != want {
		t.Errorf("directories in use = %s, want %s", n.Ready().Data, want)
	}
	createTopics(t, admin, "three", "four")
	if got := leaderless(t, admin); len(got) != 1 {
		t.Errorf("topics without a leader = %v, want only the topic whose only replica was lost", got)
	}
}

// Earlier versions wrote no directories.json. The metadata have the ids of the directories, but not their paths. When the broker
// starts, it looks for these ids in all its directories, and so finds out that /c is lost.
func TestReplacementFailsUntilBrokerKnowsLostDirectory(t *testing.T) {
	disk := faultfs.New(crashfs.New())
	n, admin := startOn(t, disk, "/a", "/b", "/c")
	createTopics(t, admin, "one", "two", "three") // a partition in each directory
	stopNode(t, n)
	if err := errors.Join(disk.Remove("/a/directories.json"), disk.RemoveAll("/c")); err != nil {
		t.Fatal(err)
	}
	replace := func() error {
		r, err := node.PrepareReplacement("/a", "/c", node.Options{FS: disk})
		if err != nil {
			return err
		}
		return errors.Join(r.Run(), r.Close())
	}
	if err := replace(); err == nil || !strings.Contains(err.Error(), "first start the broker") {
		t.Errorf("error of a replacement before the broker knows the lost directory = %v, want one with \"first start the broker\"", err)
	}
	n, _ = startOn(t, disk, "/a", "/b", "/c")
	stopNode(t, n)
	if err := replace(); err != nil {
		t.Fatal(err)
	}
	_, admin = startOn(t, disk, "/a", "/b", "/c")
	if got := leaderless(t, admin); len(got) != 1 {
		t.Errorf("topics without a leader = %v, want only the topic whose only replica was lost", got)
	}
}

func stopNode(t *testing.T, n *node.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := n.Stop(ctx); err != nil {
		t.Fatal(err)
	}
}

// leaderless returns the topics whose first partition has no leader.
func leaderless(t *testing.T, admin *kadm.Client) (topics []string) {
	t.Helper()
	listed, err := admin.ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for name, topic := range listed {
		if topic.Partitions[0].Leader < 0 {
			topics = append(topics, name)
		}
	}
	return topics
}

func startOn(t *testing.T, disk *faultfs.FS, data ...string) (*node.Node, *kadm.Client) {
	t.Helper()
	cfg := config.Default()
	cfg.Data, cfg.Listeners, cfg.Cluster, cfg.Admin = data, config.ListenAt("127.0.0.1:0"), "127.0.0.1:0", config.AdminOff
	n, err := node.Start(t.Context(), cfg, node.Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = n.Stop(ctx) // returns the disk error again
	})
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return n, kadm.NewClient(c)
}

func createTopics(t *testing.T, admin *kadm.Client, names ...string) {
	t.Helper()
	created, err := admin.CreateTopics(t.Context(), 1, 1, nil, names...)
	if err != nil {
		t.Fatal(err)
	}
	if err := created.Error(); err != nil {
		t.Fatal(err)
	}
}

// produceTo sends a record to each topic and ignores the outcome, because a disk fails.
func produceTo(t *testing.T, n *node.Node, topics ...string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka), kgo.RecordDeliveryTimeout(2*time.Second),
		kgo.RecordRetries(0), kgo.DisableIdempotentWrite())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var records []*kgo.Record
	for _, topic := range topics {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte("v")})
	}
	_ = c.ProduceSync(t.Context(), records...)
}
