package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire/client"
)

func newShareGroupDelete(std streams, bootstrap *string) *cobra.Command {
	flags := groupDeletion{of: shareGroups}
	cmd := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete share groups, or their progress in some topics",
		Long: `Delete removes share groups with all their progress. If consumers use the name of a deleted group again, the
configuration of the group decides whether they start at the beginning or the end. With --offsets, only the progress in
some topics is deleted.
A group with members cannot be deleted.

At a terminal, delete asks for confirmation unless --yes is given. In a script it deletes without a question. But with
--confirm, or with TROUPE_CONFIRM=true in the environment, it fails in a script unless --yes is given.`,
		Example: `  troupe share-group delete workers
  troupe share-group delete workers --offsets --topic jobs`,
		Args: oneOrMore("GROUP"),

		ValidArgsFunction: completeShareGroups(bootstrap, anyNumber),
	}
	flags.add(cmd, "delete only the progress in --topic")
	cmd.Flags().StringArrayVar(&flags.topics, "topic", nil, "`topic` whose progress is deleted; may be repeated")
	completeFlagWith(cmd, "topic", ofFlag(completeTopics(bootstrap, anyNumber)))
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		if err := flags.check("in which to delete the progress"); err != nil {
			return err
		}
		question := "Share groups with all their progress will be"
		if flags.offsets {
			question = "Progress in " + flags.topicNames() + " of these share groups will be"
		}
		return flags.run(cmd, std, *bootstrap, question, names, func(ctx context.Context, c *client.Client, name string) (string, error) {
			if _, err := findShareGroup(ctx, c, name); err != nil {
				return "", err
			}
			if flags.offsets {
				done := "deleted the progress of " + printable(name) + " in " + plural(int64(len(flags.topics)), "topic")
				return done, c.DeleteShareOffsets(ctx, name, flags.topics...)
			}
			return "deleted " + printable(name), c.DeleteGroup(ctx, name)
		})
	}
	return cmd
}
