package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	rules "github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// groupJSON is the output of group describe --json for a group.
type groupJSON struct {
	Group       string               `json:"group"`
	State       string               `json:"state"`
	Protocol    string               `json:"protocol"` // classic, consumer or streams
	Assignor    string               `json:"assignor"`
	Epoch       int32                `json:"epoch"` // group epoch, or the generation of a classic group
	Coordinator int32                `json:"coordinator"`
	Members     []groupMemberJSON    `json:"members"`
	Partitions  []groupPartitionJSON `json:"partitions"`

	progress []wire.PartitionProgress // source of Partitions
}

type groupMemberJSON struct {
	Member   string               `json:"member"`
	Instance string               `json:"instance"` // name of a static member; "" for others
	ClientID string               `json:"client_id"`
	Host     string               `json:"host"`
	Protocol string               `json:"protocol"` // protocol of this member: classic, consumer or streams
	Epoch    int32                `json:"epoch"`    // -1 in a classic group, -2 for a static member that has stopped
	Topics   []string             `json:"topics"`   // subscribed topics
	Pattern  string               `json:"pattern"`  // subscribed pattern
	Assigned []topicPartitionJSON `json:"assigned"`
	Target   []topicPartitionJSON `json:"target"` // partitions that the coordinator wants the member to own
}

type topicPartitionJSON struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// groupPartitionJSON describes the progress of a group in a partition. Unknown numbers are -1.
type groupPartitionJSON struct {
	Topic         string  `json:"topic"`
	Partition     int32   `json:"partition"`
	CurrentOffset int64   `json:"current_offset"`
	EndOffset     int64   `json:"end_offset"`
	Lag           int64   `json:"lag"` // EndOffset minus CurrentOffset; includes deleted records, as in Kafka's tool
	LagSeconds    float64 `json:"lag_seconds"`
	Member        string  `json:"member"`         // "" if no member owns the partition
	DeletedUnread int64   `json:"deleted_unread"` // number of deleted records in the lag
	// OffsetPending means that an open transaction contains another offset for this partition. The other offset replaces
	// CurrentOffset if the transaction is committed.
	OffsetPending bool `json:"offset_pending,omitempty"`
	// WaitsFor is the open transaction that keeps the group from reading the next record.
	WaitsFor *openTransactionJSON `json:"waits_for,omitempty"`
}

// groupViews selects what the command "describe" shows.
type groupViews struct{ asJSON, members, state bool }

// add adds the flags to a command.
func (v *groupViews) add(cmd *cobra.Command, stateHelp string) {
	jsonFlag(cmd, &v.asJSON)
	cmd.Flags().BoolVar(&v.members, "members", false, "show the members")
	cmd.Flags().BoolVar(&v.state, "state", false, stateHelp)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if v.members && v.state {
			return usagef("--members and --state exclude each other; give one of them, or --json for all")
		}
		return nil
	}
}

func newGroupDescribe(std streams, bootstrap *string) *cobra.Command {
	var views groupViews
	cmd := &cobra.Command{
		Use:   "describe [GROUP...]",
		Short: "Show the lag, the members or the state of groups",
		Long: `Describe shows a line for each partition that a member owns, or in which the group has committed an offset. The
line has the committed offset, the end of the partition, and the lag in records and in seconds. The lag in seconds is
the age of the oldest record that the group has not committed. Without a name, describe shows every group.

As in Kafka's tool, the lag counts every offset up to the end, including records that were deleted before the group
read them. Describe writes the number of these records to stderr. If the group has to wait for open transactions,
describe lists these transactions on stderr, too. A partition without a committed offset has no lag, and has a line
only while a member owns it. Describe counts the records of all such partitions on stderr.

With --members it shows the members. A static member that has stopped is shown as away while the group keeps its
partitions. With --state it shows the state of the group itself. In JSON, current_offset, lag and
lag_seconds are -1 if nothing is committed.`,
		Example: `  troupe group describe billing
  troupe group describe billing --members
  troupe group describe billing --json | jq '.[0].partitions[] | select(.lag_seconds > 60 or .current_offset < 0)'`,
		Args: cobra.ArbitraryArgs,

		ValidArgsFunction: completeGroups(bootstrap, anyNumber),
	}
	views.add(cmd, "show the state, coordinator and assignor")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			groups, missing := describeGroups(ctx, c, consumerGroups, names, describeGroup)
			if missing != nil && len(groups) == 0 {
				return missing
			}
			if err := fetchWaits(ctx, c, groups, std.now()); err != nil {
				missing = errors.Join(missing, explain(err, ""))
			}
			return cmp.Or(views.print(ctx, cmd, c, groups), missing)
		})
	}
	return cmd
}

