package transaction

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/recording/recordingtest"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// This test makes the rules of a coordinator panic, and turns the recorded calls into a Go test of package cluster/txn.
// That Go test must panic with the same message.
func TestReplayOfRecordedCallsPanicsAgain(t *testing.T) {
	now := time.Date(2026, 3, 4, 5, 6, 7, 89, time.UTC)
	s, reason := failingCoordinator(now)
	if reason == nil {
		t.Fatal("the rules did not panic")
	}
	failure := recording.Failure{Actor: "transactions/7", Broker: 1, At: now, Reason: fmt.Sprint(reason)}
	failure.Rules, failure.Calls = s.rules.calls.Statements()
	recordingtest.FailsAgain(t, "../..", &failure)
}

// failingCoordinator returns a coordinator that has panicked, and the reason. The coordinator first gets so many calls that
// the recording drops the oldest ones. In their place, the recording has a copy of the coordinator's state. The last call
// causes the panic: it is a request that no client can send.
func failingCoordinator(now time.Time) (s *shard, reason any) {
	defer func() { reason = recover() }()
	topic := wire.Topic{Name: "t", ID: wire.TopicID{5}, Partitions: 1}
	view := &recording.View{Topics: []wire.Topic{topic}, Partitions: []recording.Partition{{Topic: topic.ID, State: wire.Partition{Leader: 2}}}}
	s = &shard{rules: recordRules(recording.NewBudget(time.Now), txn.New(txn.DefaultConfig(), 3), now)}
	emitted, producer := uint64(0), wire.ProducerIdentity{}
	// commit reports the records of an event as committed, and remembers the producer that a reply names.
	commit := func(e txn.Effects) txn.Effects {
		for _, a := range e.Answers {
			if reply, ok := a.Reply.(*wire.TransactionProducer); ok {
				producer = reply.Next
			}
		}
		if len(e.Records) > 0 {
			emitted++
		}
		return s.rules.Committed(emitted, view, now)
	}
	for i := range 100 {
		now = now.Add(time.Second)
		id := fmt.Sprint("tx", i%5)
		begun := s.rules.Handle(&wire.InitProducerID{TransactionalID: &id, TimeoutMillis: 1000, Producer: wire.NoProducer, Epoch: -1}, 1, view, now)
		commit(begun)
		for range begun.ProducerIDs {
			commit(s.rules.Allocated(wire.ProducerID(i), nil, view, now))
		}
		commit(s.rules.Handle(&wire.AddPartitions{
			ID: wire.TransactionalID(id), Identity: producer, Partitions: []wire.TopicNamePartition{{Topic: "t"}}, Version: wire.TransactionV2,
		}, 2, view, now))
		end := &wire.EndTransaction{ID: wire.TransactionalID(id), Identity: producer, Commit: true, Version: wire.TransactionV2}
		cut := math.MaxUint64 - uint64(i)
		s.rules.Halt(cut, 5, view, now)
		s.rules.Handle(end, 3, view, now)
		for _, send := range commit(s.rules.Release(cut, 6, view, now)).Sends {
			commit(s.rules.Written(send.Number, &wire.WrittenMarkers{Markers: []wire.WrittenMarker{{Errs: []error{nil}}}}, nil, view, now))
		}
		s.rules.Tick(view, now)
	}
	s.rules.Handle((*wire.EndTransaction)(nil), 4, view, now)
	return s, nil
}
