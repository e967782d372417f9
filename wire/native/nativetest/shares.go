package nativetest

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// shares has the share groups of the cluster. The rules are those of real brokers, and every write succeeds at
// once.
type shares struct {
	windows map[wire.ShareKey]*shareWindow
	call    share.Call
}

type shareWindow struct {
	*share.Window

	parking wire.Parking
	answers map[share.Call]share.Answer
}

// ShareLock is the time within which a member must acknowledge its records or renew their locks.
const ShareLock = 300 * time.Millisecond

var now = time.Now //nolint:forbidigo // tests use the clock of the machine

// shareWindow returns the state of a group in a partition. A new group begins at the first record.
func (c *cluster) shareWindow(key wire.ShareKey) *shareWindow {
	if w := c.shares.windows[key]; w != nil {
		return w
	}
	cfg := share.DefaultConfig()
	cfg.LockDuration = ShareLock
	w := &shareWindow{Window: share.Open(key, 1, &wire.ShareState{}, 0, cfg), answers: make(map[share.Call]share.Answer)}
	if c.shares.windows == nil {
		c.shares.windows = make(map[wire.ShareKey]*shareWindow)
	}
	c.shares.windows[key] = w
	return w
}

// settle carries out the effects that the rules have returned, and returns the answer to a call.
func (w *shareWindow) settle(call share.Call) share.Answer {
	for {
		e := w.Effects(now())
		for _, a := range e.Answers {
			w.answers[a.Call] = a
		}
		if e.Write == nil {
			break
		}
		w.Written(nil, now())
	}
	answer := w.answers[call]
	delete(w.answers, call)
	return answer
}

// ShareFetch locks records for a member. If no record is available, a later acknowledgement can wake the request through q.Await.
// New records do not wake the request.
func (b *Broker) ShareFetch(_ context.Context, q *wire.ShareFetch) wire.ShareFetched {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	p, hint, err := b.find(q.Topic, q.Partition, wire.NoEpoch)
	if err != nil {
		return wire.ShareFetched{Err: err, Leader: hint}
	}
	w := c.shareWindow(q.ShareKey)
	w.Tick(now())
	w.settle(0)
	from, _ := w.Next(now())
	f := &share.Fetch{Call: c.shares.call + 1, Member: q.Member, From: from, Limit: p.end, Records: q.Records, Exact: q.Exact}
	c.shares.call++
	var out []byte
	for _, batch := range p.batches {
		if h, _ := record.ParseHeader(batch); h.NextOffset() > from {
			f.Batches = append(f.Batches, share.Batch{First: h.BaseOffset, Last: h.LastOffset()})
			out = append(out, batch...)
		}
	}
	w.Acquire(f, now())
	a := w.settle(f.Call)
	if len(a.Acquired) == 0 {
		if q.Await != nil {
			w.parking.Enter(q.Await, 0)
		}
		return wire.ShareFetched{Err: a.Err, Leader: wire.NoHint}
	}
	return wire.ShareFetched{Acquired: a.Acquired, Records: wire.Records{File: memory{bytes.NewReader(out)}, Length: len(out)}, Leader: wire.NoHint}
}

// ShareAcknowledge applies acknowledgements at once.
func (b *Broker) ShareAcknowledge(q *wire.ShareAcknowledge) (wait func(context.Context) error) {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.shareWindow(q.ShareKey)
	w.Tick(now())
	c.shares.call++
	w.Acknowledge(c.shares.call, q.Member, q.List, now())
	if q.Release {
		w.Release(q.Member, now())
	}
	err := w.settle(c.shares.call).Err
	w.parking.First()
	return func(context.Context) error { return err }
}

// ShareLockDuration returns how long a member may process a record.
func (b *Broker) ShareLockDuration(wire.GroupID) time.Duration { return ShareLock }

// ShareFigures returns the offsets and the numbers of records that describe the progress of a share group in a partition.
func (b *Broker) ShareFigures(group wire.GroupID, topic string, partition int32) share.Figures {
	c := b.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.shareWindow(wire.ShareKey{Group: group, TopicPartition: wire.TopicPartition{Topic: c.topics[topic].ID, Partition: partition}}).Figures()
}

// shareHeartbeat gives each member all partitions of its topics.
func (c *cluster) shareHeartbeat(q *wire.ShareHeartbeat) *wire.ShareHeartbeatReply {
	reply := &wire.ShareHeartbeatReply{Member: q.Member, MemberEpoch: 1, HeartbeatInterval: c.groups.interval, Assigned: q.Subscribed}
	for _, name := range slices.Sorted(slices.Values(q.Topics)) {
		if t := c.topics[name]; t != nil {
			assigned := wire.AssignedTopic{Topic: t.ID}
			for p := range t.partitions {
				assigned.Partitions = append(assigned.Partitions, int32(p))
			}
			reply.Assignment = append(reply.Assignment, assigned)
		}
	}
	return reply
}
