package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/troupe-mq/troupe/wire"
)

// consumedPositions has the offsets that a transaction commits, and the consumers that depend on its outcome. The
// mutex of the transaction guards all fields.
//
// After an abort, a consumer must return the records of the transaction again. After a commit, it must not return them
// again. So Poll waits while the outcome is unknown.
type consumedPositions struct {
	positions  []groupPosition
	positioned chan struct{} // closed after moveConsumers has moved or stopped the consumers
	once       sync.Once     // ensures that the channel above is closed only once
}

// groupPosition is the offset that a transaction commits for one partition.
type groupPosition struct {
	group     *GroupConsumer
	partition *consumerPartition // identifies the assignment: the pointer differs after the partition was revoked and assigned again
	offset    GroupOffset
}

func (at *groupPosition) name() PartitionName {
	return PartitionName{Topic: at.offset.Topic, Partition: at.offset.Partition}
}

var errCommitsItself = errors.New("client: the group consumer commits outside of transactions: create it with client.ManualCommit()")

// Transact polls for records, and calls f with these records and a transaction of p. f produces its results in this transaction, which also
// commits the offsets of the polled records. So the results of each polled record are committed exactly once, even after failures. The
// consumer needs ManualCommit.
//
// If f returns an error, the transaction is aborted, and Transact returns that error. The next Poll returns the same records. If the transaction
// is aborted for a temporary reason, or because the group has given the partitions to another member, Transact polls again. So f should have no
// effects outside of the transaction.
func (g *GroupConsumer) Transact(ctx context.Context, p *TransactionalProducer, f func(t *Transaction, records []Record) error) error {
	if g.cfg.AutoCommit {
		return errCommitsItself
	}
	return g.client.repeatAborted(ctx, func() error {
		records, err := g.Poll(ctx)
		if err != nil {
			return err
		}
		positions, err := g.positionsOf(nil)
		if err != nil {
			return err
		}
		begun := false
		err = p.transactOnce(ctx, func(t *Transaction) error {
			begun = true
			if err := t.add(positions); err != nil {
				return err
			}
			return f(t, records)
		})
		if !begun {
			g.reader.rewind(positions)
		}
		return err
	})
}

// CommitOffsets makes the offsets of a group a part of the transaction: they are committed if and only if the transaction is. If
// the call names no offsets, it commits the member's position in each of its partitions.
//
// Call CommitOffsets after every Poll, and before Produce. If Produce is called first and fails, CommitOffsets fails, too. Then the
// transaction does not know the consumer, and cannot move it back. So the next Poll may skip the records of the aborted transaction,
// instead of returning them again. GroupConsumer.Transact keeps the right order.
//
// If the member has lost a partition by the time of Commit, the transaction is aborted, since another member processes the same records.
func (t *Transaction) CommitOffsets(g *GroupConsumer, offsets ...GroupOffset) error {
	if g.cfg.AutoCommit {
		return t.fail(errCommitsItself)
	}
	positions, err := g.positionsOf(offsets)
	if err != nil {
		return t.fail(err)
	}
	return t.add(positions)
}

func (t *Transaction) add(positions []groupPosition) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.checkOpen(); err != nil {
		return err
	}
	for _, at := range positions {
		// If the partition was assigned again meanwhile, the old entry stays, and Commit fails.
		same := func(o groupPosition) bool { return o.group == at.group && o.name() == at.name() }
		if i := slices.IndexFunc(t.positions, same); i < 0 {
			t.positions = append(t.positions, at)
		} else if t.positions[i].partition == at.partition {
			t.positions[i] = at
		}
	}
	return nil
}

// positionsOf returns the offsets together with the current assignments of their partitions. Without offsets, it returns the member's positions.
func (g *GroupConsumer) positionsOf(offsets []GroupOffset) ([]groupPosition, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(offsets) == 0 {
		offsets = g.consumed()
	}
	g.reader.mu.Lock()
	defer g.reader.mu.Unlock()
	positions := make([]groupPosition, len(offsets))
	for i, o := range offsets {
		p := g.reader.find(PartitionName{Topic: o.Topic, Partition: o.Partition})
		if p == nil {
			return nil, &PartitionError{o.Topic, o.Partition, o.Offset, ErrNotOwned}
		}
		positions[i] = groupPosition{g, p, o}
	}
	return positions, nil
}

// byGroup returns the positions of each consumer.
func (t *Transaction) byGroup() map[*GroupConsumer][]groupPosition {
	t.mu.Lock()
	defer t.mu.Unlock()
	groups := make(map[*GroupConsumer][]groupPosition)
	for _, at := range t.positions {
		groups[at.group] = append(groups[at.group], at)
	}
	return groups
}

