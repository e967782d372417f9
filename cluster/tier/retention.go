package tier

import (
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Config is the configuration of a tiered topic. Values that refer to other settings, such as -2, are resolved.
type Config struct {
	Total        Limit // retention.*; no limit unless cleanup.policy has delete
	Local        Limit // local.retention.*
	Lag          Limit // remote.copy.lag.*
	CopyDisabled bool  // remote.log.copy.disable
}

// Delays reports whether uploads wait for Lag.
func (c *Config) Delays() bool { return c.Lag.Age != 0 && c.Lag.Bytes != 0 }

// Limit is an age and a size. A negative value means no limit.
type Limit struct {
	Age   time.Duration
	Bytes int64
}

// Expires reports whether the oldest entry of a partition with the given size exceeds the limit.
func (l Limit) Expires(oldest Entry, partitionBytes int64, now time.Time) bool {
	tooLarge := l.Bytes >= 0 && partitionBytes-oldest.Bytes >= l.Bytes
	tooOld := l.Age >= 0 && now.UnixMilli()-oldest.Newest > l.Age.Milliseconds()
	return tooLarge || tooOld
}

// Unsent describes the leader's log for retention.
type Unsent struct {
	Bytes        int64            // size of the batches above the tier end; those below count only in the tier
	Expired      wire.Offset      // end of the committed segments that exceed Config.Total
	ExpiredEpoch wire.LeaderEpoch // leader epoch of the record before Expired
}

// expiredPages returns the start of a head without the pages that have expired as a whole. It downloads nothing, so
// a damaged page stops retention only until that page expires.
func (m *Manifest) expiredPages(h *Head, limit Limit, local Unsent, now time.Time) wire.Offset {
	entries := above(m.Entries, h.Start)
	entries = entries[:len(entries)-len(above(entries, h.End))]
	start, size := h.Start, sum(entries).Bytes+local.Bytes
	for _, e := range entries {
		if e.Object.Kind != KindPage || !limit.Expires(e, size, now) {
			break
		}
		start, size = e.To, size-e.Bytes
	}
	return start
}

// Retain proposes a head without the expired records. It also corrects the size, which Head.Trim cannot know. The
// second result is the oldest chunk that stays: nothing more expires before that chunk.
func (m *Manifest) Retain(h *Head, limit Limit, local Unsent, now time.Time, pages Pages) (Proposal, Entry, error) {
	start := m.expiredPages(h, limit, local, now)
	total, err := m.Sum(start, h.End, pages)
	if err != nil {
		return Proposal{}, Entry{}, err
	}
	p := h.Propose()
	next := &p.Next
	next.Start, next.Bytes, next.Objects = start, total.Bytes, total.Objects
	for chunk, err := range m.Chunks(start, h.End, pages, nil) {
		if err != nil || !limit.Expires(chunk, next.Bytes+local.Bytes, now) {
			return p, chunk, err
		}
		next.Start, next.Bytes, next.Objects = min(chunk.To, h.End), next.Bytes-chunk.Bytes, next.Objects-chunk.Objects
	}
	if local.Expired > h.End {
		next.End, next.LastEpoch = local.Expired, local.ExpiredEpoch
	}
	next.moveStart(next.End)
	return p, Entry{}, nil
}
