package native_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/record"
)

func TestFetchReturnsProducedRecords(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		p := connect().greet()
		for i, value := range []string{"one", "two"} {
			var reply wire.ProduceReply
			p.ask(wire.KindProduce, produceTo(id), &reply, batch(value)...)
			if reply.Err != nil || reply.BaseOffset != wire.Offset(i) {
				t.Errorf("produce = %+v, want the next offset", reply)
			}
		}
		var fetched wire.FetchReply
		f := p.ask(wire.KindFetch, fetchOf(id, 1, 0), &fetched)
		if got := fetched.Partitions[0]; got.Err != nil || got.HighWatermark != 2 || got.Records.Length != len(f.Payload) {
			t.Errorf("fetch = %+v, want one record", got)
		}
		if !bytes.HasSuffix(f.Payload, []byte("two\x00")) || bytes.Contains(f.Payload, []byte("one")) {
			t.Errorf("fetched records = %q, want only the second one", f.Payload)
		}
	})
}

func TestInvalidGreetingClosesConnection(t *testing.T) {
	for name, open := range map[string][]byte{
		"a Kafka request":                 {0, 0, 0, 20, 0, 18},
		"another magic":                   {0xff, 'T', 'R', 'Q', 0, 0, 0, 1},
		"a produce instead of a greeting": append(wire.Magic[:4:4], 0, 0, 0, 5, 0x94, 0, 3, 0, 0x90),
		"a frame that is not msgpack":     append(wire.Magic[:4:4], 0, 0, 0, 2, 0xc1, 0xc1),
		"an empty frame":                  append(wire.Magic[:4:4], 0, 0, 0, 0),
		"a length of 64 KiB + 1":          append(wire.Magic[:4:4], 0, 1, 0, 1),
		"a length of -1":                  append(wire.Magic[:4:4], 0xff, 0xff, 0xff, 0xff),
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, nil, func(_ *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
				p := connect()
				p.write(open...)
				p.goneAfter(0) // not only at the time limit of the greeting
			})
		})
	}
}

func TestGreetingWithUnsupportedVersionIsRefused(t *testing.T) {
	bubble(t, nil, func(_ *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p := connect()
		p.write(wire.AppendFrame(wire.Magic[:], 9, wire.KindGreeting, &wire.Greeting{MinProtocol: 7, MaxProtocol: 9}, 0)...)
		p.magic()
		p.refused(9, wire.UnsupportedVersion)
		p.gone()
	})
}

func TestClientWithoutGreetingIsDisconnected(t *testing.T) {
	bubble(t, nil, func(t *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p := connect()
		began := time.Now()
		p.write(wire.Magic[:]...)
		p.gone()
		if took := time.Since(began); took != 10*time.Second {
			t.Errorf("connection without greeting closed after %s, want 10 s", took)
		}
	})
}

func TestInvalidRequestGetsErrorAndConnectionStaysOpen(t *testing.T) {
	bubble(t, nil, func(_ *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		b.CreateTopic("t", 1)
		p := connect().greet()
		bare := []wire.Kind{
			wire.KindPing, wire.KindDescribeLogDirs, wire.KindDescribeCluster, wire.KindClusterHealth, wire.KindGossipKeys, wire.KindAuthenticate,
			wire.KindBackupStatus, wire.KindListBackups, wire.KindResumeDeletions, wire.KindEndHolds,
		}
		for _, kind := range native.RequestKinds() {
			if slices.Contains(bare, kind) {
				continue // KindAuthenticate needs a listener with SASL; the other kinds in the list accept an empty body
			}
			p.refused(p.send(kind, &wire.Empty{}), wire.InvalidRequest)
		}
		p.alive()
	})
}

func TestMalformedFrameClosesConnection(t *testing.T) {
	for name, frame := range map[string][]byte{
		"an empty frame":                  {0, 0, 0, 0},
		"a payload longer than the frame": {0, 0, 0, 5, 0x94, 1, 2, 9, 0x90},
		"2^31-1 elements in 6 bytes":      {0, 0, 0, 6, 0xdd, 0x7f, 0xff, 0xff, 0xff, 1},
		"65,535 elements in 3 bytes":      {0, 0, 0, 3, 0xdc, 0xff, 0xff},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, nil, func(_ *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
				p, other := connect().greet(), connect().greet()
				p.write(frame...)
				p.gone()
				other.alive()
			})
		})
	}
}

