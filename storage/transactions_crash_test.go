package storage_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// transacted is the expected state of a log with transactions.
type transacted struct {
	flushed wire.Offset // end of the records that were reported durable
	wrong   string      // first wrong result of a read_committed consumer during the script; "" if there was none
}

func (k *transacted) clone() *transacted { c := *k; return &c }

// transactedSession is an open log with the state of its producers.
type transactedSession struct {
	k         *transacted
	dir       *storage.Dir
	log       *storage.Log
	synced    chan storage.Synced
	truncated chan storage.Truncated
	producers map[wire.ProducerID]wire.ProducerBatch
	recovered bool // the list of producers is complete
}

func openTransacted(fsys disk.FS, boot string, k *transacted) (*transactedSession, error) {
	s := &transactedSession{k: k, synced: make(chan storage.Synced, 1000), truncated: make(chan storage.Truncated, 1)}
	cfg := dirConfig(boot)
	cfg.Cleaning.Interval = 0 // the tests start each compaction themselves
	var err error
	if s.dir, err = storage.OpenDir(fsys, "data", cfg, nopLogger()); err != nil {
		return nil, err
	}
	logCfg := storage.DefaultLogConfig()
	logCfg.SegmentBytes, logCfg.IndexIntervalBytes, logCfg.Fsync = 500, 150, false
	logCfg.Compact, logCfg.Delete, logCfg.MinDirtyRatio, logCfg.DeleteRetention = true, false, 0.1, 0
	logCfg.Synced = func(synced storage.Synced) { s.synced <- synced }
	logCfg.Truncated = func(c storage.Truncated) { s.truncated <- c }
	logCfg.Producers = storage.Freezing(func() []wire.ProducerBatch {
		if !s.recovered {
			return nil
		}
		list := []wire.ProducerBatch{}
		for _, p := range s.producers {
			list = append(list, p)
		}
		return list
	})
	if s.log, err = s.dir.OpenLog(crashRef, logCfg); err == nil {
		err = s.recover()
	}
	if err != nil {
		return nil, errors.Join(err, s.dir.Close())
	}
	return s, nil
}

func (s *transactedSession) recover() error {
	s.producers, s.recovered = map[wire.ProducerID]wire.ProducerBatch{}, false
	err := s.log.RecoverProducers(func(batches []wire.ProducerBatch) {
		for _, b := range batches {
			s.producers[b.Producer] = b
		}
	}, s.appended)
	s.recovered = err == nil
	return err
}

// appended updates the state of the producers.
func (s *transactedSession) appended(h record.Header, m *record.Marker) {
	p, known := s.producers[h.Producer]
	if !known {
		p = wire.ProducerBatch{Producer: h.Producer, LastOffset: wire.NoOffset, CurrentTxnStart: wire.NoOffset}
	}
	switch {
	case h.Control() && m != nil:
		p.CurrentTxnStart = wire.NoOffset
	case h.Control():
	case h.Transactional() && h.Count > 0 && p.CurrentTxnStart == wire.NoOffset:
		p.CurrentTxnStart = h.BaseOffset
		fallthrough
	default:
		p.LastOffset = h.LastOffset()
	}
	s.producers[h.Producer] = p
}

func (s *transactedSession) append(batch []byte, m *record.Marker) error {
	if _, _, err := s.log.Append(batch, 1); err != nil {
		return err
	}
	h, err := record.ParseHeader(batch)
	s.appended(h, m)
	s.log.SetStableOffset(s.stable())
	return err
}

// stable returns the first offset of the oldest open transaction, or math.MaxInt64.
func (s *transactedSession) stable() wire.Offset {
	stable := wire.Offset(math.MaxInt64)
	for _, p := range s.producers {
		if p.CurrentTxnStart != wire.NoOffset {
			stable = min(stable, p.CurrentTxnStart)
		}
	}
	return stable
}

