package controller

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// chores is the state of the changes that the controller makes without a request:
//
//   - It completes reassignments.
//   - It elects leaders for partitions without one, from the replicas that have reported the ends of their logs.
//   - It moves leaderships back to the preferred replicas.
//   - It adds replicas to internal topics that were created when the cluster had fewer brokers.
type chores struct {
	usableSince map[wire.BrokerID]time.Time // since when each broker can lead partitions and get new replicas (Registration.Usable)
	due         time.Time                   // when this controller next looks for changes to make
	since       time.Time                   // when this controller first looked for changes to make
}

const (
	choresInterval = 5 * time.Second
	// stableAfter is how long a broker must have been usable before it gets leaderships back. Without this wait,
	// leaderships would move to and from a broker that keeps failing.
	stableAfter = 10 * time.Second
	// reportPatience is how long a new controller waits until unavailable brokers report their log ends for the partitions
	// without a leader. After that time, the controller elects a leader from the replicas whose log ends it knows.
	reportPatience = 30 * time.Second
)

// doChores makes the changes that are due. The controller calls doChores each time it checks the brokers' sessions.
func (c *controller) doChores(ctx actor.Context, now time.Time) {
	c.updateUsable(now)
	if now.Before(c.chores.due) {
		return
	}
	c.chores.due = now.Add(choresInterval)
	if c.chores.since.IsZero() {
		c.chores.since = now
	}
	for range c.image.Reassigning() {
		c.onPropose(ctx, &propose{command: metadata.CompleteReassignments{}})
		break
	}
	for range c.image.Leaderless() {
		c.onPropose(ctx, &propose{command: metadata.ElectReported{Patient: now.Sub(c.chores.since) < reportPatience}})
		break
	}
	var stable []wire.BrokerID
	for id, since := range c.chores.usableSince {
		if now.Sub(since) >= stableAfter {
			stable = append(stable, id)
		}
	}
	if len(stable) < 2 {
		return
	}
	slices.Sort(stable)
	c.onPropose(ctx, &propose{command: metadata.BalanceLeaders{To: stable}})
	if len(stable) == len(c.chores.usableSince) { // wait until new brokers are stable, so that they get some of the new replicas
		c.onPropose(ctx, &propose{command: metadata.GrowInternalTopics{}})
	}
}

// updateUsable adds the brokers that have become usable to usableSince, and removes those that are no longer usable.
func (c *controller) updateUsable(now time.Time) {
	usable := make(map[wire.BrokerID]time.Time, len(c.chores.usableSince))
	for _, b := range c.image.Brokers() {
		registration, _ := c.image.Registration(b.ID)
		if !registration.Usable() {
			continue
		}
		since, before := c.chores.usableSince[b.ID]
		if !before {
			since = now
		}
		usable[b.ID] = since
	}
	c.chores.usableSince = usable
}