func TestFrameAboveLimitGetsErrorAndClosesConnection(t *testing.T) {
	bubble(t, func(c *native.Config) { c.MaxFrameBytes = 1000 }, func(_ *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p := connect().greet()
		p.write(0, 0, 0x03, 0xe9)
		p.refused(0, wire.MessageTooLarge)
		p.gone()
	})
}

func TestRequestWithTooManyNamesIsRefused(t *testing.T) {
	bubble(t, func(c *native.Config) { c.MaxRequestBytes = 200_000 }, func(_ *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p := connect().greet()
		names := make([]string, 100_000)
		p.refused(p.send(wire.KindMetadata, &wire.MetadataRequest{Names: names}), wire.InvalidRequest)
		names[0] = string(make([]byte, 150_000))
		p.refused(p.send(wire.KindMetadata, &wire.MetadataRequest{Names: names}), wire.MessageTooLarge)
		resources := make([]wire.ConfigResource, 1001)
		p.refused(p.send(wire.KindDescribeConfigs, &wire.DescribeConfigsRequest{Resources: resources}), wire.InvalidRequest)
		p.alive()
	})
}

func TestServerReadsNoRequestsWhileClientReadsNoAnswers(t *testing.T) {
	bubble(t, func(c *native.Config) { c.MaxInFlightBytes = 5000 }, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		b.CreateTopic("t", 100) // about two kilobytes of metadata
		p := connect().greet()
		asked := make(chan int, 1)
		go func() {
			n := 0
			for ; n < 100; n++ {
				if _, err := p.net.Write(wire.AppendFrame(nil, 1, wire.KindMetadata, &wire.MetadataRequest{All: true}, 0)); err != nil {
					break
				}
			}
			asked <- n
		}()
		if n := <-asked; n > 10 { // the connection ends after the write timeout
			t.Errorf("%d requests were read, want at most 10", n)
		}
	})
}

// transactional returns a batch that belongs to a transaction.
func transactional() []byte {
	var builder record.Builder
	builder.Reset(record.None, 0, false)
	builder.Append(record.NoTimestamp, nil, []byte("value"), nil)
	b := builder.Finish(wire.NoProducer, -1, -1)
	b[record.AttributesAt+1] |= record.AttributeTransactional
	record.SetProducer(b, 7, 0, 0) // updates the checksum
	return b
}

func TestProduceRefusesInvalidBatch(t *testing.T) {
	damage := func(at int, to byte, fix bool) []byte {
		b := batch("value")
		b[at] = to
		if fix {
			record.SetProducer(b, wire.NoProducer, -1, -1) // renews the checksum
		}
		return b
	}
	for name, test := range map[string]struct {
		batch []byte
		want  wire.ErrorCode
	}{
		"no batch":         {nil, wire.InvalidRecord},
		"a wrong checksum": {damage(len(batch("value"))-2, 'X', false), wire.CorruptMessage},
		"a wrong magic":    {damage(record.MagicAt, 1, false), wire.UnsupportedForMessageFormat},
		"a control batch":  {damage(record.AttributesAt+1, record.AttributeControl, true), wire.InvalidRecord},
		"a transactional batch without a transactional id": {transactional(), wire.TransactionalIDAuthorizationFailed},
		"a wrong record count":                             {damage(record.CountAt+3, 9, true), wire.InvalidRecord},
		"a length beyond the batch":                        {damage(record.LengthAt+3, 255, false), wire.CorruptMessage},
		"a batch above max.message.bytes":                  {batch(string(make([]byte, 2<<20))), wire.MessageTooLarge},
		"two batches":                                      {append(batch("a"), batch("b")...), wire.InvalidRecord},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
				id := b.CreateTopic("t", 1)
				p := connect().greet()
				var reply wire.ProduceReply
				p.ask(wire.KindProduce, produceTo(id), &reply, test.batch...)
				if !errors.Is(reply.Err, test.want) {
					t.Errorf("error for a produce request with %s = %v, want %v", name, reply.Err, test.want)
				}
				if n := b.Batches("t", 0); n != 0 {
					t.Errorf("batches appended by a refused request = %d, want 0", n)
				}
				p.alive()
			})
		})
	}
}

