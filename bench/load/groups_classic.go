package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// measureClassicGroup lets all members of a classic group rejoin with changed metadata, again and again. It measures each rebalance from the
// first JoinGroup to the last answer to SyncGroup.
func measureClassicGroup(ctx context.Context, b *bench) (found []figure, err error) {
	const count, rebalances = 100, 20
	// Each member has its own client, because a pending JoinGroup blocks the connection.
	err = b.withClients(ctx, 1, count, func(_ *testbed.Cluster, clients []*kgo.Client) error {
		members := make([]*classicMember, count)
		for n := range members {
			members[n] = &classicMember{client: clients[n]}
		}
		var took []time.Duration
		for round := range rebalances + 1 {
			begun := time.Now()
			if err := rebalance(ctx, members, round); err != nil {
				return fmt.Errorf("rebalance %d: %w", round, err)
			}
			if round > 0 { // the first rebalance is longer, because the coordinator waits for further members
				took = append(took, time.Since(begun))
			}
		}
		found = []figure{medianOf(fmt.Sprintf("rebalance of a classic group with %d members", count), took)}
		return nil
	})
	return found, err
}

func rebalance(ctx context.Context, members []*classicMember, round int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	errs := make([]error, len(members))
	var running sync.WaitGroup
	for n, m := range members {
		running.Go(func() { errs[n] = m.rejoin(ctx, round) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// classicMember sends JoinGroup and SyncGroup requests.
type classicMember struct {
	client *kgo.Client
	id     string
}

func (m *classicMember) rejoin(ctx context.Context, round int) error {
	joined, err := m.join(ctx, round)
	if err != nil {
		return err
	}
	q := kmsg.NewPtrSyncGroupRequest()
	q.Group, q.Generation, q.MemberID = groupName, joined.Generation, m.id
	q.ProtocolType, q.Protocol = joined.ProtocolType, joined.Protocol
	if joined.LeaderID == m.id {
		for _, other := range joined.Members {
			a := kmsg.NewSyncGroupRequestGroupAssignment()
			a.MemberID, a.MemberAssignment = other.MemberID, []byte("assigned")
			q.GroupAssignment = append(q.GroupAssignment, a)
		}
	}
	reply, err := q.RequestWith(ctx, m.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(reply.ErrorCode)
}

// join sends a JoinGroup request. The member's metadata changes with each round, so the coordinator starts a rebalance.
func (m *classicMember) join(ctx context.Context, round int) (*kmsg.JoinGroupResponse, error) {
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group, q.SessionTimeoutMillis, q.RebalanceTimeoutMillis, q.ProtocolType = groupName, 30_000, 30_000, "load"
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name, p.Metadata = "load", fmt.Append(nil, "round ", round)
	q.Protocols = append(q.Protocols, p)
	for {
		q.MemberID = m.id
		reply, err := q.RequestWith(ctx, m.client)
		if err != nil {
			return nil, err
		}
		m.id = reply.MemberID
		if err := kerr.ErrorForCode(reply.ErrorCode); !errors.Is(err, kerr.MemberIDRequired) {
			return reply, err
		}
	}
}
