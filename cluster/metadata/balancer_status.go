package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// Status describes a round to operators. The caller sets the Standing of the brokers.
func (r *Round) Status() wire.Balance {
	in, plan := r.input, &r.Plan
	s := in.status(plan.Shares, slices.Concat(plan.Begin, plan.Next), plan.Blockers)
	for _, m := range plan.DiskMoves {
		s.Next = append(s.Next, in.diskMove(&m, wire.GoalRoom))
	}
	s.Next, s.NextLeftOut = shortened(s.Next, s.NextLeftOut)
	starting := slices.ContainsFunc(in.Brokers, func(b balance.Broker) bool { return !b.Gone && !b.Draining && b.ReportedAt.IsZero() })
	s.Even = plan.Even && !starting && len(s.Running) == 0
	for _, b := range s.Brokers {
		if b.Draining && b.Has.Replicas == 0 && !s.NeedsUpgrade {
			why := fmt.Sprintf("broker %d has no replicas any more: the controller removes it after a minute", b.Broker)
			s.Even, s.Blockers = false, append(s.Blockers, wire.BalanceBlocker{Kind: string(balance.BlockedBySettle), Why: why})
		}
	}
	return s
}

// Preview describes the cluster as if brokers were being removed, with all moves that their removal needs. It returns the error of
// RemoveBroker if the controller would refuse one of the removals. It changes nothing in the Balancer.
func (b *Balancer) Preview(img *Image, without []wire.BrokerID, now time.Time) (wire.Balance, error) {
	without = slices.Compact(slices.Sorted(slices.Values(without)))
	for _, id := range without {
		one := img.broker(id)
		if one == nil {
			return wire.Balance{}, brokerUnknown(id)
		}
		err := img.validateRemoval(one)
		if err == nil {
			img, _, err = img.Apply(img.index+1, []Record{one.draining(true)})
		}
		if err != nil {
			return wire.Balance{}, err
		}
	}
	in := b.input(img)
	var moves []balance.Move
	var blockers []balance.Blocker
	for _, id := range without {
		more, blocked := balance.PreviewDrain(&in.Cluster, id, now)
		moves, blockers = append(moves, more...), append(blockers, blocked...)
	}
	return in.status(new(balance.Planner).Plan(&in.Cluster, now).Shares, moves, blockers), nil
}

func (in *input) status(shares []balance.Share, next []balance.Move, blockers []balance.Blocker) wire.Balance {
	img := in.img
	s := wire.Balance{Mode: in.Settings.Mode.String(), NeedsUpgrade: !img.Balances(), Brokers: in.brokerShares(shares)}
	_, s.ModeSet = setting(img.clusterConfigs, settings.KeyBalanceMode)
	s.Running, s.RunningLeftOut = shortened(in.running(), 0)
	next, s.NextLeftOut = shortened(next, 0)
	for i := range next {
		m := &next[i]
		described := wire.BalanceMove{
			Topic: m.Name, Partition: m.Partition, Goal: wire.BalanceGoal(m.Goal.String()), Why: m.Reason,
			From: []wire.BrokerID{m.From}, To: []wire.BrokerID{m.To}, Bytes: m.Bytes, Left: m.Bytes, Rate: m.BytesPerSecond,
		}
		if m.From == m.To {
			described.ToDir = in.pathOf(m.To, m.Directory)
		}
		s.Next = append(s.Next, described)
	}
	for _, b := range blockers {
		s.Blockers = append(s.Blockers, wire.BalanceBlocker{Why: b.Text, Kind: string(b.Kind), Alarming: b.Kind.Alarming(), Wait: b.Wait})
	}
	s.Pinned, s.PinnedLeftOut = shortened(img.sortedNames(slices.Collect(img.balancing.pinned.all())), 0)
	return s
}

// shortened limits a list to wire.MaxListedMoves elements, and adds the number of the others to leftOut.
func shortened[T any](list []T, leftOut int) ([]T, int) {
	n := min(len(list), wire.MaxListedMoves)
	return list[:n], leftOut + len(list) - n
}