func TestProduceCorrectsCompressedBatchWithoutLargestTimestamp(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		var builder record.Builder
		builder.Reset(record.Snappy, 0, false)
		builder.Append(1000, nil, []byte("first"), nil)
		builder.Append(1005, nil, []byte("second"), nil)
		sent := builder.Finish(wire.NoProducer, -1, -1)
		copy(sent[record.MaxTimestampAt:], bytes.Repeat([]byte{0xff}, 8))
		record.SetProducer(sent, wire.NoProducer, -1, -1) // updates the checksum
		p := connect().greet()
		p.ask(wire.KindProduce, produceTo(id), new(wire.ProduceReply), sent...)
		stored := p.ask(wire.KindFetch, fetchOf(id, 0, 0), new(wire.FetchReply)).Payload
		if h, err := record.ParseHeader(stored); err != nil || h.MaxTimestamp != 1005 || !record.VerifyCRC(stored) {
			t.Errorf("stored header = %+v, %v; want the largest timestamp 1005 and a valid checksum", h, err)
		}
	})
}

func TestProduceRefusesUnknownPartitionOrInvalidAcks(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		p := connect().greet()
		for _, test := range []struct {
			req  wire.ProduceRequest
			want wire.ErrorCode
		}{
			{wire.ProduceRequest{Topic: wire.TopicID{9}, Acks: wire.AcksAll}, wire.UnknownTopicID},
			{wire.ProduceRequest{Topic: id, Partition: 1, Acks: wire.AcksAll}, wire.UnknownTopicOrPartition},
			{wire.ProduceRequest{Topic: id, Partition: -1, Acks: wire.AcksAll}, wire.UnknownTopicOrPartition},
			{wire.ProduceRequest{Topic: id, Acks: 2}, wire.InvalidRequiredAcks},
		} {
			var reply wire.ProduceReply
			p.ask(wire.KindProduce, &test.req, &reply, batch("v")...)
			if !errors.Is(reply.Err, test.want) {
				t.Errorf("error for %+v = %v, want %v", test.req, reply.Err, test.want)
			}
		}
	})
}

func TestWaitingFetchWakesAfterAppendAndBlocksNoRequest(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		p := connect().greet()
		began := time.Now()
		waiting := p.send(wire.KindFetch, fetchOf(id, 0, time.Minute))
		time.Sleep(time.Second)
		p.alive()
		produced := p.send(wire.KindProduce, produceTo(id), batch("woken")...)
		seen := make(map[uint32]wire.Frame)
		for range 2 {
			f := p.read()
			seen[f.Correlation] = f
		}
		if f := seen[waiting]; f.Kind != wire.KindFetch || !bytes.Contains(f.Payload, []byte("woken")) {
			t.Errorf("answer to the fetch = %s with %q, want the new record", f.Kind, f.Payload)
		}
		if seen[produced].Kind != wire.KindProduce {
			t.Errorf("answer to the produce = %s, want %s", seen[produced].Kind, wire.KindProduce)
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("both answers took %s, want 1 s", took)
		}
		synctest.Wait() // the server removes the waiting fetch after it has written the answer
		if n := b.Parked(); n != 0 {
			t.Errorf("%d fetches still wait, want 0", n)
		}
	})
}

