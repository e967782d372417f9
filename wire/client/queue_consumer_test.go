package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// jobs starts a broker whose topic has these records.
func jobs(t *testing.T, values ...string) (*nativetest.Broker, *client.Client) {
	t.Helper()
	b := nativetest.New()
	b.CreateTopic("jobs", 2)
	c := connect(t, serve(t, b))
	p, err := c.NewProducer()
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range values {
		if _, err := p.ProduceSync(t.Context(), client.Record{Topic: "jobs", Value: []byte(v)}); err != nil {
			t.Fatal(err)
		}
	}
	return b, c
}

// left returns the number of records that the group "workers" still has to process. Call it only after the group has
// acquired every record.
func left(b *nativetest.Broker) (n int) {
	for p := range int32(2) {
		f := b.ShareFigures("workers", "jobs", p)
		n += f.Acquired + f.Waiting
	}
	return n
}

func TestQueueConsumerRepeatsOnlyFailedRecords(t *testing.T) {
	t.Parallel()
	b, c := jobs(t, "good", "flaky", "bad", "fine")
	q, err := c.NewQueueConsumer("workers", client.Topics("jobs"), client.Workers(2))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	var calls []string
	err = q.Run(ctx, func(_ context.Context, d client.Delivery) error {
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, fmt.Sprint(string(d.Value), d.Attempt))
		if len(calls) == 6 {
			defer cancel()
		}
		switch {
		case string(d.Value) == "flaky" && d.Attempt < 3:
			return errors.New("try again")
		case string(d.Value) == "bad":
			return fmt.Errorf("%w: it makes no sense", client.ErrReject)
		}
		return nil
	})
	slices.Sort(calls)
	if want := []string{"bad1", "fine1", "flaky1", "flaky2", "flaky3", "good1"}; err != nil || !slices.Equal(calls, want) {
		t.Errorf("Run = %v, calls = %q, want no error and %q", err, calls, want)
	}
	if n := left(b); n != 0 {
		t.Errorf("records that the group still has to process = %d, want 0", n)
	}
}

// The processing of the record takes three times as long as its lock lasts. Without renewals of the lock, the other member would get the record.
func TestQueueConsumerRenewsLocks(t *testing.T) {
	t.Parallel()
	_, c := jobs(t, "long")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var mu sync.Mutex
	var attempts []int
	var members sync.WaitGroup
	for range 2 {
		members.Go(func() {
			q, err := c.NewQueueConsumer("workers", client.Topics("jobs"))
			if err == nil {
				err = q.Run(ctx, func(ctx context.Context, d client.Delivery) error {
					mu.Lock()
					attempts = append(attempts, d.Attempt)
					mu.Unlock()
					defer cancel()
					select {
					case <-time.After(3 * nativetest.ShareLock):
						return nil
					case <-ctx.Done():
						return context.Cause(ctx)
					}
				})
			}
			if err != nil {
				t.Errorf("Run = %v, want no error", err)
			}
		})
	}
	members.Wait()
	if !slices.Equal(attempts, []int{1}) {
		t.Errorf("attempts = %v, want only the first", attempts)
	}
}

// The member has three records when its context ends. It finishes the first, and gives the others back, so that another member gets them at once.
func TestQueueConsumerFinishesWorkBeforeItLeaves(t *testing.T) {
	t.Parallel()
	_, c := jobs(t, "a", "b", "c")
	first, stop := context.WithCancel(t.Context())
	q, err := c.NewQueueConsumer("workers", client.Topics("jobs"))
	if err != nil {
		t.Fatal(err)
	}
	done := 0
	if err := q.Run(first, func(ctx context.Context, _ client.Delivery) error {
		stop()
		done++
		return ctx.Err()
	}); err != nil || done != 1 {
		t.Fatalf("Run = %v after %d records, want no error after 1", err, done)
	}
	second, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	if err := q.Run(second, func(context.Context, client.Delivery) error {
		if done++; done == 3 {
			stop()
		}
		return nil
	}); err != nil || done != 3 {
		t.Errorf("Run of the next member = %v, records of both = %d, want no error and 3", err, done)
	}
}

