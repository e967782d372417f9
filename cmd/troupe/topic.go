package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/amount"
	"github.com/troupe-mq/troupe/wire/client"
)

// topicJSON is one topic in the output of topic list --json and topic describe --json.
type topicJSON struct {
	Name       string            `json:"name"`
	TopicID    string            `json:"topic_id"`
	State      string            `json:"state"`   // "healthy", or the problem
	Records    int64             `json:"records"` // sum of the partitions' high watermarks minus their log start offsets
	Configs    map[string]string `json:"configs"` // those set for this topic, and those in Defaults
	Partitions []partitionJSON   `json:"partitions"`
	// Defaults has the keys of Configs whose values are defaults of this topic, and differ from the values of the brokers.
	Defaults []string `json:"defaults,omitempty"`
	// OpenTransactions is set only by topic describe, not by topic list.
	OpenTransactions []openTransactionJSON `json:"open_transactions,omitempty"`
}

type partitionJSON struct {
	Partition      int32   `json:"partition"`
	Leader         int32   `json:"leader"` // -1 if there is none
	LeaderEpoch    int32   `json:"leader_epoch"`
	PartitionEpoch int32   `json:"partition_epoch"`
	Replicas       []int32 `json:"replicas"` // preferred leader first
	ISR            []int32 `json:"isr"`
	Offline        []int32 `json:"offline"` // replicas whose broker is fenced or unreachable, or whose log directory is offline
	Adding         []int32 `json:"adding"`  // replicas that a reassignment adds
	Removing       []int32 `json:"removing"`
	LogStartOffset int64   `json:"log_start_offset"` // -1 if unknown
	HighWatermark  int64   `json:"high_watermark"`   // -1 if unknown

	Tier *tierJSON `json:"tier,omitempty"` // only for a tiered partition whose leader has answered

	unavailable, underReplicated bool
}

func newTopic(std streams) *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, alter, move, trim and delete topics",
		Long: `Topic has the commands that create, list, describe, alter, trim and delete topics, move their partitions to other
brokers, and elect the leaders of their partitions.`,
		Example: `  troupe topic create access-log --partitions 6
  troupe topic list
  troupe topic describe access-log`,
		GroupID: groupUse,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(
		newTopicCreate(&bootstrap), newTopicList(&bootstrap), newTopicDescribe(std, &bootstrap),
		newTopicAlter(&bootstrap), newTopicDelete(std, &bootstrap), newTopicReassign(std, &bootstrap), newTopicElectLeaders(std, &bootstrap),
		newTopicTrim(std, &bootstrap),
	)
	return cmd
}

// withClient calls exchange with a connected client, and with a context that ends after adminTimeout without progress. A command that
// sends a request for each of many groups, topics or users calls wire.NoteProgress after each success.
func withClient(ctx context.Context, bootstrap string, exchange func(context.Context, *client.Client) error) error {
	return withConnection(ctx, bootstrap, func(c *client.Client) error {
		ctx, cancel := wire.WithPatience(ctx, adminTimeout)
		defer cancel()
		return exchange(ctx, c)
	})
}

// withConnection calls exchange with a connected client. If the cluster does not answer, a line on stderr says why.
func withConnection(ctx context.Context, bootstrap string, exchange func(*client.Client) error) error {
	c, err := connect(ctx, bootstrap)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the command has ended, so an error does not matter
	defer reportWaiting(ctx, clusterProblem(c))()
	return exchange(c)
}

