package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

type resetFlags struct {
	of        groupKind
	topics    []string
	allTopics bool

	toEarliest, toLatest, toCurrent bool
	toOffset, shiftBy               int64
	toDatetime, byDuration          string
	fromFile                        string

	dryRun, yes, asJSON, export bool
}

// resetJSON is the output of group reset --json for a partition.
type resetJSON struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	OldOffset int64  `json:"old_offset"` // -1 if nothing was committed
	NewOffset int64  `json:"new_offset"`
}

func newGroupReset(std streams, bootstrap *string) *cobra.Command {
	return newReset(std, bootstrap, consumerGroups, &cobra.Command{
		Use:   "reset GROUP",
		Short: "Set the offsets at which a group continues",
		Long: `Reset sets the committed offsets of a group, for whole topics or for some partitions. Stop its members first,
except for --export, which changes nothing. Instead of an offset before the start or after the end of the log, reset
uses the start or the end. Reset shows the new offsets and asks for confirmation. Without a terminal it needs --yes.

A CSV file has a line topic,partition,offset for each partition. Semicolons and tabs work as separators too.
--export writes such a file, so that you can save offsets and restore them. A time is RFC 3339
(2026-01-31T09:00:00Z), a date (2026-01-31), milliseconds since 1970 (@1769850000000), or a duration before now
(-90m, -7d). A time without a zone is in UTC, as in Kafka's tool.`,
		Example: `  troupe group reset billing --topic orders --to-earliest --dry-run
  troupe group reset billing --topic orders:0,2 --to-datetime 2026-01-31T09:00:00Z
  troupe group reset billing --all-topics --shift-by -100 --yes
  troupe group reset billing --all-topics --to-current --export > offsets.csv
  troupe group reset billing --from-file offsets.csv`,
		ValidArgsFunction: completeGroups(bootstrap, 1),
	})
}

// newReset makes cmd a command that resets offsets: it adds the flags and RunE. The caller has set the help texts.
func newReset(std streams, bootstrap *string, of groupKind, cmd *cobra.Command) *cobra.Command {
	flags := resetFlags{of: of}
	cmd.Args = exactly("GROUP")
	set := cmd.Flags()
	topicsFlag(cmd, bootstrap, &flags.topics)
	set.BoolVar(&flags.allTopics, "all-topics", false, "reset all topics for which the group has "+of.offset+"s")
	set.BoolVar(&flags.toEarliest, "to-earliest", false, "to the oldest record")
	set.BoolVar(&flags.toLatest, "to-latest", false, "to the end")
	set.BoolVar(&flags.toCurrent, "to-current", false, "to the "+of.offset+", or to the end if there is none")
	set.Int64Var(&flags.toOffset, "to-offset", 0, "to an `offset`")
	set.Int64Var(&flags.shiftBy, "shift-by", 0, "forward by this number of `records`; back with -N")
	set.StringVar(&flags.toDatetime, "to-datetime", "", "to the first record at or after a `time`")
	set.StringVar(&flags.byDuration, "by-duration", "", "to the first record of the last `duration`, such as 90m or PT1H30M")
	set.StringVar(&flags.fromFile, "from-file", "", "to the offsets in a CSV `file`; - for stdin")
	set.BoolVar(&flags.dryRun, "dry-run", false, "show the new offsets, and change nothing")
	set.BoolVar(&flags.export, "export", false, "write the new offsets as CSV, and change nothing")
	yesFlag(set, &flags.yes)
	jsonFlag(cmd, &flags.asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		plan, err := flags.plan(cmd, std)
		if err != nil {
			return err
		}
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error { return flags.run(cmd, std, c, args[0], plan) })
	}
	return cmd
}

// plan returns the partitions and the target that the flags select.
func (f *resetFlags) plan(cmd *cobra.Command, std streams) (*resetPlan, error) {
	var given []string
	for _, name := range []string{"to-earliest", "to-latest", "to-current", "to-offset", "to-datetime", "shift-by", "by-duration", "from-file"} {
		if cmd.Flags().Changed(name) {
			given = append(given, "--"+name)
		}
	}
	switch {
	case len(given) == 0:
		return nil, usagef("no target: give --to-earliest, --to-latest, --to-current, --to-offset, --to-datetime, --shift-by, --by-duration or --from-file")
	case len(given) > 1:
		return nil, usagef("%s exclude each other; give one of them", strings.Join(given, " and "))
	case f.asJSON && f.export:
		return nil, usagef("--json and --export exclude each other; give one of them")
	}
	plan := &resetPlan{of: f.of, all: f.allTopics, target: given[0]}
	var err error
	if plan.selected, err = parseTopicsFlag(f.topics); err != nil {
		return nil, err
	}
	switch file := f.fromFile != ""; {
	case file && (f.allTopics || len(f.topics) > 0):
		return nil, usagef("the file of --from-file names the partitions; leave --topic and --all-topics out")
	case !file && f.allTopics == (len(f.topics) > 0):
		return nil, usagef("give either --all-topics or --topic, for example --topic orders or --topic orders:0,2")
	case file:
		plan.offsets, err = readOffsets(std, f.fromFile)
		return plan, err
	}
	plan.offset, plan.shift = f.toOffset, f.shiftBy
	switch plan.target {
	case "--to-earliest":
		plan.timestamp = client.Earliest
	case "--to-latest", "--to-current":
		plan.timestamp = client.Latest
	case "--to-offset":
		if f.toOffset < 0 {
			return nil, usagef("--to-offset %d: write a number from 0 up", f.toOffset)
		}
	case "--to-datetime":
		at, err := parseTimestamp(f.toDatetime, std.now().UTC())
		if err != nil {
			return nil, usagef("--to-datetime %s: write 2026-01-31T09:00:00Z, 2026-01-31, @ and milliseconds since 1970, "+
				"or a duration before now such as -90m", f.toDatetime)
		}
		plan.timestamp = at.timestamp
	case "--by-duration":
		ago, err := amount.Duration(f.byDuration)
		if err != nil {
			return nil, usagef("--by-duration %s: write a duration such as 90m or PT1H30M", f.byDuration)
		}
		plan.timestamp = max(std.now().Add(-ago).UnixMilli(), 0)
	}
	return plan, nil
}

