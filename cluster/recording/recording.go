// Package recording keeps the last calls that an actor has made to its rules. The rules are the code that makes the actor's decisions,
// such as replica.Leader. After a panic of the actor, these calls become a Go test that fails in the same way. The test needs no actors,
// sockets, disks or clocks, because the rules are pure functions.
//
//	recording.go   the calls, in a few kilobytes for each actor
//	copy.go        copies of the state of the rules
//	view.go        what the rules read in the metadata
//	ids.go         what the rules get from a generator of random ids
//	literal.go     prints a value of the rules as Go source
//	failure.go     the file that a broker writes after a panic, and the Go test
//
// A Recording has two parts. Each begins with a copy of the state, and continues with the calls since then. When the newer part is full,
// it replaces the older one, and a new part begins. So after the first part has filled up, the recording always has at least one full part.
//
// An actor records a call in one line, and makes the call in the next:
//
//	r.calls.Add(callTick, now, nil)
//	return r.Leader.Tick(now)
//
// A recording never has the content of users' records, but only their offsets, epochs and sizes.
package recording

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"
	"weak"

	"github.com/troupe-mq/troupe/wire"
)

const (
	// partBytes is the size of the calls at which a part is full.
	partBytes = 2 << 10
	// Arguments that are not numbers take much memory. So a part is also full when it has manyValues such arguments. A part that
	// is older than fewValuesTime is already full with fewValues. With these limits, a busy actor does not copy its state too often, and
	// thousands of nearly idle actors need little memory.
	fewValues     = 16
	fewValuesTime = time.Second
	manyValues    = 256
	// stepsPerPart is the size of a copy of the state (see copier.steps) up to which the limits above apply. For a larger copy, the
	// limits grow in proportion to its size.
	stepsPerPart = 512
	// pausedCalls is the number of calls that are not recorded after the state was too large for a copy.
	pausedCalls = 10_000
)

// Rules describes rules whose calls are recorded.
type Rules struct {
	Package  string // its path, such as "cluster/replica"
	Variable string // name of the value in Calls, such as "f" in "f.Confirm()"
	Calls    Calls
	// ShowBytes makes the test contain all bytes. Otherwise the test has only the length of each []byte, because the bytes may be records of users.
	ShowBytes bool
}

// Calls lists the methods of the rules, as Go statements for the test. The number of a method is its index. A statement has these
// placeholders for the arguments:
//
//	%d   the next number
//	%t   the next number as a bool: 0 is false
//	%e   the next number as an error: 0 is nil
//	%v   the next argument that is not a number
//	%s   the time of this call
type Calls []string

// Recording has the last method calls on one value of the rules, such as a replica.Leader.
type Recording struct {
	rules        *Rules
	value        any // pointer to the value of the rules; nil until the first call has created it
	older, newer part
	last         int64 // time of the last call, in nanoseconds since 1970
	paused       int   // number of further calls that will not be recorded, because the state was too large for a copy
	watched      weak.Pointer[watched]
	given        []string // statements of a recording that has no calls; see Of
}

// Of returns a recording with the given statements. The controller writes these statements after a panic. It needs
// no earlier copy of its state, because a metadata image never changes in place.
func Of(rules string, statements []string) *Recording {
	return &Recording{rules: &Rules{Package: rules}, given: statements}
}

type part struct {
	state any    // a copy of the value before the first call; nil if the first call creates the value
	begun int64  // Recording.last when the part began
	scale int    // factor of the limits at which the part is full
	calls []byte // for each call its number, the nanoseconds since the previous call, and its numeric arguments
	// part.values has the arguments that are not numbers, in the order of the calls.
	values []any
	added  int             // number of these arguments, without the views
	ids    []wire.MemberID // ids that the rules have got during these calls
}

// Begin removes all calls, and begins a new recording at the given time. The caller passes a pointer to the value of the
// rules. If this value does not exist before the first call, the caller passes nil, and calls Created after the first call.
func (r *Recording) Begin(rules *Rules, value any, now time.Time) {
	r.rules, r.value, r.last, r.paused = rules, value, now.UnixNano(), 0
	r.older = part{calls: r.older.calls[:0]}
	r.newer = part{begun: r.last, scale: 1, calls: r.newer.calls[:0]}
	if value != nil {
		r.next()
	}
}

// Created sets the value that the first call has created.
func (r *Recording) Created(value any) { r.value = value }

// next begins a new part with a copy of the present state, and removes the calls of the oldest part.
func (r *Recording) next() {
	state, steps := deepCopy(r.value)
	if state == nil {
		r.paused, r.older, r.newer = pausedCalls, part{}, part{}
		return
	}
	free := r.older.calls[:0]
	r.older = r.newer
	r.newer = part{state: state, begun: r.last, scale: 1 + steps/stepsPerPart, calls: free}
}

