package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// groupKind has what differs between the commands for consumer groups and those for share groups.
type groupKind struct {
	command string // "group" or "share-group"
	share   bool   // true for share groups
	offset  string // name of the group's offsets in messages, in the singular
	fetch   func(context.Context, *client.Client, string) ([]client.GroupOffset, error)
	set     func(context.Context, *client.Client, string, []client.GroupOffset) error
	hint    func(err error, group string) string
}

var consumerGroups = groupKind{
	command: "group", offset: "committed offset", hint: hintForGroup,
	fetch: committedOffsets,
	set: func(ctx context.Context, c *client.Client, group string, offsets []client.GroupOffset) error {
		return c.CommitOffsets(ctx, group, offsets...)
	},
}

// committedOffsets returns the offsets of a consumer group. It refuses a share group, which the broker reports as a group without offsets.
func committedOffsets(ctx context.Context, c *client.Client, group string) ([]client.GroupOffset, error) {
	offsets, err := c.FetchOffsets(ctx, group)
	if err != nil || len(offsets) > 0 {
		return offsets, err
	}
	described, err := c.DescribeGroup(ctx, group)
	switch {
	case errors.Is(err, client.ErrUnknownGroup): // a reset creates the group
		return nil, nil
	case err == nil && described.Type == wire.ShareGroup:
		return nil, fmt.Errorf("committed offsets of group %s: %w: %w", group, client.ErrUnknownGroup, errIsShareGroup)
	}
	return nil, err
}

var shareGroups = groupKind{
	command: "share-group", share: true, offset: "start offset", hint: hintForShareGroup,
	fetch: func(ctx context.Context, c *client.Client, group string) (offsets []client.GroupOffset, err error) {
		partitions, err := c.ShareProgress(ctx, group)
		if errors.Is(err, client.ErrUnknownGroup) { // a reset creates the group
			return nil, nil
		}
		for i := range partitions {
			if p := &partitions[i]; p.StartOffset >= 0 {
				offsets = append(offsets, client.GroupOffset{Topic: p.Topic, Partition: p.Partition, Offset: p.StartOffset})
			}
		}
		return offsets, err
	},
	set: func(ctx context.Context, c *client.Client, group string, offsets []client.GroupOffset) error {
		return c.ResetShareOffsets(ctx, group, offsets...)
	},
}

// list returns the groups of this kind, sorted by name. Together with an error it returns the groups that it could list.
func (of groupKind) list(ctx context.Context, c *client.Client, states ...string) ([]client.ListedGroup, error) {
	groups, err := c.ListGroups(ctx, states...)
	groups = slices.DeleteFunc(groups, func(g client.ListedGroup) bool { return (g.Type == wire.ShareGroup) != of.share })
	slices.SortFunc(groups, func(a, b client.ListedGroup) int { return strings.Compare(string(a.Group), string(b.Group)) })
	return groups, err
}

// describeGroups calls describe for each named group or, without names, for all groups of a kind. If describe fails for some
// groups, describeGroups returns the other groups, and an error with a line for each failure.
func describeGroups[T any](ctx context.Context, c *client.Client, of groupKind, names []string,
	describe func(ctx context.Context, c *client.Client, name string) (*T, error),
) ([]T, error) {
	all := len(names) == 0
	if all {
		listed, err := of.list(ctx, c)
		if err != nil {
			return nil, explain(err, of.hint(err, ""))
		}
		for _, g := range listed {
			names = append(names, string(g.Group))
		}
	}
	found, failures := make([]*T, len(names)), make([]error, len(names))
	var asks errgroup.Group
	asks.SetLimit(maxRequests)
	for i, name := range names {
		asks.Go(func() error {
			group, err := describe(ctx, c, name)
			switch {
			case all && errors.Is(err, client.ErrUnknownGroup): // deleted after ListGroups
			case err != nil:
				failures[i] = explain(err, of.hint(err, name))
			default:
				found[i] = group
				wire.NoteProgress(ctx)
			}
			return nil
		})
	}
	_ = asks.Wait() // the errors are in the slice failures
	groups := []T{}
	for _, group := range found {
		if group != nil {
			groups = append(groups, *group)
		}
	}
	if ctx.Err() != nil { // all errors are the same, so one line is enough
		return groups, cmp.Or(failures...)
	}
	return groups, errors.Join(failures...)
}
