package mirror

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// AwaitedSchemas returns why the records of a planned promotion may need schemas that this cluster lacks, or "". It takes all topics of
// the mirror. Promotion.Check covers only the holding topics, and _schemas need not be one of them.
func (m *Mirror) AwaitedSchemas(topics []Local, s *Survey, progress Progress) string {
	const (
		lacking = "records may lack their schemas, because topic _schemas "
		accept  = `: to accept that, exclude it with "troupe mirror create --replace"`
	)
	atSource := slices.ContainsFunc(s.Topics, func(t SourceTopic) bool { return t.Name == wire.SchemasTopic })
	t := byName(topics)[wire.SchemasTopic]
	switch {
	case !atSource || !m.Covers(wire.SchemasTopic) || t.Topic != nil && t.State == wire.MirrorHolding:
		return ""
	case t.Topic == nil:
		return lacking + "is not mirrored" + accept
	}
	switch source, err := s.Find(t.Name, t.SourceID); {
	case err != nil:
		return lacking + "cannot be compared with the source: " + Text(err)
	case t.ReadOnly():
		if why := incomplete(&t.Partitions[0], &source.Partitions[0], progress.Of(t, 0)); why != "" {
			return lacking + why
		}
	case source.Partitions[0].Err != nil || Grown(t, s) > 0:
		return lacking + "is promoted, and the source may have more of it" + accept
	}
	return ""
}
