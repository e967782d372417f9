package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

func newMirrorStatus(std streams, bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "status [NAME]",
		Short: "Show the lag of mirrored topics, the offsets of groups, and what has stopped",
		Long: `Status shows one mirror, or all. LAG counts the records that are not copied yet, by their offsets. BEHIND is the time
since the last moment of the source that is completely copied. Only BEHIND grows while the source does not answer.

Status also asks the source for the offsets of its groups, and counts their partitions:
  copied    both clusters have the same offset; a stopped group that moves now repeats no record
  pending   the source has an offset that is not copied yet
  moved     the group has committed here, so the mirror leaves the offset alone

The exit code is 1 if a partition has stopped, or a mirror has a problem. --json has each partition.`,
		Example: "  troupe mirror status\n  troupe mirror status old --json | jq '[.[].topics[].behind_seconds] | max'",
		Args:    atMostOne,

		ValidArgsFunction: completeMirrors(bootstrap),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context() // without a limit, since the broker needs time for each group of the source
		return withConnection(ctx, *bootstrap, func(c *client.Client) error {
			mirrors, err := c.DescribeMirrors(ctx, client.MirrorQuery{Name: firstOf(args), Groups: true})
			switch {
			case err != nil:
				return explainMirror(err)
			case asJSON:
				err = writeJSON(std.out, newMirrorsJSON(mirrors))
			case len(mirrors) == 0:
				note(ctx, `this cluster has no mirror; "troupe mirror create" creates one`)
			default:
				err = writeTables(std.out, mirrorTables(mirrors, std.now())...)
			}
			if err == nil && slices.ContainsFunc(mirrors, needsOperator) {
				return errQuiet
			}
			return err
		})
	}
	return cmd
}

func needsOperator(m client.MirrorStatus) bool {
	return len(m.Problems) > 0 || slices.ContainsFunc(m.Mirrored, func(t wire.MirroredTopic) bool { return t.Totals().Stopped > 0 })
}

func mirrorTables(mirrors []client.MirrorStatus, now time.Time) (tables []table) {
	for i := range mirrors {
		m := &mirrors[i]
		topics := table{header: []string{"TOPIC", "STATE", "PARTITIONS", "LAG", "BEHIND", "FIRST COPY"}}
		groups := table{header: []string{"GROUP", "OFFSETS", "COPIED", "PENDING", "MOVED"}}
		remarks := slices.Concat(labelled("problem", m.Problems...), labelled("stopped", partitionProblems(m.Mirrored, true)...),
			labelled("retrying", partitionProblems(m.Mirrored, false)...), labelled("unverified", unverifiedOffsets(m.Mirrored)...))
		for _, t := range m.Mirrored {
			topics.rows = append(topics.rows, mirroredRow(&t))
			if n := t.Totals().Skipped; n > 0 {
				skipped := fmt.Sprintf("%s: %s, deleted by the source before the copy", t.Name, plural(n, "offset"))
				remarks = append(remarks, []string{"skipped", skipped})
			}
		}
		for _, g := range m.Offsets {
			groups.rows = append(groups.rows,
				[]string{string(g.Group), offsetsState(g), fmt.Sprint(g.Copied), fmt.Sprint(g.Pending), fmt.Sprint(g.Moved)})
			if g.Problem != "" {
				remarks = append(remarks, []string{"group", string(g.Group) + ": " + g.Problem})
			}
		}
		tables = append(tables, table{rows: mirrorFacts(m, now)}, topics, groups, table{rows: remarks})
	}
	return tables
}

// unverifiedOffsets returns a line for each partition with offsets that could not be compared.
func unverifiedOffsets(topics []wire.MirroredTopic) (lines []string) {
	for _, t := range topics {
		for number, p := range t.Partitions {
			if !p.Unverified.Empty() {
				lines = append(lines, fmt.Sprintf("%s/%d: the %s may differ from the source: retention or compaction has removed the records to compare",
					t.Name, number, p.Unverified))
			}
		}
	}
	return lines
}

func mirrorFacts(m *client.MirrorStatus, now time.Time) [][]string {
	return slices.Concat(
		labelled("mirror", m.Name), labelled("state", mirrorState(m)), labelled("waiting", m.Waiting),
		labelled("source", sourceText(m.Source, m.ClusterID)), labelled("flags", mirrorFlags(&m.MirrorConfig)),
		labelled("group offsets", offsetsAge(m, now)))
}

// mirrorFlags returns the flags with which a mirror was created, besides those for the source. --replace needs them again.
func mirrorFlags(m *wire.MirrorConfig) string {
	var flags []string
	add := func(set bool, flag string) {
		if set {
			flags = append(flags, flag)
		}
	}
	patterns := func(flag string, list []string) { add(len(list) > 0, flag+" "+shellWord(strings.Join(list, ","))) }
	patterns("--topics", m.Topics)
	patterns("--exclude-topics", m.ExcludeTopics)
	patterns("--groups", m.Groups)
	patterns("--exclude-groups", m.ExcludeGroups)
	add(m.ACLs, "--acls")
	add(m.Quotas, "--quotas")
	add(m.BytesPerSecond > 0, "--throttle "+strings.ReplaceAll(amount.Size(m.BytesPerSecond), " ", ""))
	add(m.Reverse, "--reverse")
	return strings.Join(flags, " ")
}

