package mirroring

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// localReplica takes the place of the replica actor, above all of actors/replica/mirroring.go. Replication is only a model:
// the leader sends its whole log.
type localReplica struct {
	log
	w         *World
	name      string
	broker    *broker
	partition *partition

	topic     *mirror.Topic
	epoch     wire.LeaderEpoch
	role      *play.Process // dies with the epoch
	leads     bool
	serves    bool        // the replica leads, or has got the log of its leader
	committed wire.Offset // high watermark

	// Only a leader has these fields.
	producers   *replica.Producers
	cursor      *mirror.Cursor
	replicating bool
}

func (r *localReplica) state() mirror.Partition { return r.topic.Partition(r.partition.Partition) }

func (r *localReplica) other() *localReplica { return r.partition.replicas[2-r.broker.id] }

func (r *localReplica) lastStable() wire.Offset {
	return replica.LastStable(r.start, r.committed, r.producers.Unstable(r.committed))
}

// follow applies the broker's image.
func (r *localReplica) follow() {
	state, known := r.broker.image.Partition(r.partition.Topic, r.partition.Partition)
	if r.topic = r.broker.image.Mirrored(r.partition.Topic); !known || state.LeaderEpoch == r.epoch {
		return
	}
	r.role.Dead = true
	r.epoch, r.role, r.cursor, r.replicating = state.LeaderEpoch, new(play.Process), nil, false
	r.leads = state.Leader == r.broker.id
	if r.serves = r.leads; r.leads {
		r.lead()
	}
}

func (r *localReplica) lead() {
	w, state, lastEpoch := r.w, r.state(), wire.NoEpoch
	if last := r.last(); last != nil {
		lastEpoch = last.LeaderEpoch
	}
	if state.NeedsReset(lastEpoch, r.end, r.epoch) {
		r.reset(state.RestartOffset)
	}
	r.producers = replica.NewProducers()
	for _, b := range r.batches {
		if w.mutant != ProducersForgotten || b.Transactional() || b.LeaderEpoch >= state.PromotedEpoch {
			r.account(b)
		}
	}
	w.Note(r.name, "leads in epoch %d, with the offsets from %d to %d", r.epoch, r.start, r.end)
	switch {
	case r.topic.ReadOnly():
		w.spawn(r.role, r.pull)
	case w.mutant == AdmitsBeforeAborts:
		w.At(time.Second, r.role, r.abortOrphans)
	case w.mutant != OnlyFirstLeaderAborts || r.epoch == state.PromotedEpoch:
		r.abortOrphans()
	}
	r.replicate()
}

func (r *localReplica) reset(at wire.Offset) {
	r.log, r.committed, r.producers = log{first: at, start: at, end: at}, at, replica.NewProducers()
}

func (r *localReplica) account(b *batch) {
	switch {
	case b.isMarker():
		r.producers.Ended(replica.Marker{Producer: b.Producer, Epoch: b.ProducerEpoch, Commit: record.Commits(&b.records[0])}, b.BaseOffset, 0)
	case b.HasProducer() && !b.Control():
		r.producers.Appended(b.ofProducer(), b.BaseOffset, 0)
	}
}

// appendMirrored appends the batches of the puller of an epoch, and reports whether it has appended all.
func (r *localReplica) appendMirrored(epoch wire.LeaderEpoch, e mirror.Effects) bool {
	w := r.w
	if !r.leads || e.From != r.end || epoch != r.epoch && w.mutant != LateAppendAccepted {
		return false
	}
	for _, b := range w.split(e.Batches) {
		if w.FaultOccurs(w.profile.FailingAppends, 3) {
			w.stats.FailedAppends++
			return false
		}
		if w.mutant == OwnOffsets {
			b = b.at(r.end, epoch)
		}
		if r.append(b); w.mutant != NoAccounting {
			r.account(b)
		}
		r.replicate()
	}
	return true
}

func (r *localReplica) appendOwn(b *batch) {
	r.append(b.at(r.end, r.epoch))
	r.account(r.last())
	r.replicate()
}

// promotionOffset returns the end of the mirrored records.
func (r *localReplica) promotionOffset() wire.Offset {
	if r.topic.ReadOnly() {
		return r.end
	}
	return r.endOf(r.state().PromotedEpoch - 1)
}

func (r *localReplica) abortOrphans() {
	for _, producer := range mirror.Orphans(r.producers.States(), r.promotionOffset()) {
		r.w.stats.Orphans++
		r.appendOwn(r.w.newMarker(producer, false))
	}
}

// produce handles the batch of a client. It returns nil once a repeat finds the batch committed.
func (r *localReplica) produce(b *batch) error {
	if !r.leads {
		return wire.NotLeaderOrFollower
	}
	shared := r.broker.image.ProducerIDs().SharedBelow
	if r.w.mutant == SharedIDsAdmitted {
		shared = 0
	}
	if err := r.topic.Admit(r.partition.source.topic.name, b.Producer, shared); err != nil {
		return err
	}
	switch original, repeated, err := r.producers.Check(b.ofProducer()); {
	case err != nil, repeated && original.LastOffset < r.committed:
		return err
	case !repeated:
		r.appendOwn(b)
	}
	return wire.RequestTimedOut
}

// replicate sends the log to the follower until both have the same log and high watermark.
func (r *localReplica) replicate() {
	if r.replicating {
		return
	}
	r.replicating = true
	w, follower := r.w, r.other()
	sent, committed := r.upTo(r.end), r.committed
	w.At(max(w.delay(), follower.broker.stalledUntil-w.Now()), r.role, func() {
		if follower.epoch != r.epoch {
			w.At(200*time.Millisecond, r.role, func() { r.replicating = false; r.replicate() })
			return
		}
		follower.log, follower.committed, follower.serves = sent, committed, true
		r.committed, r.replicating = max(r.committed, sent.end), false
		if r.followStart(); committed < r.end || sent.start < r.start {
			r.replicate()
		}
	})
}

// read handles the fetch of a consumer, which names the epoch of its last record. It returns batches, or the offset at which the
// consumer has to continue.
func (r *localReplica) read(position wire.Offset, lastEpoch wire.LeaderEpoch) ([]*batch, wire.Offset) {
	epoch, _ := r.topic.EpochToLookUp(r.partition.Partition, lastEpoch, r.epoch)
	switch {
	case r.w.mutant == OrdinaryEpochEnds:
		epoch = lastEpoch
	case r.w.mutant == FollowerIgnoresPromotion && !r.leads:
		epoch = r.epoch
	}
	var next wire.Offset
	switch {
	case lastEpoch != wire.NoEpoch && r.endOf(epoch) < position:
		next = r.endOf(epoch)
	case position < r.start:
		next = r.start
	case position > r.end && !r.topic.ReadOnly():
		next = r.end // after OFFSET_OUT_OF_RANGE
	default:
		return r.between(position, r.committed), position
	}
	if !r.leads {
		return nil, position // a follower sends the consumer to the leader
	}
	return nil, next
}
