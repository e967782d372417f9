package replica

import (
	"slices"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// This file answers the fetches of consumers, which read from the leader or from a follower in their rack (KIP-392).
//
//  1. A consumer in rack b sends a Fetch to the leader, which is in rack a. The leader sends no records, but names broker 2:
//     a follower in rack b that is in sync.
//  2. The consumer sends the Fetch to broker 2, and gets the records up to the high watermark that broker 2 knows.
//
// After OFFSET_OUT_OF_RANGE, many consumers restart at the beginning or the end of the log. So a follower returns this error only for a
// record that is gone from the leader's log too. The follower may not know whether the leader still has the record. Then it returns
// another error, so that the consumer retries or asks the leader.

// FollowerView is what readers see of a following replica. It is immutable.
type FollowerView struct {
	Log           *storage.Log
	Leader        wire.LeaderHint
	Start         wire.Offset
	HighWatermark wire.Offset
	LastStable    wire.Offset // end of the records that read_committed consumers can read
	Gone          wire.Offset // records below this offset are gone from the leader's log too
}

// leading returns the view of a partition that this broker leads. It checks the leader epoch that the client has sent.
func (ps *Partitions) leading(topic wire.TopicID, partition int32, believed wire.LeaderEpoch) (*LeaderView, wire.LeaderHint, error) {
	view, _, hint, err := ps.leadingHistory(topic, partition, believed)
	return view, hint, err
}

// leadingView does the same as the method leading, for a partition that the caller has found already.
func (ps *Partitions) leadingView(part *Partition, believed wire.LeaderEpoch) (*LeaderView, wire.LeaderHint, error) {
	view := part.View()
	if view == nil {
		hint, err := part.admission.reason()
		return nil, hint, err
	}
	if err := checkEpoch(believed, view.LeaderEpoch); err != nil {
		return nil, ps.fencing(err, view.LeaderEpoch), err
	}
	if !ps.serves(part, view) {
		return nil, wire.NoHint, errUnconfirmed
	}
	return view, wire.NoHint, nil
}

// checkEpoch compares the leader epoch that a client has sent with the one that this broker knows (KIP-320).
func checkEpoch(believed, known wire.LeaderEpoch) error {
	switch {
	case believed != wire.NoEpoch && believed < known:
		return wire.FencedLeaderEpoch
	case believed > known:
		return wire.UnknownLeaderEpoch
	}
	return nil
}

// fencing returns the leader hint for a client with a wrong leader epoch. If the client's epoch is too old, the hint names
// this broker, which leads in the newer epoch.
func (ps *Partitions) fencing(err error, epoch wire.LeaderEpoch) wire.LeaderHint {
	if err == wire.FencedLeaderEpoch { //nolint:errorlint // checkEpoch returns the code itself, without wrapping it
		return wire.LeaderHint{Broker: ps.Sys.Self, LeaderEpoch: epoch}
	}
	return wire.NoHint
}

// Fetch returns the records that are available for f now. It may wait for the disk, but not for new records. All
// offsets in the answer are from one view, so a read_committed consumer never gets records of an open transaction.
func (ps *Partitions) Fetch(f *wire.Fetch) wire.Fetched {
	part := ps.Find(f.Topic, f.Partition)
	if part == nil {
		hint, err := ps.elsewhere(f.Topic, f.Partition)
		return failedFetch(err, hint)
	}
	fetched := ps.fetch(part, f)
	if fetched.Pending = wire.PendingIn(fetched.Err); fetched.Pending != nil {
		fetched.Err = nil
	}
	fetched.Records.Sent = &part.appended.clients
	return fetched
}

func (ps *Partitions) fetch(part *Partition, f *wire.Fetch) wire.Fetched {
	if followed := part.followerView(f); followed != nil {
		return ps.fetchFollowed(part, f, followed)
	}
	view, hint, err := ps.leadingView(part, f.CurrentEpoch)
	if err != nil {
		return failedFetch(err, hint)
	}
	fetched := wire.Fetched{
		HighWatermark: view.HighWatermark, LastStableOffset: view.LastStable, LogStartOffset: view.Start, Leader: wire.NoHint,
		Aborted: noneAborted(f.Isolation),
	}
	h := ps.history(part, view.Log)
	if f.LastFetchedEpoch != wire.NoEpoch {
		end, err := view.epochEnd(h, f.LastFetchedEpoch)
		if err != nil {
			fetched.Err = err
			return fetched
		}
		if end.LeaderEpoch == wire.NoEpoch { // the client has sent a negative epoch
			fetched.Err = wire.OffsetOutOfRange
			return fetched
		}
		if end.LeaderEpoch < f.LastFetchedEpoch || end.EndOffset < f.FetchOffset {
			fetched.Diverging = &end
			return fetched
		}
	}
	switch {
	case f.FetchOffset > view.HighWatermark && view.mirror.ReadOnly(): // the consumer has read further at the source, and waits
	case f.FetchOffset < view.Start || f.FetchOffset > view.HighWatermark && f.FetchOffset > view.Log.EndOffset():
		fetched.Err = wire.OffsetOutOfRange
	case f.FetchOffset <= view.HighWatermark:
		if ps.ReadFromRack && f.Rack != "" && f.FetchOffset >= part.tierEnd() { // a follower may begin at the tier end
			if fetched.Preferred = preferred(ps.Sys.Image.Load(), f, view.Lacking); fetched.Preferred != nil {
				return fetched
			}
		}
		read(&fetched, h, f)
		if wire.Code(fetched.Err) == wire.CorruptMessage && ps.hasIntactReplica(f.Topic, f.Partition) {
			fetched.Err = wire.Errorf(wire.KafkaStorageError, "the leader's log is damaged, and another replica is about to lead: %v", fetched.Err)
		}
	}
	return fetched
}

// readableEnd returns the end of the records that a client reads, exclusive.
func readableEnd(isolation wire.IsolationLevel, highWatermark, lastStable wire.Offset) wire.Offset {
	if isolation == wire.ReadCommitted {
		return lastStable
	}
	return highWatermark
}

// read reads the records for f. For a read_committed client, it also lists the aborted transactions to which some of these records
// belong.
func read(fetched *wire.Fetched, h history, f *wire.Fetch) {
	upTo := readableEnd(f.Isolation, fetched.HighWatermark, fetched.LastStableOffset)
	if planted.ReadPastWatermark {
		upTo = h.log.EndOffset()
	}
	if planted.FetchOffByOne && f.FetchOffset+1 < upTo {
		next := *f
		next.FetchOffset, f = f.FetchOffset+1, &next
	}
	var aborted []wire.AbortedTransaction
	fetched.Records, aborted, fetched.Err = h.fetch(f, upTo)
	if len(aborted) > 0 && !planted.AbortNotIndexed {
		fetched.Aborted = aborted
	}
}

// noneAborted returns an empty list for a read_committed client, and nil for others.
func noneAborted(isolation wire.IsolationLevel) []wire.AbortedTransaction {
	if isolation == wire.ReadCommitted {
		return []wire.AbortedTransaction{}
	}
	return nil
}

// hasIntactReplica returns whether another broker has an intact in-sync replica. Such a replica takes over from a
// damaged leader within seconds. Until then, clients get KAFKA_STORAGE_ERROR, after which they retry. They would not retry after
// CORRUPT_MESSAGE.
func (ps *Partitions) hasIntactReplica(topic wire.TopicID, partition int32) bool {
	image := ps.Sys.Image.Load()
	state, _ := image.Partition(topic, partition)
	return slices.ContainsFunc(state.ISR, func(id wire.BrokerID) bool {
		return id != ps.Sys.Self && image.ReplicaUsable(topic, partition, id) && image.ReplicaCondition(topic, partition, id) != metadata.ReplicaDamaged
	})
}

// failedFetch returns the answer to a fetch that has failed.
func failedFetch(err error, leader wire.LeaderHint) wire.Fetched {
	return wire.Fetched{
		Err: err, HighWatermark: wire.NoOffset, LastStableOffset: wire.NoOffset, LogStartOffset: wire.NoOffset, Leader: leader,
	}
}

// preferred returns an in-sync follower in the client's rack. It returns nil if the client should fetch from the
// leader: the leader is in that rack too, or no follower is. The parameter "lacking" has the followers whose logs start
// above the leader's log start: preferred never returns one of them. All other in-sync replicas have every record
// from the leader's log start to the high watermark. A follower with a stale name is left out, since clients may not reach it.
//
// Kafka: if several followers are in the rack, the leader chooses the one with the largest log end offset. The log ends
// of in-sync followers rarely differ much, so Troupe spreads the partitions over all these followers.
func preferred(image *metadata.Local, f *wire.Fetch, lacking []wire.BrokerID) *wire.BrokerID {
	state, ok := image.Partition(f.Topic, f.Partition)
	if !ok {
		return nil
	}
	var near []wire.BrokerID
	for _, id := range state.ISR {
		switch broker, known := image.Registration(id); {
		case !known || broker.Rack != f.Rack || broker.Fenced || !broker.HasListener(f.Listener) || slices.Contains(lacking, id):
		case id == image.Self || id == state.Leader:
			return nil
		case !broker.StaleName:
			near = append(near, id)
		}
	}
	if len(near) == 0 {
		return nil
	}
	return &near[int(f.Partition)%len(near)]
}

// followerView returns the view of a following replica. It returns nil if the replica is not a follower, or if the client names no
// rack.
//
// Kafka: a follower serves every consumer that uses version 11 or above of Fetch. In Troupe, a follower returns an error to a client
// that names no rack. Leaders never redirect such a client to a follower, so the client expects to read from the leader.
func (p *Partition) followerView(f *wire.Fetch) *FollowerView {
	if f.Rack == "" {
		return nil
	}
	return p.followed.Load()
}

// fetchFollowed answers from a following replica. It returns records up to the high watermark that this replica knows.
func (ps *Partitions) fetchFollowed(part *Partition, f *wire.Fetch, view *FollowerView) wire.Fetched {
	if err := checkEpoch(f.CurrentEpoch, view.Leader.LeaderEpoch); err != nil {
		return failedFetch(err, view.Leader)
	}
	if !ps.servesAsFollower(f.Topic, f.Partition) {
		return failedFetch(wire.NotLeaderOrFollower, view.Leader)
	}
	fetched := wire.Fetched{
		HighWatermark: view.HighWatermark, LastStableOffset: view.LastStable, LogStartOffset: min(part.logStart(view.Start), view.Start),
		Leader: wire.NoHint, FromFollower: true, Aborted: noneAborted(f.Isolation),
	}
	switch {
	case f.FetchOffset < view.Gone && !ps.mayBeTiered(part):
		fetched.Err = wire.OffsetOutOfRange
	case f.FetchOffset < view.Start: // the leader may have the record
		return failedFetch(wire.NotLeaderOrFollower, view.Leader)
	case f.FetchOffset > view.HighWatermark && f.FetchOffset > view.Log.EndOffset():
		fetched.Err = wire.OffsetNotAvailable
	case f.LastFetchedEpoch != wire.NoEpoch && !ps.agrees(view, f):
		// The client's last record is not in this log. Only the leader knows whether the record still exists.
		return failedFetch(wire.NotLeaderOrFollower, view.Leader)
	default:
		read(&fetched, history{log: view.Log}, f)
	}
	switch code := wire.Code(fetched.Err); {
	case code == wire.OffsetOutOfRange && f.FetchOffset >= view.Gone:
		fetched.Err = wire.OffsetNotAvailable // the log was truncated or replaced during the read
	case code == wire.CorruptMessage:
		return failedFetch(wire.NotLeaderOrFollower, view.Leader)
	}
	return fetched
}

// agrees returns whether the client's last record may be in a follower's log.
func (ps *Partitions) agrees(view *FollowerView, f *wire.Fetch) bool {
	image, present := ps.Sys.Image.Load(), view.Leader.LeaderEpoch
	epoch, mirrored := image.Mirrored(f.Topic).EpochToLookUp(f.Partition, f.LastFetchedEpoch, present)
	end := view.Log.EpochEndForConsumer(epoch)
	if mirrored {
		state, _ := image.Partition(f.Topic, f.Partition) // an older image may lack the promotion
		return state.LeaderEpoch == present && end.EndOffset >= f.FetchOffset
	}
	return end.LeaderEpoch == epoch && end.EndOffset >= f.FetchOffset
}

// servesAsFollower returns whether a following replica may serve consumers. This broker must have a lease, and its replica
// must be in the ISR, as far as the broker knows. Otherwise the replica may lack new records.
//
// Kafka: a follower also serves consumers while it is not in the ISR. In Troupe, such a follower returns NOT_LEADER_OR_FOLLOWER.
func (ps *Partitions) servesAsFollower(topic wire.TopicID, partition int32) bool {
	state, ok := ps.Sys.Image.Load().Partition(topic, partition)
	return ok && slices.Contains(state.ISR, ps.Sys.Self) && ps.Leased()
}

// ParkAt makes a fetch wait until it can read the record at the given offset. The replica wakes s when the high watermark
// is above this offset, or when the replica changes its role. For a read_committed fetch, the last stable offset counts
// instead of the high watermark. ParkAt returns false if there is no need to wait: the record is available, or the
// fetch would fail.
func (ps *Partitions) ParkAt(s *wire.Spot, f *wire.Fetch, offset wire.Offset) bool {
	part := ps.Find(f.Topic, f.Partition)
	if part == nil {
		return false
	}
	parking := &part.parking
	if f.Isolation == wire.ReadCommitted {
		parking = &part.stable
	}
	parking.Enter(s, offset)
	known := wire.NoOffset
	if view := part.View(); view != nil {
		if ps.serves(part, view) {
			known = readableEnd(f.Isolation, view.HighWatermark, view.LastStable)
		}
	} else if view := part.followed.Load(); view != nil && f.Rack != "" && ps.servesAsFollower(f.Topic, f.Partition) {
		known = readableEnd(f.Isolation, view.HighWatermark, view.LastStable)
	}
	if known == wire.NoOffset || known > offset {
		s.Leave()
		return false
	}
	return true
}
