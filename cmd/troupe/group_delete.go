package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func newGroupDelete(std streams, bootstrap *string) *cobra.Command {
	flags := groupDeletion{of: consumerGroups}
	cmd := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups, or their committed offsets of some topics",
		Long: `Delete removes groups with all their committed offsets. If consumers use the name of a deleted group again, their
configuration decides whether they start at the beginning or the end. With --offsets, only the committed offsets of some
topics are deleted.

A group with members cannot be deleted, and neither can offsets of a topic to which a member subscribes.

At a terminal, delete asks for confirmation unless --yes is given. In a script it deletes without a question. But with
--confirm, or with TROUPE_CONFIRM=true in the environment, it fails in a script unless --yes is given.`,
		Example: `  troupe group delete billing
  troupe group delete billing --offsets --topic orders
  troupe group delete billing --offsets --topic orders:0,1`,
		Args: oneOrMore("GROUP"),

		ValidArgsFunction: completeGroups(bootstrap, anyNumber),
	}
	flags.add(cmd, "delete only the committed offsets of --topic")
	topicsFlag(cmd, bootstrap, &flags.topics)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		selected, err := parseTopicsFlag(flags.topics)
		if err != nil {
			return err
		}
		if err := flags.check("whose committed offsets will be deleted"); err != nil {
			return err
		}
		question := "Groups with all their committed offsets will be"
		if flags.offsets {
			question = "Committed offsets of " + flags.topicNames() + " in these groups will be"
		}
		return flags.run(cmd, std, *bootstrap, question, names, func(ctx context.Context, c *client.Client, name string) (string, error) {
			if flags.offsets {
				return deleteOffsets(ctx, c, name, selected)
			}
			return "deleted " + printable(name), c.DeleteGroup(ctx, name)
		})
	}
	return cmd
}

// groupDeletion has the flags of a command that deletes groups, or with --offsets only their offsets in some topics.
type groupDeletion struct {
	of                groupKind
	ifExists, offsets bool
	topics            []string
	confirmed         confirmation
}

// add adds all flags except --topic.
func (d *groupDeletion) add(cmd *cobra.Command, offsetsHelp string) {
	set := cmd.Flags()
	set.BoolVar(&d.ifExists, "if-exists", false, "ignore groups that do not exist")
	set.BoolVar(&d.offsets, "offsets", false, offsetsHelp)
	confirmationFlags(set, &d.confirmed)
}

// check returns an error if only one of the flags --offsets and --topic is given. If --topic is
// missing, the error ends with whichTopics, as in "name the topics whose committed offsets will be deleted".
func (d *groupDeletion) check(whichTopics string) error {
	switch {
	case d.offsets && len(d.topics) == 0:
		return usagef("--offsets needs --topic: name the topics %s", whichTopics)
	case !d.offsets && len(d.topics) > 0:
		return usagef("--topic needs --offsets; to delete whole groups, leave out --topic")
	}
	return nil
}

// topicNames returns the values of --topic for a question, as in "topic orders and topic clicks".
func (d *groupDeletion) topicNames() string { return "topic " + strings.Join(d.topics, " and topic ") }

// run asks for confirmation, and calls remove for each group. remove returns a message for the user.
func (d *groupDeletion) run(cmd *cobra.Command, std streams, bootstrap, question string, names []string,
	remove func(ctx context.Context, c *client.Client, name string) (string, error),
) error {
	if err := d.confirmed.askToDelete(cmd.Context(), std, question, names); err != nil {
		return err
	}
	return withClient(cmd.Context(), bootstrap, func(ctx context.Context, c *client.Client) error {
		return forEach(ctx, names, func(name string) error {
			done, err := remove(ctx, c, name)
			switch {
			case d.ifExists && errors.Is(err, client.ErrUnknownGroup):
				return nil
			case errors.Is(err, client.ErrUnknownGroup):
				return explain(err, d.of.hint(err, name)+"; --if-exists ignores missing groups")
			case err != nil:
				return explain(err, d.of.hintForMembers(ctx, c, err, name))
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), done)
			return err
		})
	})
}

// deleteOffsets deletes the committed offsets of a group in the selected topics. It returns a message for the user.
func deleteOffsets(ctx context.Context, c *client.Client, group string, selected []topicSelection) (string, error) {
	committed, err := committedOffsets(ctx, c, group)
	if err != nil {
		return "", err
	}
	var names []client.PartitionName
	for _, o := range committed {
		name := client.PartitionName{Topic: o.Topic, Partition: o.Partition}
		if selects(selected, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		if _, err := c.DescribeGroup(ctx, group); err != nil {
			return "", err
		}
	}
	// If the group has no offsets in a topic, the name of the topic may be misspelt. So it is an error if the topic does not exist.
	for _, s := range selected {
		if !slices.ContainsFunc(names, s.selects) {
			if _, err := s.partitions(ctx, c); err != nil {
				return "", err
			}
		}
	}
	if len(names) == 0 {
		return printable(group) + " has no committed offsets in these partitions", nil
	}
	if err := c.DeleteOffsets(ctx, group, names...); err != nil {
		return "", inFewLines(err)
	}
	return "deleted " + plural(int64(len(names)), "offset") + " of " + printable(group), nil
}

// inFewLines shortens an error with many partitions to one line for each error code. The line names the first partition and the number of
// others.
func inFewLines(err error) error {
	all, several := err.(interface{ Unwrap() []error })
	if !several {
		return err
	}
	var lines []error
	more := make(map[wire.ErrorCode]int)
	for _, err := range all.Unwrap() {
		code := wire.Code(err)
		if _, known := more[code]; !known {
			lines = append(lines, err)
		}
		more[code]++
	}
	for i, err := range lines {
		var first *client.PartitionError
		if n := more[wire.Code(err)] - 1; n > 0 && errors.As(err, &first) {
			lines[i] = fmt.Errorf("%v and %d more: %w", partitionRef{first.Topic, first.Partition}, n, first.Err)
		}
	}
	return errors.Join(lines...)
}
