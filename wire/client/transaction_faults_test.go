package client_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// pipeline is a group of programs that copy records from topic "in" to topic "t". At random times, a program dies and
// starts again.
type pipeline struct {
	t       *testing.T
	n       *network
	ctx     context.Context
	running sync.WaitGroup

	mu    sync.Mutex
	crash map[int]context.CancelFunc
}

// run runs the program with this number until the end of the test.
func (p *pipeline) run(number int) {
	for p.ctx.Err() == nil {
		ctx, crash := context.WithCancel(p.ctx)
		p.mu.Lock()
		p.crash[number] = crash
		p.mu.Unlock()
		if err := p.copy(ctx, number); err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrFenced) {
			var stopped *client.PartitionError // Poll returns this error after a transaction with an unknown outcome
			if !errors.As(err, &stopped) {
				p.t.Errorf("program %d failed with %v, want only ErrFenced or a PartitionError", number, err)
			}
		}
		crash()
	}
}

// copy runs the program until ctx ends. The program then neither leaves its group nor ends its transaction.
func (p *pipeline) copy(ctx context.Context, number int) error {
	c, err := client.NewWith(client.Config{Addrs: []string{"b1:9092"}, Dial: p.n.dial, Software: "program " + strconv.Itoa(number)})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	producer := must(c.NewTransactionalProducer(fmt.Sprint("p", number), client.WithTransactionTimeout(20*time.Second)))
	g := must(c.NewGroupConsumer("g", client.Topics("in"), client.ManualCommit(), client.WithMaxPollRecords(7)))
	for {
		if err := g.Transact(ctx, producer, func(tx *client.Transaction, records []client.Record) error {
			for _, r := range records {
				if err := tx.Produce(ctx, client.Record{Topic: "t", Value: r.Value}); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			return err
		}
	}
}

// disturb causes one fault.
func (p *pipeline) disturb(random *rand.Rand, b *nativetest.Broker) {
	number := random.IntN(3)
	switch random.IntN(6) {
	case 0:
		p.n.cut()
	case 1:
		p.n.setDown(true)
		time.Sleep(time.Duration(random.IntN(5000)) * time.Millisecond)
		p.n.setDown(false)
	case 2:
		b.ExpireTransactions()
	case 3:
		b.Expire("g", "program "+strconv.Itoa(number))
	default:
		p.mu.Lock()
		p.crash[number]()
		p.mu.Unlock()
		time.Sleep(time.Second)
		b.Expire("g", "program "+strconv.Itoa(number)) // ends the session of the program, which has not left the group
	}
}

func TestGroupTransactCopiesExactlyOnceUnderFaults(t *testing.T) {
	const records = 150 // in each partition
	for seed := range seedCount(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
				b.CreateTopic("in", 3)
				b.CreateTopic("t", 1)
				c := n.client()
				for partition := range int32(3) {
					fill(t, c, "in", partition, values(strconv.Itoa(int(partition)), records)...)
				}
				random := rand.New(rand.NewPCG(seed, 0))
				var mu sync.Mutex
				b.InterceptTransactions(func(_ wire.TransactionRequest, answer func() wire.TransactionReply) (wire.TransactionReply, error) {
					mu.Lock()
					lot := random.IntN(10)
					mu.Unlock()
					if lot == 0 {
						return nil, wire.CoordinatorNotAvailable
					}
					reply := answer()
					if lot == 1 {
						return nil, wire.RequestTimedOut
					}
					return reply, nil
				})
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				p := &pipeline{t: t, n: n, ctx: ctx, crash: make(map[int]context.CancelFunc)}
				for number := range 3 {
					p.running.Go(func() { p.run(number) })
				}
				time.Sleep(time.Millisecond) // lets all programs begin, since disturb needs their entries in pipeline.crash
				faults := rand.New(rand.NewPCG(seed, 1))
				copied := func() bool {
					return b.Committed("g", "in", 0) == records && b.Committed("g", "in", 1) == records && b.Committed("g", "in", 2) == records
				}
				for !copied() && ctx.Err() == nil {
					time.Sleep(time.Duration(faults.IntN(300)) * time.Millisecond)
					p.disturb(faults, b)
				}
				cancel()
				p.running.Wait()
				b.ExpireTransactions()
				seen := make(map[string]int)
				for _, v := range readable(t, c, client.FetchOptions{MaxBytes: 1 << 30}) {
					seen[v]++
				}
				for v, n := range seen {
					if n != 1 {
						t.Errorf("%q was copied %d times, want once", v, n)
					}
				}
				if len(seen) != 3*records {
					t.Errorf("%d records were copied, want %d", len(seen), 3*records)
				}
				if err := c.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
