package main

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestBatchSendersAndFetcherTransferSameRecords(t *testing.T) {
	s, w := runFloor(t), smallWorkload()
	w.partitions, w.producers, w.batchBytes = 1, 3, 1000
	r, err := sendBatches(t.Context(), s, w)
	if err != nil {
		t.Fatal(err)
	}
	if r.batches == 0 || r.records < w.records*9/10 || r.records > w.records {
		t.Errorf("%d records were sent in %d batches, want about %d records", r.records, r.batches, w.records)
	}
	f, err := newFetcher(t.Context(), s.addresses[0], w.topic)
	if err != nil {
		t.Fatal(err)
	}
	defer f.close()
	for f.next < r.records {
		if _, err := f.fetch(); err != nil {
			t.Fatalf("fetch at offset %d: %v", f.next, err)
		}
	}
}

// This test compares Troupe with the floor broker instead of Apache Kafka, so that it does not need Java.
func TestKafkaComparisonsMeasureAllQuantities(t *testing.T) {
	slow.Test(t)
	work := t.TempDir()
	built := builds{work: work, troupe: buildTroupe(t), floor: buildFloor(t)}
	for _, c := range kafkaComparisons(built) {
		if !strings.Contains(c.name, "connections") && !strings.Contains(c.name, "0 partitions") && !strings.Contains(c.name, "old records") ||
			strings.Contains(c.name, "fsync") {
			continue
		}
		c.base, c.tests, c.tests[0].leastWarmUp = built.floorSide(false), c.tests[:1], 0
		c.load.records, c.load.duration = 20_000, 100*time.Millisecond
		c.load.partitions, c.load.producers = min(c.load.partitions, 100), min(c.load.producers, 100)
		c.load.oldBytes = min(c.load.oldBytes, 50_000_000)
		expectAllQuantities(t, c)
	}
}

func TestRestartIsMeasuredAfterKillUnderLoad(t *testing.T) {
	slow.Test(t)
	work := t.TempDir()
	found, err := restartWith(t.Context(), &bench{binary: buildTroupe(t), work: work, progress: io.Discard}, 10_000_000, 2, 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(found) != 2 || found[0].Value <= 0 || found[1].Value < found[0].Value {
		t.Errorf("figures = %+v, want two times: until the first answer, and until all partitions are recovered; the second must not be shorter", found)
	}
	if left, err := os.ReadDir(work); err != nil || len(left) > 0 {
		t.Errorf("files after the measurement = %v, %v; want none", left, err)
	}
}

func TestVersionsAreComparedByCPUPerRecord(t *testing.T) {
	slow.Test(t)
	binary := buildTroupe(t)
	found, err := compareVersions(t.Context(), t.TempDir(), binary, binary, threeReplicas, 0, 2)
	if err != nil {
		t.Fatal(err)
	}
	if len(found) != 2 || found[0].Ratio.N != 2 || found[1].Ratio.N != 2 {
		t.Errorf("ratios = %+v, want one for produce and one for consume, each calculated from 2 rounds", found)
	}
}

func TestRegressionReportFailsAboveLimit(t *testing.T) {
	report := func(median float64) error {
		return regressed{Ratios: ratios{{Quantity: "CPU", Ratio: measure.Spread{Median: median, N: 1}}}, limit: 1.15}.failure()
	}
	if err := report(1.14); err != nil {
		t.Errorf("error with a ratio of 1.14 and a limit of 1.15 = %v, want none", err)
	}
	if report(1.16) == nil {
		t.Error("error with a ratio of 1.16 and a limit of 1.15 = nil, want one")
	}
	if (regressed{Ratios: ratios{{}}, limit: 1.15}).failure() == nil {
		t.Error("error without a measured ratio = nil, want one")
	}
}

func TestClientProgramsMeasureCPUTime(t *testing.T) {
	slow.Test(t)
	work := t.TempDir()
	programs := availablePrograms(t, work)
	for _, c := range clientComparisons(builds{work: work, troupe: buildTroupe(t)}, programs...)[1:] {
		c.load.records = 2000
		r, err := oneRound(t, c)
		if err != nil {
			t.Fatal(err)
		}
		for i, s := range append(r.tests, r.base) {
			if s.values[clientProduceCPU] <= 0 || s.values[clientConsumeCPU] <= 0 {
				t.Errorf("CPU time of client %d = %v, want values above 0", i, s.values)
			}
		}
	}
}

// availablePrograms returns the installed clients that are written in other languages than Go. It installs nothing.
func availablePrograms(t *testing.T, work string) (programs []program) {
	t.Helper()
	root, err := testbed.ModuleDir(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for file, build := range map[string]func(context.Context) (program, error){
		"/.ci/cache/librdkafka":                                func(ctx context.Context) (program, error) { return buildLibrdkafka(ctx, work) },
		"/bench/clients/java/target/classes/troupe/Load.class": buildJavaClient,
	} {
		if _, err := os.Stat(root + file); err != nil {
			continue
		}
		p, err := build(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		programs = append(programs, p)
	}
	return programs
}