func (v groupViews) print(ctx context.Context, cmd *cobra.Command, c *client.Client, groups []groupJSON) error {
	switch {
	case v.asJSON:
		return writeJSON(cmd.OutOrStdout(), groups)
	case v.state:
		return printGroupStates(ctx, cmd, c, groups)
	case len(groups) == 0: // prints the header of the table
		return v.printGroup(cmd, &groupJSON{})
	}
	for i := range groups {
		if i > 0 {
			_, _ = fmt.Fprintln(cmd.OutOrStdout()) // if this write fails, the next write returns the same error
		}
		noteMembers(cmd.ErrOrStderr(), &groups[i])
		noteDeleted(cmd.ErrOrStderr(), &groups[i])
		noteUncounted(ctx, cmd.ErrOrStderr(), c, &groups[i])
		noteWaits(cmd.ErrOrStderr(), &groups[i])
		if err := v.printGroup(cmd, &groups[i]); err != nil {
			return err
		}
	}
	return nil
}

func describeGroup(ctx context.Context, c *client.Client, name string) (*groupJSON, error) {
	described, err := c.DescribeGroup(ctx, name)
	if err != nil {
		return nil, err
	}
	if described.Type == wire.ShareGroup { // a share group has no committed offsets
		return nil, fmt.Errorf("describe group %s: %w: %w", name, client.ErrUnknownGroup, errIsShareGroup)
	}
	committed, err := c.FetchOffsets(ctx, name)
	if err != nil {
		return nil, err
	}
	group := &groupJSON{
		Group: name, State: string(described.State), Protocol: string(described.Type), Assignor: described.Protocol,
		Epoch: described.Epoch, Coordinator: int32(described.Coordinator), Members: []groupMemberJSON{}, Partitions: []groupPartitionJSON{},
	}
	if described.Type == wire.ClassicGroup {
		group.Epoch = int32(described.Generation)
	}
	for i := range described.Members {
		group.Members = append(group.Members, newGroupMemberJSON(described.Type, &described.Members[i]))
	}
	offsets := make([]wire.FetchedOffset, len(committed))
	for i, o := range committed {
		offsets[i] = wire.FetchedOffset{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset}
	}
	partitions := rules.Progress(described, offsets)
	if err := addLag(ctx, c, partitions); err != nil {
		return nil, err
	}
	group.progress = partitions
	for i := range partitions {
		group.Partitions = append(group.Partitions, newGroupPartitionJSON(&partitions[i]))
	}
	return group, nil
}

// addLag adds the ends of partitions and the lag of the group. For some partitions, both stay unknown: for example, if the topic
// was deleted.
func addLag(ctx context.Context, c *client.Client, partitions []wire.PartitionProgress) error {
	next := make([]client.GroupOffset, len(partitions))
	for i := range partitions {
		p := &partitions[i]
		next[i] = client.GroupOffset{Topic: p.Topic, Partition: p.Partition, Offset: p.Offset}
	}
	times, err := c.AppendTimes(ctx, next...)
	for i, t := range times {
		rules.Measure(&partitions[i], &wire.AppendTime{
			Err: t.Err, Appended: t.Appended, Age: t.Age, LogStartOffset: t.LogStartOffset, HighWatermark: t.HighWatermark, Tier: t.Tier,
		})
	}
	return err
}

func newGroupPartitionJSON(p *wire.PartitionProgress) groupPartitionJSON {
	shown := groupPartitionJSON{
		Topic: p.Topic, Partition: p.Partition, CurrentOffset: int64(p.Offset), EndOffset: int64(p.End), Lag: p.Lag, LagSeconds: -1,
		Member: string(p.Member), DeletedUnread: p.Deleted, OffsetPending: p.Pending,
	}
	if p.Behind >= 0 {
		shown.LagSeconds = math.Round(p.Behind.Seconds()*1000) / 1000
	}
	return shown
}

func newGroupMemberJSON(of wire.GroupType, m *client.GroupMember) groupMemberJSON {
	shown := groupMemberJSON{
		Member: string(m.Member), Instance: m.Instance, ClientID: m.ClientID, Host: m.ClientHost, Protocol: string(of), Epoch: m.Epoch,
		Topics: append([]string{}, m.SubscribedTopics...), Pattern: m.Pattern,
		Assigned: newTopicPartitions(m.Assigned), Target: newTopicPartitions(m.Target),
	}
	if of == wire.ClassicGroup || m.Classic {
		shown.Protocol = string(wire.ClassicGroup)
	}
	if of == wire.ClassicGroup {
		shown.Epoch = wire.ClassicMemberEpochs
	}
	return shown
}

func newTopicPartitions(topics []wire.NamedPartitions) []topicPartitionJSON {
	shown := []topicPartitionJSON{}
	for _, t := range topics {
		shown = append(shown, topicPartitionJSON{t.Topic, append([]int32{}, t.Partitions...)})
	}
	return shown
}

