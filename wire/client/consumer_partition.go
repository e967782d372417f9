package client

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// consumerPartition is a consumer's state of one partition. The mutex of the consumer guards it.
type consumerPartition struct {
	consumer *Consumer
	topic    string
	id       wire.TopicID
	index    int32

	start    Start  // where reading begins; not used once the next offset is known
	next     Offset // next offset to fetch; NoOffset until it is known
	consumed Offset // next offset to return from Poll; NoOffset until it is known
	first    Offset // offset at which reading began; NoOffset until it is known
	// resume is for a group consumer whose offsets the program commits in a Transaction. If the Transaction is aborted, the
	// consumer continues at resume: the last committed offset, or the offset at which reading began if none was committed.
	resume          Offset
	epoch           wire.LeaderEpoch
	seeks           int   // number of seeks; answers to requests that are older than the last seek are dropped
	lastErr         error // temporary failure of the last request; nil after a success
	failureReported bool  // OnRetry was called with a failure, but not yet with nil
	requested       bool  // a request is open
	stopped         bool  // stopped by an error, until Seek
	paused          bool
	withheld        bool // the member will soon give the partition back: the consumer no longer reads it, and Poll returns none of its records

	chunks        []*chunk
	sizes         []int // size of each chunk in the consumer's buffer, in bytes
	enqueued      bool  // the partition is in Consumer.withRecords, the list of partitions with records for Poll
	highWatermark Offset
	failures      int
	retryAt       time.Time  // end of the pause after a failure; a new leader ends it sooner
	lastLeader    leadership // leader at the time of the last request
}

// seek drops the records and the error that Poll has not returned yet, and continues at another position.
func (p *consumerPartition) seek(to Start) {
	p.consumer.errs = slices.DeleteFunc(p.consumer.errs, func(err error) bool {
		var of *PartitionError
		return errors.As(err, &of) && of.Topic == p.topic && of.Partition == p.index
	})
	for _, n := range p.sizes {
		p.consumer.buffered -= n
	}
	p.chunks, p.sizes = nil, nil
	p.seeks++
	p.requested, p.stopped = false, false
	p.failures, p.retryAt, p.lastErr = 0, time.Time{}, nil
	p.start, p.next, p.epoch = to, wire.NoOffset, wire.NoEpoch
	if to.exact {
		p.next = to.offset
	}
	p.consumed, p.first, p.resume = p.next, p.next, p.next
}

// held reports whether Poll must not return records of the partition.
func (p *consumerPartition) held() bool { return p.paused || p.withheld }

// enqueue adds the partition to Consumer.withRecords if it has records for Poll.
func (p *consumerPartition) enqueue() {
	if len(p.chunks) > 0 && !p.enqueued && !p.held() {
		p.enqueued = true
		p.consumer.withRecords = append(p.consumer.withRecords, p)
		signal(p.consumer.ready)
	}
}

// take returns the given list with more records of the partition, up to MaxPollRecords in total. If a record cannot be read,
// take returns the records before it, and the partition stops.
func (p *consumerPartition) take(list []Record) []Record {
	limit := p.consumer.cfg.MaxPollRecords
	for len(p.chunks) > 0 && len(list) < limit {
		c := p.chunks[0]
		var err error
		list, err = c.take(list, limit-len(list))
		p.consumed = c.next
		if err != nil {
			p.stop(err)
			return list
		}
		if len(list) < limit {
			p.consumer.buffered -= p.sizes[0]
			p.chunks[0] = nil
			p.chunks, p.sizes = p.chunks[1:], p.sizes[1:]
		}
	}
	return list
}

// stop stops reading the partition until Seek, and queues the reason for Poll.
func (p *consumerPartition) stop(err error) {
	at, resume := p.consumed, p.resume
	if known := (*PartitionError)(nil); !errors.As(err, &known) {
		err = &PartitionError{p.topic, p.index, p.next, err}
	}
	p.seek(AtOffset(max(at, 0)))
	p.consumed, p.first, p.resume, p.stopped = at, at, resume, true
	p.consumer.reportError(err)
}

// outOfRange handles a position that is not in the log, as the OutOfRange policy says.
func (p *consumerPartition) outOfRange(err error) {
	switch p.consumer.cfg.OutOfRange {
	case OutOfRangeEarliest:
		p.seek(Beginning())
	case OutOfRangeLatest:
		p.seek(End())
	default:
		p.stop(err)
	}
}

// failed handles a failed request, or an error in its answer.
func (p *consumerPartition) failed(err error, hint wire.LeaderHint) {
	c := p.consumer
	switch {
	case errors.Is(err, wire.OffsetOutOfRange):
		p.outOfRange(err)
		return
	case !retriable(err), p.damaged(err):
		p.stop(err)
		return
	}
	p.lastErr = err
	p.failures++
	p.retryAt = now().Add(c.client.backoff(p.failures))
	if c.client.storeHint(p.topic, p.id, p.index, hint) && p.failures == 1 {
		return // no pause before the first request to the leader that the broker has named
	}
	if staleMetadata(err) {
		c.client.refresh.request()
	}
	p.reportRetry(err)
}

