package group

import (
	"math"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// pace sums up the commits of about the last minute for one partition. It is small, since a coordinator can have a million
// offsets.
type pace struct {
	records uint32 // how far the committed offset has moved
	millis  uint32 // time in which it has moved
	commits uint16 // number of commits in this time
}

const (
	paceMillis = int64(time.Minute / time.Millisecond)
	// maxPaceGap is the longest time between two commits from which a pace is computed. After a longer time, the group was
	// probably stopped. Shorter gaps are normal: a slow client that reads one partition after the other commits the offset
	// of each only every few minutes.
	maxPaceGap = 60 * paceMillis
)

// next returns the pace after a commit, which replaces one committed offset by another.
func (p pace) next(replaced, by *committedOffset) pace {
	records, millis := by.offset-replaced.offset, by.committedAt-replaced.committedAt
	if records < 0 || millis < 0 || millis > maxPaceGap { // the offset was reset, or the group was stopped
		return pace{}
	}
	sum, took, commits := int64(p.records)+min(records, math.MaxUint32), int64(p.millis)+millis, int64(p.commits)+1
	switch {
	case millis > paceMillis: // the group commits less than once a minute: only the last commit counts
		sum, took, commits = records, millis, 1
	case took > paceMillis: // older commits lose weight
		// The number of commits is rounded up. Otherwise it could stay at 1: with a commit every 5 s, (1+1)*60/65 would be
		// rounded down to 1 each time.
		sum, took, commits = sum*paceMillis/took, paceMillis, (commits*paceMillis+took-1)/took
	}
	return pace{records: uint32(min(sum, math.MaxUint32)), millis: uint32(took), commits: uint16(min(commits, math.MaxUint16))}
}

func (p pace) wire() wire.CommitPace {
	return wire.CommitPace{Records: int64(p.records), Time: time.Duration(p.millis) * time.Millisecond, Commits: int(p.commits)}
}
