package transaction

import (
	"context"
	"sync/atomic"

	"github.com/troupe-mq/troupe/wire"
)

// sendMarkers makes the leader of some partitions write markers into them. The leader can be another broker or this one.
// sendMarkers never blocks. It calls done once, on any goroutine.
func (t *Transactions) sendMarkers(to wire.BrokerID, q *wire.WriteMarkers, done func(*wire.WrittenMarkers, error)) {
	t.sendLate(to, q)
	if to == t.Sys.Self {
		t.writeHere(q, func(reply *wire.WrittenMarkers) { done(reply, nil) })
		return
	}
	peer, ok := t.Sys.Peer(to)
	if !ok {
		done(nil, wire.LeaderNotAvailable)
		return
	}
	reply := new(wire.WrittenMarkers)
	peer, kind, body := t.Sys.Forwards.Route(peer, wire.KindWriteMarkers, q)
	t.Sys.Forwards.AskNow(peer, kind, body, reply, func(err error) { done(reply, err) })
}

// writeHere writes markers into partitions that this broker leads. It calls done once, when all markers have an outcome.
func (t *Transactions) writeHere(q *wire.WriteMarkers, done func(*wire.WrittenMarkers)) {
	reply := &wire.WrittenMarkers{Markers: make([]wire.WrittenMarker, len(q.Markers))}
	var pending atomic.Int64
	pending.Store(1)
	settle := func() {
		if pending.Add(-1) == 0 {
			done(reply)
		}
	}
	image := t.Sys.Image.Load()
	for i := range q.Markers {
		m := &q.Markers[i]
		errs := make([]error, len(m.Partitions))
		reply.Markers[i].Errs = errs
		for j, p := range m.Partitions {
			pending.Add(1)
			written := func(err error) {
				errs[j] = err
				settle()
			}
			topic, exists := image.Topic(p.Topic)
			switch {
			case !exists:
				written(wire.UnknownTopicOrPartition)
			case p.Topic == wire.OffsetsTopic:
				t.WriteGroupMarker(p.Partition, m, written)
			default:
				t.WriteMarker(topic.ID, p.Partition, m, written)
			}
		}
	}
	settle()
}

// WriteMarkers writes markers into partitions that this broker leads.
func (t *Transactions) WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	return t.writeOn(ctx, t.Sys.Self, q)
}

// failedMarkers returns the same error for each partition of each marker.
func failedMarkers(q *wire.WriteMarkers, err error) wire.WrittenMarkers {
	reply := wire.WrittenMarkers{Markers: make([]wire.WrittenMarker, len(q.Markers))}
	for i, m := range q.Markers {
		reply.Markers[i].Errs = make([]error, len(m.Partitions))
		for j := range m.Partitions {
			reply.Markers[i].Errs[j] = err
		}
	}
	return reply
}