// The first two heartbeats fail. Later the member loses its record, so the acknowledgement fails, and the record is delivered again.
func TestQueueConsumerReportsFailuresUntilSuccess(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		key := wire.ShareKey{Group: "workers", TopicPartition: wire.TopicPartition{Topic: b.CreateTopic("t", 1)}}
		heartbeats, acknowledgements := new(clusterReports), new(retries)
		c := must(client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: n.dial, OnRetry: func(topic string, partition int32, err error) {
			heartbeats.retry(topic, partition, err)
			acknowledgements.retry(topic, partition, err)
		}}))
		p := newProducer(t, c)
		o := produce(t, p, "job")
		var member atomic.Value
		failures := 0
		b.FailGroups(func(q wire.GroupRequest) error {
			if h, ok := q.(*wire.ShareHeartbeat); ok && failures < 2 {
				failures++
				member.Store(h.Member)
				return wire.CoordinatorLoadInProgress
			}
			return nil
		})
		ctx, stop := context.WithCancel(t.Context())
		err := must(c.NewQueueConsumer("workers", client.Topics("t"))).Run(ctx, func(ctx context.Context, d client.Delivery) error {
			if d.Attempt == 2 {
				stop()
				return nil
			}
			return b.ShareAcknowledge(&wire.ShareAcknowledge{ShareKey: key, Member: member.Load().(wire.MemberID), Release: true})(ctx)
		})
		closeAll(t, p, c)
		if err := errors.Join(err, o.err()); err != nil {
			t.Error(err)
		}
		if n, err := heartbeats.last(); n != 3 || err != nil {
			t.Errorf("calls of OnRetry for heartbeats = %v, want 2 failures and then nil", heartbeats.errs)
		}
		if n, over := acknowledgements.failures(wire.InvalidRecordState); n != 1 || !over {
			t.Errorf("calls of OnRetry for the partition = %v, want INVALID_RECORD_STATE and then nil", acknowledgements.errs)
		}
	})
}

// revokingBroker can revoke the partitions of the only member of a share group.
type revokingBroker struct {
	*nativetest.Broker

	revoked atomic.Bool     // the next heartbeat takes all partitions from the member
	atFetch bool            // revoke the partitions while the first records are on their way to the member
	fetch   wire.ShareFetch // last request for records
}

// revoke takes all partitions from the member, and waits until the member has learned this from a heartbeat.
func (b *revokingBroker) revoke() {
	b.revoked.Store(true)
	time.Sleep(nativetest.ShareLock / 6) // long enough for two heartbeats, but too short for the renewal of a lock
}

func (b *revokingBroker) AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	reply, err := b.Broker.AskGroup(ctx, q)
	if h, ok := reply.(*wire.ShareHeartbeatReply); ok && b.revoked.CompareAndSwap(true, false) {
		h.Assigned, h.Assignment = true, nil
	}
	return reply, err
}

func (b *revokingBroker) ShareFetch(ctx context.Context, q *wire.ShareFetch) wire.ShareFetched {
	b.fetch = *q
	fetched := b.Broker.ShareFetch(ctx, q)
	if b.atFetch && len(fetched.Acquired) > 0 {
		b.revoke()
	}
	return fetched
}

// runWithRevokingBroker produces a record, and processes it with a QueueConsumer. It returns the calls of OnRetry for the partition.
func runWithRevokingBroker(t *testing.T, n *network, b *revokingBroker, process func(context.Context, client.Delivery) error) *retries {
	t.Helper()
	b.CreateTopic("t", 1)
	n.servers["b1:9092"] = native.New(native.DefaultConfig(), b, b, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
	c, reports := n.clientWithRetries()
	p := newProducer(t, c)
	o := produce(t, p, "job")
	ctx, stop := context.WithTimeout(t.Context(), 10*nativetest.ShareLock)
	defer stop()
	err := must(c.NewQueueConsumer("workers", client.Topics("t"))).Run(ctx, process)
	closeAll(t, p, c)
	if err := errors.Join(err, o.err()); err != nil {
		t.Error(err)
	}
	return reports
}

func TestQueueConsumerAcknowledgesRecordsThatArriveAfterRevocation(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		calls := 0
		runWithRevokingBroker(t, n, &revokingBroker{Broker: b, atFetch: true}, func(context.Context, client.Delivery) error {
			calls++
			return nil
		})
		if f := b.ShareFigures("workers", "t", 0); calls != 1 || f.Acquired+f.Waiting != 0 {
			t.Errorf("processed records = %d, records that the group still has to process = %d, want 1 and 0", calls, f.Acquired+f.Waiting)
		}
	})
}

