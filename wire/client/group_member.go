package client

import (
	"context"
	"errors"
	"fmt"
	"regexp/syntax"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// membership is the member's state in the group. The mutex of the consumer guards it.
//
//	joining --answer--> joined --unknown member or fenced--> lost --Poll calls OnLost--> joining
//	                      |                                   ^
//	                      '---- Poll is not called in time ---'
//
// If the group rejects the member, the member stays lost, and Poll returns the reason.
type membership struct {
	memberID        wire.MemberID // immutable
	state           memberState
	epoch           int32
	interval        time.Duration
	lastSent        time.Time // time of the last heartbeat
	retryAt         time.Time // time of the next heartbeat if the last one has failed; otherwise zero
	failures        int
	sendAll         bool               // the next heartbeat contains the whole state, since the last one has failed
	sendOwned       bool               // the next heartbeat must be sent now, with the owned partitions
	stopped         bool               // no more heartbeats
	rejection       error              // why the group rejects the member
	lastProblem     error              // latest temporary failure
	cancelHeartbeat context.CancelFunc // stops waiting for the answer to the open heartbeat
}

type memberState int8

const (
	joining memberState = iota
	joined
	lost // until Poll has called OnLost
)

// runHeartbeats sends heartbeats until the consumer ends. It runs on its own goroutine. So the member stays in the group while the program
// processes records, for up to MaxPollInterval.
func (g *GroupConsumer) runHeartbeats() {
	defer close(g.heartbeatsDone)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		q, wait := g.nextHeartbeat(now())
		if q != nil {
			reply, err := g.sendHeartbeat(q)
			if g.ctx.Err() != nil {
				return
			}
			g.handleHeartbeat(q, reply, err, now())
			continue
		}
		if wait < 0 {
			return
		}
		timer.Reset(wait)
		select {
		case <-g.ctx.Done():
			return
		case <-g.wakeHeartbeats:
		case <-timer.C:
		}
	}
}

// sendHeartbeat sends a heartbeat and waits for its answer, or until cancelHeartbeat is called.
func (g *GroupConsumer) sendHeartbeat(q *wire.ConsumerHeartbeat) (wire.GroupMessage, error) {
	ctx, cancel := context.WithCancel(g.ctx)
	defer cancel()
	g.mu.Lock()
	g.cancelHeartbeat = cancel
	stopped := g.stopped
	g.mu.Unlock()
	if stopped {
		return nil, context.Canceled
	}
	return g.client.askGroup(ctx, q)
}

// lateAfter is how long the client waits for the answer to a heartbeat if a commit or Close needs that answer. After this time,
// the answer counts as lost.
const lateAfter = time.Second

// checkMembership makes the member send a heartbeat now, after the coordinator has rejected its id or epoch. The answer has the present epoch,
// or ends the membership. The caller holds the mutex.
func (g *GroupConsumer) checkMembership() {
	g.sendOwned = true
	signal(g.wakeHeartbeats)
	if g.cancelHeartbeat != nil && now().Sub(g.lastSent) > lateAfter {
		g.cancelHeartbeat()
	}
}

// stopHeartbeats ends the heartbeats. If a join request is open, it first waits for the answer, for lateAfter at most.
func (g *GroupConsumer) stopHeartbeats(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lateAfter)
	defer cancel()
	g.mu.Lock()
	wasJoining, cancelHeartbeat := g.state == joining && g.retryAt.IsZero(), g.cancelHeartbeat
	g.stopped = true
	g.mu.Unlock()
	signal(g.wakeHeartbeats)
	if wasJoining {
		select {
		case <-g.heartbeatsDone:
		case <-ctx.Done():
		}
	}
	if cancelHeartbeat != nil {
		cancelHeartbeat()
	}
	<-g.heartbeatsDone
}

// nextHeartbeat returns the heartbeat to send now, or nil and the time until the next one. This time is -1 after
// stopHeartbeats.
func (g *GroupConsumer) nextHeartbeat(at time.Time) (*wire.ConsumerHeartbeat, time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return nil, -1
	}
	if g.state == lost {
		return nil, time.Hour
	}
	if sincePoll := at.Sub(g.lastPoll); !g.inPoll && sincePoll >= g.cfg.MaxPollInterval {
		if g.state == joining {
			return nil, time.Hour // the next Poll ends the wait
		}
		epoch := g.leavingEpoch()
		g.loseMembership(fmt.Errorf("the member left group %s: Poll has not been called for %s", g.group, g.cfg.MaxPollInterval))
		return g.newHeartbeat(epoch), 0
	}
	next := at
	switch {
	case at.Before(g.retryAt):
		next = g.retryAt
	case g.state == joined && !g.sendOwned && g.retryAt.IsZero():
		next = g.lastSent.Add(g.interval)
	}
	if at.Before(next) {
		return nil, min(next.Sub(at), g.cfg.MaxPollInterval)
	}
	g.lastSent = at
	return g.newHeartbeat(g.epoch), 0
}

func (g *GroupConsumer) leavingEpoch() int32 {
	if g.cfg.Instance != "" {
		return wire.StaticMemberPauses
	}
	return wire.MemberLeaves
}

