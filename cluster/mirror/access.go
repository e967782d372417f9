package mirror

import (
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// CopiesAccess reports whether the mirror copies ACLs or quotas. That ends when the promotion of all topics begins, because
// the operator then shuts the producers out of the source.
func (m *Mirror) CopiesAccess() bool { return (m.ACLs || m.Quotas) && m.State == wire.MirrorFollowing }

// ACLChange is an ACL that the source has added or removed.
type ACLChange struct {
	wire.ACL
	Removed bool
}

// restricts reports whether the change takes a permission away.
func (c ACLChange) restricts() bool { return c.Removed == (c.Permission == wire.PermissionAllow) }

// Moved has the names of the topics that hold or are promoted while their mirror goes on, sorted. The operator shuts the
// clients of these topics out of the source, and that must not shut them out here.
type Moved []string

// Owns reports whether an ACL is only about a moved topic. Such an ACL belongs to each cluster.
func (m Moved) Owns(acl wire.ACL) bool {
	_, found := slices.BinarySearch(m, acl.Name)
	return found && acl.Resource == wire.ResourceTopic && acl.Pattern == wire.PatternLiteral
}

// mayNeed reports whether the clients of a moved topic may depend on an ACL. Their groups and transactional ids are unknown.
func (m Moved) mayNeed(acl wire.ACL) bool {
	return slices.ContainsFunc(m, func(topic string) bool {
		return acl.Resource != wire.ResourceTopic || acl.Name == "*" || acl.Pattern == wire.PatternPrefixed && strings.HasPrefix(topic, acl.Name)
	})
}

// Divide returns the changes that follow, and those that the operator has to decide. While a denial is among the latter,
// no change allows more, since the denial may be its exception.
func (m Moved) Divide(changes []ACLChange) (follow, withheld []ACLChange) {
	shutsOut := func(c ACLChange) bool { return c.restricts() && m.mayNeed(c.ACL) }
	denial := slices.ContainsFunc(changes, func(c ACLChange) bool { return !c.Removed && shutsOut(c) })
	for _, c := range changes {
		// The exceptions for moved topics do not follow, so no wider permission for these topics follows either.
		overlaps := c.Resource == wire.ResourceTopic && m.mayNeed(c.ACL)
		switch {
		case m.Owns(c.ACL):
		case shutsOut(c), overlaps, denial && !c.restricts():
			withheld = append(withheld, c)
		default:
			follow = append(follow, c)
		}
	}
	return follow, withheld
}
