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
// A mere kill needs the replay too: the tails are lost, and the kernel may still fail to write the pages of the segments.
func (d *Dir) replayJournal() error {
	r, err := journal.Open(d.fsys, d.path, d.identity.Version >= journalFormat)
	if err != nil {
		return fmt.Errorf("%w (if the file stays unreadable, move it away: the replicas then count as incomplete)", err)
	}
	d.journal.next.Serial = r.Serial
	if !r.HasRing() && r.Damage == nil && !r.Checkpoint.KeepRing {
		return nil
	}
	if r.Damage != nil {
		d.journalDamage = r.Damage
		d.metrics.JournalsDamaged.Inc()
		d.log.Error(`journal is damaged; the replicas in the directory may lack their newest records: see "troupe log rescue --help"`,
			"dir", d.path, "err", r.Damage)
	}
	plan, err := d.planReplay(r)
	if err == nil {
		err = d.replayAsFarAsFits(r, plan)
	}
	d.journal.keepsRing = err == nil && r.HasRing() && (r.Damage != nil || plan.stranded || r.Checkpoint.KeepRing)
	if err = errors.Join(err, r.Close()); err != nil {
		return err
	}
	return d.endJournal(r, plan)
}

// replayAsFarAsFits replays the entries, and sets Dir.postponed if the disk is too full for some logs. It then adds nothing to any
// segment, because the broker needs the remaining room to start, and to delete topics.
func (d *Dir) replayAsFarAsFits(r *journal.Reader, plan *replayPlan) error {
	if room := plan.room(func(l *plannedLog) int64 { return l.growth }); !d.makeRoom(r.Checkpoint.Shape, room.total()) {
		d.postponed.logs = room
	}
	err := d.withSpare(r.Checkpoint.Shape, func() error {
		// A kill may have come before the checkpoint was durable, or the deletion of a log whose entries the replay skips.
		if err := d.fsys.SyncDir(d.path); err != nil {
			return err
		}
		if err := d.markShort(plan); err != nil {
			return err
		}
		return d.replayEntries(r, plan)
	})
	if !disk.IsFull(err) {
		return err
	}
	// A quota, holes in the segments, or a file system that never overwrites: each entry may need room.
	_, free := d.Usage()
	d.postponed = postponedReplay{logs: plan.room(func(l *plannedLog) int64 { return l.entries }), unusable: free}
	if !d.ReplayPostponed() {
		return err
	}
	return nil
}

// makeRoom returns whether the disk has room for some bytes. It frees the spare end of the ring if little room would remain.
func (d *Dir) makeRoom(ring journal.Shape, bytes int64) bool {
	_, free := d.Usage()
	if free < 0 {
		return true // the writes will tell
	}
	if free < bytes+resumeBytes && ring.Exists() && journal.FreeSpare(d.fsys, d.path, ring) == nil {
		_, free = d.Usage()
	}
	return free >= bytes
}

// endJournal saves a checkpoint without a ring, and removes the ring or sets it aside. On a full disk, it leaves that to the keeper.
func (d *Dir) endJournal(r *journal.Reader, plan *replayPlan) error {
	save := d.journal.writeCheckpoint
	switch {
	case d.ReplayPostponed():
		d.log.Error("disk is too full to replay the journal; its records are safe, but their replicas stay offline until you free some room",
			"dir", d.path, "bytes", d.postponed.logs.total(), "partitions", len(d.postponed.logs))
	case r.Damage == nil && !r.Checkpoint.Exists() && !r.Checkpoint.KeepRing:
		save = func() error { return nil } // a crash has interrupted the creation or the removal of the ring
	case plan.raised:
		d.due.Or(dueJournal)
		save = d.writeCheckpoints
	}
	switch err := d.withSpare(r.Checkpoint.Shape, save); {
	case disk.IsFull(err): // the broker must start, so that retention and deletions can make room
		d.journal.ending = d.noteLowering(dueJournal)
		d.becomeFull()
	case err != nil:
		return err
	default:
		d.removeRing()
	}
	return nil
}

// keepRing sets the ring of an earlier process aside, if it may have the only copy of a record. That comes before the ordinary
// checkpoint that ends the journal, since the next start removes a ring that no checkpoint mentions.
//
// The next start also takes a missing ring for damage, and gives all logs a loss marker. So unless they have these markers already, a
// checkpoint first announces the renaming.
func (j *sharedJournal) keepRing() error {
	if !j.keepsRing {
		return nil
	}
	d := j.dir
	name := uniqueName(journal.RingFile, damagedSuffix)
	if d.journalDamage == nil {
		c, _ := j.nextCheckpoint() // this process has no entries yet
		c.KeepRing = true
		if err := c.Save(d.fsys, d.path); err != nil {
			return err
		}
	}
	if err := d.renameDurably(journal.RingFile, name); err != nil {
		return err
	}
	j.keepsRing = false
	d.log.Error(`journal is set aside, because it may have records that their logs lack; "troupe log rescue" saves them`,
		"file", filepath.Join(d.path, name))
	return nil
}

// JournalDamage returns what OpenDir has found wrong with the journal, or nil. Each log of the directory then gets a loss marker before
// it opens: see Log.LostDurable.
func (d *Dir) JournalDamage() error { return d.journalDamage }

// markShort durably saves the loss markers of a plan, except in the logs whose replay is postponed.
func (d *Dir) markShort(plan *replayPlan) error {
	var names []partitionName
	for name, l := range plan.logs {
		if l.short && !d.isPostponed(name) {
			names = append(names, name)
		}
	}
	errs := inParallel(len(names), syncConcurrency, func(i int) error {
		marker := filepath.Join(d.path, names[i].String(), lossMarkerFile)
		return writeFileAtomically(d.fsys, marker, encodeLossMarker(d.earlierRecovery[names[i]]), disk.Durably)
	})
	return cmp.Or(errs...)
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
	log  string
	base wire.Offset
}

// replayEntries durably writes the live entries to the segments. It also writes those below the recovery points: an entry has a
// checksum, and the recovery points of an older version have none.
func (d *Dir) replayEntries(from *journal.Reader, plan *replayPlan) error {
	began := d.cfg.Now()
	bytes := 0
	r := replay{dir: d, segments: map[replayedSegment][]journal.Entry{}}
	err := from.Each(func(e journal.Entry) error {
		name, _ := parsePartitionName(e.Log) // the plan has no invalid name
		if l := plan.logs[name]; l == nil || !belongsTo(e, l.id) || d.isPostponed(name) {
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
	if from.Checkpoint.Exists() && !d.ReplayPostponed() {
		d.log.Info("journal replayed", "dir", d.path, "bytes", bytes, "restored_bytes", plan.growth(), "took", d.cfg.Now().Sub(began))
	}
	return nil
}

func (r *replay) add(e journal.Entry) error {
	s := replayedSegment{e.Log, e.Base}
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

// write writes the collected entries of a segment. It skips a missing file, and entries that begin after the end of the file: see
// replayPlan.
func (r *replay) write(s replayedSegment) error {
	d := r.dir
	f, err := d.fsys.OpenFile(filepath.Join(d.path, s.log, offsetFile(s.base, logSuffix)), os.O_RDWR, 0)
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
