package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

var thorough = flag.Bool("thorough", false, "try all seeds of random tests, not only a quarter of them")

// seedCount returns how many seeds a random test tries: all of them with -thorough, otherwise a quarter.
func seedCount(all uint64) uint64 {
	if *thorough {
		return all
	}
	return all / 4
}

// fault is the way in which a broker handles one produce request.
type fault int

const (
	noFault      fault = iota
	dropBefore         // breaks the connection before the append
	dropAfter          // breaks the connection after the append, so the answer is lost
	notLeader          // rejects the batch
	timedOut           // appends the batch, and answers with a time-out
	answerLater        // appends the batch, and answers 3 ms later, possibly after later batches
	lostSilently       // appends the batch without an answer, and breaks the connection 7 ms later
)

// inject makes a broker handle each produce request with a fault. next chooses the fault.
func inject(n *network, b *nativetest.Broker, next func() fault) {
	b.Intercept(func(p *wire.Produce) bool {
		refuse := func(err error) {
			p.Buffer.Release()
			p.Done.ProduceDone(p.Slot, wire.ProduceReply{Err: err, BaseOffset: -1, LogStartOffset: -1, Leader: wire.NoHint})
		}
		switch next() {
		case dropBefore:
			n.cut()
			refuse(wire.RequestTimedOut)
		case dropAfter:
			reply := b.Append(p)
			n.cut()
			p.Done.ProduceDone(p.Slot, reply)
		case notLeader:
			refuse(wire.NotLeaderOrFollower)
		case timedOut:
			b.Append(p)
			p.Done.ProduceDone(p.Slot, wire.ProduceReply{Err: wire.RequestTimedOut, BaseOffset: -1, LogStartOffset: -1, Leader: wire.NoHint})
		case answerLater:
			reply := b.Append(p)
			time.AfterFunc(3*time.Millisecond, func() { p.Done.ProduceDone(p.Slot, reply) })
		case lostSilently:
			b.Append(p)
			time.AfterFunc(7*time.Millisecond, n.cut)
			time.AfterFunc(9*time.Millisecond, func() { p.Done.ProduceDone(p.Slot, wire.ProduceReply{Leader: wire.NoHint}) })
		default:
			return false
		}
		return true
	})
}

func TestProducerWritesEachRecordOnceInOrderDespiteFaults(t *testing.T) {
	for seed := range seedCount(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
				b.CreateTopic("t", 1)
				random := rand.New(rand.NewPCG(seed, 0))
				var mu sync.Mutex
				left := 60
				inject(n, b, func() fault {
					mu.Lock()
					defer mu.Unlock()
					if left == 0 || random.IntN(3) == 0 {
						return noFault
					}
					left--
					return fault(random.IntN(int(lostSilently) + 1))
				})
				c := n.client()
				p := newProducer(t, c, client.WithBatchBytes(300), client.WithLinger(time.Duration(seed%3)*time.Millisecond))
				want := numbered(400)
				o := produce(t, p, want...)
				closeAll(t, p, c)
				if err := o.err(); err != nil {
					t.Fatal(err)
				}
				if got := b.Values("t", 0); !slices.Equal(got, want) {
					t.Errorf("log has %d records, want exactly the %d produced records, in order", len(got), len(want))
				}
				if got := o.values(); !slices.Equal(got, want) {
					t.Errorf("%d callbacks, want %d in the order of the records", len(got), len(want))
				}
				for i, r := range o.records {
					if r.Offset != client.Offset(i) && r.Offset != -1 {
						t.Fatalf("offset in callback of record %d = %d, want %d, or -1 if the broker no longer knows the offset of a repeated batch", i, r.Offset, i)
					}
				}
			})
		})
	}
}

func TestRejectedRecordDoesNotStopLaterRecords(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		var produced int
		b.Intercept(func(p *wire.Produce) bool {
			produced++
			if produced != 3 {
				return false
			}
			p.Buffer.Release()
			p.Done.ProduceDone(p.Slot, wire.ProduceReply{Err: wire.MessageTooLarge, BaseOffset: -1, Leader: wire.NoHint})
			return true
		})
		c := n.client()
		p := newProducer(t, c, client.WithBatchBytes(1)) // one record per batch
		o := produce(t, p, numbered(10)...)
		closeAll(t, p, c)
		if got := o.values(); !slices.Equal(got, numbered(10)) {
			t.Errorf("values in callbacks = %q, want all 10 in order", got)
		}
		for i, err := range o.errs {
			if (err != nil) != (i == 2) {
				t.Errorf("error of record %d = %v, want an error only for record 2", i, err)
			}
		}
		if !errors.Is(o.errs[2], client.ErrMessageTooLarge) {
			t.Errorf("error of the rejected record = %v, want ErrMessageTooLarge", o.errs[2])
		}
		if got, want := b.Values("t", 0), slices.Delete(numbered(10), 2, 3); !slices.Equal(got, want) {
			t.Errorf("log = %q, want %q", got, want)
		}
	})
}

