package kafka

import (
	"context"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// narrow configures little memory for large requests.
func narrow(cfg *Config) { cfg.Memory = wire.NewMemory(4 << 20) }

// withWideFetchers runs a test in virtual time, with a topic of 3000 partitions and a server with little memory.
func withWideFetchers(t *testing.T, version int16, clients int, f func(t *testing.T, s *Server, clients []*fetcher)) {
	synctest.Test(t, func(t *testing.T) {
		backend := newFakeBackend()
		topic := backend.create("wide", 3000)
		cfg := DefaultConfig()
		narrow(&cfg)
		s := New(cfg, backend, quiet, NewMetrics(nil), time.Now)
		var list []*fetcher
		for range clients {
			near, far := net.Pipe()
			go s.ServeConn(addressed{far}, plainClient, nil)
			f := &fetcher{rawClient: &rawClient{t: t, net: near}, version: version, topic: topic, epoch: sessionFinal}
			f.ask(kmsg.NewPtrApiVersionsRequest())
			list = append(list, f)
		}
		f(t, s, list)
		for _, c := range list {
			_ = c.net.Close()
		}
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if used := s.memory.Wide.Used(); used != 0 {
			t.Errorf("reserved memory after Shutdown = %d bytes, want 0", used)
		}
	})
}

// park sends a fetch of all partitions, which have no records yet. So the server answers it only after the given wait.
func (f *fetcher) park(wait time.Duration) {
	f.wait = int32(wait.Milliseconds())
	f.write(frameOf(f.request(f.all()), 99))
	synctest.Wait()
}

func TestLargeFetchWithoutMemoryIsThrottled(t *testing.T) {
	for _, version := range []int16{4, 13} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			withWideFetchers(t, version, 3, func(t *testing.T, _ *Server, clients []*fetcher) {
				patient, wide, small := clients[0], clients[1], clients[2]
				patient.park(time.Minute)
				asked := time.Now()
				a := wide.fetch(wide.all())
				if len(a.Topics) != 0 || version >= fetchHasSessions && a.ErrorCode != int16(wire.ThrottlingQuotaExceeded) {
					t.Errorf("second large fetch: error %d and %d topics, want throttling", a.ErrorCode, len(a.Topics))
				}
				if took := time.Since(asked); took != refusalPause {
					t.Errorf("second large fetch answered after %s, want %s", took, refusalPause)
				}
				asked = time.Now()
				if a := small.fetch(small.all()[:100]); a.ErrorCode != 0 || len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 100 || time.Since(asked) > 0 {
					t.Errorf("small fetch after %s = %+v, want an answer at once", time.Since(asked), a)
				}
				if _, _, err := patient.read(); err != nil {
					t.Error(err)
				}
				synctest.Wait()
				if a := wide.fetch(wide.all()); a.ErrorCode != 0 || len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 3000 {
					t.Errorf("large fetch after the first one has ended: error %d, want none", a.ErrorCode)
				}
			})
		})
	}
}

func TestConnectionKeepsReservedMemoryBetweenFetches(t *testing.T) {
	withWideFetchers(t, 13, 1, func(t *testing.T, s *Server, clients []*fetcher) {
		f := clients[0]
		// A fetch of 100 partitions reserves no memory, but the connection keeps the memory that an earlier fetch has
		// reserved. After a fetch of more than partsKept partitions, the connection releases all reserved memory.
		for _, step := range []struct {
			partitions int
			kept       bool // the connection keeps reserved memory after the fetch
		}{{100, false}, {400, true}, {100, true}, {3000, false}, {100, false}} {
			f.fetch(f.all()[:step.partitions])
			synctest.Wait()
			if used := s.memory.Wide.Used(); used > 0 != step.kept {
				t.Errorf("reserved memory after a fetch of %d partitions = %d bytes, want more than 0: %t", step.partitions, used, step.kept)
			}
		}
	})
}

func TestFetchThatGrowsSessionReservesMemory(t *testing.T) {
	withWideFetchers(t, 13, 2, func(t *testing.T, _ *Server, clients []*fetcher) {
		patient, f := clients[0], clients[1]
		f.epoch = sessionInitial
		f.fetch(f.all()[:10])
		patient.park(time.Minute)
		if a := f.fetch(f.all()); a.ErrorCode != int16(wire.ThrottlingQuotaExceeded) {
			t.Errorf("fetch that adds 2990 partitions to the session: error %d, want throttling", a.ErrorCode)
		}
		if a := f.fetch(f.all()[:20]); a.ErrorCode != 0 { // the refused request has not changed the session
			t.Errorf("fetch that adds 10 partitions to the session: error %d, want none", a.ErrorCode)
		}
		if _, _, err := patient.read(); err != nil {
			t.Error(err)
		}
	})
}

