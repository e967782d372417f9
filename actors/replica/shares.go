package replica

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/share"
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

// receiveShares handles the messages about share groups. It returns false for other messages.
func (r *replicaActor) receiveShares(message any) bool {
	switch msg := message.(type) {
	case *shareFetch:
		r.onShareFetch(msg)
	case *shareAck:
		r.onShareAck(msg)
	case *shareCancel:
		r.onShareCancel(msg)
	case *shareLook:
		msg.reply <- r.shareFigures(msg.group)
	case *shareLoaded:
		r.onShareLoaded(msg)
	case *shareRead:
		r.onShareRead(msg)
	case *shareWritten:
		if r.has(msg.window) {
			msg.window.rules.Written(msg.err, r.sys.Now())
			r.runShare(msg.window)
		}
	case *shareChecked:
		if r.has(msg.window) {
			msg.window.rules.Checked(msg.state, r.sys.Now())
			r.runShare(msg.window)
		}
	case *deadCopied:
		r.onDeadCopied(msg)
	case *shareTick:
		if r.has(msg.window) {
			msg.window.deadline.Rang()
			msg.window.barren.limit = 0 // records that were delayed may be due
			msg.window.rules.Tick(r.sys.Now())
			r.runShare(msg.window)
		}
	default:
		return false
	}
	return true
}