// run computes the new offsets, shows them, asks for confirmation, and commits them.
func (f *resetFlags) run(cmd *cobra.Command, std streams, c *client.Client, group string, plan *resetPlan) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), adminTimeout)
	defer cancel()
	known := true
	if !f.export { // --export changes nothing, so the group may be active
		var err error
		if known, err = f.of.checkIdle(ctx, c, group); err != nil {
			return err
		}
	}
	resets, warnings, err := plan.compute(ctx, c, group)
	if err != nil {
		return explain(err, f.of.hint(err, group))
	}
	what := fmt.Sprintf("Group %s will continue at these offsets.", group)
	asks := !f.dryRun && !f.export && !f.yes
	if err := requireTerminal(std, !asks, fmt.Sprintf("Group %s would continue at other offsets: --dry-run shows them.", group)); err != nil {
		return err
	}
	if instant := plan.instant(); instant != "" {
		note(ctx, "the new offsets are those of the first records at or after %s", instant)
	}
	for _, warning := range warnings {
		note(ctx, "%s", warning)
	}
	if !known { // the name may be misspelt
		note(ctx, "group %s does not exist yet; a reset creates it", group)
	}
	if err := f.show(cmd, resets, asks); err != nil || f.dryRun || f.export {
		return err
	}
	cancel() // the time limit must not apply while the user thinks about the answer
	if err := confirm(cmd.Context(), std, f.yes, what); err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(cmd.Context(), adminTimeout)
	defer cancel()
	offsets := make([]client.GroupOffset, len(resets))
	for i, r := range resets {
		offsets[i] = client.GroupOffset{Topic: r.Topic, Partition: r.Partition, Offset: wire.Offset(r.NewOffset)}
	}
	if err := f.of.set(ctx, c, group, offsets); err != nil {
		return explain(inFewLines(err), f.of.hint(err, group))
	}
	if asks && f.asJSON {
		return f.show(cmd, resets, false)
	}
	return nil
}

// show writes the new and the old offsets, in the columns of Kafka's tool. If the parameter "asks" is true, the user has
// not confirmed the reset yet. With --json, show then writes a table to stderr, and no JSON. run writes the JSON after
// the confirmation.
func (f *resetFlags) show(cmd *cobra.Command, resets []resetJSON, asks bool) error {
	out := cmd.OutOrStdout()
	switch {
	case f.export:
		var all bytes.Buffer // for a single write, so that an interrupt does not leave half of a CSV file
		w := csv.NewWriter(&all)
		for _, r := range resets {
			if err := w.Write([]string{r.Topic, strconv.Itoa(int(r.Partition)), strconv.FormatInt(r.NewOffset, 10)}); err != nil {
				return err
			}
		}
		w.Flush()
		_, err := out.Write(all.Bytes())
		return cmp.Or(w.Error(), err)
	case f.asJSON && !asks:
		return writeJSON(out, resets)
	case f.asJSON:
		out = cmd.ErrOrStderr()
	}
	var rows [][]string
	for _, r := range resets {
		rows = append(rows, []string{
			r.Group, r.Topic, strconv.Itoa(int(r.Partition)), strconv.FormatInt(r.NewOffset, 10), offsetOrDash(r.OldOffset), r.shift(),
		})
	}
	return writeTable(out, []string{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET", "OLD-OFFSET", "SHIFT"}, rows)
}

// shift returns the difference between the new and the old offset.
func (r resetJSON) shift() string {
	switch {
	case r.OldOffset == unknownOffset:
		return "-"
	case r.NewOffset == r.OldOffset:
		return "0"
	}
	return fmt.Sprintf("%+d", r.NewOffset-r.OldOffset)
}

// checkIdle returns an error if the group has members. It also reports whether the group exists. A reset creates a
// missing group.
func (of groupKind) checkIdle(ctx context.Context, c *client.Client, group string) (known bool, err error) {
	described, err := c.DescribeGroup(ctx, group)
	switch {
	case errors.Is(err, client.ErrUnknownGroup):
		return false, nil
	case err != nil:
		return false, explain(err, of.hint(err, group))
	case len(described.Members) > 0:
		hint := fmt.Sprintf("\"troupe %s describe %s --members\" shows them", of.command, group)
		if away := awayInstances(described.Members); len(away) == len(described.Members) {
			hint = hintForAway(group, away)
		}
		return false, fmt.Errorf("group %s has %s and is %s: offsets can be reset only after all members have stopped; %s",
			group, plural(int64(len(described.Members)), "member"), described.State, hint)
	}
	return true, nil
}
