package metadata

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// Two rates limit the records that leaders send to followers outside the ISR: one for all that a broker sends, and one for all
// that a broker receives. Leaders send without a request from the follower, so the leaders enforce both rates. Each broker that
// leads a throttled replica of a follower gets an equal share of the follower's rate. All leaders compute the same shares from the
// metadata image, so they exchange no messages.
//
// The rates limit only the copy. Records that producers append meanwhile do not count: see Pace in package replica.
//
// Kafka: the follower enforces its own rate, and the traffic of in-sync replicas in the lists uses up a part of each rate.

// Unthrottled is the rate that stands for no limit.
const Unthrottled = math.MaxInt64

// Throttled reports which rates limit the records that this broker, as the leader of a partition, sends to a follower.
func (l *Local) Throttled(tp wire.TopicPartition, follower wire.BrokerID) (byLeaderRate, byFollowerRate bool) {
	t := l.topicByID(tp.Topic)
	if t == nil {
		return false, false
	}
	p, ok := t.partition(tp.Partition)
	if !ok || p.member(follower)&^p.isr == 0 {
		return false, false
	}
	adding := p.adding&p.member(follower) != 0
	byLeaderRate = l.LeaderRate() != Unthrottled && (adding || t.lists(settings.KeyLeaderReplicas, p.number, l.Self))
	byFollowerRate = l.followerRate(follower) != Unthrottled && t.lists(settings.KeyFollowerReplicas, p.number, follower)
	return byLeaderRate, byFollowerRate
}

// LeaderRate returns the largest number of bytes per second that this broker sends, in total, to throttled replicas. It is at least 1.
func (l *Local) LeaderRate() int64 { return max(1, l.Number(settings.KeyLeaderRate)) }

// FollowerShare returns the largest number of bytes per second that this broker sends to the throttled replicas of one follower.
// It is at least 1. FollowerShare reads the state of all partitions on the follower.
func (l *Local) FollowerShare(follower wire.BrokerID) int64 {
	rate := l.followerRate(follower)
	if rate == Unthrottled {
		return rate
	}
	leaders := []wire.BrokerID{l.Self}
	for t, p := range l.hosted(follower) {
		if p.leader == noLeader || p.isr&p.member(follower) != 0 {
			continue
		}
		if leader := p.replicas[p.leader]; !slices.Contains(leaders, leader) && t.lists(settings.KeyFollowerReplicas, p.number, follower) {
			leaders = append(leaders, leader)
		}
	}
	return max(1, rate/int64(len(leaders)))
}

// followerRate returns the follower.replication.throttled.rate of another broker. The configuration file of that broker is not known
// here, so the static configuration of this broker stands for it.
func (l *Local) followerRate(follower wire.BrokerID) int64 {
	k, _ := settings.LookupBrokerKey(settings.KeyFollowerRate)
	src := sources{broker: l.ownBrokerConfigs(follower), cluster: l.clusterConfigs, static: l.static}
	v, _ := src.inForce(k, nil)
	if k.Validate(v.value) != nil { // see LenientKeys
		return Unthrottled
	}
	return v.number()
}

// lists reports whether the topic's list of throttled replicas under that key includes a replica.
func (t *topic) lists(key string, partition int32, broker wire.BrokerID) bool {
	list, _ := setting(t.configs, key)
	if list == "" || list == "*" {
		return list == "*"
	}
	is := func(text string, want int32) bool {
		n, err := strconv.ParseInt(text, 10, 32)
		return err == nil && n == int64(want)
	}
	for item := range strings.SplitSeq(list, ",") {
		if p, b, _ := strings.Cut(item, ":"); is(p, partition) && is(b, int32(broker)) {
			return true
		}
	}
	return false
}