// refuseShares answers the requests of share groups while this replica does not lead. It returns false for other messages.
func (r *replicaActor) refuseShares(message any) bool {
	switch msg := message.(type) {
	case *shareFetch:
		msg.reply <- wire.ShareFetched{Err: wire.NotLeaderOrFollower, Leader: r.hint()}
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
func (r *replicaActor) has(w *shareWindow) bool { return r.shares[w.key.Group] == w }

func (r *replicaActor) onShareFetch(f *shareFetch) {
	if !r.serves() {
		f.reply <- wire.ShareFetched{Err: errUnconfirmed, Leader: wire.NoHint}
		return
	}
	if f.Records <= 0 { // such a request must not wait in shareWindow.parking, where it would be woken instead of another
		f.reply <- wire.ShareFetched{Leader: wire.NoHint}
		return
	}
	w := r.shares[f.Group]
	if w == nil {
		if len(r.shares) >= maxShareWindows {
			err := wire.Errorf(wire.ThrottlingQuotaExceeded, "%d share groups read the partition already", len(r.shares))
			f.reply <- wire.ShareFetched{Err: err, Leader: wire.NoHint}
			return
		}
		w = r.newShare(f.ShareKey)
	}
	w.used = r.sys.Now()
	w.queue = append(w.queue, f)
	if w.rules != nil {
		r.serveShare(w)
	}
	if !w.reading { // otherwise onShareRead calls runShare, which stores acknowledgements and deliveries in one write
		r.runShare(w)
	}
}

func (r *replicaActor) onShareAck(a *shareAck) {
	w := r.shares[a.Group]
	switch {
	case !r.serves():
		a.reply <- errUnconfirmed
	case w != nil && w.rules != nil:
		w.used = r.sys.Now()
		r.configureShare(w)
		r.lastShareCall++
		w.calls[r.lastShareCall] = shareCall{ack: a}
		w.rules.Acknowledge(r.lastShareCall, a.Member, a.List, r.sys.Now())
		if a.Release {
			w.rules.Release(a.Member, r.sys.Now())
		}
		if a.Fetches {
			// A ShareFetch of the member follows at once, and calls runShare. If it is lost, the shareTick calls runShare.
			w.deadline.Set(w.used)
			return
		}
		r.runShare(w)
	case len(a.List) == 0:
		a.reply <- nil
	default: // the member got its records before this replica began to lead
		a.reply <- wire.Errorf(wire.InvalidRecordState, "the leader of the partition has changed: the records will be delivered again")
	}
}

func (r *replicaActor) onShareCancel(msg *shareCancel) {
	w := r.shares[msg.fetch.Group]
	if w == nil {
		return
	}
	if i := slices.Index(w.queue, msg.fetch); i > 0 || i == 0 && !w.reading {
		w.queue = slices.Delete(w.queue, i, i+1)
		r.replyNothing(w, msg.fetch)
		return
	}
	for call, c := range w.calls {
		if c.read != nil && c.read.fetch == msg.fetch {
			delete(w.calls, call)
			w.rules.Cancel(call, r.sys.Now())
			c.read.records.Release()
			r.replyNothing(w, msg.fetch)
			r.runShare(w)
			return
		}
	}
}

// runShare carries out the effects of a window, and then serves the requests that wait in its queue.
func (r *replicaActor) runShare(w *shareWindow) {
	if w.rules == nil {
		return
	}
	e := w.rules.Effects(r.sys.Now())
	if e.Write != nil {
		r.writeShare(w, e.Write)
	}
	if e.Check != nil {
		r.checkShare(w, e.Check)
	}
	for i := range e.Answers {
		r.answerShare(w, &e.Answers[i])
	}
	if len(e.Dead) > 0 {
		r.copyDead(w, e.Dead)
	}
	if len(e.Lost) > 0 {
		r.loseDead(w, e.Lost)
	}
	if e.Closed != nil {
		r.reopenShare(w)
		return
	}
	w.deadline.Set(e.Deadline)
	r.serveShare(w)
}

// serveShare reads the log for the next request in the queue. If the group can get no records at the moment, serveShare answers all requests.
func (r *replicaActor) serveShare(w *shareWindow) {
	if w.reading {
		return
	}
	r.configureShare(w)
	from, limit, ready := r.nextShared(w)
	switch {
	case len(w.queue) == 0 && ready && (w.barren.from != from || w.barren.limit != limit):
		w.parking.First()
	case len(w.queue) == 0:
	case !ready:
		for _, f := range w.queue {
			r.replyNothing(w, f)
		}
		clear(w.queue)
		w.queue = w.queue[:0]
	default:
		w.reading = true
		read := &shareRead{window: w, fetch: w.queue[0], from: from, limit: limit}
		log, isolation, self, send := r.partitions.history(r.partition, r.log), w.config.isolation, r.self, r.sys.Send
		delays := shareDelays{header: w.config.delay, known: w.rules.DelaysKnown(), now: r.sys.Now(), memory: r.partitions.Memory.Work}
		r.sys.Go(func() {
			read.read(log, isolation)
			read.skipCompacted(delays.memory)
			delays.find(read)
			send(self, read)
		})
	}
}

// configureShare applies the settings of the group if they may have changed.
func (r *replicaActor) configureShare(w *shareWindow) {
	if image := r.sys.Image.Load(); image != w.image {
		w.image, w.config = image, shareConfigOf(image, w.key.Group)
		w.rules.Configure(w.config.Config)
	}
}

// nextShared returns the offset of the next records for a group, and the end of the records that the group may get. It returns false if the
// group can get none of them at the moment.
func (r *replicaActor) nextShared(w *shareWindow) (from, limit wire.Offset, ready bool) {
	view := r.partition.view.Load()
	limit = readableEnd(w.config.isolation, view.HighWatermark, view.LastStable)
	from, ready = w.rules.Next(r.sys.Now())
	return from, limit, ready && from < limit
}

func (r *replicaActor) onShareRead(read *shareRead) {
	w := read.window
	if !r.has(w) {
		read.records.Release()
		return // the request got its reply earlier, when the window was closed
	}
	w.reading = false
	w.queue = slices.Delete(w.queue, 0, 1)
	switch code := wire.Code(read.err); {
	case code == wire.OffsetOutOfRange && read.from < r.logStart():
		w.queue = slices.Insert(w.queue, 0, read.fetch) // records were deleted meanwhile
		w.rules.DropBelow(r.logStart())
	case wire.PendingIn(read.err) != nil:
		if read.fetch.Await != nil {
			wire.PendingIn(read.err).Park(read.fetch.Await)
		}
		read.fetch.reply <- wire.ShareFetched{Leader: wire.NoHint}
	case read.err != nil:
		read.fetch.reply <- wire.ShareFetched{Err: read.err, Leader: wire.NoHint}
	default:
		r.lastShareCall++
		w.calls[r.lastShareCall] = shareCall{read: read}
		w.rules.Acquire(&share.Fetch{
			Call: r.lastShareCall, Member: read.fetch.Member, From: read.from, Batches: read.batches, Limit: read.limit,
			Records: read.fetch.Records, Exact: read.fetch.Exact, Unit: read.fetch.Unit, Delayed: read.delayed,
		}, r.sys.Now())
	}
	r.runShare(w)
}

// answerShare passes an answer of the rules to the member.
func (r *replicaActor) answerShare(w *shareWindow, a *share.Answer) {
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
		records.Sent = &r.partition.appended.clients
		call.read.fetch.reply <- wire.ShareFetched{Records: records, Acquired: a.Acquired, Leader: wire.NoHint}
	default: // none of these batches is for the group, but there may be more
		call.read.records.Release()
		if next, _, ready := r.nextShared(w); ready && next > call.read.from {
			w.queue = append(w.queue, call.read.fetch)
			return
		}
		w.barren.from, w.barren.limit = call.read.from, call.read.limit
		r.replyNothing(w, call.read.fetch)
	}
}

// replyNothing sends a reply without records to the member. From then on, further records can wake the request.
func (r *replicaActor) replyNothing(w *shareWindow, f *shareFetch) {
	if f.Await != nil {
		w.parking.Enter(f.Await, 0)
	}
	f.reply <- wire.ShareFetched{Leader: wire.NoHint}
}

// sharesMoved is called when the offsets of the partition have changed.
func (r *replicaActor) sharesMoved() {
	for _, w := range r.shares {
		if w.rules != nil {
			w.rules.DropBelow(r.logStart())
			r.runShare(w)
		}
	}
}

// expireShares removes the windows that no member uses. Their states are still in __share_group_state. A window stays while dead letters have to be
// copied. It also stays while members have locks, which can last longer than shareWindowIdle.
func (r *replicaActor) expireShares() {
	for _, w := range r.shares {
		if w.rules != nil {
			if f := w.rules.Figures(); f.Dying+f.Acquired > 0 {
				continue
			}
		}
		if len(w.queue) == 0 && len(w.calls) == 0 && r.sys.Now().Sub(w.used) > shareWindowIdle {
			r.removeShare(w)
		}
	}
}

func (r *replicaActor) removeShare(w *shareWindow) {
	delete(r.shares, w.key.Group)
	w.deadline.Stop()
	w.parking.All()
}

// leaveShares answers all requests of share groups, because this replica no longer leads.
func (r *replicaActor) leaveShares(next wire.LeaderHint) {
	for _, w := range r.shares {
		r.removeShare(w)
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
