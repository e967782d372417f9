package chaos

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/measure"
)

// Result is the outcome of a run.
type Result struct {
	Verdict  history.Verdict `json:"verdict"`
	Reason   string          `json:"reason,omitempty"` // reason for an unknown verdict
	Seed     uint64          `json:"seed"`
	Duration time.Duration   `json:"duration_ns"` // under load
	Ended    time.Time       `json:"ended,omitzero"`

	Sent   int64            `json:"sent"`
	Acked  int64            `json:"acked"`
	Failed int64            `json:"failed"` // records that a client reported as failed
	Errors map[string]int64 `json:"errors"` // errors of clients, with their counts

	Lost         int64 `json:"lost"`
	Doubled      int64 `json:"doubled"`
	Reordered    int64 `json:"reordered"`
	Misplaced    int64 `json:"misplaced"`
	Inconsistent int64 `json:"inconsistent"`
	Unwritten    int64 `json:"unwritten"`
	Skipped      int64 `json:"skipped"`
	Diverged     int64 `json:"diverged"`
	Torn         int64 `json:"torn"`
	Uncommitted  int64 `json:"uncommitted"`
	Phantom      int64 `json:"phantom"`
	Outdated     int64 `json:"outdated"`
	Rewound      int64 `json:"rewound"`
	Contested    int64 `json:"contested"`
	Unprocessed  int64 `json:"unprocessed"`
	Unhealed     int64 `json:"unhealed"`

	Transactions Transactions `json:"transactions"`

	Rounds          int               `json:"rounds"` // groups of faults that began at almost the same time
	Faults          int               `json:"faults"`
	FaultsEffective int               `json:"faults_effective"`
	Gaps            []KindGaps        `json:"gaps"`
	Timeline        []*Fault          `json:"timeline"`
	Witnesses       []history.Finding `json:"witnesses"`
	Clients         map[string]string `json:"clients"` // client libraries, with their settings

	Load *history.History `json:"-"` // records of the load; nil if the Result was read from JSON
}

// Transactions counts the transactions of workers and tellers. Both are producers that write transfers between accounts (transfers.go).
type Transactions struct {
	Committed int64 `json:"committed"`
	Aborted   int64 `json:"aborted"`
	Abandoned int64 `json:"abandoned"` // transactions during which a worker or teller died
	Transfers int   `json:"transfers"` // complete transfers: one debit and one credit
}

// KindGaps describes how long a client library got no acknowledgement during faults of one kind. It leaves out faults
// that had no effect.
type KindGaps struct {
	Fault   string            `json:"fault"`
	Client  string            `json:"client"`
	Silence measure.Quantiles `json:"silence"`
}

// NewResult returns the result of a run from the content of its history file. Result.Rounds is 0, because the file does not record rounds.
func NewResult(report *history.Report, run *history.Run) *Result {
	result := &Result{
		Verdict: report.Verdict, Reason: report.Reason, Seed: report.Header.Seed, Duration: run.Loaded, Load: run.Load, Errors: make(map[string]int64),
		Faults: len(run.Faults), Witnesses: report.Found.Witnesses, Clients: report.Header.Clients,
		Transactions: Transactions{
			Committed: run.Transactions.Committed, Aborted: run.Transactions.Aborted,
			Abandoned: run.Transactions.Abandoned, Transfers: report.Evidence.Transfers,
		},
	}
	if !report.Header.BeganAt.IsZero() {
		result.Ended = report.Header.BeganAt.Add(report.Ended)
	}
	result.Sent, result.Acked, result.Failed = run.Load.Counts()
	for _, w := range run.Load.Writers {
		for text, n := range w.Errors() {
			result.Errors[w.Client+": "+text] += n
		}
	}
	for i := range run.Faults {
		f := (*Fault)(&run.Faults[i])
		result.Timeline = append(result.Timeline, f)
		if f.Effective() {
			result.FaultsEffective++
		}
	}
	result.Gaps = result.gaps()
	for _, kind := range history.Kinds {
		*result.violations(kind) = report.Found.Count(kind)
	}
	return result
}

func (r *Result) gaps() (all []KindGaps) {
	for _, kind := range Faults {
		for _, client := range r.Load.Clients() {
			var gaps []time.Duration
			for _, f := range r.Timeline {
				if f.Kind == kind && f.Effective() {
					gaps = append(gaps, f.Gaps[client])
				}
			}
			if len(gaps) > 0 {
				all = append(all, KindGaps{kind, client, measure.NewQuantiles(gaps)})
			}
		}
	}
	return all
}

