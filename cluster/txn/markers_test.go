package txn

import (
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestMarkersForOneBrokerShareAMessage(t *testing.T) {
	h := newHarness(t)
	h.view.leaders[wire.TopicNamePartition{Topic: "b", Partition: 1}] = 2
	first, second := h.producer("first", wire.TransactionV2), h.producer("second", wire.TransactionV2)
	for _, p := range []*producer{first, second} {
		p.mustAdd(partitionsOf("a", 0, 1)...)
		p.mustAdd(partitionsOf("b", 1)...)
	}
	h.silent, h.holds = true, true
	first.askEnd(true)
	second.askEnd(false)
	h.commit()
	if len(h.sends) != 2 || h.sends[0].To != 1 || h.sends[1].To != 2 {
		t.Fatalf("messages with markers = %+v, want one for each of 2 brokers", h.sends)
	}
	for _, s := range h.sends {
		if len(s.Markers.Markers) != 2 {
			t.Errorf("markers for broker %d = %+v, want one for each transaction", s.To, s.Markers.Markers)
		}
		for _, m := range s.Markers.Markers {
			if m.CoordinatorEpoch != int32(h.epoch) || m.Version != wire.TransactionV2 {
				t.Errorf("marker = %+v, want coordinator epoch %d and version 2", m, h.epoch)
			}
		}
	}
}

func TestMarkersAreRepeatedUntilEachPartitionHasOne(t *testing.T) {
	for _, refusal := range []error{
		wire.NotLeaderOrFollower, wire.NotEnoughReplicas, wire.RequestTimedOut, wire.KafkaStorageError, wire.UnknownTopicOrPartition,
		wire.TransactionCoordinatorFenced, wire.NotCoordinator, wire.CoordinatorLoadInProgress, wire.UnknownServerError,
	} {
		h := newHarness(t)
		p := h.producer("tx", wire.TransactionV2)
		p.mustAdd(partitionsOf("a", 0, 1)...)
		h.refuses = refusal
		p.mustEnd(true)
		h.pass(time.Hour)
		p.expectState(prepareCommit)
		h.refuses = nil
		h.pass(maxMarkerPause)
		h.expectMarkers("[{a 0} {a 1}] 1001/1 commit=true")
		p.expectState(completeCommit)
	}
}

func TestLostMessageWithMarkersIsRepeated(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	h.silent = true
	p.mustEnd(true)
	lost := h.sends[0]
	h.sends = nil
	h.apply(h.c.Written(lost.Number, nil, wire.RequestTimedOut, h.view, h.now))
	h.pass(firstMarkerPause)
	if len(h.sends) != 1 {
		t.Fatalf("messages with markers after the first message was lost = %d, want 1", len(h.sends))
	}
	h.apply(h.c.Written(lost.Number, nil, nil, h.view, h.now)) // the second outcome of a message is ignored
	p.expectState(prepareCommit)
	h.apply(h.c.Written(h.sends[0].Number, &wire.WrittenMarkers{}, nil, h.view, h.now)) // an answer without results
	p.expectState(prepareCommit)
}

func TestTransactionIsCompleteOnlyAfterPartitionWithoutLeaderHasMarker(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0, 1)...)
	h.view.leaders[wire.TopicNamePartition{Topic: "a", Partition: 1}] = wire.NoBroker
	p.mustEnd(true)
	h.pass(time.Hour)
	p.expectState(prepareCommit)
	h.view.leaders[wire.TopicNamePartition{Topic: "a", Partition: 1}] = 3
	h.pass(maxMarkerPause)
	p.expectState(completeCommit)
	h.expectMarkers("[{a 0}] 1001/1 commit=true", "[{a 1}] 1001/1 commit=true")
}

func TestDeletedTopicNeedsNoMarker(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	p.mustAdd(partitionsOf("b", 0)...)
	h.refuses = wire.NotLeaderOrFollower
	p.mustEnd(true)
	delete(h.view.topics, "a")
	delete(h.view.topics, "b")
	h.pass(maxMarkerPause)
	p.expectState(completeCommit)
}

