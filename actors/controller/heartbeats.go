package controller

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/scheduler"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// membershipActor sends heartbeats to the controller. The controller's replies extend the lease of this broker. Until
// the lease ends, the broker may answer clients for the partitions that it leads. With each heartbeat, the actor also
// sends hints about brokers that seem to be dead.
//
//	every 250 ms               Heartbeat ──> controller ──> HeartbeatReply ──> lease (field granted)
//	a broker seems to be dead  Hint ──> controller, repeated with each heartbeat (see sendHints)
type membershipActor struct {
	sys        *system.System
	client     *Client
	disks      *Disks
	granted    *atomic.Pointer[grant]   // published lease
	freshness  *freshness               // published result of staleness
	recovered  *atomic.Bool             // this broker has opened its logs (Membership.Recovered)
	leaseEnded func()                   // called when the lease has expired
	sent       *metadata.RegisterBroker // the registration that this broker has sent
	warnings   func() wire.Concerns     // for ClusterHealth
	timers     *scheduler.TimerScheduler
	cancel     scheduler.CancelFunc // cancels the next memberTick

	lease metadata.Lease
	held  bool   // the lease was valid when noteLease last checked
	id    uint64 // id of the last heartbeat
	hints map[wire.BrokerID]*wire.Hint

	registered    bool              // the metadata image has shown this incarnation as registered
	fenced        bool              // the last heartbeat reply reported this broker as fenced
	leaving       []chan<- struct{} // closed when other brokers have taken over this broker's leaderships
	left          bool              // this broker is shutting down, and gets no leaderships until it has restarted
	full          bool              // a disk was full at the last heartbeat, so other brokers should lead
	slow          slowDisks
	links         missingLinks
	staleness     metadata.Staleness
	completionDue time.Time // earliest time at which completeRegistration may send its next command
	transferBegan time.Time // first attempt to transfer the leadership of the metadata log; zero if none
}

// memberTick makes the membershipActor send the next regular heartbeat.
type memberTick struct{}

// heartbeatNow makes the membershipActor send a heartbeat at once.
type heartbeatNow struct{}

// memberFailed reports that gossip considers a broker dead.
type memberFailed struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
}

// The message "leave" makes the membershipActor hand over this broker's leaderships to other brokers.
type leave struct{ done chan<- struct{} } // closed when other brokers have taken over

const (
	// waitingInterval is the interval of heartbeats while this broker waits to be unfenced, or to hand over its
	// leaderships.
	waitingInterval = 25 * time.Millisecond
	// transferPatience is how long a stopping broker waits for another voter to lead the metadata log.
	transferPatience = time.Second
)

// Receive implements actor.Actor.
func (m *membershipActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		m.timers = scheduler.NewTimerScheduler(ctx.ActorSystem().Root)
		m.onTick(ctx)
	case *memberTick:
		m.onTick(ctx)
	case *heartbeatNow:
		m.sendHeartbeat(ctx)
	case *wire.HeartbeatReply:
		m.onReply(ctx, msg)
	case *peerRefused:
		m.hint(ctx, &wire.Hint{Broker: msg.Broker, Incarnation: msg.Incarnation, Refused: true})
		if _, pid := m.client.local.get(); pid != nil {
			ctx.Send(pid, msg)
		}
	case *memberFailed:
		m.hint(ctx, &wire.Hint{Broker: msg.Broker, Incarnation: msg.Incarnation, Failed: true})
	case *system.LinkUp:
		m.onLinkUp(ctx, msg)
	case *leave:
		m.leaving, m.left = append(m.leaving, msg.done), true
		m.sendHeartbeat(ctx)
		m.arm(ctx)
	case *actor.Stopping:
		m.cancel()
	}
}

func (m *membershipActor) onTick(ctx actor.Context) {
	m.sendHeartbeat(ctx)
	m.arm(ctx)
}

