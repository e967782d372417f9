package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// This file has the requests of a queueRun: heartbeats to the coordinator of the group, and fetches and acknowledgements to the leaders of the
// partitions.

// runHeartbeats keeps the member in the group until ctx ends. It returns the last member epoch.
func (r *queueRun) runHeartbeats(ctx context.Context) (epoch int32) {
	joining, failures := true, 0
	for ctx.Err() == nil {
		q := &wire.ShareHeartbeat{Group: r.group, Member: r.member, MemberEpoch: epoch, ClientID: r.cfg.ClientID}
		if joining {
			q.Subscribed, q.Topics = true, r.cfg.Consumer.Topics
		}
		reply, err := r.client.askGroup(ctx, q)
		if err == nil {
			err = reply.Failure()
		}
		wait := time.Duration(0)
		switch code := wire.Code(err); {
		case ctx.Err() != nil:
			return epoch
		case err == nil:
			beat := reply.(*wire.ShareHeartbeatReply)
			if failures > 0 {
				r.client.reportRetry("", -1, nil)
			}
			joining, failures, epoch = false, 0, beat.MemberEpoch
			if beat.Assigned {
				r.do(func() { r.assign(beat.Assignment) })
			}
			wait = max(beat.HeartbeatInterval, minHeartbeatInterval)
		case code == wire.UnknownMemberID, code == wire.FencedMemberEpoch: // the session has ended: join again
			joining, epoch = true, wire.MemberJoins
			wait = r.client.backoff(1)
		case retriable(err), errors.Is(err, context.DeadlineExceeded):
			failures++
			joining = joining || epoch == wire.MemberJoins
			r.client.reportRetry("", -1, fmt.Errorf("share group %s: %w", r.group, err))
			if code == wire.NotCoordinator {
				r.client.refresh.request()
			}
			wait = r.client.backoff(failures)
		default:
			r.do(func() { r.fail(fmt.Errorf("share group %s: %w", r.group, err)) })
			return epoch
		}
		select {
		case <-time.NewTimer(wait).C:
		case <-ctx.Done():
		}
	}
	return epoch
}

// leave removes the member from the group. If the request is lost, the coordinator removes the member when its session
// ends.
func (r *queueRun) leave(epoch int32) {
	if epoch == wire.MemberJoins {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, lateAfter)
	defer cancel()
	_, _ = r.client.askGroup(ctx, &wire.ShareHeartbeat{Group: r.group, Member: r.member, MemberEpoch: wire.MemberLeaves})
}

// fetch asks each leader for records, unless an earlier fetch from this leader has no answer yet. The caller must call fetch again
// at the returned time, or earlier if something changes.
func (r *queueRun) fetch(at time.Time) (next time.Time) {
	next = at.Add(time.Hour)
	room := r.room()
	if room <= 0 || len(r.assigned) == 0 {
		return next
	}
	m := r.client.meta.Load()
	names := make(map[wire.TopicID]string)
	for _, name := range r.cfg.Consumer.Topics {
		if t := m.topics[name]; t != nil {
			names[t.id] = name
		}
	}
	leaders := make(map[string][]*queuePartition)
	for _, id := range r.assigned {
		name, known := names[id.topic]
		if !known {
			r.client.refresh.request()
			next = earlier(next, at.Add(r.client.backoff(1)))
			continue
		}
		p := r.parts[id]
		if p == nil {
			p = &queuePartition{id: id, topic: name, assigned: true, held: make(map[Offset]*queueRecord)}
			r.parts[id] = p
		}
		if at.Before(p.retryAt) {
			next = earlier(next, p.retryAt)
			continue
		}
		addr, _ := m.leader(name, id.topic, id.index)
		if addr == "" {
			r.failed(p, m.noLeaderError(name, id.topic), wire.NoHint)
			next = earlier(next, p.retryAt)
		} else if !r.fetching[addr] {
			leaders[addr] = append(leaders[addr], p)
		}
	}
	for addr, parts := range leaders {
		r.fetchFrom(addr, parts, (room+len(leaders)-1)/len(leaders))
	}
	return next
}