func newTopicCreate(bootstrap *string) *cobra.Command {
	var (
		partitions  int32
		replication int16
		configs     []string
		ifNotExists bool
	)
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a topic",
		Long: `Create creates a topic. Without --partitions and --replication-factor, the brokers' settings num.partitions and
default.replication.factor apply.`,
		Example: `  troupe topic create access-log --partitions 6
  troupe topic create orders --config retention.ms=604800000 --config max.message.bytes=2097152
  troupe topic create metrics --config durability=replicated --if-not-exists`,
		Args: exactly("NAME"),
	}
	set := cmd.Flags()
	set.Int32VarP(&partitions, "partitions", "p", -1, "`number` of partitions; -1 for the brokers' default")
	set.Int16VarP(&replication, "replication-factor", "r", -1, "`number` of replicas of each partition; -1 for the brokers' default")
	set.StringArrayVarP(&configs, "config", "c", nil, "configuration as `key=value`; may be repeated")
	completeConfigs(cmd, bootstrap)
	set.BoolVar(&ifNotExists, "if-not-exists", false, "do nothing if the topic exists")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		if partitions < -1 || partitions == 0 {
			return usagef("--partitions %d: write a number from 1 up, or -1 for the brokers' default", partitions)
		}
		if replication < -1 || replication == 0 {
			return usagef("--replication-factor %d: write a number from 1 up, or -1 for the brokers' default", replication)
		}
		values, err := parseConfigs(configs)
		if err != nil {
			return err
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			err := c.CreateTopic(ctx, client.NewTopic{
				Name: name, Partitions: partitions, ReplicationFactor: replication, Configs: values,
			})
			if ifNotExists && errors.Is(err, wire.TopicAlreadyExists) {
				return nil
			}
			if err != nil {
				return explain(err, hintFor(err, name))
			}
			hasFlags := partitions != -1 || replication != -1 || len(values) > 0
			if hasFlags && wire.IsInternalTopic(name) {
				note(ctx, "%s is an internal topic, so the brokers' settings apply instead of --partitions, --replication-factor and --config", name)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "created %s\n", name)
			return err
		})
	}
	return cmd
}

// parseConfigs parses key=value pairs. Times and sizes may have a unit, as in retention.ms=7d.
func parseConfigs(assignments []string) (map[string]string, error) {
	configs := make(map[string]string, len(assignments))
	for _, assignment := range assignments {
		key, value, found := strings.Cut(assignment, "=")
		if !found || key == "" {
			return nil, usagef("--config %s: write key=value, as in --config retention.ms=3600000", assignment)
		}
		value, err := amount.Setting(key, value)
		if err != nil {
			return nil, fmt.Errorf("--config %s: %w", assignment, err)
		}
		configs[key] = value
	}
	return configs, nil
}

func newTopicList(bootstrap *string) *cobra.Command {
	var asJSON, internal bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the topics",
		Long:    "List shows the topics, sorted by name, with their numbers of partitions, replicas and records.\n--internal adds internal topics.",
		Example: "  troupe topic list\n  troupe topic list --json | jq -r '.[].name'",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().BoolVar(&internal, "internal", false, "also show internal topics, which belong to the brokers")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			topics, err := describeTopics(ctx, c, nil, internal, asJSON)
			if err != nil {
				return explain(err, "")
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), topics)
			}
			var rows [][]string
			for _, topic := range topics {
				rows = append(rows, []string{
					topic.Name, strconv.Itoa(len(topic.Partitions)), replicas(topic),
					strconv.FormatInt(topic.Records, 10), topic.State,
				})
			}
			return writeTable(cmd.OutOrStdout(), []string{"NAME", "PARTITIONS", "REPLICAS", "RECORDS", "STATE"}, rows)
		})
	}
	return cmd
}

func newTopicDescribe(std streams, bootstrap *string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "describe [NAME...]",
		Short: "Show partitions, offsets and configuration of topics",
		Long: `Describe shows the partitions of topics with their leaders, replicas and offsets, and the configuration that
was set for them. It also shows each default of a topic that differs from the value of the brokers, such as the
retention that a restore has kept. Without a name it shows every topic.

For a tiered topic, a further table shows the bytes on the leader's disk and in the store, and the lag of the upload:
the size of the records that should be uploaded by now, and how long they have waited.

If transactions are open, a further table shows the offsets at which consumers wait for them, and the waiting groups.`,
		Example: "  troupe topic describe access-log\n  troupe topic describe --json",
		Args:    cobra.ArbitraryArgs,

		ValidArgsFunction: completeTopics(bootstrap, anyNumber),
	}
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			topics, missing := describeNamed(ctx, c, names)
			if missing != nil && len(topics) == 0 {
				return missing
			}
			if err := fetchTransactions(ctx, c, topics, std.now()); err != nil {
				missing = errors.Join(missing, explain(err, ""))
			}
			if asJSON {
				return cmp.Or(writeJSON(cmd.OutOrStdout(), topics), missing)
			}
			for i, topic := range topics {
				if i > 0 {
					_, _ = fmt.Fprintln(cmd.OutOrStdout()) // the next write returns the same error
				}
				if err := printTopic(cmd, topic); err != nil {
					return err
				}
			}
			return missing
		})
	}
	return cmd
}

