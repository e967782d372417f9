package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

func newGroup(std streams) *cobra.Command {
	var bootstrap string
	cmd := &cobra.Command{
		Use:   "group",
		Short: "List, describe, reset and delete consumer groups",
		Long: `Group has the commands for consumer groups: they show the members and the lag of a group, and set the offsets
at which it continues. A group is created when its first consumer joins, or when its first offset is set.`,
		Example: `  troupe group list
  troupe group describe billing
  troupe group reset billing --topic orders --to-earliest --dry-run`,
		GroupID: groupUse,
	}
	bootstrapFlag(cmd.PersistentFlags(), &bootstrap)
	cmd.AddCommand(
		newGroupList(&bootstrap), newGroupDescribe(std, &bootstrap), newGroupReset(std, &bootstrap),
		newGroupDelete(std, &bootstrap), newGroupRemoveMember(std, &bootstrap), newGroupHistory(std, &bootstrap),
	)
	return cmd
}

// listedGroupJSON is an entry of group list --json.
type listedGroupJSON struct {
	Group       string `json:"group"`
	Protocol    string `json:"protocol"` // classic, consumer or streams
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator"`
}

var (
	groupStates = []string{
		string(wire.GroupStable), string(wire.GroupEmpty), string(wire.GroupAssigning), string(wire.GroupReconciling),
	}
	streamsGroupState  = string(wire.GroupNotReady) // state that only applications of Kafka Streams have
	classicGroupStates = []string{                  // states that only the classic protocol has
		string(wire.GroupPreparingRebalance), string(wire.GroupCompletingRebalance), string(wire.GroupDead),
	}
)

func newGroupList(bootstrap *string) *cobra.Command {
	var (
		asJSON bool
		states []string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the groups",
		Long: `List shows every consumer group, sorted by name, with its protocol, its state and the id of its coordinator, which
is a broker. The states are ` + strings.Join(groupStates, ", ") + `; groups of the classic protocol also have
` + strings.Join(classicGroupStates, ", ") + `. The group of a Kafka Streams application
is ` + streamsGroupState + ` if topics are missing or have wrong partition counts.

"troupe share-group list" shows the share groups.`,
		Example: "  troupe group list\n  troupe group list --state Stable,Empty\n  troupe group list --json | jq -r '.[].group'",
		Args:    exactly(),
	}
	jsonFlag(cmd, &asJSON)
	cmd.Flags().StringSliceVar(&states, "state", nil, "only groups in one of these `states`, comma separated")
	known := append(slices.Concat(groupStates, classicGroupStates), streamsGroupState)
	completeList(cmd, "state", known...)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := checkStates(states, known); err != nil {
			return err
		}
		return withClient(cmd.Context(), *bootstrap, func(ctx context.Context, c *client.Client) error {
			groups, err := consumerGroups.list(ctx, c, states...)
			if err != nil && len(groups) == 0 {
				return explain(err, "")
			}
			return cmp.Or(printGroups(cmd, groups, asJSON), someMissing("groups", err))
		})
	}
	return cmd
}

// checkStates returns an error if --state has an unknown state.
func checkStates(states, known []string) error {
	for _, state := range states {
		if !containsFold(known, state) {
			return usagef("--state %s: the states are %s", state, strings.Join(known, ", "))
		}
	}
	return nil
}

// containsFold reports whether a list has a word. It ignores the difference between upper and lower case.
func containsFold(list []string, word string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return strings.EqualFold(s, word) })
}

// someMissing returns the error of a command that has listed only some of the things, such as groups. The parameter "err"
// is the reason, or nil if the list is complete.
func someMissing(things string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("some %s are missing: %w", things, err)
}

func printGroups(cmd *cobra.Command, groups []client.ListedGroup, asJSON bool) error {
	if asJSON {
		shown := []listedGroupJSON{}
		for _, g := range groups {
			shown = append(shown, listedGroupJSON{string(g.Group), string(g.Type), string(g.State), int32(g.Coordinator)})
		}
		return writeJSON(cmd.OutOrStdout(), shown)
	}
	var rows [][]string
	for _, g := range groups {
		rows = append(rows, []string{string(g.Group), string(g.Type), string(g.State), strconv.Itoa(int(g.Coordinator))})
	}
	return writeTable(cmd.OutOrStdout(), []string{"GROUP", "PROTOCOL", "STATE", "COORDINATOR"}, rows)
}

// hintForMembers is like hint, but returns a different hint if all members of the group are static members that have stopped.
func (of groupKind) hintForMembers(ctx context.Context, c *client.Client, err error, group string) string {
	if errors.Is(err, wire.NonEmptyGroup) || errors.Is(err, wire.GroupSubscribedToTopic) {
		if described, err := c.DescribeGroup(ctx, group); err == nil && len(described.Members) > 0 {
			if away := awayInstances(described.Members); len(away) == len(described.Members) {
				return hintForAway(group, away)
			}
		}
	}
	return of.hint(err, group)
}

// errIsShareGroup means that a command for consumer groups got the name of a share group. Such a command cannot describe share groups.
var errIsShareGroup = errors.New("it is a share group")

// hintForGroup returns the next step after an error about a group.
func hintForGroup(err error, group string) string {
	if errors.Is(err, errIsShareGroup) {
		return fmt.Sprintf("\"troupe share-group describe %s\" describes it", group)
	}
	switch wire.Code(err) {
	case wire.GroupIDNotFound:
		return "\"troupe group list\" shows the groups"
	case wire.NonEmptyGroup, wire.UnknownMemberID, wire.GroupSubscribedToTopic:
		return fmt.Sprintf("\"troupe group describe %s --members\" shows the members, which must stop first", group)
	case wire.CoordinatorNotAvailable, wire.CoordinatorLoadInProgress, wire.NotCoordinator:
		return "\"troupe cluster health\" shows the problem; the leaders in \"troupe topic describe " + wire.OffsetsTopic + "\" are the coordinators"
	case wire.UnknownTopicOrPartition:
		return "\"troupe topic list\" shows the topics"
	default:
		return ""
	}
}
