package play

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"
)

// Epoch is the time at which every simulation starts.
var Epoch = time.Unix(1_700_000_000, 0)

// Stage runs the events of one simulated world.
type Stage struct {
	// Random is the only source of randomness.
	Random *rand.Rand
	// Calm is true once the faults have ended. Then the simulated cluster must recover.
	Calm bool
	// Check runs after every event, unless it is nil.
	Check func()

	now        time.Duration
	scheduled  uint64
	events     schedule
	eventCount int64
	digest     uint64
	violation  string

	trace     io.Writer
	nameWidth int
}

// Process is a simulated process, such as a broker or a client.
type Process struct {
	Dead        bool
	PausedUntil time.Duration
}

// Outcome is the result of a simulation.
type Outcome struct {
	Violation string // empty if every invariant held
	Events    int64
	Simulated time.Duration
	Digest    uint64 // hash of all events; the same seed always gives the same digest
}

// New returns a stage without events. The stage writes notes to trace, unless trace is nil. nameWidth is the width of the
// column with process names in the trace. Each simulator passes its own number as the parameter "stream", so that two
// simulators with the same seed draw different random numbers.
func New(seed, stream uint64, trace io.Writer, nameWidth int) Stage {
	return Stage{Random: rand.New(rand.NewPCG(seed, stream)), trace: trace, nameWidth: nameWidth}
}

// Now returns the time since the start of the simulation.
func (s *Stage) Now() time.Duration { return s.now }

// Outcome returns the result so far.
func (s *Stage) Outcome() Outcome {
	return Outcome{Violation: s.violation, Events: s.eventCount, Simulated: s.now, Digest: s.digest}
}

// At schedules an event of a process. The event is dropped if the process dies first. p is nil for events that belong to
// no process, such as faults.
func (s *Stage) At(delay time.Duration, p *Process, run func()) {
	s.scheduled++
	s.events.push(event{at: s.now + delay, seq: s.scheduled, process: p, run: run})
}

// Until runs all events that are scheduled for the given time or earlier.
func (s *Stage) Until(end time.Duration) {
	for s.violation == "" && len(s.events.heap) > 0 && s.events.heap[0].at <= end {
		e := s.events.pop()
		s.now = e.at
		if p := e.process; p != nil {
			if p.Dead {
				continue
			}
			if p.PausedUntil > s.now {
				e.at = p.PausedUntil
				s.events.push(e)
				continue
			}
		}
		s.eventCount++
		s.digest = s.digest*1099511628211 ^ uint64(e.at) ^ e.seq<<40
		s.Guard(e.run)
		if s.Check != nil {
			s.Guard(s.Check)
		}
	}
	if s.violation == "" {
		s.now = end
	}
}

// Faults calls fault at random intervals until Calm is set.
func (s *Stage) Faults(every time.Duration, fault func()) {
	s.At(s.Between(every/4, 2*every), nil, func() {
		if s.Calm {
			return
		}
		fault()
		s.Faults(every, fault)
	})
}

// If returns the fault if the seed has enabled it, and otherwise nil, which InjectOne ignores.
func If(enabled bool, fault func()) func() {
	if !enabled {
		return nil
	}
	return fault
}

// InjectOne injects one of the faults, chosen at random. It ignores faults that are nil.
func (s *Stage) InjectOne(faults ...func()) {
	faults = slices.DeleteFunc(faults, func(fault func()) bool { return fault == nil })
	if len(faults) > 0 {
		faults[s.Random.IntN(len(faults))]()
	}
}

// FaultOccurs decides at random whether a fault happens now. It returns false if the seed has not enabled the fault.
func (s *Stage) FaultOccurs(enabled bool, percent int) bool {
	return enabled && !s.Calm && s.Chance(percent)
}

// Await runs events until check returns "", which means that there is no problem. If check still returns a problem after the
// time limit, Await reports this problem as a violation.
func (s *Stage) Await(limit time.Duration, check func() string) {
	const pause = 500 * time.Millisecond
	found := "not checked"
	for waited := time.Duration(0); found != "" && waited < limit; waited += pause {
		s.Until(s.Now() + pause)
		s.Guard(func() { found = check() })
	}
	if found != "" {
		s.Violate("%s after %v", found, limit)
	}
}

// Guard calls a function. The simulated code of Troupe panics with a text if it finds an impossible state. Guard reports this
// text as a violation. If the function panics with an error, Guard panics with the same error. After the first violation, Guard
// no longer calls any function.
func (s *Stage) Guard(do func()) {
	if s.violation != "" {
		return
	}
	defer func() {
		if cause := recover(); cause != nil {
			if err, ok := cause.(error); ok {
				panic(err) // a bug in the simulator or in the rules, such as an index out of range
			}
			s.Violate("stopped: %v", cause)
		}
	}()
	do()
}

// Violate reports a violated invariant. Only the first violation is kept.
func (s *Stage) Violate(format string, args ...any) {
	if s.violation == "" {
		s.violation = fmt.Sprintf(format, args...)
		s.Note("", "VIOLATION: %s", s.violation)
	}
}

// Between returns a random duration in the closed interval [from, upTo].
func (s *Stage) Between(from, upTo time.Duration) time.Duration {
	return from + time.Duration(s.Random.Int64N(int64(upTo-from)+1))
}

// Chance returns true with the given probability.
func (s *Stage) Chance(percent int) bool { return s.Random.IntN(100) < percent }

// Traced reports whether notes are written to a trace.
func (s *Stage) Traced() bool { return s.trace != nil }

// Note writes an event to the trace. process is the name of the process that the event concerns, or empty.
func (s *Stage) Note(process, format string, args ...any) {
	if s.trace != nil {
		fmt.Fprintf(s.trace, "%10.4f %-*s %s\n", s.now.Seconds(), s.nameWidth, process, fmt.Sprintf(format, args...))
	}
}
