package actors

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// forwardEnd handles the events of a broker's links, but only those that forwarded requests need.
type forwardEnd struct{ *Broker }

func (e forwardEnd) LinkUp(peer.Identity) {}
func (e forwardEnd) LinkDown(p peer.Identity, _ error) {
	e.sys.SendNamed("forward", &system.LinkDown{Broker: p.Broker, Incarnation: p.Incarnation})
}
func (e forwardEnd) Deliver(from peer.Identity, m wire.Envelope) { e.sys.Remotes.Deliver(from, m) }
func (e forwardEnd) LinkRoom(peer.Identity)                      {}
func (e forwardEnd) Refused(wire.BrokerID, wire.Incarnation)     {}

// withForwarding runs a test with the forwarder of broker 2; see withForwardingBroker.
func withForwarding(t *testing.T, f func(t *testing.T, n *memoryNetwork, leader *testBroker, other Forwarder, refresh func())) {
	t.Helper()
	withForwardingBroker(t, func(t *testing.T, n *memoryNetwork, leader *testBroker, other *Broker, refresh func()) {
		f(t, n, leader, other.Forwarder(), refresh)
	})
}

// withForwardingBroker runs a test with two brokers. Broker 1 is complete and leads all partitions. Broker 2 does nothing but forward requests to
// broker 1. The test must call refresh after each change of the metadata, to copy the metadata image to broker 2.
func withForwardingBroker(t *testing.T, f func(t *testing.T, n *memoryNetwork, leader *testBroker, other *Broker, refresh func())) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := newMemoryNetwork()
		leader := start(t, crashfs.New())
		links := n.join(1, leader.cfg.Incarnation)
		leader.sys.Remotes.Links = links
		links.Attach(forwardEnd{leader.Broker})

		links = n.join(2, 77)
		other := &Broker{cfg: Config{ID: 2, Incarnation: 77}, sys: system.New(system.Config{
			Self: 2, Incarnation: 77, Links: links, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		})}
		other.partitions = replica.NewPartitions(replica.PartitionsConfig{Sys: other.sys, Memory: new(wire.Memory)})
		if err := other.sys.Forwards.Start(); err != nil {
			t.Fatal(err)
		}
		links.Attach(forwardEnd{other})
		refresh := func() { other.sys.Image.Store(leader.sys.Image.Load().Local(2, nil)) }
		refresh()
		f(t, n, leader, other, refresh)
		other.sys.End()
		other.sys.Forwards.Close()
		leader.end()
		if err := other.sys.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		n.leave(1)
		n.leave(2)
		n.end(t)
	})
}

// produceTo sends a batch for a topic's first partition to a broker that forwards it to the leader.
func produceTo(f Forwarder, r *replies, slot int, topic wire.TopicID, batch []byte) {
	f.Produce(&wire.Produce{Topic: topic, Acks: wire.AcksAll, Batches: batch, Done: r, Slot: slot, Deadline: time.Now().Add(time.Minute)})
}

// fetchFrom returns a request for the first partition of each topic.
func fetchFrom(offset wire.Offset, wait time.Duration, topics ...wire.TopicID) *wire.FetchRequest {
	req := &wire.FetchRequest{MaxWait: wait, MinBytes: 1, MaxBytes: 1 << 20}
	for _, id := range topics {
		req.Partitions = append(req.Partitions, wire.Fetch{
			Topic: id, FetchOffset: offset, MaxBytes: 1 << 20, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch,
		})
	}
	return req
}