func (r *queueRun) fetchFrom(addr string, parts []*queuePartition, room int) {
	r.fetching[addr] = true
	slices.SortStableFunc(parts, func(a, b *queuePartition) int { return cmp.Compare(a.turn, b.turn) })
	q := &wire.ShareFetchRequest{
		Group: r.group, Member: r.member, MaxWait: r.cfg.Consumer.MaxWait, Records: room, MaxBytes: r.cfg.Consumer.MaxPartitionBytes,
	}
	for _, p := range parts {
		p.fetches++
		q.Partitions = append(q.Partitions, wire.TopicPartition{Topic: p.id.topic, Partition: p.id.index})
	}
	r.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, r.client.cfg.RequestTimeout)
		defer cancel()
		reply, records, err := r.askRecords(ctx, addr, q)
		r.do(func() {
			delete(r.fetching, addr)
			r.fetched(parts, reply, records, err)
			for _, p := range parts {
				p.fetches--
				r.removeUnused(p)
			}
		})
	})
}

// askRecords sends a fetch, and returns its answer with the record batches of all partitions.
func (r *queueRun) askRecords(ctx context.Context, addr string, q *wire.ShareFetchRequest) (*wire.ShareFetchReply, []byte, error) {
	c, err := r.client.waitConn(ctx, addr)
	if err != nil {
		return nil, nil, err
	}
	f, err := c.exchange(ctx, wire.KindShareFetch, q)
	if err != nil {
		return nil, nil, err
	}
	reply := new(wire.ShareFetchReply)
	return reply, f.Payload, parseAnswer(f, wire.KindShareFetch, reply)
}

// fetched handles the answer to a fetch from these partitions.
func (r *queueRun) fetched(parts []*queuePartition, reply *wire.ShareFetchReply, records []byte, err error) {
	if err != nil {
		for _, p := range parts {
			r.failed(p, err, wire.NoHint)
		}
		return
	}
	if r.lock == 0 {
		r.renewed = now()
	}
	r.lock = reply.LockDuration
	for i := range reply.Partitions {
		got := &reply.Partitions[i]
		if got.Index >= len(parts) || got.Length > len(records) {
			r.fail(fmt.Errorf("%w: the answer to a fetch of share group %s has an unknown partition or lacks records", wire.ErrMalformed, r.group))
			return
		}
		p := parts[got.Index]
		if got.Err != nil {
			r.failed(p, got.Err, got.Leader)
			continue
		}
		r.served(parts[:got.Index+1])
		p.failures = 0
		r.reportRetry(p, nil)
		r.addRecords(p, got.Acquired, records[:got.Length:got.Length])
		records = records[got.Length:]
	}
}

// served moves partitions to the end of the queue. A leader returns the records of the first partition that has some, so
// the next fetch must begin after that partition.
func (r *queueRun) served(parts []*queuePartition) {
	for _, p := range parts {
		r.turn++
		p.turn = r.turn
	}
}

// failed handles a failed fetch from a partition.
func (r *queueRun) failed(p *queuePartition, err error, hint wire.LeaderHint) {
	if !retriable(err) && !staleMetadata(err) && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
		r.fail(&PartitionError{p.topic, p.id.index, wire.NoOffset, err})
		return
	}
	p.failures++
	if r.client.storeHint(p.topic, p.id.topic, p.id.index, hint) && p.failures == 1 {
		return // no pause before the first request to the leader that the broker has named
	}
	p.retryAt = now().Add(r.client.backoff(p.failures))
	if staleMetadata(err) {
		r.client.refresh.request()
	}
	r.reportRetry(p, err)
}

// reportRetry reports a failure to OnRetry. If err is nil, it reports the end of the last failure.
func (r *queueRun) reportRetry(p *queuePartition, err error) {
	r.client.reportState(&p.failureReported, p.topic, p.id.index, err)
}

// addRecords adds the records that the member has acquired. The batches can also have other records. If
// compaction has removed an acquired record, addRecords acknowledges a gap, so that the group does not wait for the record.
func (r *queueRun) addRecords(p *queuePartition, acquired []wire.AcquiredRecords, batches []byte) {
	if len(acquired) == 0 {
		return
	}
	c := &chunk{topic: p.topic, partition: p.id.index, bytes: batches, next: acquired[0].First}
	records, err := c.take(nil, int(acquired[len(acquired)-1].Last-acquired[0].First)+1)
	if err != nil {
		r.reportRetry(p, err)
	}
	for _, a := range acquired {
		missing := wire.AcknowledgeGap
		if err != nil && a.Last >= c.next {
			missing = wire.AcknowledgeRelease // the next delivery may bring an intact copy
		}
		at := a.First
		skip := func(end Offset) {
			if at < end {
				p.acks = append(p.acks, wire.AcknowledgedRecords{First: at, Last: end - 1, Types: []wire.AcknowledgeType{missing}, Deliveries: a.Deliveries})
			}
		}
		for len(records) > 0 && records[0].Offset <= a.Last {
			if rec := records[0]; rec.Offset >= at {
				skip(rec.Offset)
				at = rec.Offset + 1
				held := &queueRecord{Delivery: Delivery{Record: rec, Attempt: int(a.Deliveries)}, part: p}
				p.held[rec.Offset] = held
				r.waiting = append(r.waiting, held)
			}
			records = records[1:]
		}
		skip(a.Last + 1)
	}
}

