package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Dumped is one item in a file of a log: a batch, or an entry of an index, snapshot or checkpoint. The item is in one
// of the fields Batch, Index, Time, Aborted, Producer and Text. All these fields may be empty if the item is damaged.
type Dumped struct {
	File     string
	Position int64

	Batch    *record.Header
	Marker   *record.Marker  // transaction marker, if the batch has one
	Records  []record.Record // records of the batch; only with DumpOptions.Records
	Index    *DumpedIndex
	Time     *DumpedTime
	Aborted  *AbortedTransaction
	Producer *wire.ProducerBatch
	Text     string // line of a text file, entry of the journal, or entry of an .appended file, which has the times of appends

	OnlyInJournal bool // the segment gets the batch when the journal is replayed

	// Damage is the reason why the item is invalid, or nil. After an invalid batch, Dump skips the rest of the segment.
	Damage error
}

// DumpedIndex is an entry of an .index file, with the absolute offset.
type DumpedIndex struct {
	Offset   wire.Offset
	Position int64
}

// DumpedTime is an entry of a .timeindex file, with the absolute offset.
type DumpedTime struct {
	Timestamp int64
	Offset    wire.Offset
}

// String returns the item as one line of text. If Records is set, a line for each record follows.
func (d Dumped) String() string {
	var b strings.Builder
	switch {
	case d.Batch != nil:
		h := d.Batch
		fmt.Fprintf(&b, "position: %d baseOffset: %d lastOffset: %d count: %d partitionLeaderEpoch: %d "+
			"producerId: %d producerEpoch: %d baseSequence: %d maxTimestamp: %d "+
			"compresscodec: %s isTransactional: %t isControl: %t size: %d crc: %d",
			d.Position, h.BaseOffset, h.LastOffset(), h.Count, h.LeaderEpoch, h.Producer, h.ProducerEpoch, h.BaseSequence,
			h.MaxTimestamp, h.Codec(), h.Transactional(), h.Control(), h.Size(), h.CRC)
		if h.HasDeleteHorizon() {
			fmt.Fprintf(&b, " deleteHorizonMs: %d", h.BaseTimestamp)
		}
		if d.Marker != nil {
			fmt.Fprintf(&b, " endTxnMarker: %s coordinatorEpoch: %d", MarkerKind(d.Marker), d.Marker.CoordinatorEpoch)
		}
		if d.OnlyInJournal {
			b.WriteString(" onlyInJournal: true")
		}
		for _, r := range d.Records {
			fmt.Fprintf(&b, "\n| offset: %d timestamp: %d key: %q value: %q", r.Offset, r.Timestamp, r.Key, r.Value)
		}
	case d.Index != nil:
		fmt.Fprintf(&b, "offset: %d position: %d", d.Index.Offset, d.Index.Position)
	case d.Time != nil:
		fmt.Fprintf(&b, "timestamp: %d offset: %d", d.Time.Timestamp, d.Time.Offset)
	case d.Aborted != nil:
		a := d.Aborted
		fmt.Fprintf(&b, "producerId: %d firstOffset: %d lastOffset: %d lastStableOffset: %d", a.Producer, a.First, a.Marker, a.LastStable)
	case d.Producer != nil:
		p := d.Producer
		fmt.Fprintf(&b, "producerId: %d producerEpoch: %d lastSequence: %d lastOffset: %d offsetDelta: %d "+
			"timestamp: %d coordinatorEpoch: %d currentTxnFirstOffset: %d",
			p.Producer, p.Epoch, p.LastSequence, p.LastOffset, p.OffsetDelta, p.Timestamp, p.CoordinatorEpoch, p.CurrentTxnStart)
	default:
		b.WriteString(d.Text)
	}
	if d.Damage != nil {
		fmt.Fprintf(&b, " DAMAGED at position %d: %v", d.Position, d.Damage)
	}
	return strings.TrimSpace(b.String())
}

// MarkerKind returns what a marker does, in the words of Kafka's tools.
func MarkerKind(m *record.Marker) string {
	if m.Commit {
		return "COMMIT"
	}
	return "ABORT"
}

// DumpOptions select what Dump returns.
type DumpOptions struct {
	Records bool // decompress each batch; its records are valid until visit returns
}

// Dump calls visit for each item in a file of a log, in all files of a partition's directory, or in a whole log
// directory. It writes nothing, and may run while a broker uses the directory. An invalid item has its Damage set. Dump
// returns the error of visit, or an error if a file cannot be read at all. Segments include the batches that are only in the journal.
func Dump(fsys disk.FS, path string, opts DumpOptions, visit func(Dumped) error) error {
	report := InspectJournal(fsys, path)
	err := eachLogFile(fsys, path, func(name string) error { return dumpFile(patchedFS{fsys, report.patches}, name, opts, visit) })
	if err == nil && report.Damage != nil {
		return visit(Dumped{File: report.File, Damage: report.Damage})
	}
	return err
}

