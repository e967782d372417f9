package shares

import (
	"fmt"
	"io"
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// World has the brokers, the partitions and the members of the group.
type World struct {
	play.Stage
	mutant  Mutant
	profile Profile
	config  share.Config

	brokers    []*broker
	partitions []*partition
	states     *stateLog
	members    []*member
	stateEpoch int32  // state epoch of the last reset
	calls      uint64 // last number given to a share.Call, or to a share.Window that a leader has opened
	stats      Stats
}

// Result is the result of the simulation with one seed.
type Result = play.Result[Profile, Stats]

// group is the name of the share group.
const group = "queue"

// recovery is the time limit for the group to process all records, counted from the end of the faults.
const recovery = 60 * time.Second

// Run simulates one seed to its end, or to the first violation. The parameter "mutant" disables one rule. The parameter "focus"
// also names a mutant, but disables no rule: the profile enables the faults that make this mutant visible. Both parameters can
// be play.None. Run writes all events to trace, unless trace is nil.
func Run(seed uint64, focus, mutant Mutant, trace io.Writer) Result {
	w := &World{Stage: play.New(seed, 0x7368_6172, trace, 12), mutant: mutant}
	w.profile = drawProfile(w.Random, focus)
	w.config = w.profile.config()
	w.Note("world", "profile %+v", w.profile)
	w.Guard(w.create)
	w.Until(w.profile.Faults)
	w.Guard(w.heal)
	w.Await(recovery, w.checkSettled)
	return Result{Outcome: w.Outcome(), Profile: w.profile, Stats: w.stats}
}

func (w *World) create() {
	for id := 1; id <= 3; id++ {
		w.brokers = append(w.brokers, &broker{w: w, name: fmt.Sprintf("broker %d", id), skew: w.Between(0, time.Second), process: &play.Process{}})
	}
	w.states = &stateLog{w: w}
	w.states.elect()
	for number := range int32(1 + w.Random.IntN(2)) {
		p := &partition{w: w, number: number, open: map[wire.ProducerID]wire.Offset{}}
		p.ledger = newLedger(p)
		w.partitions = append(w.partitions, p)
		p.elect()
		p.produce()
	}
	w.At(0, nil, w.reset)
	for number := range w.profile.Members {
		w.members = append(w.members, &member{w: w, number: number})
		w.At(w.Between(0, time.Second), nil, w.members[number].start)
	}
	w.Faults(w.profile.FaultEvery, w.fault)
}

func (w *World) delay() time.Duration {
	if w.FaultOccurs(w.profile.Slow, 5) {
		return w.Between(0, time.Second)
	}
	return w.Between(100*time.Microsecond, 3*time.Millisecond)
}

// broker is a machine with its own clock, and the broker process on it.
type broker struct {
	w       *World
	name    string
	skew    time.Duration
	process *play.Process // dead while the broker is down
}

func (b *broker) now() time.Time { return play.Epoch.Add(b.w.Now() + b.skew) }

// alive returns a running broker.
func (w *World) alive() *broker {
	for {
		if b := w.brokers[w.Random.IntN(len(w.brokers))]; !b.process.Dead {
			return b
		}
	}
}

// call delivers a request to a process, and then the answer to the sender. If no answer arrives within requestTimeout,
// answered gets false. Some requests arrive a second time, up to 4 s later.
func call[R any](w *World, from, to *play.Process, handle func(answer func(R)), answered func(R, bool)) {
	finished := false
	finish := func(r R, ok bool) {
		if !finished {
			finished = true
			answered(r, ok)
		}
	}
	var none R
	w.At(requestTimeout, from, func() { finish(none, false) })
	if w.FaultOccurs(w.profile.Late, 3) {
		w.stats.LateMessages++
		w.At(w.Between(0, 4*time.Second), to, func() { handle(func(R) {}) })
	}
	if w.FaultOccurs(w.profile.Lossy, 3) {
		w.stats.LostMessages++
		return
	}
	w.At(w.delay(), to, func() {
		handle(func(r R) {
			if w.FaultOccurs(w.profile.Lossy, 3) {
				w.stats.LostMessages++
				return
			}
			w.At(w.delay(), from, func() { finish(r, true) })
		})
	})
}

const requestTimeout = 2 * time.Second
