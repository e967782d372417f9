package actors

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
)

// majorityTime limits the wait for the voters. It is longer than two election timeouts, after which a controller without a
// majority has resigned.
const majorityTime = 2500 * time.Millisecond

// confirmedCluster is like Cluster, but names no controller that has lost most voters and has not noticed that yet. It waits
// until most voters have answered, or the controller has resigned. Only raft decides, so a slow answer is never a failure.
func (b *Broker) confirmedCluster(ctx context.Context) wire.ClusterDescription {
	ctx, cancel := context.WithTimeout(ctx, majorityTime)
	defer cancel()
	for b.sys.Peers != nil {
		q := b.Quorum()
		resigned := q.Leader == wire.NoBroker && b.sys.Image.Load().Controller() == wire.NoBroker
		if resigned || len(q.Voters) < 2 || b.majorityAnswers(ctx, q.Voters) || !b.sys.Pause(ctx, quorumLookInterval) {
			break
		}
	}
	return b.Cluster()
}

// promptTime is how long confirmedReport waits for the voters before it doubts a report.
const promptTime = 250 * time.Millisecond

// confirmedReport returns a cached report if most voters still answer. Otherwise it returns a copy with the present health.
func (b *Broker) confirmedReport(ctx context.Context, report *wire.ClusterReport) *wire.ClusterReport {
	prompt, cancel := context.WithTimeout(ctx, promptTime)
	defer cancel()
	q := &report.Cluster.Quorum
	if b.sys.Peers == nil || q.Leader == wire.NoBroker || len(q.Voters) < 2 || b.majorityAnswers(prompt, q.Voters) {
		return report
	}
	present := *report
	present.Cluster, present.Health = b.clusterState(ctx)
	return &present
}

// majorityAnswers reports whether most voters answer a request. It does not wait for the other voters.
func (b *Broker) majorityAnswers(ctx context.Context, voters []wire.QuorumMember) bool {
	answers := make(chan bool, len(voters))
	for _, v := range voters {
		incarnation, linked := b.sys.Peers.Incarnation(v.Broker)
		if !linked {
			answers <- v.Broker == b.cfg.ID
			continue
		}
		to := system.Peer{Broker: v.Broker, Incarnation: incarnation}
		// All versions know this request, and it does not wait behind records on the bulk link.
		b.sys.Forwards.AskNow(to, wire.KindListOffsets, &wire.ListOffsetsRequest{}, new(wire.ListOffsetsReply), func(err error) { answers <- err == nil })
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
