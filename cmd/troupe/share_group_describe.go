package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

// shareGroupJSON is the output of "troupe share-group describe --json" for a group.
type shareGroupJSON struct {
	Group       string                `json:"group"`
	State       string                `json:"state"`
	Epoch       int32                 `json:"epoch"`
	Coordinator int32                 `json:"coordinator"`
	Members     []shareMemberJSON     `json:"members"`
	Partitions  []sharedPartitionJSON `json:"partitions"`
	Total       shareFiguresJSON      `json:"total"` // sums over the partitions whose numbers are known
	// DeadLetterTopic gets the records that the group could not process. It is "" if there is none, or if the user may
	// not see the configuration.
	DeadLetterTopic string                   `json:"dead_letter_topic"`
	partitions      []client.SharedPartition // source of Partitions, with the errors
}

type shareMemberJSON struct {
	Member   string               `json:"member"`
	ClientID string               `json:"client_id"`
	Host     string               `json:"host"`
	Epoch    int32                `json:"epoch"`
	Topics   []string             `json:"topics"`   // subscribed topics
	Assigned []topicPartitionJSON `json:"assigned"` // partitions from which the member fetches; other members may fetch from them, too
}

// shareFiguresJSON counts records. Unknown numbers are -1.
type shareFiguresJSON struct {
	Lag            int64   `json:"lag"`       // records that the group has not processed yet: InFlight and Waiting
	InFlight       int64   `json:"in_flight"` // records that members are processing
	Waiting        int64   `json:"waiting"`
	DeliveredAgain int64   `json:"delivered_again"` // records in Lag that a member has had before, without processing them
	Dead           int64   `json:"dead"`            // records that were rejected, or have reached the limit of deliveries
	OldestSeconds  float64 `json:"oldest_seconds"`  // age of the oldest record in Lag; 0 if there is none
}

type sharedPartitionJSON struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	StartOffset int64  `json:"start_offset"` // first record that the group may still have to process
	EndOffset   int64  `json:"end_offset"`
	shareFiguresJSON
}

func newShareGroupDescribe(bootstrap *string) *cobra.Command {
	var views groupViews
	cmd := &cobra.Command{
		Use:   "describe [GROUP...]",
		Short: "Show what share groups have to process, their members or their state",
		Long: `Describe shows a line for each partition that a share group reads. Without a name, it shows every share group.

  LAG              records that the group has not processed yet: those in flight and those that wait
  IN-FLIGHT        records that members are processing
  DELIVERED-AGAIN  records in the lag that a member has had before, without processing them
  DEAD             records that were rejected, or have reached the limit of deliveries
  OLDEST-SECONDS   age of the oldest record in the lag

DEAD counts the records since the partition got its present leader. If no member fetches from a partition for ten
minutes, DELIVERED-AGAIN and DEAD become unknown. With the next fetch they are known again, and DEAD begins at 0.
Unknown numbers are shown as -, and as -1 in JSON.

With --members it shows the members. With --state it shows the state of the group itself, the sums of all partitions,
and the topic that gets the dead records.`,
		Example: `  troupe share-group describe workers
  troupe share-group describe workers --members
  troupe share-group describe workers --json | jq '.[0].total | select(.oldest_seconds > 60)'`,
		Args: cobra.ArbitraryArgs,

		ValidArgsFunction: completeShareGroups(bootstrap, anyNumber),
	}
	views.add(cmd, "show the state, the coordinator and the sums of all partitions")
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			groups, missing := describeGroups(ctx, c, shareGroups, names, describeShareGroup)
			if missing != nil && len(groups) == 0 {
				return missing
			}
			return cmp.Or(views.printShares(cmd, groups), missing)
		})
	}
	return cmd
}

func describeShareGroup(ctx context.Context, c *client.Client, name string) (*shareGroupJSON, error) {
	described, err := findShareGroup(ctx, c, name)
	if err != nil {
		return nil, err
	}
	partitions, err := c.ShareProgress(ctx, name)
	if err != nil {
		return nil, err
	}
	group := &shareGroupJSON{
		Group: name, State: string(described.State), Epoch: described.Epoch, Coordinator: int32(described.Coordinator),
		Members: []shareMemberJSON{}, Partitions: []sharedPartitionJSON{}, partitions: partitions,
	}
	if configs, err := c.DescribeConfigs(ctx, client.GroupConfigs(name)); err == nil {
		group.DeadLetterTopic = valueOf(configs, "errors.deadletterqueue.topic.name")
	}
	for i := range described.Members {
		m := &described.Members[i]
		group.Members = append(group.Members, shareMemberJSON{
			Member: string(m.Member), ClientID: m.ClientID, Host: m.ClientHost, Epoch: m.Epoch,
			Topics: append([]string{}, m.SubscribedTopics...), Assigned: newTopicPartitions(m.Assigned),
		})
	}
	for i := range partitions {
		p := &partitions[i]
		shown := sharedPartitionJSON{
			Topic: p.Topic, Partition: p.Partition, StartOffset: int64(p.StartOffset), EndOffset: int64(p.EndOffset), shareFiguresJSON: newShareFiguresJSON(p),
		}
		group.Partitions = append(group.Partitions, shown)
		group.Total.add(&shown.shareFiguresJSON)
	}
	return group, nil
}

