package wire

import (
	"context"
	"time"
)

// FetchSource has the partitions that a Gathering reads.
type FetchSource interface {
	// Fetch returns the available records without waiting.
	Fetch(f *Fetch) Fetched
	// ParkAt makes the partition wake s once the fetch can read the record at the given offset, or once the replica changes its
	// role. It returns false if there is no need to wait: the record is available, or the fetch would fail.
	ParkAt(s *Spot, f *Fetch, offset Offset) bool
}

// Gathering collects the answer to a FetchRequest. While the request waits for its MinBytes, an append makes the Gathering
// read only the partition of that append. The Gathering remembers the size of the records, and releases them.
type Gathering struct {
	Source  FetchSource
	Request *FetchRequest
	Results []Fetched // one for each partition of the request; the owner releases their records

	held     int  // bytes of the records in Results
	released int  // bytes of the records that Wait has released
	urgent   bool // a result has an error or a diverging log
}

// gathered is the state of one partition during Gathering.Wait.
type gathered struct {
	spot     Spot
	index    int // position in the request
	released int // this partition's part of Gathering.released
}

// ReadAll replaces all results. It returns true if the request must be answered now, because there are enough records or
// an error.
func (g *Gathering) ReadAll() bool {
	g.held = 0
	g.released = 0
	g.urgent = len(g.Results) == 0
	for i := range g.Results {
		g.read(i)
	}
	return g.enough()
}

// read replaces the result of one partition. As in Kafka, a partition gets its high watermark even if the answer is full.
func (g *Gathering) read(i int) {
	want := g.Request.Partitions[i]
	got := &g.Results[i]
	want.MaxBytes = max(min(want.MaxBytes, g.Request.MaxBytes-g.held), 0)
	want.AtLeastOne = g.held == 0
	got.Records.Release()
	*got = g.Source.Fetch(&want)
	g.held += got.Records.Available()
	g.urgent = g.urgent || got.Err != nil || got.Diverging != nil
}

func (g *Gathering) enough() bool {
	return g.urgent || g.held+g.released >= max(min(g.Request.MinBytes, g.Request.MaxBytes), 1)
}

// Wait updates the results until they are enough, the request's MaxWait is over, ctx ends, or stop is closed. The caller has
// called ReadAll, which returned false.
func (g *Gathering) Wait(ctx context.Context, stop <-chan struct{}) {
	waiter := NewWaiter()
	timer := time.NewTimer(g.Request.MaxWait)
	defer timer.Stop()
	parts := make([]gathered, len(g.Results))
	changed := make([]*Spot, len(g.Results))
	for i := range parts {
		parts[i].index = i
		parts[i].spot.Bind(waiter, &parts[i])
		changed[i] = &parts[i].spot
	}
	defer func() {
		for i := range parts {
			parts[i].spot.Leave()
		}
	}()
	for !g.enough() {
		for _, s := range changed {
			g.park(s.Of.(*gathered))
		}
		if !awaitWake(ctx, waiter, timer, stop) {
			break
		}
		changed = waiter.Ready(changed[:0])
		for _, s := range changed {
			p := s.Of.(*gathered)
			g.released -= p.released
			p.released = 0
			g.read(p.index)
		}
	}
	// A fetch without enough records also reads all partitions again, since some changes wake no fetch.
	if g.released > 0 || !g.enough() {
		g.ReadAll()
	}
}

// park releases the records of a partition, so that no file stays open during the wait. It makes further records wake the fetch.
func (g *Gathering) park(p *gathered) {
	want := &g.Request.Partitions[p.index]
	got := &g.Results[p.index]
	p.released = got.Records.Available()
	g.held -= p.released
	g.released += p.released
	got.Records.Release()
	end := got.HighWatermark
	if want.Isolation == ReadCommitted {
		end = got.LastStableOffset
	}
	switch {
	case got.Pending != nil:
		got.Pending.Park(&p.spot)
	case !g.Source.ParkAt(&p.spot, want, max(end, want.FetchOffset)):
		p.spot.wake()
	}
}

// awaitWake returns true after a wake-up, and false if the wait has to end.
func awaitWake(ctx context.Context, w *Waiter, timer *time.Timer, stop <-chan struct{}) bool {
	select {
	case <-w.C():
		return true
	case <-timer.C:
	case <-ctx.Done():
	case <-stop:
	}
	return false
}
