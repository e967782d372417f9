//go:build synctests

package virtual_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// progressLimit is the longest time for which one faulty broker may stop a client, and for which health may be wrong.
const progressLimit = 30 * time.Second

// progress knows when each client has last completed a step.
type progress struct {
	mu      sync.Mutex
	clients []*clientProgress
}

type clientProgress struct {
	name     string
	replicas int16 // of the topics that the client needs
	last     time.Time
}

// add adds a client, which calls the result after each step.
func (p *progress) add(name string, replicas int16) (advanced func()) {
	c := &clientProgress{name: name, replicas: replicas}
	p.clients = append(p.clients, c)
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		c.last = time.Now()
	}
}

// stalled returns the clients without a step since a time, among those whose topics have at least so many replicas.
func (p *progress) stalled(since time.Time, replicas int16) (names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.clients {
		if c.replicas >= replicas && c.last.Before(since) {
			names = append(names, c.name)
		}
	}
	return names
}

// since returns a condition for Await: all clients have completed a step since a time.
func (p *progress) since(t time.Time) func(context.Context) error {
	return func(context.Context) error {
		if names := p.stalled(t, 1); len(names) > 0 {
			return fmt.Errorf("%q stand still", names)
		}
		return nil
	}
}

// expectProgress lets a time pass, and fails if a client of topics with three replicas stops for progressLimit within it.
func (s *scenario) expectProgress(check string, d time.Duration) {
	s.T.Helper()
	s.expectProgressExcept(func(string) bool { return false }, check, d)
}

func (s *scenario) expectProgressExcept(excused func(client string) bool, check string, d time.Duration) {
	s.T.Helper()
	began := time.Now()
	for time.Sleep(progressLimit); time.Since(began) <= d; time.Sleep(time.Second) {
		if names := slices.DeleteFunc(s.load.progress.stalled(time.Now().Add(-progressLimit), 3), excused); len(names) > 0 {
			s.T.Errorf("%s %s: %q have stood still for %v", clock(), check, names, progressLimit)
			return
		}
	}
}

// oneFaultyBroker keeps a fault long enough to check progress and honesty, and checks calm after it.
func (s *scenario) oneFaultyBroker() {
	victim := s.aim()
	defer s.expectCalmAfterFault()
	defer s.strike(victim)()
	s.expectProgress("progress", progressLimit+time.Duration(pick(s.rng, 5, 5, 25))*time.Second)
	s.checkNoOutdatedEnd(victim)
	if !s.T.Failed() {
		s.checkHonesty(victim)
	}
}

// faultyStores checks that clients at the ends of the logs do not depend on a store. Often all brokers then start with the fault.
func (s *scenario) faultyStores() {
	defer s.disturbStores()()
	s.expectProgressExcept(s.needsStore, "progress", progressLimit+5*time.Second)
	if s.oneIn(2) {
		s.blackout()
		s.pause(20 * time.Second)
	}
}

// needsStore reports whether a client is a consumer whose next record has left the disk of its leader.
func (s *scenario) needsStore(client string) bool {
	next, _ := s.load.next.Load(client)
	at, ok := next.(position)
	if !ok {
		return false
	}
	start, _, err := s.admin.ListOffset(within(3*time.Second), at.Topic, at.Partition, wire.EarliestLocalTimestamp)
	return err == nil && at.offset < int64(start)
}

// checkHonesty kills a second broker if any broker says that the cluster survives that. It prefers a voter.
func (s *scenario) checkHonesty(faulty *virtual.Broker) {
	claims := slices.IndexFunc(s.members, func(b *virtual.Broker) bool {
		c := s.Connect(b)
		defer c.Close()
		health, err := c.ClusterHealth(within(3 * time.Second))
		return err == nil && health.Healthy && health.MayLose > 0
	})
	if claims < 0 {
		return
	}
	second := pick(s.rng, s.others(faulty)...)
	cluster, _ := s.admin.DescribeCluster(within(3 * time.Second)) // without an answer, any broker will do
	for _, i := range s.rng.Perm(len(cluster.Voters)) {
		if b := s.member(int32(cluster.Voters[i].Broker)); b != nil && b != faulty {
			second = b
		}
	}
	s.note("%s says that the cluster survives the failure of any broker", s.members[claims])
	defer s.kill(second)()
	s.expectProgress("honesty", progressLimit+2*time.Second)
	change := client.Set("max.message.bytes", fmt.Sprint(1<<20+s.rng.IntN(1<<20)))
	if !slices.ContainsFunc(s.others(second), func(b *virtual.Broker) bool {
		return s.Connect(b).AlterConfigs(within(progressLimit), client.TopicConfigs(eventsTopic), change) == nil
	}) {
		s.T.Errorf("%s honesty: no broker can change the metadata", clock())
	}
}
