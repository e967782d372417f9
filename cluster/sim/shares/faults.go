package shares

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// fault injects one of the faults that the seed has enabled.
func (w *World) fault() {
	w.InjectOne(
		play.If(w.profile.Kill, w.kill),
		play.If(w.profile.Move, func() { w.somePartition().elect() }),
		play.If(w.profile.Move, w.states.elect),
		play.If(w.profile.Crash, func() { w.members[w.Random.IntN(len(w.members))].crash() }),
		play.If(w.profile.Pause, w.pause),
		play.If(w.profile.Reset, w.resetOne),
		play.If(w.profile.Compact, w.compact),
		play.If(w.profile.Retain, w.retain),
	)
}

func (w *World) somePartition() *partition { return w.partitions[w.Random.IntN(len(w.partitions))] }

// kill stops a broker if all brokers run. After a while, other brokers lead its partitions.
func (w *World) kill() {
	running := 0
	for _, b := range w.brokers {
		if !b.process.Dead {
			running++
		}
	}
	b := w.brokers[w.Random.IntN(len(w.brokers))]
	if b.process.Dead || running < len(w.brokers) {
		return
	}
	w.stats.Kills++
	w.Note(b.name, "is killed")
	b.process.Dead = true
	w.At(w.Between(20*time.Millisecond, time.Second), nil, w.replaceDead)
	w.At(w.Between(time.Second, 4*time.Second), nil, func() { b.process = &play.Process{} })
}

// replaceDead elects new leaders for partitions whose leader is dead. If the share coordinator is dead, another one takes over.
func (w *World) replaceDead() {
	for _, p := range w.partitions {
		if p.leader.process.Dead {
			p.elect()
		}
	}
	if w.states.shard.process.Dead {
		w.states.elect()
	}
}

func (w *World) pause() {
	if b := w.alive(); b.process.PausedUntil <= w.Now() {
		w.stats.Pauses++
		b.process.PausedUntil = w.Now() + w.Between(50*time.Millisecond, 3*time.Second)
		w.Note(b.name, "pauses until %v", b.process.PausedUntil)
	}
}

// reset creates the states of all partitions when the simulation starts, as the group's coordinator does for a new group.
func (w *World) reset() {
	w.stateEpoch++
	for _, p := range w.partitions {
		w.initialize(&wire.InitializeShareState{ShareKey: p.key(), StateEpoch: w.stateEpoch, StartOffset: wire.NoOffset, Keep: true})
	}
}

// resetOne moves the group's start offset in one partition, as an operator does.
func (w *World) resetOne() {
	p := w.somePartition()
	w.stateEpoch++
	w.initialize(&wire.InitializeShareState{
		ShareKey: p.key(), StateEpoch: w.stateEpoch, StartOffset: p.start + wire.Offset(w.Random.Int64N(int64(p.committed-p.start)+1)),
	})
}

// initialize repeats a request until the share coordinator accepts it, or refuses it because of an old state epoch.
func (w *World) initialize(q *wire.InitializeShareState) {
	w.states.ask(nil, q, func(s *wire.ShareState, _ uint64) {
		if s == nil || s.Err != nil && wire.Code(s.Err) != wire.FencedStateEpoch {
			w.At(100*time.Millisecond, nil, func() { w.initialize(q) })
		}
	})
}

// compact deletes some committed batches.
func (w *World) compact() {
	p := w.somePartition()
	for i := range p.batches[:p.folded] {
		if b := &p.batches[i]; !b.Marker && !b.lost && w.Chance(5) {
			w.stats.Compacted++
			b.lost = true
		}
	}
}

// retain deletes the oldest records.
func (w *World) retain() {
	p := w.somePartition()
	for _, b := range p.batches[:p.folded/2] {
		if b.First > p.start && w.Chance(10) {
			w.stats.Retained++
			p.start = b.First
			return
		}
	}
}
