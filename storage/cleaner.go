package storage

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// cleaner compacts the logs in one log directory, if their topics have cleanup.policy=compact. It compacts one log
// at a time, and limits its rate so that producers do not have to wait for the disk. The log with the largest
// dirty share comes first. The dirty share of a log is the fraction of its bytes that is not compacted yet (Kafka's dirty ratio).
type cleaner struct {
	dir     *Dir
	config  atomic.Pointer[Cleaning]
	changed chan struct{} // receives a value when config has changed
}

const (
	// cleanAgainAfter is the pause before the cleaner tries again to compact a log, if free space or a free file
	// descriptor was missing.
	cleanAgainAfter = 5 * time.Minute
	// maxPause is the longest single sleep with which the cleaner limits its rate.
	maxPause = 10 * time.Second
)

func newCleaner(d *Dir) *cleaner {
	c := &cleaner{dir: d, changed: make(chan struct{}, 1)}
	c.config.Store(&d.cfg.Cleaning)
	return c
}

// SetCleaning changes how the directory's logs are compacted. A new memory limit does not change a compaction that is
// already running.
func (d *Dir) SetCleaning(c Cleaning) {
	if *d.cleaner.config.Swap(&c) == c {
		return
	}
	select {
	case d.cleaner.changed <- struct{}{}:
	default: // the channel still has a value, so the cleaner will read the new config anyway
	}
}

func (c *cleaner) run() {
	if c.config.Load().Interval == 0 {
		return
	}
	timer := time.NewTimer(c.config.Load().Interval)
	defer timer.Stop()
	for {
		select {
		case <-c.dir.stopping:
			return
		case <-timer.C:
			c.pass(c.limitRate())
		case <-c.changed:
		}
		timer.Reset(c.config.Load().Interval)
	}
}

// limitRate returns a function that counts bytes read or written, and sleeps if there were too many for the time that
// has passed. The function returns false when the cleaner must stop.
func (c *cleaner) limitRate() func(bytes int64) bool {
	began, spent := c.dir.cfg.Now(), int64(0)
	return func(bytes int64) bool {
		pause := time.Duration(0)
		rate := c.config.Load().BytesPerSecond
		if spent += bytes; rate > 0 {
			due := time.Duration(float64(spent) / float64(rate) * float64(time.Second))
			pause = min(due-c.dir.cfg.Now().Sub(began), maxPause)
		}
		if pause < time.Millisecond {
			return !c.dir.closing.Load()
		}
		return c.dir.sleep(pause)
	}
}

// pass compacts all logs that are due. No log is compacted again before all due logs had their turn.
func (c *cleaner) pass(spend func(int64) bool) {
	d := c.dir
	for d.Err() == nil {
		due := c.due(d.cfg.Now())
		if len(due) == 0 {
			return
		}
		for _, l := range due {
			now := d.cfg.Now()
			err := l.compact(now, c.config.Load().Memory, spend)
			if errors.Is(err, errStopped) || d.Err() != nil {
				return // the cleaner is stopping, or the directory is offline
			}
			if err != nil {
				l.postponeCompaction(now, err)
			}
		}
	}
}

// postponeCompaction sets when the cleaner tries again to compact a log, after an attempt has failed. Depending on the
// error, this is in the next pass, after cleanAgainAfter, or only after the log was opened again.
func (l *Log) postponeCompaction(now time.Time, err error) {
	if l.closed.Load() {
		l.compaction.postpone(math.MaxInt64)
		return
	}
	switch {
	case errors.Is(err, errChanged) || errors.Is(err, errUndecided):
		l.compaction.postpone(now.Add(max(l.dir.cleaner.config.Load().Interval, time.Millisecond)).UnixMilli())
		return
	case isTemporary(err) || errors.Is(err, errNoRoom):
		l.compaction.postpone(now.Add(cleanAgainAfter).UnixMilli())
	default:
		l.compaction.postpone(math.MaxInt64)
	}
	l.dir.log.Warn("log cannot be compacted", "topic", l.ref.Topic, "partition", l.ref.Partition, "err", err)
}

