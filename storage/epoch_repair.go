package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"slices"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// The checksum of a batch does not cover its leader epoch, so a damaged epoch is visible only by comparison. The log has a
// list of its epochs. An epoch is durable in this list before the recovery point passes its first batch. So for each batch below
// the recovery point, the list says which epoch the batch must have. Where readers and the scrubber verify checksums, they also
// compare the batch's epoch with the list. If the two differ, they write the epoch from the list into the segment file. No other
// replica is needed, and no record becomes unreadable.
//
// With a wrong list, this repair would damage batches. The list in memory is right while the process runs. For the next process,
// the file epochSumFile has the checksum of the list. If this checksum is missing or wrong, recovery compares the list with the
// first and the last batch of each epoch. If they differ, recovery reads all batches, and makes a new list.
//
// Above the recovery point, recovery takes the epochs from the batches. Epochs never fall in an intact log, so recovery notices
// most damaged epochs by their order.

// epochSumFile has the checksum of the epoch file. It is usually not synced. A power cut can lose it, and older releases
// do not write it.
const epochSumFile = "leader-epoch-checksum"

func encodeEpochSum(epochs []byte) []byte {
	return fmt.Appendf(nil, "version: 0\ncrc32c: %08x\n", crc32.Checksum(epochs, castagnoli))
}

// saveEpochSum saves the checksum of the epoch file. If the disk is full, the next process compares the epochs with the
// batches instead.
//
// If the log starts inside a segment, the file is synced. The names of the segments do not show such a start, so recovery needs the
// epoch file if the checkpoint is damaged. Otherwise deleted records would be readable again.
func (l *Log) saveEpochSum(epochs []byte) error {
	l.mu.RLock()
	start := l.StartOffset()
	synced := start > l.segments[l.segmentIndex(start)].base
	l.mu.RUnlock()
	err := writeFileAtomically(l.dir.fsys, filepath.Join(l.path, epochSumFile), encodeEpochSum(epochs), synced)
	if isTemporary(err) {
		return nil
	}
	return err
}

// epochOf returns the leader epoch that a batch must have according to the list of epochs. It returns wire.NoEpoch if the
// batch ends below the log start.
func (l *Log) epochOf(h *record.Header) wire.LeaderEpoch {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.epochs.at(h.LastOffset())
}

// repairEpoch corrects the leader epoch of a batch in the file f of a segment, if this epoch differs from the list of epochs. The
// correction is not synced. If a power cut undoes it, the next reader repeats it.
func (l *Log) repairEpoch(f *openFile, s *segment, position int64, h *record.Header) {
	if want := l.epochOf(h); want == wire.NoEpoch || want == h.LeaderEpoch {
		return
	}
	l.indexing.Lock() // meanwhile no truncation can shorten the file
	defer l.indexing.Unlock()
	l.mu.RLock()
	want := l.epochs.at(h.LastOffset())
	exists := slices.Contains(l.segments, s) && position+int64(h.Size()) <= s.size
	l.mu.RUnlock()
	if !exists || want == wire.NoEpoch || want == h.LeaderEpoch {
		return // the log was truncated or compacted after the caller had read the header
	}
	if _, err := f.WriteAt(binary.BigEndian.AppendUint32(nil, uint32(want)), position+record.LeaderEpochAt); err != nil {
		if !isTemporary(err) {
			l.dir.fail(l.wrap("correct a leader epoch of", h.BaseOffset, err))
		}
		return
	}
	s.repairs.Add(1)
	l.dir.metrics.CorruptBatches.Inc()
	l.dir.log.Warn("leader epoch of a batch was damaged and is corrected", "topic", l.ref.Topic, "partition", l.ref.Partition,
		"file", l.file(s.base, logSuffix), "position", position, "offset", h.BaseOffset, "leader_epoch", want, "found", h.LeaderEpoch)
}

// errNoEpoch means that segments contain batches below the recovery point, but the epoch file has no epoch for them.
var errNoEpoch = fmt.Errorf("%w: no epoch below the recovery point", errCheckpoint)

