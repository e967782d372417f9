package native

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// maxShareHolds is the largest number of partitions from which the share consumers of one connection can fetch.
const maxShareHolds = 10_000

// shareHold is a partition from which a share consumer of this connection has fetched.
type shareHold struct {
	wire.ShareKey

	member wire.MemberID
}

// shareFetch serves a ShareFetchRequest. Like a fetch that waits for records, it has a goroutine of its own.
func (c *conn) shareFetch(f wire.Frame, admitted int) {
	req := new(wire.ShareFetchRequest)
	err := wire.Parse(f.Body, req)
	if err == nil {
		err = c.holdShares(req)
	}
	if err != nil {
		c.refuse(f, admitted, err)
		return
	}
	req.MaxWait = min(req.MaxWait, c.s.cfg.MaxFetchWait)
	req.MaxBytes = min(req.MaxBytes, c.s.cfg.MaxFetchBytes)
	req.MaxBytes = c.quota.LimitFetch(req.MaxBytes)
	quota, delay := c.quota.Counter(throttle.Fetched), c.quota.Delay(throttle.Fetched)
	correlation := f.Correlation
	err = c.startFetch(delay, func() {
		s := &shareFetching{conn: c, req: req}
		defer s.reader.End()
		s.run()
		quota.Use(float64(s.records.Length), c.s.now())
		s.answer(correlation, admitted)
	})
	if err != nil {
		c.refuse(f, admitted, err)
	}
}

// holdShares stores the partitions of a request. When the connection ends, releaseShares releases the acquired records of
// these partitions.
func (c *conn) holdShares(q *wire.ShareFetchRequest) error {
	if len(q.Partitions) > maxShareHolds {
		return wire.Errorf(wire.InvalidRequest, "the request names %d partitions, at most %d are allowed", len(q.Partitions), maxShareHolds)
	}
	if c.shares == nil {
		c.shares = make(map[shareHold]struct{})
	}
	for _, tp := range q.Partitions {
		c.shares[shareHold{wire.ShareKey{Group: q.Group, TopicPartition: tp}, q.Member}] = struct{}{}
	}
	if len(c.shares) > maxShareHolds {
		return wire.Errorf(wire.ShareSessionLimitReached, "the share consumers of this connection fetch from more than %d partitions", maxShareHolds)
	}
	return nil
}

// releaseShares gives the records of this connection's share consumers to other members of their groups.
func (c *conn) releaseShares() {
	for hold := range c.shares {
		c.s.backend.ShareAcknowledge(&wire.ShareAcknowledge{ShareKey: hold.ShareKey, Member: hold.member, Release: true})
	}
}

// shareFetching is the state of one ShareFetchRequest.
type shareFetching struct {
	conn   *conn
	req    *wire.ShareFetchRequest
	reader wire.ShareReader

	reply   wire.ShareFetchReply
	records wire.Records // the records in the reply; all are from one partition
}

// run gets records or errors from the partitions, and waits if there are neither.
func (s *shareFetching) run() {
	c := s.conn
	if err := c.client(wire.KindShareFetch).CheckGroup(s.req.Group); err != nil {
		for i := range s.req.Partitions {
			s.reply.Partitions = append(s.reply.Partitions, wire.SharedRecords{Index: i, Err: err, Leader: wire.NoHint})
		}
		return
	}
	s.reader = wire.ShareReader{
		Backend: c.s.backend, Partitions: s.req.Partitions,
		Fetch: wire.ShareFetch{
			ShareKey: wire.ShareKey{Group: s.req.Group}, Member: s.req.Member, Records: s.req.Records, Exact: true, MaxBytes: s.req.MaxBytes,
		},
		Check: func(id wire.TopicID) error { return c.client(wire.KindShareFetch).CheckTopicID(id) },
	}
	s.reader.Run(c.ctx, s.req.MaxWait, c.s.cfg.CallTimeout, c.drain)
	for _, r := range s.reader.Results {
		s.reply.Partitions = append(s.reply.Partitions, wire.SharedRecords{
			Index: r.Index, Err: r.Err, Leader: r.Leader, Acquired: r.Acquired, Length: r.Records.Length,
		})
		if r.Err == nil {
			s.records = r.Records
		}
	}
}

// answer sends the reply with a copy of the records.
func (s *shareFetching) answer(correlation uint32, admitted int) {
	c := s.conn
	s.reply.LockDuration = c.s.backend.ShareLockDuration(s.req.Group)
	for i := range s.reply.Partitions {
		s.reply.Partitions[i].Err = c.clientError(wire.KindShareFetch, s.reply.Partitions[i].Err)
	}
	frame := wire.AppendFrame(nil, correlation, wire.KindShareFetch, &s.reply, s.records.Length)
	if n := s.records.Length; n > 0 {
		head := len(frame)
		frame = append(frame, make([]byte, n)...)
		if err := s.records.ReadInto(frame[head:]); err != nil {
			c.log.Error("records cannot be read for a share fetch", "err", err)
			// The records are delivered again when their lock expires.
			c.answer(correlation, admitted, wire.KindFailed, &wire.Failure{Err: wire.KafkaStorageError})
			return
		}
		s.records.CountSent()
	}
	c.out.put(answer{admitted: admitted, frame: frame, bytes: cap(frame)})
}

func (c *call) shareAcknowledge(ctx context.Context, req *wire.ShareAcknowledge) wire.Message {
	err := c.client.CheckGroup(req.Group)
	if err == nil {
		err = c.client.CheckTopicID(req.Topic)
	}
	if err == nil {
		err = c.backend.ShareAcknowledge(req)(ctx)
	}
	return orFailure(&wire.Empty{}, err)
}

func (c *call) shareProgress(ctx context.Context, req *wire.ShareProgressRequest) wire.Message {
	partitions, err := c.client.ShareProgress(ctx, req.Group, c.forwarder.ShareProgress)
	return orFailure(&wire.ShareProgress{Partitions: partitions}, err)
}
