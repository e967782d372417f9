package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// With Config.Balance, guests join the cluster and leave it again, while the faults of the plan hit the other brokers. A guest is
// a new broker. The run reassigns no partition itself: the controller gives each guest its share, and drains it.

const (
	// guestsAtOnce is the number of guests that may run at the same time. With two, one can join while the other is drained.
	guestsAtOnce = 2
	// goneAfter is balance.gone.ms. It is longer than most faults, so a replica is rarely replaced without need.
	goneAfter = 6 * time.Second
	// movesWithin limits how long a round of faults waits for a move that it can hit.
	movesWithin = 3 * time.Second
	// leaveWithin limits the time from the last fault until the guests are removed and all moves have ended.
	leaveWithin = 3 * time.Minute
)

// balanceSettings make the controller act between two faults. The rate is so low that the moves of small logs take seconds.
func balanceSettings() []client.ConfigChange {
	return []client.ConfigChange{
		client.Set("balance.settle.ms", "1000"),
		client.Set("balance.gone.ms", fmt.Sprint(goneAfter.Milliseconds())),
		client.Set("balance.bytes.per.second", "2000000"),
	}
}

// balancing has the guests of a run.
type balancing struct {
	*run
	admin  *client.Client
	guests sync.WaitGroup
	ending chan struct{}      // closed after the last fault; no further guest joins then
	cancel context.CancelFunc // ends all visits at once

	mu      sync.Mutex // guards Cluster.Spare and the fields below
	removed int        // guests that had replicas and were removed
	hits    int        // rounds of faults that began during a move
	failed  []error
}

// startBalancing starts the visits of the guests. The caller must call close.
func (r *run) startBalancing(ctx context.Context) (*balancing, error) {
	admin, err := client.New(r.Cluster.Addresses()...)
	if err != nil {
		return nil, err
	}
	b := &balancing{run: r, admin: admin, ending: make(chan struct{})}
	ctx, b.cancel = context.WithCancel(ctx)
	if err := b.configure(ctx, balanceSettings()...); err != nil {
		b.close()
		return nil, err
	}
	r.Observer.AllowMoves(min(3, len(r.Cluster.Members)))
	for seat := range guestsAtOnce {
		b.guests.Go(func() {
			err := b.host(ctx, rand.New(rand.NewPCG(r.cfg.Seed, uint64(seat+1))), seat)
			b.mu.Lock()
			defer b.mu.Unlock()
			b.failed = append(b.failed, err)
		})
	}
	return b, nil
}

func (b *balancing) configure(ctx context.Context, changes ...client.ConfigChange) error {
	return until(ctx, "configure the balancing", func(ctx context.Context) (bool, error) {
		err := b.admin.AlterConfigs(ctx, client.BrokerConfigs(""), changes...)
		return err == nil, err
	})
}

// close kills the guests.
func (b *balancing) close() {
	b.cancel()
	b.guests.Wait()
	_ = b.admin.Close() // nothing is left to send
}

// host lets one guest after the other visit the cluster. The first guest of seat 0 comes even in the shortest run.
func (b *balancing) host(ctx context.Context, random *rand.Rand, seat int) error {
	for first := seat == 0; first || b.pause(ctx, between(random, time.Second, 15*time.Second)); first = false {
		if err := b.visit(ctx, random); err != nil {
			return err
		}
	}
	return nil
}

// pause waits for a time. It returns false at once if the faults have ended.
func (b *balancing) pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-b.ending:
	case <-ctx.Done():
	}
	return false
}

// visit starts a guest, waits until it has replicas, and removes it. The guest may be killed while it gets replicas, and while it
// is drained. It keeps its disk until it is removed, because a fault may destroy another copy of its records.
func (b *balancing) visit(ctx context.Context, random *rand.Rand) (err error) {
	b.mu.Lock()
	guest, err := b.Cluster.Spare()
	b.mu.Unlock()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, guest.Discard()) }()
	if len(b.cfg.Workloads) > 0 { // the other brokers have racks
		guest.SetRack(fmt.Sprintf("rack-%d", 1+random.IntN(len(b.Cluster.Members)+1)))
	}
	if err := guest.Start(ctx); err != nil {
		return err
	}
	b.event("broker %d joins", guest.ID())
	if err := b.awaitReplicas(ctx, guest, "gets no replica", func(n int) bool { return n > 0 }); err != nil {
		return err
	}
	if err := b.disturb(ctx, guest, random); err != nil {
		return err
	}
	b.pause(ctx, between(random, 0, 10*time.Second))
	return b.remove(ctx, guest, random)
}

