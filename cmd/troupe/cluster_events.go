package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

// eventJSON is the output of cluster events --json for an event.
type eventJSON struct {
	TimeMS     int64  `json:"time_ms"`
	UntilMS    int64  `json:"until_ms"` // end of a rebalance, or time of the last repetition
	Kind       string `json:"kind"`
	Broker     int32  `json:"broker"` // -1 if there is none
	Group      string `json:"group"`
	Text       string `json:"text"` // for people
	Reason     string `json:"reason"`
	Topic      string `json:"topic"` // Topic and Partition name one of the partitions that the event concerns
	Partition  int32  `json:"partition"`
	NewLeaders int    `json:"new_leaders"` // number of partitions that got another leader
	Offline    int    `json:"offline_partitions"`
	Unclean    int    `json:"unclean_elections"`
}

func newClusterEvents(std streams, bootstrap *string) *cobra.Command {
	var (
		asJSON bool
		limit  int
	)
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Show what happened lately: lost brokers, elections, rebalances",
		Long: `Events shows what happened to brokers, disks, partitions and groups, when, and why. The newest event comes first.
Examples are a lost broker, the election of another leader, the move of a replica, or a rebalance of a group. The
cluster keeps about the last 200 events, also when brokers restart. For all rebalances of a group, see
"troupe group history".`,
		Example: `  troupe cluster events
  troupe cluster events --limit 10
  troupe cluster events --json | jq '.[] | select(.kind == "broker-lost")'`,
		Args: cobra.NoArgs,
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of `events`; 0 for all")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if limit < 0 {
			return usagef("--limit %d: write a number from 0 up", limit)
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			events, err := c.Events(ctx)
			if err != nil {
				return explain(err, "")
			}
			if limit > 0 && len(events) > limit {
				events = events[:limit]
			}
			if asJSON {
				shown := []eventJSON{}
				for i := range events {
					e := &events[i]
					shown = append(shown, eventJSON{
						TimeMS: millis(e.Time), UntilMS: millis(e.Last), Kind: string(e.Kind),
						Broker: int32(e.Broker), Group: string(e.Group), Text: e.What, Reason: e.Why,
						Topic: e.Topic, Partition: e.Partition, NewLeaders: e.Elected, Offline: e.Offline, Unclean: e.Unclean,
					})
				}
				return writeJSON(cmd.OutOrStdout(), shown)
			}
			var rows [][]string
			for i := range events {
				e, partition := &events[i], "-"
				if e.Topic != "" {
					partition = fmt.Sprintf("%s/%d", e.Topic, e.Partition)
				}
				rows = append(rows, []string{e.Time.In(std.now().Location()).Format(time.DateTime), e.What, partition})
			}
			return writeTable(cmd.OutOrStdout(), []string{"WHEN", "WHAT", "FOR EXAMPLE"}, rows)
		})
	}
	return cmd
}
