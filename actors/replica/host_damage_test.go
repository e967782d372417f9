package replica

import (
	"context"
	"log/slog"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// commandLog is a controller that only records the commands that are passed to Report and RequestError.
type commandLog struct{ reported, requested []metadata.Command }

func (c *commandLog) Request(metadata.Command, func(any, error)) {}
func (c *commandLog) RequestError(command metadata.Command, _ func(error)) {
	c.requested = append(c.requested, command)
}

func (c *commandLog) Report(command metadata.Command, _ func()) {
	c.reported = append(c.reported, command)
}

func TestAnotherReplicaReplacesDamagedLeaderIfControllerHasOlderVersion(t *testing.T) {
	synctest.Test(t, reportDamageToOldController)
}

func reportDamageToOldController(t *testing.T) {
	topic := wire.TopicID{1}
	image := metadata.NewImage()
	for _, command := range []metadata.Command{
		metadata.FoundCluster{ClusterID: "cluster"},
		metadata.RegisterBroker{ID: 1, Incarnation: 1, Host: "a", Port: 1, Directories: []metadata.DirectoryID{"one"}, MetadataVersion: metadata.LatestMetadataVersion},
		metadata.RegisterBroker{ID: 2, Incarnation: 1, Host: "b", Port: 1, Directories: []metadata.DirectoryID{"two"}, MetadataVersion: metadata.LatestMetadataVersion},
		metadata.CreateTopics{Topics: []wire.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 2}}},
	} {
		d := command.Decide(image, metadata.Env{Now: time.Now(), Self: 1, NewTopicID: func() wire.TopicID { return topic }})
		next, _, err := image.Apply(image.Index()+1, d.Records)
		if err != nil || len(d.Records) == 0 {
			t.Fatalf("reply to %T = %v with %d records, error %v; want records without an error", command, d.Reply, len(d.Records), err)
		}
		image = next
	}
	state, _ := image.Partition(topic, 0)
	for _, self := range state.Replicas {
		sys := system.New(system.Config{Self: self, Incarnation: 1, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		t.Cleanup(func() { _ = sys.Shutdown(context.Background()) })
		sys.Image.Store(image.Local(self, nil))
		controller, ticks := &commandLog{}, make(chan *conditionTick, 1)
		h := NewHost(HostConfig{Sys: sys, Controller: controller})
		var err error
		h.self, err = sys.SpawnVital("host", func() actor.Actor {
			return actor.ReceiveFunc(func(ctx actor.Context) {
				if tick, ok := ctx.Message().(*conditionTick); ok {
					ticks <- tick
				}
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		damaged := replicaCondition{wire.TopicPartition{Topic: topic}, metadata.ReplicaDamaged}
		h.onReplicaCondition(&damaged)
		h.onConditionReported(&conditionReported{damaged, wire.Errorf(wire.InvalidRequest, "the command cannot be read: command of kind 24")})
		var want []metadata.Command
		if self == state.Leader {
			want = append(want, metadata.LoseTails{Broker: self, Incarnation: 1, Replicas: []wire.TopicPartition{damaged.tp}})
		}
		if !reflect.DeepEqual(controller.reported, want) {
			t.Fatalf("commands of broker %d after the refusal = %+v, want %+v", self, controller.reported, want)
		}
		h.onConditionTick(<-ticks)
		if got := controller.requested; len(got) != 2 || !reflect.DeepEqual(got[0], got[1]) {
			t.Errorf("requests of broker %d after the pause = %+v, want the same report twice", self, got)
		}
	}
}
