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

// hold sends a hold or a release to the producer's coordinator, which must be on the producer's broker.
func (p *txnClient) hold(ctx context.Context, cut uint64, release bool) error {
	return p.broker().transactions.Hold(ctx, &wire.HoldTransactions{Cut: cut, Shards: []int32{p.shard()}, Release: release}).Errs[0]
}

func TestCommitWaitsForReleaseOrExpiryOfHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		c.topic("events", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		for i, lasts := range []time.Duration{wire.LongestHold / 2, 2 * wire.LongestHold} {
			cut := uint64(i)
			if err := p.hold(t.Context(), cut, false); err != nil {
				t.Fatalf("hold = %v, want no error", err)
			}
			began, released := time.Now(), make(chan error, 1)
			time.AfterFunc(lasts, func() { released <- p.hold(t.Context(), cut, true) })
			p.send("events")
			p.end(true)
			if took, want := time.Since(began), min(lasts, wire.LongestHold); took < want || took > want+20*time.Millisecond { // virtual time
				t.Errorf("a commit with a release after %s took %s, want %s", lasts, took, want)
			}
			if err := p.hold(t.Context(), cut, false); !errors.Is(err, wire.InvalidRequest) {
				t.Errorf("repeated hold = %v, want %v", err, wire.InvalidRequest)
			}
			if err := <-released; (err == nil) != (lasts < wire.LongestHold) {
				t.Errorf("release after %s = %v, want an error only after %s", lasts, err, wire.LongestHold)
			}
		}
	})
}

func TestHoldHasResultForEachShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		if held := c.transactions.Hold(t.Context(), &wire.HoldTransactions{Cut: 9, Shards: []int32{0}}); !errors.Is(held.Errs[0], wire.NotCoordinator) {
			t.Errorf("hold without a transactions topic = %v, want %v", held.Errs[0], wire.NotCoordinator)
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

		held := c.transactions.Hold(t.Context(), &wire.HoldTransactions{Cut: 1, Shards: []int32{p.shard(), other.shard(), -1, 1 << 20}})
		for i, want := range []error{wire.RequestTimedOut, nil, wire.NotCoordinator, wire.NotCoordinator} {
			if !errors.Is(held.Errs[i], want) {
				t.Errorf("result %d of the hold = %v, want %v", i, held.Errs[i], want)
			}
		}

		// A hold whose caller stops waiting ends at once, so the next cut is not refused.
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := p.hold(ctx, 2, false); !errors.Is(err, wire.RequestTimedOut) {
			t.Errorf("cancelled hold = %v, want %v", err, wire.RequestTimedOut)
		}
		refuses.Store(false)
		if err := p.hold(t.Context(), 3, false); err != nil || p.describe().State != wire.TransactionCompleteCommit {
			t.Errorf("hold after a cancelled one = %v in the state %s, want no error once the commit is complete", err, p.describe().State)
		}
	})
}