// manyOffsets returns the coordinator of a group that has committed offsets for the given number of partitions. Each reply has up to ten
// offsets, with long metadata.
func manyOffsets(partitions int) func(context.Context, wire.GroupRequest) (wire.GroupReply, error) {
	return func(_ context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
		reply, after := &wire.FetchedOffsets{}, q.(*wire.FetchOffsets).After
		next := int32(0)
		if after.Topic != "" {
			next = after.Partition + 1
		}
		for ; int(next) < partitions && len(reply.Offsets) < 10; next++ {
			reply.Offsets = append(reply.Offsets, wire.FetchedOffset{
				Topic: "orders", Partition: next, Offset: wire.Offset(next), Metadata: string(make([]byte, 4096)),
			})
		}
		reply.More = int(next) < partitions
		return reply, nil
	}
}

func allOffsetsOf(groups int) *kmsg.OffsetFetchRequest {
	q := kmsg.NewPtrOffsetFetchRequest()
	for range groups {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = "billing"
		q.Groups = append(q.Groups, g)
	}
	return q
}

func TestOffsetFetchReturnsAllOffsetsOfLargeGroup(t *testing.T) {
	_, client, _ := coordinated(t, manyOffsets(95))
	a := askAt[*kmsg.OffsetFetchResponse](client, allOffsetsOf(1), 8)
	if len(a.Groups[0].Topics) != 1 || len(a.Groups[0].Topics[0].Partitions) != 95 {
		t.Fatalf("offsets of the large group: error %d, %d topics, want 95 partitions of one topic", a.Groups[0].ErrorCode, len(a.Groups[0].Topics))
	}
	for i, p := range a.Groups[0].Topics[0].Partitions {
		if p.Partition != int32(i) || p.Offset != int64(i) || len(*p.Metadata) != 4096 {
			t.Errorf("result %d = partition %d with offset %d and %d bytes of metadata, want %[1]d, %[1]d and 4096", i, p.Partition, p.Offset, len(*p.Metadata))
		}
	}
}

func TestOffsetFetchReturnsErrorForGroupsThatExceedMemory(t *testing.T) {
	backend := newFakeBackend()
	backend.groups.answer = manyOffsets(95)
	h := start(t, backend, narrow)
	client := h.dial(t)
	client.ask(kmsg.NewPtrApiVersionsRequest())
	a := askAt[*kmsg.OffsetFetchResponse](client, allOffsetsOf(20), 8)
	first, last := a.Groups[0], a.Groups[19]
	if first.ErrorCode != 0 || len(first.Topics) != 1 {
		t.Errorf("error for the first group = %d with %d topics, want none and 1 topic", first.ErrorCode, len(first.Topics))
	}
	if last.ErrorCode != int16(wire.CoordinatorNotAvailable) || len(last.Topics) != 0 {
		t.Errorf("error for the last group = %d with %d topics, want COORDINATOR_NOT_AVAILABLE without topics", last.ErrorCode, len(last.Topics))
	}
	client.ask(kmsg.NewPtrApiVersionsRequest())
	if taken := h.memory.Wide.Used(); taken != 0 {
		t.Errorf("reserved memory after the response = %d bytes, want 0", taken)
	}
}

func TestOffsetFetchWithoutMemoryForHugeGroupReturnsOffsetsOfSmallGroup(t *testing.T) {
	for name, others := range map[string]int64{"memory for a part of the huge group": 0, "no memory for large answers": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			huge, small := manyOffsets(1000), manyOffsets(5)
			backend := newFakeBackend()
			backend.groups.answer = func(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
				if q.Of() == "small" {
					return small(ctx, q)
				}
				return huge(ctx, q)
			}
			h := start(t, backend, narrow)
			client := h.dial(t)
			client.ask(kmsg.NewPtrApiVersionsRequest())
			held := h.memory.Wide.Hold(others)
			defer held.Give()
			q := allOffsetsOf(2)
			q.Groups[1].Group = "small"
			a := askAt[*kmsg.OffsetFetchResponse](client, q, 8)
			wantCode(t, "the huge group", a.Groups[0].ErrorCode, wire.CoordinatorNotAvailable)
			wantCode(t, "the small group", a.Groups[1].ErrorCode, wire.None)
			if topics := a.Groups[1].Topics; len(topics) != 1 || len(topics[0].Partitions) != 5 {
				t.Errorf("topics of the small group = %+v, want one with 5 partitions", topics)
			}
			client.ask(kmsg.NewPtrApiVersionsRequest())
			if taken := h.memory.Wide.Used(); taken != others {
				t.Errorf("reserved memory after the answer = %d bytes, want %d", taken, others)
			}
		})
	}
}