// reportRetry reports a failure to OnRetry. If err is nil, it reports the end of the last failure.
func (p *consumerPartition) reportRetry(err error) {
	p.lastErr = err
	p.consumer.client.reportState(&p.failureReported, p.topic, p.index, err)
}

// damaged reports whether the next record for Poll is corrupt on the broker. The partition then stops, and Poll
// returns the error. The consumer does not wait until the broker has repaired the record. While Poll has earlier
// records to return, damaged returns false.
func (p *consumerPartition) damaged(err error) bool {
	return errors.Is(err, wire.CorruptMessage) && len(p.chunks) == 0
}

// needs reports whether the partition needs an offset or records now.
func (p *consumerPartition) needs(at time.Time, leader leadership) (offset, records bool) {
	if p.requested || p.stopped || at.Before(p.retryAt) && leader == p.lastLeader {
		return false, false
	}
	if p.next == wire.NoOffset {
		return true, false
	}
	buffered := 0
	for _, n := range p.sizes {
		buffered += n
	}
	return false, !p.held() && buffered < p.consumer.cfg.MaxPartitionBytes
}

// leaderRequest has the partitions for which requests go to the same broker.
type leaderRequest struct {
	offsets []*consumerPartition
	records []*consumerPartition
}

// maxFetches is the maximum number of open fetches from a consumer to one broker. More than one is open when partitions need records at
// different times.
const maxFetches = 4

// request asks the leaders for the offsets and records that partitions need. It must be called again at the returned time, or earlier
// if something changes.
func (c *Consumer) request(m *metadata, at time.Time) time.Time {
	next := at.Add(time.Hour)
	requests := make(map[string]*leaderRequest)
	if c.turn++; c.turn >= len(c.order) {
		c.turn = 0
	}
	for i := range c.order { // a fetch always returns a batch of its first partition, so the partitions take turns
		p := c.order[(c.turn+i)%len(c.order)]
		addr, leader := m.leader(p.topic, p.id, p.index)
		offset, records := p.needs(at, leader)
		if !offset && !records {
			if p.retryAt.After(at) && p.retryAt.Before(next) {
				next = p.retryAt
			}
			continue
		}
		p.lastLeader = leader
		if addr == "" {
			p.failed(m.noLeaderError(p.topic, p.id), wire.NoHint)
			next = earlier(next, p.retryAt)
			continue
		}
		r := requests[addr]
		if r == nil {
			r = new(leaderRequest)
			requests[addr] = r
		}
		if offset {
			r.offsets = append(r.offsets, p)
		} else {
			r.records = append(r.records, p)
		}
	}
	for addr, r := range requests {
		conn := c.client.connTo(addr)
		if conn == nil {
			if conn = c.client.relay(addr, at); conn != nil {
				addr = conn.addr
			}
		}
		if conn == nil {
			// Consumer.loop calls this method again when a dial ends. After a failed dial, it must also call it at the
			// end of the pause, to start the next dial.
			pause, err := c.client.connectProblem(addr, at)
			next = earlier(next, at.Add(pause))
			c.unreachable(r, err)
			continue
		}
		if len(r.offsets) > 0 {
			c.askOffsets(conn, r.offsets)
		}
		if len(r.records) > 0 && c.fetches[addr] < maxFetches {
			c.askRecords(conn, r.records)
		}
	}
	return next
}

