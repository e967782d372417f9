package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// electionJSON is the output of topic elect-leaders --json for a partition.
type electionJSON struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Elected   bool   `json:"elected"`
	Error     string `json:"error"` // "" if the partition has a new leader or needed none
}

func newTopicElectLeaders(std streams, bootstrap *string) *cobra.Command {
	var (
		partitions           []int32
		unclean, yes, asJSON bool
	)
	cmd := &cobra.Command{
		Use:   "elect-leaders [NAME...]",
		Short: "Make the preferred replicas the leaders of their partitions",
		Long: `Elect-leaders makes the preferred replica the leader of each partition. The preferred replica is the first one that
"troupe topic describe" shows in the column REPLICAS. The controller does the same without this command, usually within
a minute after the replica's broker is available again. Without a name, the command applies to all topics.

With --unclean, a partition without a leader gets a live replica as its leader, even if this replica lacks committed
records. Records that the new leader does not have are lost, even if consumers have read them.`,
		Example: `  troupe topic elect-leaders
  troupe topic elect-leaders orders --partition 0 --partition 3
  troupe topic elect-leaders orders --unclean --yes`,
		Args: cobra.ArbitraryArgs,

		ValidArgsFunction: completeTopics(bootstrap, anyNumber),
	}
	cmd.Flags().Int32SliceVar(&partitions, "partition", nil, "only the partition of this `number`; may be repeated")
	cmd.Flags().BoolVar(&unclean, "unclean", false, "if a partition has no leader, elect a live replica that may lack committed records")
	yesFlag(cmd.Flags(), &yes)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if len(partitions) > 0 && len(names) != 1 {
			return usagef("--partition needs the name of one topic")
		}
		if unclean {
			if err := confirmUnclean(cmd.Context(), std, *bootstrap, yes, names, partitions); err != nil {
				return err
			}
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			asked, err := partitionsToElect(ctx, c, names, partitions)
			if err != nil {
				return explain(err, hintFor(err, nameInError(err, names)))
			}
			if asked != nil && len(asked) == 0 {
				return nil
			}
			outcomes, err := c.ElectLeaders(ctx, unclean, asked...)
			if err != nil {
				return explain(err, "")
			}
			return printElections(cmd, outcomes, asJSON)
		})
	}
	return cmd
}

// confirmUnclean names the replicas that an unclean election would ignore, and asks for confirmation.
func confirmUnclean(ctx context.Context, std streams, bootstrap string, yes bool, names []string, partitions []int32) error {
	const warning = "Records that the new leaders do not have will be lost."
	if err := requireTerminal(std, yes, warning); err != nil {
		return err
	}
	err := withClient(ctx, bootstrap, func(ctx context.Context, c *client.Client) error {
		topics, _ := c.DescribeTopics(ctx, names...) // the election reports unknown topics, and needs no right to describe them
		_, err := fmt.Fprint(std.err, ignoredReplicas(topics, partitions))
		return err
	})
	if err != nil {
		return err
	}
	return confirm(ctx, std, yes, warning)
}

// ignoredReplicas returns a line for each broker with an offline replica of a partition that has no leader.
func ignoredReplicas(topics []client.Topic, partitions []int32) string {
	var brokers []int32
	for i := range topics {
		for _, p := range topics[i].Partitions {
			if p.Leader < 0 && (len(partitions) == 0 || slices.Contains(partitions, p.Partition)) {
				brokers = append(brokers, p.Offline...)
			}
		}
	}
	slices.Sort(brokers)
	var lines strings.Builder
	for _, id := range slices.Compact(brokers) {
		fmt.Fprintf(&lines, "Broker %d has offline replicas, which may have more records than the new leaders. "+
			"If you can, start it with its disks first.\n", id)
	}
	return lines.String()
}

// partitionsToElect returns the partitions that the command line names, or nil for all partitions of the cluster.
func partitionsToElect(ctx context.Context, c *client.Client, names []string, partitions []int32) ([]client.PartitionName, error) {
	if len(names) == 0 {
		return nil, nil
	}
	asked := []client.PartitionName{}
	if len(partitions) > 0 {
		for _, p := range partitions {
			asked = append(asked, client.PartitionName{Topic: names[0], Partition: p})
		}
		return asked, nil
	}
	topics, err := c.DescribeTopics(ctx, names...)
	for i := range topics {
		for _, p := range topics[i].Partitions {
			asked = append(asked, client.PartitionName{Topic: topics[i].Name, Partition: p.Partition})
		}
	}
	return asked, err
}

// printElections writes the results. A partition that needs no election is not a failure.
func printElections(cmd *cobra.Command, outcomes []client.PartitionOutcome, asJSON bool) error {
	shown := []electionJSON{}
	var rows [][]string
	elected, failed := 0, 0
	for _, o := range outcomes {
		one := electionJSON{Topic: o.Topic, Partition: o.Partition, Elected: o.Err == nil}
		row := []string{o.Topic, strconv.Itoa(int(o.Partition)), "elected"}
		switch {
		case o.Err == nil:
			elected++
		case errors.Is(o.Err, wire.ElectionNotNeeded):
			row = nil
		default:
			failed++
			one.Error, row[2] = o.Err.Error(), o.Err.Error()
		}
		shown = append(shown, one)
		if row != nil {
			rows = append(rows, row)
		}
	}
	out := cmd.OutOrStdout()
	var err error
	switch {
	case asJSON:
		err = writeJSON(out, shown)
	case len(rows) == 0:
		_, err = fmt.Fprintln(out, "no election is needed")
	default:
		err = writeTable(out, []string{"TOPIC", "PARTITION", "OUTCOME"}, rows)
	}
	if err == nil && failed > 0 {
		return errQuiet
	}
	return err
}
