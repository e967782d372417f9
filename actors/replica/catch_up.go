package replica

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// A follower that is behind gets pieces of the log. Each piece goes through these steps:
//
//	throttles, if any (throttle.go) --> room on the link (link_room.go) --> read, on another goroutine --> sent
//
// So a slow disk delays only this follower, and a piece needs no memory while it waits.

// readAgainAfter is the pause after a failed read, before the log is read again for a follower.
const readAgainAfter = time.Second

// streamAll sends the next piece of the log to all followers that are behind.
func (r *replicaActor) streamAll() {
	for _, s := range r.streams.all {
		r.catchUp(s)
	}
}

// limits returns whether the copy to a follower gives way to producers now, and whether that or a throttle limits it.
func (r *replicaActor) limits(s *stream) (yields, throttled bool) {
	yields = s.yields && r.leader.MayThrottle(s.broker) && r.log.Dir().HasProducers()
	return yields, yields || len(s.throttles) > 0 && r.leader.MayThrottle(s.broker)
}

// catchUp begins the next piece for a follower that is behind. It does nothing while the link is full, or while
// streamWindow bytes or more wait for the follower's acknowledgement.
func (r *replicaActor) catchUp(s *stream) {
	yields, throttled := r.limits(s)
	if !throttled {
		s.stopWaiting()
	}
	// A follower that has had the end of the log lacks only new records. They must not wait for the old records of other logs.
	awaited := s.atEnd || !r.leader.MayThrottle(s.broker)
	if s.room != nil && !s.reading && awaited && !s.room.isAwaited() {
		s.releaseRoom()
	}
	_, _, due := r.leader.Due(s.broker)
	if !due || s.room != nil || s.full || s.inFlight >= streamWindow {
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
	// A throttle has its own rate. And a follower that holds its acknowledgements back, or sends none, would block the lane of recovery.
	ownPace := throttled || s.yields || s.unanswered
	s.room = s.link.reserve(r.self, s, awaited || ownPace)
}

// onRoom reads the piece for which the link has granted room.
func (r *replicaActor) onRoom(msg *room) {
	s := msg.stream
	if s.room != msg {
		return // the room was released meanwhile
	}
	from, _, due := r.leader.Due(s.broker)
	if !due {
		s.releaseRoom()
		return
	}
	s.reading = true
	read := &catchUpRead{generation: r.generation, epoch: r.epoch, stream: s, from: from, end: r.log.EndOffset()}
	yields, throttled := r.limits(s)
	maxBytes := int(msg.bytes)
	if s.piece > 0 {
		maxBytes = int(s.piece) // a larger piece would need another grant
	} else if yields {
		maxBytes = storage.PieceBytes
	}
	log := r.log
	pace := s.pace
	self := r.self
	sys := r.sys
	sys.Background(func() {
		if throttled {
			read.measure(log, maxBytes, pace)
		}
		if read.err == nil && read.withheld == 0 {
			read.buffer, read.next, read.lastEpoch, read.err = log.ReadBuffer(from, read.end, maxBytes)
		}
		sys.Send(self, read)
	})
}

// measure withholds the piece if the throttles must grant bytes for it.
func (m *catchUpRead) measure(log *storage.Log, maxBytes int, pace replica.Pace) {
	var records wire.Records
	if records, m.err = log.Read(m.from, m.end, maxBytes, true); m.err != nil || records.Length == 0 {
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
	s.piece = 0
	from, _, due := r.leader.Due(s.broker)
	switch {
	case !due || from != msg.from:
		msg.buffer.Release()
	case msg.err != nil:
		r.logger.Error("log cannot be read for a follower", "peer", s.broker, "offset", msg.from, "err", msg.err)
		r.streams.tick.Set(r.sys.Now().Add(readAgainAfter)) // the tick reads the log again
		s.releaseRoom()
		return
	case msg.withheld > 0:
		s.piece = msg.withheld
	case msg.buffer != nil:
		r.sendPiece(s, msg)
		if s.unsent != nil {
			return
		}
	}
	s.releaseRoom()
	r.catchUp(s)
}

// sendPiece sends a piece. If the link is full, the stream keeps the piece and its room.
func (r *replicaActor) sendPiece(s *stream, piece *catchUpRead) {
	s.room.shrink(len(piece.buffer.Bytes))
	r.leader.Resumed(s.broker, r.sys.Now())
	piece.buffer.Retain()
	sent := r.sendAppend(s, &wire.Append{Batches: piece.buffer.Bytes, Buffer: piece.buffer}, piece.next, piece.lastEpoch)
	if !sent && s.full {
		s.unsent = piece
		return
	}
	piece.buffer.Release()
	s.atEnd = piece.next == piece.end
	if sent && !s.room.isAwaited() {
		s.sent[len(s.sent)-1].room = s.room
		s.room = nil
	}
}

// releaseRoom ends the present piece of a stream.
func (s *stream) releaseRoom() {
	s.room.release(false)
	s.room = nil
	s.reading = false
}
