package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

const trimHelp = `Trim deletes the oldest records of each partition, or of one. This cannot be undone. It shows the numbers of records,
and asks for confirmation; a script needs --yes. The numbers count offsets, so they include transaction markers and
records that compaction has removed. Like consume, trim stops at the first record of an open transaction.

--before is the first offset to keep, or the word end to delete all records, or a time. With a time, a partition
keeps its first record at or after that time, and all records that follow. A time is RFC 3339 (2026-01-31T09:00:00Z),
a date (2026-01-31, local time), milliseconds since 1970 (@1769850000000), or a duration before now (-90m, -7d).`

// trimFlags are the flags of troupe topic trim.
type trimFlags struct {
	before            string
	partition         int32
	dryRun, yes, json bool
}

// trimJSON is the plan and the result of troupe topic trim.
type trimJSON struct {
	Topic      string              `json:"topic"`
	DryRun     bool                `json:"dry_run"`
	Partitions []trimPartitionJSON `json:"partitions"`
}

type trimPartitionJSON struct {
	Partition int32       `json:"partition"`
	Start     wire.Offset `json:"log_start_offset"`
	NewStart  wire.Offset `json:"new_log_start_offset"`
	End       wire.Offset `json:"high_watermark"`
	Error     string      `json:"error,omitempty"`
}

func newTopicTrim(std streams, bootstrap *string) *cobra.Command {
	var flags trimFlags
	cmd := &cobra.Command{
		Use:   "trim NAME --before OFFSET|TIME",
		Short: "Delete the records below an offset or a time",
		Long:  trimHelp,
		Example: `  troupe topic trim orders --before -30d --dry-run
  troupe topic trim orders --partition 2 --before 1500
  troupe topic trim scratch --before end --yes`,
		Args: exactly("NAME"),

		ValidArgsFunction: completeTopics(bootstrap, 1),
	}
	set := cmd.Flags()
	set.StringVar(&flags.before, "before", "", "delete the records before this `offset` or time")
	set.Int32VarP(&flags.partition, "partition", "p", -1, "`number` of the only partition to trim; -1 for all")
	set.BoolVar(&flags.dryRun, "dry-run", false, "show what would be deleted, and change nothing")
	yesFlag(set, &flags.yes)
	jsonFlag(cmd, &flags.json)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		before, err := parseBoundary(cmd.Context(), "before", flags.before, std.now())
		switch {
		case flags.before == "":
			return usagef("--before is missing: give the first offset to keep, a time such as -7d, or the word end")
		case err != nil:
			return err
		case before.timestamp > std.now().UnixMilli():
			return usagef("--before %s is in the future; to delete all records, write --before end", flags.before)
		case flags.partition < -1:
			return usagef("--partition %d: write the number of a partition, or -1 for all", flags.partition)
		}
		trim := &trimJSON{Topic: args[0], DryRun: flags.dryRun}
		err = withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			return trim.plan(ctx, c, flags.partition, before)
		})
		if err != nil {
			return explain(err, hintFor(err, trim.Topic))
		}
		return flags.run(cmd.Context(), std, *bootstrap, trim)
	}
	return cmd
}

// run shows a plan, and carries it out after the confirmation.
func (f *trimFlags) run(ctx context.Context, std streams, bootstrap string, trim *trimJSON) error {
	if !f.json {
		if err := trim.writeTable(std.out); err != nil {
			return err
		}
	}
	var failed error
	if !f.dryRun && trim.records() > 0 {
		what := fmt.Sprintf("%s of %s will be deleted permanently.", plural(trim.records(), "record"), trim.Topic)
		if err := confirm(ctx, std, f.yes, what); err != nil {
			return err
		}
		err := withConnection(ctx, bootstrap, func(c *client.Client) error {
			failed = trim.apply(ctx, c)
			return nil
		})
		if err != nil {
			return err
		}
	}
	if f.json {
		return errors.Join(failed, writeJSON(std.out, trim))
	}
	verb := "deleted"
	if f.dryRun {
		verb = "would delete"
	}
	_, err := fmt.Fprintf(std.out, "%s %s of %s\n", verb, plural(trim.records(), "record"), trim.Topic)
	return errors.Join(failed, err)
}

