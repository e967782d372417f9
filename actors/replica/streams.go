package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// This file sends a leader's log to its followers. A follower that is up to date gets each new batch at once, from the
// buffer of the produce request. A follower that is behind gets pieces of the log (catch_up.go).

// streams keeps track of what a leader has sent to its followers. replica.Leader decides what to send.
type streams struct {
	all      []*stream    // in the order of the replicas, without the leader itself
	tick     system.Alarm // sends a leaderTick
	announce system.Alarm // sends an announceTick
	move     *throttle    // limit of the running move, which the followers that it adds share; nil without a move
}

// stream keeps track of what the leader has sent to one follower.
type stream struct {
	broker    wire.BrokerID
	pid       *actor.PID
	link      *linkRoom
	inFlight  int          // bytes sent and not acknowledged
	sent      []sentAppend // oldest first
	full      bool         // the link has no room until a LinkRoom arrives
	resetting bool         // see prepareReset

	// The next piece of the log.
	room    *room        // its reservation, which may still wait; nil if there is no such piece
	reading bool         // the piece is being read, or is unsent
	unsent  *catchUpRead // the piece, if it has found the link full
	atEnd   bool         // the last piece has reached the end that the log had then
	// unanswered means that the follower has not acknowledged a piece in the lane of recovery, nor any later one. Its disk may be full.
	unanswered bool

	announceAt time.Time // when to send an Append without batches; zero after each Append

	throttles []*throttle  // limits for this follower while it is not in sync
	pace      replica.Pace // has an effect only with throttles, or while the copy gives way
	piece     int64        // size in bytes of the piece that waits for the throttles, or 0
	grant     *grant       // pending request to the throttles, or nil

	yields      bool        // the copy gives way to producers: see give_way.go
	grantedFrom wire.Offset // first offset of the piece of the last grant
}

type sentAppend struct {
	end   wire.Offset
	bytes int
	room  *room // of a piece in the lane of recovery, or nil
}

const (
	// streamWindow limits the unacknowledged bytes to one follower of one partition. Beyond this limit, the leader sends
	// batches later, and reads them from the log in larger pieces.
	streamWindow = 8 << 20
	// minTickPause is the shortest pause before a tick, even if its time has passed already.
	minTickPause = 10 * time.Millisecond
)

// follow takes over the followers from msg, and returns the new streams. A new incarnation of a broker gets a new
// stream.
func (s *streams) follow(msg *becomeLeader, links func(wire.BrokerID) *linkRoom) (begun []*stream) {
	before := s.all
	s.all, s.move = nil, keepMove(msg.throttles, s.move)
	for i, pid := range msg.replicas {
		id := msg.leadership.Replicas[i]
		if id == msg.leadership.Self || pid == nil {
			continue
		}
		next := &stream{broker: id, pid: pid, link: links(id)}
		for _, old := range before {
			if old.broker == id && old.pid.Address == pid.Address {
				next = old
			}
		}
		if limits := withMove(msg.throttles[id], s.move); !slices.Equal(next.throttles, limits) {
			next.stopWaiting()
			next.throttles, next.pace = limits, replica.Pace{}
		}
		next.yields = slices.Contains(msg.yielding, id)
		if s.all = append(s.all, next); !slices.Contains(before, next) {
			begun = append(begun, next)
		}
	}
	for _, old := range before {
		if s.of(old.broker) != old {
			old.end()
		}
	}
	return begun
}

// reportLinked informs replica.Leader whether new followers are linked. LinkUp messages are not enough: the replica ignores
// the LinkUp of a follower if the metadata image does not have that incarnation of the follower yet.
func (r *replicaActor) reportLinked(begun []*stream) {
	for _, s := range begun {
		if r.sys.Linked(s.pid) {
			r.perform(r.leader.LinkUp(s.broker, r.sys.Now()))
		} else {
			r.leader.LinkDown(s.broker)
		}
	}
}

func (s *streams) of(b wire.BrokerID) *stream {
	for _, st := range s.all {
		if st.broker == b {
			return st
		}
	}
	return nil
}

// end stops all streams, at the end of an epoch.
func (s *streams) end() {
	s.tick.Stop()
	s.announce.Stop()
	for _, st := range s.all {
		st.end()
	}
	*s = streams{}
}

