package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Partition has the state of a partition that all goroutines may use, such as the views that the replica actor
// publishes. A Partition exists as long as this broker has a replica. When the replica actor stops, the next one uses
// the same Partition.
type Partition struct {
	Topic     string
	TP        wire.TopicPartition
	admission admission
	view      atomic.Pointer[LeaderView] // nil while this broker's replica does not lead
	// deposed is the last leader epoch in which the topic actor has asked the replica to follow. Views of earlier epochs are invalid.
	deposed atomic.Int64
	// followed is the view of a follower for the consumers in its rack; nil while the replica does not follow.
	followed atomic.Pointer[FollowerView]
	parking  wire.Parking // fetches that wait for the high watermark
	stable   wire.Parking // read_committed fetches, which wait for the last stable offset
	// confirmed is the latest time at which certainly no other replica led the partition. Either this broker sent an
	// inquiry at this time, and all successors (see LeaderView) have confirmed that this broker leads. Or there were no
	// successors at this time (replica.Leader.AloneAt). The field is nil if neither has happened yet.
	confirmed atomic.Pointer[time.Time]
	actor     atomic.Pointer[actor.PID] // the replica actor in any role; nil while there is none

	tier     atomic.Pointer[tier.Head] // see Tier
	unproven atomic.Pointer[error]     // see Unproven

	appended *appendCount // bytes and records appended to all partitions of the topic on this broker

	deleted atomic.Bool // the topic or this replica was deleted, and the log is to be deleted too

	mu      sync.Mutex
	log     *storage.Log   // log of the present replica actor; nil after a call of disown
	run     uint64         // number of the present replica actor
	opening bool           // the log is being opened, perhaps for a replica actor that has ended since
	end     *system.Ending // informs callers that the present replica actor has ended; nil if there is no replica actor
}

// LeaderView is what readers see of a leading replica. It is immutable: the replica actor publishes a new one after
// each change.
type LeaderView struct {
	Log              *storage.Log
	LeaderEpoch      wire.LeaderEpoch
	OpenTransactions int32
	Start            wire.Offset
	HighWatermark    wire.Offset
	LastStable       wire.Offset // end of the records that read_committed consumers can read
	CaughtUp         bool        // the high watermark has reached the start of the leader epoch (KIP-207)
	// Lacking lists the followers whose logs begin above the start of the leader's log. No consumer is redirected to
	// them.
	Lacking []wire.BrokerID
	// successors are the replicas that could be elected instead of this one.
	successors []replica.Member
	mirror     *mirror.Topic // nil unless the topic is or was mirrored
}

func newPartition(topic string, tp wire.TopicPartition, maxBytesInFlight int64, appended *appendCount) *Partition {
	p := &Partition{Topic: topic, TP: tp, appended: appended}
	p.admission.init(maxBytesInFlight)
	return p
}

// View returns the view that the replica on this broker publishes while it leads, or nil.
func (p *Partition) View() *LeaderView {
	if view := p.view.Load(); view != nil && int64(view.LeaderEpoch) >= p.deposed.Load() {
		return view
	}
	return nil
}

// depose directs producers and consumers to another leader. It does not need the replica actor, which may wait for a disk that hangs.
func (p *Partition) depose(next wire.LeaderHint) {
	p.admission.refuse(wire.NotLeaderOrFollower, next)
	led := p.View() != nil
	p.deposed.Store(int64(next.LeaderEpoch))
	if led {
		p.wakeAll()
	}
}

// Followed returns the view that the replica on this broker publishes while it follows, or nil.
func (p *Partition) Followed() *FollowerView { return p.followed.Load() }

// Show publishes a new view of a leading replica, and wakes the fetches that can read more records.
func (p *Partition) Show(view *LeaderView) {
	p.view.Store(view)
	p.wake(view.HighWatermark, view.LastStable)
}

// wake wakes the fetches that can read more records.
func (p *Partition) wake(highWatermark, lastStable wire.Offset) {
	p.parking.Passed(highWatermark)
	p.stable.Passed(lastStable)
}

// Leading is like View, for coordinators. It returns nil earlier than View: as soon as the topic actor asks the replica
// actor to stop.
func (p *Partition) Leading() *LeaderView {
	if p.admission.address() == nil {
		return nil
	}
	return p.view.Load()
}

// Replica returns the replica actor in any role, or nil while there is none.
func (p *Partition) Replica() *actor.PID { return p.actor.Load() }

// leader returns the replica actor while it leads, or nil.
func (p *Partition) leader() *actor.PID { return p.admission.address() }

