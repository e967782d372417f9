package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

var acknowledgementsShape = list(
	bytesOf(8+8),       // first and last offset
	listOf(bytesOf(1)), // types
)

var shareAcknowledgeShape = shape{
	flexible: 0,
	fields: []field{
		nullableStr(),
		nullableStr(),      // member
		bytesOf(4),         // session epoch
		bytesOf(1).from(2), // whether locks are renewed
		list(bytesOf(16), list(bytesOf(4), acknowledgementsShape)),
	},
}

// shareRenews is the first version in which members can renew their locks (KIP-1222).
const shareRenews = 2

// shareOutcome has the results of a request for one partition: of its acknowledgements, and of its fetch.
type shareOutcome struct {
	tp       wire.TopicPartition
	wait     func(context.Context) error // waits for the outcome of the acknowledgements; nil if there were none
	refused  error                       // outcome of the acknowledgements
	fetched  wire.ShareFetched
	isResult bool // the answer must have the partition
}

// shareRequest is a ShareFetch or ShareAcknowledge.
type shareRequest struct {
	conn     *conn
	member   shareMember
	epoch    int32
	renews   bool
	outcomes []*shareOutcome
	index    map[wire.TopicPartition]*shareOutcome
}

// checkShares returns an error if the cluster's metadata version is too low for share groups.
func (c *conn) checkShares() error {
	if c.server.backend.View().ShareVersion() == 0 {
		return wire.ErrSharesNeedUpgrade
	}
	return nil
}

// checkShareRequest makes the checks that ShareFetch and ShareAcknowledge have in common.
func (c *conn) checkShareRequest(group, member *string, epoch int32, renews bool) (*shareRequest, error) {
	r := &shareRequest{conn: c, epoch: epoch, renews: renews, index: make(map[wire.TopicPartition]*shareOutcome)}
	if err := c.checkShares(); err != nil {
		return r, err
	}
	if group == nil || *group == "" {
		return r, wire.Errorf(wire.InvalidRequest, "Invalid group id in the request.")
	}
	r.member.group = wire.GroupID(*group)
	if err := c.client().CheckGroup(r.member.group); err != nil {
		return r, err
	}
	if member == nil || *member == "" {
		return r, wire.Errorf(wire.InvalidRequest, "Invalid member id in the request.")
	}
	r.member.member = wire.MemberID(*member)
	return r, nil
}

func (r *shareRequest) outcome(tp wire.TopicPartition) *shareOutcome {
	o := r.index[tp]
	if o == nil {
		o = &shareOutcome{tp: tp}
		r.index[tp] = o
		r.outcomes = append(r.outcomes, o)
	}
	return o
}

// acknowledge sends the acknowledgements for a partition to its leader. If fetches is true, the caller then fetches from this
// partition.
func (r *shareRequest) acknowledge(tp wire.TopicPartition, list []wire.AcknowledgedRecords, fetches bool) {
	o := r.outcome(tp)
	o.isResult = true
	if _, err := r.conn.client().TopicByID(tp.Topic); err != nil {
		o.refused = err
		return
	}
	for i := range list {
		if !r.renews && slices.Contains(list[i].Types, wire.AcknowledgeRenew) {
			o.refused = wire.Errorf(wire.InvalidRequest, "the request renews locks, but its field IsRenewAck is false")
			return
		}
	}
	o.wait = r.conn.server.backend.ShareAcknowledge(&wire.ShareAcknowledge{
		ShareKey: r.key(tp), Member: r.member.member, List: list, Fetches: fetches, Release: r.epoch == shareSessionCloses,
	})
}

func (r *shareRequest) key(tp wire.TopicPartition) wire.ShareKey {
	return wire.ShareKey{Group: r.member.group, TopicPartition: tp}
}

// release releases the records that the member has acquired and not acknowledged. It is called when the member's session ends.
func (r *shareRequest) release(parts []wire.TopicPartition) {
	for _, tp := range parts {
		if r.index[tp] == nil {
			r.conn.server.backend.ShareAcknowledge(&wire.ShareAcknowledge{ShareKey: r.key(tp), Member: r.member.member, Release: true})
		}
	}
}

// settle waits for the outcomes of all acknowledgements.
func (r *shareRequest) settle() {
	ctx, cancel := r.conn.context(groupMillis)
	defer cancel()
	for _, o := range r.outcomes {
		if o.wait != nil {
			o.refused = o.wait(ctx)
		}
	}
}