// loadEpochs loads the leader epochs that begin below the recovery point. It ignores later epochs, since their batches
// may be lost. Recovery reads the batches above the recovery point, and adds the epochs of those that still exist.
// The result "first" is the file's first epoch; without one, it begins at wire.NoOffset. "verified" is true if the checksum is valid.
func (l *Log) loadEpochs(durable wire.Offset) (first EpochStart, verified bool, err error) {
	first.StartOffset = wire.NoOffset
	epochs, verified, err := readEpochs(l.dir.fsys, l.path)
	if err != nil {
		return first, false, err
	}
	if len(epochs) > 0 {
		first = epochs[0]
	}
	l.epochs.load(epochs, durable)
	if len(l.epochs.starts) == 0 && durable > l.segments[0].base {
		return first, verified, errNoEpoch
	}
	return first, verified, nil
}

// readEpochs reads the epoch file of a partition's directory. The result "verified" is true if the file's checksum is valid.
func readEpochs(fsys disk.FS, dir string) (epochs []EpochStart, verified bool, err error) {
	content, err := disk.ReadFile(fsys, filepath.Join(dir, epochFile), maxCheckpointBytes)
	if err != nil {
		return nil, false, err
	}
	if epochs, err = parseEpochs(content); err != nil {
		return nil, false, err
	}
	sum, err := disk.ReadFile(fsys, filepath.Join(dir, epochSumFile), maxCheckpointBytes)
	return epochs, err == nil && bytes.Equal(sum, encodeEpochSum(content)), nil
}

// epochReader adds the leader epochs of successive batches to the list of epochs, and ignores damaged ones. Epochs never
// fall. So if a batch has a lower epoch than the previous batch, one of the two is damaged. The previous batch counts as
// damaged if it is the only batch so far with a higher epoch than the present one. Otherwise the present batch counts as damaged.
//
// An implausibly high epoch counts only if the next batch confirms it with an epoch that is not lower.
type epochReader struct {
	log     *Log
	single  bool           // the last epoch has only one batch
	damaged bool           // a batch may have had a damaged epoch
	doubted *record.Header // previous batch, if its epoch was implausibly high
}

// maxEpochStep is the largest plausible number of elections between two successive batches. Each election raises the
// epoch by one.
const maxEpochStep = 1 << 16

// plausible reports whether elections, recoveries of the cluster, restores and mirrors can explain a step between two epochs.
func (r *epochReader) plausible(step wire.LeaderEpoch) bool {
	if step <= max(maxEpochStep, r.log.Config().LeaderEpoch) {
		return true
	}
	needed := (uint64(step) - maxEpochStep + wire.RecoveredEpochs - 1) / wire.RecoveredEpochs
	return needed <= max(r.log.dir.Identity().RecoveryEpoch, uint64(max(r.log.Config().LeaderEpoch, 0))/wire.RecoveredEpochs)
}

func (r *epochReader) read(h *record.Header) {
	l := r.log
	if r.doubted != nil && h.LeaderEpoch >= r.doubted.LeaderEpoch {
		l.epochs.add(r.doubted, l.StartOffset())
		r.single = true
	}
	r.doubted = nil
	last, n := l.epochs.last(), len(l.epochs.starts)-1
	switch {
	case h.LeaderEpoch < 0:
		r.damaged = true
		return
	case last != wire.NoEpoch && !r.plausible(h.LeaderEpoch-last):
		doubted := *h
		r.doubted, r.damaged = &doubted, true
		return
	case h.LeaderEpoch < last:
		r.damaged = true
		if !r.single || n > 0 && h.LeaderEpoch < l.epochs.starts[n-1].LeaderEpoch {
			return
		}
		l.epochs.undoAdd()
	}
	r.single = h.LeaderEpoch > l.epochs.last()
	l.epochs.add(h, l.StartOffset())
}

