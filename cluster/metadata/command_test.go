package metadata

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// Kafka: before KIP-966, each broker uses min.insync.replicas from its own configuration file. In Troupe, all brokers use the
// value in the metadata log.
func TestClusterTakesMinISRFromItsFirstBroker(t *testing.T) {
	c := &cluster{t: t, img: NewImage(), env: Env{Static: map[string]string{"min.insync.replicas": "2"}}}
	c.env.NewTopicID = c.newTopicID
	c.do(FoundCluster{ClusterID: "x"})
	c.do(registration(1, 1))
	c.env.Static = nil
	id := c.mustCreate("t", 1, 1)
	if config, _ := c.img.Local(1, map[string]string{"min.insync.replicas": "5"}).TopicConfig(id); config.MinISR != 2 {
		t.Errorf("min.insync.replicas = %d on a broker that has 5 in its own file, want 2 as on the first broker", config.MinISR)
	}
}

func TestClusterIsFoundedOnce(t *testing.T) {
	c := newCluster(t, 0)
	before := c.img
	if err := c.do(FoundCluster{ClusterID: before.ClusterID()}); err != nil {
		t.Errorf("second FoundCluster with the same id = %v, want no error", err)
	}
	if err, _ := c.do(FoundCluster{ClusterID: "another"}).(error); wire.Code(err) != wire.InconsistentClusterID {
		t.Errorf("second FoundCluster with another id = %v, want INCONSISTENT_CLUSTER_ID", err)
	}
	if c.img != before {
		t.Error("a second FoundCluster changed the image, want the same image")
	}
}

func TestProducerIDsAreAllocatedOnce(t *testing.T) {
	c := newCluster(t, 2)
	for i := range wire.ProducerID(3) {
		got := c.do(AllocateProducerIDs{Broker: 2}).(AllocatedProducerIDs)
		if got.Err != nil || got.First != i*1000 || got.Count != 1000 {
			t.Errorf("block %d of producer ids = %+v, want 1000 ids from %d", i, got, i*1000)
		}
	}
	if got := c.do(AllocateProducerIDs{Broker: 9}).(AllocatedProducerIDs); wire.Code(got.Err) != wire.BrokerIDNotRegistered {
		t.Errorf("producer ids for an unknown broker = %+v, want BROKER_ID_NOT_REGISTERED", got)
	}
}

func TestReplacementOfClusterSettingsKeepsThoseFromTheFile(t *testing.T) {
	c := &cluster{t: t, img: NewImage(), env: Env{Static: map[string]string{"min.insync.replicas": "3"}}}
	c.do(FoundCluster{ClusterID: "c"})
	want := c.img.clusterConfigs
	c.mustSet(allBrokers, "unclean.leader.election.enable", "true")
	if err := c.alter(allBrokers, true); err != nil || !slices.Equal(c.img.clusterConfigs, want) {
		t.Errorf("settings after a replacement by none = %v, %v; want %v", c.img.clusterConfigs, err, want)
	}
}
