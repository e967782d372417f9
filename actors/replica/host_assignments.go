package replica

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// assignmentOf returns what a topic actor needs to know of a partition with a replica on this broker.
func (h *Host) assignmentOf(image *metadata.Local, part *Partition, dir *storage.Dir, state *wire.Partition, config *metadata.TopicConfig) assignment {
	log := logConfigOf(*config, part.TP)
	a := assignment{
		partition: part, dir: dir, log: log, leader: state.Leader, leads: state.Leader == h.Sys.Self,
		leadership: replica.Leadership{
			Self: h.Sys.Self, Topic: part.TP.Topic, Partition: part.TP.Partition,
			LeaderEpoch: state.LeaderEpoch, PartitionEpoch: state.PartitionEpoch,
			Replicas: state.Replicas, ISR: state.ISR, ELR: state.ELR, MinISR: image.MinISR(part.TP.Topic, part.TP.Partition), Fsync: log.Fsync,
			UncleanEpoch: image.UncleanEpoch(part.TP.Topic, part.TP.Partition), MaxLag: h.MaxLag,
			Incarnations: make([]wire.Incarnation, len(state.Replicas)), Eligible: make([]bool, len(state.Replicas)),
			TooSlow: make([]bool, len(state.Replicas)),
		},
		replicas: make([]*actor.PID, len(state.Replicas)), throttles: h.throttles.of(image, part.TP, state), yielding: yieldingReplicas(state),
	}
	a.log.Salvage = len(state.Replicas) > 1
	a.condition = image.ReplicaCondition(part.TP.Topic, part.TP.Partition, h.Sys.Self)
	a.superseded = h.superseded(image, state)
	a.log.LargeBatches = h.Coordinated[part.Topic] != nil // a coordinator cannot divide a batch, and fails if the log refuses it
	if config.Tiered {
		head, _ := image.Tier(part.TP)
		local := config.Tier().Local
		a.tier, a.leadership.TierEnd = &head, head.End
		a.log.Tiered, a.log.TierEnd, a.log.RetentionAge, a.log.RetentionBytes = true, head.End, local.Age, local.Bytes
	}
	if a.mirror = image.Mirrored(part.TP.Topic); a.mirror != nil {
		a.log.Mirrored, a.leadership.Mirrored = a.mirror.ReadOnly(), true
		a.leadership.Restartable = a.mirror.ReadOnly() && a.mirror.Partition(part.TP.Partition).RestartEpoch > 0
		a.leadership.UncleanEpoch = max(a.leadership.UncleanEpoch, a.mirror.Partition(part.TP.Partition).RestartEpoch)
	}
	if image.Unfilled(part.TP.Topic, part.TP.Partition) {
		restore, fill := image.Restore(), h.Fill
		a.fill = func(f *Filling) { fill(&restore, f) }
	}
	name := NameOf(part.TP)
	for i, id := range state.Replicas {
		registration, ok := image.Registration(id)
		if !ok {
			continue
		}
		a.leadership.Incarnations[i] = registration.Incarnation
		a.leadership.Eligible[i] = image.ReplicaUsable(part.TP.Topic, part.TP.Partition, id)
		a.leadership.TooSlow[i] = image.ReplicaTooSlow(part.TP.Topic, part.TP.Partition, id)
		if id != h.Sys.Self {
			a.replicas[i] = h.Sys.RemotePID(id, registration.Incarnation, name)
		}
	}
	return a
}

// NameOf returns the name of the replica actors of a partition. It is the same on all brokers.
func NameOf(tp wire.TopicPartition) string { return system.ReplicaPrefix + tp.String() }

// logConfigOf returns the configuration of a partition's log.
func logConfigOf(c metadata.TopicConfig, tp wire.TopicPartition) storage.LogConfig {
	cfg := storage.DefaultLogConfig()
	cfg.SegmentBytes, cfg.SegmentAge = int64(c.SegmentBytes), c.SegmentAgeOf(tp)
	cfg.IndexIntervalBytes = c.IndexIntervalBytes
	cfg.RetentionBytes, cfg.RetentionAge = c.RetentionBytes, c.RetentionAge
	cfg.Delete, cfg.Compact = c.Delete, c.Compact
	cfg.MinCompactionLag, cfg.MaxCompactionLag = c.MinCompactionLag, c.MaxCompactionLag
	cfg.DeleteRetention, cfg.MinDirtyRatio = c.DeleteRetention, c.MinDirtyRatio
	if c.Held {
		cfg.RetentionAge, cfg.KeepDeletions = -1, true
	}
	if c.Compact && c.MaxCompactionLag > 0 {
		// Compaction skips the active segment. So a new segment must begin before max.compaction.lag.ms has passed.
		cfg.SegmentAge = min(cfg.SegmentAge, c.MaxCompactionLag)
	}
	cfg.Fsync = c.Fsync && !planted.AckBeforeFsync
	return cfg
}
