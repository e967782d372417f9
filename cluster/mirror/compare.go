package mirror

import (
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file has the steps in which a Cursor compares its log with the source:
//
//	Comparing --the same last batch-----------------------> Copying
//	    '--> Reading <--> Searching --> Tracing --+-------> Copying, with unverified offsets
//	                                              '-------> Ended, with the offsets to save
//
// Before a reverse mirror copies its first batch, the step Dating looks at the records that only the source still has.

// takenOver reports whether the log is as a reverse mirror has found it, and has not caught up since.
func (c *Cursor) takenOver() bool {
	return c.state.OwnBelow > 0 && c.lag.reached.At.IsZero() && (c.log.Last == nil || c.log.Last.LeaderEpoch < c.state.OwnBelow)
}

// untouched reports whether a log with records is still the copy of an earlier mirror, as after a drill without writes. If the
// source had been promoted since, its epoch would have passed that mirror's.
func (c *Cursor) untouched() bool {
	return c.log.Last.LeaderEpoch < c.state.CopiedBelow && c.place.Leader.LeaderEpoch < c.state.CopiedBelow-EpochLead
}

// epochToAsk returns the epoch with which the source checks a fetch, or NoEpoch.
func (c *Cursor) epochToAsk() wire.LeaderEpoch {
	switch {
	case c.noEpochs:
		return wire.NoEpoch
	case c.takenOver() && c.log.Last != nil && c.log.Last.LeaderEpoch < c.place.Leader.LeaderEpoch:
		// A source that was promoted from a copy of this log answers that this epoch ends at its promotion offset. After a
		// drill, the local epochs are above the source's, and mean nothing there.
		return c.log.Last.LeaderEpoch
	}
	return c.lastEpoch
}

// diverges handles an answer in which the epoch of the last batch ends too early.
func (c *Cursor) diverges(a *Fetched) Effects {
	if asked := c.epochToAsk(); asked != c.lastEpoch && asked != a.Diverging.LeaderEpoch {
		c.noEpochs = true // the source's epochs have passed the local ones without a promotion
		return Effects{}
	}
	return c.differs(a.Start, a.Diverging.EndOffset)
}

// compareLast looks for the last local batch in an answer.
func (c *Cursor) compareLast(a *Fetched) Effects {
	for rest := a.Batches; len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		switch {
		case err != nil && !errors.Is(err, record.ErrTruncated):
			return c.unreadable(err)
		case len(rest) < record.HeaderBytes, err != nil && h.NextOffset() < c.log.End:
			return Effects{} // other partitions have filled the answer
		case h.NextOffset() < c.log.End:
			rest = after
			continue
		case h.BaseOffset >= c.log.End:
			return c.lastIsGone(a.Start)
		}
		v := compareHeaders(&h, c.log.Last)
		if c.lastEpoch == wire.NoEpoch { // a known epoch also tells rewritten batches apart
			c.lastEpoch = h.LeaderEpoch
		}
		switch v {
		case different:
			return c.differs(a.Start, c.log.Last.BaseOffset)
		case unproven:
			return c.lastIsGone(a.Start)
		default:
			c.step = Copying
			return Effects{}
		}
	}
	return Effects{}
}

// compareEmpty handles a log without records, which has to begin where the source does. It reports whether the copy can go on.
func (c *Cursor) compareEmpty(sourceStart wire.Offset) (_ Effects, ok bool) {
	missing := c.missing(sourceStart)
	if !missing.Empty() && c.lag.reached.At.IsZero() {
		return c.stop(true, "the records here cannot be compared with the source, which still has the %s that this cluster has deleted: "+
			"copy the partition again with \"troupe mirror restart\"", missing), false
	}
	if wider := c.state.Unverified.Cover(missing); wider != c.state.Unverified {
		c.state.Unverified = wider
		return Effects{Unverified: wider}, false
	}
	return Effects{}, true
}

// missing returns the offsets of the source below the log start, except those that a restart has given up.
func (c *Cursor) missing(sourceStart wire.Offset) wire.OffsetRange {
	if c.state.OwnBelow == 0 { // otherwise the restart was one of an earlier mirror
		sourceStart = max(sourceStart, c.state.RestartOffset)
	}
	return wire.OffsetRange{Start: sourceStart, End: c.log.Start}
}

// needsDating reports whether this cluster may have deleted records too early, while its clients could change the topic. The
// clusters have different segments, so retention alone also gives them different log starts.
func (c *Cursor) needsDating(sourceStart wire.Offset) bool {
	return c.takenOver() && !c.dated && !c.log.Full && max(sourceStart, c.state.RestartOffset) < c.log.Start
}

// date stops the partition unless the source's batch before the log start has expired. A log cannot grow at its start.
func (c *Cursor) date(a *Fetched) Effects {
	if len(a.Batches) < record.HeaderBytes {
		return Effects{} // other partitions have filled the answer
	}
	if h, err := record.ParseHeader(a.Batches); err == nil && 0 <= h.MaxTimestamp && h.MaxTimestamp < c.log.ExpiredBelow {
		c.step, c.dated = Copying, true
		return Effects{}
	}
	return c.stop(false, "this cluster has deleted the %s, which the source still keeps: copy the partition again with \"troupe mirror restart\"",
		c.missing(a.Start))
}

