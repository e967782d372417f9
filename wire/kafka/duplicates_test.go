package kafka

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

func TestLastValueOfConfigCountsInNewTopic(t *testing.T) {
	topic, err := newTopic(&kmsg.CreateTopicsRequestTopic{Topic: "t", Configs: []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "retention.ms", Value: new("1")}, {Name: "segment.ms", Value: new("2")}, {Name: "retention.ms", Value: new("3")},
	}})
	want := []wire.ConfigValue{{Name: "segment.ms", Value: new("2")}, {Name: "retention.ms", Value: new("3")}}
	if err != nil || !reflect.DeepEqual(topic.Configs, want) {
		t.Errorf("configs = %v, error %v; want segment.ms=2 and retention.ms=3", topic.Configs, err)
	}
}

func TestLastReassignmentOfPartitionCounts(t *testing.T) {
	backend, _ := fakeBroker()
	q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	q.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "orders", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
		{Partition: 1, Replicas: []int32{2}}, {Partition: 0}, {Partition: 1, Replicas: []int32{3}},
	}}}
	p := start(t, backend).dial(t).ask(q).(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions
	want := []wire.Reassignment{{Topic: "orders", Partition: 1, Replicas: []wire.BrokerID{3}}, {Topic: "orders"}}
	if got := backend.lastMove().Partitions; !reflect.DeepEqual(got, want) {
		t.Errorf("request for the Backend = %+v, want %+v", got, want)
	}
	if len(p) != 3 || p[0].ErrorCode != 0 || p[1].ErrorCode == 0 || p[2].ErrorCode != 0 {
		t.Errorf("partitions = %+v, want three, and an error only for the second one, which has no reassignment", p)
	}
}

func TestPartitionThatIsNamedTwiceHasOneElection(t *testing.T) {
	backend, _ := fakeBroker()
	q := kmsg.NewPtrElectLeadersRequest()
	q.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{1, 0, 1}}}
	start(t, backend).dial(t).ask(q)
	if got := backend.lastElection().Partitions; len(got) != 2 {
		t.Errorf("partitions for the Backend = %+v, want 1 and 0", got)
	}
}

func TestGroupThatIsNamedTwiceIsDeletedOnce(t *testing.T) {
	_, client, _ := coordinated(t, nil)
	q := kmsg.NewPtrDeleteGroupsRequest()
	q.Groups = []string{"a", "b", "a"}
	if got := askAt[*kmsg.DeleteGroupsResponse](client, q, 2).Groups; len(got) != 2 {
		t.Errorf("results = %+v, want those of a and b", got)
	}
}
