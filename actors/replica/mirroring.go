package replica

import (
	"bytes"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// This file has the part of a leader in a mirror. Package actors/mirror fetches the batches, and followers replicate them
// like any others.

// mirrorStart makes the leader of an epoch follow the source's log start.
type mirrorStart struct {
	epoch wire.LeaderEpoch
	start wire.Offset
}

// orphansTick repeats abortOrphans.
type orphansTick struct{}

// MirrorLog describes a leader's log for a mirror.Cursor. It reads the disk.
func (v *LeaderView) MirrorLog(now time.Time) (mirror.Log, error) {
	log := mirror.Log{LeaderEpoch: v.LeaderEpoch, Start: v.Log.StartOffset(), End: v.Log.EndOffset()}
	if log.Start == log.End {
		return log, nil
	}
	config := v.Log.Config()
	if config.Delete && config.RetentionAge >= 0 {
		log.ExpiredBelow = now.Add(-config.RetentionAge).UnixMilli()
	}
	if config.Delete && config.RetentionBytes >= 0 {
		size, _, err := v.Log.SizeBetween(log.Start, log.End)
		log.Full = err == nil && size >= config.RetentionBytes
	}
	batch, _, _, err := v.Log.ReadBuffer(log.End-1, log.End, 1)
	if batch == nil {
		return log, err
	}
	defer batch.Release()
	last, err := record.ParseHeader(batch.Bytes)
	log.Last = &last
	return log, err
}

// MirrorBatches returns the batches for mirror.Cursor.Read. It reads the disk.
func (v *LeaderView) MirrorBatches(from wire.Offset) ([]byte, error) {
	batches, _, _, err := v.Log.ReadBuffer(max(from, v.Log.StartOffset()), v.Log.EndOffset(), mirror.SearchBytes)
	if batches == nil {
		return nil, err
	}
	defer batches.Release()
	return bytes.Clone(batches.Bytes), nil
}

// LastStableAt returns the last stable offset that the log would have if it ended at an offset. It reads the disk, and returns
// the log start if that fails.
func (v *LeaderView) LastStableAt(end wire.Offset) wire.Offset {
	start, producers := v.Log.StartOffset(), replica.NewProducers()
	load, replay := restoring(producers)
	if end <= start || v.Log.ProducersAt(end, load, replay) != nil {
		return start
	}
	return replica.LastStable(start, end, producers.Unstable(end))
}

// mirrorTimeout is how long mirrored batches may wait for the followers.
const mirrorTimeout = 30 * time.Second

// AppendMirrored appends batches with their own offsets, if the replica leads in the given epoch and its log ends at the
// offset "from". It never blocks. It calls done once, on any goroutine, with nil when the batches are committed.
func (ps *Partitions) AppendMirrored(part *Partition, epoch wire.LeaderEpoch, from wire.Offset, batches []byte, done func(error)) {
	ps.send(part, &wire.Produce{
		Topic: part.TP.Topic, Partition: part.TP.Partition, Acks: wire.AcksAll, Deadline: ps.Sys.Now().Add(mirrorTimeout),
		Batches: batches, Done: doneFunc(done),
	}, coordinated{epoch: epoch, mirroredFrom: &from, urgent: true}) // the puller has its own limit
}

// AdvanceMirrorStart deletes the records below an offset, if the replica leads in the given epoch. It never blocks.
func (ps *Partitions) AdvanceMirrorStart(part *Partition, epoch wire.LeaderEpoch, start wire.Offset) {
	if pid := part.leader(); pid != nil {
		ps.Sys.Send(pid, &mirrorStart{epoch, start})
	}
}

// yieldsToRestart empties the log of a new leader if it is from before a restart. The replica leads afterwards.
func (r *replicaActor) yieldsToRestart(msg *becomeLeader) bool {
	state := msg.mirror.Partition(r.partition.TP.Partition)
	if !state.NeedsReset(r.log.LastEpoch(), r.log.EndOffset(), msg.leadership.LeaderEpoch) {
		return false
	}
	r.next = msg
	r.truncate(&replica.Truncation{To: state.RestartOffset, Reset: true, Below: wire.NoOffset})
	return true
}

// produceMirrored handles a batch for a topic that is or was mirrored. It returns false if the batch takes the ordinary way.
func (r *replicaActor) produceMirrored(m *produceMsg) (handled bool) {
	head, _ := record.ParseHeader(m.Batches) // the ordinary way refuses a bad header
	var err error
	switch {
	case m.mirroredFrom != nil:
		err = r.appendMirrored(m)
	case r.orphans:
		err = wire.Errorf(wire.KafkaStorageError, "the leader has not aborted the transactions from before the promotion yet")
	case !m.trusted:
		if err = r.mirror.Admit(r.partition.Topic, head.Producer, r.sys.Image.Load().ProducerIDs().SharedBelow); err == nil {
			return false
		}
	case !r.mirror.ReadOnly():
		return false
	case fromCoordinator(m.Batches):
		// The transaction began before a reverse mirror, and its coordinator would repeat the marker for ever. The source decides it.
		r.acknowledge(m)
	default:
		err = r.mirror.Refusal(r.partition.Topic)
	}
	if err != nil {
		r.refuse(m, err)
	}
	return true
}

// fromCoordinator reports whether a control batch has the marker of a coordinator, and not that of an operator.
func fromCoordinator(batch []byte) bool {
	marker, isMarker, _ := record.ParseMarker(batch)
	return isMarker && marker.CoordinatorEpoch >= 0
}

// appendMirrored settles m, unless it returns an error.
func (r *replicaActor) appendMirrored(m *produceMsg) error {
	if m.base = *m.mirroredFrom; m.base != r.log.EndOffset() || !r.mirror.ReadOnly() {
		return wire.Errorf(wire.OffsetOutOfRange, "the batches continue offset %d, but the log ends at %d", m.base, r.log.EndOffset())
	}
	effects, err := r.appendUnchecked(m.Batches)
	if err != nil {
		r.perform(effects)
		return err
	}
	r.pushTail(m, r.accounted)
	r.perform(effects)
	r.settle(m, r.accounted)
	return nil
}

// appendUnchecked appends batches as a follower does. Even with an error, it may have appended the first ones.
func (r *replicaActor) appendUnchecked(batches []byte) (replica.Effects, error) {
	r.writing = batches
	defer func() { r.writing = nil }()
	_, err := r.log.AppendReplicated(batches)
	if r.log.EndOffset() > r.accounted {
		r.accountWritten()
	}
	return r.leader.Appended(r.accounted, r.sys.Now()), err
}

func (r *replicaActor) onMirrorStart(msg *mirrorStart) {
	if msg.epoch != r.epoch {
		return
	}
	if err := r.log.AdvanceStart(msg.start); err != nil {
		r.logger.Error("log start cannot be advanced", "offset", msg.start, "err", err)
	}
	r.startMoved(r.log.StartOffset())
}

// abortOrphans aborts the transactions that are open from before a promotion. Each leader does so, since the markers of its
// predecessor may be lost. It accepts no batches until the markers are in its log.
func (r *replicaActor) abortOrphans() {
	r.orphans = false
	promoted := r.mirror.Partition(r.partition.TP.Partition).PromotedEpoch
	if promoted == 0 || r.producers.OpenTransactions() == 0 {
		return
	}
	// Once the log has no batch from before the promotion, this end is NoOffset, and no transaction is an orphan.
	promotionOffset := r.log.EpochEnd(promoted - 1).EndOffset
	orphans := mirror.Orphans(r.producers.OpenBelow(promotionOffset), promotionOffset)
	if len(orphans) == 0 {
		return
	}
	var markers []byte
	for i, producer := range orphans {
		marker := record.EncodeMarker(producer, record.Marker{CoordinatorEpoch: -1}, r.sys.Now().UnixMilli())
		record.SetBaseOffset(marker, r.accounted+wire.Offset(i))
		record.SetLeaderEpoch(marker, r.epoch)
		markers = append(markers, marker...)
	}
	effects, err := r.appendUnchecked(markers)
	r.perform(effects)
	if r.orphans = err != nil; r.orphans {
		r.sys.SendAfter(time.Second, r.self, &orphansTick{})
		return
	}
	for _, producer := range orphans {
		r.logger.Warn("transaction aborted by the promotion of a mirror", "producer", producer.Producer, "leader_epoch", r.epoch)
	}
}

// epochEnd returns where a leader epoch of a client has ended.
func (v *LeaderView) epochEnd(h history, asked wire.LeaderEpoch) (wire.EpochEnd, error) {
	epoch, mirrored := v.mirror.EpochToLookUp(h.part.TP.Partition, asked, v.LeaderEpoch)
	end, err := h.epochEnd(epoch)
	if mirrored {
		end.LeaderEpoch = asked
	}
	return end, err
}
