package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// strike waits until all replicas are in sync, and makes a broker fail. It measures the silence of each partition that the
// broker led: the longest time in which no record was acknowledged.
func (f *failover) strike(ctx context.Context, number int) error {
	if err := f.awaitPreferredLeaders(ctx); err != nil {
		return err
	}
	// The pauses differ, so that faults meet different phases of the brokers' timers. They are the same in each run.
	if err := testbed.Sleep(ctx, time.Duration(200+number*371%600)*time.Millisecond); err != nil {
		return err
	}
	victim, err := f.victim(ctx)
	if err != nil {
		return err
	}
	led := f.Observer.Led(victim.ID())
	if f.flags.fault == faultAll {
		led = f.Observer.Led(-1) // all partitions; unlike View.Led(-1), which returns the partitions without a leader
	}
	begun := f.Now()
	if err := f.perform(ctx, victim, led, begun); err != nil {
		return fmt.Errorf("%s of broker %d: %w", f.flags.fault, victim.ID(), err)
	}
	if f.flags.fault == faultTerm { // the restarted broker becomes a leader again, which can cause silences too
		if err := f.awaitPreferredLeaders(ctx); err != nil {
			return err
		}
		if err := f.Load.AwaitAcknowledged(ctx, nil, f.Now(), failoverPatience); err != nil {
			return err
		}
	}
	f.measure(number, victim, led, begun, f.Now())
	return nil
}

// awaitPreferredLeaders waits until all replicas are in sync, and asks the cluster to elect the preferred leaders. Then
// every broker leads partitions.
func (f *failover) awaitPreferredLeaders(ctx context.Context) error {
	if err := f.Observer.AwaitWhole(ctx, failoverPatience); err != nil {
		return err
	}
	// A failed election does not matter, because victim looks at the current leaders and not at the preferred ones.
	_ = f.Observer.AwaitPreferred(ctx, f.Cluster.Addresses(), 2*time.Second)
	return nil
}

// perform makes the victim fail. It waits until all clients have written to the partitions that the victim led. Then it restarts or resumes
// the victim. With faultAll, all brokers fail, and perform restarts them before it waits.
func (f *failover) perform(ctx context.Context, victim *testbed.Member, led []int32, begun time.Duration) error {
	switch f.flags.fault {
	case faultStop:
		return f.pause(ctx, victim, led, begun)
	case faultAll:
		testbed.KillAll(f.Cluster.Members...)
		if err := testbed.StartAll(ctx, f.Cluster.Members...); err != nil {
			return err
		}
		return f.Load.AwaitAcknowledged(ctx, led, begun, failoverPatience)
	case faultTerm:
		if err := victim.Process().Stop(); err != nil {
			return err
		}
		binary := ""
		if (f.restarts-1)/len(f.Cluster.Members)%2 == 0 { // rounds of restarts alternate between the new and the old version
			binary = f.flags.upgrade
		}
		victim.UseBinary(binary)
	default:
		victim.Process().Kill()
	}
	if err := f.Load.AwaitAcknowledged(ctx, led, f.Now(), failoverPatience); err != nil {
		return err
	}
	return victim.Start(ctx)
}

// pause suspends a broker with SIGSTOP, so its connections stay open. It resumes the broker once the clients can write again.
func (f *failover) pause(ctx context.Context, victim *testbed.Member, led []int32, begun time.Duration) error {
	if err := victim.Process().Pause(); err != nil {
		return err
	}
	silences, err := f.probe(ctx, victim)
	if err != nil {
		return err
	}
	f.silences[probeName] = append(f.silences[probeName], silences...)
	if err := f.Load.AwaitAcknowledged(ctx, led, begun+time.Second, failoverPatience); err != nil {
		return err
	}
	return victim.Process().Resume()
}

// victim selects the broker that fails.
func (f *failover) victim(ctx context.Context) (*testbed.Member, error) {
	if f.flags.fault == faultTerm {
		f.restarts++
		return f.Cluster.Members[f.restarts%len(f.Cluster.Members)], nil
	}
	for begun := f.Now(); ; {
		controller := f.Cluster.Member(f.Observer.Controller())
		switch {
		case controller == nil:
		case f.flags.victim == victimLeader:
			return f.leaderExcept(controller), nil
		case f.flags.victim == victimController || len(f.Observer.Led(controller.ID())) > 0:
			return controller, nil
		}
		if f.Now()-begun > failoverPatience {
			return nil, fmt.Errorf("no victim after %s: the last known controller, broker %d, "+
				"leads no partition or is not in the cluster",
				failoverPatience, f.Observer.Controller())
		}
		if err := testbed.Sleep(ctx, 100*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// leaderExcept returns a random broker that leads partitions, but never the given one. If no other broker leads partitions, leaderExcept
// returns any other broker.
func (f *failover) leaderExcept(one *testbed.Member) *testbed.Member {
	others := slices.DeleteFunc(slices.Clone(f.Cluster.Members), func(m *testbed.Member) bool { return m == one })
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	i := slices.IndexFunc(others, func(m *testbed.Member) bool { return len(f.Observer.Led(m.ID())) > 0 })
	return others[max(i, 0)]
}

// measure stores the silences of all partitions that the victim led, and prints the longest one for each client library.
func (f *failover) measure(number int, victim *testbed.Member, led []int32, begun, until time.Duration) {
	var longest []string
	for _, library := range f.libraries {
		silences := f.Load.History.LongestSilences(library.Name(), failoverTopic, led, begun, until)
		f.silences[library.Name()] = append(f.silences[library.Name()], silences...)
		longest = append(longest, library.Name()+" "+short(slices.Max(append(silences, 0))))
	}
	struck := fmt.Sprintf("%s of broker %d, leader of %d partitions", f.flags.fault, victim.ID(), len(led))
	if f.flags.fault == faultAll {
		struck = "kill of all brokers"
	}
	fmt.Fprintf(f.bench.progress, "%3d  %s: longest silence %s\n", number, struck, strings.Join(longest, ", "))
}
