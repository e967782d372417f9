// Package recording keeps the last calls that an actor has made to its rules. The rules are the code that makes the actor's decisions,
// such as replica.Leader. After a panic of the actor, these calls become a Go test that fails in the same way. The test needs no actors,
// sockets, disks or clocks, because the rules are pure functions.
//
//	recording.go   the calls of one actor
//	budget.go      the limit on the memory of all recordings of a broker
//	size.go        the memory that a value keeps alive
//	copy.go        copies of the state of the rules
//	view.go        what the rules read in the metadata
//	ids.go         what the rules get from a generator of random ids
//	literal.go     prints a value of the rules as Go source
//	failure.go     the file that a broker writes after a panic, and the Go test
//
// A Recording has two parts. Each begins with a copy of the state, and continues with the calls since then. When the newer part is full,
// it replaces the older one, and a new part begins. One part is enough to repeat a panic, so the Budget may evict the older one.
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
	"sync/atomic"
	"time"
	"unsafe"
	"weak"

	"github.com/troupe-mq/troupe/wire"
)

const (
	// partBytes is the size of the calls at which a part is full.
	partBytes = 2 << 10
	// stepsPerPart is the size of a copy of the state (see copier.steps) up to which partBytes applies. For a larger copy, the
	// limit grows in proportion to its size.
	stepsPerPart = 512
	// A part is also full when its arguments that are not numbers have valuesPerState times the size of its state, within the two
	// limits below. So copying the state is a small share of the work of a busy actor.
	valuesPerState = 4
	minValueBytes  = 32 << 10
	maxValueBytes  = 512 << 10
	// maxPartBytes is the memory of a part above which its recording is discarded. The state may take half of it.
	maxPartBytes = BudgetBytes / 8
	// claimBytes is how much a part takes from the budget in advance, so that few calls need the budget's lock.
	claimBytes = 256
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

// Recording has the last method calls on one value of the rules, such as a replica.Leader. Only its actor may use it.
type Recording struct {
	rules  *Rules
	budget *Budget
	claim  *claim
	value  any // pointer to the value of the rules; nil until the first call has created it
	// Only the Budget sets the parts, and it may remove them on any goroutine. There is no older part without a newer one.
	older, newer atomic.Pointer[part]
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
	ids    []wire.MemberID // ids that the rules have got during these calls
	seen   *View           // view of the last call that has one

	stateBytes int // memory of the state, and of the views when they entered the part
	valueBytes int // memory of the values and ids, and of what the views have got since then
	claimed    int // bytes that the part has taken from the budget
}

// bytes returns the memory that the part keeps alive.
func (p *part) bytes() int {
	const overhead = 256 // the part itself, and its claim
	lists := cap(p.values)*int(unsafe.Sizeof(any(nil))) + cap(p.ids)*int(unsafe.Sizeof(""))
	return overhead + cap(p.calls) + lists + p.stateBytes + p.valueBytes
}

func (p *part) isFull() bool {
	return len(p.calls) >= partBytes*p.scale || p.valueBytes >= min(max(valuesPerState*p.stateBytes, minValueBytes), maxValueBytes)
}

// Begin begins the recording at the given time, and is called once. The caller passes a pointer to the value of the
// rules. If this value does not exist before the first call, the caller passes nil, and calls Created after the first call.
func (r *Recording) Begin(budget *Budget, rules *Rules, value any, now time.Time) {
	r.rules = rules
	r.value = value
	r.last = now.UnixNano()
	r.budget = budget
	r.claim = &claim{owner: weak.Make(r)}
	if value == nil {
		budget.rotate(r, &part{begun: r.last, scale: 1})
	}
}

// Created sets the value that the first call has created.
func (r *Recording) Created(value any) { r.value = value }

// next begins a new part with a copy of the present state, and removes the calls of the oldest part. It returns nil if the
// state is too large.
func (r *Recording) next() *part {
	state, steps := deepCopy(r.value)
	p := &part{state: state, begun: r.last, scale: 1 + steps/stepsPerPart, stateBytes: sizeOf(state)}
	if state == nil || p.stateBytes > maxPartBytes/2 {
		r.paused = pausedCalls - 1
		r.budget.release(r.claim)
		return nil
	}
	r.budget.rotate(r, p)
	return p
}

// nextPart returns the part for the next call, or nil if the call is not recorded. It begins a new part if necessary.
func (r *Recording) nextPart() *part {
	if !r.claim.called.Load() {
		r.claim.called.Store(true)
	}
	p := r.newer.Load()
	switch {
	case p != nil && !p.isFull():
		return p
	case p != nil:
		return r.next()
	case r.paused > 0:
		r.paused--
		return nil
	case r.value == nil || !r.budget.mayResume():
		return nil
	}
	if p = r.next(); p != nil {
		r.budget.resumed(p.bytes())
	}
	return p
}

// settle takes the bytes by which the newer part has grown from the budget.
func (r *Recording) settle(p *part) {
	switch bytes := p.bytes(); {
	case bytes > maxPartBytes:
		r.budget.release(r.claim)
	case bytes > p.claimed:
		r.budget.take(r.claim, bytes+claimBytes-p.claimed)
		p.claimed = bytes + claimBytes
	}
}

// Add records a call before it is made. The caller passes the time that the method gets, or the zero time if the method
// gets none. It also passes the argument that is not a number, or nil. This argument must not change any more. It stays in
// memory as long as the recorded call, so it must be small.
func (r *Recording) Add(call int, now time.Time, value any, numbers ...int64) {
	r.AddTwo(call, now, value, nil, numbers...)
}

// AddTwo does the same as Add for a method with two arguments that are not numbers.
func (r *Recording) AddTwo(call int, now time.Time, first, second any, numbers ...int64) {
	if p := r.add(call, now, numbers); p != nil {
		p.addValue(first)
		p.addValue(second)
		r.settle(p)
	}
}

// AddWithView does the same as Add for a method that also gets the metadata. The caller must pass the returned view to
// the method.
func (r *Recording) AddWithView(view wire.View, call int, now time.Time, value any, numbers ...int64) wire.View {
	w := r.watch(view) // also for a call that is not recorded, since the rules may keep the view for later calls
	if p := r.add(call, now, numbers); p != nil {
		p.addValue(value)
		p.addView(seenBy(w))
		r.settle(p)
	}
	return w
}

func (p *part) addValue(value any) {
	if value != nil {
		p.values = append(p.values, value)
		p.valueBytes += sizeOf(value)
	}
}

func (p *part) addView(seen *View) {
	p.values = append(p.values, seen)
	if seen != p.seen {
		p.seen = seen
		p.stateBytes += sizeOf(seen)
	}
}

// add records a call with its numbers, and returns its part. It returns nil if the call is not recorded.
func (r *Recording) add(call int, now time.Time, numbers []int64) *part {
	p := r.nextPart()
	passed := int64(0)
	if !now.IsZero() {
		at := now.UnixNano()
		passed, r.last = at-r.last, at
	}
	if p == nil {
		return nil
	}
	b := append(p.calls, byte(call))
	b = binary.AppendVarint(b, passed)
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	p.calls = b
	return p
}

// noted counts the memory of something that the rules have got during a call.
func (r *Recording) noted(bytes int) {
	if p := r.newer.Load(); p != nil {
		p.valueBytes += bytes
		r.settle(p)
	}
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
// There are no statements if the state was too large, or if the budget had no room.
func (r *Recording) Statements() (rules string, statements []string) {
	if r.given != nil {
		return r.rules.Package, r.given
	}
	newer := r.newer.Load()
	if newer == nil {
		return "", nil
	}
	parts := []*part{newer}
	if older := r.older.Load(); older != nil {
		parts = []*part{older, newer}
	}
	source := newPrinter(r.rules, parts)
	statements = source.declarations()
	if state := parts[0].state; state != nil {
		statements = append(statements, r.rules.Variable+" := "+source.literal(state))
	}
	ids := IDs{}
	for _, p := range parts {
		statements = append(statements, p.statements(r.rules.Calls, source)...)
		ids = append(ids, p.ids...)
	}
	if source.needsIDs {
		statements = slices.Insert(statements, 0, "ids := "+source.literal(ids))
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