// lockMillis returns how long the members of the group may process a record.
func (r *shareRequest) lockMillis() int32 {
	return int32(r.conn.server.backend.ShareLockDuration(r.member.group) / time.Millisecond)
}

func (c *conn) shareAcknowledge(q *kmsg.ShareAcknowledgeRequest) kmsg.Response {
	a := kmsg.NewPtrShareAcknowledgeResponse()
	r, err := c.checkShareRequest(q.GroupID, q.MemberID, q.ShareSessionEpoch, q.Version >= shareRenews && q.IsRenewAck)
	var parts []wire.TopicPartition
	switch {
	case err != nil:
	case r.epoch == shareSessionOpens:
		err = wire.InvalidShareSessionEpoch // only a ShareFetch opens a session
	default:
		parts, err = c.server.shares.next(r.member, c, r.epoch, nil, nil)
	}
	if a.ErrorCode, a.ErrorMessage = c.codeAndMessage(err); err != nil {
		return a
	}
	for i := range q.Topics {
		for j := range q.Topics[i].Partitions {
			p := &q.Topics[i].Partitions[j]
			var list []wire.AcknowledgedRecords
			for _, b := range p.AcknowledgementBatches {
				list = append(list, acknowledged(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes))
			}
			r.acknowledge(wire.TopicPartition{Topic: q.Topics[i].TopicID, Partition: p.Partition}, list, false)
		}
	}
	if r.epoch == shareSessionCloses {
		r.release(parts)
	}
	r.settle()
	a.AcquisitionLockTimeoutMillis = r.lockMillis()
	var hinted []wire.BrokerID
	for _, o := range r.outcomes {
		if n := len(a.Topics); n == 0 || a.Topics[n-1].TopicID != o.tp.Topic {
			t := kmsg.NewShareAcknowledgeResponseTopic()
			t.TopicID = o.tp.Topic
			a.Topics = append(a.Topics, t)
		}
		p := kmsg.NewShareAcknowledgeResponseTopicPartition()
		p.Partition = o.tp.Partition
		p.ErrorCode, p.ErrorMessage = c.codeAndMessage(o.refused)
		leader := c.shareLeader(o.tp, o.refused)
		p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = int32(leader.Broker), int32(leader.LeaderEpoch)
		hinted = append(hinted, leader.Broker)
		t := &a.Topics[len(a.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	for _, b := range c.shareLeaders(hinted) {
		e := kmsg.NewShareAcknowledgeResponseNodeEndpoint()
		e.NodeID, e.Host, e.Port, e.Rack = int32(b.ID), b.Host, b.Port, optional(b.Rack)
		a.NodeEndpoints = append(a.NodeEndpoints, e)
	}
	return a
}

func acknowledged(first, last int64, types []int8) wire.AcknowledgedRecords {
	a := wire.AcknowledgedRecords{First: wire.Offset(first), Last: wire.Offset(last), Types: make([]wire.AcknowledgeType, len(types))}
	for i, t := range types {
		a.Types[i] = wire.AcknowledgeType(t)
	}
	return a
}

// shareLeader returns the leader of a partition if err says that this broker does not lead it. Otherwise the result names no broker.
// A leader that is cut off must not name itself: a client would follow that for ever, and never ask for metadata.
func (c *conn) shareLeader(tp wire.TopicPartition, err error) wire.LeaderHint {
	if err != nil && namesLeader(wire.Code(err)) {
		if state, known := c.server.backend.View().Partition(tp.Topic, tp.Partition); known && state.Leader != c.server.backend.Self() {
			return wire.LeaderHint{Broker: state.Leader, LeaderEpoch: state.LeaderEpoch}
		}
	}
	return wire.LeaderHint{Broker: wire.NoBroker, LeaderEpoch: wire.NoEpoch}
}

// shareLeaders returns the addresses of the leaders that an answer names.
func (c *conn) shareLeaders(hinted []wire.BrokerID) []wire.Broker {
	hinted = slices.DeleteFunc(hinted, func(id wire.BrokerID) bool { return id == wire.NoBroker })
	if len(hinted) == 0 {
		return nil
	}
	return c.leaders(hinted)
}
