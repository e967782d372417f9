package main

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed/volume"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestSmallReportComparesTheValuesOfEachRound(t *testing.T) {
	r := &smallReport{Contestants: []string{"Troupe", "before", "Kafka"}}
	for _, value := range []float64{900, 200, 300, 400} { // the last round has ended early
		r.adder("Troupe", "moves")("p99", value)
	}
	for _, value := range []float64{450, 400, 100} {
		r.adder("before", "moves")("p99", value)
	}
	var out strings.Builder
	r.write(&out)
	const want = "Load\tQuantity\tTroupe\tbefore\tTroupe : before\tKafka\tTroupe : Kafka\n" +
		"moves\tp99\t350 (200-900)\t400 (100-450)\t2.00 (0.500-3.00)\t-\t-"
	if got := strings.TrimSpace(out.String()); got != want {
		t.Errorf("report = %q, want %q", got, want)
	}
}

func TestSmallScenarioTakesAllFiguresAndLeavesNoVolume(t *testing.T) {
	slow.Test(t)
	const sizes = "--only ^[a-z]+$ --producers 12 --partitions 6 --consumers 2 --rate 200 --rate-beside-copies 100 --copy-mb 5 --warm-up 1s --duration 1s"
	r := runOnVolumes(t, smallScenario(), sizes)
	if len(r.Rows) != 49 {
		t.Fatalf("rows = %v, want 49", r.Rows)
	}
	for _, row := range r.Rows {
		// This also fails if the brokers take the records for duplicates, or write them to another disk.
		if got := row.Values[thisVersion][0]; row.Quantity == "KB written per record" && got < 3 {
			t.Errorf("%s: %s = %g, want at least 1 for each replica", row.Load, row.Quantity, got)
		}
	}
}

// runOnVolumes runs a scenario, and checks that it leaves no volume.
func runOnVolumes(t *testing.T, s scenario, flags string) smallReport {
	t.Helper()
	binary, work := buildTroupe(t), t.TempDir()
	probe, err := volume.Mount(filepath.Join(work, "probe"), 16<<20)
	if err != nil {
		t.Skipf("this machine offers no loop device: %v", err)
	}
	if err := probe.Close(); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", work)
	var out bytes.Buffer
	cmd := s.command()
	cmd.SetArgs(append(strings.Fields(flags), "--json", "--binary", binary))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	var report struct{ Result smallReport }
	if err := json.Unmarshal(out.Bytes(), &report); err != nil {
		t.Fatalf("output = %s, %v; want a report", &out, err)
	}
	if mounts, err := os.ReadFile("/proc/mounts"); err != nil || bytes.Contains(mounts, []byte(work)) {
		t.Errorf("mounts after the run = %s, %v; want none below %s", mounts, err, work)
	}
	return report.Result
}
