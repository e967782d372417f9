package actors

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// commitRequest returns a request to commit an offset of group billing in the client's open transaction.
func (p *txnClient) commitRequest(offset wire.Offset) *wire.CommitOffsets {
	q := commitOf("billing", "orders", offset)
	q.Transaction = &wire.TransactionalCommit{ID: wire.TransactionalID(p.id), Identity: p.identity, Version: p.version}
	return q
}

func (p *txnClient) commitOffset(offset wire.Offset) {
	p.t.Helper()
	reply, err := p.broker().Forwarder().AskGroup(p.t.Context(), p.commitRequest(offset))
	if err == nil {
		err = reply.Failure()
	}
	if err != nil {
		p.t.Fatalf("commit of offset %d in a transaction = %v, want no error", offset, err)
	}
}

// marker returns the marker that commits the client's open transaction.
func (p *txnClient) marker() *wire.TransactionMarker {
	next := p.identity
	next.Epoch++
	return &wire.TransactionMarker{Identity: next, Commit: true, Version: p.version}
}

// writeGroupMarker writes a marker to the partition with the records of group billing.
func (c *testBroker) writeGroupMarker(m *wire.TransactionMarker) <-chan error {
	done := make(chan error, 1)
	c.groups.WriteMarker(c.billingShard().Partition.TP.Partition, m, func(err error) { done <- err })
	synctest.Wait()
	return done
}

// stableOffset returns the committed offset of group billing for topic orders, once no transaction has a pending offset.
func (c *testBroker) stableOffset() wire.Offset {
	c.t.Helper()
	for range 600 {
		q := fetchOf("billing", "orders")
		q.Stable = true
		reply, err := c.askWithRetry(q)
		if err != nil {
			c.t.Fatal(err)
		}
		offset := reply.(*wire.FetchedOffsets).Offsets[0]
		if offset.Err == nil {
			return offset.Offset
		}
		if !errors.Is(offset.Err, wire.UnstableOffsetCommit) {
			c.t.Fatal(offset.Err)
		}
		time.Sleep(100 * time.Millisecond) // virtual time
	}
	c.t.Fatal("the offset has been unstable for a minute")
	return wire.NoOffset
}

// expectPending checks that the committed offset of group billing has not changed, and that an open transaction is about to
// change it.
func (c *testBroker) expectPending(committed wire.Offset) {
	c.t.Helper()
	c.expectCommitted("billing", "orders", committed)
	q := fetchOf("billing", "orders")
	q.Stable = true
	if reply, err := c.askWithRetry(q); err != nil || !errors.Is(reply.(*wire.FetchedOffsets).Offsets[0].Err, wire.UnstableOffsetCommit) {
		c.t.Errorf("stable offset while the transaction is open = %+v, %v, want UNSTABLE_OFFSET_COMMIT", reply, err)
	}
}

func TestOffsetsAreCommittedWithTheirTransaction(t *testing.T) {
	kill := func(name string) func(*testBroker) {
		return func(c *testBroker) {
			if err := c.Kill(name, "panic"); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	for name, meanwhile := range map[string]func(c *testBroker){
		"nothing happens":           func(*testBroker) {},
		"the group's actor panics":  kill("group/billing"),
		"the shard is loaded again": func(c *testBroker) { c.sys.Stop(c.billingShard().PID) },
	} {
		t.Run(name, func(t *testing.T) {
			withOrders(t, func(t *testing.T, c *testBroker) {
				c.commitOffset("billing", "orders", 1)
				p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
				p.commitOffset(5)
				c.expectPending(1)
				meanwhile(c)
				c.expectPending(1)
				meanwhile(c)
				p.end(false)
				if got := c.stableOffset(); got != 1 {
					t.Errorf("offset after an aborted transaction = %d, want 1", got)
				}
				p.commitOffset(6)
				p.end(true)
				meanwhile(c)
				if got := c.stableOffset(); got != 6 {
					t.Errorf("offset after a committed transaction = %d, want 6", got)
				}
			})
		})
	}
}

func TestNextCoordinatorOfTheGroupKeepsPendingOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, coordinator := billing(t)
		defer cl.end()
		for _, version := range []wire.TransactionVersion{wire.TransactionV1, wire.TransactionV2} {
			before := coordinator.stableOffset()
			p := newTxnClient(t, "tx", version, cl.any)
			if version == wire.TransactionV1 {
				p.mustAsk(&wire.AddGroupOffsets{ID: "tx", Identity: p.identity, Group: "billing"})
			}
			p.commitOffset(before + 5)
			cl.kill(coordinator.Self())
			next := cl.coordinator("billing")
			next.expectPending(before)
			p.end(true)
			if got := next.stableOffset(); got != before+5 {
				t.Errorf("version %d: offset after the transaction = %d, want %d", version, got, before+5)
			}
			cl.start(coordinator.Self())
			cl.awaitReady()
			cl.awaitVoters(1, 2, 3)
			coordinator = cl.coordinator("billing")
		}
	})
}

