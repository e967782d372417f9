package chaos

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// Aim says which broker a fault hits, and when.
type Aim struct {
	Name string
	Help string // one line for users

	// take reserves the victim of a fault. It may wait for a certain moment first.
	take func(ctx context.Context, s *strike) (broker int, err error)
}

// AimRandom stands for a random victim at a random time.
const AimRandom = "random"

// Aims returns all aims, except AimRandom.
func Aims() []*Aim {
	return []*Aim{
		{"leader", "the broker that leads the most partitions", func(_ context.Context, s *strike) (int, error) { return s.take(s.busiest()) }},
		{"controller", "the broker with the controller", func(_ context.Context, s *strike) (int, error) {
			return s.take(s.number(s.observer.Controller()))
		}},
		{"small-isr", "the leader of a partition while only one follower is in sync", takeWithSmallISR},
		{"rebalance", "a random broker while a consumer group rebalances", takeDuringRebalance},
		{"commit", "a random broker while a transaction commits", takeDuringCommit},
	}
}

// AimNames lists the names of all aims, with AimRandom.
var AimNames = func() []string {
	names := []string{AimRandom}
	for _, a := range Aims() {
		names = append(names, a.Name)
	}
	return names
}()

func aimNamed(name string) *Aim {
	aims := Aims()
	if i := slices.IndexFunc(aims, func(a *Aim) bool { return a.Name == name }); i >= 0 {
		return aims[i]
	}
	return nil
}

// momentWithin limits how long an aim waits for its moment, such as a rebalance. If the moment does not come in this time, the fault hits anyway.
const momentWithin = 5 * time.Second

// await waits until the condition holds. It returns false if that takes too long.
func await(ctx context.Context, holds func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, momentWithin)
	defer cancel()
	for !holds() {
		if testbed.Sleep(ctx, 2*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// takeWithSmallISR kills one of two followers, and waits until it has left the ISR. Then the fault hits the leader, and
// only the other follower has all acknowledged records. The killed follower restarts a moment later.
func takeWithSmallISR(ctx context.Context, s *strike) (int, error) {
	leader, err := s.take(s.busiest())
	if err != nil {
		return leader, err
	}
	if len(s.cluster.Members) < 3 {
		return leader, nil
	}
	follower, err := s.take()
	if err != nil {
		return leader, nil //nolint:nilerr // other faults of this round have hit the followers, so the ISR is small already
	}
	if err := s.act(ctx, follower, ActKill); errors.Is(err, errUnsupported) {
		return leader, nil
	} else if err != nil {
		return leader, err
	}
	shrunk := await(ctx, func() bool { return s.observer.SmallestISR() <= 2 })
	s.describe("ISR has shrunk to 2: %t; ", shrunk)
	restart := s.between(0, 2*time.Second)
	s.later(func() error {
		if err := testbed.Sleep(ctx, restart); err != nil {
			return err
		}
		return s.act(ctx, follower, ActStart)
	})
	return leader, nil
}

// rebalancing has the states that groups of both protocols have during a rebalance.
var rebalancing = []string{"PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"}

func takeDuringRebalance(ctx context.Context, s *strike) (int, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.Addresses()...))
	if err != nil {
		return -1, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	found := await(ctx, func() bool {
		asked, cancel := context.WithTimeout(ctx, answerWithin)
		defer cancel()
		listed, _ := admin.ListGroups(asked) // after an error, it has the groups of the brokers that have answered
		return slices.ContainsFunc(s.groups, func(group string) bool { return slices.Contains(rebalancing, listed[group].State) })
	})
	s.describe("group is rebalancing: %t; ", found)
	return s.take()
}

func takeDuringCommit(ctx context.Context, s *strike) (int, error) {
	found := await(ctx, s.committing)
	s.describe("transaction is committing: %t; ", found)
	return s.take()
}
