package replica

import (
	"fmt"
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// A replica is short if it lacks records that it had confirmed. It leaves the ISR and the ELR, and copies the records from
// the leader. Three parts can notice a short replica:
//
//	package storage   files of the log are missing                     tailLost --> LoseTails
//	the controller    the disk is a former one, or older               RegisterBroker
//	a follower        its leader wants to truncate committed records   truncationRefused --> RefuseTruncation

// tailLost informs the broker actor that a log has lost records that were flushed.
type tailLost struct{ tp wire.TopicPartition }

// truncationRefused informs the broker actor that the leader of an epoch lacks committed records.
type truncationRefused struct {
	tp    wire.TopicPartition
	epoch wire.LeaderEpoch
}

// onTailLost informs the controller that a replica has lost flushed records. The partition counts as ready only after the
// controller has answered.
func (h *Host) onTailLost(msg *tailLost) {
	image := h.Sys.Image.Load()
	topic, _ := image.TopicByID(msg.tp.Topic)
	h.logShort(image, topic.Name, msg.tp)
	h.Controller.Report(metadata.LoseTails{
		Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, Replicas: []wire.TopicPartition{msg.tp},
	}, func() { h.Sys.Send(h.self, &partitionReady{tp: msg.tp}) })
}

func (h *Host) onTruncationRefused(msg *truncationRefused) {
	h.Controller.RequestError(metadata.RefuseTruncation{
		Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, Replica: msg.tp, LeaderEpoch: msg.epoch,
	}, func(err error) {
		if err != nil {
			h.Sys.Logger.Warn("cannot report a leader that lacks committed records", "err", err)
		}
	})
}

// warnOfShortReplicas logs the replicas that the controller knows to be short at the start of this broker.
func (h *Host) warnOfShortReplicas(image *metadata.Local) {
	for r := range image.DamagedReplicas() {
		if r.Broker == h.Sys.Self && r.Condition == metadata.ReplicaRefilling {
			topic, _ := image.Topic(r.Topic)
			h.logShort(image, r.Topic, wire.TopicPartition{Topic: topic.ID, Partition: r.Partition})
		}
	}
}

func (h *Host) logShort(image *metadata.Local, topic string, tp wire.TopicPartition) {
	logger := h.Sys.Logger.With("topic", topic, "partition", tp.Partition)
	if image.AwaitsDisk(tp, h.Sys.Self) {
		logger.Error("partition has no leader: this broker has started with a former disk or an older copy, and no other replica is complete; " +
			"start it with the right disk, or see \"troupe explain partition\"")
		return
	}
	if state, _ := image.Partition(tp.Topic, tp.Partition); len(state.Replicas) == 1 {
		logger.Error("only replica may lack records that it had confirmed: its files are missing, damaged or older; " +
			"it serves what it has, and may use offsets again")
		warning := fmt.Sprintf("the only replica of %s/%d may lack records that it had confirmed, and serves what it has: "+
			"there may be more such replicas, which the broker's log names; this warning ends when the broker restarts", topic, tp.Partition)
		h.LossWarning.CompareAndSwap(nil, new(wire.NewConcern(wire.ConcernShortReplica, warning)))
		return
	}
	logger.Warn("replica may lack records that it had confirmed: its files are missing, damaged or older; " +
		"it does not lead before it has copied them")
}

// doubtAbsentLogs makes the replicas short that could be elected, but have no log at the start of this broker. The directory may be
// a snapshot from before the replica moved there. An empty log must not lead then, because the other replicas would lose all
// their records. It is also possible that the last process has died before it created the log. The only replica of a partition
// is exempt: it would lead anyway, after a warning that may be false.
func (h *Host) doubtAbsentLogs(image *metadata.Local) {
	for tp := range image.Hosted(h.Sys.Self) {
		if h.found[tp] != nil {
			continue
		}
		state, _ := image.Partition(tp.Topic, tp.Partition)
		id, _ := image.Directory(tp.Topic, tp.Partition, h.Sys.Self)
		candidate := slices.Contains(slices.Concat(state.ISR, state.ELR, state.LastKnownELR), h.Sys.Self)
		if home := h.dirByID(id); home != nil && candidate && len(state.Replicas) > 1 {
			topic, _ := image.TopicByID(tp.Topic)
			home.DoubtNewLog(storage.LogRef{Topic: topic.Name, Partition: tp.Partition, ID: tp.Topic})
		}
	}
}

// forgetMissingLogs tells each directory which of its missing logs it must still have. The other logs were deleted or moved.
func (h *Host) forgetMissingLogs(image *metadata.Local) {
	for _, d := range h.Dirs {
		own := idOf(d)
		d.ForgetMissing(func(name string, partition int32) bool {
			topic, _ := image.Topic(name)
			id, placed := image.Directory(topic.ID, partition, h.Sys.Self)
			found := h.found[wire.TopicPartition{Topic: topic.ID, Partition: partition}] != nil
			return placed && id == own && !found
		})
	}
}
