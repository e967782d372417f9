package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// JournalReport says what the next OpenDir would find in a journal.
type JournalReport struct {
	File   string // path of the ring, which need not exist
	Damage error  // why durable records may be lost, or nil

	serial  uint64                    // of the checkpoint
	patches map[string][]segmentPatch // by the absolute path of the segment
}

// JournalRecords are consecutive records that the journal has, but their segment lacks.
type JournalRecords struct {
	Segment     string
	First, Last wire.Offset
}

// InspectJournal compares the segments at a path with the journal of their log directory. The path is one that Dump accepts.
// InspectJournal writes nothing, and may run while a broker uses the directory.
func InspectJournal(fsys disk.FS, path string) JournalReport {
	root, log, found := findLogDirectory(fsys, path)
	if !found {
		return JournalReport{}
	}
	first := readJournal(fsys, root, func(r JournalReport, e journal.Entry) {
		if log == "" || e.Log == log {
			r.compare(fsys, filepath.Join(root, e.Log), e)
		}
	})
	if first.Damage == nil && len(first.patches) == 0 {
		return first
	}
	// A running broker saves a checkpoint before it removes bytes, and a frame that it was writing is complete by now. So a finding
	// counts only if a second pass agrees. The patches whose entries are still live are the tails of that broker.
	second := readJournal(fsys, root, func(r JournalReport, e journal.Entry) { r.confirm(first, filepath.Join(root, e.Log), e) })
	if first.serial != second.serial || fmt.Sprint(first.Damage) != fmt.Sprint(second.Damage) {
		first.Damage = nil
		first.patches = second.patches
	}
	if kind := kindOf(path); kind != unknownFile && !kind.ofJournal() { // a single other file
		first.Damage = nil
		maps.DeleteFunc(first.patches, func(segment string, _ []segmentPatch) bool { return segment != absolute(path) })
	}
	return first
}

// OnlyInJournal returns the records that a replay would add to the segments.
func (r JournalReport) OnlyInJournal() (all []JournalRecords) {
	for _, segment := range slices.Sorted(maps.Keys(r.patches)) {
		for i, p := range r.patches[segment] {
			if i == 0 || all[len(all)-1].Last+1 != p.first {
				all = append(all, JournalRecords{Segment: segment, First: p.first})
			}
			all[len(all)-1].Last = p.last
		}
	}
	return all
}

// findLogDirectory returns the log directory that has a path, and the name of the path's partition, or "" for all partitions.
func findLogDirectory(fsys disk.FS, path string) (root, log string, found bool) {
	info, err := fsys.Stat(path)
	if err != nil {
		return "", "", false
	}
	if !info.IsDir() {
		path = filepath.Dir(path)
	}
	if _, err := fsys.Stat(filepath.Join(path, metaFile)); err == nil {
		return path, "", true
	}
	root = filepath.Join(path, "..")
	_, err = fsys.Stat(filepath.Join(root, metaFile))
	return root, filepath.Base(absolute(path)), err == nil
}

func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

// readJournal checks a journal, and lets visit add patches for each live entry. An unreadable journal counts as damaged.
func readJournal(fsys disk.FS, root string, visit func(JournalReport, journal.Entry)) JournalReport {
	report := JournalReport{File: filepath.Join(root, journal.RingFile), patches: map[string][]segmentPatch{}}
	id, _ := ReadIdentity(fsys, root) // Verify reports a damaged file
	r, err := journal.Open(fsys, root, id.Version >= journalFormat)
	if err != nil {
		report.Damage = err
		return report
	}
	defer func() { _ = r.Close() }()
	err = r.Each(func(e journal.Entry) error {
		visit(report, e)
		return nil
	})
	report.serial, report.Damage = r.Checkpoint.Serial, cmp.Or(r.Damage, err)
	return report
}

// compare adds a patch for each batch of an entry that its segment lacks. It skips the same entries as the replay.
func (r JournalReport) compare(fsys disk.FS, dir string, e journal.Entry) {
	name := filepath.Join(dir, offsetFile(e.Base, logSuffix))
	f, size, err := disk.OpenToRead(patchedFS{fsys, r.patches}, name)
	if err != nil {
		return // Verify reports a segment that is missing or unreadable
	}
	defer func() { _ = f.Close() }()
	if id, _ := loadTopicID(fsys, dir); !belongsTo(e, id) || e.At > size {
		return
	}
	for at, rest := e.At, e.Batches; len(rest) > 0; {
		h, batch, next, err := record.Next(rest)
		if err != nil {
			return
		}
		if stored := make([]byte, len(batch)); disk.ReadFull(f, stored, at) != nil || !bytes.Equal(stored, batch) {
			segment := absolute(name)
			r.patches[segment] = append(r.patches[segment], segmentPatch{at, bytes.Clone(batch), h.BaseOffset, h.LastOffset()})
		}
		at, rest = at+int64(len(batch)), next
	}
}

// confirm adds the patches of an earlier report that an entry still has.
func (r JournalReport) confirm(earlier JournalReport, dir string, e journal.Entry) {
	segment := absolute(filepath.Join(dir, offsetFile(e.Base, logSuffix)))
	all := patchedFile{patches: earlier.patches[segment]}
	for _, p := range all.within(e.At, e.At+int64(len(e.Batches))) {
		if p.at >= e.At && bytes.HasPrefix(e.Batches[p.at-e.At:], p.batch) {
			r.patches[segment] = append(r.patches[segment], p)
		}
	}
}

// dumpRing dumps the live entries of a ring. Their batches appear in the dumps of their segments.
func dumpRing(fsys disk.FS, name string, visit func(Dumped) error) error {
	r, err := journal.Open(fsys, filepath.Dir(name), false)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	err = r.Each(func(e journal.Entry) error {
		return visit(Dumped{File: name, Text: fmt.Sprintf("segment: %s position: %d size: %d lastOffset: %d",
			filepath.Join(e.Log, offsetFile(e.Base, logSuffix)), e.At, len(e.Batches), e.End-1)})
	})
	if errors.Is(err, journal.ErrInvalidFrame) {
		return nil // a broker has used the room again
	}
	return err
}

// IsDamagedJournal returns whether a path is that of a ring that OpenDir has set aside.
func IsDamagedJournal(path string) bool {
	return strings.HasPrefix(filepath.Base(path), journal.RingFile+".") && strings.HasSuffix(path, damagedSuffix)
}
