package chaos

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
)

const (
	observeEvery  = 100 * time.Millisecond
	observeWithin = time.Second
	// fresh is the age up to which the answer of a broker counts as current.
	fresh = 2 * time.Second
)

// Change is a change in the cluster that a broker has reported.
type Change struct {
	At   time.Duration
	What string // changeEpoch, changeISR or changeController
	Text string
}

// Kinds of changes.
const (
	changeEpoch      = "epoch"      // a leader epoch increased
	changeISR        = "isr"        // an ISR shrank
	changeController = "controller" // another broker is the controller
)

// Observer repeatedly asks every broker for the state of a topic.
type Observer struct {
	topic   string
	members []*testbed.Member
	ids     []int32 // broker ids of the members
	begun   time.Time
	asking  sync.WaitGroup
	stop    context.CancelFunc

	mu         sync.Mutex
	said       []said // latest answer of each member
	controller int32
	partitions []testbed.PartitionView // newest reported state; the ISR is the one that a leader reported last
	changes    []Change
	enough     int // see AllowMoves
}

type said struct {
	at   time.Time
	view *testbed.View // nil before the first answer
}

// Observe starts an Observer. The parameter "begun" is the start of the run: the time of each Change is the duration since
// then.
func Observe(ctx context.Context, cluster *testbed.Cluster, topic string, begun time.Time) *Observer {
	ids := make([]int32, len(cluster.Members))
	for i, m := range cluster.Members {
		ids[i] = m.ID()
	}
	o := newObserver(topic, ids, begun)
	o.members = cluster.Members
	ctx, o.stop = context.WithCancel(ctx)
	for i := range o.members {
		o.asking.Go(func() { o.follow(ctx, i) })
	}
	return o
}

func newObserver(topic string, ids []int32, begun time.Time) *Observer {
	return &Observer{topic: topic, ids: ids, begun: begun, said: make([]said, len(ids)), controller: -1}
}

// Stop stops the observer.
func (o *Observer) Stop() {
	o.stop()
	o.asking.Wait()
}

func (o *Observer) follow(ctx context.Context, member int) {
	ticker := time.NewTicker(observeEvery)
	defer ticker.Stop()
	for {
		asked, cancel := context.WithTimeout(ctx, observeWithin)
		view, err := o.members[member].View(asked, o.topic)
		cancel()
		if err == nil {
			o.update(member, view, time.Now())
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// update compares the answer of a broker with the newest known state. Of two states of a partition, the one with the higher leader epoch
// is newer. The ISR can change within a leader epoch, and other brokers may learn of it late, so only the leader's answers count for the
// ISR.
func (o *Observer) update(member int, view *testbed.View, at time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.said[member] = said{at, view}
	since := at.Sub(o.begun)
	change := func(what, format string, args ...any) {
		o.changes = append(o.changes, Change{since, what, fmt.Sprintf(format, args...)})
	}
	if view.Controller != o.controller && o.mostSay(view.Controller) {
		if o.controller >= 0 {
			change(changeController, "broker %d, previously broker %d", view.Controller, o.controller)
		}
		o.controller = view.Controller
	}
	for len(o.partitions) < len(view.Partitions) {
		p := view.Partitions[len(o.partitions)]
		p.ISR = nil
		o.partitions = append(o.partitions, p)
	}
	for i, p := range view.Partitions {
		known := &o.partitions[i]
		if p.Epoch < known.Epoch {
			continue
		}
		if p.Epoch > known.Epoch {
			change(changeEpoch, "%s/%d: %d, leader %d", o.topic, i, p.Epoch, p.Leader)
		}
		if p.Leader != o.ids[member] {
			p.ISR = known.ISR
		} else if len(p.ISR) < len(known.ISR) {
			change(changeISR, "%s/%d: %v, previously %v", o.topic, i, p.ISR, known.ISR)
		}
		*known = p
	}
}

// mostSay reports whether a broker is the controller according to the newest answers of most brokers. One answer is not enough: a
// paused or disconnected broker may name an old controller, or itself.
func (o *Observer) mostSay(controller int32) bool {
	count := 0
	for _, s := range o.said {
		if s.view != nil && s.view.Controller == controller {
			count++
		}
	}
	return controller >= 0 && 2*count > len(o.said)
}

// Changes returns the changes between two times.
func (o *Observer) Changes(from, to time.Duration) []Change {
	o.mu.Lock()
	defer o.mu.Unlock()
	var within []Change
	for _, c := range o.changes {
		if c.At >= from && c.At <= to {
			within = append(within, c)
		}
	}
	return within
}

// Leaders returns the newest known leader of each partition.
func (o *Observer) Leaders() []int32 {
	o.mu.Lock()
	defer o.mu.Unlock()
	leaders := make([]int32, len(o.partitions))
	for i, p := range o.partitions {
		leaders[i] = p.Leader
	}
	return leaders
}

// SmallestISR returns the number of in-sync replicas in the partition with the smallest ISR.
func (o *Observer) SmallestISR() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	smallest := math.MaxInt
	for _, p := range o.partitions {
		smallest = min(smallest, len(p.ISR))
	}
	return smallest
}

// Controller returns the newest known controller.
func (o *Observer) Controller() int32 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.controller
}

// Whole reports whether all brokers have answered since the given time, list each other, and have all replicas in sync.
func (o *Observer) Whole(since time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	return !slices.ContainsFunc(o.said, func(s said) bool {
		return s.view == nil || s.at.Before(since) || now.Sub(s.at) > fresh || !o.whole(s.view)
	})
}

// AllowMoves changes what Whole requires while other brokers come and go: the members are listed, and each partition has a
// leader and the given number of replicas in sync. The number 0 restores the normal requirements.
func (o *Observer) AllowMoves(inSync int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.enough = inSync
}

func (o *Observer) whole(v *testbed.View) bool {
	if o.enough == 0 {
		return v.Whole(len(o.members))
	}
	return len(v.Partitions) > 0 && !slices.ContainsFunc(o.ids, func(id int32) bool { return !slices.Contains(v.Brokers, id) }) &&
		!slices.ContainsFunc(v.Partitions, func(p testbed.PartitionView) bool { return p.Leader < 0 || len(p.ISR) < o.enough })
}

// AwaitWhole waits until all replicas are in sync. It returns an error if that takes longer than limit.
func (o *Observer) AwaitWhole(ctx context.Context, limit time.Duration) error {
	since := time.Now()
	patience, cancel := testbed.Within(ctx, limit)
	defer cancel()
	for !o.Whole(since) {
		if testbed.Sleep(patience, observeEvery/4) != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fmt.Errorf("not all replicas are in sync after %s: %s", limit, o.missing())
		}
	}
	return nil
}

