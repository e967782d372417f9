package client_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

func transactional(t *testing.T, c *client.Client, id string, options ...client.ProducerOption) *client.TransactionalProducer {
	t.Helper()
	return must(c.NewTransactionalProducer(id, options...))
}

func begin(t *testing.T, p *client.TransactionalProducer, values ...string) *client.Transaction {
	t.Helper()
	tx, err := p.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range values {
		if err := tx.Produce(t.Context(), client.Record{Topic: "t", Value: []byte(v)}); err != nil {
			t.Fatal(err)
		}
	}
	return tx
}

// readable returns the values that consumers can read in partition 0 of topic t.
func readable(t *testing.T, c *client.Client, opts client.FetchOptions) []string {
	t.Helper()
	fetched, err := c.Fetch(t.Context(), "t", 0, 0, opts)
	if err != nil {
		t.Fatal(err)
	}
	return valuesOf(fetched.Records, 0)
}

// awaitWritten waits until topic t has n records. Uncommitted records count, too.
func awaitWritten(t *testing.T, c *client.Client, n int) {
	t.Helper()
	for len(readable(t, c, client.FetchOptions{ReadUncommitted: true, MaxBytes: 10 << 20})) < n {
		time.Sleep(time.Millisecond)
	}
}

func expectReadable(t *testing.T, c *client.Client, want ...string) {
	t.Helper()
	if got := readable(t, c, client.FetchOptions{}); !slices.Equal(got, want) {
		t.Errorf("committed values = %q, want %q", got, want)
	}
}

// inTransactions runs a test in a synctest bubble, with a client, and a topic t of one partition.
func inTransactions(t *testing.T, f func(t *testing.T, n *network, b *nativetest.Broker, c *client.Client)) {
	t.Helper()
	inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
		b.CreateTopic("t", 1)
		c := n.client()
		f(t, n, b, c)
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}

func TestConsumersReadCommittedTransactionsOnly(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p")
		aborted := begin(t, p, "aborted")
		awaitWritten(t, c, 1)
		aborted.Abort()
		tx := begin(t, p, "committed 1", "committed 2")
		if err := tx.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		tx.Abort()
		open := begin(t, p, "open")
		awaitWritten(t, c, 4)
		other := newProducer(t, c)
		must(other.ProduceSync(t.Context(), client.Record{Topic: "t", Value: []byte("plain")}))
		expectReadable(t, c, "committed 1", "committed 2")
		if got := readable(t, c, client.FetchOptions{ReadUncommitted: true}); !slices.Contains(got, "plain") {
			t.Errorf("values with ReadUncommitted = %q, want also the record after the open transaction", got)
		}
		if err := open.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := readable(t, c, client.FetchOptions{}); len(got) != 4 {
			t.Errorf("committed values at the end = %q, want 4 values", got)
		}
		if err := p.Close(); err != nil {
			t.Errorf("Close = %v, want nil", err)
		}
	})
}

func TestConsumerContinuesAfterManyAbortedRecords(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p", client.WithBatchBytes(10_000))
		tx := begin(t, p)
		for range 100 {
			if err := tx.Produce(t.Context(), client.Record{Topic: "t", Value: make([]byte, 9_000)}); err != nil {
				t.Fatal(err)
			}
		}
		awaitWritten(t, c, 100) // the abort drops records that are not written yet
		tx.Abort()
		if err := begin(t, p, "committed").Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		r := consumer(t, c, client.WithConsumerConfig(smallFetches()), client.Topics("t"))
		if got := valuesOf(read(t, r, 1), 0); !slices.Equal(got, []string{"committed"}) {
			t.Errorf("values = %q, want only the committed one", got)
		}
	})
}

func TestNewTransactionalProducerFencesTheOlderOne(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, c *client.Client) {
		old := transactional(t, c, "p")
		tx := begin(t, old, "of the older producer")
		next := transactional(t, c, "p")
		if err := begin(t, next, "of the newer producer").Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(t.Context()); !errors.Is(err, client.ErrFenced) {
			t.Errorf("Commit of the older producer = %v, want ErrFenced", err)
		}
		if _, err := old.Begin(t.Context()); !errors.Is(err, client.ErrFenced) {
			t.Errorf("Begin of the older producer = %v, want ErrFenced", err)
		}
		expectReadable(t, c, "of the newer producer")
	})
}

// loseAnswers makes the broker carry out requests to end a transaction, but drop each answer for which lose returns true.
func loseAnswers(b *nativetest.Broker, lose func() bool) {
	b.InterceptTransactions(func(q wire.TransactionRequest, answer func() wire.TransactionReply) (wire.TransactionReply, error) {
		reply := answer()
		if _, ends := q.(*wire.EndTransaction); ends && lose() {
			return nil, wire.RequestTimedOut
		}
		return reply, nil
	})
}

