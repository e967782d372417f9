package actors

import (
	"context"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// majorityTime limits the wait for the voters. It is longer than two election timeouts, after which a controller without a
// majority has resigned.
const majorityTime = 2500 * time.Millisecond

// confirmedCluster is like Cluster, but names no controller that has lost most voters and has not noticed that yet.
//
// Voters whose processes have ended have no links. Voters that hang or have lost their power still have links, so
// confirmedCluster waits until they answer or raft has decided. A slow answer alone never counts as a failure.
func (b *Broker) confirmedCluster(ctx context.Context) wire.ClusterDescription {
	q := b.Quorum()
	if q.Leader == wire.NoBroker || len(q.Voters) < 2 || q.Changing || b.sys.Peers == nil || b.majorityAnswers(ctx, q.Voters) {
		return b.Cluster()
	}
	described, linked, lost := b.Cluster(), append(b.sys.Peers.IDs(), b.cfg.ID), 0
	for _, v := range q.Voters {
		if v.Broker != wire.NoBroker && !slices.Contains(linked, v.Broker) {
			lost++
		}
	}
	if 2*lost < len(q.Voters) {
		return described
	}
	described.Quorum.Leader = wire.NoBroker
	for i := range described.Brokers {
		if one := &described.Brokers[i]; one.Standing.Serves() && !slices.Contains(linked, one.ID) {
			one.Standing = wire.BrokerUnreachable
		}
	}
	return described
}

// majorityAnswers reports whether most voters answer a request within majorityTime. It does not wait for the other voters.
func (b *Broker) majorityAnswers(ctx context.Context, voters []wire.QuorumMember) bool {
	ctx, cancel := context.WithTimeout(ctx, majorityTime)
	defer cancel()
	answers := make(chan bool, len(voters))
	for _, v := range voters {
		incarnation, linked := b.sys.Peers.Incarnation(v.Broker)
		if !linked {
			answers <- v.Broker == b.cfg.ID
			continue
		}
		to := system.Peer{Broker: v.Broker, Incarnation: incarnation}
		// Every image has reached index 0, so the voter answers at once.
		b.sys.Forwards.AskNow(to, wire.KindAwaitImage, &wire.AwaitImage{}, new(wire.Empty), func(err error) { answers <- err == nil })
	}
	missing := len(voters)/2 + 1
	for left := len(voters); missing > 0 && missing <= left; left-- {
		select {
		case answered := <-answers:
			if answered {
				missing--
			}
		case <-ctx.Done():
			return false
		}
	}
	return missing == 0
}
