package actors

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// startBackedUp starts a cluster that keeps its backups in a store. The settings have keys and values in turn.
func startBackedUp(t *testing.T, id string, brokers int, store objects.Store, settings ...string) *cluster {
	t.Helper()
	static := map[string]string{
		"backup.url": "file:///backups", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
		"share.coordinator.state.topic.num.partitions": "1", "store.delete.delay.ms": "0",
	}
	for pair := range slices.Chunk(settings, 2) {
		static[pair[0]] = pair[1]
	}
	cl := (&cluster{t: t, id: id, store: store, tune: func(cfg *Config) { cfg.Static = maps.Clone(static) }}).found(brokers)
	cl.awaitReady()
	return cl
}

// withProduction runs a test in virtual time, with the cluster "production" and the store of its backups.
func withProduction(t *testing.T, brokers int, test func(*testing.T, *cluster, *objectstest.Memory), settings ...string) {
	synctest.Test(t, func(t *testing.T) {
		store := objectstest.NewMemory()
		cl := startBackedUp(t, "production", brokers, store, settings...)
		defer cl.end()
		test(t, cl, store)
	})
}

func (cl *cluster) beginBackup(q wire.CreateBackup) {
	cl.t.Helper()
	if _, err := cl.any().CreateBackup(cl.t.Context(), q); err != nil {
		cl.t.Fatal(err)
	}
}

func (cl *cluster) awaitBackup() (s wire.BackupStatus) {
	cl.t.Helper()
	for began := time.Now(); time.Since(began) < 10*time.Minute; time.Sleep(200 * time.Millisecond) { // virtual time
		if s = cl.any().BackupStatus(cl.t.Context()); s.Running.Number == 0 {
			return s
		}
	}
	cl.t.Fatalf("status after ten minutes = %+v, want no running backup", s)
	return s
}

func (cl *cluster) backUp(exclude ...string) wire.Backup {
	cl.t.Helper()
	cl.beginBackup(wire.CreateBackup{Exclude: exclude})
	s := cl.awaitBackup()
	if s.Failed.Number != 0 {
		cl.t.Fatalf("backup has failed: %s", s.Failed.Why)
	}
	return s.Last
}

func (cl *cluster) beginRestore(q wire.RestoreBackup) []string {
	cl.t.Helper()
	begun, err := cl.any().RestoreBackup(cl.t.Context(), q)
	if err != nil {
		cl.t.Fatal(err)
	}
	return begun.Notes
}

func (cl *cluster) awaitRestore() {
	cl.t.Helper()
	cl.awaitAtMost(2*time.Minute, "the restore has ended", func() bool { return !cl.any().KnownBackups().Restore.Ended.IsZero() })
	if failure := cl.any().KnownBackups().Restore.Failure; failure != "" {
		cl.t.Fatalf("restore has failed: %s", failure)
	}
}

func (cl *cluster) restore(q wire.RestoreBackup) (notes []string) {
	cl.t.Helper()
	notes = cl.beginRestore(q)
	cl.awaitRestore()
	return notes
}

// expectVisible checks what a read_committed consumer gets from the first partition of a topic: the start, each offset with its key, and the end.
func (cl *cluster) expectVisible(name, want string) {
	cl.t.Helper()
	topic, _ := cl.any().View().Topic(name)
	leader := cl.leader(topic.ID, 0)
	cl.await("all records are committed", func() bool {
		view := leader.partitions.View(topic.ID, 0)
		return view != nil && view.LastStable == view.Log.EndOffset()
	})
	from, end := leader.offsets(topic.ID)
	got := fmt.Sprintf("%d[", from)
	for from < end {
		q := readCommitted(topic.ID, from)
		q.MaxBytes, q.AtLeastOne = 1, true
		f := leader.Fetch(q)
		batch := make([]byte, f.Records.Length)
		if f.Err != nil || f.Records.ReadInto(batch) != nil {
			cl.t.Fatalf("fetch at %d = %v, want a batch", from, f.Err)
		}
		f.Records.Release()
		h, _ := record.ParseHeader(batch)
		if !h.Control() && !slices.ContainsFunc(f.Aborted, func(a wire.AbortedTransaction) bool { return a.Producer == h.Producer }) {
			_ = record.Iterate(batch, 1<<20, func(r record.Record) error {
				if r.Offset >= from && string(r.Key) != "filler" {
					got += fmt.Sprintf(" %d:%s", r.Offset, r.Key)
				}
				return nil
			})
		}
		from = h.NextOffset()
	}
	if got += fmt.Sprintf(" ]%d", end); got != want {
		cl.t.Errorf("topic %s = %s, want %s", name, got, want)
	}
}