func TestFetchWithLargeMinBytesReadsOnlyThePartitionOfAnAppend(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		const partitions = 20
		const appends = 10
		id := b.CreateTopic("t", partitions)
		p := connect().greet()
		var reads atomic.Int32
		b.FailFetch(func(*wire.Fetch) error {
			reads.Add(1)
			return nil
		})
		q := fetchOf(id, 0, time.Minute)
		q.MinBytes = 1 << 20
		q.Partitions = slices.Repeat(q.Partitions, partitions)
		for i := range q.Partitions {
			q.Partitions[i].Partition = int32(i)
		}
		p.send(wire.KindFetch, q)
		synctest.Wait()
		reads.Store(0)
		for range appends {
			p.ask(wire.KindProduce, produceTo(id), new(wire.ProduceReply), batch("one")...)
			synctest.Wait()
		}
		if got := reads.Load(); got != appends {
			t.Errorf("reads for %d appends = %d, want %d", appends, got, appends)
		}
		if got, want := len(p.read().Payload), appends*len(batch("one")); got != want {
			t.Errorf("answer after MaxWait = %d bytes of records, want %d", got, want)
		}
	})
}

func TestFetchWaitEndsAfterMaxWait(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		p := connect().greet()
		began := time.Now()
		var reply wire.FetchReply
		p.ask(wire.KindFetch, fetchOf(id, 0, 1500*time.Millisecond), &reply)
		if took := time.Since(began); took != 1500*time.Millisecond || reply.Partitions[0].Records.Length != 0 {
			t.Errorf("fetch answered after %s with %+v, want no records after 1.5 s", took, reply)
		}
	})
}

func TestFetchAboveLimitOfWaitingFetchesIsRefused(t *testing.T) {
	bubble(t, func(c *native.Config) { c.MaxFetches = 2 }, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		p := connect().greet()
		for range 2 {
			p.send(wire.KindFetch, fetchOf(id, 0, time.Minute))
		}
		p.refused(p.send(wire.KindFetch, fetchOf(id, 0, time.Minute)), wire.ThrottlingQuotaExceeded)
		var reply wire.FetchReply
		p.ask(wire.KindFetch, fetchOf(id, 0, 0), &reply)
		_ = p.net.Close()
		synctest.Wait()
		if n := b.Parked(); n != 0 {
			t.Errorf("%d fetches of a disconnected client still wait, want 0", n)
		}
	})
}

func TestServerReadsNoRequestsWhileTooMuchIsInFlight(t *testing.T) {
	for name, change := range map[string]func(*native.Config){
		"requests": func(c *native.Config) { c.MaxInFlight = 2 },
		"bytes":    func(c *native.Config) { c.MaxInFlightBytes = 250 },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, change, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
				id := b.CreateTopic("t", 1)
				arrived := make(chan *wire.Produce, 10)
				b.Intercept(func(p *wire.Produce) bool { arrived <- p; return true })
				p := connect().greet()
				sent := make(chan struct{})
				go func() {
					defer close(sent)
					for range 4 {
						p.send(wire.KindProduce, produceTo(id), batch("v")...)
					}
				}()
				synctest.Wait()
				if n := len(arrived); n != 2 {
					t.Fatalf("%d requests reached the backend, want 2", n)
				}
				for range 4 {
					held := <-arrived
					held.Done.ProduceDone(held.Slot, b.Append(held))
					p.read()
				}
				<-sent
			})
		})
	}
}

func TestAnswersAreSentAsSoonAsTheyAreReady(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		var held []*wire.Produce
		b.Intercept(func(p *wire.Produce) bool { held = append(held, p); return true })
		p := connect().greet()
		for range 3 {
			p.send(wire.KindProduce, produceTo(id), batch("v")...)
		}
		p.alive() // the ping is sent after the produce requests, but answered first
		for i := len(held) - 1; i >= 0; i-- {
			held[i].Done.ProduceDone(held[i].Slot, b.Append(held[i]))
			if f := p.read(); f.Correlation != uint32(i+1) {
				t.Errorf("the next answer is for request %d, want %d", f.Correlation, i+1)
			}
		}
	})
}

func TestProduceWithoutAcksGetsNoAnswer(t *testing.T) {
	bubble(t, func(c *native.Config) { c.MaxInFlight = 1 }, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		p := connect().greet()
		for range 5 {
			p.send(wire.KindProduce, &wire.ProduceRequest{Topic: id, Acks: wire.AcksNone}, batch("v")...)
			p.send(wire.KindProduce, &wire.ProduceRequest{Topic: wire.TopicID{9}, Acks: wire.AcksNone}, batch("v")...)
		}
		p.alive()
		if n := b.Batches("t", 0); n != 5 {
			t.Errorf("batches appended without acks = %d, want 5", n)
		}
	})
}