func TestForwardedRequestsReachTheLeader(t *testing.T) {
	withForwarding(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		var r replies
		for slot := range 3 {
			produceTo(other, &r, slot, topic, recordsOf(2, 9, wire.Sequence(2*slot)))
		}
		for slot := range 3 {
			if reply := r.one(t, slot); reply.Err != nil || reply.BaseOffset != wire.Offset(2*slot) {
				t.Errorf("reply to forwarded produce %d = %+v, want offset %d", slot, reply, 2*slot)
			}
		}
		fetched := other.FetchElsewhere(t.Context(), fetchFrom(2, 0, topic))[0]
		own := leader.Fetch(&fetchFrom(2, 0, topic).Partitions[0])
		if fetched.Err != nil || fetched.HighWatermark != 6 || fetched.Records.Length != own.Records.Length || own.Records.Length == 0 {
			t.Errorf("forwarded fetch = %+v, want the same as from the leader: %+v", fetched, own)
		}
		got, want := make([]byte, fetched.Records.Length), make([]byte, own.Records.Length)
		if err := errors.Join(fetched.Records.ReadInto(got), own.Records.ReadInto(want)); err != nil || string(got) != string(want) {
			t.Errorf("forwarded fetch and fetch from the leader have different records, or cannot be read: %v", err)
		}
		fetched.Records.Release()
		own.Records.Release()
		listed := other.ListOffsetsElsewhere(t.Context(), []wire.ListOffsets{
			{Topic: topic, Timestamp: wire.LatestTimestamp, CurrentEpoch: wire.NoEpoch},
			{Topic: topic, Partition: 7, Timestamp: wire.LatestTimestamp, CurrentEpoch: wire.NoEpoch},
		})
		if listed[0].Err != nil || listed[0].Offset != 6 || !errors.Is(listed[1].Err, wire.UnknownTopicOrPartition) {
			t.Errorf("forwarded ListOffsets = %+v, want offset 6, then UNKNOWN_TOPIC_OR_PARTITION", listed)
		}
		epoch := leader.epochOf(topic)
		ends := other.OffsetsForEpochsElsewhere(t.Context(), []wire.OffsetForEpoch{{Topic: topic, CurrentEpoch: wire.NoEpoch, LeaderEpoch: epoch}})
		if ends[0].Err != nil || ends[0].End != (wire.EpochEnd{LeaderEpoch: epoch, EndOffset: 6}) {
			t.Errorf("forwarded OffsetForLeaderEpoch for epoch %d = %+v, want end offset 6", epoch, ends[0])
		}
		if start, err := other.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 4}); err != nil || start != 4 {
			t.Errorf("log start offset after forwarded DeleteRecords below offset 4 = %d, %v, want 4", start, err)
		}
		if _, err := other.DeleteRecords(t.Context(), &wire.DeleteRecords{Topic: topic, Before: 40}); !errors.Is(err, wire.OffsetOutOfRange) {
			t.Errorf("forwarded DeleteRecords beyond the end = %v, want OFFSET_OUT_OF_RANGE", err)
		}
	})
}

func TestForwardedFetchWaitsForRecordsAtTheLeader(t *testing.T) {
	withForwarding(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		began := time.Now()
		if got := other.FetchElsewhere(t.Context(), fetchFrom(0, 3*time.Second, topic))[0]; got.Err != nil || got.Records.Length != 0 {
			t.Errorf("forwarded fetch from an empty partition = %+v, want no records", got)
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("forwarded fetch from an empty partition took %s, want the maximum wait of 3s", took)
		}
		answered := make(chan []wire.Fetched, 1)
		go func() { answered <- other.FetchElsewhere(t.Context(), fetchFrom(0, time.Hour, topic)) }()
		synctest.Wait()
		var r replies
		leader.produce(&r, 1, topic, wire.AcksAll, recordsOf(1, wire.NoProducer, 0))
		got := <-answered
		if got[0].Err != nil || got[0].HighWatermark != 1 || got[0].Records.Length == 0 {
			t.Errorf("forwarded fetch that waited for records = %+v, want records and high watermark 1", got[0])
		}
		got[0].Records.Release()
	})
}

func TestForwardedFetchReturnsAtOnceIfOnePartitionIsUnknown(t *testing.T) {
	withForwarding(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		// Broker 2 itself returns the error for the unknown partition. A fetch with an error does not wait, so this fetch
		// must not wait for records of the known partition.
		began := time.Now()
		got := other.FetchElsewhere(t.Context(), fetchFrom(0, time.Hour, topic, wire.TopicID{1}))
		if took := time.Since(began); took > time.Second {
			t.Errorf("forwarded fetch took %v, want at most 1s", took)
		}
		if got[0].Err != nil || !errors.Is(got[1].Err, wire.UnknownTopicOrPartition) {
			t.Errorf("forwarded fetch = %+v, want no error, then UNKNOWN_TOPIC_OR_PARTITION", got)
		}
	})
}

