package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/chaos/inject"
	"github.com/troupe-mq/troupe/bench/testbed"
)

// Running describes a cluster of Troupe that already runs, and whose operator allows faults: its brokers were started with --chaos-token-file.
type Running struct {
	Admin []string // addresses of the admin servers of all brokers
	Token string   // content of the file
}

// find asks each broker for its identity.
func (r *Running) find(ctx context.Context) (*testbed.Cluster, error) {
	// So far, only the admin addresses of the brokers are known.
	var unknown []testbed.Running
	for _, address := range r.Admin {
		unknown = append(unknown, testbed.Running{ID: -1, Admin: address})
	}
	n := &nemesis{cluster: testbed.NewRunning(unknown), token: r.Token}
	var found []testbed.Running
	for i, address := range r.Admin {
		var self inject.Counts
		if err := n.ask(ctx, i, "/chaos/faults", inject.Order{}, &self); err != nil {
			return nil, fmt.Errorf("the broker with the admin address %s allows no faults: %w", address, err)
		}
		if self.Broker < 0 {
			return nil, fmt.Errorf("the broker with the admin address %s does not serve clients yet", address)
		}
		found = append(found, testbed.Running{ID: self.Broker, Kafka: self.Kafka, Cluster: self.Cluster, Admin: address})
	}
	slices.SortFunc(found, func(a, b testbed.Running) int { return cmp.Compare(a.ID, b.ID) })
	return testbed.NewRunning(found), nil
}

// untouchable is the Target for a cluster that this program has not started. It refuses every Action, because an
// Action would end, stop or start the process of a broker. Faults that a broker injects itself are still possible, such as a
// slow disk.
type untouchable struct{}

// Act implements Target.
func (untouchable) Act(_ context.Context, _ int, action Action) error {
	return fmt.Errorf("%s: %w", action, errUnsupported)
}

// Down implements Target.
func (untouchable) Down(context.Context, int) bool { return false }

// refuseTopics returns an error if a running cluster has topics with the names that a run uses. Old records would disturb the check, and a run must
// not write to a topic of somebody else.
func refuseTopics(ctx context.Context, addresses []string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(addresses...))
	if err != nil {
		return err
	}
	defer c.Close()
	topics, err := kadm.NewClient(c).ListTopics(ctx)
	if err != nil {
		return err
	}
	for _, name := range topics.Names() {
		if name == topic || strings.HasPrefix(name, topic+"-") {
			return fmt.Errorf("the cluster has the topic %s, perhaps from an earlier run: delete it first", name)
		}
	}
	return nil
}
