package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// serialSection is work that only one core can do at a time. Its CPU time therefore caps the rate of records on a machine of any size.
//
// The benchmarks find a section in the CPU profiles of three loaded brokers. Alone in a loop, it would have warm caches, and would lack the
// work that it does for other packages, such as waking actors.
type serialSection struct {
	name      string
	functions string  // regular expression; a sample counts if its stack has such a function
	passes    float64 // how often a record with three replicas passes such a section
	mutex     bool    // whether only the time counts for which a mutex is held
}

// outsideMutex matches what a function does before it has locked a mutex, or after it has unlocked it.
var outsideMutex = regexp.MustCompile(`Mutex\)\.(lock|unlock)Slow|runtime\.newproc`)

// How many small records a second can each serial section of a directory, a link, a connection or a broker take?
func BenchmarkSerialSectionsOfManyPartitions(b *testing.B) {
	measureSections(b, workload{partitions: 300, producers: 300 * batchesInFlight}, []serialSection{
		{name: "committer", functions: `storage\.\(\*committer\)\.run`, passes: 3},
		// These two goroutines work for each log, not for each record. Together they have enough samples.
		{name: "syncer-and-tails", functions: `storage\.\(\*(syncer|tailWriter)\)\.run`, passes: 3},
		{name: "journal-mutex", functions: `\(\*sharedJournal\)\.(offer|add|advanceHead)\b|\(\*committer\)\.take`, passes: 3, mutex: true},
		// A profile cannot tell the bulk link from the control link. So these three add the time for a record's acknowledgement, and are too low.
		{name: "link-reader", functions: `peer\.\(\*link\)\.read\b`, passes: 2},
		{name: "link-writer", functions: `peer\.\(\*link\)\.write\b`, passes: 2},
		{name: "link-mutex", functions: `peer\.\(\*queue\)\.`, passes: 2, mutex: true},
		{name: "connection", functions: `kafka\.\(\*conn\)\.serve\b`, passes: 1},
		// The second function adds the appends for which no connection has lent its goroutine.
		{name: "lending", functions: `\(\*Partitions\)\.lend\b|\(\*replicaActor\)\.onProduce\b`, passes: 1},
		{name: "broker-mutexes", functions: `\(\*dispatcher\)\.(schedule|next)\b|\(\*Remotes\)\.process\b`, passes: 3, mutex: true},
	})
}

// How many small records a second can the replica actor of one leader take?
func BenchmarkSerialSectionsOfOnePartition(b *testing.B) {
	measureSections(b, workload{partitions: 1, producers: 300}, []serialSection{
		{name: "leader", functions: `\(\*replicaActor\)\.leading\b`, passes: 1},
	})
}

// measureSections runs the closed loop of the scenario "small". For each section, it reports the records that pass in a second of the
// section's own CPU time, and its share in the CPU time of the brokers. TMPDIR chooses the disk.
func measureSections(b *testing.B, w workload, sections []serialSection) {
	b.Helper()
	binary, err := troupeOnce()
	if err != nil {
		b.Fatal(err)
	}
	cluster, err := testbed.StartCluster(b.Context(), testbed.ClusterConfig{Binary: binary, Dir: b.TempDir(), Brokers: smallBrokers})
	if err != nil {
		b.Fatal(err)
	}
	defer cluster.Close()
	w.topic = "serial"
	w.replicas = smallBrokers
	w.valueBytes = 1000
	producers, err := startSmallProducers(b.Context(), systemOf(cluster, true), w)
	if err != nil {
		b.Fatal(err)
	}
	defer producers.close()
	if _, err := producers.closedLoop(b.Context(), 6*time.Second); err != nil { // the directories create their journals
		b.Fatal(err)
	}
	var records int
	var profiles []string
	for b.Loop() {
		n, files := profileProducers(b, cluster, producers, 12*time.Second)
		records += n
		profiles = append(profiles, files...)
	}
	stacks := readStacks(b, profiles)
	total := serialSection{}.cpuIn(stacks)
	for _, s := range sections {
		cpu := s.cpuIn(stacks)
		if cpu == 0 {
			b.Errorf("%s: no sample has a function that matches %s", s.name, s.functions)
			continue
		}
		b.ReportMetric(s.passes*float64(records)/cpu.Seconds(), s.name+"-records/s")
		b.ReportMetric(100*cpu.Seconds()/total.Seconds(), s.name+"-%")
	}
	b.ReportMetric(micros(total)/float64(records), "broker-µs/record")
	b.ReportMetric(0, "ns/op") // hides the fixed duration
}

// profileProducers runs the closed loop, and returns the number of records and a file with the CPU profile of each broker.
func profileProducers(b *testing.B, cluster *testbed.Cluster, producers smallProducers, duration time.Duration) (records int, files []string) {
	b.Helper()
	var profiling errgroup.Group
	for _, m := range cluster.Members {
		file := filepath.Join(b.TempDir(), "cpu.pprof")
		files = append(files, file)
		profiling.Go(func() error { return saveCPUProfile(b.Context(), m.Admin(), duration, file) })
	}
	took, err := producers.closedLoop(b.Context(), duration)
	if err := errors.Join(err, profiling.Wait()); err != nil {
		b.Fatal(err)
	}
	return len(took), files
}

// readStacks returns the CPU time of each stack in the profiles. A stack has one function in each line.
func readStacks(b *testing.B, profiles []string) map[string]time.Duration {
	b.Helper()
	out, err := exec.CommandContext(b.Context(), "go", append([]string{"tool", "pprof", "-traces", "-unit=ms"}, profiles...)...).Output()
	if err != nil {
		b.Fatalf("go tool pprof: %v", err)
	}
	stacks := map[string]time.Duration{}
	for _, trace := range regexp.MustCompile(`(?m)^-+\+-+$`).Split(string(out), -1)[1:] {
		value, stack, found := strings.Cut(strings.TrimSpace(trace), " ")
		if !found {
			continue // the end of the output
		}
		cpu, err := time.ParseDuration(value)
		if err != nil {
			b.Fatalf("read a stack of go tool pprof: %v", err)
		}
		stacks[stack] += cpu
	}
	return stacks
}

func (s serialSection) cpuIn(stacks map[string]time.Duration) (sum time.Duration) {
	functions := regexp.MustCompile(s.functions)
	for stack, cpu := range stacks {
		if functions.MatchString(stack) && (!s.mutex || !outsideMutex.MatchString(stack)) {
			sum += cpu
		}
	}
	return sum
}