// printTopic writes a topic as text and a table.
func printTopic(cmd *cobra.Command, topic topicJSON) error {
	facts := [][]string{{"topic", topic.Name}, {"id", topic.TopicID}, {"state", topic.State}}
	if topic.Configs == nil {
		facts = append(facts, []string{"configuration", "hidden, needs the permission DescribeConfigs"})
	}
	for _, key := range slices.Sorted(maps.Keys(topic.Configs)) {
		value := topic.Configs[key]
		if slices.Contains(topic.Defaults, key) {
			value += " (" + originTopicDefault + ")"
		}
		facts = append(facts, []string{key, value})
	}
	var rows [][]string
	for _, p := range topic.Partitions {
		leader := "none"
		if p.Leader != int32(wire.NoBroker) {
			leader = strconv.Itoa(int(p.Leader))
		}
		row := []string{
			strconv.Itoa(int(p.Partition)), leader, strconv.Itoa(int(p.LeaderEpoch)), strconv.Itoa(int(p.PartitionEpoch)), joinIDs(p.Replicas), joinIDs(p.ISR),
			strconv.FormatInt(p.LogStartOffset, 10), strconv.FormatInt(p.HighWatermark, 10),
		}
		if outdated(topic) {
			row = append(row, joinIDs(p.Offline))
		}
		if moving(topic) {
			row = append(row, joinIDs(p.Adding), joinIDs(p.Removing))
		}
		rows = append(rows, row)
	}
	if err := writeFacts(cmd.OutOrStdout(), facts, partitionHeader(outdated(topic), moving(topic)), rows); err != nil {
		return err
	}
	if err := printTiers(cmd.OutOrStdout(), &topic); err != nil {
		return err
	}
	return printOpenTransactions(cmd, topic.OpenTransactions)
}

// partitionHeader returns the header of the table of partitions. The parameter "outdated" adds a column for offline
// replicas. The parameter "moving" adds two columns for a reassignment.
func partitionHeader(outdated, moving bool) []string {
	header := []string{"PARTITION", "LEADER", "LEADER EPOCH", "EPOCH", "REPLICAS", "ISR", "LOG START", "HIGH WATERMARK"}
	if outdated {
		header = append(header, "OFFLINE")
	}
	if moving {
		header = append(header, "ADDING", "REMOVING")
	}
	return header
}

// outdated reports whether a partition of the topic has a leader, and an offline replica in its ISR. A controller would
// have removed this replica from the ISR. So in this case the cluster has no controller, and its metadata is outdated.
func outdated(topic topicJSON) bool {
	return slices.ContainsFunc(topic.Partitions, func(p partitionJSON) bool { return p.unavailable && p.Leader != int32(wire.NoBroker) })
}

// moving reports whether a partition of the topic has an open reassignment.
func moving(topic topicJSON) bool {
	return slices.ContainsFunc(topic.Partitions, func(p partitionJSON) bool { return len(p.Adding)+len(p.Removing) > 0 })
}

