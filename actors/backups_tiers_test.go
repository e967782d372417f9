package actors

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// backedUpTier is a cluster with the tiered topic "orders", and a store for its backups.
type backedUpTier struct {
	*cluster
	tiers, backups *objectstest.Memory
	orders         wire.TopicID
	static         map[string]string // of the brokers that start next
}

// sweepsTake is the virtual time in which the sweepers of a backedUpTier look at all objects again.
const sweepsTake = 6 * time.Second

// withBackedUpTier runs a test. The URLs of the two stores always differ, also if they name the same store.
func withBackedUpTier(t *testing.T, brokers int, sameStore bool, test func(*testing.T, *backedUpTier)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cl := &backedUpTier{tiers: objectstest.NewMemory(), static: map[string]string{
			"backup.url": "file:///backups", "remote.storage.url": "file:///tiers", "remote.log.manager.task.interval.ms": "250",
			"transaction.state.log.num.partitions": "1", "store.delete.delay.ms": "0",
		}}
		if cl.backups = cl.tiers; !sameStore {
			cl.backups = objectstest.NewMemory()
		}
		cl.cluster = (&cluster{
			t: t, id: "production", store: cl.backups, stores: map[string]objects.Store{"file:///tiers": cl.tiers},
			tune: func(cfg *Config) { cfg.Static, cfg.RetentionInterval = maps.Clone(cl.static), time.Second },
		}).found(brokers)
		defer cl.end()
		cl.orders = cl.smallTopic(brokers, "remote.storage.enable", "true", "local.retention.ms", "1000")
		test(t, cl)
	})
}

func (cl *backedUpTier) configure(settings ...string) {
	cl.any().alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}, settings...)
}

// upload appends records, and waits until all records have left the leader's disk.
func (cl *backedUpTier) upload(keys ...string) {
	cl.t.Helper()
	for _, key := range keys {
		cl.put(cl.orders, key, someValue)
	}
	cl.awaitOnlyInTier(cl.orders)
}

func (cl *backedUpTier) awaitOnlyInTier(topic wire.TopicID) {
	cl.t.Helper()
	cl.await("the leader's disk has no records", func() bool {
		view := cl.leader(topic, 0).partitions.View(topic, 0)
		return view != nil && view.Log.StartOffset() == view.Log.EndOffset()
	})
}

func (cl *backedUpTier) deleteBefore(offset wire.Offset) {
	cl.t.Helper()
	if _, err := cl.any().Forwarder().DeleteRecords(cl.t.Context(), &wire.DeleteRecords{Topic: cl.orders, Before: offset}); err != nil {
		cl.t.Fatal(err)
	}
}

func (cl *backedUpTier) deleteBackup(id string) {
	cl.t.Helper()
	if _, err := cl.any().DeleteBackup(cl.t.Context(), wire.BackupRef{ID: id}); err != nil {
		cl.t.Fatal(err)
	}
}

func (cl *backedUpTier) dataObjects() []string {
	return slices.DeleteFunc(cl.tiers.Keys("production/tiers/"), func(key string) bool { return !strings.HasSuffix(key, ".data") })
}

// expectAfterSweeps checks how many data objects the sweepers leave in the tiers.
func (cl *backedUpTier) expectAfterSweeps(when string, want int) {
	cl.t.Helper()
	if time.Sleep(sweepsTake); len(cl.dataObjects()) != want {
		cl.t.Fatalf("data objects %s = %q, want %d", when, cl.dataObjects(), want)
	}
}

// expectInBackup verifies a backup, and restores it into a cluster that has only the store of the backups.
func (cl *backedUpTier) expectInBackup(t *testing.T, id, want string) {
	t.Helper()
	drill := startBackedUp(t, "drill", 1, cl.backups)
	defer drill.end()
	ref := wire.BackupRef{ID: id}
	if v, err := drill.any().VerifyBackup(t.Context(), wire.VerifyBackup{BackupRef: ref}); err != nil || v.Problems != nil {
		t.Fatalf("verification = %+v, %v; want an intact backup", v, err)
	}
	drill.restore(wire.RestoreBackup{BackupRef: ref})
	drill.expectVisible("orders", want)
}

