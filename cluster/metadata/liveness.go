package metadata

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// Times of heartbeats and sessions.
const (
	HeartbeatInterval = 250 * time.Millisecond
	SessionTimeout    = 3 * time.Second // default of broker.session.timeout.ms
	minSessionTimeout = 4 * HeartbeatInterval

	// If gossip reports a broker as dead, the broker counts as silent once its last heartbeat with a healthy disk is older than the
	// constant "overdue".
	overdue = 2 * HeartbeatInterval
	// If a broker's last heartbeat is older than silentAfter, the broker may be dead.
	silentAfter = SessionTimeout / 2
	// Within one hintWindow, the controller fences at most a few brokers because of hints; see credible.
	hintWindow = 5 * time.Second
	// If the time between two ticks exceeds the constant "stalled", the controller assumes that its own process was suspended.
	stalled = 2 * HeartbeatInterval
)

// SessionTimeoutOf returns the session timeout that a broker is configured with.
func SessionTimeoutOf(l *Local) time.Duration {
	return max(l.Millis(settings.KeySessionTimeout), minSessionTimeout)
}

// Liveness tracks for the controller which brokers are alive. This state is not in the metadata log. A new controller
// starts a new session for every broker.
//
//	unfenced ── no heartbeat for its session timeout ─────────────────────────> fenced
//	         ── its process is gone: connections break, new ones are refused ─>
//	         ── gossip says that it is dead, and its lease has ended ─────────>
//	fenced   ── heartbeat, its disk works, it has applied its fencing ────────> unfenced
//
// Gossip that a broker is alive has no effect, because even a broker with a hung disk answers gossip. A broker that
// considers another one dead sends a hint to the controller. The hint names the incarnation of the dead broker, since the
// hint can arrive after that broker has restarted.
//
// Each broker names its own session timeout in its heartbeats. So the controller never ends a session before the lease that
// belongs to it, also if the brokers have different settings.
//
// An unfenced broker can be silent: it may be dead, but its session has not ended yet. Such a broker is not elected.
//
// Only one goroutine may use a Liveness. This goroutine must call Tick at least every HeartbeatInterval, and after each
// Hint.
type Liveness struct {
	// Timeout is the session timeout of the controller's own broker. It applies to the brokers that have not named theirs,
	// but only if it is longer than SessionTimeout, on which their leases may rely.
	Timeout time.Duration

	sessions map[wire.BrokerID]*session
	hinted   map[wire.BrokerID]time.Time // when brokers were fenced because of a hint, within the last hintWindow
	ticked   time.Time
}

type session struct {
	incarnation   wire.Incarnation
	timeout       time.Duration
	renewed       time.Time // start of the session, or time of the last heartbeat that reported a healthy disk
	lastHeartbeat time.Time // zero: none since this controller began
	refused       bool      // a hint says that the broker's process is gone
	failed        bool      // gossip says that the broker is dead
	disproved     bool      // a hint that the process is gone was wrong, so later ones are treated like hints from gossip
	fencing       string    // why the controller has begun to fence the broker, or ""; the broker gets no more leases
	fenced        bool
	fencedSince   time.Time
	fencedIndex   uint64         // index of the first image in which this controller has seen the broker fenced
	readyAt       time.Time      // first heartbeat after the broker has opened its logs; zero: none
	settled       bool           // comparisonWait has passed since readyAt
	disks         wire.DiskTimes // from the last heartbeat
}

// NewLiveness returns a Liveness without brokers.
func NewLiveness(now time.Time) *Liveness {
	return &Liveness{sessions: map[wire.BrokerID]*session{}, hinted: map[wire.BrokerID]time.Time{}, ticked: now}
}

// Begin starts a new session for every broker. A new controller calls Begin, because it has received no heartbeats yet.
func (l *Liveness) Begin(img *Image, now time.Time) {
	clear(l.sessions)
	clear(l.hinted)
	l.ticked = now
	l.follow(img, now)
}

// follow starts a session for each newly registered broker process, and ends the sessions of removed brokers.
func (l *Liveness) follow(img *Image, now time.Time) {
	for _, b := range img.brokers {
		s := l.sessions[b.ID]
		if s == nil || s.incarnation != b.Incarnation {
			s = &session{incarnation: b.Incarnation, timeout: max(l.Timeout, SessionTimeout), renewed: now}
			l.sessions[b.ID] = s
		}
		if b.Fenced && !s.fenced {
			s.fencedSince, s.fencedIndex = now, img.Index()
		}
		s.fenced = b.Fenced
	}
	for id := range l.sessions {
		if img.broker(id) == nil {
			delete(l.sessions, id)
		}
	}
}