// lastIsGone begins a search, since the source has compacted or deleted the last local batch.
func (c *Cursor) lastIsGone(sourceStart wire.Offset) Effects {
	if !c.shortAt.IsZero() {
		return c.differs(sourceStart, c.sourceEnd)
	}
	c.search = newSearch(max(sourceStart, c.log.Start), c.log.End, false)
	return c.searchOn()
}

// differs begins the search for the offsets to save. The logs differ at the given offset, and perhaps earlier.
func (c *Cursor) differs(sourceStart, at wire.Offset) Effects {
	c.search = newSearch(max(sourceStart, c.log.Start), min(at, c.log.End-1), true)
	return c.searchOn()
}

// searchOn chooses the next step of the search.
func (c *Cursor) searchOn() Effects {
	c.compared, c.search.local = wire.NoEpoch, nil
	switch s := c.search; {
	case !s.done():
		c.step = Reading
	case s.differs || max(s.agreed, c.log.Start) < c.log.End:
		c.step = Tracing
	default:
		c.step = Copying
	}
	return Effects{}
}

// searchFailed compares again later. If the logs are known to differ, the partition stops with a wider range instead, since
// the evidence may not last.
func (c *Cursor) searchFailed(err error) Effects {
	if c.search.differs {
		c.step = Tracing
		return Effects{}
	}
	c.step = Locating
	return Effects{Problem: err}
}

// LocalOffset returns the offset that the steps Reading and Tracing ask about. No append may be on its way.
func (c *Cursor) LocalOffset() wire.Offset {
	if c.step == Reading {
		return c.search.next
	}
	return max(c.search.agreed, c.log.Start)
}

// Read takes about SearchBytes of local batches from LocalOffset on, and keeps them.
func (c *Cursor) Read(batches []byte, err error) Effects {
	s := c.search
	if err == nil {
		s.local, err = split(batches, s.next)
	}
	switch {
	case err != nil:
		return c.searchFailed(fmt.Errorf("this cluster cannot read offset %d to compare it: %w", s.next, err))
	case len(s.local) == 0:
		s.abandon()
		return c.searchOn()
	}
	c.step = Searching
	return Effects{}
}

// searched handles the source's batches for those of Read.
func (c *Cursor) searched(a *Fetched) Effects {
	s := c.search
	switch source, err := split(a.Batches, s.next); {
	case a.Err != nil:
		return c.searchFailed(a.Err)
	case a.End <= s.next:
		return c.searchFailed(errNotServed(s.next))
	case err != nil:
		s.abandon()
	case len(source) == 0:
		return Effects{} // other partitions have filled the answer
	default:
		s.compare(source)
	}
	return c.searchOn()
}

// Traced ends a search. It takes the last stable offset that the log would have if it ended at LocalOffset: a transaction that
// is open there can be committed here and aborted at the source, so its earlier records are in doubt too.
func (c *Cursor) Traced(lastStable wire.Offset) Effects {
	doubted := wire.OffsetRange{Start: max(lastStable, c.log.Start), End: c.log.End}
	if c.state.Unverified.End > c.log.Start {
		doubted.Start = max(min(doubted.Start, c.state.Unverified.Start), c.log.Start)
	}
	switch differs := c.search.differs; {
	case differs && !c.takenOver():
		return c.stopToSave("the source has lost records", doubted, "; then reset the groups that have read them here")
	case differs && c.log.Last != nil && c.log.Last.LeaderEpoch > c.place.Leader.LeaderEpoch:
		return c.stopToSave("this cluster has records that the source lacks, as after a drill", doubted, "")
	case differs:
		return c.stopToSave("this cluster has records that were not copied before the failover", doubted, "")
	case c.takenOver() && !c.untouched() && !c.search.oneWriter(c.log.Last):
		return c.stopToSave(incomparable, doubted, "")
	}
	c.step, c.state.Unverified = Copying, doubted
	return Effects{Unverified: doubted}
}

const incomparable = "the records here cannot be compared with the source after retention or compaction"

// stopToSave stops the partition, and names all offsets that may differ from the source.
func (c *Cursor) stopToSave(cause string, doubted wire.OffsetRange, then string) Effects {
	if doubted.Empty() {
		return c.stop(true, "%s, but they are deleted here by now: copy the partition again with \"troupe mirror restart\"%s", cause, then)
	}
	effects := c.stop(true, "%s, within the %s: keep them with \"troupe mirror promote NAME TOPIC --force\", "+
		"or save them and copy the partition again with \"troupe mirror restart\"%s", cause, doubted, then)
	if doubted.Start > c.log.Start { // otherwise the deleted records may have differed too
		effects.Stop.From = doubted.Start
	}
	return effects
}

// Unverified returns the next value of Partition.Unverified. The caller stores it before the next fetch, since later batches
// hide the doubt from the next comparison.
func (c *Cursor) Unverified() wire.OffsetRange { return c.state.Unverified }