// end gives up all that the stream waits for or holds.
func (s *stream) end() {
	s.stopWaiting()
	s.restart()
	s.releaseRoom()
}

// stopWaiting cancels the pending request to the throttles.
func (s *stream) stopWaiting() {
	if s.grant != nil {
		s.grant.cancel()
	}
	s.grant, s.piece = nil, 0
}

// restart clears the list of unacknowledged batches. Either these batches are lost, or a later acknowledgement of the
// follower includes them.
func (s *stream) restart() {
	for _, sent := range s.sent {
		sent.room.release(true)
		s.unanswered = s.unanswered || sent.room != nil
	}
	if s.unsent != nil {
		s.unsent.buffer.Release()
		s.unsent = nil
		s.releaseRoom()
	}
	s.inFlight, s.sent, s.full, s.piece = 0, nil, false, 0
	s.atEnd = false
	s.pace.Interrupted()
}

// sendTo sends a Truncate, or a Probe, which asks a follower for the offsets of its log. Earlier appends no longer count
// towards streamWindow.
func (r *replicaActor) sendTo(m replica.Directed) {
	s := r.streams.of(m.To)
	if s == nil {
		return
	}
	s.restart()
	if t, ok := m.Message.(*wire.Truncate); ok && t.Reset && r.partition.Tier() != nil {
		r.prepareReset(s, t)
		return
	}
	r.post(s, m.Message)
}

func (r *replicaActor) post(s *stream, m wire.PeerMessage) {
	if err := r.sys.Remotes.Post(s.pid, r.self.Id, m); errors.Is(err, peer.ErrDown) {
		r.leader.LinkDown(s.broker)
	}
}

// pushTail is called after the leader has appended a batch. It sends the batch to each follower whose log ends where the
// batch begins.
func (r *replicaActor) pushTail(m *produceMsg, end wire.Offset) {
	for _, s := range r.streams.all {
		s.pace.Appended(int64(len(m.Batches)))
		from, _, due := r.leader.Due(s.broker)
		if s.room != nil && !s.room.isAwaited() {
			s.link.appended.Add(int64(len(m.Batches)))
		}
		if !due || from != m.base || s.room != nil || s.full || s.inFlight >= streamWindow {
			continue
		}
		buffer := m.Buffer
		if buffer != nil {
			buffer.Retain()
		}
		r.sendAppend(s, &wire.Append{Batches: m.Batches, Buffer: buffer, MayWait: r.leader.AnswersAfterFlush(m.Acks)}, end, r.leader.LeaderEpoch())
	}
}

// sendAppend adds the header to an Append, sends it to a follower, and passes its buffer to the link. The parameter "next" is the offset after the
// last batch, and lastEpoch is the leader epoch of the last batch. It returns whether the link has taken them.
func (r *replicaActor) sendAppend(s *stream, m *wire.Append, next wire.Offset, lastEpoch wire.LeaderEpoch) bool {
	bytes := len(m.Batches) // the link owns m afterwards
	r.leader.Header(s.broker, m)
	drains := s.link.drains.Load()
	err := r.sys.Remotes.Post(s.pid, r.self.Id, m)
	switch {
	case err == nil:
		r.leader.Sent(s.broker, next, lastEpoch)
		s.announceAt = time.Time{}
		if bytes > 0 {
			s.sent = append(s.sent, sentAppend{end: next, bytes: bytes})
			s.inFlight += bytes
			s.pace.Sent(int64(bytes))
		}
	case errors.Is(err, peer.ErrFull):
		s.full = true
		s.link.block(r.self, drains)
	default:
		r.leader.LinkDown(s.broker)
		s.restart()
	}
	return err == nil
}

func (r *replicaActor) onAppended(m *wire.Appended) {
	effects := r.leader.Acknowledged(m, r.sys.Now())
	s := r.streams.of(m.Sender)
	if s != nil {
		s.acknowledge(r.leader.SafeOn(s.broker))
	}
	r.perform(effects)
	r.log.KeepDeletions(r.leader.Needed())
	if s != nil {
		r.catchUp(s)
	}
}