func TestBackupHasBothTiersAndCopiesOnlyWhatItsStoreLacks(t *testing.T) {
	for _, same := range []bool{true, false} {
		t.Run(fmt.Sprint("same store ", same), func(t *testing.T) {
			withBackedUpTier(t, 1, same, func(t *testing.T, cl *backedUpTier) {
				p := newTxnClient(t, "a", wire.TransactionV2, cl.any)
				cl.put(cl.orders, "deleted", someValue)
				cl.putIn(p, cl.orders, "aborted")
				p.end(false)
				p.awaitEnd(wire.TransactionCompleteAbort)
				cl.upload("a")
				cl.deleteBefore(1)
				cl.put(cl.orders, "b", someValue)
				first := cl.backUp()
				if first.CopiedBytes == 0 || (first.CopiedBytes < first.Bytes) != same {
					t.Errorf("first backup = %+v, want the uploaded records copied only to another store", first)
				}
				cl.upload("c")
				cl.upload("d")
				second := cl.backUp()
				if same && second.CopiedBytes != 0 || !same && second.Bytes != first.Bytes+second.CopiedBytes {
					t.Errorf("second backup = %+v after %+v, want no record copied that the store has", second, first)
				}
				time.Sleep(time.Second) // the sweep after the last upload reads the manifest too
				cl.tiers.SetFault(func(op, key string) error {
					if op == objectstest.Get && strings.Contains(key, "/tiers/") {
						t.Errorf("the backup of an idle partition reads %s, want no object of the tier read", key)
					}
					return nil
				})
				if idle := cl.backUp(); idle.CopiedBytes != 0 || idle.Bytes != second.Bytes {
					t.Errorf("backup of an idle partition = %+v after %+v, want nothing copied", idle, second)
				}
				cl.tiers.SetFault(nil)
				cl.expectInBackup(t, first.ID, "1[ 3:a 4:b ]5")
				if cl.deleteBackup(first.ID); same && len(cl.backups.Keys("production/data/")) > 0 {
					t.Error("the store keeps a copy of uploaded records, want it deleted with the first backup")
				}
				cl.expectInBackup(t, "", "1[ 3:a 4:b 5:c 6:d ]7")
			})
		})
	}
}

func TestBackupContinuesTierWithOverlappingCopy(t *testing.T) {
	withBackedUpTier(t, 1, true, func(t *testing.T, cl *backedUpTier) {
		cl.configure("local.retention.ms=-2", "remote.log.copy.disable=true", "internal.segment.bytes=100")
		for _, key := range []string{"a", "b", "c"} {
			cl.put(cl.orders, key, someValue)
		}
		first := cl.backUp()
		cl.configure("remote.log.copy.disable=false")
		cl.expectAfterSweeps("with the sealed segments", 1)
		if second := cl.backUp(); second.CopiedBytes != 0 || second.Bytes <= first.Bytes {
			t.Errorf("second backup = %+v after %+v, want the tier and the earlier copy", second, first)
		}
		cl.expectInBackup(t, "", "0[ 0:a 1:b 2:c ]3")
	})
}

func TestUploadedObjectsStayUntilTheirBackupIsDeleted(t *testing.T) {
	for name, remove := range map[string]func(*backedUpTier){
		"retention":      func(cl *backedUpTier) { cl.configure("retention.ms=1000") },
		"delete records": func(cl *backedUpTier) { cl.deleteBefore(2) },
		"turning off": func(cl *backedUpTier) {
			cl.configure("remote.storage.enable=false", "remote.log.delete.on.disable=true")
		},
		"topic deletion": func(cl *backedUpTier) { cl.any().DeleteTopics(cl.t.Context(), []wire.TopicRef{{ID: cl.orders}}) },
	} {
		t.Run(name, func(t *testing.T) {
			withBackedUpTier(t, 1, true, func(t *testing.T, cl *backedUpTier) {
				cl.upload("a")
				made := cl.backUp()
				cl.upload("later")
				remove(cl)
				cl.expectAfterSweeps("while the backup exists", 1)
				cl.backUp()
				cl.expectInBackup(t, made.ID, "0[ 0:a ]1")
				cl.deleteBackup(made.ID)
				cl.expectAfterSweeps("after the deletion of the backup", 0)
			})
		})
	}
}

func TestRecordsDeletedDuringBackupStayUntilItExpires(t *testing.T) {
	slow.Test(t)
	withBackedUpTier(t, 3, true, func(t *testing.T, cl *backedUpTier) {
		cl.awaitVoters(1, 2, 3)
		cl.upload("a")
		cl.backups.SetFault(func(op, key string) error {
			if op == objectstest.Put && strings.Contains(key, "/backups/") && strings.HasSuffix(key, ".manifest") {
				time.Sleep(sweepsTake)
			}
			return nil
		})
		cl.beginBackup(wire.CreateBackup{})
		time.Sleep(time.Second)
		cl.deleteBefore(1)
		cl.awaitBackup()
		leader := cl.leader(cl.orders, 0).sys.Self
		cl.kill(leader)
		cl.start(leader)
		cl.inSync(cl.orders, 1, 3)
		cl.expectAfterSweeps("under a new leader", 1)
		cl.expectInBackup(t, "", "0[ 0:a ]1")
		cl.any().alter(wire.ConfigResource{Type: wire.ConfigBroker}, "backup.retention.ms=1000")
		cl.backUp()
		cl.expectAfterSweeps("after the backup has expired", 0)
	})
}

