package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// assignment has the partitions that the member owns, and the target: the partitions that the coordinator has assigned to the member.
// Step by step, the member gives back the partitions that are not in the target, and then adds the missing ones. The mutex of the consumer
// guards all fields.
//
//	settled --some are revoked--> draining --commits end--> revoking --OnRevoked--> releasing --its commits end--> settled
//	settled --some are added----> fetching --committed offsets arrive--> starting --OnAssigned--> settled
//
// The step "releasing" waits for the commits that OnRevoked has made. Only after this step does the coordinator learn
// that the partitions are free. So no commit of this member can arrive after a commit of the next owner.
//
// In the steps "settled", "revoking" and "starting", Poll moves the member to the next step. In each of the other steps, the member
// waits for an answer from the coordinator, and this answer ends the step. Poll returns records during all steps.
type assignment struct {
	target  map[partitionID]bool
	changed bool // the target is new: Poll has not compared it with the owned partitions
	seen    *metadata
	lookups int // number of metadata refreshes for unknown topics of this target
	owned   map[partitionID]PartitionName
	step    step
	round   int                           // grows when an assignment is canceled; results of earlier rounds are dropped
	revoked map[partitionID]PartitionName // partitions to give back; in the step "releasing", they are no longer in owned
	added   []assignedPartition           // partitions to add, in the steps "fetching" and "starting"
}

type step int8

const (
	settled step = iota
	draining
	revoking
	releasing
	fetching
	starting
)

// If the metadata lacks topics of a target, the member requests a refresh, at most maxLookups times for each target.
// After that, the regular refresh finds the topics.
const maxLookups = 20

// partitionID identifies a partition by topic id and number.
type partitionID struct {
	topic wire.TopicID
	index int32
}

// assigned stores a new target from the coordinator.
func (g *GroupConsumer) assigned(topics []wire.AssignedTopic) {
	g.changed, g.lookups = true, 0
	g.target = make(map[partitionID]bool)
	for _, t := range topics {
		for _, index := range t.Partitions {
			g.target[partitionID{t.Topic, index}] = true
		}
	}
	if slices.ContainsFunc(g.added, func(c assignedPartition) bool { return !g.target[c.id] }) {
		// The target no longer has a partition that the member was about to read. If the partition is assigned to this member
		// again later, another member may have committed a newer offset. So the committed offsets must be fetched again.
		g.step, g.added = settled, nil
		g.round++
	}
	signal(g.reader.ready)
}

// clearTarget drops the target. The member keeps its partitions until reportLost removes them and calls OnLost.
func (g *GroupConsumer) clearTarget() {
	g.target, g.changed = nil, false
	g.step, g.added = settled, nil
	clear(g.revoked)
	g.round++
}

// advance takes all steps that are possible now. Only Poll calls it.
func (g *GroupConsumer) advance() error {
	for {
		g.mu.Lock()
		state, step := g.state, g.step
		g.mu.Unlock()
		switch {
		case state == lost:
			g.reportLost()
			if err := g.rejoin(); err != nil {
				return err
			}
		case step == revoking:
			g.revoke()
		case step == starting:
			g.startReading()
		case step == settled:
			g.startStep()
			return nil
		default:
			return nil
		}
	}
}

// startStep starts to give partitions back. If there are none to give back, it starts to add new partitions.
func (g *GroupConsumer) startStep() {
	m := g.client.meta.Load()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.step != settled || g.target == nil || !g.changed && m == g.seen {
		return
	}
	for s, name := range g.owned {
		if !g.target[s] {
			g.revoked[s] = name
		}
	}
	if len(g.revoked) > 0 {
		g.step = draining
		names := slices.Collect(maps.Values(g.revoked))
		g.reader.withhold(names)
		g.afterCommits(revoking, g.finalOffsets(names))
		return
	}
	g.changed, g.seen = false, m
	added, unknown := g.missing(m)
	if unknown && g.lookups < maxLookups {
		g.lookups++
		g.client.refresh.request() // after the refresh, clusterChanged wakes Poll
	}
	if len(added) > 0 && g.ctx.Err() == nil {
		g.step, g.added = fetching, added
		round := g.round
		g.tasks.Go(func() { g.fetchStarts(round, slices.Clone(added)) }) // a copy, since fetchStarts fills it in without the mutex
	}
}

