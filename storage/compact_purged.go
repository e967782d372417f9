package storage

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// Compaction removes tombstones and transaction markers after delete.retention.ms. A replica that has the records before
// such a deletion, but not the deletion itself, would keep a deleted value or an open transaction for ever. So the log has
// two offsets for the leader, whose rules are in cluster/replica/leader_purged.go:
//
//	purged     tombstones or markers may be missing below this offset
//	keepFrom   compaction removes no tombstone and no marker at or above this offset
//
// A follower cannot know what the leader's compaction has removed. So each gap in the copied offsets raises the purged
// offset, too.
//
// compactionFile has the purged offset, and a copy of the cleaned offset. Older versions write the checkpoint of the directory
// without a checksum, and a cleaned offset that is too high would let compaction remove a tombstone before the value that it deletes.

const compactionFile = "compaction-checkpoint"

// compactionState is the content of compactionFile.
type compactionState struct{ cleaned, purged wire.Offset }

const compactionFormat = "version: 0\ncleaned: %d\npurged: %d\n"

func (c compactionState) encode() []byte {
	b := fmt.Appendf(nil, compactionFormat, c.cleaned, c.purged)
	return fmt.Appendf(b, "crc32c: %08x\n", crc32.Checksum(b, castagnoli))
}

// readCompaction returns the content of compactionFile, or zeros if the file is missing or damaged.
func (l *Log) readCompaction() (c compactionState) {
	content, err := disk.ReadFile(l.dir.fsys, filepath.Join(l.path, compactionFile), 4096)
	if err == nil {
		_, err = fmt.Fscanf(bytes.NewReader(content), compactionFormat, &c.cleaned, &c.purged)
	}
	if err != nil || !bytes.Equal(content, c.encode()) {
		return compactionState{}
	}
	return c
}

// loadCompaction sets the cleaned and the purged offset after recovery. The argument is the cleaned offset in the checkpoint
// of the directory. The high watermark must be set already.
func (l *Log) loadCompaction(checkpointed wire.Offset) {
	saved := l.readCompaction()
	cleaned := min(checkpointed, saved.cleaned, l.EndOffset())
	purged := min(saved.purged, l.FlushedOffset()) // recovery has seen the gaps above the flushed offset
	if checkpointed > saved.cleaned {
		// An older release has compacted the log, or one of the two files is wrong.
		purged = max(purged, min(checkpointed, l.CheckpointedHighWatermark()))
	}
	l.compaction.load(saved, cleaned, purged)
	if l.compaction.state() != saved {
		l.dir.track(l)
	}
}

// KeepDeletions makes compaction keep the tombstones and transaction markers at or above an offset, also after
// delete.retention.ms. With math.MaxInt64, which is the initial value, they all expire. KeepDeletions returns the offset
// below which some of them may be missing already.
func (l *Log) KeepDeletions(from wire.Offset) (purged wire.Offset) {
	return l.compaction.keepDeletions(from)
}

// keptFrom returns the first offset whose tombstone or marker must not expire.
func (l *Log) keptFrom() wire.Offset {
	if l.config.Load().KeepDeletions {
		return 0
	}
	return wire.Offset(l.compaction.keepFrom.Load())
}

// removesDeletion returns whether compaction may remove an expired tombstone or marker, and records the answer.
func (c *compaction) removesDeletion(offset wire.Offset) bool {
	if offset >= c.keepFrom {
		c.held = max(c.held, offset+1)
		return false
	}
	c.purged = max(c.purged, offset+1)
	return true
}

// savePurged durably raises the purged offset, before a swap removes tombstones or markers. It returns errChanged if a
// follower has begun to need them during the compaction.
func (c *compaction) savePurged() error {
	l, upTo := c.log, c.purged
	if c.purged = 0; upTo == 0 {
		return nil
	}
	l.mu.Lock()
	allowed := l.compaction.raisePurged(upTo)
	l.mu.Unlock()
	if !allowed {
		return errChanged
	}
	l.saving.Lock()
	defer l.saving.Unlock()
	return c.fatal(l.compaction.save(l.dir.fsys, l.path))
}
