package client_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// inPipeline runs a test in a synctest bubble. The topic "in" has the input, which a group consumer reads. The topic "t" is empty
// at first, and gets the output.
func inPipeline(t *testing.T, input []string, f func(t *testing.T, b *nativetest.Broker, c *client.Client, p *client.TransactionalProducer, g *client.GroupConsumer)) {
	t.Helper()
	inTransactions(t, func(t *testing.T, _ *network, b *nativetest.Broker, c *client.Client) {
		b.CreateTopic("in", 1)
		fill(t, c, "in", 0, input...)
		g := must(c.NewGroupConsumer("g", client.Topics("in"), client.ManualCommit(), client.WithMaxPollRecords(2)))
		f(t, b, c, transactional(t, c, "p"), g)
		leave(t, g)
	})
}

// shout writes the values of the records to topic "t" in capitals.
func shout(ctx context.Context, tx *client.Transaction, records []client.Record) error {
	for _, r := range records {
		if err := tx.Produce(ctx, client.Record{Topic: "t", Value: []byte(strings.ToUpper(string(r.Value)))}); err != nil {
			return err
		}
	}
	return nil
}

func TestGroupTransactCommitsOutputAndOffsetsTogether(t *testing.T) {
	inPipeline(t, []string{"a", "b", "c"}, func(t *testing.T, b *nativetest.Broker, c *client.Client, p *client.TransactionalProducer, g *client.GroupConsumer) {
		for range 2 {
			if err := g.Transact(t.Context(), p, func(tx *client.Transaction, records []client.Record) error {
				return shout(t.Context(), tx, records)
			}); err != nil {
				t.Fatal(err)
			}
		}
		expectReadable(t, c, "A", "B", "C")
		if got := b.Committed("g", "in", 0); got != 3 {
			t.Errorf("committed offset = %d, want 3", got)
		}
	})
}

func TestGroupTransactPollsSameRecordsAfterAbort(t *testing.T) {
	refusal := errors.New("no")
	for name, abort := range map[string]func(b *nativetest.Broker, c *client.Client) error{
		"by the function": func(*nativetest.Broker, *client.Client) error { return refusal },
		"by the coordinator": func(b *nativetest.Broker, _ *client.Client) error {
			b.ExpireTransactions()
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPipeline(t, []string{"a", "b", "c"}, func(t *testing.T, b *nativetest.Broker, c *client.Client, p *client.TransactionalProducer, g *client.GroupConsumer) {
				var polled []string
				for b.Committed("g", "in", 0) < 3 {
					err := g.Transact(t.Context(), p, func(tx *client.Transaction, records []client.Record) error {
						polled = append(polled, strings.Join(valuesOf(records, 0), ""))
						if err := shout(t.Context(), tx, records); err != nil {
							return err
						}
						if len(polled) == 2 {
							awaitWritten(t, c, 3)
							return abort(b, c)
						}
						return nil
					})
					if err != nil && !errors.Is(err, refusal) {
						t.Fatal(err)
					}
				}
				if want := []string{"ab", "c", "c"}; !slices.Equal(polled, want) {
					t.Errorf("polled records = %q, want %q", polled, want)
				}
				expectReadable(t, c, "A", "B", "C")
			})
		})
	}
}

func TestTransactionIsAbortedAfterMemberLostItsPartitions(t *testing.T) {
	inPipeline(t, []string{"a", "b"}, func(t *testing.T, b *nativetest.Broker, c *client.Client, p *client.TransactionalProducer, g *client.GroupConsumer) {
		var other *client.GroupConsumer
		q := transactional(t, c, "q")
		calls := 0
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		err := g.Transact(ctx, p, func(tx *client.Transaction, records []client.Record) error {
			if calls++; calls > 1 {
				return errors.New("the member has got the partition again")
			}
			b.Expire("g", "troupe-go") // the client id of g
			other = must(c.NewGroupConsumer("g", client.Topics("in"), client.ManualCommit(), client.WithClientID("z")))
			if err := other.Transact(ctx, q, func(tx *client.Transaction, records []client.Record) error {
				return shout(ctx, tx, records)
			}); err != nil {
				return err
			}
			return shout(ctx, tx, records)
		})
		if !errors.Is(err, context.DeadlineExceeded) || calls != 1 {
			t.Errorf("Transact of the expired member = %v after %d calls of the function, want context.DeadlineExceeded after 1, since the other member keeps the partition", err, calls)
		}
		expectReadable(t, c, "A", "B")
		leave(t, other)
	})
}