// arm sets the timer of the next heartbeat.
func (m *membershipActor) arm(ctx actor.Context) {
	interval := metadata.HeartbeatInterval
	if len(m.leaving) > 0 || m.fenced && m.recovered.Load() {
		interval = waitingInterval
	}
	if m.cancel != nil {
		m.cancel()
	}
	m.cancel = m.timers.SendOnce(interval, ctx.Self(), &memberTick{})
}

// sendHeartbeat sends a heartbeat and the hints to the controller, once this broker is registered.
func (m *membershipActor) sendHeartbeat(ctx actor.Context) {
	image := m.sys.Image.Load()
	registration, registered := image.Registration(m.sys.Self)
	if !registered || registration.Incarnation != m.sys.Incarnation {
		if m.registered {
			m.onUnknown(wire.StaleBrokerEpoch)
		}
		return
	}
	if !m.registered {
		m.registered, m.lease.Session = true, metadata.SessionTimeoutOf(image)
	}
	m.noteLease()
	m.noteRoom()
	m.noteStaleness()
	m.completeRegistration(&registration)
	m.id++
	concerns := firstConcerns(slices.Concat(m.disks.Troubles(), m.links.warnings(image, m.sys.Now()), m.warnings()))
	beat := &wire.Heartbeat{
		Sender: m.sys.Self, ID: m.id, Incarnation: m.sys.Incarnation,
		ShuttingDown: m.left || m.full && !registration.Fenced,
		Session:      m.lease.Session,
		Troubles:     concerns.Troubles().Sentences(), Warnings: concerns.Warnings().Sentences(), Concerns: concerns,
	}
	m.judgeDisks(beat)
	m.reportSlowDisks(&registration)
	// Applied is 0 until this broker has opened its logs. Until then, the controller keeps the broker fenced.
	if m.recovered.Load() {
		beat.Applied = image.Index()
	}
	if m.toController(ctx, beat) {
		m.lease.Sent(m.id, m.sys.Now())
	}
	m.sendHints(ctx)
}

// noteRoom checks whether a disk is full. A broker with a full disk cannot acknowledge records. So its heartbeats ask
// the controller to elect other leaders, as before a shutdown. If no other replica can lead a partition, this broker
// keeps leading it, and still serves its consumers. A fenced broker does not ask for other leaders, because the
// controller would then never unfence it.
func (m *membershipActor) noteRoom() {
	full := m.disks.full()
	switch {
	case full && !m.full:
		m.sys.Logger.Warn("disk is full; other brokers take over the leaderships of this broker")
	case !full && m.full:
		m.sys.Logger.Info("disks have free space again")
	}
	m.full = full
}

// toController sends a message to the controller. It returns false if the controller is unknown or disconnected.
func (m *membershipActor) toController(ctx actor.Context, message wire.PeerMessage) bool {
	id := m.client.controller()
	if id == m.sys.Self {
		_, pid := m.client.local.get()
		if pid != nil {
			ctx.Request(pid, message)
		}
		return pid != nil
	}
	return postToController(m.sys, id, membershipName, message) == nil
}

// onReply extends the lease, or stores the reason why the controller has not extended it.
func (m *membershipActor) onReply(ctx actor.Context, msg *wire.HeartbeatReply) {
	m.lease.Answered(msg)
	if msg.Applied > 0 {
		m.staleness.Answered(m.sys.Image.Load().Index(), msg.Applied, m.sys.Now())
		m.slow.peers.Answered(msg, m.sys.Now())
	}
	if msg.Err == nil && msg.Fenced != m.fenced {
		m.fenced = msg.Fenced
		m.arm(ctx)
	}
	err := msg.Err
	if err == nil && msg.Fenced {
		err = errFenced
	} else if errors.Is(err, wire.NotController) {
		err = errNoController // the text of the code is about the broker that has answered
	}
	next := &grant{until: m.lease.Until(), err: err}
	if previous := m.granted.Load(); previous != nil {
		next.first, next.last = previous.first, previous.last
	}
	if msg.Err == nil {
		next.last = m.sys.Now()
		next.first = cmp.Or(next.first, next.last)
	}
	m.granted.Store(next)
	m.noteLease()
	switch {
	case errors.Is(msg.Err, wire.StaleBrokerEpoch):
		m.onUnknown(msg.Err)
	case msg.MayStop && len(m.leaving) > 0:
		m.onMayStop(ctx, msg.Controller)
	}
}