// settle sends the acknowledgements and lock renewals of a partition, unless its previous such request has no answer yet.
func (r *queueRun) settle(p *queuePartition) {
	if p.settling || len(p.acks) == 0 && !p.renew {
		return
	}
	list := p.acks
	if p.renew {
		for _, rec := range p.held {
			list = append(list, acknowledged(rec, wire.AcknowledgeRenew))
		}
	}
	p.acks, p.renew, p.settling = nil, false, true
	slices.SortFunc(list, func(a, b wire.AcknowledgedRecords) int { return int(a.First - b.First) })
	list = merged(list)
	r.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, r.client.cfg.RequestTimeout)
		defer cancel()
		lost, err := r.sendAcks(ctx, p, list)
		r.do(func() {
			p.settling = false
			r.settled(p, lost, err)
			r.removeUnused(p)
		})
	})
}

// merged joins adjacent ranges with the same acknowledgement type and number of deliveries.
func merged(list []wire.AcknowledgedRecords) []wire.AcknowledgedRecords {
	out := list[:0]
	for _, a := range list {
		if n := len(out) - 1; n >= 0 && out[n].Last+1 == a.First && out[n].Types[0] == a.Types[0] && out[n].Deliveries == a.Deliveries {
			out[n].Last = a.Last
			continue
		}
		out = append(out, a)
	}
	return out
}

// sendAcks sends acknowledgements. It returns those that the leader refuses, because the member no longer has the
// records. The leader refuses the whole list if the member has lost one of the records in it. So sendAcks divides a
// refused list, and sends each half again.
func (r *queueRun) sendAcks(ctx context.Context, p *queuePartition, list []wire.AcknowledgedRecords) (lost []wire.AcknowledgedRecords, err error) {
	q := &wire.ShareAcknowledge{
		ShareKey: wire.ShareKey{Group: r.group, TopicPartition: wire.TopicPartition{Topic: p.id.topic, Partition: p.id.index}}, Member: r.member, List: list,
	}
	err = r.client.askLeader(ctx, p.topic, p.id.index, func(ctx context.Context, c *conn, _ *topic) (wire.LeaderHint, error) {
		return wire.NoHint, c.ask(ctx, wire.KindShareAcknowledge, q, &wire.Empty{})
	})
	if wire.Code(err) != wire.InvalidRecordState {
		return nil, err
	}
	halves := divided(list)
	if halves == nil {
		return list, err
	}
	err = nil // only the answers to the halves count
	for _, half := range halves {
		refused, halfErr := r.sendAcks(ctx, p, half)
		if lost = append(lost, refused...); halfErr != nil {
			err = halfErr
		}
	}
	return lost, err
}

// divided returns the two halves of a list, or nil if it has only one record.
func divided(list []wire.AcknowledgedRecords) [][]wire.AcknowledgedRecords {
	if n := len(list) / 2; n > 0 {
		return [][]wire.AcknowledgedRecords{list[:n], list[n:]}
	}
	low, high := list[0], list[0]
	if low.First == low.Last {
		return nil
	}
	low.Last = low.First + (low.Last-low.First)/2
	high.First = low.Last + 1
	return [][]wire.AcknowledgedRecords{{low}, {high}}
}

// settled handles the answer to acknowledgements. If an acknowledgement has failed, its records are delivered again.
func (r *queueRun) settled(p *queuePartition, lost []wire.AcknowledgedRecords, err error) {
	if err != nil {
		r.reportRetry(p, fmt.Errorf("acknowledge records of share group %s: %w", r.group, err))
	} else if p.failures == 0 { // otherwise fetches from the partition still fail
		r.reportRetry(p, nil)
	}
	for _, a := range lost {
		for offset, rec := range p.held {
			if offset < a.First || offset > a.Last || rec.Attempt != int(a.Deliveries) {
				continue
			}
			delete(p.held, offset)
			if rec.cancel != nil {
				rec.cancel(ErrLockLost)
			}
			r.waiting = slices.DeleteFunc(r.waiting, func(w *queueRecord) bool { return w == rec })
		}
	}
}
