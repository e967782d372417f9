package tier

import (
	"math"

	"github.com/troupe-mq/troupe/wire"
)

// ID is the random number in the keys of a partition's objects. A partition gets a new ID each time that tiering is
// turned on. So even two clusters with the same cluster id and topic ids use different keys.
type ID uint64

// Head is the state of a partition's tier in the metadata. A tiered partition begins with the zero Head.
type Head struct {
	ID         ID    // 0 until the controller has accepted the first proposal; no object is put before
	Sequence   int64 // grows with each accepted proposal
	Manifest   Name  // zero if the tier is empty
	Start, End wire.Offset
	LastEpoch  wire.LeaderEpoch // leader epoch of the record before End; NoEpoch if unknown
	Bytes      int64            // size of the batches
	Objects    int64            // number of data objects
	// MaxTimestamp is at least the largest timestamp of the records. A search for a later time does not need the store.
	MaxTimestamp int64
	// Doubted means that a recovery of the cluster may have lost later heads. No replica leads until Adopt has run.
	Doubted bool
}

// Empty reports whether the store has no records of the partition.
func (h *Head) Empty() bool { return h.Manifest == Name{} }

// LogStart returns the first offset that consumers can read from a leader with the given local start.
func (h *Head) LogStart(localStart wire.Offset) wire.Offset {
	if h.Empty() {
		return max(h.Start, localStart)
	}
	return h.Start
}

// Proposal is the head that a leader asks for.
type Proposal struct {
	// Next has the ID of the head that it replaces, and a sequence number above Previous.
	Next     Head
	Previous int64 // sequence number of the head that it replaces
	Fork     bool  // the partition needs a new ID; see Adopt
}

// Propose returns a proposal that changes only the sequence number.
func (h *Head) Propose() Proposal {
	p := Proposal{Next: *h, Previous: h.Sequence}
	p.Next.Sequence++
	return p
}

// Accept returns the head after a proposal of the present leader. The head gets the ID "fresh" if it needs a new one.
// A repeated proposal is refused like any outdated one: the leader learns the outcome from its image.
func (h *Head) Accept(p Proposal, fresh ID) (Head, error) {
	next := p.Next
	// Trim can empty the tier without a new sequence number. The old manifest is garbage from then on.
	revives := h.Empty() && !next.Empty() && next.Manifest.Sequence <= h.Sequence
	switches := h.Doubted && p.Fork // another tier has its own sequence numbers
	switch {
	case next.ID != h.ID || p.Previous != h.Sequence || revives && !switches:
		return *h, wire.Errorf(wire.InvalidUpdateVersion, "the tier has changed since the leader made its proposal")
	case next.Sequence <= h.Sequence || next.End < h.End || next.Start > next.End:
		return *h, wire.Errorf(wire.InvalidRequest, "the tier ends at offset %d, and cannot have the offsets %d to %d",
			h.End, next.Start, next.End)
	}
	if h.ID == 0 || p.Fork {
		next.ID = fresh
	}
	next.moveStart(h.Start) // records may have been deleted since the proposal
	return next, nil
}

// Trim returns the head after the deletion of the records below an offset. The record before that offset has the given
// epoch. Trim needs no object. It invalidates a running upload only if the tier end moves.
func (h *Head) Trim(before wire.Offset, epoch wire.LeaderEpoch) Head {
	next := *h
	if before > h.End {
		next.Sequence, next.End, next.LastEpoch = h.Sequence+1, before, epoch
	}
	next.moveStart(before)
	return next
}

func (h *Head) moveStart(to wire.Offset) {
	if h.Start = max(h.Start, to); h.Start == h.End || h.Empty() {
		h.Start, h.Manifest, h.Bytes, h.Objects, h.MaxTimestamp = h.End, Name{}, 0, 0, 0
	}
}

// Reach proposes a head that ends no earlier than the leader's log starts. The store has no records beyond the head.
//
// Usually the leader has deleted the records between, and all older ones, before this tier began. Another replica still
// had some of them, and has uploaded these. The log then starts later, so that it has no gap.
//
// Two cases are no reason to delete the history: the leader's disk has lost its start, or the store may be incomplete
// after a recovery. Reach then returns false, and an operator has to decide.
func (h *Head) Reach(epoch wire.LeaderEpoch, localStart wire.Offset, startLost bool) (Proposal, bool) {
	p := h.Propose()
	if localStart > h.End {
		p.Next = h.Trim(localStart, wire.NoEpoch)
	}
	lost := startLost || epoch == h.Manifest.Epoch // the leader still had the records at its own last upload
	recovered := epoch-h.Manifest.Epoch >= wire.RecoveredEpochs
	return p, !h.LeavesGap(localStart) || !lost && !recovered
}

// LeavesGap reports whether records are missing between the tier and a log with the given start.
func (h *Head) LeavesGap(localStart wire.Offset) bool { return !h.Empty() && localStart > h.End }

// Skip proposes to move the tier end up to the leader's local start, without an upload. The older records stay.
func (h *Head) Skip(localStart wire.Offset) Proposal {
	p := h.Propose()
	if localStart > h.End {
		p.Next.End, p.Next.LastEpoch = localStart, wire.NoEpoch
	}
	return p
}

// LocalLog is the log on the disk of a replica. *storage.Log implements it.
type LocalLog interface {
	StartOffset() wire.Offset
	EndOffset() wire.Offset
	EpochEnd(epoch wire.LeaderEpoch) wire.EpochEnd
}

// Removable returns the highest offset at which a replica may let its log start. The store has just shown the replica's
// records below the offset "proven", which is NoOffset without such a proof.
func (h *Head) Removable(log LocalLog, proven wire.Offset) wire.Offset {
	switch start, end := log.StartOffset(), log.EndOffset(); {
	case h.Empty() && start == end:
		return math.MaxInt64
	case proven >= end:
		return max(start, h.End)
	default:
		return max(start, h.Start, min(proven, h.End))
	}
}

// ContinuedBy reports whether a replica may lead with its log. Otherwise the replica must first replace the log by an
// empty one at the tier end. uncleanEpoch is the epoch of the last unclean election, or 0.
//
// Kafka: lets an unclean leader win, so the store can have several records for one offset.
func (h *Head) ContinuedBy(log LocalLog, uncleanEpoch wire.LeaderEpoch) bool {
	if log.EndOffset() < h.End {
		return false
	}
	overlaps := log.StartOffset() < h.End && h.LastEpoch != wire.NoEpoch
	if !overlaps || uncleanEpoch <= h.LastEpoch {
		return true
	}
	end := log.EpochEnd(h.LastEpoch)
	return end.LeaderEpoch == h.LastEpoch && end.EndOffset >= h.End
}
