package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// This file sends a leader's log to its followers. A follower that is up to date gets each new batch at once, from the
// buffer of the produce request. A follower that is behind gets pieces of the log. Other goroutines read these pieces,
// so that a slow disk delays only this follower.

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
	inFlight  int          // bytes sent and not acknowledged
	sent      []sentAppend // oldest first
	reading   bool         // the leader has requested a piece of the log for this follower, and does not have it yet
	full      bool         // the link has no room until a LinkRoom arrives
	resetting bool         // see prepareReset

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
}

const (
	// streamWindow limits the unacknowledged bytes to one follower of one partition. Beyond this limit, the leader sends
	// batches later, and reads them from the log in larger pieces.
	streamWindow = 8 << 20
	// catchUpBytes is the size of the pieces that are read from the log.
	catchUpBytes = 1 << 20
	// minTickPause is the shortest pause before a tick, even if its time has passed already.
	minTickPause = 10 * time.Millisecond
	// readAgainAfter is the pause after a failed read, before the log is read again for a follower.
	readAgainAfter = time.Second
)

// follow takes over the followers from msg, and returns the new streams. A new incarnation of a broker gets a new
// stream.
func (s *streams) follow(msg *becomeLeader) (begun []*stream) {
	before := s.all
	s.all, s.move = nil, keepMove(msg.throttles, s.move)
	for i, pid := range msg.replicas {
		id := msg.leadership.Replicas[i]
		if id == msg.leadership.Self || pid == nil {
			continue
		}
		next := &stream{broker: id, pid: pid}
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
			old.stopWaiting()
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
		st.stopWaiting()
	}
	*s = streams{}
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
	s.inFlight, s.sent, s.full, s.piece = 0, nil, false, 0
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
		if !due || from != m.base || s.reading || s.full || s.inFlight >= streamWindow {
			continue
		}
		buffer := m.Buffer
		if buffer != nil {
			buffer.Retain()
		}
		r.sendAppend(s, m.Batches, buffer, end, r.leader.LeaderEpoch())
	}
}

// streamAll sends the next piece of the log to all followers that are behind.
func (r *replicaActor) streamAll() {
	for _, s := range r.streams.all {
		r.catchUp(s)
	}
}

// catchUp reads the next piece of the log for a follower that is behind. It does nothing while the link is full, or while
// streamWindow bytes or more wait for the follower's acknowledgement.
func (r *replicaActor) catchUp(s *stream) {
	yields := s.yields && r.leader.MayThrottle(s.broker) && r.log.Dir().HasProducers()
	throttled := yields || len(s.throttles) > 0 && r.leader.MayThrottle(s.broker)
	if !throttled {
		s.stopWaiting()
	}
	from, _, due := r.leader.Due(s.broker)
	if !due || s.reading || s.full || s.inFlight >= streamWindow {
		return
	}
	if price := s.pace.Price(s.piece); price > 0 {
		if !yields {
			r.requestGrant(s, price)
		} else if !r.awaitsGranted(s) {
			r.requestGrant(s, s.piece) // the whole piece, since each grant costs a round trip
		}
		return
	}
	s.reading = true
	read := &catchUpRead{generation: r.generation, epoch: r.epoch, stream: s, from: from}
	maxBytes := catchUpBytes
	if s.piece > 0 {
		maxBytes = int(s.piece) // a larger piece would need another grant
	} else if yields {
		maxBytes = storage.PieceBytes
	}
	log, end, pace, self, sys := r.log, r.log.EndOffset(), s.pace, r.self, r.sys
	sys.Background(func() {
		if throttled {
			read.measure(log, end, maxBytes, pace)
		}
		if read.err == nil && read.withheld == 0 {
			read.buffer, read.next, read.lastEpoch, read.err = log.ReadBuffer(from, end, maxBytes)
		}
		sys.Send(self, read)
	})
}

// measure withholds the piece, which ends at the offset end or earlier, if the throttles must grant bytes for it. So a piece
// needs no memory while it waits.
func (m *catchUpRead) measure(log *storage.Log, end wire.Offset, maxBytes int, pace replica.Pace) {
	var records wire.Records
	if records, m.err = log.Read(m.from, end, maxBytes, true); m.err != nil || records.Length == 0 {
		return
	}
	if size := int64(records.Length); pace.Price(size) > 0 {
		m.withheld = size
	}
	records.Release()
}

func (r *replicaActor) onCatchUpRead(msg *catchUpRead) {
	s := msg.stream
	if r.streams.of(s.broker) != s || msg.generation != r.generation || msg.epoch != r.epoch {
		msg.buffer.Release()
		return
	}
	s.reading, s.piece = false, 0
	from, _, due := r.leader.Due(s.broker)
	switch {
	case !due || from != msg.from:
		msg.buffer.Release()
	case msg.err != nil:
		r.logger.Error("log cannot be read for a follower", "peer", s.broker, "offset", msg.from, "err", msg.err)
		r.streams.tick.Set(r.sys.Now().Add(readAgainAfter)) // the tick reads the log again
		return
	case msg.withheld > 0:
		s.piece = msg.withheld
	case msg.buffer != nil:
		r.sendAppend(s, msg.buffer.Bytes, msg.buffer, msg.next, msg.lastEpoch)
	}
	r.catchUp(s)
}

// sendAppend sends batches to a follower, and passes their buffer to the link. The parameter "next" is the offset after the
// last batch, and lastEpoch is the leader epoch of the last batch.
func (r *replicaActor) sendAppend(s *stream, batches []byte, buffer *wire.Buffer, next wire.Offset, lastEpoch wire.LeaderEpoch) {
	m := &wire.Append{Batches: batches, Buffer: buffer}
	r.leader.Header(s.broker, m)
	switch err := r.sys.Remotes.Post(s.pid, r.self.Id, m); {
	case err == nil:
		r.leader.Sent(s.broker, next, lastEpoch)
		s.announceAt = time.Time{}
		if len(batches) > 0 {
			s.sent = append(s.sent, sentAppend{next, len(batches)})
			s.inFlight += len(batches)
			s.pace.Sent(int64(len(batches)))
		}
	case errors.Is(err, peer.ErrFull):
		s.full = true
	default:
		r.leader.LinkDown(s.broker)
		s.restart()
	}
}

func (r *replicaActor) onAppended(m *wire.Appended) {
	if s := r.streams.of(m.Sender); s != nil {
		done := 0
		for done < len(s.sent) && s.sent[done].end <= m.LogEndOffset {
			s.inFlight -= s.sent[done].bytes
			done++
		}
		if s.sent = s.sent[done:]; len(s.sent) == 0 {
			s.sent = nil
		}
	}
	r.perform(r.leader.Acknowledged(m, r.sys.Now()))
	r.log.KeepDeletions(r.leader.Needed())
	if s := r.streams.of(m.Sender); s != nil {
		r.catchUp(s)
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
	r.streams.tick.Rang()
	effects := r.leader.Tick(r.sys.Now())
	effects.Stream = true // retries batches that could not be read or sent before
	r.perform(effects)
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
			r.sendAppend(s, nil, nil, m.PrevOffset, m.PrevEpoch)
		}
	}
}