// eachLogFile calls fn for a file, or for each log file in a directory.
func eachLogFile(fsys disk.FS, path string, fn func(name string) error) error {
	info, err := fsys.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return fn(path)
	}
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return err
	}
	swaps := swapsIn(entries)
	for _, entry := range entries {
		name := entry.Name()
		switch {
		case swapped(name, swaps):
			continue // recovery would remove the file
		case entry.IsDir():
			if !isWholeLog(fsys, filepath.Join(path, name)) {
				continue
			}
			err = eachLogFile(fsys, filepath.Join(path, name), fn)
		case kindOf(name) != unknownFile:
			err = fn(filepath.Join(path, name))
		}
		if err != nil && !disk.IsMissing(err) { // a broker may remove files meanwhile
			return err
		}
	}
	return nil
}

// isWholeLog returns whether a directory has a partition's log, a log that was set aside, or a HeldLog.
func isWholeLog(fsys disk.FS, path string) bool {
	if strings.HasSuffix(path, futureDirMark) {
		_, err := fsys.Stat(filepath.Join(path, topicFile))
		return !disk.IsMissing(err)
	}
	_, err := parsePartitionName(filepath.Base(path))
	return err == nil || hasAnySuffix(path, strayDirMark, movedDirMark)
}

type fileKind int

const (
	unknownFile fileKind = iota
	segmentFile
	offsetIndexFile
	timeIndexFile
	appendedFile
	abortedFile
	producerFile
	offsetsFile
	epochsFile
	bootsFile
	topicIDFile
	identityFile
	ringFile
	ringCheckpointFile
)

func (k fileKind) ofJournal() bool { return k == ringFile || k == ringCheckpointFile }

func kindOf(path string) fileKind {
	name := filepath.Base(path)
	switch name {
	case recoveryPointFile, logStartFile, highWatermarkFile, cleanedFile:
		return offsetsFile
	case epochFile:
		return epochsFile
	case bootFile:
		return bootsFile
	case topicFile:
		return topicIDFile
	case metaFile:
		return identityFile
	case journal.RingFile:
		return ringFile
	case journal.CheckpointFile:
		return ringCheckpointFile
	}
	if _, _, ok := parseSwap(name); ok {
		return segmentFile
	}
	for suffix, kind := range map[string]fileKind{
		logSuffix: segmentFile, indexSuffix: offsetIndexFile, timesSuffix: timeIndexFile, appendedSuffix: appendedFile,
		abortedSuffix: abortedFile, snapshotSuffix: producerFile,
	} {
		if _, ok := parseOffsetFile(name, suffix); ok {
			return kind
		}
	}
	return unknownFile
}

// swapsIn returns the offset ranges of the compacted segments that still have names ending in .swap. These segments have already replaced
// all other segments in these ranges.
func swapsIn(entries []fs.DirEntry) (ranges []offsetRange) {
	for _, entry := range entries {
		if base, next, ok := parseSwap(entry.Name()); ok {
			ranges = append(ranges, offsetRange{base, next})
		}
	}
	return ranges
}

type offsetRange struct{ from, to wire.Offset }

// swapped returns whether a file belongs to a segment that compaction has replaced.
func swapped(name string, swaps []offsetRange) bool {
	suffix := filepath.Ext(name)
	base, ok := parseOffsetFile(name, suffix)
	return ok && suffix != snapshotSuffix &&
		slices.ContainsFunc(swaps, func(r offsetRange) bool { return r.from <= base && base < r.to })
}

// baseOf returns the base offset in the name of a segment's file.
func baseOf(name string) wire.Offset {
	if base, _, ok := parseSwap(filepath.Base(name)); ok {
		return base
	}
	base, _ := parseOffsetFile(filepath.Base(name), filepath.Ext(name))
	return base
}