// noteLease logs when the lease begins or expires, and calls leaseEnded when it has expired.
func (m *membershipActor) noteLease() {
	switch held := m.lease.Held(m.sys.Now()); {
	case held && !m.held:
		m.sys.Logger.Info("broker has a lease: the controller confirms its heartbeats")
	case !held && m.held:
		m.sys.Logger.Warn("broker has no lease any more: the controller may have fenced it", "err", m.granted.Load().err)
		m.leaseEnded()
	default:
		return
	}
	m.held = !m.held
}

var (
	errFenced       = errors.New("the controller has fenced this broker")
	errNoController = errors.New("no controller can be reached; most voters of the metadata log must run")
)

// ErrRemoved is part of the error with which a broker ends after an operator has removed it.
var ErrRemoved = errors.New("removed from the cluster")

// onUnknown is called when this incarnation of the broker seems not to be registered any more. It stops the broker if
// the broker was removed from the cluster, or if another process has registered with its id.
func (m *membershipActor) onUnknown(cause error) {
	registration, registered := m.sys.Image.Load().Registration(m.sys.Self)
	switch {
	case !registered:
		m.sys.Fail(fmt.Errorf("broker %d was %w: %w", m.sys.Self, ErrRemoved, cause))
	case registration.Incarnation != m.sys.Incarnation:
		m.sys.Fail(fmt.Errorf("another process runs as broker %d: %w", m.sys.Self, cause))
	default:
		m.sys.Logger.Error("controller does not know this broker, although the metadata has its registration", "err", cause)
	}
}

// onMayStop completes Membership.HandOver. It is called once other brokers have taken over all partitions that they can
// lead. If this broker is the controller, it first transfers the leadership of the metadata log to another voter. A
// transfer is faster than an election after this broker has stopped.
func (m *membershipActor) onMayStop(ctx actor.Context, controller wire.BrokerID) {
	now := m.sys.Now()
	if controller == m.sys.Self && len(m.sys.Peers.IDs()) > 0 {
		if m.transferBegan.IsZero() {
			m.transferBegan = now
		}
		if now.Sub(m.transferBegan) < transferPatience {
			if _, pid := m.client.local.get(); pid != nil {
				ctx.Send(pid, &transferLeadership{})
			}
			return
		}
	}
	for _, done := range m.leaving {
		close(done)
	}
	m.leaving = nil
}

// hint stores a hint about another broker, merged with any earlier hint about the same incarnation. Then it sends all hints.
func (m *membershipActor) hint(ctx actor.Context, hint *wire.Hint) {
	hint.Sender = m.sys.Self
	if known := m.hints[hint.Broker]; known != nil && known.Incarnation == hint.Incarnation {
		hint.Refused, hint.Failed = hint.Refused || known.Refused, hint.Failed || known.Failed
	}
	m.hints[hint.Broker] = hint
	m.sendHints(ctx)
}

// sendHints sends all hints to the controller. Hints can get lost, or reach a broker that is no longer the controller.
// So a hint about a broker is repeated until the image shows that broker as fenced, removed or restarted.
func (m *membershipActor) sendHints(ctx actor.Context) {
	for id, hint := range m.hints {
		registration, ok := m.sys.Image.Load().Registration(id)
		if !ok || registration.Incarnation != hint.Incarnation || registration.Fenced {
			delete(m.hints, id)
			continue
		}
		m.toController(ctx, hint)
	}
}

// onLinkUp removes the hint about a broker that is reachable again. If that broker is the controller, onLinkUp sends a
// heartbeat.
func (m *membershipActor) onLinkUp(ctx actor.Context, msg *system.LinkUp) {
	if hint := m.hints[msg.Broker]; hint != nil && hint.Incarnation == msg.Incarnation {
		delete(m.hints, msg.Broker)
	}
	if msg.Broker == m.client.controller() {
		m.sendHeartbeat(ctx)
	}
}
