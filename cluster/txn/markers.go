package txn

import (
	"errors"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// marking is the progress of the markers of a decided transaction. It is not persisted: the next coordinator
// sends all markers again. If a partition has the marker already, the second copy changes nothing for consumers.
type marking struct {
	missing  int                       // number of partitions that are not known to have the marker
	due      []wire.TopicNamePartition // partitions to which the marker must be sent
	at       time.Time                 // when Tick sends the marker again; zero if no repetition is scheduled
	failures int                       // number of times that the marker had to be repeated
}

// sent is a message with markers that has no outcome yet.
type sent struct {
	to         wire.BrokerID
	markers    []wire.TransactionMarker
	of         []*transaction // the transaction of each marker
	partitions int
}

// Pauses before a marker is sent again. Each pause is twice as long as the one before.
const (
	firstMarkerPause = 20 * time.Millisecond
	maxMarkerPause   = 2 * time.Second
)

// maxSentPartitions limits the partitions of a message.
const maxSentPartitions = 2_000

// maxImageDelay is the longest time until a new coordinator has the metadata image that the previous coordinator had.
const maxImageDelay = 10 * time.Second

// sendMarkers sends the markers of the transactions in t.ready to the leaders of their partitions. Markers for the same
// broker share a message, up to maxSentPartitions partitions.
func (c *Coordinator) sendMarkers(t *turn) {
	if len(t.ready) == 0 {
		return
	}
	var messages []*sent
	last := make(map[wire.BrokerID]*sent)
	for _, x := range t.ready {
		due := x.marking.due
		x.marking.due, x.marking.at = nil, time.Time{}
		for _, p := range due {
			leader, deleted := c.leaderOf(t, x, p)
			if deleted {
				x.marking.missing--
				continue
			}
			if leader == wire.NoBroker {
				c.repeatMarker(t, x, p)
				continue
			}
			m := last[leader]
			if m == nil || m.partitions == maxSentPartitions {
				m = &sent{to: leader}
				last[leader], messages = m, append(messages, m)
			}
			m.add(x, p, c.epoch)
		}
		c.completeIfMarked(t, x)
	}
	for _, m := range messages {
		c.lastSend++
		c.sends[c.lastSend] = m
		t.Sends = append(t.Sends, Send{Number: c.lastSend, To: m.to, Markers: wire.WriteMarkers{Markers: m.markers}})
	}
}

// add adds the marker of a transaction for one partition. If the last marker in the message is of the same transaction,
// add only appends the partition to that marker.
func (m *sent) add(x *transaction, p wire.TopicNamePartition, epoch wire.LeaderEpoch) {
	m.partitions++
	if n := len(m.of); n > 0 && m.of[n-1] == x {
		m.markers[n-1].Partitions = append(m.markers[n-1].Partitions, p)
		return
	}
	m.of = append(m.of, x)
	m.markers = append(m.markers, wire.TransactionMarker{
		Identity: x.identity, CoordinatorEpoch: int32(epoch), Commit: x.state.committed(), Version: x.version,
		Partitions: []wire.TopicNamePartition{p},
	})
}

// leaderOf returns the leader of a partition, and whether the partition was deleted. It returns NoBroker if the leader is
// unknown.
//
// A partition that is missing in the metadata image was deleted, with one exception. If a previous coordinator has
// begun the transaction, the partition may be too new for this coordinator's image. If that partition got no marker, its
// consumers would wait forever. So leaderOf reports such a partition as deleted only when maxImageDelay has passed since
// this coordinator was loaded.
func (c *Coordinator) leaderOf(t *turn, x *transaction, p wire.TopicNamePartition) (leader wire.BrokerID, deleted bool) {
	if topic, exists := t.view.Topic(p.Topic); exists {
		if partition, exists := t.view.Partition(topic.ID, p.Partition); exists {
			return partition.Leader, false
		}
	}
	return wire.NoBroker, !x.inherited || t.now.Sub(c.loaded) >= maxImageDelay
}

// repeatMarker schedules another attempt to write a marker that could not be written.
func (c *Coordinator) repeatMarker(t *turn, x *transaction, p wire.TopicNamePartition) {
	m := x.marking
	m.due = append(m.due, p)
	if m.at.IsZero() {
		m.at = t.now.Add(min(firstMarkerPause<<min(m.failures, 16), maxMarkerPause))
		m.failures++
	}
	t.Repeated++
	c.watch(x)
}

// Written handles the outcome of a message with markers, which the actor has sent for the effect Send. If err is not
// nil, the outcome of all these markers is unknown.
func (c *Coordinator) Written(number uint64, reply *wire.WrittenMarkers, err error, view wire.View, now time.Time) Effects {
	t := &turn{view: view, now: now}
	message := c.sends[number]
	delete(c.sends, number)
	if message == nil {
		return c.end(t)
	}
	for i, marker := range message.markers {
		x := message.of[i]
		for j, p := range marker.Partitions {
			switch outcome := outcomeOf(reply, err, i, j); {
			case outcome == nil:
				x.marking.missing--
			case errors.Is(outcome, wire.InvalidProducerEpoch):
				// The partition has a batch or marker of a later producer epoch, so this transaction has ended there.
				x.marking.missing--
			default:
				c.repeatMarker(t, x, p)
			}
		}
		c.completeIfMarked(t, x)
	}
	return c.end(t)
}

// outcomeOf returns the result of the i-th marker in its j-th partition.
func outcomeOf(reply *wire.WrittenMarkers, err error, i, j int) error {
	if err != nil {
		return err
	}
	return reply.Result(i, j)
}

func (c *Coordinator) completeIfMarked(t *turn, x *transaction) {
	if x.marking.missing == 0 {
		c.complete(t, x)
		c.resume(t, x)
	}
}
