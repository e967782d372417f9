package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

const (
	watchInterval = 100 * time.Millisecond // longest pause between two Metadata requests
	leastWatchGap = 20 * time.Millisecond  // shortest pause, while producers look for their leaders
)

// topicWatch follows the leaders and ISRs of a topic. It asks only one broker, so that its view never goes back in time.
type topicWatch struct {
	asked  *testbed.Member // the controller at the start
	wanted chan struct{}   // gets a value if a producer needs a new view
	close  func()

	mu    sync.Mutex
	view  *testbed.View
	tally tally
}

func startTopicWatch(ctx context.Context, s *system, topic string) (_ *topicWatch, err error) {
	cluster, err := testbed.FindCluster(ctx, s.addresses, len(s.addresses))
	if err != nil {
		return nil, err
	}
	w := &topicWatch{wanted: make(chan struct{}, 1), view: new(testbed.View)}
	if w.asked, err = findController(ctx, cluster); err != nil {
		cluster.Close()
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() { w.follow(ctx, topic) })
	w.close = func() {
		cancel()
		following.Wait()
		cluster.Close()
	}
	return w, nil
}

// findController first waits until the metadata log has all its voters.
func findController(ctx context.Context, cluster *testbed.Cluster) (*testbed.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := cluster.AwaitVoters(ctx); err != nil {
		return nil, err
	}
	id, err := cluster.Members[0].Controller(ctx)
	if err != nil {
		return nil, fmt.Errorf("find the controller: %w", err)
	}
	if m := cluster.Member(id); m != nil {
		return m, nil
	}
	return nil, fmt.Errorf("the controller %d is not among the brokers", id)
}

func (w *topicWatch) follow(ctx context.Context, topic string) {
	for testbed.Sleep(ctx, leastWatchGap) == nil {
		// After an error, the last view stays. If the errors last, the run fails for lack of progress.
		if view, err := w.asked.View(ctx, topic); err == nil && len(view.Partitions) > 0 {
			w.mu.Lock()
			w.tally.count(w.view.Partitions, view.Partitions)
			w.view = view
			w.mu.Unlock()
		}
		select {
		case <-w.wanted:
		case <-time.After(watchInterval - leastWatchGap):
		}
	}
}

// hurry asks for a new view, and does not wait for it.
func (w *topicWatch) hurry() {
	select {
	case w.wanted <- struct{}{}:
	default:
	}
}

// leader returns the address of a partition's leader, or "".
func (w *topicWatch) leader(partition int) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.view.Addresses[w.view.Partitions[partition].Leader]
}

// wholePartitions returns how many partitions have a leader and all replicas in sync.
func (w *topicWatch) wholePartitions() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.view.Partitions {
		if p.Whole() {
			n++
		}
	}
	return n
}

// excuse announces the restart of the broker with an address.
func (w *topicWatch) excuse(address string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, other := range w.view.Addresses {
		if other == address {
			w.tally.excuse(id, len(w.view.Partitions))
		}
	}
}

func (w *topicWatch) unrest() unrest {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tally.unrest
}

// unrest counts changes of partitions.
type unrest struct {
	elections, exits int // beyond those that the restart explains
	returns          int // partitions that the restarted broker leads again
}

// tally counts the changes between views. For each partition, a restart explains one exit of its broker from the ISR, one election that
// replaces the broker, and one that makes it the leader again.
type tally struct {
	unrest
	absent int32     // id of the broker that restarts
	left   []excuses // by partition; nil before the restart
}

// excuses are the changes of a partition that the restart may still cause.
type excuses struct{ exit, handOver, handBack bool }

func (t *tally) excuse(broker int32, partitions int) {
	t.absent = broker
	t.left = slices.Repeat([]excuses{{true, true, true}}, partitions)
}

func (t *tally) count(before, now []testbed.PartitionView) {
	for i := range min(len(before), len(now)) {
		left := new(excuses)
		if t.left != nil {
			left = &t.left[i]
		}
		t.countPartition(before[i], now[i], left)
	}
}

func (t *tally) countPartition(before, now testbed.PartitionView, left *excuses) {
	for _, id := range before.ISR {
		switch {
		case slices.Contains(now.ISR, id):
		case id == t.absent && left.exit:
			left.exit = false
		default:
			t.exits++
		}
	}
	elections := int(now.Epoch - before.Epoch)
	switch led, leads := before.Leader == t.absent, now.Leader == t.absent; {
	case led && !leads && left.handOver:
		left.handOver = false
		elections--
	case leads && !led && left.handBack && now.Replicas[0] == t.absent:
		left.handBack = false
		elections--
		t.returns++
	}
	t.elections += elections
}
