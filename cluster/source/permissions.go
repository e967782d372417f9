package source

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// Missing lists the permissions that the login lacks for a mirror, such as "Read on topic orders". The source hides what
// the login may not describe, so such a topic is only found if the mirror names it without a wildcard.
func (c *Client) Missing(ctx context.Context, m *mirror.Mirror) ([]string, error) {
	cl, err := c.current(ctx)
	if err != nil {
		return nil, err
	}
	var r refusals
	if err := c.tryTopics(ctx, cl, m, &r); err != nil {
		return nil, err
	}
	if m.CopiesGroups() {
		c.tryGroups(ctx, cl, m, &r)
	}
	if m.ACLs {
		_, err := c.ACLs(ctx)
		r.note(err, "Describe on the cluster")
	}
	if m.Quotas {
		_, err := c.Quotas(ctx)
		r.note(err, "DescribeConfigs on the cluster")
	}
	return r.missing, r.err
}

// refusals collects the outcomes of requests that try permissions.
type refusals struct {
	missing []string
	err     error // why a request has got no answer
}

// note takes the error of a request that needs a permission. A broker checks permissions first, so every other code in an
// answer means that the login has the permission.
func (r *refusals) note(err error, permission string) {
	switch code, answered := err.(wire.ErrorCode); { //nolint:errorlint // only the code of an answer is bare
	case code == wire.TopicAuthorizationFailed, code == wire.GroupAuthorizationFailed, code == wire.ClusterAuthorizationFailed:
		r.missing = append(r.missing, permission)
	case !answered && r.err == nil:
		r.err = err
	}
}

func (c *Client) tryTopics(ctx context.Context, cl *cluster, m *mirror.Mirror, r *refusals) error {
	_, visible, err := c.metadata(ctx, cl.asked, &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true})
	if err != nil {
		return err
	}
	_, named, err := c.metadata(ctx, cl.asked, metadataOf(literals(m.Topics)...))
	if err != nil {
		return err
	}
	topics := selected(visible, m.Selects)
	for _, name := range slices.Sorted(maps.Keys(named)) {
		if t := named[name]; t != nil && wire.ErrorCode(t.ErrorCode) == wire.TopicAuthorizationFailed && m.Selects(name) {
			topics = append(topics, mirror.SourceTopic{Name: name, Err: wire.TopicAuthorizationFailed})
		}
	}
	c.readSettings(ctx, cl, topics)
	for _, t := range topics {
		if errors.Is(t.Err, wire.TopicAuthorizationFailed) || t.Err == nil && forbidsRead(visible[t.Name].AuthorizedOperations) {
			r.missing = append(r.missing, "Read on topic "+t.Name)
		}
		r.note(t.SettingsErr, "DescribeConfigs on topic "+t.Name)
	}
	return nil
}

// forbidsRead takes the authorized operations of KIP-430, which are negative if the source does not report them.
func forbidsRead(operations int32) bool {
	return operations >= 0 && !wire.OperationSet(operations).Has(wire.OperationRead)
}

func (c *Client) tryGroups(ctx context.Context, cl *cluster, m *mirror.Mirror, r *refusals) {
	ids, err := c.Groups(ctx) // without the groups of a dead broker
	ids = slices.DeleteFunc(ids, func(id wire.GroupID) bool { return !m.SelectsGroup(id) })
	names := literals(m.Groups)
	if len(ids) == 0 && err == nil {
		// The source has no such group, or hides them all. An ACL that covers a pattern also covers the pattern as a name.
		if names = m.Groups; len(names) == 0 {
			names = []string{"*"}
		}
	}
	for _, name := range names {
		if m.SelectsGroup(wire.GroupID(name)) {
			ids = append(ids, wire.GroupID(name))
		}
	}
	slices.Sort(ids)
	var groups []*mirror.Group
	for _, id := range slices.Compact(ids) {
		groups = append(groups, &mirror.Group{ID: id})
	}
	// Any broker checks the permission. A search for the coordinators would make Kafka create __consumer_offsets.
	inBatches(groups, func(some []*mirror.Group) (int, error) { return c.fetchOffsets(ctx, cl.asked, some, false) })
	for _, g := range groups {
		r.note(g.Err, "Describe on group "+string(g.ID))
	}
}

// literals returns the patterns without a wildcard, each once.
func literals(patterns []string) []string {
	names := slices.Compact(slices.Sorted(slices.Values(patterns)))
	return slices.DeleteFunc(names, func(p string) bool { return strings.Contains(p, "*") })
}
