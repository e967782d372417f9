package replica

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Messages to the actors of this package. If a connection's goroutine waits for the reply, the message has a reply
// channel of capacity 1.

// becomeLeader makes a replica the leader, in the leader epoch that the metadata image shows. A replica ignores an epoch
// that is lower than its own.
type becomeLeader struct {
	leadership replica.Leadership
	replicas   []*actor.PID                  // in the order of leadership.Replicas; nil for this replica, and for replicas on unregistered brokers
	throttles  map[wire.BrokerID][]*throttle // limits for the followers that are throttled
	yielding   []wire.BrokerID               // see yieldingReplicas
	tier       *tier.Head                    // nil unless the partition is tiered
	mirror     *mirror.Topic                 // nil unless the topic is or was mirrored
}

// becomeFollower makes a replica follow a leader. While there is no leader, becomeFollower.leader is wire.NoBroker, and pid is nil.
type becomeFollower struct {
	leadership replica.Leadership
	leader     wire.BrokerID
	pid        *actor.PID
	yielding   []wire.BrokerID // see yieldingReplicas
	// unconfirmed is true if the epoch comes from a message of the leader, and the metadata image does not have this epoch yet.
	unconfirmed bool
}

// configure gives a replica a changed topic configuration.
type configure struct {
	log    storage.LogConfig
	minISR int
	tier   *tier.Head
}

// logOpened is the outcome of opening a replica's log.
type logOpened struct {
	log       *storage.Log
	producers *replica.Producers // recovered from the log
	err       error
}

// logSynced is the outcome of an fsync of the replica's log. A truncation changes the generation of the log. The
// replica ignores the outcome of an fsync that began before the last truncation.
type logSynced struct {
	generation uint64
	upTo       wire.Offset
	err        error
	lent       bool // the replica may run on the goroutine of the journal's committer, and must not use the disk
}

type deleteRecords struct {
	before wire.Offset
	reply  chan<- deletedRecords
}

type deletedRecords struct {
	start wire.Offset
	trim  *metadata.TrimTier // not nil if the partition is tiered, and nothing is deleted yet
	err   error
}

type describeProducers struct {
	reply chan<- *replica.ProducerSet
}

// applyRetention makes a replica delete the records that its topic no longer keeps.
type applyRetention struct{}

// expireProducers makes a replica expire the idempotent producers that have sent nothing for the duration silentFor.
type expireProducers struct{ silentFor time.Duration }

// logTruncated reports that the replica's log was truncated, or why it was not.
type logTruncated struct{ storage.Truncated }

// producersRecovered carries the producers' state that was read from a truncated log.
type producersRecovered struct {
	generation uint64
	producers  *replica.Producers
	err        error
}

// catchUpRead is a piece of the log that was read for a follower which is behind.
type catchUpRead struct {
	generation uint64
	epoch      wire.LeaderEpoch // leader epoch of the replica when it requested the read
	stream     *stream          // stream to the follower; only the replica actor uses its fields
	buffer     *wire.Buffer
	from, next wire.Offset
	end        wire.Offset      // log end offset when the replica requested the read
	lastEpoch  wire.LeaderEpoch // leader epoch of the last batch
	withheld   int64            // size in bytes of a piece that was not read, because it must wait for the throttles; otherwise 0
	err        error
}

// leaderTick makes a leader call replica.Leader.Tick, which repeats unanswered messages and finds followers that lag.
type leaderTick struct{ epoch wire.LeaderEpoch }

// announceTick makes a leader send the new high watermark to followers that need no batches.
type announceTick struct{ epoch wire.LeaderEpoch }

// deadlineTick makes a replica check whether parked Produce requests have reached their deadlines.
type deadlineTick struct{}

// replicaReady informs the topic actor of one of three events: a replica has opened its log, has become the leader, or
// cannot use its log.
type replicaReady struct {
	partition int32
	run       uint64
	epoch     wire.LeaderEpoch // leader epoch of the replica if it leads, otherwise NoEpoch
	lost      bool             // the log has lost records that were flushed
	err       error
}

// logClosed informs the topic actor that the log of a stopped replica is no longer used. The next replica actor may
// open the log now.
type logClosed struct {
	partition int32
	run       uint64
	removed   bool // the log was deleted from the disk
}

// respawnTick ends the pause before a replica is spawned again, or before the controller is asked again for a leader epoch.
type respawnTick struct {
	partition int32
	run       uint64
}

// epochAsked is the outcome of asking the controller for a new leader epoch.
type epochAsked struct {
	partition int32
	run       uint64
	err       error
}

// partitionReady informs the broker actor that a partition can be used, or is known to be unusable.
type partitionReady struct{ tp wire.TopicPartition }

// replicaLost informs the broker actor that a replica cannot be used until the broker restarts.
type replicaLost struct{ tp wire.TopicPartition }
