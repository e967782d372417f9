package actors

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// startInRacks starts one broker for each letter, in the rack with that name.
func startInRacks(t *testing.T, racks string) *cluster {
	t.Helper()
	return startTuned(t, len(racks), func(cfg *Config) { cfg.Registration.Rack = racks[cfg.ID-1 : cfg.ID] })
}

// expectRackWarnings checks that the cluster is healthy, and has one warning with each of the given beginnings.
func (cl *cluster) expectRackWarnings(want ...string) {
	cl.t.Helper()
	h := cl.any().ClusterHealth(cl.t.Context())
	if !h.Healthy || h.MayLose != 1 || h.MayLoseRack != (len(want) == 0) || !slices.EqualFunc(h.Warnings, want, strings.HasPrefix) {
		cl.t.Errorf("health = %+v, want a healthy cluster with the warnings %q", h, want)
	}
}

func TestClusterSurvivesLossOfOneRackAfterAnother(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startInRacks(t, "aabbcc")
		defer cl.end()
		cl.awaitReady()
		cl.expectRackWarnings("the loss of rack a would stop the metadata log, because only 1 of 3 voters")
		for i, rack := range [][]wire.BrokerID{{1, 2}, {3, 4}, {5, 6}} {
			time.Sleep(20 * time.Second)
			cl.expectRackWarnings()
			cl.kill(rack[0])
			cl.kill(rack[1])
			time.Sleep(45 * time.Second)
			if h := cl.any().ClusterHealth(t.Context()); h.MayLoseRack || len(cl.voters()) != 3 {
				t.Fatalf("voters = %v and health = %+v after loss %d, want a controller, and no further rack to lose", cl.voters(), h, i+1)
			}
			cl.startAll(rack...)
		}
	})
}

func TestHealthWarnsOfPartitionsThatDependOnOneRack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startInRacks(t, "abca")
		defer cl.end()
		cl.awaitReady()
		for _, c := range []struct {
			topic    string
			replicas []wire.BrokerID
			want     []string
		}{
			{"spread", []wire.BrokerID{1, 2, 3}, nil},
			{"crowded", []wire.BrokerID{1, 2, 4}, []string{"the loss of rack a would interrupt 2 partitions, such as crowded/0"}},
		} {
			topic := wire.NewTopic{Name: c.topic, Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{c.replicas, c.replicas}}
			if err := cl.any().createTopic(t.Context(), topic); err != nil {
				t.Fatal(err)
			}
			cl.expectRackWarnings(c.want...)
		}
	})
}

func TestHealthOfTwoRacksAsksForThird(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startInRacks(t, "abb")
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.expectRackWarnings("the loss of rack b would stop the metadata log, because only 1 of 3 voters would be left: run brokers in a third rack")
	})
}

// slowCommand is a command whose decision takes a second.
type slowCommand struct {
	metadata.Command
	decisions *atomic.Int32
}

func (c slowCommand) Decide(img *metadata.Image, env metadata.Env) metadata.Decision {
	c.decisions.Add(1)
	time.Sleep(time.Second)
	return c.Command.Decide(img, env)
}

// The changes of the voters take the index for which the slow command was decided. That index would become the
// broker epoch in the uncommitted image.
func TestSettingAddsVotersWhileCommandIsDecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		cl.awaitLearners()
		time.Sleep(15 * time.Second)
		cl.setForAllBrokers("metadata.voters", "5")
		register := metadata.RegisterBroker{
			ID: 6, Incarnation: 1, Host: "localhost", Port: 1, Directories: []metadata.DirectoryID{"d"}, MetadataVersion: metadata.LatestMetadataVersion,
		}
		var decisions atomic.Int32
		reply, err := cl.members[1].client.Ask(t.Context(), slowCommand{register, &decisions})
		if n := decisions.Load(); n < 2 {
			t.Errorf("decisions of the command = %d, want another one after the voters have changed", n)
		}
		if _, registered := cl.members[1].sys.Image.Load().Registration(6); err != nil || !registered {
			t.Errorf("slow registration = %+v, %v, want it in the image", reply, err)
		}
		cl.awaitVoters(1, 2, 3, 4, 5)
		if n := cl.members[1].sys.Failures(); n > 0 {
			t.Errorf("failed actors = %d, want none", n)
		}
	})
}