// missing returns the reason why the method Whole returns false.
func (o *Observer) missing() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	for i, s := range o.said {
		id := o.members[i].ID()
		switch {
		case s.view == nil || now.Sub(s.at) > fresh:
			return fmt.Sprintf("broker %d does not answer", id)
		case len(s.view.Brokers) < len(o.members) || len(s.view.Brokers) > len(o.members) && o.enough == 0:
			return fmt.Sprintf("broker %d lists only brokers %v", id, s.view.Brokers)
		case len(s.view.Partitions) == 0:
			return fmt.Sprintf("broker %d does not know topic %s", id, o.topic)
		}
		for p, partition := range s.view.Partitions {
			if !partition.Whole() {
				return fmt.Sprintf("according to broker %d, %s/%d has leader %d, replicas %v, in sync %v", id, o.topic, p,
					partition.Leader, partition.Replicas, partition.ISR)
			}
		}
	}
	return "the newest answers show no problem any more"
}

// Replicas returns the newest known replicas of a partition.
func (o *Observer) Replicas(partition int32) []int32 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if int(partition) >= len(o.partitions) {
		return nil
	}
	return slices.Clone(o.partitions[partition].Replicas)
}

// Led returns the partitions that a broker leads, or all partitions for broker -1.
func (o *Observer) Led(broker int32) []int32 {
	var led []int32
	for partition, leader := range o.Leaders() {
		if leader == broker || broker == -1 {
			led = append(led, int32(partition))
		}
	}
	return led
}

// AwaitPreferred asks the cluster to elect the preferred replicas, until each partition is led by its first replica.
func (o *Observer) AwaitPreferred(ctx context.Context, addresses []string, limit time.Duration) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.MetadataMinAge(metadataMinAge))
	if err != nil {
		return err
	}
	defer client.Close()
	for begun := time.Now(); ; {
		partition := o.displaced()
		if partition < 0 {
			return nil
		}
		if time.Since(begun) > limit {
			return fmt.Errorf("%s/%d is not led by its preferred replica after %s", o.topic, partition, limit)
		}
		asked, cancel := context.WithTimeout(ctx, observeWithin)
		_, _ = kadm.NewClient(client).ElectLeaders(asked, kadm.ElectPreferredReplica, nil) // displaced checks the result
		cancel()
		if err := testbed.Sleep(ctx, 2*observeEvery); err != nil {
			return err
		}
	}
}

// displaced returns a partition that is not led by its first replica, or -1.
func (o *Observer) displaced() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.IndexFunc(o.partitions, func(p testbed.PartitionView) bool {
		return len(p.Replicas) == 0 || p.Leader != p.Replicas[0]
	})
}
