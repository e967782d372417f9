package replica

import (
	"github.com/troupe-mq/troupe/wire"
)

// barrier holds back replies until the partitions that they concern can be used.
type barrier struct {
	partitions int
	replies    []func()
}

// await registers a partition that is not ready yet. The next call of answerWhenReady holds back its replies until this
// partition is ready.
func (h *Host) await(tp wire.TopicPartition) {
	if _, waiting := h.expected[tp]; !waiting {
		h.expected[tp] = nil
		h.fresh = append(h.fresh, tp)
	}
}

// answerWhenReady answers requests once the partitions that they created can be used.
func (h *Host) answerWhenReady(answers []func()) {
	waiting := &barrier{replies: answers}
	for _, tp := range h.fresh {
		if waiters, expected := h.expected[tp]; expected {
			h.expected[tp] = append(waiters, waiting)
			waiting.partitions++
		}
	}
	h.fresh = nil
	if waiting.partitions == 0 {
		waiting.release()
	}
}

func (w *barrier) release() {
	for _, reply := range w.replies {
		reply()
	}
	w.replies = nil
}

// releaseSettled ends the wait for the partitions in h.settled, which this broker no longer has or cannot use. It sends the
// replies that wait for no other partition. The new metadata image must already be in Sys.Image, so that clients see the
// change once they have the reply.
func (h *Host) releaseSettled() {
	for _, tp := range h.settled {
		h.onPartitionReady(tp)
	}
	h.settled = nil
}

func (h *Host) onPartitionReady(tp wire.TopicPartition) {
	waiting := h.expected[tp]
	if delete(h.expected, tp); len(h.expected) == 0 {
		h.expected = make(map[wire.TopicPartition][]*barrier) // a map never shrinks
	}
	for _, w := range waiting {
		w.partitions--
		if w.partitions == 0 {
			w.release()
		}
	}
	h.noteRecovery()
}

// noteRecovery sets h.Recovered once all logs that existed at the broker's start are open, or known to be unusable.
// Before that, the controller must not elect this broker as a leader.
func (h *Host) noteRecovery() {
	if h.registered && len(h.expected) == 0 {
		h.Recovered.Store(true)
	}
}
