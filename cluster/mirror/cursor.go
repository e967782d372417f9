package mirror

import (
	"errors"
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Log describes the leader's log of a mirrored partition.
type Log struct {
	LeaderEpoch wire.LeaderEpoch // in which the replica leads
	Start, End  wire.Offset
	Last        *record.Header // of the batch before End; nil if the log has no records

	// The topic's retention allows the deletion of a batch before Start if the log is full, or if the batch is old enough.
	Full         bool  // the log has retention.bytes
	ExpiredBelow int64 // timestamp in milliseconds; 0 without retention.ms
}

// Step is what a Cursor needs next.
type Step int8

// The steps of a Cursor. Each election at the source and each error lead back to Locating, so the cursor compares the
// logs again before it copies.
const (
	Locating  Step = iota // the source's leader, for Locate
	Comparing             // the answer to Fetch, which asks for the last local batch
	Reading               // local batches, for Read
	Searching             // the answer to Fetch, which asks for the same offsets
	Tracing               // the local transactions, for Traced
	Dating                // the answer to Fetch, which asks for the batch before the log start
	Copying               // the answer to Fetch, which asks for the next batches
	Bounding              // the source's offsets, for Bounded
	Ended                 // nothing: the cursor has asked for a stop or a restart
)

// Cursor copies one partition in one local leader epoch. It has at most one request to the source at a time. It does not
// wait for appends: if one fails, the caller calls Rewind.
type Cursor struct {
	state Partition
	place Place
	log   Log // as it will be after all appends
	step  Step

	search *search // in the steps Reading, Searching and Tracing
	dated  bool    // the step Dating has found an expired batch

	lastEpoch wire.LeaderEpoch // source's leader epoch of the last batch, or NoEpoch
	noEpochs  bool             // the source may not know that epoch
	compared  wire.LeaderEpoch // see wire.PulledPartition
	shortAt   time.Time        // since when the source has ended below the log; or zero

	sourceStart, sourceEnd wire.Offset
	began                  time.Time // no record of the log was fetched earlier
	lag                    lag
}

// Effects is what the caller of a Cursor has to do.
type Effects struct {
	Batches []byte      // to append
	From    wire.Offset // where the log must end for that

	Stop    Stop        // to store in the metadata, unless it is zero
	Restart wire.Offset // where the controller has to restart the partition, unless it is 0
	Problem error       // to show; the next step waits a moment

	Unverified wire.OffsetRange // to log, unless it is empty; see Cursor.Unverified
}

const (
	// PartitionBytes is the size of the batches that one fetch asks of a partition.
	PartitionBytes = 2 << 20
	// shortPatience is how long a source must end below the log before the partition stops. A leader that was replaced
	// gives the same answer for a moment.
	shortPatience = 15 * time.Second
)

// NewCursor returns the cursor for a partition whose replica has begun to lead. The place needs no leader.
func NewCursor(place Place, state Partition, log Log) *Cursor {
	c := &Cursor{state: state, place: place, sourceEnd: wire.NoOffset, began: state.Inherited.since(state.Began)}
	if log.End >= state.CaughtUp.End { // an unclean election may have shortened the log
		c.lag.reached = state.CaughtUp
	}
	c.state.Overdue = state.Overdue || log.End < state.Inherited.End
	c.Rewind(log)
	return c
}

// Rewind makes the cursor continue at the real end of the log. No append and no request may be on its way.
func (c *Cursor) Rewind(log Log) {
	c.log, c.step, c.lastEpoch, c.compared = log, Locating, wire.NoEpoch, wire.NoEpoch
	if c.state.Stop.Why != "" {
		c.step = Ended
	}
}

// Step returns what the cursor needs next.
func (c *Cursor) Step() Step { return c.step }

// Place returns the partition of the source, with its last known leader.
func (c *Cursor) Place() Place { return c.place }

// Locate takes the leader from a survey that Mirror.CheckCluster has accepted.
func (c *Cursor) Locate(s *Survey) Effects {
	t, err := s.Find(c.place.Topic, c.place.ID)
	if err != nil {
		return Effects{Problem: err}
	}
	if int(c.place.Partition) >= len(t.Partitions) {
		return Effects{Problem: errors.New("the source does not have this partition")}
	}
	if t.Partitions[c.place.Partition].Leader.LeaderEpoch != c.place.Leader.LeaderEpoch {
		c.shortAt = time.Time{} // the short log may have been that of a replaced leader
	}
	if c.place.Leader = t.Partitions[c.place.Partition].Leader; c.place.Leader.Broker == wire.NoBroker {
		return Effects{Problem: errors.New("the partition has no leader at the source")}
	}
	if c.step = Comparing; c.log.Last == nil {
		c.step = Copying
	}
	return Effects{}
}

// Fetch returns the next request in the steps Comparing, Searching, Dating and Copying.
func (c *Cursor) Fetch() Fetch {
	switch c.step {
	case Comparing:
		return Fetch{Place: c.place, Offset: c.log.End - 1, LastEpoch: c.epochToAsk(), MaxBytes: int32(c.log.Last.Size())}
	case Searching:
		return Fetch{Place: c.place, Offset: c.search.next, LastEpoch: wire.NoEpoch, MaxBytes: int32(max(SearchBytes, c.search.local[0].Size()))}
	case Dating:
		return Fetch{Place: c.place, Offset: c.log.Start - 1, LastEpoch: wire.NoEpoch, MaxBytes: PartitionBytes}
	default:
		return Fetch{Place: c.place, Offset: c.log.End, LastEpoch: c.epochToAsk(), MaxBytes: PartitionBytes}
	}
}

// Fetched handles the answer to a Fetch that was sent at the given time. deleteRetention is the topic's
// delete.retention.ms.
func (c *Cursor) Fetched(a *Fetched, sent, now time.Time, deleteRetention time.Duration) Effects {
	switch {
	case c.step == Searching:
		return c.searched(a)
	case errors.Is(a.Err, wire.OffsetOutOfRange) && c.step != Dating:
		c.step = Bounding
		return Effects{}
	case a.Err != nil:
		c.step = Locating
		return Effects{Problem: a.Err}
	case a.Diverging != nil:
		return c.diverges(a)
	case a.End < c.log.End:
		c.step = Bounding
		return Effects{}
	case c.step == Comparing:
		return c.compareLast(a)
	case c.step == Dating:
		return c.date(a)
	case c.log.Last == nil:
		if effects, ok := c.compareEmpty(a.Start); !ok {
			return effects
		}
	case c.needsDating(a.Start):
		c.step = Dating
		return Effects{}
	}
	c.compared, c.shortAt, c.sourceStart, c.sourceEnd = c.place.Leader.LeaderEpoch, time.Time{}, a.Start, a.End
	c.lag.observe(Mark{At: sent, End: a.End})
	if c.log.Last == nil {
		c.began, c.state.Overdue = sent, false
	}
	margin := min(deleteRetention/2, time.Minute) // the last mark may come from a leader that was already replaced
	return c.copy(a.Batches, c.state.Overdue || now.Sub(c.lag.reached.since(c.began)) >= deleteRetention-margin)
}

// copy returns the append for an answer. If the mirror is late, the source may have removed deletions that it has not seen.
func (c *Cursor) copy(answer []byte, late bool) Effects {
	r, err := continuation(answer, c.log.End, c.log.LeaderEpoch)
	switch {
	case errors.Is(err, errGap) && c.log.Last == nil:
		c.step = Ended
		return Effects{Restart: r.first}
	case err != nil:
		return c.unreadable(err)
	case len(r.batches) == 0:
		return Effects{}
	case c.log.Last != nil && r.first < c.log.End:
		return c.differs(c.sourceStart, r.first)
	case c.log.Last != nil && r.thinned && late:
		return c.stop(false, "the mirror may have been behind for longer than delete.retention.ms, so the source may have removed tombstones "+
			"or transaction markers after offset %d: copy the partition again with \"troupe mirror restart\", "+
			"and raise that setting at the source if a copy takes longer", c.log.End)
	}
	effects := Effects{Batches: r.batches, From: c.log.End}
	last := r.last
	c.lastEpoch, c.noEpochs, last.LeaderEpoch = last.LeaderEpoch, false, c.log.LeaderEpoch
	c.log.End, c.log.Last = last.NextOffset(), &last
	return effects
}

// Bounded handles the source's offsets, after a fetch has missed them.
func (c *Cursor) Bounded(b Bounds, now time.Time) Effects {
	c.step = Locating
	switch {
	case b.Err != nil:
		return Effects{Problem: b.Err}
	case b.End < c.log.End:
		if c.compared, c.sourceEnd = wire.NoEpoch, b.End; c.shortAt.IsZero() {
			c.shortAt = now
		}
		if now.Sub(c.shortAt) >= shortPatience {
			return c.differs(b.Start, b.End)
		}
		return Effects{Problem: fmt.Errorf("the source ends at offset %d, and this cluster at %d", b.End, c.log.End)}
	case b.Start == c.log.End, b.Start > c.log.End && !c.shortAt.IsZero():
		c.lastEpoch = wire.NoEpoch
		return c.lastIsGone(b.Start)
	case b.Start > c.log.End && c.takenOver() && c.log.Last != nil:
		return c.stopToSave(incomparable, wire.OffsetRange{Start: c.log.Start, End: c.log.End}, "")
	case b.Start > c.log.End: // a mere gap could hide the marker of an open transaction
		c.step = Ended
		return Effects{Restart: b.Start}
	}
	c.noEpochs = !c.noEpochs // Kafka also answers OFFSET_OUT_OF_RANGE for an epoch that it does not know
	return Effects{Problem: errNotServed(c.log.End)}
}

func errNotServed(offset wire.Offset) error {
	return fmt.Errorf("the source has not served offset %d yet", offset)
}

func (c *Cursor) unreadable(err error) Effects {
	what := "is damaged"
	switch {
	case errors.Is(err, record.ErrMagic):
		what = "has a format from before Kafka 0.11"
	case errors.Is(err, errGap):
		what = "follows a gap of more than 2^31 offsets"
	case errors.Is(err, wire.MessageTooLarge):
		what = fmt.Sprintf("is larger than %d MiB", wire.LargestBatchBytes>>20)
	}
	effects := c.stop(false, "the source's batch at offset %d %s: begin after it with \"troupe mirror restart --offset\", or use MirrorMaker",
		c.log.End, what)
	effects.Stop.Unreadable = true
	return effects
}

func (c *Cursor) stop(differs bool, format string, args ...any) Effects {
	if c.step = Ended; differs {
		c.compared = wire.NoEpoch
	}
	return Effects{Stop: Stop{Why: fmt.Sprintf(format, args...), Differs: differs}}
}

// Committed applies the local high watermark, and returns the offset below which the log should have no records.
func (c *Cursor) Committed(highWatermark wire.Offset) (start wire.Offset) {
	if c.lag.advance(highWatermark) {
		c.state.Overdue = false
	}
	start = min(c.sourceStart, highWatermark)
	c.log.Start = max(c.log.Start, start)
	return start
}

// Describe sets what the cursor knows of the source in a report.
func (c *Cursor) Describe(p *wire.PulledPartition, now time.Time) {
	p.SourceEnd, p.Compared, p.Unverified = c.sourceEnd, c.compared, c.state.Unverified
	if c.state.OwnBelow > 0 && c.compared != wire.NoEpoch { // retention may have been faster here than at the source
		p.Unverified = p.Unverified.Cover(c.missing(c.sourceStart))
	}
	p.Behind, p.FirstCopy = max(now.Sub(c.lag.reached.since(c.began)), 0), c.lag.reached.At.IsZero()
}
