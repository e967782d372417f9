package registry

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// check returns an error unless the client may carry out an action on the subject of the request, or without one on the cluster.
func (c *call) check(action *rights.Action) error {
	if c.subject == "" || action.OnlyCluster() {
		return c.client.As(action).CheckCluster()
	}
	return c.client.As(action).CheckSubject(c.subject)
}

// readsAny reports whether the client may read one of the versions. A schema is useless without its references. So the permission for
// a subject includes the versions to which the subject refers, directly or not.
func (c *call) readsAny(all *catalog.Catalog, versions ...*catalog.Version) bool {
	seen := map[*catalog.Version]bool{}
	for queue := slices.Clip(versions); len(queue) > 0; queue = queue[1:] {
		if c.client.SeesSubject(queue[0].Subject) {
			return true
		}
		for _, referrer := range all.Referrers(queue[0], true) {
			if !seen[referrer] {
				seen[referrer], queue = true, append(queue, referrer)
			}
		}
	}
	return false
}

// checkVersion returns an error unless the client may read a version, which need not exist.
func (c *call) checkVersion(all *catalog.Catalog, subject string, number int32) error {
	if v, err := all.Version(subject, number, true); err == nil && number != catalog.Latest && c.readsAny(all, v) {
		return nil
	}
	return c.client.CheckSubject(subject)
}

// checkReferences returns an error unless the client may read the references of its schema. Otherwise the client could read any
// schema by referring to it.
func (c *call) checkReferences(all *catalog.Catalog, o offer) error {
	for _, r := range o.References {
		if err := c.checkVersion(all, r.Subject, r.Version); err != nil {
			return err
		}
	}
	return nil
}

// checkSchema returns an error unless the client may read one of the versions with a schema. Only the audit log names a subject.
func (c *call) checkSchema(all *catalog.Catalog, uses []*catalog.Version) error {
	if c.readsAny(all, uses...) || c.client.CheckSubject(uses[0].Subject) == nil {
		return nil
	}
	return wire.Errorf(wire.TopicAuthorizationFailed,
		"%s has no permission for any subject with this schema: add an ACL that allows Describe on its topic", c.client.Caller.Principal)
}

// visible removes the versions that the query does not select, or whose subjects the client may not see.
func (c *call) visible(versions []*catalog.Version) []*catalog.Version {
	return slices.DeleteFunc(versions, func(v *catalog.Version) bool { return !c.selects(v.Deleted) || !c.client.SeesSubject(v.Subject) })
}
