package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestMirrorSelectsByPatterns(t *testing.T) {
	for _, tc := range []struct {
		include, exclude, name string
		topic, group           bool
	}{
		{"", "", "_schemas", true, true},
		{"a b", "", "b", true, true},
		{"a", "", "ab", false, false},
		{"a*b*c", "", "a/cbbc", true, true},
		{"a*b*c", "", "ac", false, false},
		{"ab*ba", "", "aba", false, false},
		{"a?", "", "ab", false, false},
		{"a*", "*b", "ab", false, false},
		{"", "", "released", false, true},
		{"*", "", "__own", false, true},
		{"__*", "", "__own", true, true},
		{"__*", "", wire.OffsetsTopic, false, true},
	} {
		m := Mirror{Released: []string{"released"}}
		m.Topics, m.ExcludeTopics = strings.Fields(tc.include), strings.Fields(tc.exclude)
		equal(t, fmt.Sprintf("topic with %+v", tc), m.Selects(tc.name), tc.topic)
		m.MirrorConfig = wire.MirrorConfig{Groups: m.Topics, ExcludeGroups: m.ExcludeTopics}
		equal(t, fmt.Sprintf("group with %+v", tc), m.SelectsGroup(wire.GroupID(tc.name)), tc.group)
	}
	equal(t, "topic after the promotion of all", (&Mirror{State: wire.MirrorPromoted}).Selects("t"), false)
}

func TestMirrorRefusesAnotherCluster(t *testing.T) {
	m := Mirror{ClusterID: "source"}
	equal(t, "survey of the source", m.CheckCluster(&Survey{ClusterID: "source"}), nil)
	equal(t, "survey of another cluster", wire.Code(m.CheckCluster(&Survey{ClusterID: "other"})), wire.InconsistentClusterID)
}

func TestStatusShowsErrorWithoutNameOfItsCode(t *testing.T) {
	err := wire.Errorf(wire.LeaderNotAvailable, "not ready")
	equal(t, "text of an error with a code", Text(err), "not ready")
	equal(t, "text of a wrapping error", Text(fmt.Errorf("survey: %w", err)), "survey: "+err.Error())
}
