package chaos

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
)

// killed returns a run of 60 seconds with two kills. After the kill of the broker at 20 s, one of two partitions acknowledges
// nothing for three seconds, and the cluster is healthy after five seconds. The kill of the actor at 40 s has no effect on clients.
func killed() *Result {
	gaps := func(gap time.Duration) map[string]time.Duration { return map[string]time.Duration{"a": gap} }
	r := &Result{Duration: time.Minute, Load: &history.History{}, Lost: 2, Skipped: 1, Timeline: []*Fault{
		{Kind: FaultKill, Seen: true, Begun: 20 * time.Second, Ended: 22 * time.Second, Healed: 25 * time.Second, Gaps: gaps(3 * time.Second)},
		{Kind: FaultReplica, Seen: true, Begun: 40 * time.Second, Ended: 40 * time.Second, Healed: 41 * time.Second, Gaps: gaps(50 * time.Millisecond)},
	}}
	for partition := range int32(2) {
		w := r.Load.NewWriter("a", history.Place{Topic: "t", Partition: partition})
		for sent := time.Duration(0); sent < time.Minute; sent += 100 * time.Millisecond {
			done := sent + 5*time.Millisecond
			if partition == 0 && sent >= 20*time.Second && sent < 23*time.Second {
				done = 23 * time.Second
			}
			w.Acknowledge(w.Sending(sent), 0, done)
		}
	}
	r.Sent, r.Acked, r.Failed = r.Load.Counts()
	return r
}

func TestBenchmarkSeparatesFaultsFromHealthyTimes(t *testing.T) {
	cfg := BenchmarkConfig()
	b := NewBenchmark("test", &cfg, killed())
	if b.Between != 5*time.Millisecond || b.During < 2*time.Second {
		t.Errorf("p99 between and after kills = %s, %s, want 5ms and more than 2s", b.Between, b.During)
	}
	if want := 57.0 / 60; b.Available != want {
		t.Errorf("availability = %v, want %v, because a partition was silent for three of 60 seconds", b.Available, want)
	}
	if want := 1 - 20.0/1200; b.OnTime != want { // records wait for more than a second if they are sent in the first two of the three seconds
		t.Errorf("share of records acknowledged within a second = %v, want %v", b.OnTime, want)
	}
	if b.Brokers.Silence.N != 1 || b.Brokers.Silence.Max != 3*time.Second || b.Brokers.Healthy.Max != 5*time.Second || b.Actors.Healthy.Max != time.Second {
		t.Errorf("kills of brokers = %+v, of actors = %+v, want one of each with its own times", b.Brokers, b.Actors)
	}
	if b.Lost != 2 || b.Others != 1 {
		t.Errorf("lost records and other violations = %d, %d, want 2 and 1", b.Lost, b.Others)
	}
}

func TestBenchmarkTableHasColumnForEachSystem(t *testing.T) {
	cfg := BenchmarkConfig()
	first := NewBenchmark("first", &cfg, killed())
	second := first
	second.System, second.Actors, second.Brokers.Late = "second", Kills{}, 3
	var out strings.Builder
	if err := WriteBenchmarks(&out, []Benchmark{first, second}); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"first second", "offered per second 1,000 1,000", "95.0 % 95.0 %", "kills of an actor 1 0", "median, longest 50ms, 50ms -", "at the end 0 3",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("table lacks %q:\n%s", want, &out)
		}
	}
}

func TestBenchmarkOfOtherSystemHasNoActorKills(t *testing.T) {
	cfg := BenchmarkConfig()
	cfg.Against(External{Command: "x", Bootstrap: []string{"x:1"}, Nodes: 3})
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	if len(cfg.Faults) != 1 || cfg.Faults[0] != FaultKill || cfg.Every != 2*KillEvery {
		t.Errorf("faults = %v every %s, want only kills of brokers, every %s", cfg.Faults, cfg.Every, 2*KillEvery)
	}
}

func TestSteadyPlanUsesGivenAims(t *testing.T) {
	p := NewPlan(1, Kinds()[:1], []string{"leader"})
	p.Steady(KillEvery)
	if r := p.Next(); r.At != KillEvery || r.Strikes[0].Aim != "leader" {
		t.Errorf("first round = %+v, want a kill of the leader after %s", r, KillEvery)
	}
}

func TestLateRoundBeginsAtNextMultipleOfInterval(t *testing.T) {
	for _, c := range []struct{ at, now, want time.Duration }{{20, 5, 20}, {20, 20, 20}, {20, 21, 30}, {20, 30, 30}, {20, 47, 50}} {
		if got := nextSlot(c.at*time.Second, c.now*time.Second, 10*time.Second); got != c.want*time.Second {
			t.Errorf("planned time = %d s: round begins at %s if the present time is %d s, want %d s", c.at, got, c.now, c.want)
		}
	}
}
