package kafka

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/quota"
	"github.com/troupe-mq/troupe/wire"
)

// metered is a server in virtual time. The client id "test", which all requests of these tests have, has one limit.
type metered struct {
	*Server
	backend *fakeBackend
	topic   wire.Topic
	clients []net.Conn
}

func withQuota(t *testing.T, key wire.QuotaKey, limit float64, f func(t *testing.T, m *metered)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := &metered{}
		m.backend, m.topic = fakeBroker()
		m.backend.view.quotas = new(quota.Limits).With(
			wire.QuotaEntity{{Type: wire.QuotaClientID, Name: "test"}}, []wire.QuotaValue{{Key: key, Value: limit}})
		m.Server = New(DefaultConfig(), m.backend, quiet, NewMetrics(nil), time.Now)
		f(t, m)
		for _, c := range m.clients {
			_ = c.Close()
		}
		if err := m.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// connect returns a client that has sent its first request. Only later requests may be larger than 64 KiB.
func (m *metered) connect(t *testing.T) *rawClient {
	near, far := net.Pipe()
	m.clients = append(m.clients, near)
	go m.ServeConn(addressed{far}, plainClient, nil)
	client := &rawClient{t: t, net: near}
	client.ask(kmsg.NewPtrApiVersionsRequest())
	return client
}

// took returns how long f takes.
func took(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestProducerAboveItsQuotaGetsAnswerAndPauses(t *testing.T) {
	withQuota(t, wire.ProducerByteRate, 10_000, func(t *testing.T, m *metered) {
		client, other := m.connect(t), m.connect(t)
		q := produceOf(9, m.topic, -1, batchOf(1, 100_000)) // the quota allows the bytes of ten seconds at once: 100,000
		excess := time.Duration(len(frameOf(q, 1))-frameSizeBytes-100_000) * time.Second / 10_000
		for i, want := range []time.Duration{excess, 10*time.Second + excess} {
			var a *kmsg.ProduceResponse
			if waited := took(func() { a = client.ask(q).(*kmsg.ProduceResponse) }); i == 0 && waited != 0 {
				t.Errorf("the first answer took %v, want 0s", waited)
			}
			if p := produced(t, a); p.ErrorCode != 0 || p.BaseOffset != int64(i) {
				t.Errorf("answer %d = %+v, want the next offset", i, p)
			}
			if got := time.Duration(a.ThrottleMillis) * time.Millisecond; got < want || got >= want+time.Millisecond {
				t.Errorf("throttle time of answer %d = %v, want %v", i, got, want)
			}
		}
		if waited := took(func() { other.ask(kmsg.NewPtrMetadataRequest()) }); waited != 0 {
			t.Errorf("another connection waited %v, want 0s", waited)
		}
		if waited := took(func() { client.ask(kmsg.NewPtrMetadataRequest()) }); waited < 10*time.Second || waited > 10*time.Second+2*excess {
			t.Errorf("the next request waited %v, want 10 seconds", waited)
		}
	})
}

func TestPauseDelaysNoAnswerInFlight(t *testing.T) {
	withQuota(t, wire.ProducerByteRate, 100, func(t *testing.T, m *metered) {
		client := m.connect(t)
		m.backend.hold = true
		q := produceOf(9, m.topic, -1, batchOf(1, 2000))
		client.send(q)
		synctest.Wait() // the connection pauses for more than ten seconds
		if waited := took(func() {
			m.backend.release(0)
			client.receive(q, client.correlation)
		}); waited != 0 {
			t.Errorf("the answer took %v after the batch was stored, want 0s", waited)
		}
		m.backend.forget()
		m.backend.hold = false
	})
}

func TestConsumerAboveItsQuotaGetsEmptyAnswer(t *testing.T) {
	const size = 10_000
	for _, session := range []bool{false, true} {
		withQuota(t, wire.ConsumerByteRate, size, func(t *testing.T, m *metered) {
			const batches = 40
			producer := m.connect(t)
			for range batches {
				producer.ask(produceOf(9, m.topic, -1, batchOf(1, size)))
			}
			f := &fetcher{rawClient: m.connect(t), version: 13, topic: m.topic, epoch: sessionFinal}
			if session {
				f.epoch = sessionInitial
			}
			began, empty, offset := time.Now(), 0, int64(0)
			for offset < batches {
				want := []at{{0, offset}}
				a := f.ask(f.request(want)).(*kmsg.FetchResponse)
				if session {
					if throttled := f.id == noSession && a.SessionID == noSession; !throttled {
						f.answered(a)
					}
				}
				if a.ErrorCode != 0 {
					t.Fatalf("fetch session: %v; error = %v, want none", session, wire.ErrorCode(a.ErrorCode))
				}
				if len(a.Topics) == 0 {
					if a.ThrottleMillis == 0 {
						t.Fatalf("fetch session: %v; answer at offset %d has no partitions and no throttle time, want one of them",
							session, offset)
					}
					empty++
					continue
				}
				got := a.Topics[0].Partitions[0].RecordBatches
				if len(got) > 10*size || a.ThrottleMillis != 0 {
					t.Errorf("fetch session: %v; %d bytes of records and throttle time %d, want at most %d bytes and 0",
						session, len(got), a.ThrottleMillis, 10*size)
				}
				offset += int64(len(got) / size)
			}
			// The quota allows one batch per second, but up to 20 batches need no time: the first 10, and up to 10 in the last
			// answer, after which the test does not wait.
			if waited := time.Since(began); empty == 0 || waited < (batches-2*10-1)*time.Second || waited > batches*time.Second {
				t.Errorf("fetch session: %v; %d batches took %v with %d empty answers, want %d to %d s with at least 1",
					session, batches, waited, empty, batches-2*10-1, batches)
			}
		})
	}
}

func TestOldClientAboveMutationQuotaPausesWithoutError(t *testing.T) {
	withQuota(t, wire.ControllerMutationRate, 1, func(t *testing.T, m *metered) {
		client := m.connect(t)
		create := func(version int16, name string) (code wire.ErrorCode, throttle int32) {
			q := kmsg.NewPtrCreateTopicsRequest()
			q.SetVersion(version)
			topic := kmsg.NewCreateTopicsRequestTopic()
			topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 21, 1
			q.Topics = append(q.Topics, topic)
			a := client.ask(q).(*kmsg.CreateTopicsResponse)
			return wire.ErrorCode(a.Topics[0].ErrorCode), a.ThrottleMillis
		}
		for i, step := range []struct {
			version  int16
			name     string
			code     wire.ErrorCode
			throttle int32
		}{
			{7, "a", wire.None, 0}, // the window of 11 seconds allows 11 partitions; the first request with more still succeeds
			{7, "b", wire.ThrottlingQuotaExceeded, 10_000},
			{6, "b", wire.None, 0},      // the connection has paused for 10 seconds
			{5, "c", wire.None, 42_000}, // clients with this version do not know the error, so the broker only lets them pause
		} {
			if code, throttle := create(step.version, step.name); code != step.code || throttle != step.throttle {
				t.Errorf("step %d: error %v and throttle time %d ms, want %v and %d ms", i, code, throttle, step.code, step.throttle)
			}
		}
	})
}

func TestPauseEndsWithConnectionOrServer(t *testing.T) {
	withQuota(t, wire.ProducerByteRate, 1, func(t *testing.T, m *metered) {
		left, remaining := m.connect(t), m.connect(t)
		for _, client := range []*rawClient{left, remaining} {
			client.ask(produceOf(9, m.topic, -1, batchOf(1, 1000)))
		}
		_ = left.net.Close()
		synctest.Wait()
		if n := len(m.conns); n != 1 {
			t.Errorf("connections after one client has closed its connection = %d, want 1", n)
		}
		if waited := took(func() { _ = m.Shutdown(t.Context()) }); waited != 0 {
			t.Errorf("Shutdown during a pause took %v, want 0s", waited)
		}
	})
}

// slowBackend needs 200 ms for each call of LogDirs or CreateTopics.
type slowBackend struct{ *fakeBackend }

const slow = 200 * time.Millisecond

func (b slowBackend) LogDirs() []wire.LogDir {
	time.Sleep(slow)
	return b.fakeBackend.LogDirs()
}

func (b slowBackend) CreateTopics(ctx context.Context, topics []wire.NewTopic, validateOnly bool) []wire.CreatedTopic {
	time.Sleep(slow)
	return b.fakeBackend.CreateTopics(ctx, topics, validateOnly)
}

// The broker works for a client while it decodes and validates a request, reads its own state, and encodes the answer. It does not work for
// the client while it waits for records, for the controller or for other actors.
func TestRequestPercentageCountsOnlyWork(t *testing.T) {
	withQuota(t, wire.RequestPercentage, 1, func(t *testing.T, m *metered) { // 100 ms of work are allowed at once
		m.Server.backend = slowBackend{m.backend}
		client := m.connect(t)
		fetch := fetchOf(12, m.topic, 0, 1)
		fetch.MaxWaitMillis = 500
		create := kmsg.NewPtrCreateTopicsRequest()
		create.SetVersion(7)
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "a", 1, 1
		create.Topics = append(create.Topics, topic)
		describe := kmsg.NewPtrDescribeLogDirsRequest()
		describe.SetVersion(4)
		for _, tc := range []struct {
			q    kmsg.Request
			want int32
		}{{fetch, 0}, {create, 0}, {describe, 1000}, {fetch, 1000}} {
			a := client.ask(tc.q)
			if got, _ := a.(kmsg.ThrottleResponse).Throttle(); got != tc.want {
				t.Errorf("throttle time of %T = %d ms, want %d ms", a, got, tc.want)
			}
		}
	})
}

func TestRequestPercentageDoesNotCountWaitForMemory(t *testing.T) {
	withQuota(t, wire.RequestPercentage, 1, func(t *testing.T, m *metered) { // 100 ms of work are allowed at once
		client := m.connect(t)
		all := m.memory.Work.Hold(1 << 30)
		time.AfterFunc(slow, all.Give)
		search := kmsg.NewPtrListOffsetsRequest()
		search.SetVersion(6)
		topic, partition := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
		topic.Topic, partition.Timestamp = m.topic.Name, 1
		topic.Partitions = append(topic.Partitions, partition)
		search.Topics = append(search.Topics, topic)
		var a *kmsg.ListOffsetsResponse
		if waited := took(func() { a = client.ask(search).(*kmsg.ListOffsetsResponse) }); waited != slow || a.ThrottleMillis != 0 {
			t.Errorf("ListOffsets took %v with throttle time %d ms, want %v and 0 ms", waited, a.ThrottleMillis, slow)
		}
	})
}