// noteUncounted notes on stderr the records in the topics of a group that its lag leaves out.
func noteUncounted(ctx context.Context, out io.Writer, c *client.Client, group *groupJSON) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	others := rules.Unlisted(group.progress, func(topic string) int32 {
		count, _ := partitionCount(ctx, c, topic) // 0 for a deleted topic
		return count
	}, math.MaxInt)
	sentence := "The lag does not count partitions without a committed offset."
	if len(others) == 0 || addLag(ctx, c, others) == nil {
		all := slices.Concat(group.progress, others)
		rules.SortProgress(all)
		sentence = rules.Uncounted(all)
	}
	if sentence != "" {
		fmt.Fprintf(out, "group %s: %s\n", printable(group.Group), printable(sentence))
	}
}

// noteMembers notes on stderr that a group has no members, or that static members have stopped.
func noteMembers(out io.Writer, group *groupJSON) {
	if len(group.Members) == 0 {
		_, _ = fmt.Fprintf(out, "group %s has no active members\n", printable(group.Group)) // ignore errors of the terminal
	}
	var away []string
	for _, m := range group.Members {
		if m.Epoch == wire.StaticMemberPauses {
			away = append(away, m.Instance)
		}
	}
	if len(away) > 0 {
		_, _ = fmt.Fprintf(out, "group %s: %s\n", printable(group.Group), printable(hintForAway(group.Group, away))) // ignore errors of the terminal
	}
}

// noteDeleted notes on stderr how many records of the lag were deleted.
func noteDeleted(out io.Writer, group *groupJSON) {
	var records int64
	for i := range group.Partitions {
		records += group.Partitions[i].DeletedUnread
	}
	if records > 0 {
		_, _ = fmt.Fprintf(out, "group %s: the lag counts %s deleted before the group read them\n",
			printable(group.Group), plural(records, "record")) // ignore errors of the terminal
	}
}

// printGroup writes a table for one group, with the columns of Kafka's tool.
func (v groupViews) printGroup(cmd *cobra.Command, group *groupJSON) error {
	if v.members {
		return printMembers(cmd, group)
	}
	byID := make(map[string]*groupMemberJSON)
	for i := range group.Members {
		byID[group.Members[i].Member] = &group.Members[i]
	}
	var rows [][]string
	for _, p := range group.Partitions {
		host, id := "-", "-"
		if m := byID[p.Member]; m != nil {
			host, id = orDash(m.Host), orDash(m.ClientID)
		}
		rows = append(rows, []string{
			group.Group, p.Topic, strconv.Itoa(int(p.Partition)), offsetOrDash(p.CurrentOffset), offsetOrDash(p.EndOffset), offsetOrDash(p.Lag),
			offsetOrDash(int64(math.Round(p.LagSeconds))), orDash(p.Member), host, id,
		})
	}
	header := []string{"GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "LAG-SECONDS", "CONSUMER-ID", "HOST", "CLIENT-ID"}
	return writeTable(cmd.OutOrStdout(), header, rows)
}

func printMembers(cmd *cobra.Command, group *groupJSON) error {
	var rows [][]string
	for _, m := range group.Members {
		count, epoch := 0, offsetOrDash(int64(m.Epoch))
		for _, t := range m.Assigned {
			count += len(t.Partitions)
		}
		if m.Epoch == wire.StaticMemberPauses {
			epoch = "away"
		}
		rows = append(rows, []string{
			group.Group, m.Member, orDash(m.Instance), orDash(m.Host), orDash(m.ClientID), strconv.Itoa(count), epoch, assignmentText(m.Assigned),
		})
	}
	header := []string{"GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "EPOCH", "ASSIGNMENT"}
	return writeTable(cmd.OutOrStdout(), header, rows)
}

// assignmentText returns partitions in the form of Kafka's tool: orders:0,1;clicks:3.
func assignmentText(topics []topicPartitionJSON) string {
	var parts []string
	for _, t := range topics {
		parts = append(parts, t.Topic+":"+joinIDs(t.Partitions))
	}
	return orDash(strings.Join(parts, ";"))
}

func printGroupStates(ctx context.Context, cmd *cobra.Command, c *client.Client, groups []groupJSON) error {
	cluster, err := c.DescribeCluster(ctx)
	if err != nil && !errors.Is(err, wire.ClusterAuthorizationFailed) { // a user without the permission still gets the table, but without the addresses
		return explain(err, "")
	}
	var rows [][]string
	for _, g := range groups {
		where := "-"
		for _, b := range cluster.Brokers {
			if int32(b.ID) == g.Coordinator {
				where = fmt.Sprintf("%s:%d", b.Host, b.Port)
			}
		}
		rows = append(rows, []string{
			g.Group, fmt.Sprintf("%s (%d)", where, g.Coordinator), orDash(g.Assignor), g.State, g.Protocol,
			strconv.Itoa(int(g.Epoch)), strconv.Itoa(len(g.Members)),
		})
	}
	return writeTable(cmd.OutOrStdout(), []string{"GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "PROTOCOL", "EPOCH", "#MEMBERS"}, rows)
}

func orDash(s string) string { return cmp.Or(s, "-") }

func offsetOrDash(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}
