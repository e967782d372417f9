package mirror

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestACLsFollowUnlessTheyConcernClientsOfMovedTopics(t *testing.T) {
	const topic, group = wire.ResourceTopic, wire.ResourceGroup
	grant := func(resource wire.ResourceType, name string) ACLChange {
		return ACLChange{ACL: wire.ACL{Resource: resource, Name: name, Pattern: wire.PatternLiteral, Permission: wire.PermissionAllow}}
	}
	revoked := func(c ACLChange) ACLChange { c.Removed = true; return c }
	denied := func(c ACLChange) ACLChange { c.Permission = wire.PermissionDeny; return c }
	prefix := func(c ACLChange) ACLChange { c.Pattern = wire.PatternPrefixed; return c }
	for name, tc := range map[string]struct {
		changes          []ACLChange
		follow, withheld int
	}{
		"other topics":   {[]ACLChange{grant(topic, "or"), revoked(grant(topic, "a")), denied(prefix(grant(topic, "b")))}, 3, 0},
		"moved topic":    {[]ACLChange{denied(grant(topic, "orders")), revoked(grant(topic, "orders")), grant(topic, "a")}, 1, 0},
		"wider patterns": {[]ACLChange{revoked(prefix(grant(topic, "or"))), grant(topic, "*")}, 0, 2},
		"groups":         {[]ACLChange{grant(group, "a"), revoked(grant(group, "orders"))}, 1, 1},
		"denial":         {[]ACLChange{denied(grant(topic, "*")), grant(topic, "a"), revoked(grant(topic, "b"))}, 1, 2},
	} {
		follow, withheld := Moved{"orders"}.Divide(tc.changes)
		equal(t, name+": followed and withheld", []int{len(follow), len(withheld)}, []int{tc.follow, tc.withheld})
		follow, _ = Moved{}.Divide(tc.changes)
		equal(t, name+": followed without a promotion", follow, tc.changes)
	}
}