// violations returns the field that has the number of violations of a kind. A test checks that each kind has a field.
func (r *Result) violations(kind history.Kind) *int64 {
	switch kind {
	case history.Lost:
		return &r.Lost
	case history.Doubled:
		return &r.Doubled
	case history.Reordered:
		return &r.Reordered
	case history.Misplaced:
		return &r.Misplaced
	case history.Inconsistent:
		return &r.Inconsistent
	case history.Unwritten:
		return &r.Unwritten
	case history.Skipped:
		return &r.Skipped
	case history.Diverged:
		return &r.Diverged
	case history.Torn:
		return &r.Torn
	case history.Uncommitted:
		return &r.Uncommitted
	case history.Phantom:
		return &r.Phantom
	case history.Outdated:
		return &r.Outdated
	case history.Rewound:
		return &r.Rewound
	case history.Contested:
		return &r.Contested
	case history.Unprocessed:
		return &r.Unprocessed
	case history.Unhealed:
		return &r.Unhealed
	}
	return new(int64)
}

// Count returns the number of violations of a kind.
func (r *Result) Count(kind history.Kind) int64 { return *r.violations(kind) }

// String returns a line of the timeline.
func (f *Fault) String() string {
	outcome := "no effect"
	if f.Effective() {
		outcome = strings.Join(f.Effect, ", ") + "; no acknowledgement for " + brief(f.Gap())
	}
	healed := "not recovered yet"
	if f.Healed > 0 {
		healed = "recovered after " + brief(f.Healed-f.Begun)
	}
	return fmt.Sprintf("%-10s %s: %s; %s", f.Kind, f.Text, outcome, healed)
}

func brief(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	return d.Round(10 * time.Millisecond).String()
}

// Write prints the result as a table.
func (r *Result) Write(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(out, "\nverdict\t%s\n", strings.TrimSuffix(fmt.Sprintf("%s: %s", r.Verdict, r.Reason), ": "))
	fmt.Fprintf(out, "seed\t%d\n", r.Seed)
	fmt.Fprintf(out, "load\t%s, %d records sent, %d acknowledged, %d failed\n", r.Duration.Round(time.Second), r.Sent, r.Acked, r.Failed)
	if t := r.Transactions; t.Committed > 0 {
		fmt.Fprintf(out, "transactions\t%d committed, %d aborted, %d during which the client died; %d complete transfers\n",
			t.Committed, t.Aborted, t.Abandoned, t.Transfers)
	}
	fmt.Fprintf(out, "faults\t%d, of which %d had an effect\n", r.Faults, r.FaultsEffective)
	fmt.Fprintf(out, "lost\t%d\n", r.Lost)
	fmt.Fprintf(out, "duplicated\t%d\n", r.Doubled)
	fmt.Fprintf(out, "reordered\t%d\n", r.Reordered)
	fmt.Fprintf(out, "at a wrong offset\t%d\n", r.Misplaced)
	fmt.Fprintf(out, "inconsistent\t%d\n", r.Inconsistent)
	fmt.Fprintf(out, "not from a writer\t%d\n", r.Unwritten)
	fmt.Fprintf(out, "skipped by a reader\t%d\n", r.Skipped)
	fmt.Fprintf(out, "replicas that differ\t%d\n", r.Diverged)
	fmt.Fprintf(out, "partial transfers\t%d\n", r.Torn)
	fmt.Fprintf(out, "read before the commit\t%d\n", r.Uncommitted)
	fmt.Fprintf(out, "read, but not in the log\t%d\n", r.Phantom)
	fmt.Fprintf(out, "old value of a key\t%d\n", r.Outdated)
	fmt.Fprintf(out, "committed offset went back\t%d\n", r.Rewound)
	fmt.Fprintf(out, "partition with two owners\t%d\n", r.Contested)
	fmt.Fprintf(out, "orders not processed\t%d\n", r.Unprocessed)
	fmt.Fprintf(out, "not recovered\t%d\n", r.Unhealed)
	fmt.Fprintln(out, "\ntime without an acknowledgement after\tclient\tfaults\tmedian\tlargest")
	for _, g := range r.Gaps {
		fmt.Fprintf(out, "%s\t%s\t%d\t%s\t%s\n", g.Fault, g.Client, g.Silence.N, brief(g.Silence.P50), brief(g.Silence.Max))
	}
	for _, library := range slices.Sorted(maps.Keys(r.Clients)) {
		fmt.Fprintf(out, "\n%s: %s", library, r.Clients[library])
	}
	fmt.Fprintln(out)
	for _, text := range slices.Sorted(maps.Keys(r.Errors)) {
		fmt.Fprintf(out, "failed %d times: %s\n", r.Errors[text], text)
	}
	for _, witness := range r.Witnesses {
		fmt.Fprint(out, witness.Explained())
	}
	return out.Flush()
}