// After a restart, groups without members have no actor until a client uses them.
func TestTransactionEndsInGroupWithoutActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := crashfs.New()
		c := start(t, disk)
		c.topic("orders", 1)
		c.commitOffset("billing", "orders", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		p.commitOffset(5)
		c.end()
		c = start(t, disk)
		defer c.end()
		p.end(true)
		time.Sleep(10 * time.Second) // virtual time, until the markers are written
		if c.coordinated("billing") {
			t.Fatal("the group has an actor although no client has used it")
		}
		if got := c.stableOffset(); got != 5 {
			t.Errorf("offset after the transaction = %d, want 5", got)
		}
	})
}

func TestSlowTransactionCoordinatorDelaysOnlyItsClient(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		neighbour := neighbourGroup()
		c.commitOffset("billing", "orders", 1)
		c.commitOffset(neighbour, "orders", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		slow := answering{holds: true}
		slow.answerFor(c.Broker)
		commit := c.askAsync(p.commitRequest(5))
		expectNoReply(t, commit, "to the commit in the transaction")
		began := time.Now()
		c.commitOffset(neighbour, "orders", 2)
		c.commitOffset("billing", "orders", 2)
		if took := time.Since(began); took > 0 {
			t.Errorf("other commits took %v of virtual time, want none", took)
		}
		slow.release()
		if err := <-commit; err != nil {
			t.Errorf("commit in the transaction = %v, want no error", err)
		}
		c.expectPending(2)
	})
}

func TestOffsetCommitInEndedTransactionIsRefused(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		p.commitOffset(5)
		late := p.commitRequest(6)
		p.end(true)
		if got := c.stableOffset(); got != 5 {
			t.Errorf("offset after the transaction = %d, want 5", got)
		}
		if err := <-c.askAsync(late); !errors.Is(err, wire.InvalidProducerEpoch) {
			t.Errorf("late commit = %v, want INVALID_PRODUCER_EPOCH", err)
		}
		if got := c.stableOffset(); got != 5 {
			t.Errorf("offset after the late commit = %d, want 5", got)
		}
	})
}

func TestGroupIsRemovedWhenItsOnlyTransactionIsAborted(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		p.commitOffset(5)
		if list := c.ListGroups(t.Context(), &wire.ListGroups{}); len(list.Groups) != 1 || list.Groups[0].State != wire.GroupEmpty {
			t.Errorf("groups while the transaction is open = %+v, want billing, which is empty", list.Groups)
		}
		p.end(false)
		time.Sleep(time.Second) // virtual time
		if list := c.ListGroups(t.Context(), &wire.ListGroups{}); len(list.Groups) != 0 || c.coordinated("billing") {
			t.Errorf("groups after the abort = %+v, and group billing still has an actor: %v; want no group and no actor",
				list.Groups, c.coordinated("billing"))
		}
	})
}

func TestGroupsAreLoadedAgainAfterAMarkerTimedOut(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		p.commitOffset(5)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		done := c.writeGroupMarker(p.marker())
		commit := c.askAsync(commitOf("billing", "orders", 9))
		time.Sleep(16 * time.Second) // virtual time
		if marker, commit := <-done, <-commit; !errors.Is(marker, wire.NotCoordinator) || !errors.Is(commit, wire.NotCoordinator) {
			t.Errorf("errors of the marker and of the commit while the disk hangs = %v and %v, want NOT_COORDINATOR for both", marker, commit)
		}
		gate.Release()
		// The write of the marker has timed out, but the marker is in the log. The commit of offset 9 was never appended, since it waited for the marker.
		if got := c.stableOffset(); got != 5 {
			t.Errorf("offset = %d, want 5 from the transaction", got)
		}
	})
}

func TestTransactionEndsWhileItsGroupIsLoadedAgain(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		neighbour := neighbourGroup()
		c.commitOffset(neighbour, "orders", 1)
		c.commitOffset("billing", "orders", 1)
		p := newTxnClient(t, "tx", wire.TransactionV2, func() *testBroker { return c })
		p.commitOffset(5)
		gate := c.disk.Hold("/data")
		defer gate.Release()
		// This request appends a record to the partition of group billing. The record is not committed before gate.Release().
		// The coordinator waits for this record before it loads a group again. So the marker arrives while group billing is being loaded.
		commit := c.askAsync(commitOf(neighbour, "orders", 2))
		synctest.Wait()
		if err := c.Kill("group/billing", "panic"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		done := c.writeGroupMarker(p.marker())
		gate.Release()
		if err := errors.Join(<-commit, <-done); err != nil {
			t.Fatal(err)
		}
		if got := c.stableOffset(); got != 5 {
			t.Errorf("offset = %d, want 5 from the transaction", got)
		}
	})
}
