package mirror

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// lag finds the last moment of the source that a log has completely. It uses only the local clock, since the timestamps
// of records can be anything.
type lag struct {
	reached Mark   // zero during the first copy
	ahead   []Mark // ends of the source that the log has not reached, ascending
}

const (
	maxMarks = 64
	// markSpacing thins the marks of a log that is far behind: two marks are at least 1/markSpacing of the lag apart.
	markSpacing = 8
)

// observe adds an end of the source.
func (l *lag) observe(m Mark) {
	n := len(l.ahead)
	switch {
	case n > 0 && m.End < l.ahead[n-1].End: // a new leader's high watermark
	case n > 0 && m.End == l.ahead[n-1].End:
		l.ahead[n-1] = m
	case n == 0, n < maxMarks && m.At.Sub(l.ahead[n-1].At) >= m.At.Sub(l.ahead[0].At)/markSpacing:
		l.ahead = append(l.ahead, m)
	}
}

// advance applies the local high watermark, and reports whether the log has reached another mark.
func (l *lag) advance(committed wire.Offset) bool {
	passed := 0
	for ; passed < len(l.ahead) && l.ahead[passed].End <= committed; passed++ {
		l.reached = l.ahead[passed]
	}
	l.ahead = l.ahead[:copy(l.ahead, l.ahead[passed:])]
	return passed > 0
}

// since returns the time of the mark, or the given beginning of the first copy.
func (m Mark) since(began time.Time) time.Time {
	if m.At.IsZero() {
		return began
	}
	return m.At
}

// Behind returns the time since the partition has caught up according to the metadata, or since its first copy began.
func (p *Partition) Behind(now time.Time) time.Duration {
	return max(now.Sub(p.CaughtUp.since(p.Inherited.since(p.Began))), 0)
}

// Describe returns what the metadata alone says about a partition.
func (p *Partition) Describe(now time.Time) wire.MirroredPartition {
	return wire.MirroredPartition{
		Start: wire.NoOffset, End: wire.NoOffset, SourceEnd: wire.NoOffset,
		Behind: p.Behind(now), FirstCopy: p.CaughtUp.At.IsZero(),
		Skipped: p.Skipped, Unverified: p.Unverified,
		Problem: p.Stop.Why, Stopped: p.Stop.Why != "", Restartable: p.Stop.Why != "",
	}
}