// AwaitHighWatermark wakes w once the high watermark is above an offset, or once the replica changes its role.
func (p *Partition) AwaitHighWatermark(w *wire.Waiter, above wire.Offset) {
	p.parking.Enter(w.Spot(p), above)
}

// confirm stores a time at which no other replica led, if this time is the latest so far.
func (p *Partition) confirm(at *time.Time) {
	for {
		before := p.confirmed.Load()
		if before != nil && !at.After(*before) || p.confirmed.CompareAndSwap(before, at) {
			return
		}
	}
}

// confirmedAt returns the time in p.confirmed, or zero if there is none.
func (p *Partition) confirmedAt() time.Time {
	if at := p.confirmed.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// begin prepares the partition for a new replica actor, whose log is being opened. The parameter "run" is the number of this actor.
func (p *Partition) begin(run uint64) {
	end := system.NewEnding()
	p.mu.Lock()
	p.run, p.opening, p.end = run, true, &end
	p.mu.Unlock()
}

// adopt stores the log that was opened for a replica actor, or nil if the log could not be opened. It returns false if
// that actor has ended already. Then the caller still owns the log, and has to close it.
func (p *Partition) adopt(run uint64, log *storage.Log) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.opening = false
	if p.run != run {
		return false
	}
	p.log = log
	return true
}

// disown removes the state of a replica actor that has ended. It returns the actor's log, or nil if the actor had none.
// The second result is true while the log is still being opened. The goroutine that opens the log then has to close it.
func (p *Partition) disown() (log *storage.Log, opening bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	log = p.log
	p.log, p.run = nil, 0
	p.withdraw()
	if p.end != nil {
		p.end.End(wire.NotLeaderOrFollower)
		p.end = nil
	}
	return log, p.opening
}

// withdraw removes the views of the replica, and wakes all waiting fetches, so that they notice the change.
func (p *Partition) withdraw() {
	p.view.Store(nil)
	p.followed.Store(nil)
	p.wakeAll()
}

// wakeAll wakes all waiting fetches, also those that cannot read more records.
func (p *Partition) wakeAll() {
	p.parking.All()
	p.stable.All()
}

// ending returns the Ending of the present replica actor, or nil if there is no replica actor.
func (p *Partition) ending() *system.Ending {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.end
}

// Log returns the log of the present replica actor, or nil.
func (p *Partition) Log() *storage.Log {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log
}

// routes is the table of partitions. Every request reads it, and only the broker actor changes it. A
// topic's id selects one of 256 maps. So a change copies only the map with the changed topic.
type routes struct {
	maps [256]atomic.Pointer[map[wire.TopicID][]*Partition]
}

// mapOf returns the map that has a topic. The last byte counts, because the ids of the topics that one request creates
// differ only at their end.
func (r *routes) mapOf(topic wire.TopicID) *atomic.Pointer[map[wire.TopicID][]*Partition] {
	return &r.maps[topic[0]^topic[len(topic)-1]]
}

// find returns a partition, or nil if it is not on this broker.
func (r *routes) find(topic wire.TopicID, number int32) *Partition {
	topics := r.mapOf(topic).Load()
	if topics == nil {
		return nil
	}
	parts := (*topics)[topic]
	if number < 0 || int(number) >= len(parts) {
		return nil
	}
	return parts[number]
}

// size returns the number of partitions of a topic, or 0 if this broker has no replica of them.
func (r *routes) size(topic wire.TopicID) int {
	topics := r.mapOf(topic).Load()
	if topics == nil {
		return 0
	}
	return len((*topics)[topic])
}

// set replaces the partitions of a topic. The entry of a partition without a replica here is nil. An empty list
// removes the topic.
func (r *routes) set(topic wire.TopicID, parts []*Partition) {
	old := r.mapOf(topic).Load()
	next := make(map[wire.TopicID][]*Partition)
	if old != nil {
		for id, p := range *old {
			next[id] = p
		}
	}
	if len(parts) == 0 {
		delete(next, topic)
	} else {
		next[topic] = parts
	}
	r.mapOf(topic).Store(&next)
}

// each calls f for every partition on this broker until f returns false.
func (r *routes) each(f func(*Partition) bool) {
	for parts := range r.topics {
		for _, p := range parts {
			if p != nil && !f(p) {
				return
			}
		}
	}
}

// topics yields the partitions of each topic. The entry of a partition without a replica on this broker is nil.
func (r *routes) topics(yield func([]*Partition) bool) {
	for i := range r.maps {
		topics := r.maps[i].Load()
		if topics == nil {
			continue
		}
		for _, parts := range *topics {
			if !yield(parts) {
				return
			}
		}
	}
}