// unreachable stores the reason why a broker cannot be reached, and reports it to OnRetry once for each partition.
func (c *Consumer) unreachable(r *leaderRequest, err error) {
	if err == nil {
		return // the first dial has not ended
	}
	for _, p := range slices.Concat(r.offsets, r.records) {
		p.lastErr = err
		if !p.failureReported {
			p.reportRetry(err)
		}
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// requestedPartition is a partition in a request, with its number of seeks at that time.
type requestedPartition struct {
	p     *consumerPartition
	seeks int
}

func markRequested(list []*consumerPartition) []requestedPartition {
	out := make([]requestedPartition, len(list))
	for i, p := range list {
		p.requested = true
		out[i] = requestedPartition{p, p.seeks}
	}
	return out
}

func (c *Consumer) askOffsets(conn *conn, list []*consumerPartition) {
	req := wire.ListOffsetsRequest{Partitions: make([]wire.ListOffsets, len(list))}
	for i, p := range list {
		req.Partitions[i] = wire.ListOffsets{
			Topic: p.id, Partition: p.index, CurrentEpoch: wire.NoEpoch, Timestamp: p.start.query(),
			Isolation: isolation(c.cfg.ReadUncommitted),
		}
	}
	of := markRequested(list)
	err := conn.send(wire.KindListOffsets, &req, nil, func(f wire.Frame, err error) {
		var reply wire.ListOffsetsReply
		if err == nil {
			err = parseAnswer(f, wire.KindListOffsets, &reply)
		}
		err = checkCount(err, len(reply.Partitions), len(of))
		c.mu.Lock()
		defer c.mu.Unlock()
		c.answered(of, err, func(i int, p *consumerPartition) { p.startFound(&reply.Partitions[i]) })
	})
	if err != nil {
		c.answered(of, err, nil)
	}
}

// answered handles the end of a request. For each partition in the request, it calls handle, or failed if err is
// not nil. It skips partitions with a seek since the request was sent.
func (c *Consumer) answered(of []requestedPartition, err error, handle func(i int, p *consumerPartition)) {
	for i, a := range of {
		if a.seeks != a.p.seeks {
			continue
		}
		a.p.requested = false
		if err != nil {
			a.p.failed(err, wire.NoHint)
		} else {
			handle(i, a.p)
		}
	}
	signal(c.wake)
}

// startFound handles the answer to a request for the offset at which reading begins.
func (p *consumerPartition) startFound(got *wire.ListedOffset) {
	switch {
	case got.Err != nil:
		p.failed(got.Err, got.Leader)
	case got.Offset == wire.NoOffset && p.start.timestamp > 0:
		p.seek(End()) // no record has this timestamp or a later one
	case got.Offset < 0:
		p.stop(fmt.Errorf("%w: offset %d", wire.ErrMalformed, got.Offset))
	default:
		p.failures = 0
		p.reportRetry(nil)
		p.next, p.consumed, p.first, p.resume = got.Offset, got.Offset, got.Offset, got.Offset
		signal(p.consumer.ready) // wakes Poll, in which a group consumer can now commit the first offset
	}
}

func (c *Consumer) askRecords(conn *conn, list []*consumerPartition) {
	room := c.cfg.MaxBufferedBytes - c.buffered - c.reserved
	if room <= 0 {
		return // the buffer is full. After Poll has removed records from it, Consumer.loop calls request again
	}
	room = min(room, len(list)*c.cfg.MaxPartitionBytes)
	req := wire.FetchRequest{
		MaxWait: c.cfg.MaxWait, MinBytes: c.cfg.MinBytes, MaxBytes: room, Isolation: isolation(c.cfg.ReadUncommitted),
		Partitions: make([]wire.Fetch, len(list)),
	}
	for i, p := range list {
		req.Partitions[i] = wire.Fetch{
			Topic: p.id, Partition: p.index, FetchOffset: p.next, MaxBytes: c.cfg.MaxPartitionBytes,
			CurrentEpoch: p.lastLeader.LeaderEpoch, LastFetchedEpoch: p.epoch,
		}
	}
	of := markRequested(list)
	addr := conn.addr
	c.reserved += room
	c.fetches[addr]++
	err := conn.send(wire.KindFetch, &req, nil, func(f wire.Frame, err error) {
		var got []fetchedPartition
		if err == nil {
			got, err = parseFetched(f, len(of))
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reserved -= room
		c.fetches[addr]--
		c.answered(of, err, func(i int, p *consumerPartition) { p.fetched(&got[i]) })
	})
	if err != nil {
		c.reserved -= room
		c.fetches[addr]--
		c.answered(of, err, nil)
	}
}

// fetched handles the answer to a fetch.
func (p *consumerPartition) fetched(got *fetchedPartition) {
	switch {
	case got.Err != nil:
		p.failed(got.Err, got.Leader)
		return
	case got.Diverging != nil:
		p.diverged(got.Diverging)
		return
	}
	p.failures = 0
	p.reportRetry(nil)
	p.highWatermark = got.HighWatermark
	whole, count, next, epoch := wholeBatches(got.records)
	if whole == 0 {
		return
	}
	p.chunks = append(p.chunks, &chunk{
		topic: p.topic, partition: p.index, bytes: got.records[:whole:whole], count: count, next: p.next, aborted: record.NewAborted(got.Aborted),
	})
	p.sizes = append(p.sizes, whole)
	p.consumer.buffered += whole
	p.next, p.epoch = max(p.next, next), epoch
	p.enqueue()
}

// wholeBatches returns the length of the whole batches in b, the number of their records, and the offset after them. Invalid bytes count as a
// whole batch, so that Poll returns an error when it reaches them.
func wholeBatches(b []byte) (whole, count int, next Offset, epoch wire.LeaderEpoch) {
	next, epoch = wire.NoOffset, wire.NoEpoch
	for rest := b; len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		if errors.Is(err, record.ErrTruncated) {
			return len(b) - len(rest), count, next, epoch
		}
		if err != nil {
			return len(b), count, next, epoch
		}
		count += max(int(h.Count), 0)
		next, epoch, rest = h.NextOffset(), h.LeaderEpoch, after
	}
	return len(b), count, next, epoch
}

// diverged handles records that an unclean election has removed from the log after the consumer had read them. end
// is the last position that the old and the new log have in common.
func (p *consumerPartition) diverged(end *wire.EpochEnd) {
	if p.consumer.cfg.OutOfRange == OutOfRangeFails {
		p.stop(fmt.Errorf("the consumer has read records that the log has lost: it was truncated at offset %d, where leader epoch %d ends: %w",
			end.EndOffset, end.LeaderEpoch, wire.OffsetOutOfRange))
		return
	}
	p.seek(AtOffset(max(end.EndOffset, 0)))
}
