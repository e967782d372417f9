package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/bucket"
)

// nemesis injects the faults of a plan. The faults of one round begin at almost the same time.
type nemesis struct {
	target   Target
	cluster  *testbed.Cluster
	observer *Observer
	store    *bucket.Server // store of tiered topics; nil without Config.Tiering
	topic    string
	token    string   // secret in the HTTP requests that stop or crash actors
	groups   []string // consumer groups of the workloads
	killed   func()   // called after all brokers were killed at the same time
	// redundant is true if the cluster must survive the loss of any one broker while all replicas are in sync.
	redundant bool
	// awaitIntact waits until the cluster survives the loss of any one broker. Its error wraps errNotIntact.
	awaitIntact func(ctx context.Context, limit time.Duration) error
	// committing reports whether a client waits for the answer to a commit of its transaction.
	committing func() bool
	// found reports a violation in churnTopic, the topic that the fault "topic" deletes and creates again.
	found func(format string, args ...any)

	disturbances disturbances

	combined bool       // the present round has several faults
	moving   sync.Mutex // held by a fault that moves replicas, because a second reassignment of a partition would replace the first

	mu    sync.Mutex
	taken map[int]bool // brokers that a fault of this round has hit
}

// strike has the state of one fault during its injection.
type strike struct {
	*nemesis
	*Fault

	random *rand.Rand
	aim    *Aim // says which broker the fault hits, and when; nil for a random broker at once

	tasks  sync.WaitGroup
	failed []error // errors of the tasks
}

// errNoVictim means that other faults of the round have hit all brokers that this fault could hit.
var errNoVictim = errors.New("no broker is left for this fault")

// begin prepares the next round.
func (n *nemesis) begin(round Round) {
	n.combined = len(round.Strikes) > 1
	n.mu.Lock()
	defer n.mu.Unlock()
	n.taken = make(map[int]bool)
}

// strike injects a fault and ends it.
func (n *nemesis) strike(ctx context.Context, planned Strike, f *Fault) error {
	s := &strike{nemesis: n, Fault: f, random: rand.New(rand.NewPCG(planned.Seed, 0)), aim: aimNamed(planned.Aim)}
	err := planned.Kind.inject(ctx, s)
	s.tasks.Wait()
	return errors.Join(append(s.failed, err)...)
}

// later runs a task in the background. The fault does not end before the task has ended.
func (s *strike) later(task func() error) {
	s.tasks.Go(func() {
		if err := task(); err != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.failed = append(s.failed, err)
		}
	})
}

// take reserves a broker for a fault: the first free one of those given, or else a random one.
func (s *strike) take(preferred ...int) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	candidates := slices.Concat(preferred, s.random.Perm(len(s.cluster.Members)))
	for _, broker := range candidates {
		if broker >= 0 && !s.taken[broker] {
			s.taken[broker] = true
			return broker, nil
		}
	}
	return -1, errNoVictim
}

// victim reserves the broker that the fault hits. If the fault has an Aim, the Aim chooses the broker, and may first
// wait for a certain moment.
func (s *strike) victim(ctx context.Context) (int, error) {
	if s.aim != nil {
		return s.aim.take(ctx, s)
	}
	// take draws random numbers even if it returns the preferred broker. So the later random numbers do not depend on
	// the state of the cluster.
	if s.random.IntN(2) == 0 {
		return s.take(s.number(s.observer.Controller()))
	}
	return s.take()
}

// number converts a broker id to the number of the broker in this run. It returns -1 for an unknown id.
func (n *nemesis) number(id int32) int {
	return slices.IndexFunc(n.cluster.Members, func(m *testbed.Member) bool { return m.ID() == id })
}

// between returns a random duration.
func (s *strike) between(least, most time.Duration) time.Duration {
	return between(s.random, least, most)
}

// act carries out an action on a broker.
func (s *strike) act(ctx context.Context, broker int, action Action) error {
	return s.target.Act(ctx, broker, action)
}

// actAll carries out an action on several brokers at the same time.
func (s *strike) actAll(ctx context.Context, brokers []int, action Action) error {
	var acting sync.WaitGroup
	errs := make([]error, len(brokers))
	for i, broker := range brokers {
		acting.Go(func() { errs[i] = s.act(ctx, broker, action) })
	}
	acting.Wait()
	return errors.Join(errs...)
}

// allDown reports whether all brokers were seen dead or stopped.
func (s *strike) allDown(ctx context.Context) bool {
	for i := range s.cluster.Members {
		if !s.target.Down(ctx, i) {
			return false
		}
	}
	return true
}

// others returns the numbers of all brokers except one, or of all brokers for -1.
func (n *nemesis) others(broker int) (others []int) {
	for i := range n.cluster.Members {
		if i != broker {
			others = append(others, i)
		}
	}
	return others
}

func (n *nemesis) leader(partition int) int32 {
	leaders := n.observer.Leaders()
	if partition >= len(leaders) {
		return -1
	}
	return leaders[partition]
}

// name returns a text with the id and the roles of a broker.
func (n *nemesis) name(broker int) string {
	id := n.cluster.Members[broker].ID()
	led := len(n.observer.Led(id))
	text := fmt.Sprintf("broker %d, which leads %d partitions", id, led)
	if n.observer.Controller() == id {
		text += " and is the controller"
	}
	return text
}

// busiest returns the number of the broker that leads more partitions than any other one.
func (n *nemesis) busiest() int {
	led := make([]int, len(n.cluster.Members))
	for _, leader := range n.observer.Leaders() {
		if i := n.number(leader); i >= 0 {
			led[i]++
		}
	}
	return slices.Index(led, slices.Max(led))
}
