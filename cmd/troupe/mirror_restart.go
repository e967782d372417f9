package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// mirrorRestart has the arguments of mirror restart.
type mirrorRestart struct {
	topics     []string
	partitions []int32
	offset     int64
	yes        bool
}

func newMirrorRestart(std streams, bootstrap *string) *cobra.Command {
	var r mirrorRestart
	cmd := &cobra.Command{
		Use:   "restart NAME [TOPIC...]",
		Short: "Delete the records of stopped partitions, and copy them again",
		Long: `Restart empties the stopped partitions of some or all topics of a mirror, and copies them again from the source. It
shows what it deletes, and asks for confirmation. Partitions that have not stopped stay as they are.

A stopped partition may have records that the source does not have. "troupe mirror status" names their offsets. Save
them first with "troupe consume", or keep the topic as it is with "troupe mirror promote --force". Restart deletes
nothing while the source does not answer.`,
		Example: "  troupe mirror restart old orders\n  troupe mirror restart old archive --partition 3 --offset 120000",
		Args:    oneOrMore("NAME"),

		ValidArgsFunction: completeMirrorAndTopics(bootstrap),
	}
	cmd.Flags().Int32SliceVar(&r.partitions, "partition", nil, "restart only the partitions with these `numbers`")
	cmd.Flags().Int64Var(&r.offset, "offset", 0, "first `offset` to copy, for one partition; the default is the source's first")
	yesFlag(cmd.Flags(), &r.yes)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch r.topics = args[1:]; {
		case r.offset < 0:
			return usagef("--offset cannot be negative")
		case len(r.partitions) > 0 && len(r.topics) != 1:
			return usagef("--partition needs exactly one TOPIC")
		}
		return withMirror(cmd.Context(), *bootstrap, args, func(c *client.Client, m *client.MirrorStatus) error {
			return r.run(cmd.Context(), std, c, m)
		})
	}
	return cmd
}

func (r *mirrorRestart) run(ctx context.Context, std streams, c *client.Client, m *client.MirrorStatus) error {
	changes, rows := r.plan(m)
	switch {
	case len(rows) == 0:
		return fmt.Errorf("none of these partitions has a stop that a restart ends; \"troupe mirror status %s\" shows their state", m.Name)
	case len(rows) > 1 && r.offset > 0:
		return usagef("--offset is for one partition, but %d have stopped: give a TOPIC and --partition", len(rows))
	}
	if err := writeTable(std.out, []string{"TOPIC", "PARTITION", "OFFSETS TO DELETE"}, rows); err != nil {
		return err
	}
	for _, line := range partitionProblems(readOnlyTopics(m, r.topics), false) {
		note(ctx, "not restarted, but may still stop: %s", line)
	}
	question := fmt.Sprintf("This deletes all records of %s in this cluster, also those that the source does not have.",
		plural(int64(len(rows)), "partition"))
	if err := confirm(ctx, std, r.yes, question); err != nil {
		return err
	}
	return forEach(ctx, changes, func(change client.MirrorChange) error {
		if err := c.ChangeMirror(ctx, change); err != nil {
			return explainMirror(err)
		}
		_, err := fmt.Fprintf(std.out, "restarted %s of %s\n", plural(int64(len(change.Partitions)), "partition"), printable(change.Topics[0]))
		return err
	})
}

// plan returns a change for each topic, and a row for each partition. The changes name their partitions, so a partition
// that stops during the question keeps its records.
func (r *mirrorRestart) plan(m *client.MirrorStatus) (changes []client.MirrorChange, rows [][]string) {
	for _, t := range readOnlyTopics(m, r.topics) {
		change := client.MirrorChange{Name: m.Name, Action: wire.MirrorRestart, Topics: []string{t.Name}, Offset: wire.Offset(r.offset)}
		for number, p := range t.Partitions {
			if p.Restartable && (len(r.partitions) == 0 || slices.Contains(r.partitions, int32(number))) {
				change.Partitions = append(change.Partitions, int32(number))
				rows = append(rows, []string{t.Name, fmt.Sprint(number), storedOffsets(&p)})
			}
		}
		if len(change.Partitions) > 0 {
			changes = append(changes, change)
		}
	}
	return changes, rows
}

func storedOffsets(p *wire.MirroredPartition) string {
	switch p.End {
	case wire.NoOffset:
		return "all"
	case p.Start:
		return "none"
	}
	return fmt.Sprintf("%d to %d", p.Start, p.End-1)
}
