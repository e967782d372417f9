package storage

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// Readers, compaction and the scrubber (scrub.go) may find damage in an open log. All of them call Log.corruption(), which counts
// and logs each damaged position once. It also marks the whole segment as not verified (see trust.go). So the next
// reader verifies the checksums again, finds the damage too, and returns an error to its client.
//
// The positions are saved in a file, so that a restarted broker knows them. Once another replica leads, the broker can
// remove all records from the first damage on, and copy them from the leader again. In a compacted log, the broker also replaces
// the records before the damage in this way. See refill.go.

// corruption returns the error for damaged bytes. It counts and logs the damage once for each position.
func (l *Log) corruption(s *segment, position int64, offset wire.Offset, reason error) error {
	if position >= s.truncatedAt.Load() {
		return l.errTruncating()
	}
	err := &CorruptionError{Path: l.file(s.base, logSuffix), Position: position, Offset: offset, Reason: inWords(reason)}
	l.mu.Lock()
	s.trust = trust{}
	first := l.damage.add(damagePosition{s.base, position}, offset)
	l.mu.Unlock()
	if first {
		// track makes the keeper, a background goroutine, save the positions of the damage. While OpenLog still runs, track
		// is not needed here, because OpenLog calls it later.
		if l.opened.Load() {
			l.dir.track(l)
		}
		l.dir.metrics.CorruptBatches.Inc()
		logger := l.dir.log.With("topic", l.ref.Topic, "partition", l.ref.Partition,
			"file", err.Path, "position", position, "offset", offset, "err", err.Reason)
		if slices.Contains([]error{errNoSegments, errStartMissing, errEndMissing}, reason) {
			logger.Error("log lacks records that were durable")
		} else {
			logger.Error("log is corrupt; its bytes are kept")
		}
	}
	return err
}

// Damaged returns whether the log has known damage.
func (l *Log) Damaged() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.damage.positions) > 0
}

// saveDamage saves the positions if they have changed, and then calls LogConfig.Damaged.
func (l *Log) saveDamage() error {
	l.mu.Lock()
	positions, unsaved := l.damage.beginSave()
	l.mu.Unlock()
	if !unsaved {
		return nil
	}
	err := l.writeDamage(positions)
	if err != nil {
		l.mu.Lock()
		l.damage.markUnsaved()
		l.mu.Unlock()
	}
	if cfg := l.config.Load(); cfg.Damaged != nil && (err == nil || isTemporary(err)) {
		cfg.Damaged()
	}
	return err
}

// damageFile has a line "base position offset" for each damaged batch: the segment's base offset, the position in its
// file, and the first offset that is unreadable.
const damageFile = "damaged"

func (l *Log) writeDamage(positions damageLog) error {
	if len(positions) == 0 {
		return l.removeFiles([]string{damageFile})
	}
	b := fmt.Appendf(nil, "0\n%d\n", len(positions))
	for p, offset := range positions {
		b = fmt.Appendf(b, "%d %d %d\n", p.base, p.position, offset)
	}
	return writeFileAtomically(l.dir.fsys, filepath.Join(l.path, damageFile), b, disk.Durably)
}

// loadDamage returns the positions that saveDamage has saved. If the file is unreadable, loadDamage returns no
// positions, and readers will find the damage again.
func (l *Log) loadDamage() damageLog {
	content, err := disk.ReadFile(l.dir.fsys, filepath.Join(l.path, damageFile), maxCheckpointBytes)
	if err != nil {
		return nil
	}
	lines, err := checkpointLines(content)
	if err != nil {
		return nil
	}
	var positions damageLog
	for _, line := range lines {
		var p damagePosition
		var offset wire.Offset
		if _, err := fmt.Sscanf(line, "%d %d %d", &p.base, &p.position, &offset); err == nil && min(int64(p.base), p.position, int64(offset)) >= 0 {
			positions.add(p, offset)
		}
	}
	return positions
}

// isDamage returns whether an error of a walker (walk.go) means damage: invalid bytes, a file that has become shorter,
// or a sector that the disk cannot read. Other disk errors do not mean that the content is damaged.
func isDamage(err error) bool {
	return !isReadError(err) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EIO)
}

// hasSegment returns whether a segment still belongs to the log. Retention, compaction and truncation remove segments.
func (l *Log) hasSegment(s *segment) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return slices.Contains(l.segments, s)
}

var errMissing = errors.New("the file is missing")

// damageIfMissing reports damage if the file of a segment is missing although the segment still belongs to the log.
func (l *Log) damageIfMissing(s *segment, err error) error {
	if disk.IsMissing(err) && l.hasSegment(s) && !l.closed.Load() {
		return l.corruption(s, 0, s.base, errMissing)
	}
	return err
}

// openForRead opens a segment's file for a reader, and reports a missing file as damage.
func (l *Log) openForRead(s *segment) (*openFile, error) {
	f, err := l.openSegment(s)
	return f, l.damageIfMissing(s, err)
}
