package mirror

import (
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// ID identifies a mirror. It is random, so a later mirror with the same name has another one.
type ID uint64

// Mirror is a mirror as the metadata has it. A Mirror in an image never changes.
type Mirror struct {
	wire.MirrorConfig
	Login     wire.MirrorLogin
	ID        ID
	Version   int64  // grows with each change by an operator, and fences the steward's earlier commands
	ClusterID string // of the source
	Created   time.Time
	Paused    bool

	// State is the state of new topics. It changes with the promotion of all topics.
	State wire.MirrorState
	// Released has the names of the promoted topics, sorted. Only a replacement of the mirror selects such a topic
	// again. Once it is deleted here, a new topic of the source can have its name.
	Released []string

	// The mirror changes and deletes only the ACLs and quotas that it has seen at the source.
	OwnACLs   []wire.ACL
	OwnQuotas []wire.QuotaEntity
}

// Selects reports whether a topic of the source is to be mirrored.
func (m *Mirror) Selects(topic string) bool {
	_, released := slices.BinarySearch(m.Released, topic)
	return !released && m.Covers(topic)
}

// Covers is like Selects, but is also true for a topic that was promoted while the mirror goes on.
func (m *Mirror) Covers(topic string) bool {
	if m.State == wire.MirrorPromoted || wire.IsInternalTopic(topic) || matchesAny(m.ExcludeTopics, topic) {
		return false
	}
	if strings.HasPrefix(topic, "__") { // such as __remote_log_metadata, which only the source's brokers can use
		return slices.ContainsFunc(m.Topics, func(p string) bool { return strings.HasPrefix(p, "__") && matches(p, topic) })
	}
	return len(m.Topics) == 0 || matchesAny(m.Topics, topic)
}

// SelectsGroup reports whether the offsets of a group are to be copied.
func (m *Mirror) SelectsGroup(id wire.GroupID) bool {
	return (len(m.Groups) == 0 || matchesAny(m.Groups, string(id))) && !matchesAny(m.ExcludeGroups, string(id))
}

// CopiesGroups reports whether SelectsGroup can be true for any group.
func (m *Mirror) CopiesGroups() bool { return !slices.Contains(m.ExcludeGroups, "*") }

// CheckCluster returns an error if a survey does not come from the mirror's source.
func (m *Mirror) CheckCluster(s *Survey) error {
	if s.ClusterID == m.ClusterID {
		return nil
	}
	return wire.Errorf(wire.InconsistentClusterID, "another cluster answers at the address of the source: its id is %.100q, not %q",
		s.ClusterID, m.ClusterID)
}

// Unmatched returns the patterns that fit none of some names.
func Unmatched(patterns, names []string) []string {
	return slices.DeleteFunc(slices.Clone(patterns), func(p string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return matches(p, name) })
	})
}

func matchesAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, name) })
}

// matches reports whether a name fits a pattern. Unlike path.Match, it gives no character but * a meaning, since the
// name of a group can have any.
func matches(pattern, name string) bool {
	first, rest, more := strings.Cut(pattern, "*")
	name, ok := strings.CutPrefix(name, first)
	for ok && more {
		var part string
		if part, rest, more = strings.Cut(rest, "*"); !more {
			return strings.HasSuffix(name, part)
		}
		_, name, ok = strings.Cut(name, part)
	}
	return ok && name == ""
}
