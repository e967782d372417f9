package mirror

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const sourceEpoch, localEpoch wire.LeaderEpoch = 5, 1005

var (
	start             = time.Unix(1_700_000_000, 0)
	sourceID, localID = wire.TopicID{1}, wire.TopicID{2}
)

// scene is what a steward knows. It begins with the holding topic "t", whose only partition ends at 20 in both clusters.
type scene struct {
	mirror   *Mirror
	topics   []Local
	survey   *Survey
	progress Progress

	// The partition in the fields above.
	state  *Partition
	source *SourcePartition
	report *wire.PulledPartition
}

func newScene() *scene {
	states := []Partition{{CaughtUp: Mark{start, 12}}}
	sources := []SourcePartition{{wire.LeaderHint{Broker: 1, LeaderEpoch: sourceEpoch}, Bounds{LastStable: 20, End: 20}}}
	report := &wire.PulledPartition{LeaderEpoch: localEpoch, LastStable: 20, Compared: sourceEpoch}
	report.Topic, report.End = localID, 20
	return &scene{
		mirror:   &Mirror{State: wire.MirrorHolding},
		topics:   []Local{{"t", localID, &Topic{SourceID: sourceID, State: wire.MirrorHolding, Partitions: states}}},
		survey:   &Survey{Topics: []SourceTopic{{Name: "t", ID: sourceID, Partitions: sources}}},
		progress: Progress{report.TopicPartition: report},
		state:    &states[0], source: &sources[0], report: report,
	}
}

func (s *scene) addPartition() {
	s.survey.Topics[0].Partitions = append(s.survey.Topics[0].Partitions, *s.source)
}

func (s *scene) addTopic() { s.survey.Topics = append(s.survey.Topics, SourceTopic{Name: "u"}) }

func (s *scene) promote(at time.Time) {
	s.topics[0].State, s.topics[0].Promoted = wire.MirrorPromoted, at
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s = %+v, want %+v", what, got, want)
	}
}

// says checks that a text contains another one, or that both are empty.
func says(t *testing.T, what, got, want string) {
	t.Helper()
	if (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("%s = %q, want %q", what, got, want)
	}
}
