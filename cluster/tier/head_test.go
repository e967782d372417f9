package tier

import (
	"errors"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestAcceptRefusesOutdatedAndImpossibleProposals(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Head, *Proposal)
		want   error
	}{
		"repeated":           {func(h *Head, p *Proposal) { *h = p.Next }, wire.InvalidUpdateVersion},
		"other ID":           {func(h *Head, _ *Proposal) { h.ID++ }, wire.InvalidUpdateVersion},
		"trimmed beyond end": {func(h *Head, _ *Proposal) { *h = h.Trim(25, 0) }, wire.InvalidUpdateVersion},
		"manifest is garbage": {
			func(h *Head, p *Proposal) { *p = h.Skip(30); *h = h.Trim(20, 0) }, wire.InvalidUpdateVersion,
		},
		"same sequence":   {func(_ *Head, p *Proposal) { p.Next.Sequence-- }, wire.InvalidRequest},
		"end falls":       {func(_ *Head, p *Proposal) { p.Next.End = 19 }, wire.InvalidRequest},
		"start above end": {func(_ *Head, p *Proposal) { p.Next.Start = 31 }, wire.InvalidRequest},
	} {
		p := newPartition(t, 2)
		proposal := p.put(1)
		c.change(&p.head, &proposal)
		if got, err := p.head.Accept(proposal, 9); !errors.Is(err, c.want) || got != p.head {
			t.Errorf("%s: Accept = %+v, %v; want the same head and %v", name, got, err, c.want)
		}
	}
}

func TestUploadKeepsStartOfConcurrentTrim(t *testing.T) {
	for _, before := range []wire.Offset{5, 20} {
		p := newPartition(t, 2)
		proposal := p.put(1)
		p.head = p.head.Trim(before, 0)
		if p.accept(proposal); p.head.Start != before || p.head.End != 30 || p.head.Empty() {
			t.Errorf("head = %+v, want the offsets %d to 30", p.head, before)
		}
	}
}

func TestTrimEmptiesTierAtItsEnd(t *testing.T) {
	h := newPartition(t, 2).head
	for before, want := range map[wire.Offset]Head{
		0:  h,
		20: {ID: 1, Sequence: 2, Start: 20, End: 20},
		21: {ID: 1, Sequence: 3, Start: 21, End: 21, LastEpoch: 7},
	} {
		if got := h.Trim(before, 7); got != want {
			t.Errorf("Trim(%d) = %+v, want %+v", before, got, want)
		}
	}
}

func TestSkipMovesLogStartOnlyOfEmptyTier(t *testing.T) {
	for want, p := range map[wire.Offset]*partition{50: newPartition(t), 0: newPartition(t, 2)} {
		before := p.head.LogStart(50)
		p.accept(p.head.Skip(50))
		if h := p.head; before != want || h.LogStart(40) != want || h.End != 50 || h.LastEpoch != wire.NoEpoch {
			t.Errorf("log start before Skip = %d, head after it = %+v; want the offsets %d to 50", before, h, want)
		}
	}
}

// localLog gives the same answer for every epoch.
type localLog struct {
	start, end wire.Offset
	epoch      wire.LeaderEpoch
	epochEnd   wire.Offset
}

func (l localLog) StartOffset() wire.Offset { return l.start }
func (l localLog) EndOffset() wire.Offset   { return l.end }
func (l localLog) EpochEnd(wire.LeaderEpoch) wire.EpochEnd {
	return wire.EpochEnd{LeaderEpoch: l.epoch, EndOffset: l.epochEnd}
}

func TestOnlyLogWithRecordsOfTierContinuesIt(t *testing.T) {
	for name, c := range map[string]struct {
		log           localLog
		last, unclean wire.LeaderEpoch
		want          bool
	}{
		"same records":          {localLog{0, 20, 3, 20}, 3, 5, true},
		"too short":             {localLog{0, 19, 3, 19}, 3, 0, false},
		"older epoch":           {localLog{0, 30, 2, 30}, 3, 5, false},
		"epoch ends early":      {localLog{0, 30, 3, 19}, 3, 5, false},
		"begins at the end":     {localLog{20, 20, wire.NoEpoch, wire.NoOffset}, 3, 5, true},
		"only clean elections":  {localLog{0, 30, 2, 30}, 3, 3, true},
		"last epoch is unknown": {localLog{0, 30, 2, 30}, wire.NoEpoch, 5, true},
	} {
		h := Head{End: 20, LastEpoch: c.last}
		if got := h.ContinuedBy(c.log, c.unclean); got != c.want {
			t.Errorf("%s: ContinuedBy = %v, want %v", name, got, c.want)
		}
	}
}

func TestReachLeavesNoGapAndNeedsOperatorAfterLoss(t *testing.T) {
	for name, c := range map[string]struct {
		epoch         wire.LeaderEpoch
		lost, certain bool
	}{
		"deleted before the tiering": {1, false, true},
		"lost by the disk":           {1, true, false},
		"lost while leading":         {0, false, false},
		"missing after a recovery":   {wire.RecoveredEpochs, false, false},
	} {
		p := newPartition(t, 2)
		proposal, certain := p.head.Reach(c.epoch, 50, c.lost)
		if p.accept(proposal); certain != c.certain || p.head.Start != 50 || p.head.End != 50 {
			t.Errorf("%s: head = %+v, certain: %t; want the start and the end 50, %t", name, p.head, certain, c.certain)
		}
	}
}

func TestReplicaRemovesOnlyDeletedOrProvenRecords(t *testing.T) {
	head := newPartition(t, 5).head.Trim(10, 0)
	for name, c := range map[string]struct{ start, end, proven, want wire.Offset }{
		"no proof":              {0, 70, wire.NoOffset, 10},
		"a part":                {0, 70, 30, 30},
		"more than the tier":    {0, 70, 60, 50},
		"all of a short log":    {0, 20, 20, 50},
		"new replica, no proof": {0, 0, wire.NoOffset, 10},
		"new replica":           {0, 0, 0, 50},
	} {
		if got := head.Removable(localLog{start: c.start, end: c.end}, c.proven); got != c.want {
			t.Errorf("%s: log may start at %d, want %d", name, got, c.want)
		}
	}
}