var someValue = []byte("value")

func TestRestoredClusterHasWholeTransactionsAndPositionsOfItsMoment(t *testing.T) {
	withProduction(t, 3, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		orders, logs := cl.smallTopic(3, "segment.ms", "1000"), cl.topic("logs", 1)
		cl.put(logs, "noise", someValue)
		cl.commitAt("readers", "logs", 1)
		p, open := newTxnClient(t, "a", wire.TransactionV2, cl.any), newTxnClient(t, "b", wire.TransactionV2, cl.any)
		cl.put(orders, "deleted", someValue)
		cl.putIn(p, orders, "committed")
		p.commitOffset(1)
		first := cl.backUp("lo*")
		p.end(true)
		p.awaitEnd(wire.TransactionCompleteCommit)
		cl.putIn(open, orders, "open")
		open.commitOffset(3)
		if _, err := cl.any().Forwarder().DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: orders, Before: 1}); err != nil {
			t.Fatal(err)
		}
		if second := cl.backUp("lo*"); second.Bytes != first.Bytes+second.CopiedBytes || second.Topics != 2 || second.ExcludedTopics != 1 {
			t.Errorf("second backup = %+v after %+v, want only new records copied, and one of two topics excluded", second, first)
		}
		open.end(true)

		for brokers, id := range map[int]string{1: first.ID, 3: ""} {
			drill := startBackedUp(t, fmt.Sprint("drill-", brokers), brokers, store)
			notes := drill.restore(wire.RestoreBackup{BackupRef: wire.BackupRef{ID: id}})
			drill.inSync(orders, 1, brokers)
			want, offset := "1[ 1:committed ]5", wire.Offset(1)
			if id != "" {
				want, offset = "0[ 0:deleted ]3", wire.NoOffset
			}
			drill.expectVisible("orders", want)
			drill.expectVisible("logs", "1[ ]1")
			if got := drill.coordinator("billing").stableOffset(); got != offset {
				t.Errorf("offset of the group on %d brokers = %d, want %d", brokers, got, offset)
			}
			drill.coordinator("readers").expectCommitted("readers", "logs", 1)
			if lowered := strings.Contains(strings.Join(notes, ";"), "replication factor"); lowered != (brokers == 1) || drill.any().uncleanElections.Load() > 0 {
				t.Errorf("restore on %d brokers has the notes %q and %d unclean elections", brokers, notes, drill.any().uncleanElections.Load())
			}
			drill.end()
		}
	})
}

func TestRestoredClusterHasProgressOfShareGroups(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		cl.any().fromStart("workers")
		cl.commitBatch(cl.any().topic("jobs", 1), recordsOf(10, wire.NoProducer, 0), "")
		a := joinShare(t, "workers", "a", cl.memberOrAny)
		a.take(10)
		a.mustAcknowledge(wire.AcknowledgeAccept, 0, 5)
		cl.backUp()
		drill := startBackedUp(t, "drill", 1, store)
		defer drill.end()
		drill.restore(wire.RestoreBackup{})
		wantTaken(t, "records after the restore", joinShare(t, "workers", "b", drill.memberOrAny).take(10), 2, 6, 9)
	})
}

