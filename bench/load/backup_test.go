package main

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestBackupScenarioTakesAllFigures(t *testing.T) {
	slow.Test(t)
	var out bytes.Buffer
	cmd := backupScenario().command()
	cmd.SetArgs(append(strings.Fields("--gb 0.02 --memory-gb 0.02 --partitions 200 --rounds 2 --duration 100ms --json --binary"), buildTroupe(t)))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	var report struct{ Result figures }
	if err := json.Unmarshal(out.Bytes(), &report); err != nil || len(report.Result) != 15 {
		t.Fatalf("output = %s, %v; want 15 figures", &out, err)
	}
	for _, f := range report.Result {
		if f.Value <= 0 || f.Unit == "requests" && f.Value >= 100 {
			t.Errorf("%s = %g %s, want more than 0, and fewer than 100 requests", f.Name, f.Value, f.Unit)
		}
	}
}
