package groups

import (
	"errors"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// Assignors of classic members, by protocol name.
const (
	eager       = "range"
	cooperative = "cooperative-sticky"
)

// classicMember is a client that uses the classic protocol.
//
//	joining ──> syncing ──> stable ──> joining ...
//
// An eager member releases all partitions before it joins again. A cooperative member keeps its partitions while it joins.
// After the rebalance, it releases those that are no longer assigned to it.
type classicMember struct {
	*client
	protocols        []string
	member           wire.MemberID
	generation       wire.GenerationID
	state            clientState
	rejoin           bool            // the member must join again at its next poll
	attempt          int             // number of the last attempt to join; replies to requests of earlier attempts are ignored
	assignedVersion  int             // if the member leads: metadata version that it used for its assignments; otherwise 0
	mayBeOutdated    bool            // the member leads, but an earlier leader made the assignment, perhaps for other topics
	missedGeneration bool            // the member missed a generation, so its last JoinGroup listed partitions that it may not own any more
	groupTopics      map[string]bool // topics to which any member of the generation subscribes
	protocolName     string
	blocked          bool // the application has stopped polling
}

// clientState is the state of a classic member.
type clientState int

const (
	idle clientState = iota
	joining
	syncing
	stable
	rebalancing // callbacks run before the member joins again
)

func (m *classicMember) identity() (wire.MemberID, wire.GenerationID) { return m.member, m.generation }
func (m *classicMember) modern() bool                                 { return false }

// cooperative reports whether the member keeps its partitions while it joins. A member that also supports the eager
// protocol releases them.
func (m *classicMember) cooperative() bool {
	return len(m.protocols) == 1 && m.protocols[0] == cooperative
}

func (m *classicMember) begin() {
	m.generation = wire.NoGeneration
	m.join()
	m.heartbeat()
	m.poll()
}

// poll polls regularly, as an application does. Sometimes it pauses for long, while heartbeats continue.
func (m *classicMember) poll() {
	w := m.w
	every := w.Between(5*time.Millisecond, 150*time.Millisecond)
	if w.FaultOccurs(w.profile.SlowPolls, 1) {
		every = w.Between(time.Second, 2*w.profile.RebalanceTimeout)
		w.stats.SlowPolls++
	}
	w.At(every, m.process, func() {
		if m.state == stable && m.topicsChanged() {
			m.rejoin = true
		}
		if m.state == stable && m.rejoin && !m.blocked {
			m.prepareJoin()
		}
		m.poll()
	})
}

// topicsChanged reports whether the subscribed topics have changed since this member assigned their partitions as leader.
func (m *classicMember) topicsChanged() bool {
	now := m.w.image
	if m.assignedVersion == 0 || m.assignedVersion == now.version {
		return false
	}
	before := m.w.images[m.assignedVersion]
	m.assignedVersion = now.version
	watched := func(topic string) bool { return m.groupTopics[topic] }
	return !slices.Equal(before.partitions(watched), now.partitions(watched))
}

// prepareJoin prepares the next JoinGroup. An eager member first commits and releases its partitions.
func (m *classicMember) prepareJoin() {
	m.state, m.rejoin = rebalancing, false
	if m.cooperative() {
		m.join()
		return
	}
	m.commitPartitions(m.partitions(), func() {
		m.w.At(m.callbackTime(), m.process, func() {
			if m.state == rebalancing {
				m.release(m.partitions())
				m.join()
			}
		})
	})
}

// callbackTime returns how long the application takes in its rebalance callbacks.
func (c *client) callbackTime() time.Duration {
	w := c.w
	if w.FaultOccurs(w.profile.SlowCallbacks, 4) {
		w.stats.SlowCallbacks++
		return w.Between(100*time.Millisecond, 3*w.profile.RebalanceTimeout/2)
	}
	return w.Between(0, 40*time.Millisecond)
}

func (m *classicMember) join() {
	w := m.w
	m.state = joining
	m.attempt++
	attempt := m.attempt
	q := &wire.JoinGroup{
		Group: m.group, Member: m.member, Instance: m.instance, ClientID: m.name, ClientHost: "/10.0.0.1",
		SessionTimeout: w.profile.Session, RebalanceTimeout: w.profile.RebalanceTimeout, ProtocolType: "consumer",
		MustKnowID: m.instance == "" && w.profile.KnownIDs, MaySkipAssignment: m.instance != "",
	}
	for _, p := range m.protocols {
		s := subscription{topics: m.topics, owned: m.partitions(), generation: m.generation}
		if p == eager {
			s.owned = nil
		}
		q.Protocols = append(q.Protocols, wire.GroupProtocol{Name: p, Metadata: s.encode()})
	}
	m.ask(q, w.profile.RebalanceTimeout+5*time.Second, func(reply wire.GroupReply, err error) {
		if m.attempt != attempt {
			return
		}
		joined, _ := reply.(*wire.JoinedGroup)
		if err == nil {
			err = joined.Err
		}
		switch {
		case err == nil:
			if m.generation >= 0 && joined.Generation > m.generation+1 && joined.Leader != "" {
				// Release the partitions, because another member may have owned them in the missed generation.
				//
				// Kafka: the consumer keeps these partitions. It may then commit old offsets in the new generation,
				// which the coordinator cannot detect.
				m.releaseAll()
				m.missedGeneration = true
			}
			m.member, m.generation, m.protocolName = joined.Member, joined.Generation, joined.Protocol
			m.recreations = w.truth(m.group).recreations
			m.note("is %s in generation %d, led by %s", m.member, m.generation, joined.Leader)
			m.sync(joined)
		case errors.Is(err, wire.MemberIDRequired):
			m.member = joined.Member
			m.join()
		default:
			m.handleError(err)
		}
	})
}

func (m *classicMember) sync(joined *wire.JoinedGroup) {
	w := m.w
	m.state = syncing
	attempt := m.attempt
	q := &wire.SyncGroup{
		Group: m.group, Generation: m.generation, Member: m.member, Instance: m.instance, ProtocolType: "consumer", Protocol: m.protocolName,
	}
	m.assignedVersion, m.mayBeOutdated = 0, false
	if joined.Leader == m.member {
		m.assignedVersion = w.image.version
		assignments := m.assign(joined)
		if joined.SkipAssignment {
			// An earlier leader made the assignment. The topics may have changed later.
			m.mayBeOutdated = m.assignedVersion > foundingVersion
		} else {
			q.Assignments = assignments
			w.truth(m.group).notePlan(joined, q.Assignments)
		}
	}
	late := w.Between(0, 10*time.Millisecond)
	if w.FaultOccurs(w.profile.SlowPolls, 2) {
		late = w.Between(0, 3*w.profile.RebalanceTimeout/2) // possibly after the timeout, when the group must continue without the member
	}
	w.At(late, m.process, func() {
		if m.attempt != attempt {
			return
		}
		m.ask(q, w.profile.RebalanceTimeout+5*time.Second, func(reply wire.GroupReply, err error) {
			if m.attempt != attempt {
				return
			}
			if err == nil {
				err = reply.Failure()
			}
			if err != nil {
				m.handleError(err)
				return
			}
			m.applyAssignment(reply.(*wire.SyncedGroup))
		})
	})
}

// applyAssignment ends a rebalance. If the member must release partitions, it joins again afterwards.
func (m *classicMember) applyAssignment(synced *wire.SyncedGroup) {
	partitions, err := decodeAssignment(synced.Assignment)
	if err != nil {
		m.w.Violate("%s: the assignment of %s cannot be decoded: %x", m.group, m.member, synced.Assignment)
		return
	}
	m.state, m.rejoin = stable, m.mayBeOutdated || m.missedGeneration
	m.missedGeneration = false
	var gone []namedPartition
	for _, p := range m.partitions() {
		if !slices.Contains(partitions, p) {
			gone = append(gone, p)
		}
	}
	m.consume(partitions, nil)
	if len(gone) == 0 {
		return
	}
	attempt := m.attempt
	m.state = rebalancing
	m.commitPartitions(gone, func() {
		m.w.At(m.callbackTime(), m.process, func() {
			if m.attempt == attempt && m.state == rebalancing {
				m.release(gone)
				m.join()
			}
		})
	})
}

// heartbeat sends heartbeats in a stable generation, also while the application is busy.
func (m *classicMember) heartbeat() {
	w := m.w
	w.At(w.profile.heartbeat(w), m.process, func() {
		if m.state == stable || m.state == rebalancing {
			attempt := m.attempt
			q := &wire.GroupHeartbeat{Group: m.group, Generation: m.generation, Member: m.member, Instance: m.instance}
			m.ask(q, requestTimeout, func(reply wire.GroupReply, err error) {
				if err == nil {
					err = reply.Failure()
				}
				if err != nil && m.attempt == attempt {
					m.resetCoordinator(err)
					m.refused(err)
				}
			})
		}
		m.heartbeat()
	})
}

// refused handles the error of a heartbeat or a commit.
func (m *classicMember) refused(err error) {
	if m.state != stable && m.state != rebalancing {
		return // the member waits for the reply to a JoinGroup or SyncGroup, which has its own error handling
	}
	switch {
	case errors.Is(err, wire.RebalanceInProgress):
		m.rejoin = true
	case errors.Is(err, wire.UnknownMemberID), errors.Is(err, wire.IllegalGeneration), errors.Is(err, wire.FencedInstanceID):
		m.attempt++
		m.handleError(err)
	}
}

// handleError joins the group again after an error. If the error means that the member may have lost its partitions, the member
// first releases them.
func (m *classicMember) handleError(err error) {
	w := m.w
	m.note("receives in generation %d: %v", m.generation, err)
	m.resetCoordinator(err)
	m.state = idle
	m.attempt++
	attempt := m.attempt
	switch {
	case errors.Is(err, wire.FencedInstanceID):
		m.crash() // another member uses this member's instance id
		return
	case errors.Is(err, wire.UnknownMemberID):
		m.releaseAll()
		m.member, m.generation = "", wire.NoGeneration
	case errors.Is(err, wire.IllegalGeneration):
		m.releaseAll()
		m.generation = wire.NoGeneration
	}
	var again func()
	again = func() {
		w.At(w.Between(10*time.Millisecond, 200*time.Millisecond), m.process, func() {
			switch {
			case m.blocked: // an application that does not poll cannot join again
				again()
			case m.attempt == attempt:
				m.join()
			}
		})
	}
	again()
}

func (m *classicMember) leave() {
	if m.instance != "" && m.w.Chance(60) {
		return // a static member stops without LeaveGroup, and usually returns
	}
	leaving := &wire.LeaveGroup{Group: m.group, Members: []wire.LeavingMember{{Member: m.member, Instance: m.instance, Reason: "closed"}}}
	sender := &client{w: m.w, name: m.name, process: &play.Process{}, group: m.group, coordinator: m.coordinator}
	sender.ask(leaving, requestTimeout, func(wire.GroupReply, error) {})
}
