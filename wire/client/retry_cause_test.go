package client_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// clusterReports stores the errors that OnRetry gets with topic "" and partition -1. They do not belong to a partition: for
// example, a request for metadata has failed.
type clusterReports struct {
	mu   sync.Mutex
	errs []error
}

func (r *clusterReports) retry(topic string, partition int32, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if topic == "" && partition == -1 {
		r.errs = append(r.errs, err)
	}
}

func (r *clusterReports) last() (n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.errs) == 0 {
		return 0, nil
	}
	return len(r.errs), r.errs[len(r.errs)-1]
}

// refused is the text that errors must contain as their cause if no broker listens.
const refused = "no broker answers at b1:9092: connection refused"

// must returns v. It panics if err is not nil.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestOnRetryReportsUnreachableBrokerUntilItAnswers(t *testing.T) {
	for name, use := range map[string]func(ctx context.Context, c *client.Client) error{
		"Produce": func(ctx context.Context, c *client.Client) error {
			p, err := c.NewProducer()
			if err != nil {
				return err
			}
			return errors.Join(p.Produce(ctx, client.Record{Topic: "t", Value: []byte("v")}, nil), p.Close())
		},
		"Poll": func(ctx context.Context, c *client.Client) error {
			r, err := c.NewConsumer(client.Topics("t"))
			if err != nil {
				return err
			}
			_, err = r.Poll(ctx)
			return errors.Join(err, r.Close())
		},
	} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
				b.CreateTopic("t", 1)
				n.setDown(true)
				reports := new(clusterReports)
				c, err := client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: n.dial, OnRetry: reports.retry})
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan error, 1)
				go func() { ended <- use(ctx, c) }()
				time.Sleep(2 * time.Second)
				if n, err := reports.last(); n == 0 || !errors.Is(err, client.ErrConnection) || err != nil && !strings.HasSuffix(err.Error(), refused) {
					t.Errorf("last of %d calls of OnRetry = %v, want one that ends in %q", n, err, refused)
				}
				n.setDown(false)
				time.Sleep(2 * time.Second)
				synctest.Wait()
				if _, err := reports.last(); err != nil {
					t.Errorf("last call of OnRetry after the broker has started = %v, want nil", err)
				}
				cancel()
				if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
				if err := c.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestDeadlineErrorContainsLastCause(t *testing.T) {
	record := client.Record{Topic: "t", Value: []byte("v")}
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		n.setDown(true)
		c := n.client()
		p, r := newProducer(t, c), must(c.NewConsumer(client.Topics("t")))
		g := must(c.NewGroupConsumer("g", client.Topics("t")))
		for name, call := range map[string]func(ctx context.Context) error{
			"Produce":       func(ctx context.Context) error { return p.Produce(ctx, record, nil) },
			"ProduceSync":   func(ctx context.Context) error { _, err := p.ProduceSync(ctx, record); return err },
			"Consumer.Poll": func(ctx context.Context) error { _, err := r.Poll(ctx); return err },
			"group Poll":    func(ctx context.Context) error { _, err := g.Poll(ctx); return err },
			"Fetch": func(ctx context.Context) error {
				_, err := c.Fetch(ctx, "t", 0, 0, client.FetchOptions{})
				return err
			},
			"DeleteRecords":  func(ctx context.Context) error { _, err := c.DeleteRecords(ctx, "t", 0, -1); return err },
			"DescribeTopics": func(ctx context.Context) error { _, err := c.DescribeTopics(ctx); return err },
			"CreateTopic":    func(ctx context.Context) error { return c.CreateTopic(ctx, client.NewTopic{Name: "u"}) },
			"DescribeGroup":  func(ctx context.Context) error { _, err := c.DescribeGroup(ctx, "g"); return err },
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			err := call(ctx)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, client.ErrConnection) || !strings.Contains(err.Error(), refused) {
				t.Errorf("%s = %v, want context.DeadlineExceeded and %q", name, err, refused)
			}
		}
		_ = g.Close() // returns an error, since no broker can be reached
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		closeAll(t, p, c)
	})
}

func TestDeadlineErrorAfterLostConnectionContainsLastCause(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		p, r := newProducer(t, c, client.WithMaxBufferedBytes(400)), must(c.NewConsumer(client.Topics("t")))
		g := must(c.NewGroupConsumer("g", client.Topics("t"), client.From(client.Beginning())))
		o := produce(t, p, "one")
		read(t, r, 1)
		if _, err := g.Poll(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.setDown(true)
		o2 := produce(t, p, "two")
		long := client.Record{Topic: "t", Value: make([]byte, 100)}
		for name, call := range map[string]func(ctx context.Context) error{
			"Flush":                      func(ctx context.Context) error { return p.Flush(ctx) },
			"Produce with a full buffer": func(ctx context.Context) error { return p.Produce(ctx, long, nil) },
			"Poll":                       func(ctx context.Context) error { _, err := r.Poll(ctx); return err },
			"CommitSync":                 func(ctx context.Context) error { return g.CommitSync(ctx) },
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			err := call(ctx)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), refused) {
				t.Errorf("%s = %v, want context.DeadlineExceeded and %q", name, err, refused)
			}
		}
		n.setDown(false)
		read(t, r, 1)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if _, err := r.Poll(ctx); err == nil || err.Error() != context.DeadlineExceeded.Error() {
			t.Errorf("Poll after the failure has ended = %v, want only context.DeadlineExceeded", err)
		}
		if err := errors.Join(p.Flush(t.Context()), o.err(), o2.err(), r.Close(), g.Close()); err != nil {
			t.Error(err)
		}
		closeAll(t, p, c)
	})
}

func TestCloseDoesNotWaitForProducerID(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		if _, err := c.DescribeTopics(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		p, described := newProducer(t, c), make(chan error, 1)
		o := new(outcomes)
		if err := p.Produce(t.Context(), client.Record{Topic: "t"}, o.done); err != nil { // the record lingers, so the producer has no id yet
			t.Fatal(err)
		}
		n.hang("b1")
		go func() {
			_, err := c.DescribeTopics(context.Background(), "t")
			described <- err
		}()
		time.Sleep(100 * time.Millisecond)
		begun := time.Now()
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if took := time.Since(begun); took != 0 {
			t.Errorf("Close with an open request for a producer id took %v, want 0s", took)
		}
		if err := o.err(); !errors.Is(err, client.ErrClosed) {
			t.Errorf("error of the record = %v, want ErrClosed", err)
		}
		if err := <-described; !errors.Is(err, client.ErrClosed) {
			t.Errorf("DescribeTopics during Close = %v, want ErrClosed", err)
		}
	})
}

func TestDeadlineErrorContainsAddressOfBrokerThatDoesNotAnswer(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, _ *nativetest.Broker) {
		n.add("b2", nativetest.New())
		n.setDown(true) // b1 refuses connections
		n.hang("b2")
		c := must(client.NewWith(client.Config{Addrs: []string{"b1:9092", "b2:9092"}, Dial: n.dial}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.DescribeTopics(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.HasSuffix(err.Error(), "no answer from b2:9092") {
			t.Errorf("DescribeTopics = %v, want context.DeadlineExceeded, and b2 as the broker that does not answer", err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}
