package node_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

const (
	twinAlarm   = "another cluster with the same id"
	twinStore   = "file:///shared"
	deleteDelay = 20 * time.Second
)

// storeUser is a cluster with tiers and backups. Its topics "kept" and "gone" are tiered.
type storeUser struct{ *shop }

func newStoreUser(w *virtual.World, brokers int, tiers, backups string) storeUser {
	c := w.NewCluster(brokers, map[string]string{
		"remote.storage.url": tiers, "backup.url": backups, "store.delete.delay.ms": fmt.Sprint(deleteDelay.Milliseconds()),
		"remote.log.manager.task.interval.ms": "1000", "log.retention.check.interval.ms": "1000",
	})
	return storeUser{&shop{Cluster: c, client: w.Connect(c.Brokers...), shopLedger: shopLedger{committed: map[string][]client.Record{}}}}
}

func (u storeUser) found() storeUser {
	u.Found()
	for _, topic := range []string{"kept", "gone"} {
		u.Must("create "+topic, func(ctx context.Context) error {
			return u.client.CreateTopic(ctx, client.NewTopic{
				Name: topic, Partitions: 1, ReplicationFactor: int16(len(u.Brokers)),
				Configs: map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000"},
			})
		})
		u.upload(topic)
	}
	return u
}

// startCopy starts a snapshot of the only broker, which cannot reach the original.
func (u storeUser) startCopy(tiers, backups string) storeUser {
	c := newStoreUser(u.World, 1, tiers, backups)
	c.Brokers[0].Restore(virtual.Data, u.Brokers[0].Copy(virtual.Data))
	u.Network.Cut(u.Brokers[0].Host, c.Brokers[0].Host)
	c.Found()
	return c
}

// objects returns the keys with a suffix in a folder of the cluster, in the store that a setting names.
func (u storeUser) objects(setting, folder, suffix string) []string {
	return slices.DeleteFunc(u.Store(u.Brokers[0].Config.Static[setting]).Keys(""), func(key string) bool {
		return !strings.Contains(key, "/"+folder+"/") || !strings.HasSuffix(key, suffix)
	})
}

func (u storeUser) tiered() []string  { return u.objects("remote.storage.url", "tiers", ".data") }
func (u storeUser) backups() []string { return u.objects("backup.url", "backups", ".manifest") }

func (u storeUser) awaitCount(what string, keys func() []string, want int) {
	u.T.Helper()
	u.Await(what, func(context.Context) error {
		if got := keys(); len(got) != want {
			return fmt.Errorf("the store has %v, want %d objects", got, want)
		}
		return nil
	})
}

func (u storeUser) upload(topic string) {
	u.T.Helper()
	u.Must("create a producer", func(context.Context) (err error) {
		u.producer, err = u.client.NewProducer(shopProducer...)
		return err
	})
	u.CloseAtEnd(u.producer)
	before := len(u.tiered())
	u.produce(topic, nil)
	u.awaitCount("a record is uploaded", u.tiered, before+1)
}

func (u storeUser) backUp() (made client.Backup) {
	u.T.Helper()
	u.Must("make a backup", func(ctx context.Context) error {
		number, err := u.client.BeginBackup(ctx, client.NewBackup{})
		if err == nil {
			made, err = u.client.AwaitBackup(ctx, number, nil)
		}
		return err
	})
	return made
}

func (u storeUser) set(key, value string) {
	u.Must("set "+key, func(ctx context.Context) error {
		return u.client.AlterConfigs(ctx, wire.ConfigResource{Type: wire.ConfigBroker}, wire.ConfigChange{Name: key, Op: wire.OpSet, Value: &value})
	})
}

// discard deletes the topic "gone" and the first record of "kept".
func (u storeUser) discard() {
	u.Must("delete records", func(ctx context.Context) error {
		_, err := u.client.DeleteRecords(ctx, "kept", 0, 1)
		return errors.Join(err, u.client.DeleteTopic(ctx, "gone"))
	})
}

func (u storeUser) expectWarning(text string, want bool) {
	u.T.Helper()
	u.Must("check the health", func(ctx context.Context) error {
		h, err := u.client.ClusterHealth(ctx)
		if err == nil && strings.Contains(fmt.Sprint(h.Warnings), text) != want {
			err = fmt.Errorf("warnings = %q; want one with %q: %v", h.Warnings, text, want)
		}
		return err
	})
}

