package metadata

import (
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/access"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// authorizers lists how the names of Kafka's authorizer classes end, first in current versions of Kafka, then in older
// ones.
var authorizers = []string{"StandardAuthorizer", "AclAuthorizer"}

// ValidateAccess checks the configuration of the authorizer that a broker is started with. The error is an INVALID_CONFIG.
func ValidateAccess(static map[string]string) error {
	l := NewImage().Local(wire.NoBroker, static)
	class, _ := l.Value("authorizer.class.name")
	if class == "" {
		return nil
	}
	if !slices.ContainsFunc(authorizers, func(name string) bool { return strings.HasSuffix(class, name) }) {
		return wire.Errorf(wire.InvalidConfig, "invalid value %.300q for configuration authorizer.class.name: brokers run no Java classes: "+
			"use org.apache.kafka.metadata.authorizer.StandardAuthorizer, which decides by ACLs", class)
	}
	for _, user := range l.policy.SuperUsers {
		if !strings.HasPrefix(string(user), string(wire.UserPrincipal(""))) {
			return wire.Errorf(wire.InvalidConfig, "invalid value for configuration super.users: %.300q must begin with User:", user)
		}
	}
	open, _ := l.Value("allow.everyone.if.no.acl.found")
	if _, ok := settings.ParseBool(open); !ok {
		return wire.Errorf(wire.InvalidConfig, "invalid value %.300q for configuration allow.everyone.if.no.acl.found: expected true or false", open)
	}
	return nil
}

// accessPolicy returns the access policy for this broker's clients, and whether authorizer.class.name is set. The broker
// enforces the policy only if that key is set.
func (l *Local) accessPolicy() (p *access.Policy, authorizer bool) {
	p = &access.Policy{Rules: l.acls}
	users, _ := l.Value("super.users")
	for user := range strings.SplitSeq(users, ";") {
		if user = strings.TrimSpace(user); user != "" {
			p.SuperUsers = append(p.SuperUsers, wire.Principal(user))
		}
	}
	open, _ := l.Value("allow.everyone.if.no.acl.found")
	p.OpenWithoutACL, _ = settings.ParseBool(open)
	class, _ := l.Value("authorizer.class.name")
	return p, class != ""
}

// Access implements wire.View. The broker knows the ACLs before it serves clients: it first applies the metadata log up to
// its registration.
func (l *Local) Access() wire.Access {
	if !l.authorizer {
		return nil
	}
	return l.policy
}

// CheckAccess says what a client may do at this broker, and why. Without an authorizer, it says what the ACLs would decide. The error is an
// INVALID_REQUEST.
func (l *Local) CheckAccess(q *wire.CheckAccess) (wire.CheckedAccess, error) {
	if err := access.ValidateQuestion(q.Operation, q.Resource); err != nil {
		return wire.CheckedAccess{}, err
	}
	c := &wire.Caller{Principal: q.Principal, Host: q.Host}
	return wire.CheckedAccess{
		Broker: l.Self, Authorizer: l.authorizer,
		Explanation: l.policy.Explain(c, q.Operation, q.Resource), Exceptions: l.policy.Exceptions(c, q.Operation, q.Resource),
		LocksOut: q.After != nil && l.LocksOut(*q.After),
	}, nil
}

// Access implements wire.View. It returns nil, because an Image lacks the configuration of this broker, which sets the
// authorizer. Brokers use Local.Access, because Local has this configuration.
func (img *Image) Access() wire.Access { return nil }

// Credentials implements wire.View.
func (img *Image) Credentials() wire.Credentials { return img.users }

// Quotas implements wire.View.
func (img *Image) Quotas() wire.Quotas { return img.quotas }

// ACLs returns the ACLs that a filter selects, sorted by resource. They exist even if no broker has an authorizer. An error is an
// INVALID_REQUEST.
func (img *Image) ACLs(f wire.ACLFilter) ([]wire.ACL, error) {
	if err := access.ValidateFilter(&f); err != nil {
		return nil, err
	}
	return img.acls.Matching(f), nil
}

// QuotaEntries returns the limits of the entities that a filter selects, sorted by entity.
func (img *Image) QuotaEntries(f wire.QuotaFilter) []wire.QuotaEntry { return img.quotas.Matching(f) }

// Users returns the names of all users with a credential, sorted.
func (img *Image) Users() []string { return img.users.users() }
