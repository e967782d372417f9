package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// stream produces a record every 20 ms, without waiting for acknowledgements, and reads the records back. It
// measures the interruptions of producing and of reading.
type stream struct {
	t        *testing.T
	client   *client.Client
	producer *client.Producer
	consumer *client.Consumer
	reading  sync.WaitGroup
	stop     context.CancelFunc
	sent     []string

	mu   sync.Mutex
	acks []time.Time
	got  []string
	gets []time.Time
}

// startStream starts a stream and waits until all its connections exist.
func startStream(t *testing.T, n *network, addrs ...string) *stream {
	t.Helper()
	c, err := client.NewWith(client.Config{Addrs: addrs, Dial: n.dial})
	if err != nil {
		t.Fatal(err)
	}
	s := &stream{t: t, client: c, producer: newProducer(t, c, client.WithLinger(0))}
	if s.consumer, err = c.NewConsumer(client.Topics("t")); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	s.stop = stop
	s.reading.Go(func() { s.readUntil(ctx) })
	s.run(100 * time.Millisecond)
	return s
}

func (s *stream) readUntil(ctx context.Context) {
	for {
		records, err := s.consumer.Poll(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			s.t.Error(err)
			return
		}
		s.mu.Lock()
		for _, r := range records {
			s.got = append(s.got, string(r.Value))
		}
		s.gets = append(s.gets, time.Now())
		s.mu.Unlock()
	}
}

// run produces for the given time.
func (s *stream) run(d time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		value := fmt.Sprint("record ", len(s.sent))
		s.sent = append(s.sent, value)
		if err := s.producer.Produce(s.t.Context(), client.Record{Topic: "t", Value: []byte(value)}, s.acked); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *stream) acked(_ client.Record, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.t.Error(err)
	}
	s.acks = append(s.acks, time.Now())
}

// end checks that every record is in the log once, in order, and was read. It returns the longest time between two
// acknowledgements, and between two reads.
func (s *stream) end(b *nativetest.Broker) (produce, consume time.Duration) {
	s.t.Helper()
	if err := s.producer.Flush(s.t.Context()); err != nil {
		s.t.Error(err)
	}
	synctest.Wait()
	s.stop()
	s.reading.Wait()
	if err := errors.Join(s.consumer.Close(), s.producer.Close(), s.client.Close()); err != nil {
		s.t.Error(err)
	}
	if log := b.Values("t", 0); !slices.Equal(log, s.sent) || !slices.Equal(s.got, s.sent) {
		s.t.Errorf("log has %d records and %d were read, want all %d in order", len(log), len(s.got), len(s.sent))
	}
	return longest(s.acks), longest(s.gets)
}

func longest(times []time.Time) (gap time.Duration) {
	for i := 1; i < len(times); i++ {
		gap = max(gap, times[i].Sub(times[i-1]))
	}
	return gap
}

// threeBrokers runs a test with the brokers b1 to b3. b1 leads the only partition of the topic t.
func threeBrokers(t *testing.T, f func(t *testing.T, n *network, b1, b2, b3 *nativetest.Broker)) {
	t.Helper()
	inNetwork(t, func(t *testing.T, n *network, b1 *nativetest.Broker) {
		b2, b3 := b1.Join(2), b1.Join(3)
		n.add("b2", b2)
		n.add("b3", b3)
		b1.CreateTopic("t", 1)
		f(t, n, b1, b2, b3)
	})
}

// The brokers need time to elect another leader. clientsShare is the longest time that the client may need in addition, to reach the new leader.
const (
	clientsShare = 150 * time.Millisecond
	session      = 3 * time.Second // time until the controller fences a silent broker
)

func TestClientFollowsElectionAfterLeaderIsKilled(t *testing.T) {
	for _, election := range []time.Duration{0, 70 * time.Millisecond, 300 * time.Millisecond, 2 * time.Second} {
		t.Run(election.String(), func(t *testing.T) {
			threeBrokers(t, func(t *testing.T, n *network, _, b2, b3 *nativetest.Broker) {
				s := startStream(t, n, "b1:9092")
				n.kill("b1")
				s.run(election)
				b2.Lead("t", 0)
				s.run(time.Second)
				n.kill("b2")
				s.run(election)
				b3.Lead("t", 0)
				s.run(time.Second)
				produce, consume := s.end(b3)
				if limit := election + clientsShare; produce > limit || consume > limit {
					t.Errorf("longest interruption of producing = %s and of reading = %s, want at most %s", produce, consume, limit)
				}
			})
		})
	}
}

func TestClientSwitchesFromHangingToNewLeaderWithinFourSeconds(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, _, b2, _ *nativetest.Broker) {
		s := startStream(t, n, "b1:9092")
		n.hang("b1")
		s.run(session)
		b2.Lead("t", 0)
		s.run(3 * time.Second)
		if produce, consume := s.end(b2); produce > 4*time.Second || consume > 4*time.Second {
			t.Errorf("longest interruption of producing = %s and of reading = %s, want at most 4s", produce, consume)
		}
	})
}