// missing returns the partitions that are in the target but not owned. The result "unknown" is true if the metadata
// lacks the topic of such a partition.
func (g *GroupConsumer) missing(m *metadata) (added []assignedPartition, unknown bool) {
	topics := make(map[wire.TopicID]string)
	for s := range g.target {
		if _, have := g.owned[s]; !have {
			topics[s.topic] = ""
		}
	}
	if len(topics) == 0 {
		return nil, false
	}
	for name, t := range m.topics {
		if _, wanted := topics[t.id]; wanted {
			topics[t.id] = name
		}
	}
	for s := range g.target {
		_, have := g.owned[s]
		switch name := topics[s.topic]; {
		case have:
		case name == "":
			unknown = true
		default:
			added = append(added, assignedPartition{id: s, PartitionName: PartitionName{Topic: name, Partition: s.index}})
		}
	}
	return added, unknown
}

// afterCommits commits offsets and goes to the next step when all commits have ended.
func (g *GroupConsumer) afterCommits(next step, offsets []GroupOffset) {
	round := g.round
	g.enqueue(g.ctx, offsets, func(error) { // a failure is ignored: the next owner then reads some records again
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.round != round {
			return
		}
		g.step = next
		if next == settled {
			clear(g.revoked)
			g.changed, g.sendOwned = true, true
			signal(g.wakeHeartbeats)
		}
		signal(g.reader.ready)
	})
}

// revoke calls OnRevoked and stops reading the partitions.
func (g *GroupConsumer) revoke() {
	g.mu.Lock()
	if g.step != revoking {
		g.mu.Unlock()
		return
	}
	names := sorted(slices.Collect(maps.Values(g.revoked)))
	g.mu.Unlock()
	g.callback(g.cfg.OnRevoked, names)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.step != revoking {
		return // the member has lost all its partitions during the callback, and Poll will call OnLost
	}
	g.reader.removeAssigned(names)
	g.clearCommits(names)
	for s := range g.revoked {
		delete(g.owned, s)
	}
	g.step = releasing
	g.afterCommits(settled, nil)
}

// fetchStarts fetches the committed offsets of new partitions. It retries until it succeeds or the assignment is canceled.
func (g *GroupConsumer) fetchStarts(round int, added []assignedPartition) {
	for failures := 1; ; failures++ {
		g.mu.Lock()
		canceled, epoch := g.round != round, g.epoch
		g.mu.Unlock()
		if canceled {
			return
		}
		var err error
		for part := range slices.Chunk(added, maxOffsetsAsked) {
			if err = g.fetchStartsOnce(epoch, part); err != nil {
				break
			}
		}
		g.mu.Lock()
		if g.round != round {
			g.mu.Unlock()
			return
		}
		switch code := wire.Code(err); {
		case err == nil:
			g.clearProblem()
			g.step, g.added = starting, added
			signal(g.reader.ready)
			g.mu.Unlock()
			return
		case code == wire.StaleMemberEpoch, code == wire.UnknownMemberID, code == wire.FencedMemberEpoch:
			g.checkMembership()
		case !retriable(err) && !errors.Is(err, context.DeadlineExceeded):
			g.loseMembership(nil)
			g.rejection = err
			g.mu.Unlock()
			return
		}
		g.reportProblem(err)
		g.mu.Unlock()
		if g.client.pause(g.ctx, failures) != nil {
			return
		}
	}
}

