package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/bench/measure"
)

// speeds has the speeds of Troupe and of cp in each round, in MB/s.
type speeds struct {
	troupe, cp, percent []float64
	disturbance         string
}

// measureSpeed compares a backup with a copy of the logs, and a restore with a copy of the backup.
func (z *backupSizes) measureSpeed(ctx context.Context, b *bench) ([]figure, error) {
	var backups, restores speeds
	err := withFilledBroker(ctx, b, z.gb, func(source *backedUp, store string) error {
		logs, err := filepath.Glob(filepath.Join(source.data, "*", defaultWorkload().topic+"-*"))
		if err != nil {
			return err
		}
		for range z.rounds {
			var id string
			var bytes int64
			err := z.race(ctx, b, &backups, source, logs, func() (int64, error) {
				backup, err := source.backUp(ctx, true)
				id, bytes = backup.ID, backup.Bytes
				return bytes, err
			})
			if err != nil {
				return err
			}
			target, err := startBackedUp(ctx, b, "--set", "backup.url="+store)
			if err != nil {
				return err
			}
			err = target.explain(z.race(ctx, b, &restores, target, []string{store}, func() (int64, error) { return bytes, target.restore(ctx) }))
			target.close()
			if err != nil {
				return err
			}
			if _, err := source.admin.DeleteBackup(ctx, id); err != nil {
				return err
			}
		}
		return nil
	})
	return slices.Concat(backups.figures("backup"), restores.figures("restore")), err
}

// race adds a round to the speeds. The function work returns the bytes that the broker has copied from the sources. The
// broker and cp take turns in being first.
func (z *backupSizes) race(ctx context.Context, b *bench, all *speeds, s *backedUp, sources []string, work func() (int64, error)) error {
	target, err := os.MkdirTemp(b.work, "cp-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(target) //nolint:errcheck // a temporary directory
	var megabytesPerSecond [2]float64
	for turn := range 2 {
		side := (turn + len(all.cp)) % 2
		bytes, err := z.prepare(sources)
		if err = errors.Join(err, runTool(ctx, "sync", "--file-system", target)); err != nil {
			return err
		}
		begun := time.Now()
		if side == 0 {
			var cost measure.Cost
			cost, err = measureCost(s.pids(), nil, func() (err error) { bytes, err = work(); return err })
			begun, all.disturbance = time.Now().Add(-cost.Elapsed), cmp.Or(all.disturbance, cost.Disturbance())
		} else if err = runTool(ctx, "cp", slices.Concat([]string{"--recursive", "--reflink=never"}, sources, []string{target})...); err == nil {
			err = runTool(ctx, "sync", "--file-system", target)
		}
		if err != nil {
			return err
		}
		megabytesPerSecond[side] = float64(bytes) / 1e6 / time.Since(begun).Seconds()
	}
	all.troupe, all.cp = append(all.troupe, megabytesPerSecond[0]), append(all.cp, megabytesPerSecond[1])
	all.percent = append(all.percent, 100*megabytesPerSecond[0]/megabytesPerSecond[1])
	return nil
}

// prepare removes the files in some directories from the page cache, or with --warm reads them. It returns their size.
func (z *backupSizes) prepare(sources []string) (bytes int64, err error) {
	visit := func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil && z.warm {
			err = readThrough(name)
		} else if err == nil {
			err = measure.DropFromCache(name)
		}
		if errors.Is(err, fs.ErrNotExist) { // the broker has removed a temporary file
			return nil
		} else if err == nil {
			bytes += info.Size()
		}
		return err
	}
	for _, dir := range sources {
		err = errors.Join(err, filepath.WalkDir(dir, visit))
	}
	return bytes, err
}

func readThrough(name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, file)
	return errors.Join(err, file.Close())
}

func (s *speeds) figures(what string) []figure {
	return []figure{
		spreadOf(what, s.troupe, "MB/s", s.disturbance),
		spreadOf("cp and sync beside the "+what, s.cp, "MB/s", ""),
		spreadOf("speed of the "+what, s.percent, "% of cp", s.disturbance),
	}
}

// spreadOf returns the median of several rounds as a figure.
func spreadOf(name string, values []float64, unit, disturbance string) figure {
	spread := measure.NewSpread(values)
	note := fmt.Sprintf("median of %d; from %.4g to %.4g", spread.N, spread.Min, spread.Max)
	if disturbance != "" {
		note += "; disturbed: " + disturbance
	}
	return figure{Name: name, Value: spread.Median, Unit: unit, Note: note}
}