func TestProducerWritesAllRecordsAfterUnknownProducerID(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		var rejected bool
		b.Intercept(func(p *wire.Produce) bool {
			if rejected || len(b.Values("t", 0)) < 5 {
				return false
			}
			rejected = true
			p.Buffer.Release()
			p.Done.ProduceDone(p.Slot, wire.ProduceReply{Err: wire.UnknownProducerID, BaseOffset: -1, Leader: wire.NoHint})
			return true
		})
		c := n.client()
		p := newProducer(t, c, client.WithBatchBytes(1))
		o := produce(t, p, numbered(20)...)
		closeAll(t, p, c)
		if err := o.err(); err != nil {
			t.Error(err)
		}
		if got := b.Values("t", 0); !slices.Equal(got, numbered(20)) {
			t.Errorf("log = %q, want all 20 records in order", got)
		}
	})
}

func TestClientFollowsLeaderNamedInError(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		other := b.Join(2)
		n.add("b2", other)
		c := n.client()
		p := newProducer(t, c, client.WithLinger(0))
		r, err := c.NewConsumer(client.Topics("t"))
		if err != nil {
			t.Fatal(err)
		}
		o := produce(t, p, "before")
		if err := p.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := read(t, r, 1); string(got[0].Value) != "before" {
			t.Errorf("value = %q, want \"before\"", got[0].Value)
		}
		other.Lead("t", 0)
		began := time.Now()
		o2 := produce(t, p, "after")
		if err := p.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 10*time.Millisecond {
			t.Errorf("time to reach the new leader = %s, want at most 10ms", took)
		}
		if got := read(t, r, 1); string(got[0].Value) != "after" {
			t.Errorf("value = %q, want \"after\"", got[0].Value)
		}
		if err := errors.Join(o.err(), o2.err(), r.Close()); err != nil {
			t.Error(err)
		}
		closeAll(t, p, c)
	})
}

func TestProduceWaitsForRoomUntilContextEnds(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		var held []func()
		var mu sync.Mutex
		b.Intercept(func(p *wire.Produce) bool {
			mu.Lock()
			defer mu.Unlock()
			held = append(held, func() { p.Done.ProduceDone(p.Slot, b.Append(p)) })
			return true
		})
		c := n.client()
		p := newProducer(t, c, client.WithMaxBufferedBytes(4000))
		o := new(outcomes)
		value := make([]byte, 1000)
		taken := 0
		for {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := p.Produce(ctx, client.Record{Topic: "t", Value: value}, o.done)
			cancel()
			if err != nil {
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Fatal(err)
				}
				break
			}
			if taken++; taken > 4 {
				t.Fatalf("accepted records = %d, want at most 4 in a buffer of 4000 bytes", taken)
			}
		}
		if len(o.values()) != 0 {
			t.Errorf("callbacks before the acknowledgement = %d, want 0", len(o.values()))
		}
		waiting := make(chan error, 1)
		go func() { waiting <- p.Produce(t.Context(), client.Record{Topic: "t", Value: value}, o.done) }()
		synctest.Wait()
		select {
		case err := <-waiting:
			t.Fatalf("Produce with a full buffer returned %v, want it to wait", err)
		default:
		}
		b.Intercept(nil)
		mu.Lock()
		for _, release := range held {
			release()
		}
		mu.Unlock()
		if err := <-waiting; err != nil {
			t.Error(err)
		}
		closeAll(t, p, c)
		if got := len(b.Values("t", 0)); got != taken+1 || len(o.values()) != taken+1 {
			t.Errorf("log has %d records after %d callbacks, want %d of both", got, len(o.values()), taken+1)
		}
	})
}

func TestRecordFailsAfterDeliveryTimeout(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		p := newProducer(t, c, client.WithDeliveryTimeout(10*time.Second))
		o := produce(t, p, "delivered")
		if err := p.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.setDown(true)
		began := time.Now()
		lost := produce(t, p, "lost")
		if err := p.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < 10*time.Second || took > 12*time.Second {
			t.Errorf("time until the record failed = %s, want 10s to 12s", took)
		}
		if err := lost.err(); !errors.Is(err, client.ErrNotDelivered) {
			t.Errorf("error of the record = %v, want ErrNotDelivered", err)
		}
		n.setDown(false)
		again := produce(t, p, "delivered again")
		closeAll(t, p, c)
		if err := errors.Join(o.err(), again.err()); err != nil {
			t.Error(err)
		}
		if got := b.Values("t", 0); !slices.Equal(got, []string{"delivered", "delivered again"}) {
			t.Errorf("log = %q, want the records before and after the outage", got)
		}
	})
}