func dumpFile(fsys disk.FS, name string, opts DumpOptions, visit func(Dumped) error) error {
	kind := kindOf(name)
	switch kind {
	case unknownFile:
		return fmt.Errorf("%s: not a file of a log directory", name)
	case ringFile:
		return dumpRing(fsys, name, visit)
	case segmentFile, offsetIndexFile, timeIndexFile, appendedFile, abortedFile:
	default:
		return dumpSmall(fsys, name, kind, visit)
	}
	f, size, err := disk.OpenToRead(fsys, name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	base := baseOf(name)
	switch kind {
	case segmentFile:
		return dumpSegment(f, name, base, size, opts, visit)
	case offsetIndexFile:
		return dumpEntries(f, name, size, indexEntryBytes, visit, func(d *Dumped, b []byte) {
			e := parseIndexEntry(b)
			d.Index = &DumpedIndex{base + wire.Offset(e.offset), int64(e.position)}
		})
	case appendedFile:
		return dumpEntries(f, name, size, stampBytes, visit, func(d *Dumped, b []byte) {
			e, ok := parseStamp(b, base)
			if d.Text = fmt.Sprintf("offset: %d appendedAt: %d", e.offset, e.millis); !ok {
				d.Damage = errChecksum
			}
		})
	case abortedFile:
		return dumpEntries(f, name, size, abortedEntryBytes, visit, func(d *Dumped, b []byte) {
			a, ok := parseAborted(b)
			if d.Aborted = &a; !ok {
				d.Damage = errAborted
			}
		})
	default:
		return dumpEntries(f, name, size, timeEntryBytes, visit, func(d *Dumped, b []byte) {
			e := parseTimeEntry(b)
			d.Time = &DumpedTime{e.timestamp, base + wire.Offset(e.offset)}
		})
	}
}

func dumpSegment(f disk.File, name string, base wire.Offset, size int64, opts DumpOptions, visit func(Dumped) error) error {
	w := newWalker(f, base, size, scanWindow)
	defer w.close()
	for {
		h, err := w.header()
		if err == nil {
			err = w.verify(&h)
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case isReadError(err):
			return err
		case err != nil:
			return visit(Dumped{File: name, Position: w.pos, Damage: err})
		}
		d := Dumped{File: name, Position: w.pos, Batch: &h, OnlyInJournal: isPatched(f, w.pos)}
		if h.Control() {
			if d.Marker, err = w.marker(&h); err != nil {
				return err
			}
		}
		if opts.Records {
			if err := dumpRecords(f, &d); err != nil {
				return err
			}
		}
		if err := visit(d); err != nil {
			return err
		}
		w.advance(&h)
	}
}

func dumpRecords(f disk.File, d *Dumped) error {
	batch := make([]byte, d.Batch.Size()) // the checksum was valid, so the size is valid too
	if err := disk.ReadFull(f, batch, d.Position); err != nil {
		return err
	}
	d.Records, d.Damage = decodeRecords(batch)
	return nil
}

// decodeRecords returns the records of a batch, up to the first invalid one.
func decodeRecords(batch []byte) (records []record.Record, err error) {
	var r record.Reader // not closed, since the records still use its memory
	err = r.Reset(batch, maxDecompressed)
	var rec record.Record
	for err == nil && r.Next(&rec) {
		records = append(records, rec)
		rec = record.Record{}
	}
	return records, errors.Join(err, r.Err())
}

func dumpEntries(f disk.File, name string, size int64, entryBytes int, visit func(Dumped) error, fill func(*Dumped, []byte)) error {
	var failed error
	at := int64(0)
	err := eachEntry(f, size, entryBytes, func(b []byte) bool {
		d := Dumped{File: name, Position: at}
		fill(&d, b)
		at += int64(entryBytes)
		failed = visit(d)
		return failed == nil
	})
	if err = errors.Join(failed, err); err == nil && at < size {
		err = visit(Dumped{File: name, Position: at, Damage: io.ErrUnexpectedEOF})
	}
	return err
}

// dumpSmall dumps a file that is read as a whole.
func dumpSmall(fsys disk.FS, name string, kind fileKind, visit func(Dumped) error) error {
	content, err := disk.ReadFile(fsys, name, maxCheckpointBytes)
	if err != nil {
		return err
	}
	if kind == producerFile {
		producers, damage := parseProducers(content)
		if damage != nil {
			return visit(Dumped{File: name, Damage: damage})
		}
		for i := range producers {
			at := int64(snapshotHeaderBytes + i*snapshotEntryBytes)
			if err := visit(Dumped{File: name, Position: at, Producer: &producers[i]}); err != nil {
				return err
			}
		}
		return nil
	}
	if damage := checkSmall(kind, content); damage != nil {
		return visit(Dumped{File: name, Damage: damage})
	}
	at := int64(0)
	for line := range strings.Lines(string(content)) {
		if err := visit(Dumped{File: name, Position: at, Text: strings.TrimSuffix(line, "\n")}); err != nil {
			return err
		}
		at += int64(len(line))
	}
	return nil
}

func checkSmall(kind fileKind, content []byte) (err error) {
	switch kind {
	case producerFile:
		_, err = parseProducers(content)
	case offsetsFile:
		_, err = parseOffsetCheckpoint(content)
	case epochsFile:
		_, err = parseEpochs(content)
	case bootsFile:
		_, err = parseBootCheckpoint(content)
	case topicIDFile:
		_, err = parseTopicFile(content)
	case identityFile:
		_, err = parseIdentity(content)
	default:
	}
	return err
}