func newShareFiguresJSON(p *client.SharedPartition) shareFiguresJSON {
	f := shareFiguresJSON{
		Lag: p.Lag, InFlight: p.InFlight, Waiting: p.Waiting(), DeliveredAgain: p.Again, Dead: p.Dead, OldestSeconds: -1,
	}
	if p.Lag >= 0 {
		f.OldestSeconds = math.Round(p.Oldest.Seconds()*1000) / 1000
	}
	return f
}

// add includes the numbers of a partition in a total. Unknown numbers, which are -1, count as 0.
func (f *shareFiguresJSON) add(p *shareFiguresJSON) {
	f.Lag += max(p.Lag, 0)
	f.InFlight += max(p.InFlight, 0)
	f.Waiting += max(p.Waiting, 0)
	f.DeliveredAgain += max(p.DeliveredAgain, 0)
	f.Dead += max(p.Dead, 0)
	f.OldestSeconds = max(f.OldestSeconds, p.OldestSeconds)
}

var shareFiguresHeader = []string{"LAG", "IN-FLIGHT", "WAITING", "DELIVERED-AGAIN", "DEAD", "OLDEST-SECONDS"}

func (f *shareFiguresJSON) cells() []string {
	return []string{
		offsetOrDash(f.Lag), offsetOrDash(f.InFlight), offsetOrDash(f.Waiting), offsetOrDash(f.DeliveredAgain), offsetOrDash(f.Dead),
		offsetOrDash(int64(math.Round(f.OldestSeconds))),
	}
}

func (v groupViews) printShares(cmd *cobra.Command, groups []shareGroupJSON) error {
	if v.asJSON {
		return writeJSON(cmd.OutOrStdout(), groups)
	}
	var header []string
	var rows [][]string
	switch {
	case v.members:
		header = []string{"GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "EPOCH", "ASSIGNMENT"}
	case v.state:
		header = append(append([]string{"GROUP", "STATE", "COORDINATOR", "EPOCH", "#MEMBERS"}, shareFiguresHeader...), "DEAD-LETTER-TOPIC")
	default:
		header = append([]string{"GROUP", "TOPIC", "PARTITION", "START-OFFSET"}, shareFiguresHeader...)
	}
	for i := range groups {
		g := &groups[i]
		if len(g.Members) == 0 {
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "share group %s has no active members\n", printable(g.Group)) // ignore errors of the terminal
		}
		g.noteErrors(cmd)
		switch {
		case v.members:
			rows = append(rows, g.memberRows()...)
		case v.state:
			row := []string{g.Group, g.State, strconv.Itoa(int(g.Coordinator)), strconv.Itoa(int(g.Epoch)), strconv.Itoa(len(g.Members))}
			rows = append(rows, append(append(row, g.Total.cells()...), orDash(g.DeadLetterTopic)))
		default:
			for _, p := range g.Partitions {
				rows = append(rows, append([]string{g.Group, p.Topic, strconv.Itoa(int(p.Partition)), offsetOrDash(p.StartOffset)}, p.cells()...))
			}
		}
	}
	return writeTable(cmd.OutOrStdout(), header, rows)
}

// noteErrors notes on stderr why numbers are unknown.
func (g *shareGroupJSON) noteErrors(cmd *cobra.Command) {
	for i := range g.partitions {
		if p := &g.partitions[i]; p.Err != nil {
			_, _ = fmt.Fprintf(cmd.ErrOrStderr(), "share group %s: %v: %s\n", // ignore errors of the terminal
				printable(g.Group), partitionRef{p.Topic, p.Partition}, printable(p.Err.Error()))
		}
	}
}

func (g *shareGroupJSON) memberRows() (rows [][]string) {
	for _, m := range g.Members {
		count := 0
		for _, t := range m.Assigned {
			count += len(t.Partitions)
		}
		rows = append(rows, []string{
			g.Group, m.Member, orDash(m.Host), orDash(m.ClientID), strconv.Itoa(count), strconv.Itoa(int(m.Epoch)), assignmentText(m.Assigned),
		})
	}
	return rows
}
