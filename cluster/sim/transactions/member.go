package transactions

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// member consumes the input topic in a group of the consumer protocol (KIP-848). Its producer commits the
// offsets in the same transactions as the output. Programs that only write have a nil member, whose methods reconcile,
// identify and ended do nothing.
type member struct {
	p           *producer
	id          wire.MemberID
	epoch       int32
	incarnation int  // increases each time that the group removes the member
	asks        bool // a heartbeat has no answer yet
	target      []int32
	owned       []*share // sorted by partition
}

// share is a partition that a member owns.
type share struct {
	partition int32
	known     bool        // whether the group has returned the position
	position  wire.Offset // next offset to process
}

func newMember(p *producer) *member {
	m := &member{p: p}
	m.join()
	m.heartbeat()
	return m
}

// join makes the next heartbeat join the group with a new id. With the old id, a new group with the same
// name could accept a late commit of the removed member, because the epochs of a new group begin at 1 again.
func (m *member) join() {
	m.incarnation++
	m.id = wire.MemberID(fmt.Sprintf("%s member %d", m.p.name, m.incarnation))
	m.epoch, m.owned, m.target = wire.MemberJoins, nil, nil
}

// heartbeat reports to the group which partitions the member owns, and receives those that it should own.
func (m *member) heartbeat() {
	p, w := m.p, m.p.w
	topic, _ := w.image.Topic(inputTopic)
	q := &wire.ConsumerHeartbeat{
		Group: processors, Member: m.id, MemberEpoch: m.epoch, ClientID: p.name, ClientHost: "/10.0.0.1", RebalanceTimeout: 4 * time.Second,
		Subscribed: true, Topics: []string{inputTopic}, OwnedTold: true,
	}
	if len(m.owned) > 0 {
		q.Owned = []wire.AssignedTopic{{Topic: topic.ID}}
		for _, s := range m.owned {
			q.Owned[0].Partitions = append(q.Owned[0].Partitions, s.partition)
		}
	}
	m.asks = true
	p.askGroup(q, func() bool { return true }, func(reply wire.GroupReply, err error) {
		m.asks = false
		if err != nil { // the group has removed the member
			w.stats.Removed++
			m.join()
		} else {
			r := reply.(*wire.ConsumerHeartbeatReply)
			m.epoch = r.MemberEpoch
			if r.Assigned {
				m.target = nil
				for _, a := range r.Assignment {
					m.target = append(m.target, a.Partitions...)
				}
			}
			m.reconcile()
		}
		w.At(w.Between(w.profile.Session/8, w.profile.Session/4), p.process, m.heartbeat)
	})
}

// reconcile takes and releases partitions, unless a transaction is in progress. While a heartbeat has no reply, reconcile takes no
// partitions: the heartbeat does not list them as owned, so the group could assign them to other members.
func (m *member) reconcile() {
	if m == nil || m.p.present != nil {
		return
	}
	m.owned = slices.DeleteFunc(m.owned, func(s *share) bool { return !slices.Contains(m.target, s.partition) })
	for _, partition := range m.target {
		if !m.asks && !slices.ContainsFunc(m.owned, func(s *share) bool { return s.partition == partition }) {
			m.p.w.stats.Assigned++
			s := &share{partition: partition}
			m.owned = append(m.owned, s)
			m.fetch(s)
		}
	}
	slices.SortFunc(m.owned, func(a, b *share) int { return int(a.partition - b.partition) })
}

// fetch gets the position in a partition. If the previous owner of the partition has an open transaction, fetch repeats
// the request until this transaction has ended.
func (m *member) fetch(s *share) {
	w := m.p.w
	s.known = false
	q := &wire.FetchOffsets{
		Group: processors, Member: m.id, MemberEpoch: m.epoch, Stable: true,
		Topics: []wire.NamedPartitions{{Topic: inputTopic, Partitions: []int32{s.partition}}},
	}
	owns := func() bool { return slices.Contains(m.owned, s) }
	m.p.askGroup(q, owns, func(reply wire.GroupReply, err error) {
		if err == nil {
			found := reply.(*wire.FetchedOffsets).Offsets[0]
			if err = found.Err; err == nil {
				s.known, s.position = true, max(found.Offset, 0)
				return
			}
			w.stats.Unstable++
		}
		w.At(w.Between(20*time.Millisecond, 100*time.Millisecond), m.p.process, func() {
			if owns() {
				m.fetch(s)
			}
		})
	})
}

func (m *member) hasInput() bool {
	return slices.ContainsFunc(m.owned, func(s *share) bool { return s.known })
}

// plan chooses at random which input a transaction processes.
func (m *member) plan(t *transaction) {
	w := m.p.w
	topic, _ := w.image.Topic(inputTopic)
	t.incarnation = m.incarnation
	t.offsets = &wire.CommitOffsets{Group: processors, Member: m.id, Generation: wire.GenerationID(m.epoch), Modern: true}
	for _, s := range m.owned {
		if !s.known || len(t.sent) > 0 && w.Chance(50) {
			continue
		}
		from := s.position
		for range 1 + w.Random.IntN(3) {
			count := 1 + int32(w.Random.IntN(3))
			t.add(w.someOutput(outputTopic), count, &input{s.partition, from, from + wire.Offset(count)})
			from += wire.Offset(count)
		}
		t.offsets.Offsets = append(t.offsets.Offsets, wire.OffsetCommit{
			Topic: inputTopic, TopicID: topic.ID, Partition: s.partition, Offset: from, LeaderEpoch: wire.NoEpoch,
		})
	}
}

// identify sets the member epoch of a commit to the present epoch, which the group may have raised since the transaction
// began. This is correct, because the member releases no partitions during a transaction. If the group has removed the member
// meanwhile, the commit keeps the id and the epoch of the removed member, and the group refuses it.
func (m *member) identify(t *transaction, q *wire.CommitOffsets) {
	if m != nil && m.incarnation == t.incarnation {
		q.Generation = wire.GenerationID(m.epoch)
	}
}

// ended advances the positions after a committed transaction. After an aborted transaction, it fetches the last
// committed positions.
func (m *member) ended(t *transaction, commit bool) {
	if m == nil || m.incarnation != t.incarnation {
		return
	}
	for _, s := range m.owned {
		for _, o := range t.offsets.Offsets {
			if o.Partition != s.partition {
				continue
			}
			if commit {
				s.position = o.Offset
			} else {
				m.fetch(s)
			}
		}
	}
}