func TestRestoredTopicTakesNoLivingProducerForDuplicate(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, _ *objectstest.Memory) {
		orders := cl.smallTopic(1)
		cl.commitBatch(orders, recordsOf(3, 7, 0), "")
		if _, err := cl.any().DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: orders, Before: 1}); err != nil {
			t.Fatal(err)
		}
		cl.backUp()
		cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: orders}})
		cl.restore(wire.RestoreBackup{Topic: "orders", As: "again"})
		again, _ := cl.any().View().Topic("again")
		cl.commitBatch(again.ID, recordsOf(3, 7, 0), "")
		if cl.expectVisible("again", "1[ 1: 2: 3: 4: 5: ]6"); again.ID == orders {
			t.Error("the restored topic has the id of the deleted one, want a new id")
		}
		if _, err := cl.any().RestoreBackup(t.Context(), wire.RestoreBackup{Topic: "missing"}); !errors.Is(err, wire.ResourceNotFound) {
			t.Errorf("restore of a topic that the backup lacks = %v, want RESOURCE_NOT_FOUND", err)
		}
	})
}

func TestRestoredCompactedTopicHasValuesOfItsMoment(t *testing.T) {
	withProduction(t, 1, func(_ *testing.T, cl *cluster, store *objectstest.Memory) {
		topic := cl.smallTopic(1, "cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "1000", "min.cleanable.dirty.ratio", "0")
		cl.put(topic, "first", someValue)
		cl.put(topic, "deleted", someValue)
		cl.backUp()
		cl.put(topic, "deleted", nil)
		cl.put(topic, "changed", someValue)
		cl.compactForMinutes(topic) // no backup has the tombstone

		var looks atomic.Int32                      // the first one is the maker's, before the cut
		store.SetFault(func(op, key string) error { // the broker begins to copy only after the value has changed
			if op == objectstest.Get && strings.HasSuffix(key, ".running") && looks.Add(1) == 2 {
				time.Sleep(2 * time.Second)
			}
			return nil
		})
		cl.beginBackup(wire.CreateBackup{})
		time.Sleep(time.Second)
		cl.put(topic, "changed", someValue)
		cl.awaitBackup()
		cl.restore(wire.RestoreBackup{Topic: "orders", As: "copy"})
		cl.expectVisible("copy", "0[ 0:first 3:changed ]8")
	})
}

func TestFailingStoreFailsBackupWithCauseAndHarmsNothing(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		topic := cl.smallTopic(1)
		cl.put(topic, "a", someValue)
		good := cl.backUp()
		for _, fault := range []error{objects.ErrFull, objects.ErrRefused, errors.New("connection refused"), objectstest.ErrHang} {
			for _, suffix := range []string{".running", ".data", ".manifest"} {
				store.SetFault(func(op, key string) error {
					if op == objectstest.Put && strings.HasSuffix(key, suffix) {
						return fault
					}
					return nil
				})
				cl.put(topic, "b", someValue)
				cl.beginBackup(wire.CreateBackup{})
				before := time.Now()
				if cl.put(topic, "c", someValue); time.Since(before) > 100*time.Millisecond {
					t.Errorf("a producer has waited %v for the store, want no wait", time.Since(before))
				}
				s := cl.awaitBackup()
				if hasCause := strings.Contains(s.Failed.Why, fault.Error()) || errors.Is(fault, objectstest.ErrHang); s.Failed.Number == 0 || !hasCause || s.Last != good {
					t.Errorf("status after %q for %s = %+v, want a failure with this cause after the first backup", fault, suffix, s)
				}
			}
		}
		store.SetFault(nil)
		if v, err := cl.any().VerifyBackup(t.Context(), wire.VerifyBackup{}); err != nil || v.Backup.ID != good.ID || v.Problems != nil {
			t.Errorf("verification = %+v, %v; want the first backup, intact", v, err)
		}
	})
}