// newHeartbeat returns a heartbeat request. When the member joins and after a failed heartbeat, the request contains the whole state of the
// member. Otherwise it contains only the changes.
func (g *GroupConsumer) newHeartbeat(epoch int32) *wire.ConsumerHeartbeat {
	q := &wire.ConsumerHeartbeat{
		Group: g.group, Member: g.memberID, MemberEpoch: epoch, Instance: g.cfg.Instance, ClientID: g.cfg.ClientID,
	}
	if epoch < wire.MemberJoins {
		return q
	}
	if g.state == joining || g.sendAll {
		q.Rack, q.Assignor = g.cfg.Rack, g.cfg.Assignor
		q.RebalanceTimeout = g.cfg.MaxPollInterval
		q.Subscribed, q.Topics = true, g.cfg.Consumer.Topics
		if g.cfg.Consumer.Pattern != nil {
			pattern := wholePattern(g.cfg.Consumer.Pattern.String())
			q.Pattern = &pattern
		}
	}
	if g.state == joining || g.sendAll || g.sendOwned {
		q.OwnedTold, q.Owned = true, g.ownedByTopic()
	}
	g.sendAll, g.sendOwned = false, false
	return q
}

// wholePattern returns a pattern for whole names that selects the same topics as the given pattern. Brokers match whole names,
// but Go's regexp also finds a match within a name.
func wholePattern(pattern string) string {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err == nil && tree.Op == syntax.OpConcat {
		first, last := tree.Sub[0].Op, tree.Sub[len(tree.Sub)-1].Op
		if first == syntax.OpBeginText && last == syntax.OpEndText {
			return pattern
		}
	}
	return ".*(?:" + pattern + ").*"
}

// handleHeartbeat handles the answer to a heartbeat.
func (g *GroupConsumer) handleHeartbeat(q *wire.ConsumerHeartbeat, reply wire.GroupMessage, err error, at time.Time) {
	if q.MemberEpoch < wire.MemberJoins {
		// q was the last heartbeat, with which the member leaves. If q was lost, the coordinator removes the member when its session ends.
		return
	}
	if err == nil {
		err = reply.Failure()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch code := wire.Code(err); {
	case g.state == lost: // the membership ended while the request was open
	case err == nil:
		g.accepted(reply.(*wire.ConsumerHeartbeatReply))
	case code == wire.UnknownMemberID, code == wire.FencedMemberEpoch:
		g.loseMembership(fmt.Errorf("group %s: %w", g.group, err))
	case retriable(err), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), code == wire.UnreleasedInstanceID:
		// UnreleasedInstanceID means that another member has the same instance id. The other member may be a killed process of the
		// same program, whose session has not ended yet. So this member retries. Kafka: the member stops.
		if code == wire.NotCoordinator { // another broker coordinates the group now
			g.client.refresh.request()
		}
		g.failures++
		g.retryAt = at.Add(g.client.backoff(g.failures))
		g.sendAll = true
		if !errors.Is(err, context.Canceled) { // cancelHeartbeat did not end the request
			g.reportProblem(fmt.Errorf("group %s: %w", g.group, err))
		}
	default:
		g.loseMembership(nil)
		g.rejection = fmt.Errorf("group %s: %w", g.group, err)
	}
}

func (g *GroupConsumer) accepted(reply *wire.ConsumerHeartbeatReply) {
	g.clearProblem()
	if g.state != joined {
		g.client.refresh.want(wire.OffsetsTopic, false) // the topic exists by now, and its leaders are the coordinators
		g.client.refresh.request()
	}
	g.failures, g.retryAt = 0, time.Time{}
	g.state, g.epoch = joined, reply.MemberEpoch
	g.interval = max(reply.HeartbeatInterval, minHeartbeatInterval)
	if reply.Assigned {
		g.assigned(reply.Assignment)
	}
}

// minHeartbeatInterval is the shortest interval that the client accepts from a coordinator.
const minHeartbeatInterval = 10 * time.Millisecond

// loseMembership ends the membership. Poll then calls OnLost and joins the group again.
func (g *GroupConsumer) loseMembership(why error) {
	g.state, g.epoch = lost, wire.MemberJoins
	g.retryAt, g.sendAll, g.sendOwned = time.Time{}, false, false
	g.clearTarget()
	if why != nil {
		g.reportProblem(why)
	}
	signal(g.reader.ready)
}

// reportProblem reports a temporary failure to OnRetry.
func (g *GroupConsumer) reportProblem(err error) {
	g.lastProblem = err
	g.client.reportRetry("", -1, err)
}

func (g *GroupConsumer) clearProblem() {
	if g.lastProblem != nil {
		g.lastProblem = nil
		g.client.reportRetry("", -1, nil)
	}
}

// rejoin starts to join the group again, unless the group rejects the member.
func (g *GroupConsumer) rejoin() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.rejection != nil {
		return g.rejection
	}
	g.state = joining
	signal(g.wakeHeartbeats)
	return nil
}