func TestForwardedRequestGetsOneErrorWhenTheLinkBreaks(t *testing.T) {
	withForwarding(t, func(t *testing.T, n *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		gate := leader.disk.Hold("/data")
		var r replies
		produceTo(other, &r, 1, topic, recordsOf(1, 9, 0))
		fetched := make(chan []wire.Fetched, 1)
		go func() { fetched <- other.FetchElsewhere(t.Context(), fetchFrom(0, time.Hour, topic)) }()
		r.none(t, 1)
		n.cut(1, 2)
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.RequestTimedOut) {
			t.Errorf("reply to a forwarded produce when the link broke = %+v, want REQUEST_TIMED_OUT", reply)
		}
		if got := <-fetched; !errors.Is(got[0].Err, wire.RequestTimedOut) {
			t.Errorf("forwarded fetch when the link broke = %+v, want REQUEST_TIMED_OUT", got[0])
		}
		produceTo(other, &r, 2, topic, recordsOf(1, 9, 0))
		if reply := r.one(t, 2); !errors.Is(reply.Err, wire.LeaderNotAvailable) {
			t.Errorf("reply to a produce without a link = %+v, want LEADER_NOT_AVAILABLE", reply)
		}
		gate.Release()
		n.heal(1, 2)
		produceTo(other, &r, 3, topic, recordsOf(1, 9, 0))
		if reply := r.one(t, 3); reply.Err != nil || reply.BaseOffset != 0 {
			t.Errorf("reply to the repeated batch = %+v, want the original offset 0", reply)
		}
		r.one(t, 1)
	})
}

func TestForwardedRequestTimesOutWithoutReply(t *testing.T) {
	withForwarding(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		leader.sys.Stop(leader.sys.Root.ActorSystem().NewLocalPID("forward")) // the actor that handles forwarded requests
		synctest.Wait()
		var r replies
		produceTo(other, &r, 1, topic, recordsOf(1, wire.NoProducer, 0))
		time.Sleep(time.Minute)
		r.none(t, 1)
		time.Sleep(10 * time.Second)
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.RequestTimedOut) {
			t.Errorf("reply to a forwarded produce after its deadline = %+v, want REQUEST_TIMED_OUT", reply)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := other.DeleteRecords(ctx, &wire.DeleteRecords{Topic: topic}); !errors.Is(err, wire.RequestTimedOut) {
			t.Errorf("forwarded DeleteRecords after 1s = %v, want REQUEST_TIMED_OUT", err)
		}
	})
}

func TestForwardedProduceToDeletedTopicFails(t *testing.T) {
	withForwarding(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other Forwarder, refresh func()) {
		topic := leader.topic("events", 1)
		refresh()
		leader.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "events"}})
		var r replies
		produceTo(other, &r, 1, topic, recordsOf(1, wire.NoProducer, 0))
		if reply := r.one(t, 1); !errors.Is(reply.Err, wire.UnknownTopicID) {
			t.Errorf("reply to a forwarded produce to a deleted topic = %+v, want UNKNOWN_TOPIC_ID", reply)
		}
	})
}

func TestMalformedForwardedRequestGetsAnError(t *testing.T) {
	withForwardingBroker(t, func(t *testing.T, _ *memoryNetwork, leader *testBroker, other *Broker, refresh func()) {
		to := system.Peer{Broker: 1, Incarnation: leader.cfg.Incarnation}
		leader.topic("events", 1)
		refresh()
		for _, kind := range []wire.Kind{wire.KindProduce, wire.KindFetch, wire.KindListOffsets, wire.KindOffsetForEpoch, wire.KindDeleteRecords, wire.KindMetadata, 200} {
			answered := make(chan error, 2)
			other.sys.Forwards.Ask(to, kind, &wire.Empty{}, nil, nil, time.Second, func(a *wire.Forwarded, err error) {
				if err == nil {
					var produced wire.ProduceReply
					switch a.Answer { //nolint:exhaustive // the other answers mean success
					case wire.KindProduce:
						err = errors.Join(wire.Parse(a.Body, &produced), produced.Err)
					case wire.KindFailed:
						err = system.ReadAnswer(a, kind, nil)
					}
					a.Buffer.Release()
				}
				answered <- err
			})
			synctest.Wait()
			select {
			case err := <-answered:
				if err == nil {
					t.Errorf("malformed %s request succeeded, want an error", kind)
				}
			default:
				t.Errorf("malformed %s request got no reply, want an error", kind)
			}
		}
	})
}
