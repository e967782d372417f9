package replica

import (
	"log/slog"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the share groups that read a partition (KIP-932). For each group, the leader has a window: the records that the group is processing.
// The rules are in cluster/share.
//
//	ShareFetch --> queue of the window --> share_reading.go finds batches --> share.Window.Acquire --.
//	                                                                                                 | Effects
//	ShareAcknowledge --> share.Window.Acknowledge ---------------------------------------------------|
//	                                                                                                 v
//	answers <-- shareWritten <-- coordinator of __share_group_state <-- WriteShareState (share_states.go)
//
// To answer a client's request, the listener sends a wire.ShareFetch to the leader of each partition. If the leader finds no
// records, it answers the ShareFetch at once, but the client's request can continue to wait in the list shareWindow.parking.
// When the group can get further records, the leader wakes one request in the list, and the listener sends a new ShareFetch
// for this request. If there are still more records after this ShareFetch, the leader wakes the next request.

// shareGroups is the part of a leader that serves share groups. It belongs to the replica actor, and gets its messages from
// this actor's mailbox. It has windows only between the calls of lead and leave.
type shareGroups struct {
	sys        *system.System
	self       *actor.PID // the replica actor
	partition  *Partition
	partitions *Partitions
	log        *storage.Log
	metrics    *Metrics
	logger     *slog.Logger
	serves     func() bool        // whether the leader may answer clients
	logStart   func() wire.Offset // log start offset of the leader

	epoch    wire.LeaderEpoch
	windows  map[wire.GroupID]*shareWindow
	lastCall share.Call // number of the last ShareFetch or ShareAcknowledge that was passed to the rules
}

// shareWindow is the window of one share group in a partition.
type shareWindow struct {
	key    wire.ShareKey
	rules  *recordedWindow // nil until the state is read
	config shareConfig
	image  *metadata.Local // metadata image from which the field "config" was read

	queue   []*shareFetch // requests that wait for the state, or for the log
	reading bool          // the log is being read for the first request in the queue
	calls   map[share.Call]shareCall
	parking wire.Parking // requests that wait for further records
	used    time.Time    // time of the last request
	// barren is the range that the last read has covered, if the group got nothing from it. The leader wakes no request for the same range again.
	barren struct{ from, limit wire.Offset }
	// copyError is why the last attempt to copy dead letters has failed; nil if it has not failed.
	copyError error

	deadline system.Alarm // sends a shareTick
}

// shareCall is a request that the rules (share.Window) have not answered yet. Exactly one of its two fields is set.
type shareCall struct {
	read *shareRead
	ack  *shareAck
}

// shareFetch and shareAck are the requests of members. Each gets exactly one reply, unless the replica actor ends.
type (
	shareFetch struct {
		*wire.ShareFetch
		reply chan<- wire.ShareFetched // of capacity 1
	}
	shareAck struct {
		*wire.ShareAcknowledge
		reply chan<- error // of capacity 1
	}
)

// shareCancel reports that a member no longer waits for the reply to its fetch. The fetch still gets its reply, usually without records.
type shareCancel struct{ fetch *shareFetch }

// shareTick arrives when a lock expires, when delayed records are due, or when the window must repeat a write.
type shareTick struct{ window *shareWindow }

const (
	// maxShareWindows is the largest number of share groups that can read a partition at the same time.
	maxShareWindows = 1000
	// shareWindowIdle is how long a window is kept without a request. A later request reads the state again.
	shareWindowIdle = 10 * time.Minute
)

// lead begins a leader epoch.
func (s *shareGroups) lead(epoch wire.LeaderEpoch) { s.epoch = epoch }

// receive handles the messages about share groups. It returns false for other messages.
func (s *shareGroups) receive(message any) bool {
	switch msg := message.(type) {
	case *shareFetch:
		s.onFetch(msg)
	case *shareAck:
		s.onAck(msg)
	case *shareCancel:
		s.onCancel(msg)
	case *shareLook:
		msg.reply <- s.figures(msg.group)
	case *shareLoaded:
		s.onLoaded(msg)
	case *shareRead:
		s.onRead(msg)
	case *shareWritten:
		if s.has(msg.window) {
			msg.window.rules.Written(msg.err, s.sys.Now())
			s.perform(msg.window)
		}
	case *shareChecked:
		if s.has(msg.window) {
			msg.window.rules.Checked(msg.state, s.sys.Now())
			s.perform(msg.window)
		}
	case *deadCopied:
		s.onDeadCopied(msg)
	case *shareTick:
		if s.has(msg.window) {
			msg.window.deadline.Rang()
			msg.window.barren.limit = 0 // records that were delayed may be due
			msg.window.rules.Tick(s.sys.Now())
			s.perform(msg.window)
		}
	default:
		return false
	}
	return true
}

// refuseShares answers the requests of share groups while this replica does not lead. It returns false for other messages.
func refuseShares(message any, leader wire.LeaderHint) bool {
	switch msg := message.(type) {
	case *shareFetch:
		msg.reply <- wire.ShareFetched{Err: wire.NotLeaderOrFollower, Leader: leader}
	case *shareAck:
		msg.reply <- wire.NotLeaderOrFollower
	case *shareLook:
		msg.reply <- wire.ShareFigures{Err: wire.NotLeaderOrFollower}
	case *shareRead:
		msg.records.Release()
	case *shareCancel, *shareLoaded, *shareWritten, *shareChecked, *shareTick, *deadCopied:
	default:
		return false
	}
	return true
}

// has returns whether a window is still in use. If not, a message for this window has come too late.
func (s *shareGroups) has(w *shareWindow) bool { return s.windows[w.key.Group] == w }

func (s *shareGroups) onFetch(f *shareFetch) {
	if !s.serves() {
		f.reply <- wire.ShareFetched{Err: errUnconfirmed, Leader: wire.NoHint}
		return
	}
	if f.Records <= 0 { // such a request must not wait in shareWindow.parking, where it would be woken instead of another
		f.reply <- wire.ShareFetched{Leader: wire.NoHint}
		return
	}
	w := s.windows[f.Group]
	if w == nil {
		if len(s.windows) >= maxShareWindows {
			err := wire.Errorf(wire.ThrottlingQuotaExceeded, "%d share groups read the partition already", len(s.windows))
			f.reply <- wire.ShareFetched{Err: err, Leader: wire.NoHint}
			return
		}
		w = s.open(f.ShareKey)
	}
	w.used = s.sys.Now()
	w.queue = append(w.queue, f)
	if w.rules != nil {
		s.serveQueue(w)
	}
	if !w.reading { // otherwise onRead calls perform, which stores acknowledgements and deliveries in one write
		s.perform(w)
	}
}

func (s *shareGroups) onAck(a *shareAck) {
	w := s.windows[a.Group]
	switch {
	case !s.serves():
		a.reply <- errUnconfirmed
	case w != nil && w.rules != nil:
		w.used = s.sys.Now()
		s.configure(w)
		s.lastCall++
		w.calls[s.lastCall] = shareCall{ack: a}
		w.rules.Acknowledge(s.lastCall, a.Member, a.List, s.sys.Now())
		if a.Release {
			w.rules.Release(a.Member, s.sys.Now())
		}
		if a.Fetches {
			// A ShareFetch of the member follows at once, and calls perform. If it is lost, the shareTick calls perform.
			w.deadline.Set(w.used)
			return
		}
		s.perform(w)
	case len(a.List) == 0:
		a.reply <- nil
	default: // the member got its records before this replica began to lead
		a.reply <- wire.Errorf(wire.InvalidRecordState, "the leader of the partition has changed: the records will be delivered again")
	}
}

func (s *shareGroups) onCancel(msg *shareCancel) {
	w := s.windows[msg.fetch.Group]
	if w == nil {
		return
	}
	if i := slices.Index(w.queue, msg.fetch); i > 0 || i == 0 && !w.reading {
		w.queue = slices.Delete(w.queue, i, i+1)
		s.replyNothing(w, msg.fetch)
		return
	}
	for call, c := range w.calls {
		if c.read != nil && c.read.fetch == msg.fetch {
			delete(w.calls, call)
			w.rules.Cancel(call, s.sys.Now())
			c.read.records.Release()
			s.replyNothing(w, msg.fetch)
			s.perform(w)
			return
		}
	}
}

// perform carries out the effects of a window, and then serves the requests that wait in its queue.
func (s *shareGroups) perform(w *shareWindow) {
	if w.rules == nil {
		return
	}
	e := w.rules.Effects(s.sys.Now())
	if e.Write != nil {
		s.writeState(w, e.Write)
	}
	if e.Check != nil {
		s.checkState(w, e.Check)
	}
	for i := range e.Answers {
		s.answer(w, &e.Answers[i])
	}
	if len(e.Dead) > 0 {
		s.copyDead(w, e.Dead)
	}
	if len(e.Lost) > 0 {
		s.loseDead(w, e.Lost)
	}
	if e.Closed != nil {
		s.reopen(w)
		return
	}
	w.deadline.Set(e.Deadline)
	s.serveQueue(w)
}

// serveQueue reads the log for the next request in the queue. If the group can get no records at the moment, serveQueue answers all requests.
func (s *shareGroups) serveQueue(w *shareWindow) {
	if w.reading {
		return
	}
	s.configure(w)
	from, limit, ready := s.nextRange(w)
	switch {
	case len(w.queue) == 0 && ready && (w.barren.from != from || w.barren.limit != limit):
		w.parking.First()
	case len(w.queue) == 0:
	case !ready:
		for _, f := range w.queue {
			s.replyNothing(w, f)
		}
		clear(w.queue)
		w.queue = w.queue[:0]
	default:
		w.reading = true
		read := &shareRead{window: w, fetch: w.queue[0], from: from, limit: limit}
		log, isolation, self, send := s.partitions.history(s.partition, s.log), w.config.isolation, s.self, s.sys.Send
		delays := shareDelays{header: w.config.delay, known: w.rules.DelaysKnown(), now: s.sys.Now(), memory: s.partitions.Memory.Work}
		s.sys.Go(func() {
			read.read(log, isolation)
			read.skipCompacted(delays.memory)
			delays.find(read)
			send(self, read)
		})
	}
}

// configure applies the settings of the group if they may have changed.
func (s *shareGroups) configure(w *shareWindow) {
	if image := s.sys.Image.Load(); image != w.image {
		w.image, w.config = image, shareConfigOf(image, w.key.Group)
		w.rules.Configure(w.config.Config)
	}
}

// nextRange returns the offset of the next records for a group, and the end of the records that the group may get. It returns false if the
// group can get none of them at the moment.
func (s *shareGroups) nextRange(w *shareWindow) (from, limit wire.Offset, ready bool) {
	view := s.partition.view.Load()
	limit = readableEnd(w.config.isolation, view.HighWatermark, view.LastStable)
	from, ready = w.rules.Next(s.sys.Now())
	return from, limit, ready && from < limit
}

func (s *shareGroups) onRead(read *shareRead) {
	w := read.window
	if !s.has(w) {
		read.records.Release()
		return // the request got its reply earlier, when the window was closed
	}
	w.reading = false
	w.queue = slices.Delete(w.queue, 0, 1)
	switch code := wire.Code(read.err); {
	case code == wire.OffsetOutOfRange && read.from < s.logStart():
		w.queue = slices.Insert(w.queue, 0, read.fetch) // records were deleted meanwhile
		w.rules.DropBelow(s.logStart())
	case wire.PendingIn(read.err) != nil:
		if read.fetch.Await != nil {
			wire.PendingIn(read.err).Park(read.fetch.Await)
		}
		read.fetch.reply <- wire.ShareFetched{Leader: wire.NoHint}
	case read.err != nil:
		read.fetch.reply <- wire.ShareFetched{Err: read.err, Leader: wire.NoHint}
	default:
		s.lastCall++
		w.calls[s.lastCall] = shareCall{read: read}
		w.rules.Acquire(&share.Fetch{
			Call: s.lastCall, Member: read.fetch.Member, From: read.from, Batches: read.batches, Limit: read.limit,
			Records: read.fetch.Records, Exact: read.fetch.Exact, Unit: read.fetch.Unit, Delayed: read.delayed,
		}, s.sys.Now())
	}
	s.perform(w)
}

// answer passes an answer of the rules to the member.
func (s *shareGroups) answer(w *shareWindow, a *share.Answer) {
	call, waits := w.calls[a.Call]
	delete(w.calls, a.Call)
	switch {
	case !waits:
	case call.ack != nil:
		call.ack.reply <- a.Err
	case a.Err != nil:
		call.read.records.Release()
		call.read.fetch.reply <- wire.ShareFetched{Err: a.Err, Leader: wire.NoHint}
	case len(a.Acquired) > 0:
		records := call.read.cut(a.Acquired)
		records.Sent = &s.partition.appended.clients
		call.read.fetch.reply <- wire.ShareFetched{Records: records, Acquired: a.Acquired, Leader: wire.NoHint}
	default: // none of these batches is for the group, but there may be more
		call.read.records.Release()
		if next, _, ready := s.nextRange(w); ready && next > call.read.from {
			w.queue = append(w.queue, call.read.fetch)
			return
		}
		w.barren.from, w.barren.limit = call.read.from, call.read.limit
		s.replyNothing(w, call.read.fetch)
	}
}

// replyNothing sends a reply without records to the member. From then on, further records can wake the request.
func (s *shareGroups) replyNothing(w *shareWindow, f *shareFetch) {
	if f.Await != nil {
		w.parking.Enter(f.Await, 0)
	}
	f.reply <- wire.ShareFetched{Leader: wire.NoHint}
}

// offsetsMoved is called when the offsets of the partition have changed.
func (s *shareGroups) offsetsMoved() {
	if len(s.windows) == 0 { // the usual case, and cheaper than a loop over an empty map
		return
	}
	for _, w := range s.windows {
		if w.rules != nil {
			w.rules.DropBelow(s.logStart())
			s.perform(w)
		}
	}
}

// expire removes the windows that no member uses. Their states are still in __share_group_state. A window stays while dead letters have to be
// copied. It also stays while members have locks, which can last longer than shareWindowIdle.
func (s *shareGroups) expire() {
	for _, w := range s.windows {
		if w.rules != nil {
			if f := w.rules.Figures(); f.Dying+f.Acquired > 0 {
				continue
			}
		}
		if len(w.queue) == 0 && len(w.calls) == 0 && s.sys.Now().Sub(w.used) > shareWindowIdle {
			s.remove(w)
		}
	}
}

func (s *shareGroups) remove(w *shareWindow) {
	delete(s.windows, w.key.Group)
	w.deadline.Stop()
	w.parking.All()
}

// leave answers all requests of share groups, because this replica no longer leads.
func (s *shareGroups) leave(next wire.LeaderHint) {
	for _, w := range s.windows {
		s.remove(w)
		for _, f := range w.queue {
			f.reply <- wire.ShareFetched{Err: wire.NotLeaderOrFollower, Leader: next}
		}
		for _, c := range w.calls {
			if c.ack != nil {
				c.ack.reply <- wire.NotLeaderOrFollower
				continue
			}
			c.read.records.Release()
			c.read.fetch.reply <- wire.ShareFetched{Err: wire.NotLeaderOrFollower, Leader: next}
		}
	}
}
