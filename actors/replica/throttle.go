package replica

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// throttles has the limits for records that the leaders on this broker send to followers outside the ISR. The rules are in
// cluster/metadata/throttles.go. Only the Host uses this struct, and passes the single throttles to the replica actors.
type throttles struct {
	leader    *throttle                   // for all followers together
	followers map[wire.BrokerID]*throttle // for this broker's share of each follower's rate
}

func newThrottles() throttles {
	return throttles{leader: newThrottle((*metadata.Local).LeaderRate), followers: make(map[wire.BrokerID]*throttle)}
}

// of returns the throttles of each throttled follower of a partition, or nil if another broker leads the partition. The
// throttle of a move is always the first one, and the throttle for all followers the last one. So two calls of acquire never
// wait for each other, and a slow move does not delay other partitions.
func (t *throttles) of(image *metadata.Local, tp wire.TopicPartition, state *wire.Partition) map[wire.BrokerID][]*throttle {
	if state.Leader != image.Self || len(state.ISR) == len(state.Replicas) {
		return nil
	}
	limits := make(map[wire.BrokerID][]*throttle)
	if _, moving := image.MoveRate(tp); moving {
		move := newMoveThrottle(image, tp)
		for _, id := range state.Replicas {
			if image.CopiedByMove(tp, id) && !slices.Contains(state.ISR, id) {
				limits[id] = []*throttle{move}
			}
		}
	}
	for _, id := range state.Replicas {
		byLeaderRate, byFollowerRate := image.Throttled(tp, id)
		if byFollowerRate {
			if t.followers[id] == nil {
				t.followers[id] = newThrottle(func(image *metadata.Local) int64 { return image.FollowerShare(id) })
			}
			limits[id] = append(limits[id], t.followers[id])
		}
		if byLeaderRate {
			limits[id] = append(limits[id], t.leader)
		}
	}
	return limits
}

// throttle limits the rate at which pieces of logs are copied to followers. The followers take turns, one piece at a time.
// Otherwise all partitions would send a piece at the same moment. replica.Pace decides which bytes count.
type throttle struct {
	rateIn func(*metadata.Local) int64 // computes the rate from an image
	ofMove bool                        // the throttle limits one partition, while the controller moves it
	turn   chan struct{}               // of capacity 1; the goroutine that has filled it owns the fields below

	index uint64    // index of the image from which the rate was computed
	rate  int64     // bytes per second; 0 or metadata.Unthrottled: no limit
	last  time.Time // when the throttle last granted bytes; zero before the first request
}

// throttleLook is the longest pause before a throttle checks whether its rate has changed.
const throttleLook = 500 * time.Millisecond

func newThrottle(rateIn func(*metadata.Local) int64) *throttle {
	return &throttle{rateIn: rateIn, turn: make(chan struct{}, 1)}
}

// newMoveThrottle returns a throttle with the rate of a partition's move. The throttle takes its first rate from the given
// image, because the broker may not have published this image yet.
func newMoveThrottle(image *metadata.Local, tp wire.TopicPartition) *throttle {
	t := newThrottle(func(image *metadata.Local) int64 {
		if rate, moving := image.MoveRate(tp); moving {
			return rate
		}
		return metadata.Unthrottled
	})
	t.ofMove = true
	t.follow(image)
	return t
}

// keepMove returns the throttle of the move among a partition's throttles, or nil. The Host creates this throttle anew for each
// change of the partition, so keepMove returns the leader's present one instead, if there is one.
func keepMove(all map[wire.BrokerID][]*throttle, present *throttle) *throttle {
	for _, limits := range all {
		if limits[0].ofMove {
			return cmp.Or(present, limits[0])
		}
	}
	return nil
}

// withMove returns the throttles of a follower, with the result of keepMove as the throttle of the move.
func withMove(limits []*throttle, move *throttle) []*throttle {
	if len(limits) == 0 || !limits[0].ofMove {
		return limits
	}
	return append([]*throttle{move}, limits[1:]...)
}

// grant is the request of a stream to its throttles. The replica actor gets it as a message once the bytes are granted.
type grant struct {
	stream *stream // only the replica actor uses its fields
	bytes  int64
	cancel context.CancelFunc
}

// requestGrant asks the throttles of a stream for bytes, unless a request is pending. During the wait, the leader still
// sends the pieces that new records pay for.
func (r *replicaActor) requestGrant(s *stream, bytes int64) {
	if s.grant != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.grant = &grant{stream: s, bytes: bytes, cancel: cancel}
	request, limits, self, sys := s.grant, s.throttles, r.self, r.sys
	yields, dir := s.yields, r.log.Dir()
	sys.Go(func() {
		defer cancel()
		if yields {
			dir.GiveWay(ctx, bytes)
		}
		if acquire(ctx, sys, limits, bytes) && ctx.Err() == nil && !sys.IsEnding() {
			sys.Send(self, request)
		}
	})
}

func (r *replicaActor) onGrant(msg *grant) {
	if s := msg.stream; s.grant == msg { // otherwise the request was cancelled
		s.grant = nil
		_, s.grantedFrom = r.leader.Unacknowledged(s.broker)
		s.pace.Granted(msg.bytes)
		r.catchUp(s)
	}
}

// acquire waits until all limits have granted the bytes. It returns false if ctx ends or the broker stops first.
func acquire(ctx context.Context, sys *system.System, limits []*throttle, bytes int64) bool {
	for _, t := range limits {
		select {
		case t.turn <- struct{}{}:
		case <-ctx.Done():
			return false
		}
		defer func() { <-t.turn }()
		for t.follow(sys.Image.Load()); t.wait(bytes, sys.Now()) > 0; t.follow(sys.Image.Load()) {
			if !sys.Pause(ctx, min(t.wait(bytes, sys.Now()), throttleLook)) {
				return false
			}
		}
	}
	now := sys.Now()
	for _, t := range limits {
		t.last = now
	}
	return true
}

// follow takes the rate from an image, unless the rate is from a newer one.
func (t *throttle) follow(image *metadata.Local) {
	if t.index < image.Index() {
		t.index, t.rate = image.Index(), t.rateIn(image)
	}
}

// wait returns how long to wait before the bytes may be granted. After an idle time, one piece passes at once. But the first
// piece of a move waits, too: otherwise the moves of many small partitions would have no limit.
func (t *throttle) wait(bytes int64, now time.Time) time.Duration {
	if t.ofMove && t.last.IsZero() {
		t.last = now
	}
	if t.rate == 0 || t.rate == metadata.Unthrottled {
		return 0
	}
	free := t.last.Add(time.Duration(float64(bytes) / float64(t.rate) * float64(time.Second)))
	return max(0, free.Sub(now))
}
