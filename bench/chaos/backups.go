package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/client"
)

const (
	// backupPause is the longest time between two backups.
	backupPause = 2 * time.Second
	// backupWithin limits the wait for the last backup after the faults, and the time of a restore. It is longer than a
	// cluster tries a backup that makes no progress.
	backupWithin = 2 * time.Minute
)

// backups makes one backup after the other during the faults, and deletes some of them. After the run, it restores backups
// into new clusters, and checks these (backups_check.go).
type backups struct {
	*run
	admin  *client.Client
	cancel context.CancelFunc
	cease  context.CancelFunc // no further backup begins
	ended  chan struct{}

	// These fields belong to the goroutine of repeat until it has ended.
	kept         []madeBackup
	made, failed int
	lastErr      error
}

type madeBackup struct {
	id           string
	asked, ended time.Duration // the moment that the backup shows lies between these times
}

// lacksBackups returns why a run cannot make backups, or "".
func lacksBackups(cfg *Config) string {
	switch {
	case cfg.External.Command != "" || len(cfg.Running.Admin) > 0 || cfg.UpgradeFrom != "":
		return "brokers of this version, which the run starts itself"
	case cfg.Orders == 0 || !slices.Contains(cfg.Workloads, workloadTransfers):
		return "the workload transfers, whose accounts it checks"
	}
	return ""
}

// backupFlags creates the directory for the backups of a run, and returns the flags that name it for a broker.
func backupFlags(cfg *Config) ([]string, error) {
	dir, err := filepath.Abs(filepath.Join(cfg.Dir, "backups"))
	if err != nil {
		return nil, err
	}
	return []string{"--set", "backup.url=" + dir, "--set", "store.delete.delay.ms=500"}, os.MkdirAll(dir, 0o700)
}

func (r *run) startBackups(ctx context.Context) (*backups, error) {
	admin, err := client.New(r.Cluster.Addresses()...)
	if err != nil {
		return nil, err
	}
	b := &backups{run: r, admin: admin, ended: make(chan struct{})}
	ctx, b.cancel = context.WithCancel(ctx)
	var faults context.Context
	faults, b.cease = context.WithCancel(ctx)
	go b.repeat(ctx, faults)
	return b, nil
}

// repeat makes backups until the context "faults" ends. The first one begins with the first fault.
func (b *backups) repeat(ctx, faults context.Context) {
	defer close(b.ended)
	random := rand.New(rand.NewPCG(b.cfg.Seed, 100))
	for err := testbed.Sleep(ctx, warmUp); err == nil; err = testbed.Sleep(faults, between(random, 0, backupPause)) {
		one, err := b.makeOne(ctx)
		if err != nil {
			b.failed, b.lastErr = b.failed+1, err
			if errors.Is(err, client.ErrBackupFailed) {
				b.event("%v", err)
			}
			continue
		}
		b.made, b.kept = b.made+1, append(b.kept, one)
		if earlier := len(b.kept) - 1; earlier > 0 && random.IntN(3) == 0 {
			i := random.IntN(earlier)
			_, _ = b.admin.DeleteBackup(faults, b.kept[i].id) // whatever the outcome, the other backups must stay whole
			b.kept = slices.Delete(b.kept, i, i+1)
		}
	}
}

func (b *backups) makeOne(ctx context.Context) (madeBackup, error) {
	asked := b.Now()
	asking, cancel := context.WithTimeout(ctx, 5*time.Second) // the broker that gets the request may be frozen
	defer cancel()
	number, err := b.admin.BeginBackup(asking, client.NewBackup{})
	if err != nil {
		return madeBackup{}, err
	}
	backup, err := b.admin.AwaitBackup(ctx, number, nil)
	return madeBackup{backup.ID, asked, b.Now()}, err
}

// finish waits for the end of the backup that has begun during the faults.
func (b *backups) finish(ctx context.Context) {
	b.cease()
	patience, cancel := testbed.Within(ctx, backupWithin)
	defer cancel()
	select {
	case <-b.ended:
	case <-patience.Done():
		b.report("the last backup has neither succeeded nor failed within %s", backupWithin)
	}
	b.close()
	b.event("%d backups were made during the faults, and %d attempts have failed", b.made, b.failed)
	b.Recorder.Work(b.Now(), "backups", int64(b.made), "backups that were made")
	if b.made == 0 {
		b.report("no backup could be made: %v", b.lastErr)
	}
}

func (b *backups) close() {
	b.cancel()
	<-b.ended
	_ = b.admin.Close() // nothing is left to send
}

func (b *backups) report(format string, args ...any) {
	b.Found.Add(history.Unhealed, history.Place{Topic: accountsTopic, Partition: -1}, format, args...)
}

// restore restores and checks two backups. The newest one builds on the most earlier ones. The slowest one was probably hit
// by a fault; a single broker gets it.
func (b *backups) restore(ctx context.Context) {
	if len(b.kept) == 0 {
		return
	}
	slowest := slices.MaxFunc(b.kept, func(x, y madeBackup) int { return cmp.Compare(x.ended-x.asked, y.ended-y.asked) })
	for i, one := range []madeBackup{b.kept[len(b.kept)-1], slowest} {
		brokers := []int{b.cfg.Brokers, 1}[i]
		found, err := b.restoreInto(ctx, one.id, fmt.Sprintf("restored-%d", i+1), brokers)
		if err != nil {
			b.report("restore of the backup %s: %v", one.id, err)
			continue
		}
		problems := found.check(slices.Concat(b.Load.History.Writers, b.Transfers.placed.History.Writers), one.asked)
		for _, problem := range problems {
			b.report("after the restore of the backup %s: %s", one.id, problem)
		}
		b.event("backup made from %.1f to %.1f s restored into a cluster of size %d: %d debits and credits, %d problems",
			one.asked.Seconds(), one.ended.Seconds(), brokers, found.count(accountsTopic), len(problems))
	}
}

// restoreInto restores a backup into a new cluster, and returns what clients find there.
func (b *backups) restoreInto(ctx context.Context, id, name string, brokers int) (*restored, error) {
	cfg := testbed.ClusterConfig{Binary: b.cfg.Binary, Dir: filepath.Join(b.cfg.Dir, name), Brokers: brokers, Environment: b.cfg.Environment}
	var err error
	if cfg.Flags, err = backupFlags(b.cfg); err != nil {
		return nil, err
	}
	cfg.Flags = append(cfg.Flags, b.tieringFlags()...)
	if err := os.Mkdir(cfg.Dir, 0o700); err != nil {
		return nil, err
	}
	cluster, err := testbed.StartCluster(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	admin, err := client.New(cluster.Addresses()...)
	if err != nil {
		return nil, err
	}
	defer admin.Close() //nolint:errcheck // nothing is left to send
	patience, cancel := testbed.Within(ctx, backupWithin)
	defer cancel()
	begun, err := admin.BeginRestore(patience, client.NewRestore{Backup: id})
	if err != nil {
		return nil, err
	}
	var last client.Restore
	ended, err := admin.AwaitRestore(patience, begun.Number, func(progress client.Restore) { last = progress })
	switch {
	case err != nil:
		return nil, fmt.Errorf("%d partitions are left, with the problems %q: %w", last.PartitionsLeft, last.Problems, err)
	case ended.Stopped || ended.Failure != "":
		return nil, fmt.Errorf("it has not succeeded: %s %q", ended.Failure, ended.Problems)
	}
	return readRestored(ctx, cluster.Addresses())
}
