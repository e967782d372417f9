package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/troupe-mq/troupe/bench/measure"
	"github.com/troupe-mq/troupe/bench/testbed"
	troupe "github.com/troupe-mq/troupe/wire/client"
)

// backupSizes has the flags of the scenario "backup".
type backupSizes struct {
	gb         float64
	memoryGB   []float64
	partitions int32
	rounds     int
	duration   time.Duration
	warm       bool
}

func backupScenario() scenario {
	var z backupSizes
	s := figuresScenario("backup", "Measure backups and restores of one broker", []measurement{
		{"speed", "backup and restore with a directory, compared with cp and sync", z.measureSpeed},
		{"latency", "latency of a producer, and the longest transaction, with and without backups", z.measureLatency},
		{"requests", "requests to a mock of S3 for a second backup of idle partitions", z.measureRequests},
		{"memory", "largest memory of the broker during a backup and a restore; needs twice the size in TMPDIR", z.measureMemory},
	})
	common, run := s.flags, s.run
	s.flags = func(set *pflag.FlagSet) {
		common(set)
		set.Float64Var(&z.gb, "gb", 2, "size of the records for speed and latency, in GB")
		set.Float64SliceVar(&z.memoryGB, "memory-gb", []float64{1, 10}, "sizes of the records for memory, in GB")
		set.Int32Var(&z.partitions, "partitions", manyPartitions, "number of idle partitions for requests")
		set.IntVar(&z.rounds, "rounds", 5, "number of rounds for speed and latency")
		set.DurationVar(&z.duration, "duration", 5*time.Second, "duration of each half of a round for latency")
		set.BoolVar(&z.warm, "warm", false, "for speed, read the sources from the page cache instead of the disk")
	}
	s.run = func(ctx context.Context, b *bench) (report, error) {
		if z.gb <= 0 || z.partitions < 1 || z.rounds < 1 || z.duration < 10*time.Millisecond {
			return nil, errors.New("--gb, --partitions and --rounds must be above 0, and --duration at least 10ms")
		}
		return run(ctx, b)
	}
	return s
}

// backedUp is a broker that has a place for backups.
type backedUp struct {
	*system
	admin *troupe.Client
}

// startBackedUp starts an empty broker with flags that set its backup.url.
func startBackedUp(ctx context.Context, b *bench, flags ...string) (*backedUp, error) {
	binary, err := b.troupe(ctx)
	if err != nil {
		return nil, err
	}
	s, err := startTroupe(ctx, binary, b.work, 1, true, flags...)
	if err != nil {
		return nil, err
	}
	admin, err := troupe.New(s.addresses...)
	if err != nil {
		s.close()
		return nil, err
	}
	return &backedUp{s, admin}, nil
}

// withFilledBroker calls work with a broker that has records of 1 KB in 16 partitions, and with the directory for its backups.
func withFilledBroker(ctx context.Context, b *bench, gb float64, work func(s *backedUp, store string) error) error {
	store, err := os.MkdirTemp(b.work, "store-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(store) //nolint:errcheck // a temporary directory
	s, err := startBackedUp(ctx, b, "--set", "backup.url="+store, "--set", "store.delete.delay.ms=0")
	if err != nil {
		return err
	}
	defer s.close()
	w := defaultWorkload()
	w.valueBytes, w.partitions, w.producers = 1000, 16, 2
	w.records = int64(gb * 1e6 / 1.05) // sendBatches adds a twentieth to warm up
	if _, err := sendBatches(ctx, s.system, w); err != nil {
		return s.explain(fmt.Errorf("write %g GB: %w", gb, err))
	}
	return s.explain(work(s, store))
}

func (s *backedUp) close() {
	_ = s.admin.Close() // nothing is left to send
	s.system.close()
}

// backUp makes a backup, and returns soon after its end.
func (s *backedUp) backUp(ctx context.Context, full bool) (troupe.Backup, error) {
	number, err := s.admin.BeginBackup(ctx, troupe.NewBackup{Full: full})
	if err == nil {
		err = s.await(ctx, func(status *troupe.BackupStatus) bool { return max(status.LastNumber, status.Failed.Number) >= number })
	}
	if err != nil {
		return troupe.Backup{}, err
	}
	return s.admin.AwaitBackup(ctx, number, nil)
}

// restore restores the newest backup, and returns soon after the end of the restore.
func (s *backedUp) restore(ctx context.Context) error {
	begun, err := s.admin.BeginRestore(ctx, troupe.NewRestore{})
	if err != nil {
		return err
	}
	var last troupe.Restore
	err = s.await(ctx, func(status *troupe.BackupStatus) bool {
		last = status.Restore
		return last.Number == begun.Number && (last.Stopped || !last.Runs())
	})
	if last.Stopped || last.Failure != "" {
		return fmt.Errorf("the restore has failed: %s %q", last.Failure, last.Problems)
	}
	return err
}

// await asks more often than the client's own methods, whose pauses would count as time of the backup.
func (s *backedUp) await(ctx context.Context, done func(*troupe.BackupStatus) bool) error {
	for {
		status, err := s.admin.BackupStatus(ctx)
		if err != nil || done(status) {
			return err
		}
		if err := testbed.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// measureMemory uses a new process for each backup and each restore, so that earlier work leaves no memory behind.
func (z *backupSizes) measureMemory(ctx context.Context, b *bench) (found []figure, err error) {
	watch := func(name string, s *backedUp, work func() error) error {
		before, peak, err := peakMemory(s.pids()[0], work)
		found = append(found, figure{Name: name, Value: peak, Unit: "MiB", Note: fmt.Sprintf("%.0f MiB before it", before)})
		return err
	}
	for _, gb := range z.memoryGB {
		err := withFilledBroker(ctx, b, gb, func(source *backedUp, store string) error {
			if err := errors.Join(source.processes[0].Stop(), source.restartKilled(ctx)); err != nil {
				return err
			}
			err := watch(fmt.Sprintf("largest memory during a backup of %g GB", gb), source, func() error {
				_, err := source.backUp(ctx, true)
				return err
			})
			if err != nil {
				return err
			}
			source.system.close() // frees its disk space
			target, err := startBackedUp(ctx, b, "--set", "backup.url="+store)
			if err != nil {
				return err
			}
			defer target.close()
			return target.explain(watch(fmt.Sprintf("largest memory during a restore of %g GB", gb), target, func() error { return target.restore(ctx) }))
		})
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

func residentMiB(pid int) (float64, error) {
	bytes, err := measure.ResidentBytes(pid)
	return float64(bytes) / (1 << 20), err
}

// peakMemory returns the memory of a process before some work, and the largest one during it, in MiB.
func peakMemory(pid int, work func() error) (before, peak float64, err error) {
	look := func() error {
		now, err := residentMiB(pid)
		peak = max(peak, now)
		return err
	}
	if err := look(); err != nil {
		return 0, 0, err
	}
	before = peak
	stop := repeatUntilStopped(5*time.Millisecond, look)
	err = errors.Join(work(), stop(), look())
	return before, peak, err
}

// repeatUntilStopped calls step at least once, in a goroutine and with pauses, until it fails. The returned function waits for
// the present step, and returns its error.
func repeatUntilStopped(pause time.Duration, step func() error) (stop func() error) {
	running, cancel := context.WithCancel(context.Background())
	result := make(chan error, 1)
	go func() {
		err := step()
		for err == nil && testbed.Sleep(running, pause) == nil && running.Err() == nil {
			err = step()
		}
		result <- err
	}()
	return func() error {
		cancel()
		return <-result
	}
}
