package mirroring

import (
	"fmt"
	"math"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// heal ends the faults and the source's producers. From now on, the operator repairs what has stopped.
func (w *World) heal() {
	w.Note("world", "the faults end")
	w.Calm, w.source.quiet, w.source.unreachableUntil = true, true, 0
	w.operate(wire.MirrorResume)
	w.spawn(nil, func(t *task) {
		for ; ; t.sleep(2 * time.Second) {
			w.repair()
		}
	})
}

// checkCopied returns what the mirror has not copied yet, or "".
func (w *World) checkCopied() string {
	for _, c := range w.consumers {
		s, p := c.input, c.input.local
		switch {
		case s.topic.Dead:
		case p == nil && w.image.Mirror(mirrorID).Selects(s.topic.name):
			return s.name + " is not mirrored"
		case p != nil:
			if missing := w.uncopied(c, p); missing != "" {
				return missing
			}
		}
	}
	return ""
}

func (w *World) uncopied(c *consumer, p *partition) string {
	s, topic := p.source, w.image.Mirrored(p.Topic)
	for _, r := range p.replicas {
		same := r.start == s.start && r.committed == s.end && (r.start == r.end || r.last().origin == s.newest)
		if topic.ReadOnly() && (!same || r.hasTransaction()) {
			return fmt.Sprintf("%s has the offsets from %d to %d, and differs from the source with %d to %d, or has an open transaction",
				r.name, r.start, r.committed, s.start, s.end)
		}
	}
	if c.atSource == nil || c.here.TopicID == p.Topic || !topic.ReadOnly() && topic.Promoted.IsZero() {
		return ""
	}
	limit := s.end
	if !topic.ReadOnly() {
		limit = topic.Partition(p.Partition).CaughtUp.End
	}
	if got, want := c.committed().Offset, min(c.atSource.Offset, limit); got != want {
		return fmt.Sprintf("group %s has offset %d here, not %d", c.id, got, want)
	}
	return ""
}

// cutOver promotes the remaining topics, and moves the remaining consumers.
func (w *World) cutOver() {
	if w.profile.Force {
		w.source.unreachableUntil = math.MaxInt64
		w.operate(wire.MirrorForce)
	} else {
		w.operate(wire.MirrorPromote)
	}
	for _, c := range w.consumers {
		c.moved = true
	}
}

// checkMoved returns what does not work in this cluster yet, or "".
func (w *World) checkMoved() string {
	for _, c := range w.consumers {
		switch p := c.input.local; {
		case p == nil:
		case w.image.Mirrored(p.Topic).ReadOnly():
			return c.input.name + " is not promoted"
		case p.finished < localProducers:
			return "a producer still waits for " + c.input.name
		case p.committed.hasTransaction():
			return "a transaction hangs in " + c.input.name
		case c.position != p.committed.end:
			return fmt.Sprintf("group %s waits at offset %d of %s, which ends at %d", c.id, c.position, c.input.name, p.committed.end)
		}
	}
	return ""
}
