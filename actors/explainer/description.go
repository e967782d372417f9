package explainer

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/wire"
)

// collectTime limits how long the explainer waits for the coordinator of a group and the leaders of its partitions.
const collectTime = 10 * time.Second

// description describes a consumer group: its members, committed offsets, lag and rebalances. Browsers that show the same
// group share a description, so it must not change once the channel "ready" is closed.
type description struct {
	ready chan struct{} // closed once the brokers have answered, or err is set
	taken time.Time     // when the explainer began to ask the brokers
	err   error

	group      *wire.GroupDescription
	partitions []wire.PartitionProgress // with their lag; at most maxPartitions
	leftOut    []string                 // topic of each partition beyond maxPartitions
	rebalances []wire.Rebalance
}

// describe describes a consumer group. It asks the brokers, unless another caller has asked them less than maxAge ago.
func (e *Explainer) describe(ctx context.Context, id wire.GroupID, maxAge time.Duration) (*description, error) {
	now := e.Sys.Now()
	e.mu.Lock()
	p := e.descriptions[id]
	if p == nil || p.old(now, maxAge) {
		maps.DeleteFunc(e.descriptions, func(_ wire.GroupID, known *description) bool { return known.old(now, system.FreshTime) })
		if e.descriptions == nil {
			e.descriptions = make(map[wire.GroupID]*description)
		}
		p = &description{ready: make(chan struct{}), taken: now}
		e.descriptions[id] = p
		e.Sys.Go(func() { // not with ctx: if this browser disconnects, others may still wait for the answer
			ctx, cancel := context.WithTimeout(context.Background(), collectTime)
			defer cancel()
			p.err = e.fill(ctx, p, id)
			close(p.ready)
		})
	}
	e.mu.Unlock()
	return p.wait(ctx)
}

// old returns whether the explainer must ask the brokers again: their last answer is older than maxAge, or was an
// error. While the brokers have not answered yet, old returns true only if maxAge is 0.
func (p *description) old(now time.Time, maxAge time.Duration) bool {
	select {
	case <-p.ready:
		return p.err != nil || now.Sub(p.taken) >= maxAge
	default:
		return maxAge == 0
	}
}

func (p *description) wait(ctx context.Context) (*description, error) {
	select {
	case <-p.ready:
		return p, p.err
	case <-ctx.Done():
		return nil, wire.Errorf(wire.RequestTimedOut, "the brokers have not described the group in time")
	}
}

// fill asks the coordinator of a group and the leaders of its partitions, and stores their answers in p.
func (e *Explainer) fill(ctx context.Context, p *description, id wire.GroupID) (err error) {
	if p.group, err = ask[*wire.GroupDescription](ctx, e, &wire.DescribeGroup{Group: id}); err != nil {
		return err
	}
	committed, err := e.committed(ctx, id)
	if err != nil {
		return err
	}
	p.partitions = explain.Progress(p.group, committed)
	if len(p.partitions) > maxPartitions {
		for _, over := range p.partitions[maxPartitions:] {
			p.leftOut = append(p.leftOut, over.Topic)
		}
		p.partitions = p.partitions[:maxPartitions]
	}
	p.partitions = e.measureWithUnlisted(ctx, p.partitions)
	history, err := ask[*wire.GroupRebalances](ctx, e, &wire.GroupHistory{Group: id})
	if err != nil {
		return err
	}
	p.rebalances = history.Rebalances
	return nil
}

// measureWithUnlisted measures the partitions of a group. It adds the other partitions of their topics that have records, so
// that the group does not seem to have read everything.
func (e *Explainer) measureWithUnlisted(ctx context.Context, listed []wire.PartitionProgress) []wire.PartitionProgress {
	image := e.Sys.Image.Load()
	all := slices.Concat(listed, explain.Unlisted(listed, func(name string) int32 {
		topic, _ := image.Topic(name)
		return topic.Partitions
	}, maxPartitions-len(listed)))
	e.measure(ctx, all)
	added := slices.DeleteFunc(all[len(listed):], func(p wire.PartitionProgress) bool { return !explain.IsUncounted(&p) })
	all = all[:len(listed)+len(added)]
	explain.SortProgress(all)
	return all
}

// ask sends a request to the coordinator of the group that the request names.
func ask[M wire.GroupReply](ctx context.Context, e *Explainer, q wire.GroupRequest) (reply M, err error) {
	answer, err := e.Groups.AskAnywhere(ctx, q)
	if err == nil {
		err = answer.Failure()
	}
	if err != nil {
		return reply, err
	}
	reply, ok := answer.(M)
	if !ok {
		return reply, errors.New("the coordinator has sent an unexpected type of reply")
	}
	return reply, nil
}

// progress describes a consumer group, and explains its lag. The result has only the topics that the user may see.
func (e *Explainer) progress(ctx context.Context, p *description, sees func(wire.Resource) bool) *wire.GroupProgress {
	hidden := func(topic string) bool { return !sees(wire.Resource{Type: wire.ResourceTopic, Name: topic}) }
	result := &wire.GroupProgress{Group: *p.group, Rebalances: p.rebalances}
	result.Partitions = slices.DeleteFunc(slices.Clone(p.partitions), func(p wire.PartitionProgress) bool { return hidden(p.Topic) })
	for _, topic := range p.leftOut {
		if !hidden(topic) {
			result.LeftOut++
		}
	}
	rules := explain.Group{
		GroupDescription: &result.Group, Partitions: result.Partitions, Rebalances: result.Rebalances, Now: e.Sys.Now(),
	}
	if sees(wire.ClusterResource) {
		rules.Partition = func(topic string, partition int32) wire.Diagnosis {
			d, _ := e.Partition(ctx, topic, partition) // if the topic was deleted, the diagnosis is empty
			return d
		}
	}
	result.Diagnosis = rules.Diagnose()
	return result
}
