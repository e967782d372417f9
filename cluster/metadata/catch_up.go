package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// CatchUp decides whether a broker has caught up since its start, so that a rolling update may stop the next broker. The
// broker has caught up once its replicas are in the ISRs, it votes on the metadata log if the voters need it, and clients can
// resolve its name (stale_names.go).
//
// The broker waits only for its own replicas, vote and name, never for another broker to start or to catch up. So brokers
// that start together cannot wait for each other, and a broker that is gone for ever blocks no other one.
//
// The broker waits once. A replica that falls behind later does not count: a slow leader would otherwise make all its
// followers fail the check together.
//
// A replica cannot catch up while its partition has no leader, and the partition may never get one. So the wait for such a
// replica is postponed until the partition has a leader.
//
// The zero value is the state of a broker that has just started. Only one goroutine may use a CatchUp at a time.
type CatchUp struct {
	passed    bool           // Check has returned nil before
	postponed []PartitionRef // partitions that have had no leader since then, or whose replica still catches up; sorted
}

// NeedsQuorum reports whether Check still uses its parameter quorum.
func (c *CatchUp) NeedsQuorum() bool { return !c.passed }

// Check returns nil if the given process of a broker has caught up, and otherwise what the broker waits for. The quorum
// must come from the controller, because no other broker knows how far the logs of the voters reach.
func (c *CatchUp) Check(img *Image, id wire.BrokerID, incarnation wire.Incarnation, quorum *wire.Quorum) error {
	if c.passed && len(c.postponed) == 0 {
		return nil
	}
	// An image from before the registration has the ISRs of the previous process. An image in which the broker is still
	// fenced may lack topics that were created without the broker in their ISRs.
	b := img.broker(id)
	if b == nil || b.Incarnation != incarnation || b.Fenced {
		return errors.New("the controller has not admitted this broker yet")
	}
	postponed, err := c.checkReplicas(img, id)
	if err == nil && !c.passed {
		err = cmp.Or(img.checkVote(b, quorum), img.checkName(b))
	}
	if err == nil {
		c.passed, c.postponed = true, postponed
	}
	return err
}

// checkReplicas returns an error if replicas of a broker can join their ISRs, but have not yet. It also returns the
// partitions whose replicas cannot do so, because they have no leader.
func (c *CatchUp) checkReplicas(img *Image, id wire.BrokerID) (leaderless []PartitionRef, err error) {
	behind, first := 0, ""
	for t, p := range img.hosted(id) {
		switch member := p.member(id); {
		case c.passed && !contains(c.postponed, p.ref()), p.isr&member != 0:
		case p.adding&member != 0: // the partition does not depend on this replica before the reassignment has ended
		case p.leader == noLeader && !img.electsSoon(&p):
			leaderless = append(leaderless, p.ref())
		default:
			if behind++; behind == 1 {
				first = fmt.Sprintf("%s/%d", t.name, p.number)
			}
		}
	}
	if behind > 0 {
		return nil, fmt.Errorf("%d replica(s) of this broker are not in sync yet, such as that of %s", behind, first)
	}
	return leaderless, nil
}

// electsSoon reports whether a partition without a leader has a complete replica that can lead. The election then waits
// only for seconds: see elect_compared.go.
func (img *Image) electsSoon(p *partition) bool {
	for i := range p.replicas {
		if (p.isr | p.elr).has(i) && img.availability(p, i) == usable {
			return true
		}
	}
	return false
}

// checkVote returns an error if the metadata log needs the vote of a broker, but cannot count on it yet. For example, a broker
// that has lost its disk has a new raft id. Until that id has replaced the old one, the voters are one short.
func (img *Image) checkVote(b *broker, q *wire.Quorum) error {
	own := slices.IndexFunc(q.Voters, func(v wire.QuorumMember) bool { return v.RaftID == b.RaftID })
	switch {
	case q.Leader == wire.NoBroker || len(q.Voters) == 0:
		return errors.New("the controller has not named the voters of the metadata log yet")
	case q.Changing:
		return errors.New("the voters of the metadata log are being changed")
	case own >= 0 && (q.Voters[own].Match == 0 || q.Voters[own].Match+maxCaughtUpLag < q.Committed):
		return errors.New("this broker votes on the metadata log, but has not caught up with that log yet")
	case own < 0 && !b.Draining && img.awaitsVoters(q.Voters):
		return errors.New("the metadata log lacks a voter, and this broker does not vote yet")
	}
	return nil
}

// awaitsVoters reports whether Quorum will soon add a voter: a voter no longer exists, or the number of voters can grow.
func (img *Image) awaitsVoters(voters []wire.QuorumMember) bool {
	if slices.ContainsFunc(voters, func(v wire.QuorumMember) bool { return img.brokerByRaftID(v.RaftID) == nil }) {
		return true
	}
	spare := 0
	for _, b := range img.brokers {
		votes := slices.ContainsFunc(voters, func(v wire.QuorumMember) bool { return v.RaftID == b.RaftID })
		if b.RaftID != 0 && b.Usable() && !b.Draining && !votes {
			spare++
		}
	}
	return len(voters) < img.wantedVoters(len(img.brokers)) && spare >= 2 // the number grows by two
}
