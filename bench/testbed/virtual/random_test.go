//go:build synctests

package virtual_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire/client"
)

var (
	firstSeed = flag.Uint64("virtual.first", 1, "first seed")
	seeds     = flag.Uint64("virtual.seeds", 1, "number of consecutive seeds")
	rounds    = flag.Uint64("virtual.rounds", 6, "rounds of faults and operators' steps for each seed")
)

// A seed chooses the features of a cluster, and rounds of faults and operators' steps. Clients work meanwhile, and the test checks:
//
//	safety     the promises of cluster/GUARANTEES.md hold (safety_test.go)
//	progress   with one faulty broker, the clients of topics with three replicas go on (progress_test.go)
//	honesty    if health says that the cluster survives a further failure, it does (progress_test.go)
//	calm       a fault that has ended causes no election, and no exit from an ISR (calm_test.go)
//
// The seed does not fix the order of goroutines, so a failure may need several runs to show again.
func TestRandomFaultsBreakNoGuarantee(t *testing.T) {
	var tails tailUse
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			play(t, seed, chooseFeatures(seed), func(s *scenario) {
				for round := uint64(1); round <= *rounds && !s.T.Failed(); round++ {
					s.rng = rand.New(rand.NewPCG(seed, round)) // so that the timing of one round does not change the next
					s.playRound()
					s.awaitRecovery()
				}
				tails.count(s)
			})
		})
	}
	tails.show(t)
	if tails.seeds >= seedsWithRestore && tails.restores == 0 {
		t.Errorf("replays that have restored records after a kill in %d seeds = 0, want some", tails.seeds)
	}
}

// scenario is the run of one seed. Only the goroutine of the test uses it; the clients share the load.
type scenario struct {
	*virtual.Cluster
	features

	rng     *rand.Rand
	members []*virtual.Broker // brokers that have joined, and are not removed
	standby *virtual.Cluster  // nil without the feature
	admin   *client.Client
	load    *load
	shelves map[*virtual.Broker]*shelf
	excused sync.Map // keys: brokers whose process may end by itself
	copies  []restoredCopy

	misplaced []objects.Object // written to stores that were mounted by mistake
	frames    atomic.Int64     // written to all journals
	spoiled   map[string]bool  // hosts whose journal the test has spoiled
}

// play calls faults with a healthy cluster under load, and then checks safety.
func play(t *testing.T, seed uint64, f features, faults func(*scenario)) {
	virtual.Run(t, func(w *virtual.World) {
		s := newScenario(w, f, rand.New(rand.NewPCG(0, seed)))
		s.found()
		var mend func()
		if f.Tiering && s.oneIn(4) {
			mend = s.fakeStores() // before their first use
		}
		s.createTopics()
		if s.Standby {
			s.startStandby()
		}
		s.load.start()
		defer s.load.stop()
		if mend != nil {
			s.expectProgress("progress", progressLimit+5*time.Second)
			mend()
		}
		s.awaitRecovery()
		if faults(s); !s.T.Failed() {
			s.awaitRecovery()
			s.checkSafety()
		}
	})
}

func newScenario(w *virtual.World, f features, rng *rand.Rand) *scenario {
	w.Patience = 3 * time.Minute
	w.Network.Latency = f.Latency
	w.Network.Bandwidth = f.Bandwidth
	w.Network.FloodBytes = 1 << 28
	return &scenario{Cluster: w.NewCluster(0, f.settings()), features: f, rng: rng, shelves: map[*virtual.Broker]*shelf{}, spoiled: map[string]bool{}}
}

// found starts the brokers. The cluster has no topics yet, and the load no clients.
func (s *scenario) found() {
	s.note("%+v", s.features)
	for range s.Size {
		s.join()
	}
	s.admin, s.load = s.Connect(s.members...), newLoad(s.World, s.features, s.members)
	s.awaitHealthy()
}

func (s *scenario) awaitRecovery() {
	s.T.Helper()
	s.awaitHealthy()
	if s.Shares {
		defer s.noteShareProgress()()
	}
	s.Await("all clients work", s.load.progress.since(time.Now()))
}

