package storage

import (
	"bytes"
	"maps"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/journal"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// RescuedLog has the batches of a partition that are in a journal, but not in the partition's log.
type RescuedLog struct {
	Topic     string
	Partition int32
	Batches   []RescuedBatch // oldest first, without transaction markers
}

// RescuedBatch is a batch with a valid checksum.
type RescuedBatch struct {
	Header record.Header
	Bytes  []byte
	// Uncommitted is set for the batch of a transaction, unless the journal also has the marker that commits it.
	Uncommitted bool
}

// Records returns the records of the batch.
func (b RescuedBatch) Records() ([]record.Record, error) { return decodeRecords(b.Bytes) }

// RescueJournal reads the file of a ring, which may be damaged, and compares it with the logs in the same directory. The result is sorted
// by topic and partition. It can have batches that retention, compaction, a truncation or a deletion has removed on purpose.
// RescueJournal writes nothing, and may run while a broker uses the directory.
func RescueJournal(fsys disk.FS, path string) ([]RescuedLog, error) {
	root := filepath.Dir(path)
	rescues := map[partitionName]*rescue{}
	err := journal.Salvage(fsys, path, func(e journal.Entry) error {
		name, err := parsePartitionName(e.Log)
		if err != nil {
			return nil //nolint:nilerr // the name is damaged, but later entries may be intact
		}
		if rescues[name] == nil {
			rescues[name] = &rescue{fsys: fsys, dir: filepath.Join(root, e.Log), open: map[wire.ProducerID][]int{}}
		}
		rescues[name].add(e)
		return nil
	})
	if err != nil {
		return nil, err
	}
	var logs []RescuedLog
	for _, name := range slices.SortedFunc(maps.Keys(rescues), comparePartitionNames) {
		if batches := rescues[name].lacking(); len(batches) > 0 {
			logs = append(logs, RescuedLog{name.topic, name.partition, batches})
		}
	}
	return logs, nil
}

// rescue collects the batches of one log. What it cannot read in the log counts as missing.
type rescue struct {
	fsys    disk.FS
	dir     string
	batches []RescuedBatch
	open    map[wire.ProducerID][]int // indexes of the batches of each open transaction
}

// add collects the batches of an entry that are not at their place in the segment.
func (r *rescue) add(e journal.Entry) {
	stored := make([]byte, len(e.Batches))
	if f, _, err := disk.OpenToRead(r.fsys, filepath.Join(r.dir, offsetFile(e.Base, logSuffix))); err == nil {
		_, _ = f.ReadAt(stored, e.At)
		_ = f.Close()
	}
	for rest := e.Batches; len(rest) > 0; {
		h, batch, next, err := record.Next(rest)
		if err != nil {
			return
		}
		switch {
		case !record.VerifyCRC(batch):
		case h.Control():
			r.endTransaction(h.Producer, batch)
		case !bytes.HasPrefix(stored, batch):
			if h.Transactional() {
				r.open[h.Producer] = append(r.open[h.Producer], len(r.batches))
			}
			r.batches = append(r.batches, RescuedBatch{h, bytes.Clone(batch), h.Transactional()})
		}
		stored = stored[len(batch):]
		rest = next
	}
}

func (r *rescue) endTransaction(producer wire.ProducerID, batch []byte) {
	marker, isMarker, err := record.ParseMarker(batch)
	if err != nil || !isMarker {
		return
	}
	for _, i := range r.open[producer] {
		r.batches[i].Uncommitted = !marker.Commit
	}
	delete(r.open, producer)
}

// lacking returns the collected batches, except those that the log has in another place. A replica that has copied its records again
// may have other segments.
func (r *rescue) lacking() []RescuedBatch {
	if len(r.batches) == 0 {
		return nil
	}
	present := make(map[record.Header]bool, len(r.batches))
	lowest := r.batches[0].Header.BaseOffset
	for _, b := range r.batches {
		present[b.Header] = false
		lowest = min(lowest, b.Header.BaseOffset)
	}
	entries, _ := r.fsys.ReadDir(r.dir)
	for _, entry := range slices.Backward(entries) {
		base, ok := parseOffsetFile(entry.Name(), logSuffix)
		if !ok {
			continue
		}
		_ = dumpFile(r.fsys, filepath.Join(r.dir, entry.Name()), DumpOptions{}, func(d Dumped) error {
			if d.Batch != nil {
				if _, wanted := present[*d.Batch]; wanted {
					present[*d.Batch] = true
				}
			}
			return nil
		})
		if base <= lowest {
			break
		}
	}
	return slices.DeleteFunc(r.batches, func(b RescuedBatch) bool { return present[b.Header] })
}