func TestPollWaitsUntilOutcomeOfTransactionIsKnown(t *testing.T) {
	for name, carriedOut := range map[string]bool{"committed": true, "aborted": false} {
		t.Run(name, func(t *testing.T) {
			inPipeline(t, []string{"a", "b", "c"}, func(t *testing.T, b *nativetest.Broker, _ *client.Client, p *client.TransactionalProducer, g *client.GroupConsumer) {
				// The client gets no answer to EndTransaction while the variable "answering" is false. If carriedOut is true, the
				// coordinator commits the transaction even without an answer.
				var answering atomic.Bool
				b.InterceptTransactions(func(q wire.TransactionRequest, answer func() wire.TransactionReply) (wire.TransactionReply, error) {
					if _, ends := q.(*wire.EndTransaction); !ends || answering.Load() || carriedOut {
						reply := answer()
						if !ends || answering.Load() {
							return reply, nil
						}
					}
					return nil, wire.RequestTimedOut
				})
				short, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				err := g.Transact(short, p, func(tx *client.Transaction, records []client.Record) error {
					return shout(short, tx, records)
				})
				if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, client.ErrAborted) {
					t.Fatalf("Transact without an answer = %v, want an unknown outcome", err)
				}
				time.AfterFunc(10*time.Second, func() {
					if !carriedOut {
						b.ExpireTransactions()
					}
					answering.Store(true)
				})
				records, err := g.Poll(t.Context())
				want := []string{"a", "b"}
				if carriedOut {
					want = []string{"c"}
				}
				if got := valuesOf(records, 0); err != nil || !slices.Equal(got, want) {
					t.Errorf("Poll after the outcome = %q, %v, want %q", got, err, want)
				}
			})
		})
	}
}

func TestMemberThatLosesPartitionDuringTransactionCannotCommit(t *testing.T) {
	inPipeline(t, []string{"a", "b", "c"}, func(t *testing.T, b *nativetest.Broker, _ *client.Client, p *client.TransactionalProducer, g *client.GroupConsumer) {
		records := read(t, g, 2)
		tx := begin(t, p, "ab")
		if err := tx.CommitOffsets(g, client.After(records...)...); err != nil {
			t.Fatal(err)
		}
		b.Expire("g", "troupe-go")
		again := read(t, g, 2) // the member has joined again, and begins at the committed offset
		if err := tx.CommitOffsets(g, client.After(again...)...); err != nil {
			t.Fatal(err)
		}
		if err := tx.Commit(t.Context()); !errors.Is(err, client.ErrAborted) || !errors.Is(err, client.ErrNotOwned) {
			t.Errorf("Commit after the partition was assigned again = %v, want ErrAborted and ErrNotOwned", err)
		}
	})
}

func TestTransactionOverSeveralPollsCommitsBeforePartitionsAreRevoked(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, b *nativetest.Broker, c *client.Client) {
		b.CreateTopic("in", 1)
		fill(t, c, "in", 0, "a", "b", "c")
		p := transactional(t, c, "p")
		tx := begin(t, p)
		committed := false
		g := must(c.NewGroupConsumer("g", client.Topics("in"), client.ManualCommit(), client.WithMaxPollRecords(1), client.OnRevoked(func([]client.PartitionName) {
			if err := tx.Commit(t.Context()); err != nil {
				t.Errorf("Commit in OnRevoked = %v, want nil", err)
			}
			committed = true
		})))
		for range 2 {
			records := read(t, g, 1)
			if err := errors.Join(tx.CommitOffsets(g), shout(t.Context(), tx, records)); err != nil {
				t.Fatal(err)
			}
		}
		if err := g.Pause("in", 0); err != nil {
			t.Fatal(err)
		}
		// The broker gives the partition to this member, because its client id comes first.
		next := must(c.NewGroupConsumer("g", client.Topics("in"), client.ManualCommit(), client.WithClientID("a")))
		pollUntil(t, func() bool { return committed }, g)
		records := pollUntil(t, owns(next, 1), next, g)
		records = append(records, read(t, next, 1-len(records))...)
		if got := valuesOf(records, 0); !slices.Equal(got, []string{"c"}) {
			t.Errorf("records of the next owner = %q, want only the record after the transaction", got)
		}
		expectReadable(t, c, "A", "B")
		leave(t, g, next)
	})
}

func TestTransactRefusesConsumerWithAutoCommit(t *testing.T) {
	inTransactions(t, func(t *testing.T, _ *network, _ *nativetest.Broker, c *client.Client) {
		g := join(t, c)
		p := transactional(t, c, "p")
		if err := g.Transact(t.Context(), p, nil); err == nil || !strings.Contains(err.Error(), "ManualCommit") {
			t.Errorf("Transact with automatic commits = %v, want an error that names ManualCommit", err)
		}
		leave(t, g)
	})
}

func TestEmptyTransactionCommits(t *testing.T) {
	inPipeline(t, []string{"a"}, func(t *testing.T, _ *nativetest.Broker, _ *client.Client, p *client.TransactionalProducer, g *client.GroupConsumer) {
		for range 2 {
			tx := begin(t, p)
			if err := tx.CommitOffsets(g); err != nil { // the member owns nothing yet
				t.Fatal(err)
			}
			if err := tx.Commit(t.Context()); err != nil {
				t.Errorf("Commit of an empty transaction = %v, want nil", err)
			}
		}
	})
}
