package node_test

import (
	"context"
	"errors"
	"path"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// fillTails leaves the last records of the topics "one", "two" and "three" in tails on all their replicas.
func (s *journalShop) fillTails() {
	s.T.Helper()
	for range 3 { // only the first append after a pause is written at once
		s.produceToAll()
	}
	s.expectTails()
}

func (s *journalShop) expectTails() {
	s.T.Helper()
	for i, b := range s.Brokers {
		if got, want := storage.InspectJournal(b.Disk(), secondDir).OnlyInJournal(), 3-i; len(got) != want {
			s.T.Fatalf("records that are only in the journal of broker %d = %+v, want some of %d logs", b.ID, got, want)
		}
	}
}

func TestKillOfAllBrokersLosesTailsAndReplaysRestoreThem(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inJournalShop(t, 1<<20, func(s *journalShop) {
		s.fillTails()
		s.killAll()
		time.Sleep(5 * time.Second) // the killed processes write nothing more
		s.expectTails()
		for _, b := range s.Brokers {
			b.Start(nil)
		}
		s.Await("the brokers serve clients", s.allReady)
		s.expectAllRecords()
		log := strings.Join(s.Log.Lines(), "")
		if got := strings.Count(log, "restored_bytes=") - strings.Count(log, "restored_bytes=0"); got != 3 {
			s.T.Errorf("replays that have restored records = %d, want 3", got)
		}
	})
}

func TestReplicaThatLosesTailsAndJournalWaitsForIntactOne(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inJournalShop(t, 1<<20, func(s *journalShop) {
		s.keptInOne = len(s.committed["one"]) + 1
		s.fillTails()
		s.killAll()
		s.Must("remove the journal", func(context.Context) error { return s.victim.Disk().Remove(path.Join(secondDir, journal.RingFile)) })
		s.expectWaitForIntactReplica()
	})
}

// The only broker runs out of space while its tails have acknowledged records.
func TestFullDiskLosesNoRecordOfTails(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for name, c := range map[string]struct {
		end       func(*virtual.Broker) // nil: the broker keeps running
		staysFull bool                  // the disk is still full at the next start
	}{
		"running":                  {},
		"stop":                     {end: (*virtual.Broker).Stop},
		"kill":                     {end: (*virtual.Broker).Kill},
		"stop, start without room": {end: (*virtual.Broker).Stop, staysFull: true},
		"kill, start without room": {end: (*virtual.Broker).Kill, staysFull: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inSoleShop(t, shopLedger{committed: map[string][]client.Record{}}, func(s *shop) {
				b := s.Brokers[0]
				s.fillTailsOfSoleBroker()
				fillCompletely(b.Faults())
				s.expectReadsButNoWrites()
				if !needsReplay(b, virtual.Data) {
					s.T.Fatal("no record is only in the journal, want those of the tails")
				}
				if c.staysFull {
					b.WrapFS = fillCompletely
				}
				if c.end != nil {
					c.end(b)
					b.Start(nil)
					s.Await("the broker serves clients", s.allReady)
				}
				s.expectWorkWithRoom()
			})
		})
	}
}

// fillCompletely lets no segment grow, even after the journal has freed its spare end. It leaves room for the metadata log, because the
// broker may end without that.
func fillCompletely(below disk.FS) disk.FS {
	full := below.(*faultfs.FS)
	full.SetFree(256 << 10)
	full.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Base("*.log"), Times: -1, Err: syscall.ENOSPC, Short: 20})
	return full
}

// expectWorkWithRoom gives the only broker free space again, and checks that it has all records and takes new ones.
func (s *shop) expectWorkWithRoom() {
	s.T.Helper()
	b := s.Brokers[0]
	b.Faults().SetFree(-1)
	b.Faults().Heal()
	time.Sleep(20 * time.Second) // a broker that had no room for the replay restarts
	s.reconnect()
	s.produce("orders", nil)
	s.produce("other", nil)
	s.readAll()
	b.Stop()
	if damage, err := storage.Verify(b.Disk(), virtual.Data); err != nil || len(damage) > 0 || needsReplay(b, virtual.Data) {
		s.T.Errorf("damage after a clean stop = %v, %v; want none, and complete segments", damage, err)
	}
}

func (s *shop) fillTailsOfSoleBroker() {
	s.Found()
	s.reconnect()
	s.createTopic("orders", nil, 1)
	s.createTopic("other", nil, 1)
	for range 2 {
		time.Sleep(1100 * time.Millisecond) // the first round causes a journal
		for range earlyRecords {
			s.produce("orders", nil)
			s.produce("other", nil)
		}
	}
	if !needsReplay(s.Brokers[0], virtual.Data) {
		s.T.Fatal("no record is only in the journal, want some in tails")
	}
}

func (s *shop) readAll() {
	s.T.Helper()
	for topic := range s.committed {
		s.Must("read "+topic, func(ctx context.Context) error { return s.read(ctx, topic) })
	}
}

// expectReadsButNoWrites checks the only broker, whose disk has just become full.
func (s *shop) expectReadsButNoWrites() {
	s.T.Helper()
	b := s.Brokers[0]
	time.Sleep(3 * time.Second) // for several attempts to write the tails
	s.readAll()
	topic, _ := b.Node().Broker().View().Topic("orders")
	var batch record.Builder
	batch.Append(time.Now().UnixMilli(), nil, []byte("refused"), nil)
	done := make(produceDone, 1)
	b.Node().Broker().Produce(&wire.Produce{
		Topic: topic.ID, Acks: wire.AcksAll, Batches: batch.Finish(wire.NoProducer, -1, -1), Done: done, Deadline: time.Now().Add(time.Second),
	})
	if reply := <-done; !errors.Is(reply.Err, wire.KafkaStorageError) {
		s.T.Errorf("reply to a produce = %+v, want the retriable %v", reply, wire.KafkaStorageError)
	}
	s.readAll()
	if log := s.Log.Summary(); strings.Contains(log, "level=ERROR") {
		s.T.Errorf("the broker has logged an error, want only warnings:\n%s", log)
	}
}

type produceDone chan wire.ProduceReply

// ProduceDone implements wire.ProduceDone.
func (d produceDone) ProduceDone(_ int, reply wire.ProduceReply) { d <- reply }
