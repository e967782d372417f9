package actors

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

func TestReportEndsIfBrokerNoLongerHasReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startOn(t, beforeMove(t).disk(t), 2, "/a", "/b")
		defer c.end()
		for what, command := range map[string]metadata.Command{
			"a deleted topic": metadata.MoveReplica{Topic: wire.TopicID{1}, Broker: 1, Incarnation: 2, Directory: c.idOfDir(2)},
			"a partition that is not here": metadata.FailReplicas{
				Broker: 1, Incarnation: 2, Replicas: []wire.TopicPartition{{Topic: c.orders().Topic, Partition: 1}},
			},
		} {
			var done atomic.Bool
			c.client.Report(command, func() { done.Store(true) })
			if letRun(); !done.Load() {
				t.Errorf("the report of %s is still repeated, want it to end with the refusal", what)
			}
		}
	})
}
