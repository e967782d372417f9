package rights

import (
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// CheckSubject returns an error unless the client may carry out the action on a subject of the schema registry.
func (c Client) CheckSubject(subject string) error {
	return c.about(subject).CheckTopic(topicOf(subject))
}

// SeesSubject reports whether the client may carry out the action on a subject.
func (c Client) SeesSubject(subject string) bool { return c.about(subject).SeesTopic(topicOf(subject)) }

// topicOf returns the name in the ACLs for a subject. Subjects are no type of resource, since Kafka's tools would not know the type.
func topicOf(subject string) string {
	for _, suffix := range []string{"-key", "-value"} {
		if topic, found := strings.CutSuffix(subject, suffix); found && topic != "" {
			return topic
		}
	}
	return subject
}

// about returns the client with the rules for a subject.
func (c Client) about(subject string) Client {
	public := strings.HasPrefix(subject, "google/") || strings.HasPrefix(subject, "confluent/")
	if public && strings.HasSuffix(subject, ".proto") && c.View.Access() != nil {
		c.View = publicView{c.View}
	}
	return c
}

type publicView struct{ wire.View }

// Access implements wire.View.
func (v publicView) Access() wire.Access { return publicImports{v.View.Access()} }

// publicImports has the rules for Google's and Confluent's .proto files, which serializers register under their paths. Unless an ACL
// denies it, the producers of all topics may register these files, and all producers and consumers may read them.
type publicImports struct{ wire.Access }

const byPublicImport wire.AccessReason = "public import"

// Allows implements wire.Access.
func (p publicImports) Allows(c *wire.Caller, o wire.Operation, r wire.Resource) bool {
	return p.Explain(c, o, r).Allowed
}

// Explain implements wire.Access.
func (p publicImports) Explain(c *wire.Caller, o wire.Operation, r wire.Resource) wire.Explanation {
	rule := p.Access.Explain(c, o, r)
	if rule.Allowed || rule.Reason == wire.ByACL || o != write && o != describe {
		return rule
	}
	if p.AllowsAny(c, write, wire.ResourceTopic) || o == describe && p.AllowsAny(c, read, wire.ResourceTopic) {
		return wire.Explanation{Allowed: true, Reason: byPublicImport}
	}
	return rule
}