// acknowledge removes the batches that are safe on the follower from the list. A follower answers its first Append before the sync, and
// that answer must not make room for more.
func (s *stream) acknowledge(safe wire.Offset) {
	done := 0
	for done < len(s.sent) && s.sent[done].end <= safe {
		s.inFlight -= s.sent[done].bytes
		s.sent[done].room.release(true)
		s.unanswered = false
		done++
	}
	if s.sent = s.sent[done:]; len(s.sent) == 0 {
		s.sent = nil
	}
}

func (r *replicaActor) onLinkUp(msg *system.LinkUp) {
	if s := r.streams.of(msg.Broker); s != nil && s.pid.Address == system.AddressOf(msg.Broker, msg.Incarnation) {
		s.restart()
		r.perform(r.leader.LinkUp(msg.Broker, r.sys.Now()))
	}
}

func (r *replicaActor) onLinkDown(msg *system.LinkDown) {
	if s := r.streams.of(msg.Broker); s != nil && s.pid.Address == system.AddressOf(msg.Broker, msg.Incarnation) {
		s.restart()
		s.stopWaiting()
		r.leader.LinkDown(msg.Broker)
		r.streams.arm(r, false)
	}
}

func (r *replicaActor) onLinkRoom(msg *system.LinkRoom) {
	if s := r.streams.of(msg.Broker); s != nil {
		s.full = false
		if piece := s.unsent; piece != nil {
			s.unsent = nil
			r.onCatchUpRead(piece)
		}
		r.catchUp(s)
		r.streams.arm(r, r.leader.Announce(s.broker))
	}
}

// arm sets the timers: one for the next call of replica.Leader.Tick, and one for sending the high watermark to followers
// that need no batches.
func (s *streams) arm(r *replicaActor, announce bool) {
	s.tick.Set(r.leader.NextTick())
	if !announce {
		return
	}
	// A new coordinator loads its partition only when it knows that the whole log is committed.
	now, urgent := r.sys.Now(), r.partitions.ReadFromRack || wire.IsInternalTopic(r.partition.Topic)
	for _, st := range s.all {
		if !r.leader.Announce(st.broker) {
			continue
		}
		at := now.Add(r.leader.AnnounceDelay(st.broker, urgent))
		if st.announceAt.IsZero() || at.Before(st.announceAt) {
			st.announceAt = at
		}
		s.announce.Set(st.announceAt)
	}
}

func (r *replicaActor) onLeaderTick(msg *leaderTick) {
	if msg.epoch != r.epoch {
		return
	}
	r.excuseFollowers(r.streams.tick.Late())
	r.streams.tick.Rang()
	effects := r.leader.Tick(r.sys.Now())
	effects.Stream = true // retries batches that could not be read or sent before
	r.perform(effects)
}

// excuseFollowers tells the rules about the delays that are no follower's fault: the time for which this actor has not handled its tick,
// that of the leader's own disk, and that of links which are too slow for all followers.
func (r *replicaActor) excuseFollowers(wait time.Duration) {
	const noticeable = 100 * time.Millisecond
	if r.log.Config().Fsync {
		wait = max(wait, r.log.Dir().Speed().Wait)
	}
	wait = max(wait, r.commonLinkDelay())
	if wait >= noticeable {
		r.leader.Excuse(wait)
	}
}

// commonLinkDelay returns the delay of the quickest link to a follower in the ISR. One link alone does not show that its follower is
// not the cause.
func (r *replicaActor) commonLinkDelay() time.Duration {
	var delays []time.Duration
	for _, s := range r.streams.all {
		if slices.Contains(r.leader.ISR(), s.broker) {
			delays = append(delays, s.link.delay(r.leader.Lag(s.broker, r.sys.Now())))
		}
	}
	if len(delays) < 2 {
		return 0
	}
	return slices.Min(delays)
}

func (r *replicaActor) onAnnounceTick(msg *announceTick) {
	if msg.epoch != r.epoch {
		return
	}
	r.streams.announce.Rang()
	now := r.sys.Now()
	for _, s := range r.streams.all {
		switch {
		case !r.leader.Announce(s.broker) || s.full:
		case now.Before(s.announceAt):
			r.streams.announce.Set(s.announceAt)
		default:
			m := &wire.Append{}
			r.leader.Header(s.broker, m)
			r.sendAppend(s, new(wire.Append), m.PrevOffset, m.PrevEpoch)
		}
	}
}