// completeEpochs makes sure that the list of epochs is right, after recovery has added the epochs above the recovery
// point. The arguments "verified" and "err" are the results of loadEpochs.
func (l *Log) completeEpochs(durable wire.Offset, verified bool, err error) error {
	l.epochs.extendTo(l.StartOffset())
	l.epochs.trim(l.StartOffset())
	switch {
	case durable <= l.segments[0].base:
		return nil
	case err == nil && verified:
		if !l.epochsAreStale(durable) {
			return nil
		}
		err = errStaleEpochs
	case err == nil && l.epochsMatch():
		return l.saveEpochSum(encodeEpochs(l.epochs.starts))
	case err == nil:
		err = errors.New("the batches have other epochs")
	}
	// If the log has no records below its recovery point, it is normal that the epoch file is missing or has no epoch below
	// this point. That case needs no warning.
	none := disk.IsMissing(err) || errors.Is(err, errNoEpoch)
	if !none || durable > l.StartOffset() {
		l.dir.log.Warn("leader epochs are unreadable and will be rebuilt", "topic", l.ref.Topic, "partition", l.ref.Partition, "err", err)
	}
	return l.replaceEpochs(durable)
}

// epochsMatch compares the first and the last batch of each epoch with the list.
func (l *Log) epochsMatch() bool {
	for i, e := range l.epochs.starts {
		end := l.EndOffset()
		if i+1 < len(l.epochs.starts) {
			end = l.epochs.starts[i+1].StartOffset
		}
		first, err := l.firstFrom(e.StartOffset)
		if errors.Is(err, io.EOF) {
			continue // all records of the log were deleted
		}
		// The log may start inside a batch.
		if err != nil || first.LeaderEpoch != e.LeaderEpoch || i > 0 && first.BaseOffset != e.StartOffset {
			return false
		}
		if _, last, err := l.lastBatchBelow(end); err != nil || last != e.LeaderEpoch {
			return false
		}
	}
	return true
}

// firstFrom returns the header of the batch that holds an offset, or of the first one after it. It returns io.EOF if there
// is none.
func (l *Log) firstFrom(offset wire.Offset) (record.Header, error) {
	for _, s := range l.segments[l.segmentIndex(offset):] {
		if s.size == 0 {
			continue
		}
		f, err := l.openSegment(s)
		if err != nil {
			return record.Header{}, err
		}
		_, h, err := l.locate(f, s, offset, s.size)
		f.Release()
		if !errors.Is(err, io.EOF) {
			return h, err
		}
	}
	return record.Header{}, io.EOF
}

// rebuildEpochs makes a new list of epochs from the headers of all batches. The old list may be wrong, so it is used only to
// find damaged epochs below the recovery point. The epoch of such a batch counts as damaged if two conditions hold: the old
// list does not have this epoch at all, and at the batch's offset it has the epoch of the previous batch.
// rebuildEpochs returns the number of these batches.
func (l *Log) rebuildEpochs(old []EpochStart, durable wire.Offset) (overruled int, err error) {
	l.epochs.replace(nil)
	r := epochReader{log: l}
	for _, s := range l.segments[l.segmentIndex(max(l.StartOffset()-1, 0)):] {
		if s.size == 0 {
			continue
		}
		f, err := l.openSegment(s)
		if err != nil {
			return 0, err
		}
		w := l.walk(f, s, s.size, scanWindow)
		h, err := w.header()
		for ; err == nil; h, err = w.header() {
			last := l.epochs.last()
			beginsEpoch := h.LeaderEpoch != last && last != wire.NoEpoch
			contradictsOld := beginsEpoch && h.LastOffset() < durable && epochAt(old, h.LastOffset()) == last
			if contradictsOld && !slices.ContainsFunc(old, func(e EpochStart) bool { return e.LeaderEpoch == h.LeaderEpoch }) {
				h.LeaderEpoch = last
				overruled++
			}
			r.read(&h)
			w.advance(&h)
		}
		w.close()
		f.Release()
		if !isDamage(err) {
			return 0, err
		}
		// The loop ended at the end of the segment, or at damage. Readers and the scrubber will find the damage.
	}
	l.epochs.trim(l.StartOffset())
	return overruled, nil
}