func sourceText(addresses []string, clusterID string) string {
	return fmt.Sprintf("%s (cluster %s)", strings.Join(addresses, ","), clusterID)
}

func mirrorState(m *client.MirrorStatus) string {
	switch {
	case m.Paused:
		return "paused"
	case m.Finished:
		return string(wire.MirrorPromoted)
	case slices.ContainsFunc(m.Mirrored, isHolding):
		return string(wire.MirrorHolding)
	}
	return string(wire.MirrorFollowing)
}

func isHolding(t wire.MirroredTopic) bool { return t.State == wire.MirrorHolding }

func offsetsAge(m *client.MirrorStatus, now time.Time) string {
	switch {
	case slices.Contains(m.ExcludeGroups, "*"):
		return "not copied"
	case m.OffsetsCopied.IsZero():
		return "age unknown"
	}
	return sinceText(m.OffsetsCopied, now) + " old"
}

// offsetsState sums up the partitions of a group.
func offsetsState(g wire.MirroredGroup) string {
	switch {
	case g.Problem != "":
		return "unknown"
	case g.Pending > 0:
		return "pending"
	case g.Moved > 0:
		return "moved"
	}
	return "copied"
}

func mirroredRow(t *wire.MirroredTopic) []string {
	if t.State == wire.MirrorPromoted {
		return []string{t.Name, string(t.State), "-", "-", "-", "-"}
	}
	sum, state, first := t.Totals(), string(t.State), "done"
	if sum.Stopped > 0 {
		state += fmt.Sprintf(", %d stopped", sum.Stopped)
	}
	switch {
	case sum.FirstCopy > 0 && sum.Unknown > 0:
		first = "not done"
	case sum.FirstCopy > 0:
		first = fmt.Sprintf("%d %%", min(100*sum.Copied/max(sum.Copied+sum.Lag, 1), 99))
	}
	return []string{t.Name, state, fmt.Sprint(len(t.Partitions)), mirrorLag(sum), behindText(sum), first}
}

// mirrorLag never shows a plain number if the lag of a partition is unknown.
func mirrorLag(sum wire.MirrorTotals) string {
	switch {
	case sum.Unknown == 0:
		return fmt.Sprint(sum.Lag)
	case sum.Lag == 0:
		return "unknown"
	}
	return fmt.Sprintf("at least %d", sum.Lag)
}

func behindText(sum wire.MirrorTotals) string {
	if sum.Behind == 0 && sum.Unknown > 0 {
		return "unknown"
	}
	return shortDuration(sum.Behind)
}

// maxSimilarStops is the number of stops with one cause for which a status shows the offsets.
const maxSimilarStops = 20

// partitionProblems returns lines with the problems of the stopped partitions, or of the others. Partitions share a line
// if their problems are equal, or if many differ only in numbers, such as offsets.
func partitionProblems(topics []wire.MirroredTopic, stopped bool) (lines []string) {
	type cause struct {
		partitions []client.PartitionName
		texts      []string // parallel to partitions
	}
	var causes []*cause
	byShape := make(map[string]*cause)
	for _, t := range topics {
		for number, p := range t.Partitions {
			if p.Problem == "" || p.Stopped != stopped {
				continue
			}
			shape := numberInText.ReplaceAllString(p.Problem, "")
			c := byShape[shape]
			if c == nil {
				c = new(cause)
				byShape[shape], causes = c, append(causes, c)
			}
			c.partitions, c.texts = append(c.partitions, client.PartitionName{Topic: t.Name, Partition: int32(number)}), append(c.texts, p.Problem)
		}
	}
	add := func(partitions []client.PartitionName, text string) {
		lines = append(lines, rangesByTopic(partitions)+": "+text)
	}
	for _, c := range causes {
		switch {
		case !slices.ContainsFunc(c.texts, func(text string) bool { return text != c.texts[0] }):
			add(c.partitions, c.texts[0])
		case stopped && len(c.texts) <= maxSimilarStops:
			for i, text := range c.texts {
				add(c.partitions[i:i+1], text)
			}
		default:
			add(c.partitions[:1], c.texts[0])
			add(c.partitions[1:], `the same with other numbers, which "troupe mirror status --json" shows`)
		}
	}
	return lines
}

var numberInText = regexp.MustCompile(`\d+`)

// rangesByTopic returns a text like "clicks/0-5, orders/1,3" for sorted partitions.
func rangesByTopic(partitions []client.PartitionName) string {
	var parts []string
	first := 0
	for i, p := range partitions {
		if i+1 == len(partitions) || partitions[i+1].Topic != p.Topic {
			parts, first = append(parts, ranges(p.Topic, partitions[first:i+1])), i+1
		}
	}
	return joinNames(parts)
}
