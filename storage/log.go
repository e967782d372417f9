package storage

import (
	"fmt"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// LogRef identifies one partition's log in a directory.
type LogRef struct {
	Topic     string
	Partition int32
	ID        wire.TopicID
}

func (r LogRef) String() string { return r.name().String() }

func (r LogRef) name() partitionName { return partitionName{r.Topic, r.Partition} }

// Log is one partition's log: record batches in segments.
//
//	StartOffset ......... FlushedOffset ................. EndOffset
//	first offset kept     end of the durable part         offset of the next record
//
// One goroutine at a time, the appender, may append, and call AdvanceStart, ApplyRetention, RequestSync,
// RequestTruncate and Close. Any goroutine may call everything else.
type Log struct {
	dir        *Dir
	ref        LogRef
	name       string // name of the log's directory
	path       string
	generation atomic.Uint64
	config     atomic.Pointer[LogConfig]

	start       atomic.Int64
	end         atomic.Int64
	flushed     atomic.Int64
	synced      atomic.Int64 // end of the records that are durable without the journal
	hw          atomic.Int64
	stable      atomic.Int64 // first offset of the oldest open transaction; see SetStableOffset
	anchors     atomic.Int64 // number of Anchors
	size        atomic.Int64
	queued      atomic.Bool // the log is in the syncer's queue, or the truncator will put it there
	failedWrite atomic.Bool // a failed write left bytes after the end of the log; the syncer will truncate them
	closed      atomic.Bool
	abandoned   atomic.Bool   // the log was closed without saving anything, and its files may be gone
	truncating  atomic.Bool   // a truncation was requested and has not ended
	swaps       atomic.Uint64 // number of times that compaction replaced segments
	opened      atomic.Bool   // recovery is over, so other goroutines may use the log
	awaited     atomic.Bool   // see SetAwaited
	tracked     atomic.Bool   // the log is in the keeper's list of logs to checkpoint
	changed     atomic.Bool   // the log is in the keeper's list of logs with changed offsets

	// All transactions that end at or above offset transactionsFrom are known in memory; see transactions.go.
	transactionsFrom atomic.Int64

	// These parts say which locks guard their fields.
	compaction compactionProgress
	damage     damageState
	tail       tail

	lastSync chan error // result of the last sync, which Close waits for

	// Used by the appender alone.
	requested     wire.Offset // end of the log at the last RequestSync or entry in the journal
	sinceSnapshot int64       // bytes appended since the last producer snapshot
	appended      time.Time   // time of the last append
	stamped       int64       // the last append time that was saved, ms; see appended_at.go
	stampedIn     *segment    // the segment of the batch with this append time

	mu               sync.RWMutex
	segments         []*segment // never empty; only the last one grows
	epochs           leaderEpochs
	journal          journalState
	dirDirty         bool             // a segment file was created since the directory was last synced
	unindexed        []*segment       // sealed segments whose index files are not written yet
	flushedSize      int64            // position of the flushed offset in the last segment; -1: unknown, or in an earlier segment
	snapshots        []wire.Offset    // offsets of the producer snapshots, ascending
	truncateRequest  *truncateRequest // requested truncation that the syncer has not handed to the truncator
	openTransactions openTransactions // valid unless transactionsFrom is unknownTransactions

	// The lock "saving" serialises the writes of the files that both the keeper and Close save. It is locked before the mutexes
	// transacting and indexing.
	saving wire.DiskLock
	// The mutex reshaping serialises retention, delete-records and compaction when they remove or replace segments. Each of
	// them locks the mutex before it reads the list of segments, and unlocks the mutex after it has changed this list.
	reshaping wire.DiskLock
	// The mutex transacting serialises the reading of transactions, and the loading and rebuilding of their indexes. A goroutine
	// that also needs the mutex indexing must lock the mutex transacting first.
	transacting wire.DiskLock
	// The mutex indexing serialises the loading, writing and rebuilding of index files.
	indexing wire.DiskLock
	// The mutex naming is locked while a segment's file is renamed, and read-locked while a file is opened by its name.
	naming wire.DiskLock
}

var generations atomic.Uint64

// Dir returns the directory that the log is in.
func (l *Log) Dir() *Dir { return l.dir }

// Generation returns a number that is unique in this process. It changes when the log is opened and when it is
// truncated.
func (l *Log) Generation() uint64 { return l.generation.Load() }

// SetConfig sets the configuration for all later operations.
func (l *Log) SetConfig(cfg LogConfig) { l.config.Store(&cfg) }

// Config returns the current configuration.
func (l *Log) Config() LogConfig { return *l.config.Load() }

// StartOffset returns the first offset kept.
func (l *Log) StartOffset() wire.Offset { return wire.Offset(l.start.Load()) }

// EndOffset returns the offset that the next record gets.
func (l *Log) EndOffset() wire.Offset { return wire.Offset(l.end.Load()) }

// FlushedOffset returns the end of the records that are fsynced, in the segments or in the journal, exclusive.
func (l *Log) FlushedOffset() wire.Offset { return wire.Offset(l.flushed.Load()) }

// Size returns the total size of all segments in bytes.
func (l *Log) Size() int64 { return l.size.Load() }

// SetHighWatermark sets the high watermark that the directory's checkpoint saves.
func (l *Log) SetHighWatermark(hw wire.Offset) {
	if l.hw.Swap(int64(hw)) != int64(hw) {
		l.dir.noteChanged(l)
	}
}

// watermark returns the high watermark that the checkpoint saves. It is never above the end of the log.
func (l *Log) watermark() wire.Offset { return wire.Offset(min(l.hw.Load(), l.end.Load())) }

// CheckpointedHighWatermark returns the last high watermark that was set, possibly by an earlier process. The result
// always lies between the start and the end of the log.
func (l *Log) CheckpointedHighWatermark() wire.Offset {
	return wire.Offset(min(max(l.hw.Load(), l.start.Load()), l.end.Load()))
}

// activeSegment returns the segment that grows. The caller must not hold the mutex.
func (l *Log) activeSegment() *segment {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.active()
}

// active returns the segment that grows. The caller holds the mutex, or is the only user of the log.
func (l *Log) active() *segment { return l.segments[len(l.segments)-1] }

// segmentIndex returns the index of the segment whose range holds offset. The caller holds the mutex.
func (l *Log) segmentIndex(offset wire.Offset) int {
	return max(0, sort.Search(len(l.segments), func(i int) bool { return l.segments[i].base > offset })-1)
}

// RequestSync asks the directory's syncer to make the log durable up to its current end. LogConfig.Synced receives the
// result. Requests that arrive during an fsync share the next fsync. RequestSync does nothing if an earlier request
// or the journal covers the end, or while the log is being truncated.
func (l *Log) RequestSync() {
	end := l.EndOffset()
	if l.requested == end || l.truncating.Load() {
		return
	}
	l.requested = end
	l.dir.syncer.request(l)
}

// errClosed is the error of every operation on a closed log.
func (l *Log) errClosed() error {
	return wire.Errorf(wire.KafkaStorageError, "the log of %s is closed", l.ref)
}

// errTruncating is the error for appends during a truncation, and for reads of bytes that a truncation has removed.
// Clients retry after this error.
func (l *Log) errTruncating() error {
	return wire.Errorf(wire.KafkaStorageError, "the log of %s is being truncated", l.ref)
}

// wrap adds the operation, the log and the offset to a disk error.
func (l *Log) wrap(operation string, at wire.Offset, err error) error {
	return fmt.Errorf("%s %s at %d: %w", operation, l.ref, at, err)
}