// put appends records of a producer. Their keys repeat, so that compaction can remove some records.
func (s *transactedSession) put(producer wire.ProducerID, batches int) func() error {
	return func() error {
		for range batches {
			var b record.Builder
			b.Reset(record.None, 0, true)
			base := s.log.EndOffset()
			for i := range base%2 + 1 {
				b.Append(noon.UnixMilli(), fmt.Appendf(nil, "key-%d", (base+i)%5), fmt.Appendf(nil, "%d", base+i), nil)
			}
			if err := s.append(bytes.Clone(b.Finish(producer, 0, wire.Sequence(base))), nil); err != nil {
				return err
			}
		}
		return nil
	}
}

func (s *transactedSession) end(producer wire.ProducerID, commits bool) func() error {
	return func() error {
		m := record.Marker{Commit: commits}
		return s.append(record.EncodeMarker(wire.ProducerIdentity{Producer: producer}, m, noon.UnixMilli()), &m)
	}
}

func (s *transactedSession) commit() error {
	if err := awaitSync(s.log, s.synced, &s.k.flushed); err != nil {
		return err
	}
	s.log.SetHighWatermark(s.log.FlushedOffset())
	s.dir.Tick()
	return s.dir.Err()
}

func (s *transactedSession) clean() error {
	s.dir.Clean()
	return s.dir.Err()
}

func (s *transactedSession) truncate(back wire.Offset) func() error {
	return func() error {
		to := s.log.EndOffset() - back
		s.k.flushed = min(s.k.flushed, to-3) // the truncation removes whole batches, so the new end may be a little lower
		s.log.RequestTruncate(to, false)
		if c := <-s.truncated; c.Err != nil {
			return c.Err
		}
		return s.recover()
	}
}

// transactedRecord is a record with its offset and its producer.
type transactedRecord struct {
	offset   wire.Offset
	producer wire.ProducerID
	value    string
}

// compare reads the log as a read_committed consumer does. It checks that the consumer gets exactly the records of
// committed transactions.
func (s *transactedSession) compare() error {
	all, outcomes, err := s.readAll()
	if err != nil {
		return err
	}
	for from := s.log.StartOffset(); from < s.log.EndOffset(); from += 7 {
		upTo, want := min(s.stable(), s.log.EndOffset()), []transactedRecord{}
		for _, r := range all {
			if r.offset >= from && r.offset < upTo && outcomes[r.offset] {
				want = append(want, r)
			}
		}
		got, err := s.readCommitted(from, upTo)
		if err != nil {
			return err
		}
		if !slices.Equal(got, want) && s.k.wrong == "" {
			s.k.wrong = fmt.Sprintf("consumer read %v from %d up to %d, want %v", got, from, upTo, want)
		}
	}
	return nil
}

// readAll returns all records, and whether the next marker of their producer commits them.
func (s *transactedSession) readAll() (all []transactedRecord, committed map[wire.Offset]bool, err error) {
	committed = map[wire.Offset]bool{}
	for from, end := s.log.StartOffset(), s.log.EndOffset(); from < end; {
		b, next, _, err := s.log.ReadBuffer(from, end, 1<<20)
		if err != nil || b == nil {
			return nil, nil, errors.Join(err, fmt.Errorf("read at offset %d returned no records, want those up to %d", from, end))
		}
		for rest := b.Bytes; len(rest) > 0; {
			h, batch, after, _ := record.Next(rest)
			if m, isMarker, _ := record.ParseMarker(batch); h.Control() && isMarker {
				for _, r := range all {
					if _, decided := committed[r.offset]; !decided && r.producer == h.Producer {
						committed[r.offset] = m.Commit
					}
				}
			} else if !h.Control() {
				all = append(all, recordsOf(&h, batch)...)
			}
			rest = after
		}
		b.Release()
		from = next
	}
	return all, committed, nil
}

func recordsOf(h *record.Header, batch []byte) (list []transactedRecord) {
	_ = record.Iterate(batch, 1<<20, func(r record.Record) error {
		list = append(list, transactedRecord{r.Offset, h.Producer, string(r.Value)})
		return nil
	})
	return list
}