func TestBackupOutlivesItsControllerAndLeaders(t *testing.T) {
	withProduction(t, 3, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		topic := cl.topic("orders", 3)
		cl.awaitVoters(1, 2, 3)
		cl.put(topic, "a", someValue)
		store.SetFault(func(op, key string) error {
			if op == objectstest.Put && strings.HasSuffix(key, ".data") {
				time.Sleep(3 * time.Second)
			}
			return nil
		})
		for _, victim := range []wire.BrokerID{1, 2, 3} {
			cl.beginBackup(wire.CreateBackup{Full: true})
			time.Sleep(time.Second)
			cl.kill(victim)
			if s := cl.awaitBackup(); s.LastNumber != int64(victim) {
				t.Fatalf("status after the loss of broker %d = %+v, want a complete backup", victim, s)
			}
			cl.start(victim)
			cl.inSync(topic, 3, 3)
		}
		cl.restore(wire.RestoreBackup{Topic: "orders", As: "copy"})
		cl.expectVisible("copy", "0[ 0:a ]1")
	})
}

func TestDamagedObjectStopsRestoreUntilItIsMendedAlsoAcrossPowerCuts(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		topic := cl.smallTopic(1)
		var last wire.Backup
		for _, key := range []string{"a", "b", "c"} {
			cl.put(topic, key, someValue)
			last = cl.backUp()
		}
		object := store.Keys("production/data/" + last.ID + "/")[0]
		drill := startBackedUp(t, "drill", 1, store)
		defer drill.end()

		content := store.Remove(object)
		if _, err := drill.any().RestoreBackup(t.Context(), wire.RestoreBackup{}); err == nil || !strings.Contains(err.Error(), object) {
			t.Fatalf("restore without %s = %v, want a refusal that names it", object, err)
		}
		if err := store.Put(t.Context(), object, content); err != nil {
			t.Fatal(err)
		}
		store.Damage(object, -1)
		drill.beginRestore(wire.RestoreBackup{})
		for seed := range uint64(3) {
			drill.await("the restore has stopped", func() bool { return drill.any().BackupStatus(t.Context()).Restore.Stopped })
			r := drill.any().BackupStatus(t.Context()).Restore
			if p, _ := drill.any().View().Partition(topic, 0); p.Leader != wire.NoBroker || r.PartitionsLeft != 1 || !strings.Contains(r.Problems[0], object) {
				t.Fatalf("restore = %+v with the leader %d, want the object named and no leader", r, p.Leader)
			}
			crashed := drill.disks[1].Crash(rand.New(rand.NewPCG(seed, 2)))
			drill.kill(1)
			drill.disks[1] = crashed
			drill.boots[1]++
			drill.startAll(1)
		}
		store.Damage(object, -1)
		drill.awaitRestore()
		drill.expectVisible("orders", "0[ 0:a 1:b 2:c ]3")
		if notes := drill.beginRestore(wire.RestoreBackup{}); len(notes) != 1 || !strings.Contains(notes[0], "restored already") {
			t.Errorf("notes of a repeated request = %q, want that the backup is restored already", notes)
		}
	})
}

func TestDeletingTopicGivesUpItsRestore(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		cl.put(cl.smallTopic(1), "a", someValue)
		source := cl.backUp()
		store.Damage(store.Keys("production/data/")[0], -1)
		cl.beginRestore(wire.RestoreBackup{Topic: "orders", As: "copy"})
		cl.await("the restore has stopped", func() bool { return cl.any().BackupStatus(t.Context()).Restore.Stopped })
		if meanwhile := cl.backUp(); meanwhile.Topics != 1 {
			t.Errorf("backup during the restore has %d topics, want only the original", meanwhile.Topics)
		}
		if _, err := cl.any().DeleteBackup(t.Context(), wire.BackupRef{ID: source.ID}); err == nil {
			t.Error("the backup is deleted during its restore, want a refusal")
		}
		cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{Name: "copy"}})
		cl.await("the restore has failed", func() bool { return strings.Contains(cl.any().KnownBackups().Restore.Failure, "deleted") })
	})
}