// compactionPostponed returns whether it is too early to compact a log again after an error. If the clock was set back,
// the remaining pause may seem longer than any pause that postponeCompaction sets. Then the pause ends immediately.
func (l *Log) compactionPostponed(now time.Time) bool {
	until := l.compaction.notBefore.Load()
	longest := max(cleanAgainAfter, l.dir.cleaner.config.Load().Interval).Milliseconds()
	return until == math.MaxInt64 || until > now.UnixMilli() && until-now.UnixMilli() <= longest
}

// due returns the logs to compact now. The log with the largest dirty share comes first.
func (c *cleaner) due(now time.Time) []*Log {
	type dirtyLog struct {
		log   *Log
		share float64
	}
	var dirty []dirtyLog
	for _, l := range c.dir.compactedLogs() {
		share, due, err := l.dirty(now)
		if err != nil {
			l.postponeCompaction(now, err)
			continue
		}
		if due {
			dirty = append(dirty, dirtyLog{l, share})
		}
	}
	slices.SortFunc(dirty, func(a, b dirtyLog) int { return cmp.Compare(b.share, a.share) })
	logs := make([]*Log, len(dirty))
	for i := range dirty {
		logs[i] = dirty[i].log
	}
	return logs
}

// compactedLogs returns the open logs whose topics are compacted.
func (d *Dir) compactedLogs() (logs []*Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, p := range d.partitions {
		if p.log != nil && p.log.config.Load().Compact {
			logs = append(logs, p.log)
		}
	}
	return logs
}

// dirty returns the dirty share of the part of a log that may be compacted, and whether to compact the log now.
//
// Kafka: does not compact a log just to remove expired tombstones. Troupe also compacts a log for this reason: see
// tombstonesDue.
func (l *Log) dirty(now time.Time) (share float64, due bool, err error) {
	if l.compactionPostponed(now) {
		return 0, false, nil
	}
	sources, _, err := l.compactable(now)
	if err != nil || len(sources) == 0 {
		return 0, false, err
	}
	cfg, cleaned := l.config.Load(), l.CleanedOffset()
	var clean, dirty int64
	oldest := -1
	for i, s := range sources {
		if s.next <= cleaned {
			clean += s.size
			continue
		}
		if dirty += s.size; oldest < 0 {
			oldest = i
		}
	}
	if dirty == 0 {
		return 0, l.tombstonesDue(now), nil
	}
	share = float64(dirty) / float64(clean+dirty)
	if share > cfg.MinDirtyRatio || l.tombstonesDue(now) {
		return share, true, nil
	}
	due, err = l.overdue(sources[oldest], cfg, now)
	return share, due, err
}

// overdue returns whether the first batch of a segment is older than max.compaction.lag.ms.
func (l *Log) overdue(s source, cfg *LogConfig, now time.Time) (bool, error) {
	if cfg.MaxCompactionLag >= math.MaxInt64/2 {
		return false, nil
	}
	h, err := l.firstHeader(s.segment, s.size)
	if err != nil {
		return false, err
	}
	since := h.MaxTimestamp
	if since < 0 {
		since = l.modifiedMillis(s.segment)
	}
	return now.UnixMilli()-since > cfg.MaxCompactionLag.Milliseconds(), nil
}

// tombstonesDue returns whether all tombstones and transaction markers from the last compaction have expired. A compaction
// keeps them until delete.retention.ms has passed, and while a follower needs them.
func (l *Log) tombstonesDue(now time.Time) bool {
	if l.keptFrom() < wire.Offset(l.compaction.held.Load()) {
		return false
	}
	horizon := l.compaction.horizon.Load()
	return horizon != record.NoTimestamp && now.UnixMilli() >= horizon && l.CleanedOffset() > wire.Offset(0)
}
