package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire/jsonl"
)

func newLogRescue() *cobra.Command {
	var uncommitted bool
	cmd := &cobra.Command{
		Use:   "rescue JOURNAL DIRECTORY",
		Short: "Save the records of a damaged journal that their partitions lack",
		Long: `Rescue reads a file journal.*.damaged, and saves each intact record that its partition lacks. It compares the
journal with the partitions beside it, so leave the file in its log directory. For each topic, rescue writes
DIRECTORY/TOPIC.jsonl, which "troupe produce TOPIC --json --keep-partitions" reads. It replaces no file.

Run it once the cluster is healthy, because replicas copy their missing records from other brokers. Look at the
records before you produce them: a journal can also have records that were never acknowledged, or were removed on
purpose: by retention, compaction or a change of the leader, or with their topic. The produced records get new
offsets. In a compacted topic, they replace newer records of their keys.

Rescue leaves out the records of a transaction unless the journal also has its commit.`,
		Example: `  troupe log rescue troupe-data/journal.*.damaged rescued
  troupe produce orders --json --keep-partitions < rescued/orders.jsonl`,
		Args: exactly("JOURNAL", "DIRECTORY"),
	}
	cmd.Flags().BoolVar(&uncommitted, "read-uncommitted", false, "also save records of open and aborted transactions")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		logs, err := storage.RescueJournal(disk.OSFS{}, args[0])
		if err != nil {
			return fmt.Errorf("read %s: %w", args[0], err)
		}
		if _, err := os.Stat(filepath.Join(filepath.Dir(args[0]), "meta.json")); err != nil {
			note(cmd.Context(), "%s is not in its log directory, so all its records are saved, also those that the partitions have", args[0])
		}
		r := rescuer{dir: args[1], uncommitted: uncommitted}
		return r.saveAll(cmd.Context(), cmd.OutOrStdout(), logs)
	}
	return cmd
}

// rescuer writes the files of troupe log rescue.
type rescuer struct {
	dir         string
	uncommitted bool  // also save the records of transactions without a commit
	leftOut     int64 // number of such records that were not saved
}

func (r *rescuer) saveAll(ctx context.Context, out io.Writer, logs []storage.RescuedLog) error {
	if len(logs) == 0 {
		_, err := fmt.Fprintln(out, "the partitions have all intact records of the journal")
		return err
	}
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	for len(logs) > 0 && ctx.Err() == nil {
		n := 1
		for n < len(logs) && logs[n].Topic == logs[0].Topic {
			n++
		}
		name := filepath.Join(r.dir, logs[0].Topic+".jsonl")
		saved, err := r.saveTopic(name, logs[:n])
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(out, "%s: %s\n", name, plural(saved, "record")); err != nil {
			return err
		}
		logs = logs[n:]
	}
	if r.leftOut > 0 {
		note(ctx, "left out %s of transactions without a commit in the journal; --read-uncommitted also saves these", plural(r.leftOut, "record"))
	}
	return ctx.Err()
}

// saveTopic durably writes a new file, since the operator may delete the journal next. It returns the number of records.
func (r *rescuer) saveTopic(name string, logs []storage.RescuedLog) (saved int64, err error) {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return 0, fmt.Errorf("%s exists already: choose another directory", name)
	} else if err != nil {
		return 0, err
	}
	out := bufio.NewWriterSize(file, outputBytes)
	for i := 0; i < len(logs) && err == nil; i++ {
		var n int64
		n, err = r.writeLog(out, logs[i])
		saved += n
	}
	if err = errors.Join(err, out.Flush(), file.Sync(), file.Close()); err != nil {
		return 0, errors.Join(err, os.Remove(name)) // a part must not pass for the whole
	}
	return saved, disk.OSFS{}.SyncDir(r.dir)
}

func (r *rescuer) writeLog(out io.Writer, log storage.RescuedLog) (saved int64, err error) {
	var text []byte
	for _, batch := range log.Batches {
		if batch.Uncommitted && !r.uncommitted {
			r.leftOut += int64(batch.Header.Count)
			continue
		}
		records, err := batch.Records()
		if err != nil {
			return saved, fmt.Errorf("read offset %d of %s-%d: %w", batch.Header.BaseOffset, log.Topic, log.Partition, err)
		}
		for _, found := range records {
			line := jsonl.Line{
				Topic: log.Topic, Partition: log.Partition, Offset: int64(found.Offset), Timestamp: found.Timestamp,
				Key: jsonl.Part{Bytes: found.Key}, Value: jsonl.Part{Bytes: found.Value}, Headers: found.Headers,
			}
			text = line.Append(text[:0])
			if _, err := out.Write(text); err != nil {
				return saved, err
			}
			saved++
		}
	}
	return saved, nil
}
