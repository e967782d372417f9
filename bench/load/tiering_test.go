package main

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestTieringScenarioTakesAllFigures(t *testing.T) {
	slow.Test(t)
	const sizes = "--gb 0.05 --replica-gb 0.1 --local-mb 10 --objects 300 --partitions 100 --rounds 1 --duration 2s --delay 1ms"
	var out bytes.Buffer
	cmd, binary := tieringScenario().command(), buildTroupe(t)
	cmd.SetArgs(append(strings.Fields(sizes), "--json", "--binary", binary, "--before", binary, "--bucket-dir", t.TempDir()))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	var report struct{ Result figures }
	if err := json.Unmarshal(out.Bytes(), &report); err != nil || len(report.Result) != 30 {
		t.Fatalf("output = %s, %v; want 30 figures", &out, err)
	}
	for _, f := range report.Result {
		if copied := f.Unit == "MB"; copied && f.Value > 25 || !copied && f.Value <= 0 {
			t.Errorf("%s = %g %s, want more than 0, and no copy of the history", f.Name, f.Value, f.Unit)
		}
	}
}
