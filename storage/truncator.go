package storage

import (
	"slices"
	"sync"
)

// truncator carries out the truncations of a directory beside the syncer. A truncation takes several fsyncs and waits for the keeper,
// and a reassignment can reset thousands of logs. The commits of other logs must not wait for this work.
//
// A log is never synced and truncated at the same time. The syncer hands the log over between two rounds, and the truncator returns
// it to the syncer's queue. Log.queued stays set meanwhile, so a request for a sync, also that of Close, waits for the truncation.
type truncator struct {
	dir   *Dir
	steps workQueue

	mu      sync.Mutex
	partial []*truncation // waiting truncations other than resets
	resets  []*truncation // waiting resets
}

// truncationsPerStep is the number of truncations that share one write of the checkpoints. The keeper can work between two steps.
const truncationsPerStep = 4 * syncConcurrency

func newTruncator(d *Dir) *truncator { return &truncator{dir: d, steps: workQueue{limit: 1}} }

// add takes over the logs of truncations from the syncer.
func (r *truncator) add(truncations []*truncation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range truncations {
		if t.reset {
			r.resets = append(r.resets, t)
		} else {
			r.partial = append(r.partial, t)
		}
	}
	r.steps.do(r.run)
}

// run carries out all waiting truncations.
func (r *truncator) run() {
	for step := r.next(); len(step) > 0; step = r.next() {
		r.dir.truncate(step)
		for _, t := range step {
			t.report()
			r.dir.syncer.enqueue(t.log)
		}
	}
}

// next returns the truncations of the next step. Resets come last: a follower that removes only the end of its log is often in the
// ISR, so producers wait for it.
func (r *truncator) next() []*truncation {
	r.mu.Lock()
	defer r.mu.Unlock()
	queue := &r.partial
	if len(*queue) == 0 {
		queue = &r.resets
	}
	n := min(len(*queue), truncationsPerStep)
	step := slices.Clone((*queue)[:n])
	*queue = slices.Delete(*queue, 0, n)
	return step
}

// stop waits until all logs are back in the syncer's queue.
func (r *truncator) stop() { r.steps.stop() }