func TestUploadedObjectsStayWithoutBackupURLAndWithDamagedManifest(t *testing.T) {
	withBackedUpTier(t, 1, true, func(t *testing.T, cl *backedUpTier) {
		cl.upload("a")
		manifest := "production/backups/" + cl.backUp().ID + ".manifest"
		cl.upload("later")
		cl.backups.Damage(manifest, -1)
		delete(cl.static, "backup.url")
		cl.kill(1)
		cl.startAll(1)
		cl.awaitOnlyInTier(cl.orders)
		cl.deleteBefore(2)
		cl.expectAfterSweeps("while the manifest is damaged", 2)
		cl.backups.Damage(manifest, -1)
		cl.expectAfterSweeps("after its repair", 1)
		cl.expectInBackup(t, "", "0[ 0:a ]1")
	})
}

func TestRestoredTopicIsTieredOnlyWhereBrokersHaveStore(t *testing.T) {
	withBackedUpTier(t, 1, true, func(t *testing.T, cl *backedUpTier) {
		cl.upload("a", "b")
		made := cl.backUp()
		cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: cl.orders}})
		cl.restore(wire.RestoreBackup{Topic: "orders"})
		again, _ := cl.any().View().Topic("orders")
		cl.awaitOnlyInTier(again.ID)
		cl.deleteBackup(made.ID)
		cl.expectAfterSweeps("of the restored topic", 1)
		cl.backUp()

		drill := startBackedUp(t, "drill", 1, cl.backups)
		defer drill.end()
		if notes := fmt.Sprint(drill.restore(wire.RestoreBackup{})); !strings.Contains(notes, "tiering is turned off for orders") {
			t.Errorf("notes = %s, want that tiering is turned off", notes)
		}
		time.Sleep(DefaultConfig().RetentionInterval + time.Second)
		if config, _ := drill.any().sys.Image.Load().TopicConfig(again.ID); config.Tiered {
			t.Error("the topic is tiered without a store, want it not tiered")
		}
		drill.expectVisible("orders", "0[ 0:a 1:b ]2")

		successor := startBackedUp(t, "successor", 1, cl.backups, "remote.storage.url", "file:///backups")
		defer successor.end()
		successor.restore(wire.RestoreBackup{})
		successor.awaitAtMost(time.Minute, "the successor has its own objects", func() bool { return len(cl.tiers.Keys("successor/tiers/")) > 0 })
	})
}

func TestBackupNeedsOtherStoreOfTiersOnlyForRecordsThatItLacks(t *testing.T) {
	withBackedUpTier(t, 1, false, func(t *testing.T, cl *backedUpTier) {
		cl.upload("a")
		object := cl.dataObjects()[0]
		cl.tiers.Damage(object, -1)
		cl.beginBackup(wire.CreateBackup{})
		if s := cl.awaitBackup(); !strings.Contains(s.Failed.Why, object) {
			t.Errorf("status with a damaged object = %+v, want a failure that names it", s)
		}
		cl.tiers.Damage(object, -1)
		cl.backUp()
		cl.tiers.SetFault(func(string, string) error { return errors.New("connection refused") })
		cl.put(cl.orders, "b", someValue)
		cl.expectInBackup(t, cl.backUp().ID, "0[ 0:a 1:b ]2")
	})
}

func TestBackupSkipsOnlyGapsThatEarlierVersionHasAccepted(t *testing.T) {
	for _, same := range []bool{true, false} {
		withBackedUpTier(t, 1, same, func(t *testing.T, cl *backedUpTier) {
			cl.upload("a")
			cl.put(cl.orders, "lost", someValue)
			if err := cl.any().partitions.View(cl.orders, 0).Log.AdvanceStart(2); err != nil {
				t.Fatal(err)
			}
			tp := wire.TopicPartition{Topic: cl.orders}
			if end, _ := cl.any().partitions.Cut(&wire.CutPartition{TopicPartition: tp}); !strings.Contains(fmt.Sprint(end.Err), "offsets 1 to 1") {
				t.Errorf("cut of a log with a gap = %v, want an error with the missing offsets", end.Err)
			}
			head, _ := cl.any().sys.Image.Load().Tier(tp)
			leader := metadata.TierLeader{TopicPartition: tp, Broker: 1, LeaderEpoch: head.Manifest.Epoch}
			if err := cl.any().tiers.Controller.AskForError(t.Context(), metadata.AdvanceTier{TierLeader: leader, Proposal: head.Skip(2)}); err != nil {
				t.Fatal(err)
			}
			cl.expectInBackup(t, cl.backUp().ID, "0[ 0:a ]2")
			for _, wait := range []func(){func() { cl.put(cl.orders, "b", someValue) }, func() { cl.upload() }} {
				wait()
				cl.beginBackup(wire.CreateBackup{Full: true})
				if s := cl.awaitBackup(); s.Failed.Number != 0 {
					t.Fatalf("backup has failed: %s", s.Failed.Why)
				}
				cl.expectInBackup(t, "", "0[ 0:a 2:b ]3")
			}
		})
	}
}
