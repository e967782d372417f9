package actors

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
)

func (cl *cluster) expectFailedBackup(q wire.CreateBackup, cause string) {
	cl.t.Helper()
	cl.beginBackup(q)
	if s := cl.awaitBackup(); !strings.Contains(s.Failed.Why, cause) {
		cl.t.Errorf("failure of the backup = %q, want %q", s.Failed.Why, cause)
	}
}

func objectsWithText(store *objectstest.Memory, text string) []string {
	return slices.DeleteFunc(store.Keys(""), func(key string) bool { return !bytes.Contains(store.Content(key), []byte(text)) })
}

func TestBackupOutlastsMinuteOfFailingStore(t *testing.T) {
	withProduction(t, 1, func(_ *testing.T, cl *cluster, store *objectstest.Memory) {
		topic := cl.smallTopic(1)
		for suffix, fault := range map[string]error{"backups/": objects.ErrBusy, ".data": objects.ErrBusy, ".manifest": errors.New("connection refused")} {
			began := sync.OnceValue(time.Now)
			store.SetFault(func(_, key string) error {
				if strings.HasSuffix(key, suffix) && time.Since(began()) <= time.Minute {
					return fault
				}
				return nil
			})
			cl.put(topic, "a", someValue)
			cl.backUp()
		}
	})
}

func TestBackupFailsIfStoreSwallowsObjects(t *testing.T) {
	withProduction(t, 1, func(_ *testing.T, cl *cluster, store *objectstest.Memory) {
		cl.put(cl.smallTopic(1), "a", someValue)
		for _, suffix := range []string{".running", ".data", ".manifest"} {
			store.SetFaultAfter(func(_, key string) error {
				if strings.HasSuffix(key, suffix) {
					store.Remove(key)
				}
				return nil
			})
			cl.expectFailedBackup(wire.CreateBackup{}, suffix)
		}
	})
}

func TestBackupFailsIfLeaderWithNothingToCopyHasAnotherStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stores := map[string]objects.Store{}
		for id := range 3 {
			stores[fmt.Sprint("file:///", id+1)] = objectstest.NewMemory()
		}
		var started atomic.Int32
		cl := (&cluster{t: t, id: "production", stores: stores, tune: func(cfg *Config) {
			cfg.Static = map[string]string{"backup.url": fmt.Sprint("file:///", started.Add(1))}
		}}).found(3)
		defer cl.end()
		cl.awaitReady()
		cl.topic("orders", 3)
		cl.expectFailedBackup(wire.CreateBackup{}, "a directory must be shared")
	})
}

func TestStoreWithoutEarlierBackupsNeedsWordOfOperator(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		cl.put(cl.smallTopic(1), "a", someValue)
		if _, err := cl.any().DeleteBackup(t.Context(), wire.BackupRef{ID: cl.backUp().ID}); err != nil {
			t.Fatal(err)
		}
		cl.backUp() // the cluster knows why the store is empty
		store.SetFault(func(string, string) error { return objects.ErrRefused })
		cl.expectFailedBackup(wire.CreateBackup{}, objects.ErrRefused.Error()) // --full is no answer to this failure
		store.SetFault(nil)
		for _, key := range store.Keys("") {
			store.Remove(key)
		}
		for _, full := range []bool{true, false, false} {
			cl.expectFailedBackup(wire.CreateBackup{Full: full}, "none of this cluster's earlier backups")
		}
		cl.beginBackup(wire.CreateBackup{Full: true})
		cl.awaitBackup()
		cl.backUp()
	})
}

func TestDeletedRecordsLeaveStoreWhileKeptBackupsStayWhole(t *testing.T) {
	const retention, interval = 20 * time.Second, 5 * time.Second
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		orders := cl.smallTopic(1, "cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0")
		gone, events := cl.any().topic("gone", 1), cl.any().topic("events", 1)
		for _, topic := range []wire.TopicID{orders, gone, events} {
			cl.put(topic, "alice", []byte("PERSONAL"))
		}
		cl.put(events, "bob", someValue)
		cl.backUp()
		cl.put(events, "carol", []byte("UNTOUCHED"))
		cl.backUp()
		untouched := objectsWithText(store, "UNTOUCHED")

		cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: gone}})
		cl.deleteBelow(events, 1)
		cl.put(orders, "alice", nil)
		cl.compactForMinutes(orders)
		for range 3 * retention / interval {
			cl.backUp()
			time.Sleep(interval)
			list, listErr := cl.any().ListBackups(t.Context())
			for _, b := range list.Backups {
				v, err := cl.any().VerifyBackup(t.Context(), wire.VerifyBackup{BackupRef: wire.BackupRef{ID: b.ID}})
				if err = errors.Join(listErr, err); err != nil || v.Problems != nil {
					t.Fatalf("problems of a kept backup = %q, %v; want none", v.Problems, err)
				}
			}
		}
		if left, others := objectsWithText(store, "PERSONAL"), objectsWithText(store, "UNTOUCHED"); len(left) > 0 || !slices.Equal(others, untouched) {
			t.Errorf("deleted records are in %q, and others in %q; want them nowhere, and still in %q", left, others, untouched)
		}
		cl.restore(wire.RestoreBackup{Topic: "events", As: "copy"})
		cl.expectVisible("copy", "1[ 1:bob 2:carol ]3")
	}, "backup.retention.ms", "20000")
}

func TestDamagedObjectWithDeletedRecordsIsReplacedFromLog(t *testing.T) {
	withProduction(t, 1, func(_ *testing.T, cl *cluster, store *objectstest.Memory) {
		topic := cl.smallTopic(1)
		cl.put(topic, "a", someValue)
		cl.put(topic, "b", someValue)
		cl.backUp()
		store.Damage(store.Keys("production/data/")[0], -1)
		cl.deleteBelow(topic, 1)
		cl.put(topic, "c", someValue)
		time.Sleep(2 * time.Second)
		cl.backUp()
		cl.restore(wire.RestoreBackup{Topic: "orders", As: "copy"})
		cl.expectVisible("copy", "1[ 1:b 2:c ]3")
	}, "backup.retention.ms", "1000")
}