func TestScheduleMakesAndExpiresBackups(t *testing.T) {
	withProduction(t, 1, func(t *testing.T, cl *cluster, store *objectstest.Memory) {
		if time.Sleep(15 * time.Second); store.Requests(objectstest.Put) > 0 {
			t.Error("a new cluster without topics has made a backup, want none")
		}
		topic := cl.smallTopic(1)
		cl.any().alter(wire.ConfigResource{Type: wire.ConfigBroker}, "backup.retention.ms=25000")
		time.Sleep(5 * time.Second)
		for end := range wire.Offset(6) {
			cl.put(topic, "a", someValue)
			if _, err := cl.any().DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: end}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
		}
		list, err := cl.any().ListBackups(t.Context())
		if s := cl.any().KnownBackups(); err != nil || s.LastNumber != 7 || len(list.Backups) != 3 || len(store.Keys("production/data/")) != 3 {
			t.Fatalf("after 65 s: %d backups made, %d kept, objects %q, %v; want 7, 3 and three with data", s.LastNumber, len(list.Backups), store.Keys(""), err)
		}
		if _, err := cl.any().DeleteBackup(t.Context(), wire.BackupRef{ID: list.Backups[2].ID}); err != nil || cl.any().KnownBackups().Last != list.Backups[1] {
			t.Errorf("last backup after the deletion of the newest = %+v, %v; want %+v", cl.any().KnownBackups().Last, err, list.Backups[1])
		}
	}, "backup.interval.ms", "10000")
}

func TestUsersAreRestoredOnlyWithTheirKey(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		const key = "correct horse battery"
		store, stored := objectstest.NewMemory(), []byte("a stored key with its 32 bytes..")
		cl := startBackedUp(t, "production", 1, store, "backup.key", key)
		defer cl.end()
		credential := wire.ScramCredential{Salt: []byte("salt"), StoredKey: stored, ServerKey: stored, Iterations: 4096}
		users := []wire.AlterCredentials{{User: "alice", Set: []wire.MechanismCredential{{Mechanism: wire.ScramSHA256, Credential: credential}}}}
		if err := cl.any().AlterCredentials(t.Context(), users)[0]; err != nil {
			t.Fatal(err)
		}
		if made := cl.backUp(); made.Users != 1 || strings.Contains(string(store.Content(store.Keys("")[0])), string(stored)) {
			t.Errorf("backup has %d users, want one whose keys cannot be read", made.Users)
		}
		for own, want := range map[string]string{key: "restored", "": "left out", "another key of some length": "not the key"} {
			drill := startBackedUp(t, "drill", 1, store, "backup.key", own)
			begun, err := drill.any().RestoreBackup(t.Context(), wire.RestoreBackup{})
			got := fmt.Sprint(begun.Notes, err)
			if err == nil {
				drill.awaitRestore()
			}
			if _, exists := drill.any().View().Credentials().Credential("alice", wire.ScramSHA256); exists {
				got = "restored"
			}
			if drill.end(); !strings.Contains(got, want) {
				t.Errorf("outcome with the key %q = %s, want %q", own, got, want)
			}
		}
	})
}

func TestSecondBackupOfIdlePartitionsNeedsFewRequests(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		const partitions = 500
		store := objectstest.NewMemory()
		cl := startBackedUp(t, "production", 1, store)
		defer cl.end()
		topic, done := cl.any().topic("orders", partitions), make(chan wire.ProduceReply, partitions)
		for n := range int32(partitions) {
			cl.any().Produce(&wire.Produce{
				Topic: topic, Partition: n, Acks: wire.AcksAll, Batches: recordsOf(1, wire.NoProducer, 0), Done: produceDone(done), Deadline: time.Now().Add(time.Minute),
			})
		}
		for range partitions {
			<-done
		}
		first, before := cl.backUp(), store.Requests()
		if second := cl.backUp(); second.Bytes != first.Bytes || second.CopiedBytes != 0 || before > 20 || store.Requests()-before > 20 {
			t.Errorf("backups %+v and %+v need %d and %d requests, want nothing copied twice and at most 20 each", first, second, before, store.Requests()-before)
		}
	})
}