// Heartbeat handles a heartbeat. img is the committed image. If Heartbeat returns a command, the controller must propose this
// command. Until a returned ChangeBrokers is committed, Heartbeat returns this command again for each heartbeat of the broker.
// The caller adds the id of the controller to the reply.
func (l *Liveness) Heartbeat(m *wire.Heartbeat, img *Image, now time.Time) (wire.HeartbeatReply, Command) {
	reply := wire.HeartbeatReply{ID: m.ID}
	b, err := img.registeredProcess(m.Sender, m.Incarnation)
	if err != nil {
		reply.Err = wire.Errorf(wire.StaleBrokerEpoch, "broker %d is not registered with incarnation %d", m.Sender, m.Incarnation)
		return reply, nil
	}
	l.follow(img, now)
	s := l.sessions[b.ID]
	wasSilent := l.Silent(b.ID, now)
	s.lastHeartbeat = now
	s.disks = m.Disks
	reply.PeerDisks = l.disksBeside(b.ID, now)
	if m.Session > 0 {
		s.timeout = max(m.Session, minSessionTimeout)
	}
	if b.Fenced {
		s.fencing = ""
	}
	reply.Fenced = b.Fenced || s.fencing != ""
	if s.refused {
		s.disproved = true
	}
	s.refused, s.failed = false, false
	if m.DiskHealthy {
		s.renewed = now
	} else {
		reply.Err = wire.Errorf(wire.KafkaStorageError, "broker %d reports a disk that does not respond: the broker will be fenced", m.Sender)
	}
	state := BrokerState{ID: b.ID, Epoch: b.Epoch, Fenced: b.Fenced, ShuttingDown: m.ShuttingDown}
	ready := m.Applied >= b.RegisteredAt()
	// An image from before the fencing shows the broker as the leader of partitions that other brokers lead now.
	if m.DiskHealthy && !state.ShuttingDown && ready && m.Applied >= s.fencedIndex {
		state.Fenced = false
	}
	settles := ready && s.settle(now)
	if b.ShuttingDown {
		reply.MayStop = img.mayStop(b)
	}
	switch {
	case state.Fenced != b.Fenced || state.ShuttingDown != b.ShuttingDown:
		return reply, ChangeBrokers{Brokers: []BrokerState{state}}
	case wasSilent || settles:
		return reply, ElectReported{Patient: true} // partitions may have waited for this broker
	case b.StaleName && ready && now.Sub(s.readyAt) >= staleNameTime:
		return reply, TrustName{Broker: b.ID, Incarnation: b.Incarnation}
	}
	return reply, nil
}

// comparisonWait is how long a replica in the ELR waits after the start of its broker for a second one to compare logs with.
const comparisonWait = 5 * time.Second

// settle handles a heartbeat of a broker that has opened its logs. It returns true once, when comparisonWait has passed.
func (s *session) settle(now time.Time) bool {
	if s.readyAt.IsZero() {
		s.readyAt = now
	}
	before := s.settled
	s.settled = now.Sub(s.readyAt) >= comparisonWait
	return s.settled && !before
}

// JustStarted reports whether this controller has known a broker process as ready for less than comparisonWait.
func (l *Liveness) JustStarted(id wire.BrokerID) bool {
	s := l.sessions[id]
	return s == nil || !s.settled
}

// Silent reports whether a broker may be dead: this controller has received no recent heartbeat, or other brokers have
// noticed that the broker is gone.
func (l *Liveness) Silent(id wire.BrokerID, now time.Time) bool {
	s := l.sessions[id]
	return s == nil || s.lastHeartbeat.IsZero() || now.Sub(s.lastHeartbeat) > silentAfter || s.gone(now, overdue)
}

// gone reports whether the controller believes the hints that a broker is dead. A hint that the broker's process has ended
// counts at once, unless such a hint was wrong before. Other hints count only if the session was not renewed within the
// limit: the broker may be alive, and only disconnected from some brokers.
//
// To fence brokers, Tick passes at least the duration of a lease as the limit. Until its lease ends, a disconnected leader
// still answers consumers. If another leader were elected earlier, these consumers would miss the new leader's records.
func (s *session) gone(now time.Time, limit time.Duration) bool {
	ended := s.refused && !s.disproved
	suspected := s.failed || s.refused
	return ended || suspected && now.Sub(s.renewed) > limit
}