// records returns whether the next call is recorded. It begins a new part if necessary.
func (r *Recording) records() bool {
	switch {
	case r.paused > 1:
		r.paused--
		return false
	case r.paused == 1:
		r.paused = 0
		r.next()
	case r.newer.isFull(r.last):
		r.next()
	}
	return r.paused == 0
}

func (p *part) isFull(now int64) bool {
	return len(p.calls) >= partBytes*p.scale || p.added >= manyValues*p.scale || p.added >= fewValues*p.scale && now-p.begun >= int64(fewValuesTime)
}

// Add records a call before it is made. The caller passes the time that the method gets, or the zero time if the method
// gets none. It also passes the argument that is not a number, or nil. This argument must not change any more. It stays in
// memory as long as the recorded call, so it must be small.
func (r *Recording) Add(call int, now time.Time, value any, numbers ...int64) {
	if r.records() {
		r.add(call, now, numbers)
		r.addValue(value)
	}
}

// AddTwo does the same as Add for a method with two arguments that are not numbers.
func (r *Recording) AddTwo(call int, now time.Time, first, second any, numbers ...int64) {
	if r.records() {
		r.add(call, now, numbers)
		r.addValue(first)
		r.addValue(second)
	}
}

// AddWithView does the same as Add for a method that also gets the metadata. The caller must pass the returned view to
// the method.
func (r *Recording) AddWithView(view wire.View, call int, now time.Time, value any, numbers ...int64) wire.View {
	if !r.records() {
		return view
	}
	r.add(call, now, numbers)
	r.addValue(value)
	w := r.watch(view)
	r.newer.values = append(r.newer.values, w.seen)
	return w
}

func (r *Recording) addValue(value any) {
	if value != nil {
		r.newer.values = append(r.newer.values, value)
		r.newer.added++
	}
}

func (r *Recording) add(call int, now time.Time, numbers []int64) {
	passed := int64(0)
	if !now.IsZero() {
		at := now.UnixNano()
		passed, r.last = at-r.last, at
	}
	b := append(r.newer.calls, byte(call))
	b = binary.AppendVarint(b, passed)
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	r.newer.calls = b
}

// Bool returns a bool as a number for Add.
func Bool(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// Code returns an error as a number for Add.
func Code(err error) int64 { return int64(wire.Code(err)) }

// Choose returns the recording that has the call that panicked, or nil if there are no recordings. The caller passes the
// stack trace of the panic.
func Choose(all []*Recording, stack string) (chosen *Recording) {
	first := len(stack)
	for _, r := range all {
		at := len(stack)
		if r.rules != nil {
			if i := strings.Index(stack, "/"+r.rules.Package+"."); i >= 0 {
				at = i
			}
		}
		if chosen == nil || at < first || at == first && r.last > chosen.last {
			chosen, first = r, at
		}
	}
	return chosen
}

// Statements returns the path of the package with the rules, and Go statements that repeat the calls in a test in this package.
// There are no statements if the state was too large.
func (r *Recording) Statements() (rules string, statements []string) {
	if r.given != nil {
		return r.rules.Package, r.given
	}
	if r.rules == nil || r.paused > 0 {
		return "", nil
	}
	parts := []*part{&r.older, &r.newer}
	if len(r.older.calls) == 0 {
		parts = parts[1:]
	}
	source := newPrinter(r.rules, parts)
	statements = source.declarations()
	if state := parts[0].state; state != nil {
		statements = append(statements, r.rules.Variable+" := "+source.literal(state))
	}
	calls := 0
	for _, p := range parts {
		made := p.statements(r.rules.Calls, source)
		statements, calls = append(statements, made...), calls+len(made)
	}
	if calls == 0 {
		statements = append(statements, "_ = "+r.rules.Variable) // Go reports an error if a variable is not used
	}
	if source.needsIDs {
		statements = slices.Insert(statements, 0, "ids := "+source.literal(append(append(IDs{}, r.older.ids...), r.newer.ids...)))
	}
	return r.rules.Package, statements
}

// statements returns the calls of a part.
func (p *part) statements(calls Calls, source *printer) (all []string) {
	rest, values, at := p.calls, p.values, p.begun
	number := func() int64 {
		n, size := binary.Varint(rest)
		rest = rest[size:]
		return n
	}
	for len(rest) > 0 {
		call := calls[rest[0]]
		rest = rest[1:]
		at += number()
		var b strings.Builder
		for {
			text, verb, found := strings.Cut(call, "%")
			b.WriteString(text)
			if !found {
				break
			}
			switch verb[0] {
			case 'd':
				fmt.Fprint(&b, number())
			case 't':
				fmt.Fprint(&b, number() != 0)
			case 'e':
				if code := number(); code != 0 {
					fmt.Fprintf(&b, "wire.ErrorCode(%d)", code)
				} else {
					b.WriteString("nil")
				}
			case 's':
				b.WriteString(source.time(at))
			case 'v':
				b.WriteString(source.literal(values[0]))
				values = values[1:]
			}
			call = verb[1:]
		}
		all = append(all, b.String())
	}
	return all
}
