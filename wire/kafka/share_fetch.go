package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/throttle"
)

var shareFetchShape = shape{
	flexible: 0,
	fields: []field{
		nullableStr(),
		nullableStr(),      // member
		bytesOf(4),         // session epoch
		bytesOf(4 + 4 + 4), // longest wait, least and most bytes
		bytesOf(4 + 4),     // most records, size of the acquired batches
		bytesOf(1).from(2), // acquire mode
		bytesOf(1).from(2), // whether locks are renewed
		list(bytesOf(16), list(bytesOf(4), acknowledgementsShape)),
		list(bytesOf(16), listOf(bytesOf(4))), // forgotten partitions
	},
}

// shareRecordLimit is the acquire mode in which a member never gets more records than it asks for (KIP-1206).
const shareRecordLimit = 1

// shareFetching is the state of one ShareFetch request.
type shareFetching struct {
	*shareRequest

	q      *kmsg.ShareFetchRequest
	parts  []wire.TopicPartition // partitions of the session, in the order in which they are asked for records
	reader wire.ShareReader
	bytes  int // size of the records in the answer
}

// serveShareFetch answers a ShareFetch. First it sends the acknowledgements to the leaders of their partitions. Then it requests records
// from one partition after the other, until a partition returns some. If no partition has records for the group, it waits for new ones.
//
// Kafka: collects records until there are MinBytes. Troupe does not wait for MinBytes, and answers with the first records.
func (c *conn) serveShareFetch() error {
	elements, err := c.measure()
	if err != nil {
		return err
	}
	q := kmsg.NewPtrShareFetchRequest()
	if err := c.read(q); err != nil {
		return err
	}
	r, err := c.checkShareRequest(q.GroupID, q.MemberID, q.ShareSessionEpoch, q.Version >= shareRenews && q.IsRenewAck)
	f := &shareFetching{shareRequest: r, q: q}
	defer f.reader.End()
	if err == nil && !c.reserved.grow(int64(elements)*elementWork) {
		c.refuse(tooWide, errNoRoom)
		err = errNoRoom
	}
	if err == nil {
		err = f.open()
	}
	if err != nil {
		return c.answerShareFetch(f, err)
	}
	if len(f.parts) > 0 {
		f.fetch()
	}
	f.settle()
	return c.answerShareFetch(f, nil)
}

// open finds the session of the request, and sends the acknowledgements to the leaders of their partitions.
func (f *shareFetching) open() error {
	var parts, forgotten []wire.TopicPartition
	acknowledges := false
	for i := range f.q.Topics {
		for j := range f.q.Topics[i].Partitions {
			p := &f.q.Topics[i].Partitions[j]
			parts = append(parts, wire.TopicPartition{Topic: f.q.Topics[i].TopicID, Partition: p.Partition})
			acknowledges = acknowledges || len(p.AcknowledgementBatches) > 0
		}
	}
	for _, t := range f.q.ForgottenTopicsData {
		for _, p := range t.Partitions {
			forgotten = append(forgotten, wire.TopicPartition{Topic: t.TopicID, Partition: p})
		}
	}
	switch {
	case f.epoch == shareSessionOpens && acknowledges:
		return wire.Errorf(wire.InvalidRequest, "the first request of a share session must not have acknowledgements")
	case f.renews && (f.q.MaxBytes != 0 || f.q.MinBytes != 0 || f.q.MaxRecords != 0 || f.q.MaxWaitMillis != 0):
		return wire.Errorf(wire.InvalidRequest, "a request that renews locks must not ask for records")
	}
	session, err := f.conn.server.shares.next(f.member, f.conn, f.epoch, parts, forgotten)
	if err != nil {
		if wire.Code(err) == wire.ShareSessionLimitReached {
			f.conn.pause(f.maxWait()) // otherwise the client would ask again at once
		}
		return err
	}
	if f.epoch != shareSessionCloses && !f.renews && len(session) > 0 && f.q.MaxRecords > 0 && f.q.MaxBytes > 0 && !f.conn.exceedsQuota(&f.q.MaxBytes) {
		f.parts = session
	}
	for i := range f.q.Topics {
		for j := range f.q.Topics[i].Partitions {
			p := &f.q.Topics[i].Partitions[j]
			var list []wire.AcknowledgedRecords
			for _, b := range p.AcknowledgementBatches {
				list = append(list, acknowledged(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes))
			}
			if tp := (wire.TopicPartition{Topic: f.q.Topics[i].TopicID, Partition: p.Partition}); len(list) > 0 {
				f.acknowledge(tp, list, len(f.parts) > 0 && tp == f.parts[0])
			}
		}
	}
	if f.epoch == shareSessionCloses {
		f.release(session)
	}
	return nil
}

