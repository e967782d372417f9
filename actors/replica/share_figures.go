package replica

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// This file counts the records that the members of share groups are processing.

// shareLook asks the leader of a partition for the figures of a share group.
type shareLook struct {
	group wire.GroupID
	reply chan<- wire.ShareFigures // channel of capacity 1
}

// ShareFigures returns the figures of share groups in partitions of this broker, in the order of the keys.
func (ps *Partitions) ShareFigures(ctx context.Context, keys []wire.ShareKey) []wire.ShareFigures {
	all, waits := make([]wire.ShareFigures, len(keys)), make([]func(context.Context) (wire.ShareFigures, error), len(keys))
	for i, key := range keys {
		reply := make(chan wire.ShareFigures, 1)
		waits[i] = askReplica(ps, key.Topic, key.Partition, (*Partition).leader, &shareLook{group: key.Group, reply: reply}, reply)
	}
	for i, wait := range waits {
		figures, err := wait(ctx)
		if err != nil {
			figures.Err = err
		}
		all[i] = figures
	}
	return all
}

// figures returns the figures of a share group in this partition. Records that wait to be copied to the dead letter topic count
// as processed.
func (s *shareGroups) figures(group wire.GroupID) wire.ShareFigures {
	w := s.windows[group]
	if w == nil || w.rules == nil {
		return wire.ShareFigures{}
	}
	f := w.rules.Figures()
	return wire.ShareFigures{
		Open: true, StartOffset: f.Start, Complete: int64(f.Complete + f.Dying), InFlight: int64(f.Acquired), Again: int64(f.Again), Dead: int64(f.Dead),
		StateEpoch: f.Epoch,
	}
}

// ShareFigures returns the figures of share groups. It asks the leader of each partition, which may be another broker.
func (f *Forwarder) ShareFigures(ctx context.Context, keys []wire.ShareKey) []wire.ShareFigures {
	which := func(i int) (wire.TopicID, int32) { return keys[i].Topic, keys[i].Partition }
	return combine(f, len(keys), which, func(s forwardPart) ([]wire.ShareFigures, error) {
		part, reply := pick(keys, s.parts), wire.ShareFiguresReply{}
		if s.here {
			return f.local.ShareFigures(ctx, part), nil
		}
		err := f.local.Sys.Forwards.Call(ctx, s.to, wire.KindShareFigures, &wire.ShareFiguresRequest{Partitions: part}, &reply)
		return reply.Partitions, err
	}, func(err error) wire.ShareFigures { return wire.ShareFigures{Err: err} })
}
