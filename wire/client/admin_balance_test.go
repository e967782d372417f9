package client_test

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// refusingBroker refuses all requests about the planner that have arguments. An old one refuses the others too, as a
// broker that does not know their kinds.
type refusingBroker struct {
	*nativetest.Broker
	old bool
}

func (b refusingBroker) Balance(ctx context.Context, q wire.BalanceRequest) (wire.Balance, error) {
	if b.old || len(q.Without) > 0 {
		return wire.Balance{}, wire.Errorf(wire.InvalidRequest, "refused")
	}
	return b.Broker.Balance(ctx, q)
}

func (refusingBroker) ReleaseTopics(context.Context, wire.ReleaseTopics) (wire.ReleasedTopics, error) {
	return wire.ReleasedTopics{}, wire.Errorf(wire.InvalidRequest, "refused")
}

func TestBrokerWithoutPlannerIsToldFromWrongArgument(t *testing.T) {
	for old, want := range map[bool]error{true: client.ErrUnsupportedVersion, false: wire.InvalidRequest} {
		inNetwork(t, func(t *testing.T, n *network, b *nativetest.Broker) {
			n.replace("b1:9092", refusingBroker{b, old})
			c := n.client()
			defer func() { _ = c.Close() }()
			if _, err := c.Balance(t.Context()); errors.Is(err, client.ErrUnsupportedVersion) != old {
				t.Errorf("old broker %t: Balance = %v, want ErrUnsupportedVersion only from an old broker", old, err)
			}
			if _, err := c.PreviewRemoval(t.Context(), 1); !errors.Is(err, want) {
				t.Errorf("old broker %t: PreviewRemoval = %v, want %v", old, err, want)
			}
			if _, err := c.ReleaseAllTopics(t.Context()); !errors.Is(err, want) {
				t.Errorf("old broker %t: ReleaseAllTopics = %v, want %v", old, err, want)
			}
		})
	}
}

func TestReleaseOfMissingTopicIsNotRetried(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *network, _ *nativetest.Broker) {
		c := n.client()
		defer func() { _ = c.Close() }()
		if _, err := c.ReleaseTopics(t.Context(), "missing"); !errors.Is(err, wire.ResourceNotFound) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("release of a missing topic = %v, want RESOURCE_NOT_FOUND without a time-out", err)
		}
	})
}

// sizedBroker has one replica of t/0 with a given size.
type sizedBroker struct {
	*nativetest.Broker
	bytes int64
}

func (b sizedBroker) LogDirs() []wire.LogDir {
	return []wire.LogDir{{Partitions: []wire.LogDirPartition{{Topic: "t", Bytes: b.bytes}}}}
}

func TestPartitionSizesHasLargestReplicaOfBrokersThatAnswer(t *testing.T) {
	threeBrokers(t, func(t *testing.T, n *network, b1, b2, b3 *nativetest.Broker) {
		n.replace("b1:9092", sizedBroker{b1, 700})
		n.replace("b2:9092", sizedBroker{b2, 500})
		n.kill("b3")
		c := n.client()
		defer func() { _ = c.Close() }()
		want := map[client.PartitionName]int64{{Topic: "t"}: 700}
		if got, err := c.PartitionSizes(t.Context()); !maps.Equal(got, want) || err == nil || !strings.Contains(err.Error(), "broker 3") {
			t.Errorf("sizes with a dead broker = %v, %v; want %v and an error about broker 3", got, err, want)
		}
		b3.SetFenced(true)
		if got, err := c.PartitionSizes(t.Context()); !maps.Equal(got, want) || err != nil {
			t.Errorf("sizes with a fenced broker = %v, %v; want %v and no error", got, err, want)
		}
	})
}