func (in *input) brokerShares(shares []balance.Share) []wire.BrokerShare {
	list := make([]wire.BrokerShare, len(in.Brokers))
	for i := range in.Brokers {
		b := &in.Brokers[i]
		list[i] = wire.BrokerShare{Broker: b.ID, Rack: b.Rack, Draining: b.Draining, Gone: b.Gone}
		for _, disk := range b.Disks {
			list[i].Capacity += disk.SizeBytes
			list[i].Free += disk.FreeBytes
		}
		if j, ok := slices.BinarySearchFunc(shares, b.ID, func(s balance.Share, id wire.BrokerID) int { return cmp.Compare(s.Broker, id) }); ok {
			s := &shares[j]
			list[i].Has = wire.BrokerLoad{Bytes: s.Bytes, Replicas: s.Replicas, Leaders: s.Leaders}
			list[i].Share = wire.BrokerLoad{Bytes: s.BytesShare, Replicas: s.ReplicasShare, Leaders: s.LeadersShare}
		}
	}
	return list
}

// running returns all running moves, of the planner and of clients, sorted by topic and partition.
func (in *input) running() (list []wire.BalanceMove) {
	img := in.img
	describe := func(ref PartitionRef, from, to []wire.BrokerID) wire.BalanceMove {
		tp := img.topicPartition(ref)
		m := wire.BalanceMove{Topic: img.topic(ref.Topic).name, Partition: ref.Partition, From: from, To: to, Bytes: -1, Left: in.bytesLeft(tp)}
		if m.Left >= 0 {
			m.Bytes = in.partition(tp).Bytes * int64(len(to))
		}
		return m
	}
	for own := range img.balancing.moves.all() {
		m := describe(own.PartitionRef, []wire.BrokerID{own.From}, []wire.BrokerID{own.To})
		m.Goal, m.Why, m.Rate = wire.BalanceGoal(own.Goal.String()), own.Reason, img.rateOf(&own)
		if p := in.partition(img.topicPartition(own.PartitionRef)); own.From == own.To {
			m.ToDir = in.pathOf(own.To, p.Directories[slices.Index(p.Replicas, own.To)])
		}
		list = append(list, m)
	}
	for _, p := range img.reassigned() {
		if img.copiedByMove(&p) == 0 {
			m := describe(p.ref(), p.brokers(p.removing), p.brokers(p.adding))
			m.Goal = wire.GoalClient
			list = append(list, m)
		}
	}
	for _, m := range in.DiskMoves {
		goal := wire.GoalRoom
		if m.BytesPerSecond == 0 {
			goal = wire.GoalClient
		}
		list = append(list, in.diskMove(&m, goal))
	}
	slices.SortStableFunc(list, func(a, b wire.BalanceMove) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return list
}

func (in *input) diskMove(m *balance.DiskMove, goal wire.BalanceGoal) wire.BalanceMove {
	bytes, at := in.partition(m.TopicPartition).Bytes, []wire.BrokerID{m.Broker}
	described := wire.BalanceMove{
		Topic: m.Name, Partition: m.Partition, Goal: goal, Why: m.Reason, From: at, To: at, Bytes: bytes, Left: bytes, Rate: m.BytesPerSecond,
	}
	described.ToDir = in.pathOf(m.Broker, m.To)
	for _, running := range in.reports[m.Broker].Moves {
		if running.TopicPartition == m.TopicPartition {
			described.Left = max(bytes-running.Copied, 0)
			break
		}
	}
	return described
}

// pathOf returns the path of a directory according to its broker's report, or "".
func (in *input) pathOf(id wire.BrokerID, dir directory) string {
	for _, reported := range in.reports[id].Dirs {
		if in.img.broker(id).numberOf(reported.ID) == dir {
			return reported.Path
		}
	}
	return ""
}