func TestClientThatDoesNotReadIsDisconnected(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		b.CreateTopic("t", 1)
		p := connect().greet()
		began := time.Now()
		p.send(wire.KindPing, &wire.Empty{})
		for { // a pipe has no buffer, so the server blocks when it writes the first answer
			if _, err := p.net.Write(wire.AppendFrame(nil, 2, wire.KindPing, &wire.Empty{}, 0)); err != nil {
				break
			}
			time.Sleep(time.Second)
		}
		if took := time.Since(began); took < 30*time.Second || took > 32*time.Second {
			t.Errorf("connection of a client that does not read closed after %s, want 30 s", took)
		}
	})
}

func TestIdleClientIsDisconnected(t *testing.T) {
	bubble(t, nil, func(t *testing.T, _ *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		p := connect().greet()
		began := time.Now()
		if _, err := p.frames.Next(); !errors.Is(err, io.EOF) {
			t.Errorf("read from an idle connection = %v, want %v", err, io.EOF)
		}
		if took := time.Since(began); took != 10*time.Minute {
			t.Errorf("idle connection closed after %s, want 10 min", took)
		}
	})
}

func TestShutdownAnswersRequestsInFlight(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, s *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		arrived := make(chan *wire.Produce, 1)
		b.Intercept(func(p *wire.Produce) bool { arrived <- p; return true })
		p := connect().greet()
		fetch := p.send(wire.KindFetch, fetchOf(id, 0, time.Minute))
		produce := p.send(wire.KindProduce, produceTo(id), batch("last")...)
		held := <-arrived
		stopped := make(chan error, 1)
		go func() { stopped <- s.Shutdown(t.Context()) }()
		if f := p.read(); f.Correlation != fetch {
			t.Errorf("the first answer is for request %d, want the fetch", f.Correlation)
		}
		held.Done.ProduceDone(held.Slot, b.Append(held))
		if f := p.read(); f.Correlation != produce {
			t.Errorf("the second answer is for request %d, want the produce", f.Correlation)
		}
		p.gone()
		if err := <-stopped; err != nil {
			t.Errorf("Shutdown = %v, want no error", err)
		}
	})
}

func TestShutdownEndsWithItsContext(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, s *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		b.Intercept(func(*wire.Produce) bool { return true })
		p := connect().greet()
		p.send(wire.KindProduce, produceTo(id), batch("never answered")...)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		began := time.Now()
		if err := s.Shutdown(ctx); err == nil {
			t.Error("Shutdown with an unanswered request returned nil, want an error")
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("Shutdown took %s, want 3 s", took)
		}
		p.gone()
	})
}

// slow is a backend whose controller does not answer. Its fetches fail, and their error has no Kafka error code.
type slow struct{ *nativetest.Broker }

func (slow) InitProducerID(ctx context.Context, _ wire.InitProducerID) (wire.ProducerIdentity, error) {
	<-ctx.Done()
	return wire.ProducerIdentity{}, fmt.Errorf("ask the controller: %w", ctx.Err())
}

func (slow) Fetch(*wire.Fetch) wire.Fetched {
	return wire.Fetched{Err: errors.New("some cause"), Leader: wire.NoHint}
}

func TestErrorWithoutCodeBecomesUnknownServerErrorAndIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		b := slow{nativetest.New()}
		s := native.New(native.DefaultConfig(), b, b, slog.New(slog.NewTextHandler(&log, nil)), native.Metrics{}, time.Now)
		near, far := net.Pipe()
		var serving sync.WaitGroup
		serving.Go(func() { s.ServeConn(far, plainClient, nil) })
		p := newRawClient(t, near).greet()
		began := time.Now()
		waiting := p.send(wire.KindInitProducerID, &wire.InitProducerID{Producer: -1, Epoch: -1})
		p.alive() // a slow call does not block other requests
		p.refused(waiting, wire.RequestTimedOut)
		if took := time.Since(began); took != 30*time.Second {
			t.Errorf("the call timed out after %s, want 30 s", took)
		}
		var reply wire.FetchReply
		p.ask(wire.KindFetch, fetchOf(wire.TopicID{}, 0, time.Minute), &reply)
		if err := reply.Partitions[0].Err; !errors.Is(err, wire.UnknownServerError) {
			t.Errorf("error of the fetch = %v, want UNKNOWN_SERVER_ERROR", err)
		}
		_ = near.Close()
		serving.Wait()
		if n := strings.Count(log.String(), "some cause"); n != 1 {
			t.Errorf("log lines with the cause = %d, want 1:\n%s", n, &log)
		}
	})
}

func TestFailedConnectionsOfOneHostAreLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	b := nativetest.New()
	s := native.New(native.DefaultConfig(), b, b, slog.New(slog.NewTextHandler(&log, nil)), native.Metrics{}, time.Now)
	for range 20 {
		near, far := net.Pipe()
		var serving sync.WaitGroup
		misused := false
		serving.Go(func() { misused = s.ServeConn(far, plainClient, nil) })
		if _, err := near.Write(append(wire.Magic[:], 0, 0, 0, 5, 1, 2, 3, 4, 5)); err != nil {
			t.Fatal(err)
		}
		serving.Wait()
		_ = near.Close()
		if !misused {
			t.Fatal("ServeConn = false after a frame that no native client sends, want true")
		}
	}
	if n := strings.Count(log.String(), "native connection failed"); n != 1 {
		t.Errorf("log lines for 20 failed connections = %d, want 1:\n%s", n, &log)
	}
}

func TestMetadataCreatesMissingTopicsOnRequest(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 2)
		p := connect().greet()
		var reply wire.MetadataReply
		p.ask(wire.KindMetadata, &wire.MetadataRequest{Names: []string{"new", "not this"}, IDs: []wire.TopicID{id, {9}}}, &reply)
		for i, want := range []wire.ErrorCode{wire.UnknownTopicOrPartition, wire.UnknownTopicOrPartition, wire.None, wire.UnknownTopicID} {
			if got := wire.Code(reply.Topics[i].Err); got != want {
				t.Errorf("error for topic %d in the metadata = %v, want %v", i, got, want)
			}
		}
		p.ask(wire.KindMetadata, &wire.MetadataRequest{Names: []string{"new", "not this"}, AutoCreate: true}, &reply)
		if reply.Topics[0].Err != nil || len(reply.Topics[0].Partitions) != 1 || reply.Topics[1].Err == nil {
			t.Errorf("topics after automatic creation = %+v, want the first one created, and an error for the invalid name", reply.Topics)
		}
		p.ask(wire.KindMetadata, &wire.MetadataRequest{All: true}, &reply)
		if len(reply.Topics) != 2 || reply.Brokers[0].Host != "localhost" || reply.ClusterID == "" {
			t.Errorf("metadata of all topics = %+v, want 2 topics, the broker's address and the cluster id", reply)
		}
	})
}

func TestServerSendsPingsWhileReadingNoRequests(t *testing.T) {
	bubble(t, nil, func(t *testing.T, b *nativetest.Broker, _ *native.Server, connect func() *rawClient) {
		id := b.CreateTopic("t", 1)
		room := make(chan struct{})
		b.Intercept(func(*wire.Produce) bool {
			<-room
			return false
		})
		p := connect().greet()
		asked := p.send(wire.KindProduce, produceTo(id), batch("one")...)
		began := time.Now()
		for range 3 {
			if f := p.read(); f.Correlation != 0 || f.Kind != wire.KindPing {
				t.Errorf("frame while the server reads no requests = %s for request %d, want a ping", f.Kind, f.Correlation)
			}
		}
		if took := time.Since(began); took < 3*time.Second || took > 5*time.Second {
			t.Errorf("three pings took %s, want 3 to 5 s", took)
		}
		close(room)
		for {
			f := p.read()
			if f.Correlation == asked {
				break
			}
		}
		p.alive()
		time.Sleep(10 * time.Second) // the server reads requests again, so it sends no pings
		p.alive()
	})
}
