package mirror

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestPromotionOfSomeTopicsWaitsForTheirSchemas(t *testing.T) {
	for name, tc := range map[string]struct {
		change  func(*scene)
		waiting string
	}{
		"copied":             {func(*scene) {}, ""},
		"behind":             {func(s *scene) { s.report.End = 19 }, "and at 19 here"},
		"created again":      {func(s *scene) { s.survey.Topics[0].ID = localID }, "created it again"},
		"not mirrored":       {func(s *scene) { s.topics = nil }, "is not mirrored"},
		"excluded":           {func(s *scene) { s.topics, s.mirror.ExcludeTopics = nil, []string{"_*"} }, ""},
		"not at the source":  {func(s *scene) { s.topics, s.survey.Topics = nil, nil }, ""},
		"promoted":           {func(s *scene) { s.promote(start); s.state.CaughtUp.End = 20 }, ""},
		"promoted too early": {func(s *scene) { s.promote(start) }, "may have more"},
	} {
		s := newScene()
		s.topics[0].Name, s.survey.Topics[0].Name, s.topics[0].State = wire.SchemasTopic, wire.SchemasTopic, wire.MirrorFollowing
		tc.change(s)
		says(t, name, s.mirror.AwaitedSchemas(s.topics, s.survey, s.progress), tc.waiting)
	}
}