// mayStop reports whether a broker that shuts down can stop now: it leads no partition that another available replica
// could take over.
func (img *Image) mayStop(b *broker) bool {
	if b.Fenced {
		return true
	}
	for _, p := range img.hosted(b.ID) {
		if p.leaderID() != b.ID {
			continue
		}
		for i := range p.replicas {
			if img.availability(&p, i) == usable {
				return false
			}
		}
	}
	return true
}

// Hint handles a hint that a broker is dead. The next Tick can fence this broker, unless a heartbeat of the broker arrives first.
func (l *Liveness) Hint(h *wire.Hint) {
	s := l.sessions[h.Broker]
	if s == nil || s.incarnation != h.Incarnation {
		return
	}
	s.refused = s.refused || h.Refused
	s.failed = s.failed || h.Failed
}

// Tick returns the commands that the controller must propose. img is the controller's speculative image, which includes
// uncommitted entries of the metadata log. Once Tick has decided to fence a broker, it repeats the command until img shows
// the broker as fenced.
func (l *Liveness) Tick(img *Image, now time.Time) []Command {
	l.skipStall(now)
	l.follow(img, now)
	var expired, hinted []BrokerState
	for _, b := range img.brokers {
		s := l.sessions[b.ID]
		state := BrokerState{ID: b.ID, Epoch: b.Epoch, Fenced: true, ShuttingDown: b.ShuttingDown, Why: s.fencing}
		switch {
		case b.Fenced:
		case s.fencing != "":
			expired = append(expired, state)
		case now.Sub(s.renewed) >= s.timeout:
			state.Why = "it has sent no heartbeat for " + s.timeout.String()
			if now.Sub(s.lastHeartbeat) < s.timeout {
				state.Why = "its disk does not respond"
			}
			expired = append(expired, state)
		case s.gone(now, s.hintPatience()):
			state.Why = "its process has ended"
			if !s.refused {
				state.Why = "it has disappeared from the network"
			}
			hinted = append(hinted, state)
		}
	}
	if l.credible(hinted, len(img.brokers), now) {
		for _, s := range hinted {
			l.hinted[s.ID] = now
		}
		expired = append(expired, hinted...)
	}
	for _, s := range expired {
		l.sessions[s.ID].fencing = s.Why
	}
	if len(expired) == 0 {
		return nil
	}
	return []Command{ChangeBrokers{Brokers: expired}}
}

// hintPatience returns how long a broker that gossip reports as dead keeps its session. An operator raises the session
// timeout so that brokers survive long pauses, and gossip must not undo that.
func (s *session) hintPatience() time.Duration {
	return leaseTermOf(s.timeout) + max(0, s.timeout-SessionTimeout)
}

// skipStall extends all sessions by the time in which the controller itself did not run, and so could not receive heartbeats.
func (l *Liveness) skipStall(now time.Time) {
	gap := now.Sub(l.ticked)
	l.ticked = now
	if gap <= stalled {
		return
	}
	// A heartbeat may have arrived just before this tick. Its session must not begin in the future.
	later := func(t time.Time) time.Time { return t.Add(min(gap, now.Sub(t))) }
	for _, s := range l.sessions {
		s.renewed = later(s.renewed)
		if !s.lastHeartbeat.IsZero() {
			s.lastHeartbeat = later(s.lastHeartbeat)
		}
	}
}

// credible reports whether hints would fence only a few brokers within one hintWindow. Hints about many brokers probably mean
// that the controller's own broker has lost its connections, and has sent these hints. Then the controller fences a broker only
// when the broker's session ends.
func (l *Liveness) credible(hinted []BrokerState, brokers int, now time.Time) bool {
	for id, at := range l.hinted {
		if now.Sub(at) >= hintWindow {
			delete(l.hinted, id)
		}
	}
	fenced := len(l.hinted)
	for _, s := range hinted {
		if _, before := l.hinted[s.ID]; !before {
			fenced++
		}
	}
	return fenced <= max(2, brokers*30/100)
}

// FencedFor returns how long a broker has been fenced, as far as this controller knows.
func (l *Liveness) FencedFor(id wire.BrokerID, now time.Time) time.Duration {
	s := l.sessions[id]
	if s == nil || !s.fenced {
		return 0
	}
	return now.Sub(s.fencedSince)
}
