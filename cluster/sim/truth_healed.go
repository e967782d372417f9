package sim

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// checkHealed checks that the cluster has recovered from all faults. It runs once, at the end of the simulation.
func (w *World) checkHealed() {
	img := w.controller.committed()
	for _, t := range w.truths {
		state := w.controller.partition(t.number)
		if state.Leader == wire.NoBroker {
			w.Violate("p%d: no leader at the end: %s", t.number, describePartition(t.number, &state))
			return
		}
		if len(state.ISR) != len(state.Replicas) {
			w.Violate("p%d: not all replicas are in sync at the end: %s", t.number, describePartition(t.number, &state))
			return
		}
		t.checkLogs(img, &state)
	}
	for _, p := range w.producers {
		if p.idempotent() && p.acknowledgedInCalm == 0 {
			w.Violate("no batch of producer %d was acknowledged after the faults", p.id)
		}
	}
}

// checkLogs checks that all replicas have the same log, committed up to its end, and that the leader has nothing left to do.
func (t *truth) checkLogs(img *metadata.Image, state *wire.Partition) {
	w := t.w
	leader := w.machines[state.Leader-1].process.replicas[t.number]
	c := &leader.log.cache
	switch {
	case leader.leader == nil:
		w.Violate("p%d: broker %d does not know at the end that it leads", t.number, state.Leader)
		return
	case leader.leader.HighWatermark() != c.end:
		w.Violate("p%d: high watermark at the end = %d, log end = %d", t.number, leader.leader.HighWatermark(), c.end)
	case leader.leader.Pending() != nil:
		w.Violate("p%d: at the end, the leader still waits for the controller's answer to a proposed ISR", t.number)
	case !leader.leader.Idle():
		w.Violate("p%d: the leader needs another tick at the end, although everything is acknowledged", t.number)
	}
	for _, b := range state.Replicas {
		m := w.machines[b-1]
		r := m.process.replicas[t.number]
		own := &r.log.cache
		from := max(own.start, c.start)
		switch {
		case m.process.image.Index() != img.Index():
			w.Violate("broker %d has image %d at the end, want %d", b, m.process.image.Index(), img.Index())
		case r.watermark != c.end || own.end != c.end:
			w.Violate("p%d: at the end the log of broker %d is [%d, %d) with high watermark %d; "+
				"want log end and high watermark at %d, the end of the leader's log",
				t.number, b, own.start, own.end, r.watermark, c.end)
		case !slices.Equal(own.batches[own.index(from):], c.batches[c.index(from):]):
			w.Violate("p%d: at the end the log of broker %d differs from the leader's", t.number, b)
		}
	}
	if t.lossy {
		return
	}
	for id, at := range t.acked { // the random order of the map does not matter, since the text of the violation is always the same
		if i := c.index(at); at >= c.start && (i == len(c.batches) || c.batches[i].base != at || c.batches[i].sequence != id.sequence) {
			w.Violate("p%d: an acknowledged record is lost", t.number)
		}
	}
}
