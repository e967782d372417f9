package replica

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
)

// All leaders of a broker share the link to each other broker. A leader reserves room before it reads a piece of its log for a follower.
// So no piece is read in vain, and only the leader whose turn has come is woken:
//
//	reserve --> waits in its lane --> granted --> read --> sent --> acknowledged
//
//	lane       for pieces that                          room                          is free again
//	awaited    the high watermark or a producer needs   awaitedBytes                  when the link has the piece
//	recovery   are older, for followers out of sync     replica.Window, which adapts  when the follower has the piece
//
// Pieces of throttled copies and of moves have a pace of their own, and also use the first lane.
// If new records have filled the link meanwhile, the leader keeps its piece until the link has room. No lane grants room until then.

const (
	// awaitedBytes is half of the queue of a link, which is free when the link reports room.
	awaitedBytes = 8 << 20
	// minRoomBytes is the room that even a small piece takes, because each piece costs the follower a sync.
	minRoomBytes = 32 << 10
	// roomPatience is the time after which other leaders get the room of a piece, since a disk may hang for a single log.
	roomPatience = 2 * time.Second
)

// linkRoom has the lanes to one broker. Replica actors and the goroutines of the link use it.
type linkRoom struct {
	sys      *system.System
	broker   wire.BrokerID
	appended atomic.Int64  // bytes that producers have appended to logs whose follower is out of sync
	drains   atomic.Uint64 // number of times that the full link has reported room

	mu       sync.Mutex
	awaited  lane
	recovery lane
	window   replica.Window
	blocked  []*actor.PID  // leaders that have found the link full
	expiring bool          // a timer will call expire
	lag      time.Duration // see delay
	lagAt    time.Time
}

type lane struct {
	waiting, granted list.List // of *room, oldest first
	bytes            int64     // of the granted rooms
}

// room is the reservation for one piece. The replica actor gets it as a message once it is granted. The mutex of its link guards the
// fields that change.
type room struct {
	link   *linkRoom
	lane   *lane
	leader *actor.PID
	stream *stream // only the replica actor uses its fields

	place    *list.Element // in one list of the lane; nil once the room is free again
	since    time.Time     // when it was granted
	bytes    int64         // 0 before the grant
	appended int64         // linkRoom.appended at the grant
}

// linkRoom returns the lanes to a broker.
func (ps *Partitions) linkRoom(to wire.BrokerID) *linkRoom {
	known, ok := ps.linkRooms.Load(to)
	if !ok {
		known, _ = ps.linkRooms.LoadOrStore(to, &linkRoom{sys: ps.Sys, broker: to})
	}
	return known.(*linkRoom)
}

// LinkHasRoom wakes the leaders that have found the link to a broker full. It is called when the link has room again, or has ended.
func (ps *Partitions) LinkHasRoom(to wire.BrokerID) {
	l := ps.linkRoom(to)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drains.Add(1)
	for _, leader := range l.blocked {
		l.sys.Send(leader, &system.LinkRoom{Broker: to})
	}
	l.blocked = nil
	l.grant()
}

// block makes a leader get a LinkRoom once the link has room. The parameter "drains" is that field from before the link refused a message.
func (l *linkRoom) block(leader *actor.PID, drains uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.drains.Load() != drains {
		l.sys.Send(leader, &system.LinkRoom{Broker: l.broker})
		return
	}
	l.blocked = append(l.blocked, leader)
}

// reserve asks for the room of a piece. The caller gets the room as a message once it is granted, and must release it in any case.
func (l *linkRoom) reserve(leader *actor.PID, s *stream, awaited bool) *room {
	r := &room{link: l, lane: &l.recovery, leader: leader, stream: s}
	if awaited {
		r.lane = &l.awaited
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r.place = r.lane.waiting.PushBack(r)
	l.grant()
	return r
}

// grant gives the free room to the leaders that have waited longest. The caller holds the mutex.
func (l *linkRoom) grant() {
	if len(l.blocked) > 0 {
		return
	}
	l.grantIn(&l.awaited, awaitedBytes, replica.MaxPieceBytes)
	l.grantIn(&l.recovery, l.window.Bytes(), l.window.PieceBytes())
	if !l.expiring && l.awaited.waiting.Len()+l.recovery.waiting.Len() > 0 {
		l.expiring = true
		time.AfterFunc(roomPatience/2, l.expire)
	}
}

func (l *linkRoom) grantIn(in *lane, limit, piece int64) {
	for in.waiting.Len() > 0 && in.bytes+piece <= limit {
		r := in.waiting.Remove(in.waiting.Front()).(*room)
		r.place = in.granted.PushBack(r)
		r.since = l.sys.Now()
		r.bytes = piece
		r.appended = l.appended.Load()
		in.bytes += piece
		l.sys.Send(r.leader, r)
	}
}

// expire frees the rooms that are older than roomPatience.
func (l *linkRoom) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expiring = false
	now := l.sys.Now()
	for _, in := range []*lane{&l.awaited, &l.recovery} {
		for len(l.blocked) == 0 && in.granted.Len() > 0 {
			oldest := in.granted.Front().Value.(*room)
			if now.Sub(oldest.since) < roomPatience {
				break
			}
			oldest.free(true)
		}
	}
	l.grant()
}

// delay returns the longest lag that leaders have recently had while records waited for the link. The caller passes its own lag. Links
// that were overloaded together do not become empty at the same moment, so a lag counts for some seconds.
func (l *linkRoom) delay(lag time.Duration) time.Duration {
	const (
		memory  = 5 * time.Second
		longest = 30 * time.Second // a lag with another cause must not excuse itself for ever on a busy link
	)
	queued, _ := l.sys.Remotes.Links.Queued(l.broker)
	now := l.sys.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.lagAt) >= memory {
		l.lag = 0
	}
	if queued >= replica.MaxPieceBytes && lag >= l.lag {
		l.lag = min(lag, longest)
		l.lagAt = now
	}
	return l.lag
}

// isAwaited returns whether the room is in the lane of awaited pieces.
func (r *room) isAwaited() bool { return r.lane == &r.link.awaited }

// shrink gives back the part of a granted room that its piece does not need.
func (r *room) shrink(piece int) {
	r.link.mu.Lock()
	defer r.link.mu.Unlock()
	if unused := r.bytes - max(int64(piece), minRoomBytes); unused > 0 && r.place != nil {
		r.bytes -= unused
		r.lane.bytes -= unused
		r.link.grant()
	}
}

// release frees the room, or ends the wait for it. The parameter "sent" says whether the time since the grant is a round trip.
// release does nothing if r is nil, or is free already.
func (r *room) release(sent bool) {
	if r == nil {
		return
	}
	r.link.mu.Lock()
	defer r.link.mu.Unlock()
	r.free(sent)
	r.link.grant()
}

// free is release for a caller that holds the mutex, and calls grant itself.
func (r *room) free(sent bool) {
	l := r.link
	switch {
	case r.place == nil:
	case r.bytes == 0:
		r.lane.waiting.Remove(r.place)
	default:
		r.lane.granted.Remove(r.place)
		r.lane.bytes -= r.bytes
		if sent && !r.isAwaited() {
			l.window.Acknowledged(r.bytes, l.sys.Now().Sub(r.since), l.appended.Load()-r.appended)
		}
	}
	r.place = nil
}
