package share

import (
	"math"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Call identifies a request that waits for its answer.
type Call uint64

// Window has the records of one partition that a share group is processing. The actor of the partition's leader owns the window. It is not
// safe for concurrent use.
//
//	Open                           with the state from the share coordinator
//	Next, Acquire                  a member fetches records
//	Acknowledge, Release, Cancel   a member acknowledges records, leaves, or does not wait any longer
//	Written, Checked, Buried       outcomes of earlier Effects
//	DropBelow, Tick, Configure     the log start offset has moved; the Deadline in the last Effects has come; new settings
//	Effects                        after one or more of these calls: returns what the actor must do
type Window struct {
	key    wire.ShareKey
	leader wire.LeaderEpoch
	epoch  int32 // state epoch
	config Config

	// start is the first offset that the group has not processed yet. The field "end" is the first offset that is new to the
	// window. The field "ranges" has the status of each offset between these two.
	start, end wire.Offset
	ranges     ranges
	members    members
	counts     [wire.ShareArchived + 1]int // number of records by state
	again      int                         // number of unprocessed records that a member has had before
	dead       int                         // number of records that were rejected, or have reached the limit of deliveries, since Open
	examined   wire.Offset                 // see DelaysKnown

	next    changes  // changes that the next write will contain
	current *changes // changes in the write that is under way; nil if there is none
	retry   int64    // when the window may repeat a failed write, in milliseconds since 1970
	probe   probe
	copies  copies
	failure error // why the window is closed, or nil

	effects Effects
	found   []span // reused by collect
}

// Effects is what the actor must do, in the order of the fields.
type Effects struct {
	// Write is a request that the actor must send to the share coordinator; nil for none. The actor passes the answer to
	// Window.Written. Until then, Effects returns no other write.
	Write *wire.WriteShareState
	// Check is another request for the share coordinator; nil for none. The actor passes the answer to Window.Checked.
	Check *wire.SummarizeShareState
	// Answers can be sent at once.
	Answers []Answer
	// Dead lists the records that the actor must copy to the dead letter topic, sorted by offset. The actor passes the outcome to
	// Window.Buried. Until then, Effects returns no other dead letters.
	Dead []DeadLetters
	// Lost lists the dead letters that the window has archived without a copy, because all attempts to copy them have failed.
	Lost []DeadLetters
	// Closed is set if the state now belongs to another leader or was reset. The actor drops the window. If the broker still leads
	// the partition, the actor reads the state and opens a new window.
	Closed error
	// Deadline is when Tick must be called next; zero for never. It replaces the previous deadline.
	Deadline time.Time
}

// Answer is the answer to a call.
type Answer struct {
	Call     Call
	Member   wire.MemberID
	Err      error
	Acquired []wire.AcquiredRecords // sorted; empty if there are none, and in the answer to Acknowledge
}

// Open returns the window of a share group at the leader of a partition. The parameter "state" is the answer of the share coordinator
// to ReadShareState. If no leader has chosen a start offset yet, the window begins at the offset in the parameter "reset". The leader
// finds this offset with the timestamp from Reset.Timestamp.
func Open(key wire.ShareKey, leader wire.LeaderEpoch, state *wire.ShareState, reset wire.Offset, c Config) *Window {
	w := &Window{key: key, leader: leader, epoch: state.StateEpoch, start: state.StartOffset, ranges: newRanges()}
	w.members.index = make(map[wire.MemberID]int32)
	w.Configure(c)
	if w.start < 0 {
		w.start = max(reset, 0)
		w.next.moved = true // the next leader must not choose another offset
	}
	w.end = w.start
	for _, b := range state.Batches {
		s := span{first: max(b.First, w.start), end: b.Last + 1, status: status{state: b.State, deliveries: b.Deliveries}}
		if s.first >= s.end || b.State < 0 || b.State > wire.ShareArchived {
			continue // the coordinator has sent an invalid batch: deliver its records again
		}
		if s.state == wire.ShareAcquired {
			s.state = wire.ShareAvailable
		}
		if s.state == wire.ShareArchiving { // the leader before this one has not finished copying the records
			s.rejected, w.copies.wanted = int(s.deliveries) < w.config.MaxDeliveries, true
		}
		w.extend(s.first)
		w.set(s)
		w.end = max(w.end, s.end)
	}
	w.advance()
	return w
}

// Configure changes the settings. They apply to the records that are acquired or released from now on.
func (w *Window) Configure(c Config) {
	c.MaxDeliveries = min(max(c.MaxDeliveries, 1), math.MaxInt16)
	w.config = c
}

// Next returns the offset from which the leader must read the log for the next Acquire; it may be the end of the log. Next returns false if
// no member can acquire a record until other records are acknowledged or released. The actor must call Effects in this case, too: a
// window that sends no writes must ask the share coordinator from time to time whether the state was reset.
func (w *Window) Next(now time.Time) (wire.Offset, bool) {
	w.probe.wanted = true
	if w.failure != nil || w.counts[wire.ShareAcquired] >= w.config.MaxLocks {
		return 0, false
	}
	if s, found := w.ranges.available(w.start, now.UnixMilli()); found {
		return s.first, true
	}
	return w.end, w.ranges.spans() < maxSpans
}

// DelaysKnown returns the offset below which the window knows all delays. Fetch.Delayed must list the delayed records
// from there on. The offset can be below the end of the window: the stored state has no delays, so a window that was just
// opened can have delayed records between the processed ones.
func (w *Window) DelaysKnown() wire.Offset { return w.examined }

// DropBelow drops the records below the log start offset: the log no longer has them.
func (w *Window) DropBelow(logStart wire.Offset) {
	if logStart <= w.start {
		return
	}
	w.ranges.dropBelow(logStart, w.discount)
	w.start, w.end = logStart, max(w.end, logStart)
	w.advance()
}

// Figures counts the records of a window.
type Figures struct {
	Epoch      int32       // state epoch
	Start, End wire.Offset // the offsets of the window; End is exclusive
	Acquired   int         // records that members are processing
	Waiting    int         // records that wait for a member, for example after a release or because they are delayed
	Again      int         // those of Acquired and Waiting that were delivered before, but not processed
	Dying      int         // records that must be copied to the dead letter topic
	Dead       int         // records that were rejected, or have reached the limit of deliveries, since Open
	Complete   int         // records between Start and End that are acknowledged or archived
}

// Figures returns the present figures.
func (w *Window) Figures() Figures {
	return Figures{
		Epoch: w.epoch, Start: w.start, End: w.end, Acquired: w.counts[wire.ShareAcquired], Waiting: w.counts[wire.ShareAvailable],
		Again: w.again, Dying: w.counts[wire.ShareArchiving], Dead: w.dead, Complete: w.complete(),
	}
}

func (w *Window) complete() int {
	return w.counts[wire.ShareAcknowledged] + w.counts[wire.ShareArchived]
}

// set stores a span: its records get the status of the span.
func (w *Window) set(s span) {
	w.counts[s.state] += s.records()
	if s.again() {
		w.again += s.records()
	}
	if s.state == wire.ShareAcquired {
		w.members.list[s.member].locks += s.records()
	}
	w.ranges.set(s, w.discount)
}

func (w *Window) discount(s span) {
	w.counts[s.state] -= s.records()
	if s.again() {
		w.again -= s.records()
	}
	if s.state == wire.ShareAcquired {
		w.members.unlock(s.member, s.records())
	}
}

// extend grows the window: the parameter "end" is its new end. The records at the new offsets are available.
func (w *Window) extend(end wire.Offset) {
	if end > w.end {
		w.set(span{first: w.end, end: end})
		w.end = end
	}
}

// advance moves the start offset past the processed records that follow it.
func (w *Window) advance() {
	for w.start < w.end {
		s := w.ranges.first(w.ranges.root)
		if !s.state.Final() {
			return
		}
		w.ranges.dropBelow(s.end, w.discount)
		w.start = s.end
		w.next.moved = true
	}
}

// collect returns the spans between two offsets. The result is valid until the next call.
func (w *Window) collect(first, end wire.Offset) []span {
	w.found = w.found[:0]
	w.ranges.each(first, end, func(s span) { w.found = append(w.found, s) })
	return w.found
}

// members gives a number to each member that has acquired records. A span stores this number, because it is
// smaller than the member's id.
type members struct {
	index map[wire.MemberID]int32
	list  []holder
	free  []int32
}

// holder is a member that has acquired records.
type holder struct {
	id    wire.MemberID
	locks int // number of records that it has acquired
}

func (m *members) number(id wire.MemberID) int32 {
	if i, known := m.index[id]; known {
		return i
	}
	i := int32(len(m.list))
	if last := len(m.free) - 1; last >= 0 {
		i, m.free = m.free[last], m.free[:last]
		m.list[i].id = id
	} else {
		m.list = append(m.list, holder{id: id})
	}
	m.index[id] = i
	return i
}

func (m *members) unlock(i int32, records int) {
	h := &m.list[i]
	if h.locks -= records; h.locks == 0 {
		delete(m.index, h.id)
		h.id = ""
		m.free = append(m.free, i)
	}
}