func TestStartedSnapshotStopsDeletionsUntilOperatorResumesThem(t *testing.T) {
	slow.Test(t)
	for name, urls := range map[string]struct{ tiers, backups, copyBackups string }{
		"one store":  {twinStore, twinStore, twinStore},
		"two stores": {twinStore, "file:///b", "file:///b"},
		"only tiers": {twinStore, "file:///b", "file:///c"},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Run(t, func(w *virtual.World) {
				original := newStoreUser(w, 1, urls.tiers, urls.backups).found()
				first := original.backUp()
				time.Sleep(2 * deleteDelay)
				allow := forbidChanges(w, urls.tiers, urls.backups)
				twin := original.startCopy(urls.tiers, urls.copyBackups)
				twin.set("backup.retention.ms", "1000")
				twin.discard()
				for _, u := range []storeUser{twin, original, twin, original} {
					u.upload("kept")
					u.backUp()
				}
				time.Sleep(2 * deleteDelay)
				for u, other := range map[storeUser]storeUser{original: twin, twin: original} {
					u.expectWarning(twinAlarm+" (broker 1 at "+other.Brokers[0].Host, true)
					_, deleteErr := u.client.DeleteBackup(w.T.Context(), first.ID)
					if got := fmt.Sprint(deleteErr, u.client.ResumeDeletions(w.T.Context())); strings.Count(got, twinAlarm) != 2 {
						w.T.Errorf("deleting a backup and resuming while both run = %s, want the alarm twice", got)
					}
				}
				if log := w.Log.Summary(); strings.Count(log, twinAlarm) != 2 {
					w.T.Errorf("log = %s, want the alarm of both clusters", log)
				}
				for topic := range original.committed {
					w.Must("read "+topic, func(ctx context.Context) error { return original.read(ctx, topic) })
				}

				twin.StopAtOnce()
				original.StopAtOnce()
				original.Found()
				original.set("backup.retention.ms", "1000")
				original.discard()
				original.backUp()
				time.Sleep(2 * deleteDelay)
				original.expectWarning(twinAlarm, true)
				allow()
				before := len(original.tiered())
				w.Must("resume deletions", original.client.ResumeDeletions)
				original.awaitCount("expired backups are deleted", original.backups, 1)
				if time.Sleep(3 * deleteDelay); len(original.tiered()) >= before {
					w.T.Errorf("tiered objects after the alarm = %v, want fewer than %d", original.tiered(), before)
				}
				original.expectWarning(twinAlarm, false)
			})
		})
	}
}

// forbidChanges fails the test if an object is replaced or deleted, except for probes and the marks of running backups.
func forbidChanges(w *virtual.World, urls ...string) (allow func()) {
	var allowed atomic.Bool
	for _, url := range urls {
		w.Store(url).SetFault(func(op, key string) error {
			changes := op == objectstest.Delete || op == objectstest.Put && w.Store(url).Content(key) != nil
			if changes && !allowed.Load() && !strings.Contains(key, ".running") && !strings.Contains(key, "/probes/") {
				w.T.Errorf("store got %s %s, want no change of an object", op, key)
			}
			return nil
		})
	}
	return func() { allowed.Store(true) }
}

func TestTwinsNoticeEachOtherThroughBackupsAlone(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		original := newStoreUser(w, 1, "", twinStore)
		original.Found()
		first := original.backUp()
		twin := original.startCopy("", twinStore)
		if _, err := twin.client.DeleteBackup(w.T.Context(), first.ID); !strings.Contains(fmt.Sprint(err), twinAlarm) {
			w.T.Errorf("deleting a backup right after the start of the copy = %v, want the alarm", err)
		}
		original.expectWarning(twinAlarm, true)
	})
}

