//go:build mutants

package transaction

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// sendEarly is the planted bug MarkerBeforeDecision: it sends the markers of a decision that is not in the log yet. It
// pauses between the markers of a commit, so that a fault can hit the coordinator while only some brokers have their marker.
func (s *shard) sendEarly(ctx actor.Context) {
	early := s.rules.Committed(s.emitted, s.runtime.Sys.Image.Load(), s.runtime.Sys.Now())
	for i, send := range early.Sends {
		s.perform(ctx, txn.Effects{Sends: []txn.Send{send}})
		if send.Markers.Markers[0].Commit && i+1 < len(early.Sends) {
			time.Sleep(300 * time.Millisecond)
		}
	}
	early.Sends = nil
	s.perform(ctx, early)
}

// sendLate sends markers a second time after a pause, like delayed messages of a former coordinator. A correct
// partition refuses them if the producer's next transaction has begun. With the bug MarkerEpochNotChecked, the
// partition accepts them.
func (t *Transactions) sendLate(to wire.BrokerID, q *wire.WriteMarkers) {
	if !planted.MarkerEpochNotChecked && !planted.MarkersRepeated {
		return
	}
	again := &wire.WriteMarkers{Markers: slices.Clone(q.Markers)}
	time.AfterFunc(time.Duration(rand.IntN(100))*time.Millisecond, func() {
		if peer, ok := t.Sys.Peer(to); ok {
			t.Sys.Forwards.AskNow(peer, wire.KindWriteMarkers, again, new(wire.WrittenMarkers), func(error) {})
		} else if to == t.Sys.Self {
			t.writeHere(again, func(*wire.WrittenMarkers) {})
		}
	})
}

// allWritten is the planted bug CompletedWithMissingMarkers: it returns the reply of a broker that has written all markers.
func allWritten(q *wire.WriteMarkers) *wire.WrittenMarkers {
	reply := new(wire.WrittenMarkers)
	for _, m := range q.Markers {
		reply.Markers = append(reply.Markers, wire.WrittenMarker{Errs: make([]error, len(m.Partitions))})
	}
	return reply
}