// sendOffsets sends the offsets to the coordinators of their groups.
func (t *Transaction) sendOffsets(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	of := &wire.TransactionalCommit{ID: t.producer.id, Identity: t.identity, Version: wire.TransactionV2}
	for g, positions := range t.byGroup() {
		t.mu.Lock()
		t.used = true
		t.mu.Unlock()
		if err := g.commitIn(ctx, of, t, positions); err != nil {
			return err
		}
	}
	return nil
}

// commitIn commits offsets as a part of a transaction, after the earlier commits of the member.
func (g *GroupConsumer) commitIn(ctx context.Context, of *wire.TransactionalCommit, t *Transaction, positions []groupPosition) error {
	c := commit{ctx: ctx, transaction: of, offsets: make([]GroupOffset, len(positions))}
	for i := range positions {
		c.offsets[i] = positions[i].offset
	}
	done := make(chan error, 1)
	c.done = func(err error) { done <- err }
	g.mu.Lock()
	lost := g.reader.checkOwned(positions)
	queued := lost == nil && g.enqueueCommit(c)
	if queued {
		g.undecided = append(g.undecided, t.positioned)
	}
	g.mu.Unlock()
	switch {
	case lost != nil:
		return lost
	case !queued:
		return ErrClosed
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("commit offsets of group %s: %w", g.group, withLastError(ctx.Err(), g.problem()))
	}
}

// awaitTransactions waits until the consumer's position no longer depends on the outcome of a transaction.
func (g *GroupConsumer) awaitTransactions(ctx context.Context) error {
	g.mu.Lock()
	undecided := g.undecided
	g.undecided = nil
	g.mu.Unlock()
	for i, positioned := range undecided {
		select {
		case <-positioned:
			continue
		case <-ctx.Done():
		case <-g.closing:
		case <-g.ctx.Done():
		}
		g.mu.Lock()
		g.undecided = append(g.undecided, undecided[i:]...)
		g.mu.Unlock()
		if ctx.Err() == nil {
			return ErrClosed
		}
		return fmt.Errorf("wait for the outcome of a transaction: %w", ctx.Err())
	}
	return nil
}

// moveConsumers calls move for each consumer of the transaction. Only the first call of moveConsumers has an effect.
func (t *Transaction) moveConsumers(move func(*GroupConsumer, []groupPosition)) {
	t.once.Do(func() {
		for g, positions := range t.byGroup() {
			move(g, positions)
		}
		close(t.positioned)
	})
}

// rewindConsumers makes the consumers return the records of the transaction again.
func (t *Transaction) rewindConsumers() {
	t.moveConsumers(func(g *GroupConsumer, positions []groupPosition) { g.reader.rewind(positions) })
}

// advanceConsumers stores the transaction's committed offsets in its consumers.
func (t *Transaction) advanceConsumers() {
	t.moveConsumers(func(g *GroupConsumer, positions []groupPosition) {
		g.mu.Lock()
		defer g.mu.Unlock()
		for i := range positions {
			g.last[positions[i].name()] = positions[i].offset.Offset
			delete(g.uncommitted, positions[i].name())
		}
		g.reader.eachOwned(positions, func(p *consumerPartition, committed Offset) { p.resume = committed })
	})
}

// stopConsumers stops reading the partitions of the transaction, since their next offset is unknown. After a restart, the program continues at the
// committed offset.
func (t *Transaction) stopConsumers(why error) {
	t.moveConsumers(func(g *GroupConsumer, positions []groupPosition) {
		g.reader.eachOwned(positions, func(p *consumerPartition, _ Offset) { p.stop(why) })
	})
}

// eachOwned calls f for each partition that the member has owned without interruption since positionsOf returned its position.
func (c *Consumer) eachOwned(positions []groupPosition, f func(p *consumerPartition, o Offset)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range positions {
		if at := &positions[i]; c.find(at.name()) == at.partition {
			f(at.partition, at.offset.Offset)
		}
	}
	signal(c.wake)
}

// checkOwned returns an error if the member has lost one of the partitions since positionsOf returned its position.
func (c *Consumer) checkOwned(positions []groupPosition) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range positions {
		if at := &positions[i]; c.find(at.name()) != at.partition {
			return &PartitionError{at.offset.Topic, at.offset.Partition, at.offset.Offset, ErrNotOwned}
		}
	}
	return nil
}

// rewind moves the consumer back to the offsets at which an aborted transaction began.
func (c *Consumer) rewind(positions []groupPosition) {
	c.eachOwned(positions, func(p *consumerPartition, _ Offset) {
		if p.resume >= 0 {
			p.seek(AtOffset(p.resume))
		}
	})
}