// playRound begins in a healthy cluster, and mends all faults that it causes.
func (s *scenario) playRound() {
	switch n := s.rng.IntN(100); {
	case n < 8 && (s.Tiering || s.Backups):
		s.faultyStores()
	case n < 30:
		s.oneFaultyBroker()
	case n < 45:
		s.storm()
	case n < 55:
		s.blackout()
	case n < 60:
		s.hoursPass()
	case n < 65:
		s.allDisksStall()
	case n < 76:
		s.wrongDisk()
	case n < 80:
		s.spoilJournal()
	case n < 85:
		s.shortStall()
	default:
		s.operate()
	}
}

// join starts a new broker, and waits until it serves clients.
func (s *scenario) join() {
	b := s.Add()
	b.Config.Data, b.SyncDelay = []string{virtual.Data, "/disk2"}[:s.Disks], s.SyncDelay
	b.Devices = virtual.NewDevices(s.Budget)
	b.Files = cmp.Or(s.Files, b.Files)
	s.countFrames(b)
	s.equip(b)
	s.start(b)
	s.Await("a new broker serves clients", b.Ready)
	b.ID = int32(b.Node().Ready().BrokerID)
	s.members = append(s.members, b)
}

// start starts a broker under a service manager, which starts it again whenever it ends.
func (s *scenario) start(b *virtual.Broker) {
	b.Config.Join = nil
	for _, other := range s.others(b) {
		b.Config.Join = append(b.Config.Join, other.Config.Cluster)
	}
	b.Start(func(err error) bool {
		if errors.Is(err, controller.ErrRemoved) {
			return false
		}
		if _, excused := s.excused.Load(b); !excused {
			s.T.Errorf("broker %s has ended by itself: %v", b, err)
			return false
		}
		time.Sleep(5 * time.Second)
		return true
	})
}

// others returns the members except for some.
func (s *scenario) others(except ...*virtual.Broker) []*virtual.Broker {
	return slices.DeleteFunc(slices.Clone(s.members), func(b *virtual.Broker) bool { return slices.Contains(except, b) })
}

// member returns the member with an id, or nil.
func (s *scenario) member(id int32) *virtual.Broker {
	if i := slices.IndexFunc(s.members, func(b *virtual.Broker) bool { return b.ID == id }); i >= 0 {
		return s.members[i]
	}
	return nil
}

// awaitHealthy waits until all brokers serve clients, all replicas are in sync, and there are three voters.
func (s *scenario) awaitHealthy() {
	s.T.Helper()
	s.Await("the cluster becomes healthy", func(ctx context.Context) error {
		for _, b := range s.members {
			if err := b.Ready(ctx); err != nil {
				return err
			}
		}
		health, err := s.admin.ClusterHealth(ctx)
		if err == nil && !health.Healthy {
			return fmt.Errorf("health: %q", health.Reasons)
		}
		cluster, describeErr := s.admin.DescribeCluster(ctx)
		if err = cmp.Or(err, describeErr); err == nil && len(cluster.Voters) < min(3, s.Size) {
			return fmt.Errorf("the voters are %+v", cluster.Voters)
		}
		return err
	})
	s.excused.Clear()
}

// note adds a line to the output of the test, and to the log of the brokers.
func (s *scenario) note(format string, args ...any) {
	s.T.Helper()
	text := fmt.Sprintf(format, args...)
	s.T.Log(clock(), text)
	s.Log.Logger().Info("scenario", "step", text)
}

// pause sleeps for a random time below a limit.
func (s *scenario) pause(limit time.Duration) { time.Sleep(time.Duration(s.rng.Int64N(int64(limit)))) }

// oneIn returns true in one of n calls, on average.
func (s *scenario) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// clock returns the virtual time, as the log of the brokers shows it.
func clock() string { return time.Now().Format("15:04:05.000") }

// within returns a context that ends after a time.
func within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	context.AfterFunc(ctx, cancel)
	return ctx
}
