package chaos

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestEveryWorkloadHasHelpAndUniqueName(t *testing.T) {
	names := make(map[string]bool)
	for _, w := range Workloads {
		if w.Name == "" || names[w.Name] || w.Help == "" || strings.Contains(w.Help, "\n") || len(w.Help) > 100 {
			t.Errorf("workload %+v: want a name of its own and one short line of help", w)
		}
		names[w.Name] = true
	}
}

// A workload whose check cannot fail proves nothing. So bench/history/testdata must have a valid and an invalid
// history of each workload.
func TestCheckOfEveryWorkloadCanFail(t *testing.T) {
	names, err := filepath.Glob("../history/testdata/*.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	found := make(map[string]map[history.Verdict]int)
	for _, name := range names {
		report, err := history.CheckFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, workload := range report.Header.Workloads {
			if found[workload] == nil {
				found[workload] = make(map[history.Verdict]int)
			}
			found[workload][report.Verdict]++
		}
	}
	for _, w := range Workloads {
		if found[w.Name][history.Valid] == 0 || found[w.Name][history.Invalid] == 0 {
			t.Errorf("histories of the workload %s by verdict = %v, want a valid and an invalid one", w.Name, found[w.Name])
		}
	}
}

// All workloads run on a healthy cluster, and then while each broker is killed once. Each workload must have done something, and none may find a violation.
func TestWorkloadsFindNoViolationWhenBrokersAreKilled(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	binary, err := builtTroupe()
	if err != nil {
		t.Fatal(err)
	}
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	stage, err := Open(t.Context(), StageConfig{
		Cluster:   testbed.ClusterConfig{Binary: binary, Dir: t.TempDir(), Brokers: 3},
		Load:      LoadConfig{Topic: topic, Partitions: 3, Libraries: []Library{Kafka{}, Native{}}, Rate: 100, Size: 100, Tail: true},
		Workloads: WorkloadNames(), Orders: 20, Seed: seed,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stage.Close)
	for _, a := range stage.activities {
		if f, ok := a.(*followers); ok { // the kills may leave it no time with a follower in sync
			served := func(context.Context) (bool, error) { return f.nearby.Load() > 0, nil }
			if err := until(t.Context(), "read from a follower", served); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, m := range stage.Cluster.Members {
		if err := stage.Load.AwaitAcknowledged(t.Context(), nil, stage.Now(), patience); err != nil {
			t.Fatal(err)
		}
		m.Process().Kill()
		if err := m.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := stage.Observer.AwaitWhole(t.Context(), patience); err != nil {
			t.Fatal(err)
		}
	}
	if err := stage.Finish(t.Context(), t.Logf); err != nil {
		t.Fatal(err)
	}
	for _, witness := range stage.Found.Witnesses {
		t.Error(witness.Explained())
	}
	if e := stage.Report.Evidence; len(e.Idle) > 0 || e.Transfers == 0 || e.Final != e.Places {
		t.Errorf("evidence = %+v, want work of all workloads, and all partitions read to their end", e)
	}
}

// If a member begins below the committed offset, or a coordinator returns such an offset, the history checker reports a violation.
func TestOffsetBelowAcceptedCommitIsViolation(t *testing.T) {
	fetched := func(offset int64) func(*groups, *history.Writer) {
		return func(g *groups, _ *history.Writer) {
			g.recordRewound("g", g.accepted.all(), kadm.OffsetResponses{topic: {0: {Offset: kadm.Offset{At: offset}}}})
		}
	}
	for name, c := range map[string]struct {
		afterCommit func(*groups, *history.Writer)
		want        int64
	}{
		"the next member begins at offset 2": {func(g *groups, w *history.Writer) {
			second := &member{groups: g, group: "g", name: "second", client: accepting{}, read: make(map[int32]*position)}
			second.saw(0, 2, history.Value(w.ID, 2, 0))
		}, 1},
		"the coordinator returns offset 2":  {fetched(2), 1},
		"the coordinator returns no offset": {fetched(-1), 1},
		"the coordinator returns offset 3":  {fetched(3), 0},
	} {
		t.Run(name, func(t *testing.T) {
			found := checkAfterCommit(t, c.afterCommit).Found
			if found.Count(history.Rewound) != c.want || found.Total() != c.want {
				t.Errorf("violations after a commit of offset 3 = %v, want %d, and only offsets that went back", found.Witnesses, c.want)
			}
		})
	}
}

// checkAfterCommit lets a member of the group "g" commit offset 3. Then it calls afterCommit, and checks the history.
func checkAfterCommit(t *testing.T, afterCommit func(*groups, *history.Writer)) *history.Report {
	t.Helper()
	name := t.TempDir() + "/history.jsonl"
	rec, err := history.Create(name, history.NewHeader(1, 0))
	if err != nil {
		t.Fatal(err)
	}
	s := &scene{main: &LoadConfig{Topic: topic, Partitions: 1}, rec: rec, begun: time.Now()}
	rec.Topic(0, topic, 1, history.Log)
	w := (&history.History{Recorder: rec}).NewWriter("writer", history.Place{Topic: topic})
	for i := range int64(4) {
		w.Acknowledge(w.Sending(0), i, 0)
	}
	g := &groups{scene: s, working: t.Context()}
	first := &member{groups: g, group: "g", name: "first", client: accepting{}, read: make(map[int32]*position)}
	for i := range int64(3) {
		first.saw(0, i, history.Value(w.ID, i, 0))
	}
	first.revoked([]int32{0}) // commits offset 3
	afterCommit(g, w)
	if err := rec.Close(); err != nil {
		t.Fatal(err)
	}
	report, err := history.CheckFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// Partition 0 has got records since its end offset was listed, and the group has committed them. So its committed offset is
// above the listed end. This surplus must not reduce the number of uncommitted records in the other partitions.
func TestUncommittedRecordsAreCountedForEachPartition(t *testing.T) {
	committed := kadm.OffsetResponses{topic: {
		0: {Offset: kadm.Offset{Topic: topic, Partition: 0, At: 12}}, 1: {Offset: kadm.Offset{Topic: topic, Partition: 1, At: 3}},
	}}
	if got := uncommitted(topic, []int64{10, 5, 4}, committed); got != 6 {
		t.Errorf("records without a committed offset = %d, want 2 of partition 1 and all 4 of partition 2", got)
	}
}

// accepting is a member whose commits always succeed.
type accepting struct{}

func (accepting) poll(context.Context, func(int32, int64, []byte)) error { return nil }

func (accepting) commit(_ context.Context, offsets map[int32]int64) (accepted []int32, err error) {
	for partition := range offsets {
		accepted = append(accepted, partition)
	}
	return accepted, nil
}

func (accepting) close(bool) {}
