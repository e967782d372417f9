package controller

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// Membership has the lease of this broker, and tells other parts whether the broker may serve clients. The lease comes
// from the heartbeats of the membershipActor. A broker that was started without links to other brokers needs no lease,
// and has no membershipActor.
type Membership struct {
	sys       *system.System
	actor     *actor.PID // the membershipActor, or nil
	granted   atomic.Pointer[grant]
	freshness freshness
	// Recovered is true once each log that the broker had at its start is open, or known to be unusable. Before
	// that, the broker must not be elected as the leader of a partition.
	Recovered atomic.Bool
}

// grant is the result of the last reply to a heartbeat.
type grant struct {
	until time.Time // end of the lease
	err   error     // why the controller does not extend the lease, or nil

	first, last time.Time // when a controller first and last accepted a heartbeat of this process; zero if never
}

// NewMembership returns the membership of a broker that has not sent a heartbeat yet.
func NewMembership(sys *system.System) *Membership {
	m := &Membership{sys: sys}
	m.freshness.renew()
	return m
}

// Start starts the heartbeats and the probes of the disks, unless the broker runs alone. It makes the membershipActor
// call leaseEnded each time that the lease has expired. The parameter "registration" is the command with which this broker
// registers at its start. The function warnings returns the warnings for ClusterHealth.
func (m *Membership) Start(client *Client, disks *Disks, registration *metadata.RegisterBroker, warnings func() wire.Concerns, leaseEnded func()) (err error) {
	sys := m.sys
	if sys.Peers == nil {
		return nil
	}
	for i := range disks.dirs {
		sys.Go(func() { disks.probe(i, sys.Now, sys.Ending()) })
	}
	sys.InformOfLinks(membershipName)
	m.actor, err = sys.SpawnVital(membershipName, func() actor.Actor {
		return &membershipActor{
			sys: sys, client: client, disks: disks, granted: &m.granted, recovered: &m.Recovered, leaseEnded: leaseEnded,
			freshness: &m.freshness, sent: registration, warnings: warnings, hints: make(map[wire.BrokerID]*wire.Hint),
		}
	})
	return err
}

// SendHeartbeat sends a heartbeat at once. Other parts call it after a change that the controller should learn of.
func (m *Membership) SendHeartbeat() {
	if m.actor != nil {
		m.sys.Send(m.actor, &heartbeatNow{})
	}
}

// Stop ends the heartbeats.
func (m *Membership) Stop() {
	if m.actor != nil {
		m.sys.Stop(m.actor)
	}
}

// PeerRefused informs the controller that the address of a broker refuses connections. This is only a hint: the
// controller decides whether to fence that broker.
func (m *Membership) PeerRefused(id wire.BrokerID, incarnation wire.Incarnation) {
	m.sys.SendNamed(membershipName, &peerRefused{id, incarnation})
}

// MemberFailed informs the controller that gossip considers a broker dead. Like PeerRefused, this is only a hint.
func (m *Membership) MemberFailed(id wire.BrokerID, incarnation wire.Incarnation) {
	m.sys.SendNamed(membershipName, &memberFailed{id, incarnation})
}

// HandOver moves the leaderships of this broker to other brokers, and waits until that is done. HandOver does not stop
// the broker.
func (m *Membership) HandOver(ctx context.Context) error {
	if m.sys.Peers == nil || len(m.sys.Image.Load().Brokers()) < 2 {
		return nil
	}
	done := make(chan struct{})
	m.sys.Send(m.actor, &leave{done: done})
	select {
	case <-done:
		return nil
	case <-m.sys.Lost().Done():
		return m.sys.Err()
	case <-ctx.Done():
		return fmt.Errorf("hand over the leaderships of broker %d: %w", m.sys.Self, context.Cause(ctx))
	}
}

// Ready returns nil while this broker may serve clients: it is registered, not fenced, and has a lease, and its
// metadata is not stale. Otherwise Ready returns the reason.
func (m *Membership) Ready() error {
	image := m.sys.Image.Load()
	switch registration, registered := image.Registration(m.sys.Self); {
	case m.sys.Err() != nil:
		return m.sys.Err()
	case !registered || registration.Incarnation != m.sys.Incarnation:
		return errors.New("this broker is not registered yet")
	case m.sys.Peers == nil || len(image.Brokers()) == 1:
		return nil // there is no other broker that could replace this one
	case m.freshness.stale():
		return errStale
	case registration.Fenced:
		return errFenced
	case !m.Leased():
		if g := m.granted.Load(); g != nil && g.err != nil {
			return g.err
		}
		return errors.New("the controller has not answered the heartbeats of this broker")
	}
	return nil
}

// Leased returns whether this broker has a valid lease. During a lease, the controller fences this broker only after a
// report that its process has ended. Without a lease, other brokers may already lead its partitions.
func (m *Membership) Leased() bool {
	if m.sys.Peers == nil {
		return true
	}
	return m.sys.Now().Before(m.LeaseEnd())
}

// LeaseEnd returns the time at which the last lease of this broker ends or has ended. It returns the zero time if the
// broker has had no lease, or is fenced according to the controller's last reply.
func (m *Membership) LeaseEnd() time.Time {
	if g := m.granted.Load(); g != nil {
		return g.until
	}
	return time.Time{}
}

// QuorumPeriod returns when a controller first and last accepted a heartbeat of this process. A controller leads only
// while most voters answer it. Both times are zero before the first such heartbeat.
func (m *Membership) QuorumPeriod() (first, last time.Time) {
	if g := m.granted.Load(); g != nil {
		return g.first, g.last
	}
	return time.Time{}, time.Time{}
}
