package node_test

import (
	"bytes"
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

const soleJournalBytes = 1 << 20

// soleOutages end a cluster of one broker.
var soleOutages = []outage{outages[0], powerCutOutages[0]}

// usualSoleRows are the rows of the sole replica that run without the flag -thorough.
var usualSoleRows = []string{
	"recovery-point-offset-checkpoint/raised-offset/power-cut",
	"log-start-offset-checkpoint/raised-offset/power-cut",
	"partition.metadata/flipped-in-middle/power-cut",
	"partition-directory/deleted/power-cut",
	"journal/flipped-in-frame/power-cut",
}

// Each row damages one kind of file of a broker that has the only replica of each partition. Unless the damage has destroyed records or
// metadata, readers must get exactly the committed records. Otherwise the broker must say so, and delete no record that was left.
func TestDamagedDiskOfSoleReplicaLosesOnlyDestroyedRecords(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	unseen := slices.Clone(usualSoleRows)
	for _, o := range soleOutages {
		f := newSoleFixture(t, o)
		for _, kind := range fileKinds {
			for _, damage := range fileDamages {
				row := path.Join(kind.name, damage.name, o.name)
				if !*thorough && !slices.Contains(usualSoleRows, row) || !f.has(kind) {
					continue
				}
				files, changed := f.history.damaged(t, kind, damage)
				if !changed {
					continue
				}
				unseen = slices.DeleteFunc(unseen, func(usual string) bool { return usual == row })
				t.Run(row, func(t *testing.T) {
					t.Parallel()
					f.run(t, func(s *shop) { s.surviveAlone(files, kind, mayDestroy(kind, damage, o)) })
				})
			}
		}
	}
	if len(unseen) > 0 {
		t.Errorf("the table lacks the rows %q of usualSoleRows", unseen)
	}
}

// mayDestroy returns whether a damage can destroy records or metadata, of which no second copy exists.
func mayDestroy(kind fileKind, damage fileDamage, o outage) bool {
	switch kind.name {
	case journal.RingFile, journal.CheckpointFile:
		return o.name == "power-cut"
	case "partition.metadata":
		return !strings.HasPrefix(damage.name, "flipped-in")
	}
	suffixes := []string{"-directory", ".log", ".wal", "-metadata.snapshot", "meta.json"}
	return slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(kind.name, s) })
}

// soleFixture is a shop with one broker, after an outage.
type soleFixture struct {
	history diskHistory
	ledger  shopLedger
	stopped time.Time
}

func inSoleShop(t *testing.T, ledger shopLedger, do func(*shop)) {
	t.Helper()
	virtual.Run(t, func(w *virtual.World) {
		do(&shop{Cluster: w.NewCluster(1, withJournal(soleJournalBytes)), shopLedger: ledger})
	})
}

func newSoleFixture(t *testing.T, o outage) *soleFixture {
	t.Helper()
	f := &soleFixture{}
	inSoleShop(t, shopLedger{committed: map[string][]client.Record{}}, func(s *shop) {
		b := s.Brokers[0]
		s.Found()
		s.reconnect()
		s.createShopTopics(1)
		s.write()
		s.deleteOrders(1)
		b.Stop()
		f.history.stopped = diskCopy(b.Copy(virtual.Data))
		b.Start(nil)
		s.Await("the broker serves clients", s.allReady)
		s.reconnect()
		for round := range 4 {
			time.Sleep(1100 * time.Millisecond) // for compaction and checkpoints
			f.history.running = append(f.history.running, diskCopy(b.Copy(virtual.Data)))
			s.write()
			if round == 1 {
				s.deleteOrders(1)
			}
		}
		s.produce("orders", nil) // not the first record of its segment, so it is only in the journal
		time.Sleep(1100 * time.Millisecond)
		o.stop(s.Cluster)
		f.history.last = diskCopy(b.Copy(virtual.Data))
		f.ledger = s.shopLedger
		f.stopped = time.Now()
	})
	if t.Failed() {
		t.FailNow()
	}
	return f
}

func (f *soleFixture) has(kind fileKind) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(f.history.last)), kind.matches)
}

func (f *soleFixture) run(t *testing.T, do func(*shop)) {
	t.Helper()
	inSoleShop(t, f.ledger.clone(), func(s *shop) {
		time.Sleep(time.Until(f.stopped))
		do(s)
	})
}

// surviveAlone runs one row of the table.
func (s *shop) surviveAlone(files diskCopy, kind fileKind, mayBeDestroyed bool) {
	b := s.Brokers[0]
	b.Restore(virtual.Data, virtual.Files(files))
	b.Start(nil)
	time.Sleep(10 * time.Second) // for the start, and for the removal of files
	if mayBeDestroyed {
		s.expectKept(files)
		if kind.name != "data-directory" { // an older copy of everything leaves no evidence
			s.expectNoSilentLoss()
		}
		return
	}
	s.Await("the broker serves clients", s.allReady)
	s.reconnect()
	s.expectCommitted("after the start")
	s.write()
	s.expectCommitted("after new records")
}

// expectKept checks that the disk still has each committed record of orders that the damaged files had.
func (s *shop) expectKept(damaged diskCopy) {
	now := diskCopy(s.Brokers[0].Copy(virtual.Data))
	for _, r := range s.committed["orders"] {
		if damaged.has(r.Value) && !now.has(r.Value) {
			s.T.Errorf("the broker has deleted the only copy of %s", describeRecord(r))
		}
	}
}

// expectNoSilentLoss checks that the broker has logged an error, unless all records of orders are readable.
func (s *shop) expectNoSilentLoss() {
	if strings.Contains(s.Log.Summary(), "ERROR") {
		return
	}
	s.client = s.Connect(s.Brokers[0])
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := s.read(ctx, "orders"); err != nil && !strings.Contains(s.Log.Summary(), "ERROR") {
		s.T.Errorf("the broker has logged no error, but %v", err)
	}
}

func (d diskCopy) has(value []byte) bool {
	for _, content := range d {
		if bytes.Contains(content, value) {
			return true
		}
	}
	return false
}
