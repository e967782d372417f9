package main

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestGrowthMeasuresSelectedRowInBothClusters(t *testing.T) {
	t.Parallel()
	s := &growth{only: "^connections: new", scale: 0.002, duration: 20 * time.Millisecond}
	r, err := s.run(t.Context(), &bench{binary: buildTroupe(t), work: t.TempDir(), progress: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	rows := r.(growthTable)
	if len(rows) != 1 || rows[0].Size != 10 {
		t.Fatalf("rows = %+v, want one with 10 connections", rows)
	}
	for _, cost := range []growthCost{rows[0].Small, rows[0].Large} {
		if cost.CPUMicros <= 0 || cost.Bytes <= 0 {
			t.Errorf("cost of a new connection = %+v, want CPU time and bytes", cost)
		}
	}
}

func TestGrowthTableShowsLargerFigureAndRatio(t *testing.T) {
	var out strings.Builder
	growthTable{{
		Name: "groups: commit", Size: 100,
		Small: growthCost{CPUMicros: 500, Bytes: 20, LiveBytes: 1e6}, Large: growthCost{CPUMicros: 2500, Bytes: 20, AllocatedBytes: 999.9, LiveBytes: 1e7},
	}}.write(&out)
	if want := "groups: commit\t100\t2.5 ms\t5.0\t20 B\t1.0\t1 KB\t-\t10 MB\t10.0\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("table = %q, want the row %q", out.String(), want)
	}
}