func TestClosingClientFailsUnacknowledgedRecords(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		b.Intercept(func(*wire.Produce) bool { return true }) // no answer
		c := n.client()
		p := newProducer(t, c, client.WithBatchBytes(1))
		r, err := c.NewConsumer(client.Topics("t"))
		if err != nil {
			t.Fatal(err)
		}
		o := produce(t, p, numbered(20)...)
		synctest.Wait()
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if got := o.values(); !slices.Equal(got, numbered(20)) {
			t.Errorf("values in callbacks = %q, want all 20 in order", got)
		}
		for _, err := range o.errs {
			if !errors.Is(err, client.ErrClosed) {
				t.Errorf("error of a record = %v, want ErrClosed", err)
			}
		}
		if err := p.Produce(t.Context(), client.Record{Topic: "t"}, nil); !errors.Is(err, client.ErrClosed) {
			t.Errorf("Produce after Close = %v, want ErrClosed", err)
		}
		if _, err := r.Poll(t.Context()); !errors.Is(err, client.ErrClosed) {
			t.Errorf("Poll after Close = %v, want ErrClosed", err)
		}
	})
}

func TestProducerReplacesSilentConnection(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		p := newProducer(t, c)
		o := produce(t, p, "one")
		if err := p.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.mute()
		began := time.Now()
		o2 := produce(t, p, "two")
		if err := p.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < 2*time.Second || took > 4*time.Second {
			t.Errorf("time to replace the silent connection = %s, want 2s to 4s", took)
		}
		closeAll(t, p, c)
		if got := b.Values("t", 0); o.err() != nil || o2.err() != nil || !slices.Equal(got, []string{"one", "two"}) {
			t.Errorf("log = %q, errors of the records = %v and %v; want one and two, and no errors", got, o.err(), o2.err())
		}
	})
}

// A broker stops reading at its limit of unanswered requests, and would then not answer pings. So the client keeps a part of this limit
// free for pings.
func TestBrokerAtRequestLimitIsNotDeclaredDead(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		cfg := native.DefaultConfig()
		cfg.MaxInFlight = 12
		n.addWith("b1", b, cfg)
		b.CreateTopic("t", 50)
		b.Intercept(func(p *wire.Produce) bool {
			time.AfterFunc(20*time.Second, func() { p.Done.ProduceDone(p.Slot, b.Append(p)) })
			return true
		})
		c := n.client()
		p := newProducer(t, c, client.WithPartitioner(client.RoundRobin()), client.WithDeliveryTimeout(time.Hour))
		o := produce(t, p, numbered(50)...)
		closeAll(t, p, c)
		if err := o.err(); err != nil || len(o.records) != 50 {
			t.Errorf("callbacks = %d, error = %v; want 50 and no error", len(o.records), err)
		}
		if n.dials != 1 {
			t.Errorf("connections = %d, want 1", n.dials)
		}
	})
}

// If a partition has too many bytes in flight, the broker stops reading the connection. Here, a sleep has the same effect.
// The broker then answers no pings, but sends pings itself.
func TestBrokerThatPausesReadingIsNotDeclaredDead(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		b.Intercept(func(*wire.Produce) bool {
			time.Sleep(20 * time.Second)
			return false
		})
		c := n.client()
		p := newProducer(t, c)
		o := produce(t, p, "one", "two")
		closeAll(t, p, c)
		if err := o.err(); err != nil || len(o.records) != 2 {
			t.Errorf("callbacks = %d, error = %v; want 2 and no error", len(o.records), err)
		}
		if n.dials != 1 {
			t.Errorf("connections = %d, want 1", n.dials)
		}
	})
}

func TestProducerWithoutAcksCallsBackAfterSending(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		p := newProducer(t, c, client.WithAcks(client.AcksNone))
		o := produce(t, p, "one", "two")
		if err := p.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := b.Values("t", 0); !slices.Equal(got, []string{"one", "two"}) {
			t.Errorf("log = %q, want both records", got)
		}
		if o.err() != nil || o.records[1].Offset != -1 {
			t.Errorf("records and errors in callbacks = %+v and %v, want offset -1 and no errors", o.records, o.errs)
		}
		closeAll(t, p, c)
	})
}

func TestConsumerContinuesAfterBrokenConnectionsAndErrors(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 2)
		c := n.client()
		want := values("v", 300)
		fill(t, c, "t", 0, want...)
		fill(t, c, "t", 1, want...)
		var fetches atomic.Int32
		b.FailFetch(func(*wire.Fetch) error {
			switch fetches.Add(1) % 4 {
			case 1:
				n.cut()
			case 2:
				return wire.NotLeaderOrFollower
			case 3:
				return wire.KafkaStorageError
			}
			return nil
		})
		r, err := c.NewConsumer(client.Topics("t"), client.WithConsumerConfig(smallFetches()))
		if err != nil {
			t.Fatal(err)
		}
		var got []client.Record
		for len(got) < 600 {
			records, err := r.Poll(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, records...)
		}
		for p := range int32(2) {
			if !slices.Equal(valuesOf(got, p), want) {
				t.Errorf("values of partition %d = %q, want all 300 in order", p, valuesOf(got, p))
			}
		}
		if err := errors.Join(r.Close(), c.Close()); err != nil {
			t.Error(err)
		}
	})
}

func smallFetches() client.ConsumerConfig {
	cfg := client.DefaultConsumerConfig()
	cfg.Topics = []string{"t"}
	cfg.MaxPartitionBytes, cfg.MaxBufferedBytes, cfg.MaxPollRecords = 3000, 4000, 50
	return cfg
}
