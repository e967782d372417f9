package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	rules "github.com/troupe-mq/troupe/cluster/explain"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func newGroupRemoveMember(std streams, bootstrap *string) *cobra.Command {
	var (
		instances, members []string
		confirmed          confirmation
	)
	cmd := &cobra.Command{
		Use:   "remove-member GROUP",
		Short: "Remove stopped or hanging members from a group",
		Long: `Remove-member removes members from a group, for example a member that hangs, or a static member that has stopped.
Other members get the partitions of a removed member with their next heartbeats. Without remove-member, the group
keeps these partitions for the member until its session ends. Stop the member first: a running member joins again.

At a terminal, remove-member asks for confirmation unless --yes is given. In a script it removes the members
without a question. But with --confirm, or with TROUPE_CONFIRM=true in the environment, it fails in a script unless
--yes is given.

Name a static member by its instance, and any other by its id. "troupe group describe GROUP --members" shows
both.`,
		Example: `  troupe group describe billing --members
  troupe group remove-member billing --instance till-3
  troupe group remove-member billing --member pxwLsOTMqOJ_dNQDK1Ak8A`,
		Args: exactly("GROUP"),

		ValidArgsFunction: completeGroups(bootstrap, 1),
	}
	set := cmd.Flags()
	set.StringArrayVar(&instances, "instance", nil, "`name` of a static member; may be repeated")
	set.StringArrayVar(&members, "member", nil, "`id` of a member; may be repeated")
	completeMembers(cmd, bootstrap, "instance", func(m *client.GroupMember) string { return m.Instance })
	completeMembers(cmd, bootstrap, "member", func(m *client.GroupMember) string { return string(m.Member) })
	confirmationFlags(set, &confirmed)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(instances)+len(members) == 0 {
			return usagef("no member is named: give --instance or --member; %s", hintForMemberNames(args[0]))
		}
		return withConnection(cmd.Context(), *bootstrap, func(c *client.Client) error {
			found, err := membersToRemove(cmd.Context(), c, args[0], instances, members)
			if err != nil {
				return err
			}
			var named []string
			for _, m := range found {
				named = append(named, memberName(m)+", "+memberState(m))
			}
			what := fmt.Sprintf("Members will be removed from group %s: %s.", args[0], strings.Join(named, "; "))
			if err := confirmed.ask(cmd.Context(), std, what); err != nil {
				return err
			}
			return removeMembers(cmd, c, args[0], found)
		})
	}
	return cmd
}

// membersToRemove returns the named members. If a name is unknown, the function returns an error, and the command removes no member.
func membersToRemove(ctx context.Context, c *client.Client, group string, instances, members []string) (found []*client.GroupMember, err error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	described, err := c.DescribeGroup(ctx, group)
	if err != nil {
		return nil, explain(err, hintForGroup(err, group))
	}
	find := func(names []string, kind string, is func(*client.GroupMember) string) error {
		return forEach(ctx, names, func(name string) error {
			i := slices.IndexFunc(described.Members, func(m client.GroupMember) bool { return name != "" && is(&m) == name })
			if i < 0 {
				return fmt.Errorf("group %s has no member with the %s %q; %s", group, kind, name, hintForMemberNames(group))
			}
			if m := &described.Members[i]; !slices.Contains(found, m) {
				found = append(found, m)
			}
			return nil
		})
	}
	return found, errors.Join(
		find(instances, "instance", func(m *client.GroupMember) string { return m.Instance }),
		find(members, "id", func(m *client.GroupMember) string { return string(m.Member) }),
	)
}

func removeMembers(cmd *cobra.Command, c *client.Client, group string, found []*client.GroupMember) error {
	ctx, cancel := wire.WithPatience(cmd.Context(), adminTimeout)
	defer cancel()
	return forEach(ctx, found, func(m *client.GroupMember) error {
		if err := c.RemoveMember(ctx, group, string(m.Member), m.Instance); err != nil {
			return explain(err, hintForMemberNames(group))
		}
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "removed %s from %s\n", printable(memberName(m)), printable(group))
		return err
	})
}

func hintForMemberNames(group string) string {
	return fmt.Sprintf("\"troupe group describe %s --members\" shows the members", group)
}

// memberName returns the instance of a static member, and the id of any other member.
func memberName(m *client.GroupMember) string { return cmp.Or(m.Instance, string(m.Member)) }

// awayInstances returns the names of static members that have stopped but are still in the group.
func awayInstances(members []client.GroupMember) (instances []string) {
	for i := range members {
		if m := &members[i]; isAway(m) {
			instances = append(instances, m.Instance)
		}
	}
	return instances
}

// shownAway is the maximum number of stopped members that a message names.
const shownAway = 3

// hintForAway returns a sentence about static members that have stopped, with the command that removes them.
func hintForAway(group string, instances []string) string {
	shown := slices.Sorted(slices.Values(instances))
	shown = shown[:min(len(shown), shownAway)]
	for i, instance := range shown {
		shown[i] = printable(instance) // clients choose the name, which may have control characters
	}
	them, command := strings.Join(shown, ", "), "troupe group remove-member "+shellWord(group)
	if more := len(instances) - len(shown); more > 0 {
		them += fmt.Sprintf(" and %d more", more)
	}
	for _, instance := range shown {
		command += " --instance " + shellWord(instance)
	}
	return fmt.Sprintf("static members have stopped (%s), and the group keeps their partitions until their sessions end, "+
		"by default after 45 s (group.consumer.session.timeout.ms), or until \"%s\" removes them", them, command)
}

// shellWord quotes a name, so that a shell takes it for exactly one word.
func shellWord(name string) string { return rules.ShellWord(name) }

// isAway reports whether a static member has stopped but is still in the group.
func isAway(m *client.GroupMember) bool {
	return m.Instance != "" && m.Epoch == wire.StaticMemberPauses
}

func memberState(m *client.GroupMember) string {
	if isAway(m) {
		return "which has stopped"
	}
	partitions := 0
	for _, t := range m.Assigned {
		partitions += len(t.Partitions)
	}
	return "which is running and owns " + plural(int64(partitions), "partition")
}

// completeMembers completes a flag with the members of the group in the first argument. For each member, name returns the
// value of the flag, or "" if the flag cannot name this member.
func completeMembers(cmd *cobra.Command, bootstrap *string, flag string, name func(*client.GroupMember) string) {
	completeFlagWith(cmd, flag, func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		return completions(cmd, *bootstrap, typed, func(ctx context.Context, c *client.Client) (names []string, err error) {
			if len(args) == 0 {
				return nil, nil
			}
			described, err := c.DescribeGroup(ctx, args[0])
			if err != nil {
				return nil, err
			}
			for i := range described.Members {
				if n := name(&described.Members[i]); n != "" {
					names = append(names, n)
				}
			}
			return names, nil
		})
	})
}
