package chaos

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/wire"
)

// KillEvery is the time between two kills of a benchmark.
const KillEvery = 10 * time.Second

// BenchmarkConfig returns the run that the benchmark measures. A kill comes every ten seconds: the first hits the actor
// that leads a partition, the second the broker that leads the most partitions, and so on.
func BenchmarkConfig() Config {
	cfg := DefaultConfig()
	cfg.Faults, cfg.Aims, cfg.Every, cfg.Duration = []string{FaultReplica, FaultKill}, []string{"leader"}, KillEvery, 3*time.Minute
	cfg.Libraries, cfg.Workloads, cfg.Rate, cfg.Size = []Library{Kafka{}}, nil, 1000, 1000
	return cfg
}

// Against changes the configuration of a benchmark for a cluster of another system, such as Apache Kafka. On Troupe,
// every second kill hits an actor. Other systems have no actors, so c.Every doubles: their brokers are killed as often
// as those of Troupe.
func (c *Config) Against(cluster External) {
	c.External, c.Faults, c.Every = cluster, []string{FaultKill}, 2*c.Every
}

// Benchmark has the figures by which systems are compared.
type Benchmark struct {
	System    string        `json:"system"`
	Duration  time.Duration `json:"duration_ns"`
	Rate      int           `json:"rate"`       // records that were offered per second
	OnTime    float64       `json:"on_time"`    // share of the records that were acknowledged within onTime
	Available float64       `json:"available"`  // share of the seconds in which each partition acknowledged a record
	Brokers   Kills         `json:"brokers"`    // kills of brokers
	Actors    Kills         `json:"actors"`     // kills of actors
	Between   time.Duration `json:"between_ns"` // p99 of the time until the acknowledgement, for records that were sent while all replicas were in sync
	During    time.Duration `json:"during_ns"`  // the same for records sent between a kill and the recovery of all replicas
	Lost      int64         `json:"lost"`       // acknowledged records that no reader got at the end
	Others    int64         `json:"others"`     // other violations
}

// onTime is the time within which an acknowledgement counts for Benchmark.OnTime.
const onTime = time.Second

// Kills describes what happened after kills of the same kind.
type Kills struct {
	Silence measure.Quantiles `json:"silence"` // longest time in which one of the partitions acknowledged no record, for each kill
	Healthy measure.Quantiles `json:"healthy"` // time until all replicas were in sync again
	Late    int               `json:"late"`    // kills after which some replicas were still not in sync at the end of the run
}

// NewBenchmark calculates the figures of a run with the configuration of a benchmark. The parameter "system" is the name
// of the tested system.
func NewBenchmark(system string, cfg *Config, r *Result) Benchmark {
	begun := r.Load.Begun()
	b := Benchmark{System: system, Duration: r.Duration, Rate: cfg.Rate * len(cfg.Libraries), Lost: r.Lost}
	b.Available = r.Load.Availability(begun, begun+r.Duration, time.Second)
	for _, kind := range history.Kinds {
		b.Others += r.Count(kind)
	}
	b.Others -= r.Lost
	b.Brokers = newKills(r.Timeline, func(f *Fault) bool { return f.Kind == FaultKill })
	b.Actors = newKills(r.Timeline, func(f *Fault) bool { return f.Kind != FaultKill })
	b.During = p99(r.Load.Latencies(func(sent time.Duration) bool { return disturbed(r.Timeline, sent) }))
	b.Between = p99(r.Load.Latencies(func(sent time.Duration) bool { return !disturbed(r.Timeline, sent) }))
	if r.Sent > 0 {
		all := r.Load.Latencies(func(time.Duration) bool { return true })
		b.OnTime = float64(len(slices.DeleteFunc(all, func(latency time.Duration) bool { return latency > onTime }))) / float64(r.Sent)
	}
	return b
}

func newKills(faults []*Fault, chosen func(*Fault) bool) (k Kills) {
	var silences, healthy []time.Duration
	for _, f := range faults {
		switch {
		case !chosen(f) || !f.Seen:
			continue
		case f.Healed > 0:
			healthy = append(healthy, f.Healed-f.Begun)
		default:
			k.Late++
		}
		silences = append(silences, f.Gap())
	}
	k.Silence, k.Healthy = measure.NewQuantiles(silences), measure.NewQuantiles(healthy)
	return k
}

// disturbed reports whether, at the given time, some replicas were not in sync because of an earlier kill.
func disturbed(faults []*Fault, at time.Duration) bool {
	i, found := slices.BinarySearchFunc(faults, at, func(f *Fault, at time.Duration) int { return int(f.Begun - at) })
	if found {
		i++
	}
	return i > 0 && (faults[i-1].Healed == 0 || at < faults[i-1].Healed)
}

func p99(latencies []time.Duration) time.Duration { return measure.NewQuantiles(latencies).P99 }

// WriteBenchmarks prints a table with a column for each system.
func WriteBenchmarks(w io.Writer, all []Benchmark) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range []struct {
		name string
		cell func(*Benchmark) string
	}{
		{"", func(b *Benchmark) string { return b.System }},
		{"records offered per second", func(b *Benchmark) string { return wire.GroupDigits(int64(b.Rate), ",") }},
		{"acknowledged within a second", func(b *Benchmark) string { return share(b.OnTime) }},
		{"available (seconds in which each partition acknowledged a record)", func(b *Benchmark) string { return share(b.Available) }},
		{"p99 of the time until the acknowledgement, while healthy", func(b *Benchmark) string { return brief(b.Between) }},
		{"p99 of the time until the acknowledgement, from a kill until healthy", func(b *Benchmark) string { return brief(b.During) }},
		{"kills of a broker", func(b *Benchmark) string { return fmt.Sprint(b.Brokers.Silence.N) }},
		{"  without an acknowledgement: median, longest", func(b *Benchmark) string { return span(b.Brokers.Silence) }},
		{"  until healthy: median, longest", func(b *Benchmark) string { return span(b.Brokers.Healthy) }},
		{"  not healthy at the end", func(b *Benchmark) string { return fmt.Sprint(b.Brokers.Late) }},
		{"kills of an actor", func(b *Benchmark) string { return fmt.Sprint(b.Actors.Silence.N) }},
		{"  without an acknowledgement: median, longest", func(b *Benchmark) string { return span(b.Actors.Silence) }},
		{"  until healthy: median, longest", func(b *Benchmark) string { return span(b.Actors.Healthy) }},
		{"lost records", func(b *Benchmark) string { return wire.GroupDigits(b.Lost, ",") }},
		{"other violations", func(b *Benchmark) string { return wire.GroupDigits(b.Others, ",") }},
	} {
		cells := []string{row.name}
		for i := range all {
			cells = append(cells, row.cell(&all[i]))
		}
		fmt.Fprintln(out, strings.Join(cells, "\t"))
	}
	return out.Flush()
}

func share(v float64) string { return fmt.Sprintf("%.1f %%", 100*v) }

// span returns the median and the largest value.
func span(q measure.Quantiles) string {
	if q.N == 0 {
		return "-"
	}
	return brief(q.P50) + ", " + brief(q.Max)
}
