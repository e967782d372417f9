package chaos

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// followers is a workload: during the run, a reader consumes the topic that the load (load.go) writes. The reader has the same
// rack as one of the brokers, so the leaders let it read from followers in this rack. The reader must get the same records at the same
// offsets as readers that read from leaders.
type followers struct {
	*scene
	client  *kgo.Client
	reading context.Context
	cease   context.CancelFunc
	reader  sync.WaitGroup
	nearby  atomic.Int64 // batches that did not come from the leader
}

const workloadFollowers = "followers"

// errNoRacks is returned for an existing cluster whose brokers have no racks.
var errNoRacks = errors.New("the brokers have no racks (broker.rack)")

func startFollowers(ctx context.Context, s *scene) (activity, error) {
	rack, err := aRack(ctx, s)
	if err != nil {
		return nil, err
	}
	f := &followers{scene: s}
	if f.client, err = kgo.NewClient(append(readerOptions(s.main), kgo.Rack(rack), kgo.WithHooks(f))...); err != nil {
		return nil, err
	}
	f.reading, f.cease = context.WithCancel(ctx)
	t := newTail("franz-go in rack "+rack, s.main, &kafkaReader{f.client}, s.begun, false)
	f.reader.Go(func() { t.follow(f.reading) })
	return f, nil
}

// aRack returns the rack of a broker.
func aRack(ctx context.Context, s *scene) (string, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.addresses...))
	if err != nil {
		return "", err
	}
	defer client.Close()
	brokers, err := kadm.NewClient(client).ListBrokers(ctx)
	if err != nil {
		return "", err
	}
	for _, b := range brokers {
		if b.Rack != nil && *b.Rack != "" {
			return *b.Rack, nil
		}
	}
	return "", errNoRacks
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (f *followers) OnFetchBatchRead(from kgo.BrokerMetadata, topic string, partition int32, _ kgo.FetchBatchMetrics) {
	if leader, _, err := f.client.PartitionLeader(topic, partition); err == nil && leader != from.NodeID {
		f.nearby.Add(1)
	}
}

func (f *followers) topic() string { return f.main.Topic }

func (f *followers) killed() {}

func (f *followers) finish(context.Context) error {
	f.close()
	f.rec.Work(f.now(), workloadFollowers, f.nearby.Load(), "batches that a reader got from followers")
	return nil
}

func (f *followers) close() {
	f.cease()
	f.reader.Wait()
}