func TestCommitIsRepeatedUntilItsOutcomeIsKnown(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, b *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p")
		lost := 0
		loseAnswers(b, func() bool { lost++; return lost <= 3 })
		if err := begin(t, p, "a").Commit(t.Context()); err != nil {
			t.Errorf("Commit after three lost answers = %v, want nil", err)
		}
		if err := begin(t, p, "b").Commit(t.Context()); err != nil {
			t.Errorf("the next Commit = %v, want nil", err)
		}
		expectReadable(t, c, "a", "b")
	})
}

func TestCommitWithoutAnswerCanBeCalledAgain(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, b *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p")
		loseAnswers(b, func() bool { return true })
		tx := begin(t, p, "a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := tx.Commit(ctx); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrAborted) {
			t.Errorf("Commit without an answer = %v, want an unknown outcome", err)
		}
		loseAnswers(b, func() bool { return false })
		if err := tx.Commit(t.Context()); err != nil {
			t.Errorf("second Commit = %v, want nil", err)
		}
		expectReadable(t, c, "a")
	})
}

func TestTransactRepeatsTransactionThatBrokersAborted(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, b *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p")
		calls := 0
		err := p.Transact(t.Context(), func(tx *client.Transaction) error {
			calls++
			if err := tx.Produce(t.Context(), client.Record{Topic: "t", Value: []byte{'0' + byte(calls)}}); err != nil {
				return err
			}
			if calls < 3 {
				awaitWritten(t, c, calls)
				b.ExpireTransactions()
			}
			return nil
		})
		if err != nil || calls != 3 {
			t.Errorf("Transact = %v after %d calls, want nil after 3", err, calls)
		}
		expectReadable(t, c, "3")
	})
}

func TestTransactReturnsErrorOfFunctionAndAborts(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p")
		refusal := errors.New("no")
		calls := 0
		if err := p.Transact(t.Context(), func(tx *client.Transaction) error {
			calls++
			_ = tx.Produce(t.Context(), client.Record{Topic: "t"})
			return refusal
		}); !errors.Is(err, refusal) || calls != 1 {
			t.Errorf("Transact = %v after %d calls, want the error of the function after one", err, calls)
		}
		tooLarge := client.Record{Topic: "t", Value: make([]byte, 2<<20)}
		if err := p.Transact(t.Context(), func(tx *client.Transaction) error {
			calls++
			_ = tx.Produce(t.Context(), tooLarge)
			return nil
		}); !errors.Is(err, client.ErrAborted) || !errors.Is(err, client.ErrMessageTooLarge) || calls != 2 {
			t.Errorf("Transact with a record that is too large = %v after %d calls, want ErrAborted and MESSAGE_TOO_LARGE after one", err, calls-1)
		}
		expectReadable(t, c)
	})
}

func TestTransactionWithoutCommitIsAbortedAfterTimeout(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p", client.WithTransactionTimeout(time.Minute))
		began := time.Now()
		uncommitted := begin(t, p, "uncommitted")
		if err := begin(t, p, "next").Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited < time.Minute || waited > time.Minute+time.Second {
			t.Errorf("Begin after a transaction without Commit took %v, want the transaction's timeout of a minute", waited)
		}
		if err := uncommitted.Commit(t.Context()); !errors.Is(err, client.ErrAborted) {
			t.Errorf("Commit after the timeout = %v, want ErrAborted", err)
		}
		expectReadable(t, c, "next")
	})
}

func TestTransactRepeatsAtMostTwiceAfterTimeouts(t *testing.T) {
	for name, c := range map[string]struct{ slow, calls int }{"suspended once": {1, 2}, "always too slow": {1000, 3}} {
		t.Run(name, func(t *testing.T) {
			inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, cl *client.Client) {
				calls := 0
				err := transactional(t, cl, "p").Transact(t.Context(), func(tx *client.Transaction) error {
					if calls++; calls <= c.slow {
						time.Sleep(2 * time.Minute)
					}
					return tx.Produce(t.Context(), client.Record{Topic: "t"})
				})
				if calls != c.calls || (err != nil) != (c.slow > 1) || err != nil && !errors.Is(err, client.ErrAborted) {
					t.Errorf("Transact = %v after %d calls; want %d calls, and ErrAborted = %t", err, calls, c.calls, c.slow > 1)
				}
			})
		})
	}
}

func TestTransactSurvivesOutageOfBrokers(t *testing.T) {
	inTransactions(t, func(t *testing.T, n *network, _ *nativetest.Broker, c *client.Client) {
		p := transactional(t, c, "p")
		if err := begin(t, p, "before").Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.setDown(true)
		time.AfterFunc(5*time.Minute, func() { n.setDown(false) })
		err := p.Transact(t.Context(), func(tx *client.Transaction) error {
			return tx.Produce(t.Context(), client.Record{Topic: "t", Value: []byte("after")})
		})
		if err != nil {
			t.Errorf("Transact over an outage of 5 minutes = %v, want nil", err)
		}
		expectReadable(t, c, "before", "after")
	})
}

func TestClientCloseEndsOpenTransactions(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, c *client.Client) {
		tx := begin(t, transactional(t, c, "p"), "a")
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(t.Context()); !errors.Is(err, client.ErrClosed) {
			t.Errorf("Commit after Client.Close = %v, want ErrClosed", err)
		}
	})
}