// disturb kills a guest in half of the calls, and starts it again. Half of these guests stay down until the controller replaces
// their replicas.
func (b *balancing) disturb(ctx context.Context, guest *testbed.Member, random *rand.Rand) error {
	after, down := between(random, 0, 2*time.Second), between(random, 0, time.Second)
	switch random.IntN(4) {
	case 0:
		down += 2 * goneAfter
	case 1:
	default:
		return nil
	}
	if !b.pause(ctx, after) {
		return ctx.Err()
	}
	if !guest.Alive() {
		return endedByItself(guest)
	}
	b.event("broker %d is killed, and stays down for %s", guest.ID(), brief(down))
	guest.Process().Kill()
	b.pause(ctx, down)
	return guest.Start(ctx)
}

func endedByItself(guest *testbed.Member) error {
	return fmt.Errorf("broker %d has ended by itself: %s", guest.ID(), guest.Process().Log())
}

// remove asks the controller to remove a guest. It does not ask again during the drain, so the controller must go on by itself.
func (b *balancing) remove(ctx context.Context, guest *testbed.Member, random *rand.Rand) error {
	id := guest.ID()
	ask := func(enough func(client.Removal) bool) error {
		return persist(ctx, fmt.Sprintf("broker %d is not removed", id), func(ctx context.Context) (bool, error) {
			removal, err := b.admin.RemoveBroker(ctx, id)
			return err == nil && enough(removal) || errors.Is(err, wire.BrokerIDNotRegistered), err
		})
	}
	if err := ask(func(client.Removal) bool { return true }); err != nil {
		return err
	}
	b.event("broker %d is drained", id)
	if err := b.disturbDrain(ctx, guest, random); err != nil {
		return err
	}
	if err := b.awaitReplicas(ctx, guest, "is not drained", func(n int) bool { return n == 0 }); err != nil {
		return err
	}
	if err := ask(func(r client.Removal) bool { return r.Done }); err != nil {
		return err
	}
	b.event("broker %d is removed", id)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removed++
	return nil
}

// disturbDrain is disturb for a guest that is being drained. The controller may remove the guest at any time, and a removed
// broker ends, or refuses to start. So an error counts only if the guest still has replicas.
func (b *balancing) disturbDrain(ctx context.Context, guest *testbed.Member, random *rand.Rand) error {
	failure := b.disturb(ctx, guest, random)
	if failure == nil {
		return nil
	}
	left := 0
	err := b.awaitReplicas(ctx, guest, "is unknown", func(n int) bool { left = n; return true })
	if err == nil && left == 0 {
		return nil
	}
	return errors.Join(failure, err)
}

// awaitReplicas waits until the number of a guest's replicas is as wanted. The parameter "otherwise" describes the failure.
func (b *balancing) awaitReplicas(ctx context.Context, guest *testbed.Member, otherwise string, wanted func(int) bool) error {
	return persist(ctx, fmt.Sprintf("broker %d %s", guest.ID(), otherwise), func(ctx context.Context) (bool, error) {
		status, err := b.admin.Balance(ctx)
		if err != nil {
			return false, err
		}
		replicas := 0
		if i := slices.IndexFunc(status.Brokers, func(s wire.BrokerShare) bool { return int32(s.Broker) == guest.ID() }); i >= 0 {
			replicas = status.Brokers[i].Has.Replicas
		}
		return wanted(replicas), fmt.Errorf("it has %d replicas, runs: %t; moves: %+v; blockers: %+v", replicas, guest.Alive(), status.Running, status.Blockers)
	})
}

// awaitMove delays a round of faults until a replica is being copied, but only for a short time.
func (b *balancing) awaitMove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, movesWithin)
	defer cancel()
	err := persist(ctx, "no move", func(ctx context.Context) (bool, error) {
		status, err := b.admin.Balance(ctx)
		return err == nil && len(status.Running) > 0, err
	})
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.hits++
	}
}

// finish waits until the guests are removed. Then it ends the balancing, so that the replicas stay where they are while the run
// compares them. It reports a violation if the cluster does not get there.
func (b *balancing) finish(ctx context.Context) {
	close(b.ending)
	patience, cancel := testbed.Within(ctx, leaveWithin)
	defer cancel()
	defer context.AfterFunc(patience, b.cancel)()
	b.guests.Wait()
	err := errors.Join(b.failed...)
	if err == nil {
		err = b.configure(patience, client.Set("balance.mode", "off"))
	}
	if err == nil {
		err = persist(patience, "moves do not end", func(ctx context.Context) (bool, error) {
			status, err := b.admin.Balance(ctx)
			return err == nil && len(status.Running) == 0, errors.Join(err, fmt.Errorf("moves: %+v", status.Running))
		})
	}
	if err != nil {
		b.Found.Add(history.Unhealed, history.Place{Topic: topic, Partition: -1}, "%v", err)
	}
	b.Observer.AllowMoves(0)
	b.event("%d brokers have joined, got replicas and were removed; %d rounds of faults began during a move", b.removed, b.hits)
}
