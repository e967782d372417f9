package group

import (
	"math"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Config has the limits and timeouts of groups. The comments give the names of the Kafka settings.
type Config struct {
	// Classic groups.
	MinSessionTimeout     time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout     time.Duration // group.max.session.timeout.ms
	InitialRebalanceDelay time.Duration // group.initial.rebalance.delay.ms: how long an empty group waits after the first join
	MaxSize               int           // group.max.size: maximum number of members of a classic group
	// NewMemberJoinTimeout limits how long the JoinGroup of a new member may wait for its answer. The member sends no heartbeats
	// before it receives the answer, so the coordinator may not notice that the client has failed.
	NewMemberJoinTimeout time.Duration
	// NewMemberID returns a member id that was never used before. The id begins with the argument, which is the client id
	// or the instance id. The coordinator provides this function, because rules use no randomness.
	NewMemberID func(name string) wire.MemberID

	// Groups of KIP-848.
	ConsumerSessionTimeout    time.Duration // group.consumer.session.timeout.ms
	ConsumerHeartbeatInterval time.Duration // group.consumer.heartbeat.interval.ms
	ConsumerMaxSize           int           // group.consumer.max.size
	ConsumerAssignors         []string      // group.consumer.assignors: the first one is the default
	MigrationPolicy           MigrationPolicy
	// SmallPatternsOnly is true while a broker of an older version can become the coordinator. Such a broker treats a large
	// pattern in the log as if it matched no topic.
	SmallPatternsOnly bool

	// Groups of KIP-1071.
	StreamsSessionTimeout    time.Duration // group.streams.session.timeout.ms
	StreamsHeartbeatInterval time.Duration // group.streams.heartbeat.interval.ms
	StreamsMaxSize           int           // group.streams.max.size
	StreamsStandbys          int           // group.streams.num.standby.replicas: standby tasks for each stateful task
	StreamsInitialDelay      time.Duration // group.streams.initial.rebalance.delay.ms: how long an empty group waits after the first join

	// Share groups (KIP-932).
	ShareSessionTimeout    time.Duration // group.share.session.timeout.ms
	ShareHeartbeatInterval time.Duration // group.share.heartbeat.interval.ms
	ShareMaxSize           int           // group.share.max.size

	// Offsets.
	MaxOffsetMetadataBytes int           // offset.metadata.max.bytes
	OffsetsRetention       time.Duration // offsets.retention.minutes
	OffsetsHeld            bool          // no offset expires, because of a recent restore
	OffsetsCheckInterval   time.Duration // offsets.retention.check.interval.ms: time between two deletions of expired offsets

	// MaxRecordBytes limits the size of each record that a group emits, so that the log accepts every record. This also limits the
	// metadata of a group's members.
	MaxRecordBytes int
}

// MigrationPolicy says which protocol changes a group with members may make (group.consumer.migration.policy).
type MigrationPolicy string

// The migration policies.
const (
	MigrateBoth  MigrationPolicy = "bidirectional"
	MigrateUp    MigrationPolicy = "upgrade"   // only from the classic to the consumer protocol
	MigrateDown  MigrationPolicy = "downgrade" // only from the consumer to the classic protocol
	MigrateNever MigrationPolicy = "disabled"
)

// Default returns Kafka's defaults. The caller must set NewMemberID.
func Default() Config {
	return Config{
		MinSessionTimeout:     6 * time.Second,
		MaxSessionTimeout:     30 * time.Minute,
		InitialRebalanceDelay: 3 * time.Second,
		MaxSize:               math.MaxInt32,
		NewMemberJoinTimeout:  5 * time.Minute,

		ConsumerSessionTimeout:    45 * time.Second,
		ConsumerHeartbeatInterval: 5 * time.Second,
		ConsumerMaxSize:           math.MaxInt32,
		ConsumerAssignors:         []string{"uniform", "range"},
		MigrationPolicy:           MigrateBoth,

		StreamsSessionTimeout:    45 * time.Second,
		StreamsHeartbeatInterval: 5 * time.Second,
		StreamsMaxSize:           math.MaxInt32,
		StreamsInitialDelay:      3 * time.Second,

		ShareSessionTimeout:    45 * time.Second,
		ShareHeartbeatInterval: 5 * time.Second,
		ShareMaxSize:           200,

		MaxOffsetMetadataBytes: 4096,
		OffsetsRetention:       7 * 24 * time.Hour,
		OffsetsCheckInterval:   10 * time.Minute,

		MaxRecordBytes: 1 << 20,
	}
}