func TestNewClientSkipsHangingBroker(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, _, b2, _ *nativetest.Broker) {
		b2.Lead("t", 0)
		n.hang("b1")
		began := time.Now()
		s := startStream(t, n, "b1:9092", "b3:9092")
		s.end(b2)
		if took := s.acks[0].Sub(began); took > 2*clientsShare {
			t.Errorf("time until the first acknowledgement = %s, want at most %s", took, 2*clientsShare)
		}
	})
}

// The isolated leader still answers pings. It does not know that the partition has a new leader.
func TestClientSwitchesFromIsolatedToNewLeaderWithinFourSeconds(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, b1, b2, _ *nativetest.Broker) {
		s := startStream(t, n, "b1:9092")
		b1.Freeze()
		var held []*wire.Produce
		var mu sync.Mutex
		b1.Intercept(func(p *wire.Produce) bool {
			mu.Lock()
			defer mu.Unlock()
			held = append(held, p)
			return true
		})
		s.run(session)
		b2.Lead("t", 0)
		s.run(2 * time.Second)
		mu.Lock()
		for _, p := range held { // the old leader is connected again, and now refuses these requests
			p.Done.ProduceDone(p.Slot, b1.Append(p))
		}
		mu.Unlock()
		if len(held) == 0 {
			t.Error("requests to the isolated leader = 0, want at least 1")
		}
		s.run(time.Second)
		if produce, _ := s.end(b2); produce > 4*time.Second {
			t.Errorf("longest interruption of producing = %s, want at most 4s", produce)
		}
	})
}

// The client can reach only broker b2, which does not lead the partition. The brokers still reach each other.
func TestClientReachesLeaderThroughAnotherBroker(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, b1, b2, _ *nativetest.Broker) {
		b2.Forward()
		s := startStream(t, n, "b1:9092", "b2:9092")
		if _, _, err := s.client.ListOffset(t.Context(), "t", 0, client.Latest); err != nil {
			t.Error(err)
		}
		n.kill("b3")
		n.kill("b1")
		s.run(3 * time.Second)
		first, _, err := s.client.ListOffset(t.Context(), "t", 0, client.Earliest)
		if err != nil || first != 0 {
			t.Errorf("ListOffset through another broker = %d, %v, want 0", first, err)
		}
		n.restart("b1")
		s.run(time.Second)
		if produce, consume := s.end(b1); produce > 2*time.Second || consume > 3*time.Second {
			t.Errorf("longest interruption of producing = %s, want at most 2s, and of reading = %s, want at most 3s", produce, consume)
		}
	})
}

func TestClientIgnoresOldLeaderInMetadata(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, _, b2, b3 *nativetest.Broker) {
		b3.Freeze()
		s := startStream(t, n, "b1:9092")
		b2.Lead("t", 0)
		n.kill("b1")
		s.run(5 * time.Second) // long enough for a refresh from each broker
		if produce, consume := s.end(b2); produce > clientsShare || consume > clientsShare {
			t.Errorf("longest interruption of producing = %s and of reading = %s, want at most %s", produce, consume, clientsShare)
		}
	})
}

func TestClientContinuesAfterOutageOfAllBrokers(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, _, b2, _ *nativetest.Broker) {
		s := startStream(t, n, "b1:9092")
		for _, host := range []string{"b1", "b2", "b3"} {
			n.kill(host)
		}
		s.run(10 * time.Second)
		b2.Lead("t", 0)
		n.restart("b2")
		s.run(3 * time.Second)
		if produce, consume := s.end(b2); produce > 12*time.Second || consume > 12*time.Second {
			t.Errorf("longest interruption of producing = %s and of reading = %s, want at most 12s", produce, consume)
		}
	})
}

// The other cluster also has a topic t.
func TestProducerWritesNothingToOtherClusterAtAddressOfStoppedBroker(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		other := nativetest.NewCluster("other")
		n.add("other", other)
		b.CreateTopic("t", 1)
		other.CreateTopic("t", 1)
		c, err := client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: n.dial, MetadataMaxAge: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		p := newProducer(t, c)
		produce(t, p, "first")
		flush(t, p)
		time.Sleep(30 * time.Minute) // virtual time, in which the client needs no new metadata

		n.move("b1", "other")
		produce(t, p, "second")
		time.Sleep(30 * time.Second) // virtual time
		n.move("b1", "b1")
		flush(t, p)
		if own, foreign := b.Values("t", 0), other.Values("t", 0); !slices.Equal(own, []string{"first", "second"}) || len(foreign) > 0 {
			t.Errorf("records of the producer in its cluster = %q, and in the other one = %q; want both records in its cluster", own, foreign)
		}
		closeAll(t, p, c)
	})
}

func TestClientAcceptsNewClusterOnceOldOneIsGone(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		created := nativetest.NewCluster("new")
		n.add("new", created)
		b.CreateTopic("t", 1)
		created.CreateTopic("t", 1)
		c := n.client()
		p := newProducer(t, c)
		produce(t, p, "first")
		flush(t, p)

		n.move("b1", "new")
		produce(t, p, "second")
		flush(t, p)
		if records := created.Values("t", 0); !slices.Equal(records, []string{"second"}) {
			t.Errorf("records in the new cluster = %q, want the second one", records)
		}
		closeAll(t, p, c)
	})
}

func flush(t *testing.T, p *client.Producer) {
	t.Helper()
	if err := p.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
}
