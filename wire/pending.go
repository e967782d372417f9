package wire

import (
	"context"
	"errors"
	"time"
)

// Pending is a download from tiered storage. A reader that needs the download gets it as an error, and asks again once
// the download has ended. So a reader holds no memory while it waits, and a download outlives its request.
type Pending struct {
	Patience time.Duration // how long a search for offsets waits, unless its client says otherwise

	ended   chan struct{}
	parking Parking
}

// NewPending returns a download that has not ended.
func NewPending(patience time.Duration) *Pending {
	return &Pending{Patience: patience, ended: make(chan struct{})}
}

// PendingIn returns the download that an error stands for, or nil.
func PendingIn(err error) *Pending {
	p, _ := errors.AsType[*Pending](err)
	return p
}

var errPending = Errorf(RequestTimedOut, "the records are still being downloaded from remote storage: try again")

func (p *Pending) Error() string { return errPending.Error() }

// Unwrap returns the error for a client that cannot wait any longer.
func (p *Pending) Unwrap() error { return errPending }

// End wakes all readers. It is called once, also if the download has failed.
func (p *Pending) End() {
	close(p.ended)
	p.parking.All()
}

// Ended returns a channel that End closes.
func (p *Pending) Ended() <-chan struct{} { return p.ended }

// Wait waits for End. It returns false if the context ends first.
func (p *Pending) Wait(ctx context.Context) bool {
	select {
	case <-p.ended:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Park makes End wake s. If the download has ended already, Park wakes s at once.
func (p *Pending) Park(s *Spot) {
	p.parking.Enter(s, 0)
	select {
	case <-p.ended:
		p.parking.All()
	default:
	}
}

// AwaitOffsets repeats the searches whose downloads are pending, until none is, or until wait returns false. The
// downloads of all searches run at the same time.
func AwaitOffsets(listed []ListedOffset, wait func(*Pending) bool, repeat func(i int) ListedOffset) {
	for waited := true; waited; {
		waited = false
		for i := range listed {
			if p := PendingIn(listed[i].Err); p != nil && wait(p) {
				listed[i], waited = repeat(i), true
			}
		}
	}
}
