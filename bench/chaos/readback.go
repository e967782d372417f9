package chaos

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
)

// readAll reads all partitions with each library, as final readings, which begin after the last write.
func readAll(ctx context.Context, cfg *LoadConfig, begun time.Time) error {
	for _, library := range cfg.Libraries {
		if _, err := readOnce(ctx, cfg, library, begun, "the end", true); err != nil {
			return err
		}
	}
	return nil
}

// readOnce reads all partitions from their start to their end. It returns the number of offsets without a record.
func readOnce(ctx context.Context, cfg *LoadConfig, library Library, begun time.Time, when string, final bool) (missing int64, err error) {
	r, err := library.NewReader(cfg)
	if r == nil || err != nil {
		return 0, err
	}
	defer r.Close()
	// newTail notes in the history when the reading begins. All records that were acknowledged before that time must be
	// below the end offsets, so newTail comes before endOffsets.
	t := newTail(library.Name()+" at "+when, cfg, r, begun, final)
	ends, err := endOffsets(ctx, cfg)
	if err == nil {
		err = t.readTo(ctx, ends)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", library.Name(), err)
	}
	for _, end := range ends {
		missing += end
	}
	return missing - t.count, nil
}

// readTo reads each partition up to its end offset.
func (t *tail) readTo(ctx context.Context, ends []int64) error {
	for {
		behind := -1
		for partition, end := range ends {
			if t.next[partition] < end {
				behind = partition
			}
		}
		if behind < 0 {
			break
		}
		if err := t.poll(ctx); err != nil && ctx.Err() != nil {
			return fmt.Errorf("partition %d ends at %d, but was only read up to %d: %w", behind, ends[behind], t.next[behind], err)
		}
	}
	for partition, end := range ends {
		t.read[partition].End(time.Since(t.begun), end)
	}
	return nil
}

// endOffsets returns the high watermark of each partition. It repeats its request until all partitions have answered.
func endOffsets(ctx context.Context, cfg *LoadConfig) ([]int64, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(cfg.Addresses...), kgo.MetadataMinAge(metadataMinAge))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for {
		listed, err := kadm.NewClient(client).ListEndOffsets(ctx, cfg.Topic)
		if err == nil {
			err = listed.Error()
		}
		if err == nil {
			ends := make([]int64, cfg.Partitions)
			listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
			return ends, nil
		}
		if sleepErr := testbed.Sleep(ctx, 100*time.Millisecond); sleepErr != nil {
			return nil, fmt.Errorf("list the end offsets: %w", errors.Join(sleepErr, err))
		}
	}
}

// recordReplicas adds the replicas on the disks of stopped brokers to the history.
func recordReplicas(cluster *testbed.Cluster, cfg *LoadConfig, replicas func(partition int32) []int32, begun time.Time) error {
	for partition := range cfg.Partitions {
		place := history.Place{Topic: cfg.Topic, Partition: partition}
		brokers, starts := slices.Clone(replicas(partition)), make(map[int32]int64)
		for _, broker := range brokers {
			m := cluster.Member(broker)
			if m == nil {
				return fmt.Errorf("%s has a replica on broker %d, which is not in this run", place, broker)
			}
			if cfg.Tiered {
				var err error
				if starts[broker], err = localStart(m.Data(), place); err != nil {
					return err
				}
			}
		}
		slices.SortStableFunc(brokers, func(a, b int32) int { return cmp.Compare(starts[a], starts[b]) })
		for _, broker := range brokers {
			batches, damage, err := readReplica(cluster.Member(broker), place)
			if err != nil {
				return err
			}
			batches = slices.DeleteFunc(batches, func(b history.Batch) bool { return b.Last < starts[broker] })
			cfg.Recorder.Replica(time.Since(begun), broker, place, starts[broker], batches, damage)
		}
	}
	return nil
}

// readReplica returns the batches in the segments of a partition, and a description of the last damaged place. The
// description is "" if no segment is damaged.
func readReplica(m *testbed.Member, place history.Place) (batches []history.Batch, damage string, err error) {
	dir := filepath.Join(m.Data(), fmt.Sprintf("%s-%d", place.Topic, place.Partition))
	files := make(map[string]*os.File)
	defer func() {
		for _, f := range files {
			_ = f.Close() // an error cannot matter, since the file was only read
		}
	}()
	err = storage.Dump(disk.OSFS{}, dir, storage.DumpOptions{}, func(d storage.Dumped) error {
		if filepath.Ext(d.File) != ".log" {
			return nil
		}
		if d.Damage != nil {
			damage = fmt.Sprintf("%s at %d: %v", filepath.Base(d.File), d.Position, d.Damage)
			return nil //nolint:nilerr // the check of the history finds the missing batches
		}
		f, err := openOnce(files, d.File)
		if err != nil {
			return err
		}
		sum, err := sumOf(f, d.Position, int64(d.Batch.Size()))
		batches = append(batches, history.Batch{
			Base: int64(d.Batch.BaseOffset), Last: int64(d.Batch.LastOffset()), Epoch: int32(d.Batch.LeaderEpoch), Sum: sum,
		})
		return err
	})
	if errors.Is(err, os.ErrNotExist) {
		// A missing replica counts as empty. If clients have read records from the partition, the check of the history
		// reports this replica as diverged.
		return nil, "", nil
	}
	return batches, damage, err
}

func openOnce(files map[string]*os.File, name string) (*os.File, error) {
	if f := files[name]; f != nil {
		return f, nil
	}
	f, err := os.Open(name)
	if err == nil {
		files[name] = f
	}
	return f, err
}

func sumOf(f io.ReaderAt, at, size int64) (uint64, error) {
	hash := sha256.New()
	if _, err := io.Copy(hash, io.NewSectionReader(f, at, size)); err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(hash.Sum(nil)), nil
}
