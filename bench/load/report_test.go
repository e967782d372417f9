package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/chaos"
	"github.com/troupe-mq/troupe/bench/measure"
)

func TestFailoverFlagsAreChecked(t *testing.T) {
	valid := failoverFlags{victim: victimBoth, fault: faultTerm, upgrade: "x", clients: []string{"franz-go", "wire/client"}}
	if err := valid.check(); err != nil {
		t.Errorf("error for valid flags = %v, want none", err)
	}
	for want, change := range map[string]func(*failoverFlags){
		`--victim "me"`:                     func(f *failoverFlags) { f.victim = "me" },
		`--fault "flood"`:                   func(f *failoverFlags) { f.fault = "flood" },
		"--upgrade-to needs --fault term":   func(f *failoverFlags) { f.fault = faultKill },
		`--clients "telnet": want franz-go`: func(f *failoverFlags) { f.clients = []string{"telnet"} },
	} {
		f := valid
		change(&f)
		if err := f.check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want one with %q", err, want)
		}
	}
}

// After SIGSTOP, a Kafka client waits for the paused broker until the client's own request timeout. So the report does not
// limit how long Kafka clients are silent after SIGSTOP.
func TestFailoverReportFailsForDamagedRecordsAndLongSilences(t *testing.T) {
	silent := func(d time.Duration) librarySilent {
		return librarySilent{Silence: measure.NewQuantiles([]time.Duration{d})}
	}
	franzGo, own := chaos.Kafka{}.Name(), chaos.Native{}.Name()
	for name, c := range map[string]struct {
		report failoverReport
		want   string // "" for success
	}{
		"short silences":                           {failoverReport{Silences: map[string]librarySilent{franzGo: silent(time.Second)}}, ""},
		"long silence":                             {failoverReport{Silences: map[string]librarySilent{franzGo: silent(time.Minute)}}, "no record for 1m0s"},
		"Kafka client silent after SIGSTOP":        {failoverReport{Fault: faultStop, Silences: map[string]librarySilent{franzGo: silent(time.Minute)}}, ""},
		"native client silent after SIGSTOP":       {failoverReport{Fault: faultStop, Silences: map[string]librarySilent{own: silent(time.Minute)}}, "no record for 1m0s"},
		"no victim led a partition":                {failoverReport{Silences: map[string]librarySilent{franzGo: {}}}, "no result for"},
		"damaged records":                          {failoverReport{Problems: []string{"lost"}}, "the run found a violation: lost"},
		"records that a client reported as failed": {failoverReport{Failed: 2}, "2 records as failed"},
	} {
		c.report.limit = 10 * time.Second
		if err := c.report.failure(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: failure = %v, want %q", name, err, c.want)
		}
	}
}

func TestJoinReportFailsIfABrokerTakesLongerThanTheLimit(t *testing.T) {
	r := joinReport{Together: measure.NewQuantiles([]time.Duration{time.Second}), Joined: measure.NewQuantiles([]time.Duration{3 * time.Second})}
	for limit, fails := range map[time.Duration]bool{0: false, 2 * time.Second: true, 4 * time.Second: false} {
		r.limit = limit
		if err := r.failure(); (err != nil) != fails {
			t.Errorf("error with a limit of %v and a slowest broker of 3s = %v, want an error only with the limit of 2s", limit, err)
		}
	}
}

func TestMutantsReportFailsIfLessThan95PercentAreFound(t *testing.T) {
	all := make(mutantsReport, 20)
	for i := range all {
		all[i] = mutantRun{Bug: plantedBugs[i].name, Found: i > 1}
	}
	if err := all.failure(); err == nil {
		t.Error("error with 18 of 20 bugs found = nil, want one")
	}
	all[1].Found = true
	if err := all.failure(); err != nil {
		t.Errorf("error with 19 of 20 bugs found = %v, want none", err)
	}
}

func TestMutantsScenarioHasEveryPlantedBug(t *testing.T) {
	switches, err := os.ReadFile("../../actors/planted/bugs_mutants.go")
	if err != nil {
		t.Fatal(err)
	}
	// The first is no bug: a correct partition tolerates repeated markers. The virtual cluster finds the other two.
	others := []string{"markers-repeated", "head-before-objects", "sweep-during-backup"}
	var planted, known []string
	for _, match := range regexp.MustCompile(`= is\("(.*)"\)`).FindAllSubmatch(switches, -1) {
		if name := string(match[1]); !slices.Contains(others, name) {
			planted = append(planted, name)
		}
	}
	for _, bug := range plantedBugs {
		known = append(known, bug.name)
	}
	slices.Sort(planted)
	slices.Sort(known)
	if !slices.Equal(planted, known) {
		t.Errorf("the scenario runs the bugs %q, but actors/planted has %q", known, planted)
	}
}

func TestFiguresScenarioTakesOnlyMatchingMeasurements(t *testing.T) {
	measurementOf := func(name string) measurement {
		return measurement{name: name, take: func(context.Context, *bench) ([]figure, error) {
			return []figure{{Name: name, Value: 1, Unit: "s"}}, nil
		}}
	}
	cmd := figuresScenario("test", "", []measurement{measurementOf("one"), measurementOf("two")}).command()
	var out strings.Builder
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	cmd.SetArgs([]string{"--only", "w", "--json"})
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	var document struct {
		Machine machine
		Result  figures
	}
	if err := json.Unmarshal([]byte(out.String()), &document); err != nil {
		t.Fatal(err)
	}
	if len(document.Result) != 1 || document.Result[0].Name != "two" || document.Machine.Cores == 0 {
		t.Errorf("JSON document with --only w = %+v, want only the figure named \"two\", and the machine", document)
	}
}

// Kafka stores the offsets of a group in the partition abs(groupId.hashCode()) % 50 of __consumer_offsets. The hash of
// group-156 is negative, so the test also covers abs.
func TestGroupsOfOnePartitionHaveOneCoordinator(t *testing.T) {
	if got, want := groupsOfOnePartition(4), []string{"group-2", "group-51", "group-88", "group-156"}; !slices.Equal(got, want) {
		t.Errorf("groups of partition 0 = %q, want %q", got, want)
	}
}

func TestConcurrentlyCallsFunctionOnceForEachNumber(t *testing.T) {
	seen := make([]int32, 100)
	err := concurrently(make([]*kgo.Client, 2), below(len(seen)), func(_ *kgo.Client, n int) error {
		seen[n]++ // each number belongs to one goroutine
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for n, times := range seen {
		if times != 1 {
			t.Errorf("number %d: the function was called %d times, want once", n, times)
		}
	}
	if err := concurrently(make([]*kgo.Client, 1), below(100), func(*kgo.Client, int) error { return io.EOF }); err == nil {
		t.Error("concurrently returned no error although each call failed, want one")
	}
}
