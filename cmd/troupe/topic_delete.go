package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func newTopicDelete(std streams, bootstrap *string) *cobra.Command {
	var (
		ifExists  bool
		confirmed confirmation
	)
	cmd := &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete topics with all their records",
		Long: `Delete removes topics with all their records, and writes how many records each topic had. This cannot be undone. At
a terminal, delete asks for confirmation unless --yes is given. In a script it deletes without a question. But with
--confirm, or with TROUPE_CONFIRM=true in the environment, it fails in a script unless --yes is given.

A broker that is down during the deletion deletes its copy at its next start.`,
		Example: "  troupe topic delete access-log\n  troupe topic delete tmp-1 tmp-2 --if-exists",
		Args:    oneOrMore("NAME"),

		ValidArgsFunction: completeTopics(bootstrap, anyNumber),
	}
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "ignore topics that do not exist")
	confirmationFlags(cmd.Flags(), &confirmed)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		var described []string
		err := withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			described = withRecords(ctx, c, names)
			return nil
		})
		if err == nil {
			err = confirmed.askToDelete(cmd.Context(), std, "Topics with all their records will be", described)
		}
		if err != nil {
			return err
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			errs := c.DeleteTopics(ctx, names...)
			number := 0
			return forEach(ctx, names, func(string) error {
				deleted, err := described[number], errs[number]
				number++
				switch {
				case ifExists && errors.Is(err, wire.UnknownTopicOrPartition):
					return nil
				case errors.Is(err, wire.UnknownTopicOrPartition):
					return explain(err, "--if-exists ignores missing topics")
				case err != nil:
					return explain(err, "")
				}
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "deleted %s\n", deleted)
				return err
			})
		})
	}
	return cmd
}

// withRecords adds the number of records to each topic name, if the number is known.
func withRecords(ctx context.Context, c *client.Client, names []string) []string {
	described := slices.Clone(names)
	topics, err := c.DescribeTopics(ctx)
	if err != nil {
		return described // DeleteTopics returns the same error
	}
	var named []topicJSON
	for i := range topics {
		if slices.Contains(names, topics[i].Name) {
			named = append(named, newTopicJSON(&topics[i]))
		}
	}
	if fetchDetails(ctx, c, named, false) != nil {
		return described
	}
	for _, topic := range named {
		if unknown := func(p partitionJSON) bool { return p.HighWatermark == unknownOffset }; slices.ContainsFunc(topic.Partitions, unknown) {
			continue
		}
		for i, name := range names {
			if name == topic.Name {
				described[i] = fmt.Sprintf("%s (%s)", name, plural(topic.Records, "record"))
			}
		}
	}
	return described
}