// A new coordinator may have an older metadata image than the previous coordinator had. So its image may lack a topic that
// exists.
func TestNextCoordinatorWithOlderImageSendsMarkers(t *testing.T) {
	for _, decided := range []bool{true, false} {
		h := newHarness(t)
		p := h.producer("tx", wire.TransactionV2)
		p.mustAdd(partitionsOf("a", 0)...)
		p.mustAdd(partitionsOf("b", 7)...)
		h.silent = true
		if decided {
			p.mustEnd(true)
		}
		a, b := h.view.topics["a"], h.view.topics["b"]
		delete(h.view.topics, "a")
		h.view.topics["b"] = wire.Topic{Name: b.Name, ID: b.ID, Partitions: 7}
		h.load()
		h.silent = false
		if !decided {
			p.mustEnd(true)
		}
		h.pass(maxMarkerPause)
		p.expectState(prepareCommit)
		h.expectMarkers()
		h.view.topics["a"], h.view.topics["b"] = a, b
		h.pass(maxMarkerPause)
		h.expectMarkers("[{a 0} {b 7}] 1001/1 commit=true")
		p.expectState(completeCommit)
	}
}

func TestNextCoordinatorCompletesTransactionOfDeletedTopic(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	h.silent = true
	p.mustEnd(true)
	delete(h.view.topics, "a")
	h.load()
	p.expectState(prepareCommit)
	h.pass(maxImageDelay + maxMarkerPause)
	p.expectState(completeCommit)

	p.mustAdd(partitionsOf("b", 0)...)
	p.mustEnd(true)
	p.expectState(prepareCommit)
	delete(h.view.topics, "b")
	h.write(wire.UnknownTopicOrPartition)
	h.pass(maxMarkerPause)
	p.expectState(completeCommit)
}

// If a partition has a later transaction of the producer, the partition refuses a marker with an old epoch. The old transaction has
// ended in this partition, so Troupe's coordinator completes the old transaction without this marker. Kafka: the coordinator stops
// sending the marker, and never completes the transaction.
func TestPartitionWithHigherProducerEpochNeedsNoMarker(t *testing.T) {
	h := newHarness(t)
	p := h.producer("tx", wire.TransactionV2)
	p.mustAdd(partitionsOf("a", 0)...)
	h.refuses = wire.InvalidProducerEpoch
	p.mustEnd(true)
	p.expectState(completeCommit)
}

func TestNextCoordinatorCompletesDecidedTransactions(t *testing.T) {
	for _, commit := range []bool{true, false} {
		for written := range 3 {
			h := newHarness(t)
			p := h.producer("tx", wire.TransactionV2)
			p.mustAdd(partitionsOf("a", 0)...)
			h.view.leaders[wire.TopicNamePartition{Topic: "b", Partition: 0}] = 2
			p.mustAdd(partitionsOf("b", 0)...)
			h.silent = true
			p.mustEnd(commit)
			for i := range written { // some partitions have their marker already
				s := h.sends[i]
				h.apply(h.c.Written(s.Number, &wire.WrittenMarkers{Markers: []wire.WrittenMarker{{Errs: make([]error, 1)}}}, nil, h.view, h.now))
			}
			if written == 2 { // the log has lost the record that completes the transaction
				h.log = h.log[:len(h.log)-1]
			}
			h.load()
			if len(h.sends) != 2 {
				t.Fatalf("messages of the next coordinator = %d, want 2", len(h.sends))
			}
			for _, s := range h.sends {
				if m := s.Markers.Markers[0]; m.CoordinatorEpoch != int32(h.epoch) || m.Commit != commit || m.Identity.Epoch != 1 {
					t.Errorf("marker of the next coordinator = %+v, want coordinator epoch %d, commit %t and producer epoch 1",
						m, h.epoch, commit)
				}
			}
			h.write(nil)
			next := p.askAdd(partitionsOf("a", 0)...)
			h.expect(next, nil)
		}
	}
}