func (g *GroupConsumer) fetchStartsOnce(epoch int32, added []assignedPartition) error {
	q := &wire.FetchOffsets{Group: g.group, Member: g.memberID, MemberEpoch: epoch, Stable: true}
	for i := range added {
		q.Topics = append(q.Topics, wire.NamedPartitions{
			Topic: added[i].Topic, TopicID: added[i].id.topic, Partitions: []int32{added[i].Partition},
		})
	}
	answer, err := g.client.askGroup(g.ctx, q)
	if err == nil {
		err = answer.Failure()
	}
	if err != nil {
		return fmt.Errorf("fetch the committed offsets of group %s: %w", g.group, err)
	}
	offsets := answer.(*wire.FetchedOffsets).Offsets
	if len(offsets) != len(added) {
		return errAnswerCount
	}
	for i := range offsets {
		o, c := &offsets[i], &added[i]
		c.committed, c.start, c.err = o.Offset, AtOffset(o.Offset), nil
		switch {
		case o.Err != nil && !errors.Is(o.Err, wire.UnknownTopicOrPartition) && !errors.Is(o.Err, wire.UnknownTopicID):
			return fmt.Errorf("fetch the committed offset of group %s in %s/%d: %w", g.group, c.Topic, c.Partition, o.Err)
		case o.Err != nil, o.Offset < 0: // a deleted topic is no failure here: the next assignment will not contain it
			c.committed, c.start = wire.NoOffset, g.cfg.Consumer.Start
			if g.cfg.MustBeCommitted {
				c.err = ErrNothingCommitted
			}
		}
	}
	return nil
}

// startReading starts to read the new partitions and calls OnAssigned.
func (g *GroupConsumer) startReading() {
	g.mu.Lock()
	if g.step != starting {
		g.mu.Unlock()
		return
	}
	added := g.added
	names := make([]PartitionName, len(added))
	for i, c := range added {
		names[i] = c.PartitionName
		g.owned[c.id] = c.PartitionName
		switch {
		case c.committed >= 0:
			g.last[c.PartitionName] = c.committed
		case g.cfg.AutoCommit, g.cfg.CommitStart:
			g.uncommitted[c.PartitionName] = true
		}
	}
	g.step, g.added = settled, nil
	g.changed, g.sendOwned = true, true
	signal(g.wakeHeartbeats)
	g.reader.addAssigned(added)
	g.mu.Unlock()
	g.callback(g.cfg.OnAssigned, sorted(names))
}

// stopReading stops reading partitions that the member no longer owns.
func (g *GroupConsumer) stopReading(names []PartitionName) {
	g.reader.removeAssigned(names)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.clearCommits(names)
	removed := setOf(names)
	maps.DeleteFunc(g.owned, func(_ partitionID, name PartitionName) bool { return removed[name] })
}

func setOf(names []PartitionName) map[PartitionName]bool {
	set := make(map[PartitionName]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// clearCommits removes these partitions from g.last and g.uncommitted. The offsets in the group do not change.
func (g *GroupConsumer) clearCommits(names []PartitionName) {
	for _, name := range names {
		delete(g.last, name)
		delete(g.uncommitted, name)
	}
}

func (g *GroupConsumer) ownedNames() []PartitionName {
	return sorted(slices.Collect(maps.Values(g.owned)))
}

// ownedByTopic returns the partitions that the coordinator must not assign to other members. A revoked partition stays in
// this list until the commits that OnRevoked has made have ended.
func (g *GroupConsumer) ownedByTopic() []wire.AssignedTopic {
	byTopic := make(map[wire.TopicID][]int32)
	for s := range g.owned {
		byTopic[s.topic] = append(byTopic[s.topic], s.index)
	}
	if g.step == releasing {
		for s := range g.revoked {
			byTopic[s.topic] = append(byTopic[s.topic], s.index)
		}
	}
	var list []wire.AssignedTopic
	for id, partitions := range byTopic {
		slices.Sort(partitions)
		list = append(list, wire.AssignedTopic{Topic: id, Partitions: partitions})
	}
	slices.SortFunc(list, func(a, b wire.AssignedTopic) int { return strings.Compare(string(a.Topic[:]), string(b.Topic[:])) })
	return list
}

func sorted(names []PartitionName) []PartitionName {
	slices.SortFunc(names, func(a, b PartitionName) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return names
}
