package controller

import (
	"context"
	"errors"
	"sync/atomic"
)

var errStale = errors.New("the metadata of this broker is stale, probably because a disk hangs: use another broker")

// freshness publishes whether the image of this broker is known to be stale (metadata.Staleness). Only the membershipActor
// changes it.
type freshness struct {
	period atomic.Pointer[context.Context] // has ended while the image is stale
	end    context.CancelCauseFunc
}

// renew begins a period in which the image is not stale.
func (f *freshness) renew() {
	period, end := context.WithCancelCause(context.Background())
	f.end = end
	f.period.Store(&period)
}

func (f *freshness) current() context.Context { return *f.period.Load() }

func (f *freshness) stale() bool { return f.current().Err() != nil }

// WhileFresh returns a context that ends once this broker knows its metadata to be stale. The broker must then disconnect
// its clients. After the broker has caught up, WhileFresh returns a new context.
func (m *Membership) WhileFresh() context.Context { return m.freshness.current() }

// noteStaleness publishes and logs that the image has become stale, or advances again. The only broker of a cluster keeps its
// clients, and a starting broker has none.
func (m *membershipActor) noteStaleness() {
	stale := m.staleness.Stale(m.sys.Now()) && m.recovered.Load() && len(m.sys.Peers.IDs()) > 0
	switch {
	case stale && !m.freshness.stale():
		m.sys.Logger.Warn("metadata is stale; the broker disconnects its clients")
		m.freshness.end(errStale)
	case !stale && m.freshness.stale():
		m.sys.Logger.Info("broker accepts clients again")
		m.freshness.renew()
	}
}
