package group

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// groupDefaults returns the configuration of groups that have no settings of their own.
func groupDefaults(image *metadata.Local) *group.Config {
	c := group.Default()
	number, millis := image.Number, image.Millis
	c.MinSessionTimeout = millis("group.min.session.timeout.ms")
	c.MaxSessionTimeout = millis("group.max.session.timeout.ms")
	c.InitialRebalanceDelay = millis("group.initial.rebalance.delay.ms")
	c.MaxSize = int(number("group.max.size"))
	c.ConsumerSessionTimeout = millis("group.consumer.session.timeout.ms")
	c.ConsumerHeartbeatInterval = millis("group.consumer.heartbeat.interval.ms")
	c.ConsumerMaxSize = int(number("group.consumer.max.size"))
	c.StreamsSessionTimeout = millis("group.streams.session.timeout.ms")
	c.StreamsHeartbeatInterval = millis("group.streams.heartbeat.interval.ms")
	c.StreamsMaxSize = int(number("group.streams.max.size"))
	c.StreamsStandbys = int(number("group.streams.num.standby.replicas"))
	c.StreamsInitialDelay = millis("group.streams.initial.rebalance.delay.ms")
	c.ShareSessionTimeout = millis("group.share.session.timeout.ms")
	c.ShareHeartbeatInterval = millis("group.share.heartbeat.interval.ms")
	c.ShareMaxSize = int(number("group.share.max.size"))
	c.OffsetsRetention = time.Duration(number("offsets.retention.minutes")) * time.Minute
	c.OffsetsHeld = image.HoldsOffsets()
	c.OffsetsCheckInterval = millis("offsets.retention.check.interval.ms")
	c.MaxOffsetMetadataBytes = int(number("offset.metadata.max.bytes"))
	assignors, _ := image.Value("group.consumer.assignors")
	c.ConsumerAssignors = nil
	for name := range strings.SplitSeq(assignors, ",") {
		c.ConsumerAssignors = append(c.ConsumerAssignors, strings.TrimSpace(name))
	}
	policy, _ := image.Value("group.consumer.migration.policy")
	c.MigrationPolicy = group.MigrationPolicy(strings.ToLower(policy))
	c.SmallPatternsOnly = !image.SupportsLargePatterns()
	c.NewMemberID = newMemberID
	return &c
}

// configure informs the groups whose configuration differs between two images.
func (g *Groups) configure(before, after *metadata.Local) {
	was := *g.config.Load()
	is := *groupDefaults(after)
	g.config.Store(new(is))
	was.NewMemberID = nil // functions are never equal
	is.NewMemberID = nil
	if !reflect.DeepEqual(was, is) {
		g.shards.Send(&groupsConfigured{})
		return
	}
	var changed []wire.GroupID
	for _, name := range slices.Concat(before.ConfiguredGroups(), after.ConfiguredGroups()) {
		if id := wire.GroupID(name); !slices.Equal(before.GroupSettings(id), after.GroupSettings(id)) {
			changed = append(changed, id)
		}
	}
	if changed != nil {
		g.shards.Send(&groupsConfigured{only: changed})
	}
}

// configOf returns the configuration of one group. The settings of the group replace those of the broker.
func (g *Groups) configOf(id wire.GroupID) group.Config {
	c := *g.config.Load()
	for _, s := range g.sys.Image.Load().GroupSettings(id) {
		n, _ := strconv.ParseInt(s.Value, 10, 64) // validated when it was set
		duration := time.Duration(n) * time.Millisecond
		switch s.Key {
		case settings.KeyGroupSessionTimeout:
			c.ConsumerSessionTimeout = duration
		case settings.KeyGroupHeartbeatInterval:
			c.ConsumerHeartbeatInterval = duration
		case settings.KeyStreamsSessionTimeout:
			c.StreamsSessionTimeout = duration
		case settings.KeyStreamsHeartbeatInterval:
			c.StreamsHeartbeatInterval = duration
		case settings.KeyStreamsStandbys:
			c.StreamsStandbys = int(n)
		case settings.KeyStreamsInitialDelay:
			c.StreamsInitialDelay = duration
		case settings.KeyShareSessionTimeout:
			c.ShareSessionTimeout = duration
		case settings.KeyShareHeartbeatInterval:
			c.ShareHeartbeatInterval = duration
		}
	}
	return c
}

// newMemberID returns a member id in the format of Kafka: a name, a hyphen and a random UUID.
func newMemberID(name string) wire.MemberID {
	bits := wire.NewUUID()
	return wire.MemberID(fmt.Sprintf("%s-%x-%x-%x-%x-%x", name, bits[:4], bits[4:6], bits[6:8], bits[8:10], bits[10:]))
}
