package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// diagnosisJSON is the output of explain --json.
type diagnosisJSON struct {
	State    string        `json:"state"` // fine, warning or problem
	Summary  string        `json:"summary"`
	Findings []findingJSON `json:"findings"` // most important first
	More     int           `json:"findings_left_out"`
	Failures []outlookJSON `json:"if_broker_fails,omitempty"` // for each running replica of a partition that clients can use
}

type findingJSON struct {
	Chain   []string `json:"chain"` // sentences, from the problem that clients notice to its cause
	Advice  string   `json:"advice"`
	Command string   `json:"command"` // "" if there is none
}

// outlookJSON says what happens to a partition if a broker fails now.
type outlookJSON struct {
	Broker     wire.BrokerID `json:"broker"`
	NextLeader wire.BrokerID `json:"next_leader"` // -1: clients cannot use the partition
	State      string        `json:"state"`       // fine, warning (producers with acks=all cannot write) or problem
	Text       string        `json:"text"`
}

func newExplain() *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "explain",
		Short: "Say why a group is behind, or why a partition has a problem",
		Long: `Explain begins with the problem that clients notice, follows its causes down to a disk, a link or a client, and
names a command that helps. The console shows the same.`,
		Example: "  troupe explain group billing\n  troupe explain partition orders 0",
		GroupID: groupInspect,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(newExplainGroup(&bootstrap), newExplainPartition(&bootstrap))
	return cmd
}

func newExplainGroup(bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "group NAME",
		Short: "Say why a consumer group is behind",
		Long: `Group says how far a consumer group is behind, and why: for example, no consumer runs, a consumer hangs or is slow, one
partition gets most of the records, or a partition is offline.`,
		Example: "  troupe explain group billing\n  troupe explain group billing --json | jq -r '.findings[].command'",
		Args:    exactly("NAME"),

		ValidArgsFunction: completeGroups(bootstrap, 1),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			d, err := c.ExplainGroup(ctx, args[0])
			if err != nil {
				return explain(err, hintForGroup(err, args[0]))
			}
			return printDiagnosis(cmd, &d, asJSON)
		})
	}
	return cmd
}

func newExplainPartition(bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "partition TOPIC PARTITION",
		Short: "Say why a partition is offline, under-replicated or slow",
		Long: `Partition says whether clients can use a partition, whether all its replicas are in sync, and if not, why.
It also says what happens if one of the brokers fails now: which replica leads next, and whether producers
with acks=all can continue. For a tiered topic, it says why an upload stands still, or why downloads fail.`,
		Example: "  troupe explain partition orders 0\n  troupe explain partition orders 0 --json | jq -r .state",
		Args:    exactly("TOPIC", "PARTITION"),

		ValidArgsFunction: completeTopics(bootstrap, 1),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		number, err := strconv.ParseInt(args[1], 10, 32)
		if err != nil || number < 0 {
			return usagef("%q is not the number of a partition; for example: troupe explain partition %s 0", args[1], shellWord(args[0]))
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			d, err := c.ExplainPartition(ctx, args[0], int32(number))
			if errors.Is(err, wire.UnknownTopicOrPartition) {
				return explain(err, "\"troupe topic list\" shows the topics and their partitions")
			}
			if err != nil {
				return explain(err, "")
			}
			return printDiagnosis(cmd, &d, asJSON)
		})
	}
	return cmd
}

func printDiagnosis(cmd *cobra.Command, d *client.Diagnosis, asJSON bool) error {
	if asJSON {
		shown := diagnosisJSON{State: string(d.State), Summary: d.Summary, Findings: []findingJSON{}, More: d.More}
		for _, f := range d.Findings {
			shown.Findings = append(shown.Findings, findingJSON{append([]string{}, f.Chain...), f.Advice, f.Command})
		}
		for _, o := range d.Outlooks {
			shown.Failures = append(shown.Failures, outlookJSON{o.Broker, o.Leader, string(o.State), o.Text})
		}
		return writeJSON(cmd.OutOrStdout(), shown)
	}
	var out strings.Builder
	line := func(format string, text string) { fmt.Fprintf(&out, format+"\n", printable(text)) }
	line("%s", d.Summary)
	for _, f := range d.Findings {
		out.WriteByte('\n')
		for _, cause := range f.Chain {
			line("- %s", cause)
		}
		if f.Advice != "" {
			line("What to do: %s", f.Advice)
		}
		if f.Command != "" {
			line("  %s", f.Command)
		}
	}
	if d.More > 0 {
		fmt.Fprintf(&out, "\n%s not shown\n", plural(int64(d.More), "more cause"))
	}
	for i, o := range d.Outlooks {
		if i == 0 {
			out.WriteByte('\n')
		}
		line(fmt.Sprintf("If broker %d fails now: %%s", o.Broker), o.Text)
	}
	_, err := cmd.OutOrStdout().Write([]byte(out.String()))
	return err
}
