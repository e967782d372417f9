package chaos

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/network"
	"github.com/troupe-mq/troupe/wire/slow"
)

// cuttableStage is a cluster of three brokers under load. Each broker runs in a network namespace of its own, so that the tests can drop packets
// between brokers. Clients can always reach all brokers.
type cuttableStage struct {
	*Stage
	t       *testing.T
	network *network.Network
}

func startCuttableStage(t *testing.T, clients Library) *cuttableStage {
	t.Helper()
	links, err := network.NewNetwork(3)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() {
		if err := links.Close(); err != nil {
			t.Error(err)
		}
	})
	binary, err := builtTroupe()
	if err != nil {
		t.Fatal(err)
	}
	stage, err := Open(t.Context(), StageConfig{
		Cluster: testbed.ClusterConfig{Binary: binary, Dir: t.TempDir(), Brokers: 3, Hosts: links.Hosts()},
		Load:    LoadConfig{Topic: topic, Partitions: 3, Libraries: []Library{clients}, Rate: 150, Size: 100, Tail: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stage.Close)
	// Each producer must have its producer id before a test cuts a link. A broker without links cannot get a producer id from the controller. So a
	// producer that asks this broker would wait, and the tests would measure this wait, too.
	if err := stage.Load.AwaitAcknowledged(t.Context(), nil, 0, patience); err != nil {
		t.Fatal(err)
	}
	return &cuttableStage{stage, t, links}
}

func (a *cuttableStage) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// host returns the number of a broker's host.
func (a *cuttableStage) host(broker int32) int {
	for i, m := range a.Cluster.Members {
		if m.ID() == broker {
			return i
		}
	}
	a.t.Fatalf("broker %d is not in this run", broker)
	return -1
}

// finish restores all links, reads all records, and reports each violation as a test error.
func (a *cuttableStage) finish() {
	a.t.Helper()
	a.must(a.network.Heal())
	a.must(a.Finish(a.t.Context(), a.t.Logf))
	for _, witness := range a.Found.Witnesses {
		a.t.Error(witness)
	}
}

// expectSoon checks how long a recovery took. A broker closes a link after three seconds without an answer, and the rest of the recovery takes less than
// a second. The limit allows for a busy machine.
func (a *cuttableStage) expectSoon(what string, took time.Duration) {
	a.t.Helper()
	a.t.Logf("%s: recovered after %s", what, took)
	if took > 7*time.Second {
		a.t.Errorf("%s: recovered after %s, want at most 7s", what, took)
	}
}

// Clients still reach every broker. So a leader without links must not acknowledge records that the other brokers lack.
func TestPartitionsRecoverWhileLinksAreCut(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a := startCuttableStage(t, Native{})
	cuts := []struct {
		name    string
		others  int     // number of brokers whose link to the leader of partition 0 is cut
		recover []int32 // partitions that must acknowledge records during the cut; nil: all
		cut     func(leader, other int) error
	}{
		{"messages from the leader are lost", 2, []int32{0}, a.network.Cut},
		{"messages to the leader are lost", 2, []int32{0}, func(leader, other int) error { return a.network.Cut(other, leader) }},
		{"messages from and to the leader are lost", 2, []int32{0}, a.cutBoth},
		{"messages between the leader and one follower are lost", 1, nil, a.cutBoth},
	}
	if !*thorough {
		one := rand.IntN(len(cuts))
		cuts = cuts[one : one+1]
	}
	for _, c := range cuts {
		leader := a.host(a.Observer.Leaders()[0])
		for n := range c.others {
			a.must(c.cut(leader, (leader+1+n)%3))
		}
		begun := a.Now()
		if err := a.Load.AwaitAcknowledged(t.Context(), c.recover, begun+time.Second, patience); err != nil {
			t.Fatalf("while %s: %v", c.name, err)
		}
		a.expectSoon(c.name, a.Now()-begun)
		a.must(a.network.Heal())
		a.must(a.Observer.AwaitWhole(t.Context(), patience))
	}
	a.finish()
}

// cutBoth drops all packets between two hosts.
func (a *cuttableStage) cutBoth(one, other int) error {
	return errors.Join(a.network.Cut(one, other), a.network.Cut(other, one))
}

// Kafka clients stay with a leader as long as it answers, so the old leader must refuse their requests.
func TestLeaderWithoutLinksRefusesKafkaClients(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	a := startCuttableStage(t, Kafka{})
	id := a.Observer.Leaders()[0]
	leader := a.host(id)
	client, err := kgo.NewClient(kgo.SeedBrokers(a.Cluster.Members[leader].Kafka()))
	a.must(err)
	defer client.Close()
	for other := range a.Cluster.Members {
		if other != leader {
			a.must(a.cutBoth(leader, other))
		}
	}
	begun := a.Now()
	for !errors.Is(a.latest(client, id), kerr.NotLeaderForPartition) {
		if a.Now()-begun > patience {
			t.Fatalf("broker %d still answers as the leader after %s", id, patience)
		}
	}
	a.expectSoon("the old leader refuses requests", a.Now()-begun)
	a.must(a.Load.AwaitAcknowledged(t.Context(), []int32{0}, begun+time.Second, patience))
	a.expectSoon("partition 0 acknowledges records", a.Now()-begun)
	a.finish()
}

// latest asks a broker for the latest offset of partition 0, and returns the error code of the answer.
func (a *cuttableStage) latest(client *kgo.Client, broker int32) error {
	a.t.Helper()
	q := kmsg.NewPtrListOffsetsRequest()
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}}}
	answer, err := q.RequestWith(a.t.Context(), client.Broker(int(broker)))
	a.must(err)
	return kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
}