func TestDeletionsWaitOnlyByTimeInWhichClaimsCanBeListed(t *testing.T) {
	slow.Test(t)
	virtual.Run(t, func(w *virtual.World) {
		u := newStoreUser(w, 1, twinStore, "file:///b").found()
		u.discard()
		w.Store(twinStore).SetFault(func(_, key string) error {
			if strings.Contains(key, "/claims/") {
				return objectstest.ErrHang
			}
			return nil
		})
		u.set("backup.retention.ms", "2000")
		u.backUp()
		time.Sleep(3 * time.Second)
		u.backUp()
		for _, want := range []int{2, 1} {
			if time.Sleep(1400 * time.Millisecond); len(u.backups()) != want {
				w.T.Errorf("backups = %v, want %d: the expired one waits for backup.retention.ms", u.backups(), want)
			}
		}
		time.Sleep(8 * time.Minute)
		u.expectWarning("deletions at "+twinStore+" wait", true)
		w.Store(twinStore).SetFault(nil)
		if time.Sleep(deleteDelay / 2); len(u.tiered()) != 2 {
			w.T.Errorf("objects soon after the outage = %v, want both", u.tiered())
		}
		w.Patience = 3 * time.Minute
		u.awaitCount("the records are deleted", u.tiered, 0)
		u.expectWarning("deletions at", false)
	})
}

func TestElectionsWithSlowStoreRaiseNoTwinAlarm(t *testing.T) {
	slow.Test(t)
	virtual.Run(t, func(w *virtual.World) {
		u := newStoreUser(w, 3, twinStore, "file:///b").found()
		u.backUp()
		// A deposed controller lists the claim of its successor, and its puts arrive late.
		w.Store(twinStore).SetFault(func(_, key string) error {
			if strings.Contains(key, "/claims/") {
				time.Sleep(8 * time.Second)
			}
			return nil
		})
		for _, b := range u.Brokers {
			heal := w.Network.Cut(b.Host, virtual.AnyHost)
			time.Sleep(30 * time.Second)
			heal()
			time.Sleep(15 * time.Second)
			b.Kill()
			b.Start(nil)
			w.Await("the broker is back", b.Ready)
		}
		u.discard()
		w.Patience = 3 * time.Minute
		u.awaitCount("the records are deleted", u.tiered, 0)
		u.expectWarning(twinAlarm, false)
	})
}

func TestDowntimeAndRecoveryToOlderMetadataRaiseNoTwinAlarm(t *testing.T) {
	slow.Test(t)
	virtual.Run(t, func(w *virtual.World) {
		u := newStoreUser(w, 1, twinStore, "file:///b").found()
		b := u.Brokers[0]
		older := b.Copy(virtual.Data)
		for _, whileStopped := range []func(){
			func() { time.Sleep(5 * time.Hour) },
			func() { b.Restore(virtual.Data, older) },
			func() {
				b.Restore(virtual.Data, older)
				r, err := node.PrepareRecovery(b.Config.Data, node.Options{FS: b.Disk()})
				if err != nil {
					w.T.Fatal(err)
				}
				_, err = r.Run()
				if err = errors.Join(err, r.Close()); err != nil {
					w.T.Fatal(err)
				}
			},
		} {
			b.Stop()
			whileStopped()
			u.Found()
			time.Sleep(deleteDelay)
			u.expectWarning(twinAlarm, false)
		}
		u.discard()
		u.awaitCount("the records are deleted", u.tiered, 0)
		time.Sleep(10 * time.Minute)
		u.awaitCount("old claims are deleted", func() []string { return u.objects("remote.storage.url", "claims", "") }, 1)
	})
}

func TestDeletionWaitsAgainAfterShareIsMounted(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		u := newStoreUser(w, 1, twinStore, "file:///b").found()
		store := w.Store(twinStore)
		exchange := func(next map[string][]byte) map[string][]byte {
			before := make(map[string][]byte)
			for _, key := range store.Keys("") {
				before[key] = store.Remove(key)
			}
			for key, content := range next {
				_ = store.Put(w.T.Context(), key, content) // the store has no fault
			}
			return before
		}
		u.StopAtOnce()
		share := exchange(nil)
		u.Found()
		// The mount comes at the worst time: the wait is over, and the controller is about to list the deleted topic.
		var mounted atomic.Bool
		w.Must("delete the topics", func(ctx context.Context) error {
			return errors.Join(u.client.DeleteTopic(ctx, "kept"), u.client.DeleteTopic(ctx, "gone"))
		})
		time.Sleep(deleteDelay / 2)
		store.SetFault(func(_, key string) error {
			if strings.Contains(key, "/tiers/") && !mounted.Swap(true) {
				exchange(share)
			}
			return nil
		})
		if time.Sleep(deleteDelay * 5 / 4); len(u.tiered()) != 2 {
			w.T.Errorf("objects soon after the mount = %v, want both", u.tiered())
		}
		w.Patience = 3 * time.Minute
		u.awaitCount("the records are deleted", u.tiered, 0)
	})
}