func newTopicAlter(bootstrap *string) *cobra.Command {
	var (
		partitions int32
		configs    []string
		deletes    []string
	)
	cmd := &cobra.Command{
		Use:   "alter NAME",
		Short: "Change the configuration of a topic, or add partitions",
		Long: `Alter changes the configuration of a topic, or adds partitions to it. Partitions cannot be removed. After you add
partitions, new records of a key may go to another partition than its old records.`,
		Example: `  troupe topic alter access-log --config retention.ms=7d --config segment.bytes=100MB
  troupe topic alter access-log --delete-config retention.ms
  troupe topic alter access-log --partitions 12`,
		Args: exactly("NAME"),

		ValidArgsFunction: completeTopics(bootstrap, 1),
	}
	set := cmd.Flags()
	set.Int32Var(&partitions, "partitions", 0, "new `number` of partitions")
	set.StringArrayVar(&configs, "config", nil, "configuration to set, as `key=value`; may be repeated")
	set.StringArrayVar(&deletes, "delete-config", nil, "`key` to reset to its default; may be repeated")
	completeConfigs(cmd, bootstrap)
	completeSetConfigs(cmd, bootstrap)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		values, err := parseConfigs(configs)
		if err != nil {
			return err
		}
		morePartitions := cmd.Flags().Changed("partitions")
		switch {
		case !morePartitions && len(values) == 0 && len(deletes) == 0:
			return usagef("nothing to alter: give --config key=value, --delete-config key or --partitions N")
		case morePartitions && partitions < 1:
			return usagef("--partitions %d: write the new number of partitions, from 1 up", partitions)
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			if len(values) > 0 || len(deletes) > 0 {
				var changes []client.ConfigChange
				for _, key := range slices.Sorted(maps.Keys(values)) {
					changes = append(changes, client.Set(key, values[key]))
				}
				for _, key := range deletes {
					changes = append(changes, client.Unset(key))
				}
				if err := c.AlterConfigs(ctx, client.TopicConfigs(name), changes...); err != nil {
					return explain(err, hintFor(err, name))
				}
			}
			if morePartitions {
				if err := c.CreatePartitions(ctx, name, partitions); err != nil {
					return explain(err, hintFor(err, name))
				}
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "altered %s\n", name)
			return err
		})
	}
	return cmd
}

// state returns "healthy", or the most important problem of a topic.
func state(topic topicJSON) string {
	unavailable, leaderless, under, stalled := 0, 0, 0, 0
	for _, p := range topic.Partitions {
		if p.unavailable {
			unavailable++
		}
		if p.Leader == int32(wire.NoBroker) {
			leaderless++
		}
		if p.underReplicated {
			under++
		}
		if p.Tier != nil && p.Tier.Stalled {
			stalled++
		}
	}
	switch {
	case outdated(topic):
		return fmt.Sprintf("%d offline", unavailable)
	case leaderless > 0:
		return fmt.Sprintf("%d without leader", leaderless)
	case under > 0:
		return fmt.Sprintf("%d under-replicated", under)
	case stalled > 0:
		return fmt.Sprintf("%d not uploading", stalled)
	}
	return "healthy"
}

// replicas returns the number of replicas of each partition. If the partitions have different numbers, it returns a
// range, such as 1-3.
func replicas(topic topicJSON) string {
	if len(topic.Partitions) == 0 {
		return "0"
	}
	byCount := func(a, b partitionJSON) int { return cmp.Compare(len(a.Replicas), len(b.Replicas)) }
	fewest, most := slices.MinFunc(topic.Partitions, byCount), slices.MaxFunc(topic.Partitions, byCount)
	if len(fewest.Replicas) == len(most.Replicas) {
		return strconv.Itoa(len(most.Replicas))
	}
	return fmt.Sprintf("%d-%d", len(fewest.Replicas), len(most.Replicas))
}

// records returns the sum of the partitions' high watermarks minus their log start offsets.
func records(topic topicJSON) int64 {
	var sum int64
	for _, p := range topic.Partitions {
		if p.HighWatermark != unknownOffset && p.LogStartOffset != unknownOffset {
			sum += p.HighWatermark - p.LogStartOffset
		}
	}
	return sum
}

// listIDs returns ids for a sentence, as in "1, 2".
func listIDs[T ~int32](ids []T) string { return strings.ReplaceAll(joinIDs(ids), ",", ", ") }

// joinIDs returns ids for a table or a flag, as in "1,2".
func joinIDs[T ~int32](ids []T) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ",")
}
