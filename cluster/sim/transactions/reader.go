package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// reader consumes a partition with read_committed.
type reader struct {
	w        *World
	from     *partition
	name     string
	process  *play.Process
	position wire.Offset
	received int // number of received batches
}

func (w *World) newReader(from *partition) {
	r := &reader{w: w, from: from, name: "reader of " + from.name(), process: &play.Process{}}
	w.readers = append(w.readers, r)
	w.At(w.Between(0, 100*time.Millisecond), r.process, r.poll)
}

func (r *reader) poll() {
	w := r.w
	again := func() { w.At(w.Between(20*time.Millisecond, 400*time.Millisecond), r.process, r.poll) }
	l := w.image.leaderOf(r.from.TopicNamePartition)
	if r.from.deleted {
		return
	}
	if l == nil {
		again()
		return
	}
	position, maxBatches := r.position, 1+w.Random.IntN(20)
	if w.Calm {
		maxBatches = 300
	}
	call(w, r.process, l.broker, requestTimeout, func(answer func(fetched, error)) {
		found, err := l.broker.find(r.from.TopicNamePartition)
		if err != nil || found.topic != r.from.topic {
			answer(fetched{}, wire.NotLeaderOrFollower)
			return
		}
		answer(found.fetch(position, maxBatches), nil)
	}, func(f fetched, err error) {
		if err == nil {
			r.receive(f)
		}
		again()
	})
}

// receive skips the aborted transactions as Kafka's clients do.
func (r *reader) receive(f fetched) {
	skipped := make(map[wire.ProducerID]bool)
	for _, b := range f.batches {
		for len(f.aborted) > 0 && f.aborted[0].FirstOffset < b.next() {
			skipped[f.aborted[0].Producer] = true
			f.aborted = f.aborted[1:]
		}
		switch {
		case b.marker != nil:
			if !b.marker.Commit {
				delete(skipped, b.Producer)
			}
		case skipped[b.Producer]:
			r.w.stats.Skipped++
			b.sent.of.decided(false, "a consumer has skipped", b)
		default:
			r.w.truth.onReceived(r, b)
			r.received++
		}
		r.position = b.next()
	}
}
