package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// The new leader gives the offsets of the lost records to new records, and does so before the group fetches again.
func TestShareGroupGetsNewRecordsAfterUncleanElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		cl.awaitReady()
		const first, second = 4, 5
		one, yes := "1", "true"
		created := cl.any().CreateTopics(t.Context(), []wire.NewTopic{{
			Name: "jobs", Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{first, second}},
			Configs: []wire.ConfigValue{{Name: "min.insync.replicas", Value: &one}, {Name: "unclean.leader.election.enable", Value: &yes}},
		}}, false)[0]
		if created.Err != nil {
			t.Fatal(created.Err)
		}
		produce := func(leader wire.BrokerID, records int) {
			var r replies
			cl.members[leader].produce(&r, 0, created.ID, wire.AcksAll, recordsOf(records, wire.NoProducer, 0))
			cl.await("the records are answered", func() bool { return len(r.of(0)) == 1 })
			if err := r.one(t, 0).Err; err != nil {
				t.Fatal(err)
			}
		}
		cl.inSync(created.ID, 1, 2)
		cl.any().fromStart("workers")
		a := joinShare(t, "workers", "a", cl.memberOrAny)
		produce(first, 3)
		cl.kill(second)
		cl.inSync(created.ID, 1, 1)
		produce(first, 4)
		wantTaken(t, "records from the first leader", a.take(10), 1, 0, 6)
		a.mustAcknowledge(wire.AcknowledgeAccept, 0, 6)
		cl.kill(first)
		cl.start(second)
		time.Sleep(time.Minute) // virtual time, for the election
		produce(second, 6)
		wantTaken(t, "records after the unclean election", a.take(10), 1, 3, 8)
	})
}

// A broker starts its replicas before it publishes the image that assigns them. So a coordinator can load its states
// while the published image lacks a topic.
func TestShareCoordinatorKeepsStatesOfTopicsThatAreNewerThanItsImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 1)
		defer cl.end()
		c := cl.any()
		key := wire.ShareKey{Group: "workers"}
		if _, err := c.shares.FindCoordinator(t.Context(), key); err != nil && !wire.Code(err).Retriable() {
			t.Fatal(err)
		}
		cl.awaitTopic(wire.ShareStateTopic)
		old := c.sys.Image.Load()
		key.Topic = c.topic("jobs", 1)
		c.resetShare("workers", 7)
		for _, step := range []struct {
			missing time.Duration
			want    wire.Offset
		}{{time.Second, 7}, {time.Minute, wire.NoOffset}} { // a topic that stays missing was deleted
			present := c.sys.Image.Swap(old)
			if cl.killShareCoordinators() == 0 {
				t.Fatal("no share coordinator runs")
			}
			time.Sleep(step.missing) // virtual time, in which the coordinators load their states
			c.sys.Image.Store(present)
			time.Sleep(time.Minute) // virtual time
			state := c.shares.AskAnywhere(t.Context(), &wire.SummarizeShareState{ShareKey: key})
			if state.Err != nil || state.StartOffset != step.want {
				t.Errorf("state after the topic was missing for %v = %+v, want start offset %d", step.missing, state, step.want)
			}
		}
	})
}