// fetch asks the partitions for records, and waits if there are none.
func (f *shareFetching) fetch() {
	c := f.conn
	c.quota.Wait()
	defer c.quota.Work()
	f.reader = wire.ShareReader{
		Backend: c.server.backend, Partitions: f.parts,
		Fetch: wire.ShareFetch{
			ShareKey: wire.ShareKey{Group: f.member.group}, Member: f.member.member,
			Records: int(f.q.MaxRecords), Exact: f.q.ShareAcquireMode == shareRecordLimit,
			Unit: int(f.q.BatchSize), MaxBytes: min(int(f.q.MaxBytes), c.server.config.MaxFetchBytes),
		},
		Check: func(id wire.TopicID) error { _, err := c.client().TopicByID(id); return err },
	}
	f.reader.Run(c.server.context, f.maxWait(), groupMillis*time.Millisecond, c.server.stopping)
	for _, r := range f.reader.Results {
		o := f.outcome(f.parts[r.Index])
		o.fetched, o.isResult = r.ShareFetched, true
		f.bytes += r.Records.Length
		if r.Err == nil {
			c.server.shares.served(f.member, f.parts[r.Index])
		}
	}
}

// maxWait returns how long the request may wait for records.
func (f *shareFetching) maxWait() time.Duration {
	return min(millis(f.q.MaxWaitMillis), f.conn.server.config.IdleTimeout)
}

// answerShareFetch encodes and sends the answer.
func (c *conn) answerShareFetch(f *shareFetching, failure error) error {
	c.quota.Counter(throttle.Fetched).Use(float64(f.bytes), c.request.received)
	c.quota.CountWork()
	room := min(f.bytes, wire.UnclaimedBytes)
	out := wire.NewBuffer(256 + 128*len(f.outcomes) + room)
	defer out.Release()
	a := fetchAnswer{room: room, encoder: encoder{b: c.begin(out.Bytes[:0]), flexible: true}}
	a.int32(c.quota.Millis())
	a.failure(c.codeAndMessage(failure))
	var results []*shareOutcome
	if failure == nil {
		a.int32(f.lockMillis())
		for _, o := range f.outcomes {
			if o.isResult {
				results = append(results, o)
			}
		}
	} else {
		a.int32(0)
	}
	a.arrayLength(len(results))
	var hinted []wire.BrokerID
	for _, o := range results { // the answer has one topic entry for each partition
		a.b = append(a.b, o.tp.Topic[:]...)
		a.arrayLength(1)
		leader, err := a.sharePartition(c, o)
		if err != nil {
			c.logUnreadable(err)
			return err
		}
		hinted = append(hinted, leader)
		a.noTags()
	}
	leaders := c.shareLeaders(hinted)
	a.arrayLength(len(leaders))
	for _, b := range leaders {
		a.int32(int32(b.ID))
		a.string(b.Host)
		a.int32(b.Port)
		a.nullable(b.Rack)
		a.noTags()
	}
	a.noTags()
	endAnswer(a.b, 0, a.files)
	c.quota.Wait()
	return c.sendFetch(&a)
}

// failure appends an error code and its message.
func (e *encoder) failure(code int16, message *string) {
	e.int16(code)
	e.nullable(textOf(message))
}

// sharePartition appends the answer for a partition. It returns the leader that the answer names.
func (a *fetchAnswer) sharePartition(c *conn, o *shareOutcome) (wire.BrokerID, error) {
	a.int32(o.tp.Partition)
	a.failure(c.codeAndMessage(o.fetched.Err))
	a.failure(c.codeAndMessage(o.refused))
	leader := c.shareLeader(o.tp, o.fetched.Err)
	if o.fetched.Err == nil {
		leader = c.shareLeader(o.tp, o.refused)
	}
	a.int32(int32(leader.Broker))
	a.int32(int32(leader.LeaderEpoch))
	a.noTags()
	a.arrayLength(o.fetched.Records.Length)
	if err := a.records(c, &o.fetched.Records); err != nil {
		return wire.NoBroker, err
	}
	o.fetched.Records.CountSent()
	a.arrayLength(len(o.fetched.Acquired))
	for _, r := range o.fetched.Acquired {
		a.int64(int64(r.First))
		a.int64(int64(r.Last))
		a.int16(r.Deliveries)
		a.noTags()
	}
	a.noTags()
	return leader.Broker, nil
}
