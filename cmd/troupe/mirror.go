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

func newMirror(std streams) *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "mirror",
		Short: "Follow a Kafka or Troupe cluster with the same offsets, to migrate or as a standby",
		Long: `A mirror copies topics from another cluster, its source, with their names, ids, settings and offsets. The offsets of
groups follow too. Mirrored topics are read-only until they are promoted. The brokers read the source as ordinary
clients, and write nothing there.

All these commands go to the cluster that gets the copy.`,
		Example: `  troupe mirror create old --source kafka1:9092
  troupe mirror status
  troupe mirror promote old`,
		GroupID: groupServe,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(
		newMirrorCreate(std, &bootstrap), newMirrorStatus(std, &bootstrap), newMirrorPromote(std, &bootstrap),
		newMirrorPause(&bootstrap), newMirrorResume(&bootstrap), newMirrorRestart(std, &bootstrap), newMirrorDelete(std, &bootstrap),
	)
	return cmd
}

func newMirrorPause(bootstrap *string) *cobra.Command {
	return &cobra.Command{
		Use:   "pause NAME",
		Short: "Stop copying until the mirror is resumed",
		Long: `Pause makes a mirror copy nothing until "troupe mirror resume". Its topics stay readable and read-only. The source
goes on deleting and compacting, so keep a pause shorter than its retention.ms and delete.retention.ms.`,
		Example: "  troupe mirror pause old",
		Args:    exactly("NAME"),
		RunE:    runMirrorAction(bootstrap, wire.MirrorPause, "paused"),

		ValidArgsFunction: completeMirrors(bootstrap),
	}
}

func newMirrorResume(bootstrap *string) *cobra.Command {
	return &cobra.Command{
		Use:   "resume NAME",
		Short: "Continue a paused mirror",
		Long: `Resume continues a paused mirror. It also tries partitions again that have stopped at a batch which they could
not read.`,
		Example: "  troupe mirror resume old",
		Args:    exactly("NAME"),
		RunE:    runMirrorAction(bootstrap, wire.MirrorResume, "resumed"),

		ValidArgsFunction: completeMirrors(bootstrap),
	}
}

// runMirrorAction returns the function of a command that needs neither the status nor a confirmation.
func runMirrorAction(bootstrap *string, action wire.MirrorAction, done string) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			if err := c.ChangeMirror(ctx, client.MirrorChange{Name: args[0], Action: action}); err != nil {
				return explainMirror(err)
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s mirror %s\n", done, args[0])
			return err
		})
	}
}

func newMirrorDelete(std streams, bootstrap *string) *cobra.Command {
	var deleteTopics, yes bool
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a mirror",
		Long: `Delete removes a mirror. Its promoted topics stay, and so do the ACLs and quotas that it has copied. Groups that still
read at the source get no more offsets here, so move them first.

Topics that are not promoted cannot stay without their mirror. Promote them first, or give --delete-topics, which asks
for confirmation. Nothing changes at the source.`,
		Example: "  troupe mirror delete old\n  troupe mirror delete trial --delete-topics --yes",
		Args:    exactly("NAME"),

		ValidArgsFunction: completeMirrors(bootstrap),
	}
	cmd.Flags().BoolVar(&deleteTopics, "delete-topics", false, "also delete the topics that are not promoted, with their records")
	yesFlag(cmd.Flags(), &yes)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withMirror(cmd.Context(), *bootstrap, args, func(c *client.Client, m *client.MirrorStatus) error {
			deleted := "mirror " + m.Name
			if topics := readOnlyTopics(m, nil); deleteTopics && len(topics) > 0 {
				question := fmt.Sprintf("This deletes %s permanently, with all records.", mirroredNames(topics))
				if err := confirm(cmd.Context(), std, yes, question); err != nil {
					return err
				}
				deleted += " and " + mirroredNames(topics)
			}
			change := client.MirrorChange{Name: m.Name, Action: wire.MirrorDelete, DeleteTopics: deleteTopics}
			if err := c.ChangeMirror(cmd.Context(), change); err != nil {
				return explainMirror(err)
			}
			_, err := fmt.Fprintf(std.out, "deleted %s\n", deleted)
			return err
		})
	}
	return cmd
}

// withMirror calls exchange with the status of the mirror that the first argument names. The other arguments must be
// topics of this mirror.
func withMirror(ctx context.Context, bootstrap string, args []string, exchange func(*client.Client, *client.MirrorStatus) error) error {
	return withConnection(ctx, bootstrap, func(c *client.Client) error {
		m, err := describeMirror(ctx, c, args[0], args[1:])
		if err != nil {
			return explainMirror(err)
		}
		return exchange(c, m)
	})
}

// describeMirror returns the status of a mirror that has all the given topics. It needs nothing from the source.
func describeMirror(ctx context.Context, c *client.Client, name string, topics []string) (*client.MirrorStatus, error) {
	found, err := c.DescribeMirrors(ctx, client.MirrorQuery{Name: name})
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0 || found[0].Name != name: // the empty name has selected all mirrors
		return nil, wire.Errorf(wire.ResourceNotFound, "mirror %q does not exist", name)
	}
	for _, topic := range topics {
		if !slices.ContainsFunc(found[0].Mirrored, func(t wire.MirroredTopic) bool { return t.Name == topic }) {
			return nil, wire.Errorf(wire.ResourceNotFound, "mirror %s has no topic %q", name, topic)
		}
	}
	return &found[0], nil
}

func explainMirror(err error) error {
	if errors.Is(err, wire.ResourceNotFound) {
		return explain(err, `"troupe mirror status" shows the mirrors and their topics`)
	}
	return explain(err, "")
}

// readOnlyTopics returns the topics that are not promoted: those with the given names, or all.
func readOnlyTopics(m *client.MirrorStatus, names []string) []wire.MirroredTopic {
	return slices.DeleteFunc(slices.Clone(m.Mirrored), func(t wire.MirroredTopic) bool {
		return t.State == wire.MirrorPromoted || len(names) > 0 && !slices.Contains(names, t.Name)
	})
}

// mirroredNames returns a text like "2 topics (clicks, orders)".
func mirroredNames(topics []wire.MirroredTopic) string {
	if len(topics) == 0 {
		return "no topic"
	}
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = printable(t.Name)
	}
	return fmt.Sprintf("%s (%s)", plural(int64(len(names)), "topic"), joinNames(names))
}

// completeMirrors completes the first argument with the names of mirrors.
func completeMirrors(bootstrap *string) cobra.CompletionFunc {
	return completeNames(bootstrap, 1, func(ctx context.Context, c *client.Client) (names []string, err error) {
		mirrors, err := c.DescribeMirrors(ctx, client.MirrorQuery{})
		for i := range mirrors {
			names = append(names, mirrors[i].Name)
		}
		return names, err
	})
}

// completeMirrorAndTopics completes the name of a mirror, and then those of its topics that are not promoted.
func completeMirrorAndTopics(bootstrap *string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return completeMirrors(bootstrap)(cmd, args, typed)
		}
		return completeNames(bootstrap, anyNumber, func(ctx context.Context, c *client.Client) (names []string, err error) {
			m, err := describeMirror(ctx, c, args[0], nil)
			if err != nil {
				return nil, err
			}
			for _, t := range readOnlyTopics(m, nil) {
				names = append(names, t.Name)
			}
			return names, nil
		})(cmd, args[1:], typed)
	}
}
