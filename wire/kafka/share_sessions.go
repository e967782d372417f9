package kafka

import (
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// shareSessions has the sessions of the share consumers that read from this broker (KIP-932). A session has the
// partitions that a consumer reads here, so that not every request has to name them. The session ends with the
// connection that has opened it. The consumer's records then go to other members of the group.
type shareSessions struct {
	most int // group.share.max.share.sessions

	mu       sync.Mutex
	sessions map[shareMember]*shareSession
	parts    int // number of partitions in all sessions
}

// maxSharedParts is the largest number of partitions in all sessions together, so that clients cannot fill the memory.
const maxSharedParts = 1_000_000

// shareMember identifies a share consumer.
type shareMember struct {
	group  wire.GroupID
	member wire.MemberID
}

// shareSession is the session of one consumer.
type shareSession struct {
	owner *conn // the connection that has opened the session
	epoch int32 // epoch of the next request
	// parts has the partitions in the order in which the next ShareFetch asks them for records.
	parts []wire.TopicPartition
}

// The epochs of requests that begin and end a session. In between, the epoch grows by 1 with each request.
const (
	shareSessionOpens  = 0
	shareSessionCloses = -1
)

// next handles the session epoch of a request, and changes the partitions of the session. It returns a copy of the
// partitions.
func (s *shareSessions) next(of shareMember, c *conn, epoch int32, add, forget []wire.TopicPartition) ([]wire.TopicPartition, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	session := s.sessions[of]
	switch {
	case epoch == shareSessionOpens:
		if session == nil && len(s.sessions) >= s.most || s.parts+len(add) > maxSharedParts {
			return nil, wire.ShareSessionLimitReached
		}
		s.remove(of)
		session = &shareSession{owner: c}
		s.sessions[of] = session
		c.opensShares = true
	case session == nil:
		return nil, wire.ShareSessionNotFound
	case epoch == shareSessionCloses:
		s.remove(of)
		return session.parts, nil
	case epoch != session.epoch:
		return nil, wire.InvalidShareSessionEpoch
	case s.parts+len(add) > maxSharedParts:
		s.remove(of) // the client then opens a new session
		return nil, wire.ShareSessionLimitReached
	}
	s.parts -= len(session.parts)
	session.change(add, forget)
	s.parts += len(session.parts)
	session.epoch = max(epoch+1, 1) // after the highest epoch comes 1
	return slices.Clone(session.parts), nil
}

// served makes the next ShareFetch of a session begin after the partition that has just returned records. So all
// partitions get their turn, whichever other requests the consumer sends in between.
func (s *shareSessions) served(of shareMember, tp wire.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if session := s.sessions[of]; session != nil {
		next := slices.Index(session.parts, tp) + 1
		session.parts = slices.Concat(session.parts[next:], session.parts[:next])
	}
}

// remove removes a session, if it exists.
func (s *shareSessions) remove(of shareMember) {
	if session := s.sessions[of]; session != nil {
		s.parts -= len(session.parts)
		delete(s.sessions, of)
	}
}

// change adds partitions to the session, and removes others. A request may name a partition in both lists: the consumer then
// acknowledges the partition's last records, and stops reading the partition. Such a partition is removed.
func (s *shareSession) change(add, forget []wire.TopicPartition) {
	if len(add)+len(forget) == 0 {
		return
	}
	known := make(map[wire.TopicPartition]bool, len(s.parts)+len(forget)) // false for partitions to remove
	for _, tp := range s.parts {
		known[tp] = true
	}
	for _, tp := range forget {
		known[tp] = false
	}
	s.parts = slices.DeleteFunc(s.parts, func(tp wire.TopicPartition) bool { return !known[tp] })
	for _, tp := range add {
		if _, listed := known[tp]; !listed {
			known[tp] = true
			s.parts = append(s.parts, tp)
		}
	}
}

// end removes the sessions of a connection, and returns them.
func (s *shareSessions) end(c *conn) map[shareMember][]wire.TopicPartition {
	s.mu.Lock()
	defer s.mu.Unlock()
	ended := make(map[shareMember][]wire.TopicPartition)
	for of, session := range s.sessions {
		if session.owner == c {
			s.remove(of)
			ended[of] = session.parts
		}
	}
	return ended
}

// endShares releases the records that the share consumers on this connection have acquired, so that other members of their groups
// can get them.
func (c *conn) endShares() {
	if !c.opensShares {
		return
	}
	for of, parts := range c.server.shares.end(c) {
		for _, tp := range parts {
			c.server.backend.ShareAcknowledge(&wire.ShareAcknowledge{
				ShareKey: wire.ShareKey{Group: of.group, TopicPartition: tp}, Member: of.member, Release: true,
			})
		}
	}
}