// plan finds the new log start offsets. Records that arrive later are never deleted.
func (t *trimJSON) plan(ctx context.Context, c *client.Client, partition int32, before *boundary) error {
	if err := checkPartition(ctx, c, t.Topic, partition); err != nil {
		return err
	}
	numbers, err := partitionNumbers(ctx, c, t.Topic, partition)
	if err != nil {
		return err
	}
	if settings := visibleSettings(ctx, c, t.Topic); strings.TrimSpace(valueOf(settings, "cleanup.policy")) == "compact" {
		return fmt.Errorf("topic %s is only compacted: write a tombstone for each key to delete, or add delete to its cleanup.policy", t.Topic)
	}
	starts, err := t.offsets(ctx, c, numbers, client.OffsetQuery{Timestamp: client.Earliest})
	if err != nil {
		return err
	}
	ends, err := t.offsets(ctx, c, numbers, client.OffsetQuery{Timestamp: client.Latest, ReadUncommitted: true})
	if err != nil {
		return err
	}
	stable, err := t.offsets(ctx, c, numbers, client.OffsetQuery{Timestamp: client.Latest})
	var atTime []client.FoundOffset
	if err == nil && before.byTime() { // after the ends, so that the search covers all records below them
		atTime, err = t.offsets(ctx, c, numbers, client.OffsetQuery{Timestamp: before.timestamp, ReadUncommitted: true})
	}
	if err != nil {
		return err
	}
	for i, number := range numbers {
		start, end, offset := starts[i].Offset, ends[i].Offset, before.offset
		if offset > end {
			return fmt.Errorf("%v ends at offset %d, below %d; choose a partition with --partition, or delete all records with --before end",
				partitionRef{t.Topic, number}, end, offset)
		}
		if before.byTime() {
			offset = atTime[i].Offset
		}
		if offset = limitTo(end, offset); offset > stable[i].Offset { // no export has these records yet
			offset = stable[i].Offset
			note(ctx, "%v keeps its records from offset %d on: a transaction is open there; see \"troupe transaction list\"",
				partitionRef{t.Topic, number}, offset)
		}
		t.Partitions = append(t.Partitions, trimPartitionJSON{Partition: number, Start: start, NewStart: max(start, offset), End: end})
	}
	return nil
}

// offsets makes the same query for several partitions. It fails if any of them fails.
func (t *trimJSON) offsets(ctx context.Context, c *client.Client, numbers []int32, query client.OffsetQuery) ([]client.FoundOffset, error) {
	queries := make([]client.OffsetQuery, len(numbers))
	for i, number := range numbers {
		query.Topic, query.Partition = t.Topic, number
		queries[i] = query
	}
	found, err := c.ListOffsets(ctx, queries...)
	for i, one := range found {
		if one.Err != nil {
			return nil, fmt.Errorf("%v: %w", partitionRef{t.Topic, numbers[i]}, one.Err)
		}
	}
	return found, err
}

// apply deletes the records. A partition that fails does not stop the others.
func (t *trimJSON) apply(ctx context.Context, c *client.Client) error {
	var requests errgroup.Group
	requests.SetLimit(maxRequests)
	errs := make([]error, len(t.Partitions))
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if p.NewStart == p.Start {
			continue
		}
		requests.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, adminTimeout)
			defer cancel()
			if _, err := c.DeleteRecords(ctx, t.Topic, p.Partition, p.NewStart); err != nil {
				errs[i] = explain(err, "")
				p.NewStart, p.Error = p.Start, errs[i].Error()
			}
			return nil
		})
	}
	_ = requests.Wait() // the errors are in errs
	return errors.Join(errs...)
}

func (t *trimJSON) records() (sum int64) {
	for _, p := range t.Partitions {
		sum += int64(p.NewStart - p.Start)
	}
	return sum
}

func (t *trimJSON) writeTable(w io.Writer) error {
	var rows [][]string
	for _, p := range t.Partitions {
		rows = append(rows, []string{
			fmt.Sprint(p.Partition), fmt.Sprint(p.Start), fmt.Sprint(p.NewStart), grouped(int64(p.NewStart - p.Start)), grouped(int64(p.End - p.NewStart)),
		})
	}
	return writeTable(w, []string{"PARTITION", "START", "NEW START", "DELETE", "KEEP"}, rows)
}