func (s *transactedSession) readCommitted(from, upTo wire.Offset) ([]transactedRecord, error) {
	list, first := []transactedRecord{}, from
	for from < upTo {
		records, aborted, err := s.log.ReadCommitted(from, upTo, 300, true)
		if err != nil || records.Length == 0 {
			return list, err
		}
		content := make([]byte, records.Length)
		err = records.ReadInto(content)
		records.Release()
		if err != nil {
			return nil, err
		}
		skipped := map[wire.ProducerID]bool{}
		for {
			h, batch, rest, err := record.Next(content)
			if err != nil {
				break
			}
			for ; len(aborted) > 0 && aborted[0].FirstOffset <= h.LastOffset(); aborted = aborted[1:] {
				skipped[aborted[0].Producer] = true
			}
			switch m, isMarker, _ := record.ParseMarker(batch); {
			case h.Control():
				skipped[h.Producer] = skipped[h.Producer] && (!isMarker || m.Commit)
			case !skipped[h.Producer]:
				list = append(list, recordsOf(&h, batch)...)
			}
			content, from = rest, h.NextOffset()
		}
	}
	return slices.DeleteFunc(list, func(r transactedRecord) bool { return r.offset < first }), nil
}

// transactionScript writes transactions that span several segments. Compactions remove records and markers of these transactions, and a
// truncation removes a marker. The script also has a clean restart.
func transactionScript(fsys disk.FS, k *transacted) error {
	s, err := openTransacted(fsys, "boot-1", k)
	if err != nil {
		return err
	}
	err = steps(
		s.put(1, 3), s.put(2, 2), s.end(1, false), s.put(1, 2), s.commit, s.put(1, 4), s.end(2, true), s.put(2, 3), s.end(1, false),
		s.put(1, 1), s.end(1, true), s.commit, s.compare, s.clean, s.compare, s.put(3, 2), s.end(2, false), s.end(3, true),
		s.commit, s.clean, s.put(1, 5), s.end(1, false), s.truncate(3), s.compare, s.end(1, true), s.put(1, 3), s.commit, s.clean, s.compare,
	)
	if err = errors.Join(err, s.dir.Close()); err != nil {
		return err
	}
	if s, err = openTransacted(fsys, "boot-1", k); err != nil {
		return err
	}
	err = steps(s.compare, s.put(2, 2), s.end(1, false), s.end(2, true), s.commit, s.clean, s.put(1, 2), s.compare)
	return errors.Join(err, s.dir.Close())
}

func (k *transacted) check(t *testing.T, fsys disk.FS, boot string) {
	t.Helper()
	s, err := openTransacted(fsys, boot, k)
	if err != nil {
		t.Fatalf("opening the log after a crash returned %v, want no error", err)
	}
	if end := s.log.EndOffset(); end < k.flushed {
		t.Errorf("the log ends at %d, want at least %d", end, k.flushed)
	}
	err = steps(s.compare, s.put(1, 2), s.put(4, 1), s.end(1, false), s.compare, s.commit, s.clean, s.compare)
	if err = errors.Join(err, s.dir.Close()); err != nil {
		t.Errorf("use of the log after recovery returned %v, want no error", err)
	}
	if k.wrong != "" {
		t.Error(k.wrong)
	}
	damage, err := storage.Verify(fsys, "data")
	damage = slices.DeleteFunc(damage, func(d disk.Damage) bool { return strings.HasSuffix(d.File, ".snapshot") }) // a power cut may leave incomplete snapshots
	if err != nil || len(damage) > 0 {
		t.Errorf("Verify found %v, %v; want no damage", damage, err)
	}
}

func TestReadCommittedReturnsExactlyCommittedRecordsAfterCrash(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for left := range stoppedAtEach(t, transactionScript, 1) {
		for seed := range uint64(4) {
			left.powerCut(t, seed)
		}
		left.kill(t)
	}
}

func TestReadCommittedReturnsExactlyCommittedRecordsAfterDiskFault(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for left := range failedAtEach(t, transactionScript,
		faultfs.Rule{Kind: faultfs.Open, Err: syscall.EMFILE},
		faultfs.Rule{Kind: faultfs.Close},
	) {
		left.powerCut(t, 1)
		left.kill(t)
	}
}
