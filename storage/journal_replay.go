package storage

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
)

// replayJournal writes the live entries of an earlier process to their segments, and ends its journal. Ordinary recovery then finds
// these records. The journal's files change last, so after a crash the next start repeats every step.
//
// A mere kill needs the replay too: the kernel may still fail to write the pages of the segments.
func (d *Dir) replayJournal() error {
	r, err := journal.Open(d.fsys, d.path, d.identity.Version >= journalFormat)
	if err != nil {
		return fmt.Errorf("%w (if the file stays unreadable, move it away: the replicas then count as incomplete)", err)
	}
	d.journal.next.Serial = r.Serial
	if !r.HasRing() && r.Damage == nil {
		return nil
	}
	if r.Damage != nil {
		return d.salvageJournal(r)
	}
	replayed := false
	err = d.withSpare(r.Checkpoint.Shape, func() error {
		// A kill may have come before the checkpoint was durable, or the deletion of a log whose entries the replay skips.
		if err := d.fsys.SyncDir(d.path); err != nil || !r.Checkpoint.Exists() {
			return err
		}
		if err := d.replayEntries(r); err != nil {
			return err
		}
		replayed = true
		return d.journal.writeCheckpoint()
	})
	if replayed && disk.IsFull(err) { // the broker must start, so that retention and deletions can make room
		d.journal.ending = d.noteLowering(dueJournal)
		d.becomeFull()
		return r.Close()
	}
	if err = errors.Join(err, r.Close()); err == nil {
		d.removeRing()
	}
	return err
}

// salvageJournal replays what is left of a damaged journal, and keeps its file. It is unknown which logs had the lost entries, so all
// logs become short.
func (d *Dir) salvageJournal(r *journal.Reader) error {
	d.journalDamage = r.Damage
	d.metrics.JournalsDamaged.Inc()
	d.log.Error("journal is damaged; the replicas in the directory may lack their newest records", "dir", d.path, "err", r.Damage)
	err := d.withSpare(r.Checkpoint.Shape, func() error {
		if err := d.markAllShort(); err != nil {
			return err
		}
		return d.replayEntries(r)
	})
	if err = errors.Join(err, r.Close()); err == nil && r.HasRing() {
		err = d.renameDurably(journal.RingFile, uniqueName(journal.RingFile, damagedSuffix))
	}
	if err != nil {
		return err
	}
	return d.journal.writeCheckpoint()
}

// JournalDamage returns what OpenDir has found wrong with the journal, or nil. Each log of the directory has then got a loss marker:
// see Log.LostDurable.
func (d *Dir) JournalDamage() error { return d.journalDamage }

func (d *Dir) markAllShort() error {
	names, err := d.partitionNames()
	errs := inParallel(len(names), syncConcurrency, func(i int) error {
		marker := filepath.Join(d.path, names[i].String(), lossMarkerFile)
		return writeFileAtomically(d.fsys, marker, encodeLossMarker(d.earlierRecovery[names[i]]), disk.Durably)
	})
	return cmp.Or(err, cmp.Or(errs...))
}

// replayBytes limits the memory for entries that are collected, so that each segment gets few writes.
const replayBytes = 16 << 20

// replay collects entries by segment.
type replay struct {
	dir      *Dir
	segments map[replayedSegment][]journal.Entry // adjacent entries are joined
	bytes    int
}

type replayedSegment struct {
	log   string
	topic wire.TopicID
	base  wire.Offset
}

// replayEntries durably writes the live entries above the recovery points to the segments.
func (d *Dir) replayEntries(from *journal.Reader) error {
	began, bytes, missing := d.cfg.Now(), 0, false
	r := replay{dir: d, segments: map[replayedSegment][]journal.Entry{}}
	err := from.Each(func(e journal.Entry) error {
		missing = d.expectJournaled(e) || missing
		if !d.earlierRecovery.needs(e) {
			return nil
		}
		bytes += len(e.Batches)
		return r.add(e)
	})
	if err == nil {
		err = r.flush()
	}
	if err == nil && bytes > 0 && d.syncer.volume != nil {
		err = d.syncer.volume.Sync()
	}
	if err != nil {
		d.removeBootCheckpoint() // the kernel may have dropped pages
		return err
	}
	d.log.Info("journal replayed", "dir", d.path, "bytes", bytes, "took", d.cfg.Now().Sub(began))
	if missing {
		return d.writeCheckpoints()
	}
	return nil
}

// needs returns whether an entry has records above these recovery points.
func (c offsetCheckpoint) needs(e journal.Entry) bool {
	name, err := parsePartitionName(e.Log)
	return err == nil && e.End > c[name]
}

func (r *replay) add(e journal.Entry) error {
	s := replayedSegment{e.Log, e.Topic, e.Base}
	entries := r.segments[s]
	if n := len(entries) - 1; n >= 0 && entries[n].At+int64(len(entries[n].Batches)) == e.At {
		entries[n].Batches = append(entries[n].Batches, e.Batches...)
	} else {
		e.Batches = slices.Clone(e.Batches)
		r.segments[s] = append(entries, e)
	}
	if r.bytes += len(e.Batches); r.bytes < replayBytes {
		return nil
	}
	return r.flush()
}

func (r *replay) flush() error {
	segments := slices.Collect(maps.Keys(r.segments))
	errs := inParallel(len(segments), syncConcurrency, func(i int) error { return r.write(segments[i]) })
	clear(r.segments)
	r.bytes = 0
	return cmp.Or(errs...)
}

// write writes the collected entries of a segment. It skips a missing file, and entries that begin after the end of the file. If that is
// damage rather than retention or a deletion, the log lacks synced bytes, and recovery reports it.
func (r *replay) write(s replayedSegment) error {
	d := r.dir
	path := filepath.Join(d.path, s.log)
	if id, err := loadTopicID(d.fsys, path); err == nil && id != s.topic { // an operator can still repair an unreadable id
		return nil
	}
	f, err := d.fsys.OpenFile(filepath.Join(path, offsetFile(s.base, logSuffix)), os.O_RDWR, 0)
	if disk.IsMissing(err) {
		return nil
	} else if err != nil {
		return err
	}
	size, err := f.Size()
	for _, e := range r.segments[s] {
		if err == nil && e.At <= size {
			_, err = f.WriteAt(e.Batches, e.At)
			size = max(size, e.At+int64(len(e.Batches)))
		}
	}
	if err == nil && d.syncer.volume == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
