package testbed

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// View is the state of the cluster as one broker reports it. Brokers may report different states.
type View struct {
	Controller int32
	Brokers    []int32          // brokers that are not fenced
	Addresses  map[int32]string // their addresses for clients
	Partitions []PartitionView
}

// PartitionView is a partition of the requested topic.
type PartitionView struct {
	Leader   int32 // broker id, or -1 if there is no leader
	Epoch    int32
	Replicas []int32
	ISR      []int32
}

// Whole reports whether the partition has a leader and all replicas are in sync.
func (p PartitionView) Whole() bool {
	return p.Leader >= 0 && len(p.ISR) == len(p.Replicas) && len(p.Replicas) > 0
}

// Whole reports whether the cluster has the given number of brokers, and all partitions are whole.
func (v *View) Whole(brokers int) bool {
	return len(v.Brokers) == brokers && len(v.Partitions) > 0 &&
		!slices.ContainsFunc(v.Partitions, func(p PartitionView) bool { return !p.Whole() })
}

// Led returns the partitions that a broker leads.
func (v *View) Led(broker int32) []int32 {
	var led []int32
	for i, p := range v.Partitions {
		if p.Leader == broker {
			led = append(led, int32(i))
		}
	}
	return led
}

// View asks this broker, and no other one, about the cluster and one topic. Any goroutine may call it, also while the broker stops or
// starts.
func (m *Member) View(ctx context.Context, topic string) (*View, error) {
	client, err := m.ask()
	if err != nil {
		return nil, err
	}
	request := kmsg.NewPtrMetadataRequest()
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = kmsg.StringPtr(topic)
	request.Topics = append(request.Topics, asked)
	answer, err := client.SeedBrokers()[0].Request(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("ask the broker at %s: %w", m.Kafka(), err)
	}
	view := newView(answer.(*kmsg.MetadataResponse))
	if m.foreign {
		view.Controller = -1 // brokers of Apache Kafka name a random broker as the controller
	}
	return view, nil
}

// Voters returns how many voters the metadata log has, according to this broker.
func (m *Member) Voters(ctx context.Context) (int, error) {
	quorum, err := m.describeQuorum(ctx)
	return len(quorum.CurrentVoters), err
}

// Controller returns the leader of the metadata log, according to this broker. Unlike View.Controller, it also works with Apache Kafka.
func (m *Member) Controller(ctx context.Context) (int32, error) {
	quorum, err := m.describeQuorum(ctx)
	return quorum.LeaderID, err
}

func (m *Member) describeQuorum(ctx context.Context) (described kmsg.DescribeQuorumResponseTopicPartition, _ error) {
	client, err := m.ask()
	if err != nil {
		return described, err
	}
	partition := kmsg.NewDescribeQuorumRequestTopicPartition()
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic, topic.Partitions = "__cluster_metadata", append(topic.Partitions, partition)
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = append(request.Topics, topic)
	response, err := client.SeedBrokers()[0].Request(ctx, request)
	if err != nil {
		return described, fmt.Errorf("ask the broker at %s: %w", m.Kafka(), err)
	}
	answer := response.(*kmsg.DescribeQuorumResponse)
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return described, err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return described, fmt.Errorf("the broker at %s did not describe the metadata log", m.Kafka())
	}
	described = answer.Topics[0].Partitions[0]
	return described, kerr.ErrorForCode(described.ErrorCode)
}

// AwaitVoters waits until the metadata log has all its voters. Before that, the cluster may not survive the loss of one broker.
func (c *Cluster) AwaitVoters(ctx context.Context) error {
	want := VotersOf(len(c.Members))
	for {
		voters, err := c.Members[0].Voters(ctx)
		if err == nil && voters >= want {
			return nil
		}
		if sleepErr := Sleep(ctx, 20*time.Millisecond); sleepErr != nil {
			return fmt.Errorf("the metadata log has %d voters, want %d: %w", voters, want, errors.Join(sleepErr, err))
		}
	}
}

// VotersOf returns the number of voters in a cluster with the given number of brokers.
func VotersOf(brokers int) int {
	switch {
	case brokers >= 7:
		return 5
	case brokers >= 3:
		return 3
	}
	return 1
}

func (m *Member) ask() (*kgo.Client, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watcher != nil {
		return m.watcher, nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(m.listen), kgo.DialTimeout(time.Second))
	m.watcher = client
	return client, err
}

// listenAt sets the address for clients. It also closes the client that View and Voters use, which knows only the previous address.
func (m *Member) listenAt(address string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.listen = address
	if m.watcher != nil {
		m.watcher.Close()
		m.watcher = nil
	}
}

func newView(answer *kmsg.MetadataResponse) *View {
	v := &View{Controller: answer.ControllerID, Addresses: make(map[int32]string)}
	for _, b := range answer.Brokers {
		v.Brokers = append(v.Brokers, b.NodeID)
		v.Addresses[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	slices.Sort(v.Brokers)
	if len(answer.Topics) != 1 {
		return v
	}
	partitions := answer.Topics[0].Partitions
	v.Partitions = make([]PartitionView, len(partitions))
	for _, p := range partitions {
		if p.Partition < 0 || int(p.Partition) >= len(partitions) {
			continue
		}
		v.Partitions[p.Partition] = PartitionView{Leader: p.Leader, Epoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR}
	}
	return v
}