// The member loses its record after the group has revoked the partition, so the acknowledgement fails. The member sends no
// further request for this partition, so no later success can show that the failure is over. The client must still call
// OnRetry with nil, which reports the end of the failure.
func TestQueueConsumerReportsEndOfFailureInRevokedPartition(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		revoking := &revokingBroker{Broker: b}
		reports := runWithRevokingBroker(t, n, revoking, func(ctx context.Context, _ client.Delivery) error {
			revoking.revoke()
			q := &revoking.fetch
			return b.ShareAcknowledge(&wire.ShareAcknowledge{ShareKey: q.ShareKey, Member: q.Member, Release: true})(ctx)
		})
		if n, over := reports.failures(wire.InvalidRecordState); n != 1 || !over {
			t.Errorf("calls of OnRetry = %v, want INVALID_RECORD_STATE and then nil", reports.errs)
		}
	})
}

// slowFetches is a broker whose answers to fetches arrive after those to acknowledgements.
type slowFetches struct{ *nativetest.Broker }

func (b slowFetches) ShareFetch(ctx context.Context, q *wire.ShareFetch) wire.ShareFetched {
	time.Sleep(time.Millisecond) // virtual time
	return b.Broker.ShareFetch(ctx, q)
}

func TestQueueConsumerServesPartitionsInTurn(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		const partitions, calls = 2, 20
		b.CreateTopic("t", partitions)
		slow := slowFetches{b}
		n.servers["b1:9092"] = native.New(native.DefaultConfig(), slow, slow, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
		c, _ := n.clientWithRetries()
		p := newProducer(t, c)
		for i := range 10 * calls {
			if _, err := p.ProduceSync(t.Context(), client.Record{Topic: "t", Key: fmt.Append(nil, i)}); err != nil {
				t.Fatal(err)
			}
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var served [partitions]int
		err := must(c.NewQueueConsumer("workers", client.Topics("t"))).Run(ctx, func(_ context.Context, d client.Delivery) error {
			time.Sleep(time.Second) // virtual time; so the member fetches one record at a time
			if served[d.Partition]++; served[0]+served[1] == calls {
				stop()
			}
			return nil
		})
		closeAll(t, p, c)
		if err != nil || served != [partitions]int{calls / 2, calls / 2} {
			t.Errorf("Run = %v, records of each partition = %v, want no error and %d of each", err, served, calls/2)
		}
	})
}

func TestQueueConsumerEndsWithItsClient(t *testing.T) {
	_, c := jobs(t, "a")
	q, err := c.NewQueueConsumer("workers", client.Topics("jobs"))
	if err != nil {
		t.Fatal(err)
	}
	err = q.Run(t.Context(), func(context.Context, client.Delivery) error { return c.Close() })
	if !errors.Is(err, client.ErrClosed) {
		t.Errorf("Run after the client was closed = %v, want ErrClosed", err)
	}
	if err := q.Run(t.Context(), nil); !errors.Is(err, client.ErrClosed) {
		t.Errorf("Run with a closed client = %v, want ErrClosed", err)
	}
}

func TestQueueConsumerRefusesInvalidOptions(t *testing.T) {
	c := connect(t, "127.0.0.1:1")
	for what, options := range map[string][]client.QueueOption{
		"no topics":       nil,
		"the option From": {client.Topics("jobs"), client.From(client.End())},
		"partitions":      {client.Partition("jobs", 0, client.End())},
		"no workers":      {client.Topics("jobs"), client.Workers(0)},
		"a configuration that removes the topics": {client.Topics("jobs"), client.WithQueueConfig(client.DefaultQueueConfig())},
	} {
		if _, err := c.NewQueueConsumer("workers", options...); err == nil {
			t.Errorf("NewQueueConsumer with %s = no error, want one", what)
		}
	}
	if _, err := c.NewQueueConsumer("", client.Topics("jobs")); err == nil {
		t.Error("NewQueueConsumer without a group = no error, want one")
	}
}
