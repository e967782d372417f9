package actors

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// shard returns the partition of the transactions topic that has the producer's transactional id.
func (p *txnClient) shard() int32 {
	topic, _ := p.broker().View().Topic(wire.TransactionsTopic)
	return wire.TransactionalID(p.id).Partition(topic.Partitions)
}

// halt sends a halt or a release to the producer's coordinator, which must be on the producer's broker.
func (p *txnClient) halt(ctx context.Context, cut uint64, release bool) error {
	return p.broker().transactions.Halt(ctx, &wire.HaltTransactions{Cut: cut, Shards: []int32{p.shard()}, Release: release}).Errs[0]
}

func TestCommitWaitsForReleaseOrExpiryOfHalt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		c.topic("events", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		for i, lasts := range []time.Duration{wire.LongestHalt / 2, 2 * wire.LongestHalt} {
			cut := uint64(i)
			if err := p.halt(t.Context(), cut, false); err != nil {
				t.Fatalf("halt = %v, want no error", err)
			}
			began, released := time.Now(), make(chan error, 1)
			time.AfterFunc(lasts, func() { released <- p.halt(t.Context(), cut, true) })
			p.send("events")
			p.end(true)
			if took, want := time.Since(began), min(lasts, wire.LongestHalt); took < want || took > want+20*time.Millisecond { // virtual time
				t.Errorf("a commit with a release after %s took %s, want %s", lasts, took, want)
			}
			if err := p.halt(t.Context(), cut, false); !errors.Is(err, wire.InvalidRequest) {
				t.Errorf("repeated halt = %v, want %v", err, wire.InvalidRequest)
			}
			if err := <-released; (err == nil) != (lasts < wire.LongestHalt) {
				t.Errorf("release after %s = %v, want an error only after %s", lasts, err, wire.LongestHalt)
			}
		}
	})
}

func TestHaltHasResultForEachShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		if halted := c.transactions.Halt(t.Context(), &wire.HaltTransactions{Cut: 9, Shards: []int32{0}}); !errors.Is(halted.Errs[0], wire.NotCoordinator) {
			t.Errorf("halt without a transactions topic = %v, want %v", halted.Errs[0], wire.NotCoordinator)
		}
		var refuses atomic.Bool // if true, no partition accepts a marker
		write := c.transactions.WriteMarker
		c.transactions.WriteMarker = func(topic wire.TopicID, partition int32, m *wire.TransactionMarker, done func(error)) {
			if refuses.Load() {
				done(wire.NotEnoughReplicas)
				return
			}
			write(topic, partition, m, done)
		}
		c.topic("events", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		other := newTxnClient(t, "other", wire.TransactionV2, func() *testBroker { return c })
		refuses.Store(true)
		p.send("events")
		p.end(true)

		halted := c.transactions.Halt(t.Context(), &wire.HaltTransactions{Cut: 1, Shards: []int32{p.shard(), other.shard(), -1, 1 << 20}})
		for i, want := range []error{wire.RequestTimedOut, nil, wire.NotCoordinator, wire.NotCoordinator} {
			if !errors.Is(halted.Errs[i], want) {
				t.Errorf("result %d of the halt = %v, want %v", i, halted.Errs[i], want)
			}
		}

		// A halt whose caller stops waiting ends at once, so the next cut is not refused.
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := p.halt(ctx, 2, false); !errors.Is(err, wire.RequestTimedOut) {
			t.Errorf("cancelled halt = %v, want %v", err, wire.RequestTimedOut)
		}
		refuses.Store(false)
		if err := p.halt(t.Context(), 3, false); err != nil || p.describe().State != wire.TransactionCompleteCommit {
			t.Errorf("halt after a cancelled one = %v in the state %s, want no error once the commit is complete", err, p.describe().State)
		}
	})
}
