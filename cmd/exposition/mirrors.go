package exposition

import "github.com/troupe-mq/troupe/wire"

// mirroredMetrics are the metrics of each topic that a mirror copies. The function returns false for an unknown value.
var mirroredMetrics = []struct {
	name, kind, help string
	value            func(*wire.MirrorTotals) (float64, bool)
}{
	{
		"troupe_mirror_lag_records", gauge, "Offsets below the source's last known ends that are not copied yet; missing if an end is unknown.",
		func(t *wire.MirrorTotals) (float64, bool) { return float64(t.Lag), t.Unknown == 0 },
	},
	{
		"troupe_mirror_lag_seconds", gauge, "Age of the last moment of the source that is completely copied, or of the first copy.",
		func(t *wire.MirrorTotals) (float64, bool) { return t.Behind.Seconds(), true },
	},
	{
		"troupe_mirror_copied_records", gauge, "Offsets that the topic has here. With the lag, they give the progress of the first copy.",
		func(t *wire.MirrorTotals) (float64, bool) { return float64(t.Copied), t.Unknown == 0 },
	},
	{
		"troupe_mirror_first_copy_partitions", gauge, "Partitions that have not caught up with the source yet.",
		func(t *wire.MirrorTotals) (float64, bool) { return float64(t.FirstCopy), true },
	},
	{
		"troupe_mirror_stopped_partitions", gauge, "Partitions that are not copied until an operator acts.",
		func(t *wire.MirrorTotals) (float64, bool) { return float64(t.Stopped), true },
	},
	{
		"troupe_mirror_skipped_records_total", counter, "Offsets that the source has deleted before they were copied.",
		func(t *wire.MirrorTotals) (float64, bool) { return float64(t.Skipped), true },
	},
}

// mirrors writes the metrics of the cluster's mirrors. One broker writes them all, so they have no series for partitions.
func (p *page) mirrors(mirrors []wire.MirrorStatus) {
	p.each(len(mirrors), "troupe_mirror_paused", gauge, "1 if the mirror is paused.", func(i int) (string, float64, bool) {
		return labels("mirror", mirrors[i].Name), truth(mirrors[i].Paused), true
	})
	p.each(len(mirrors), "troupe_mirror_problems", gauge, "Problems of the mirror, besides those of its partitions.",
		func(i int) (string, float64, bool) {
			return labels("mirror", mirrors[i].Name), float64(len(mirrors[i].Problems)), true
		})
	var ofTopic []string
	var totals []wire.MirrorTotals
	for i := range mirrors {
		for _, t := range mirrors[i].Mirrored {
			if t.State != wire.MirrorPromoted {
				ofTopic, totals = append(ofTopic, labels("mirror", mirrors[i].Name, "topic", t.Name)), append(totals, t.Totals())
			}
		}
	}
	for _, m := range mirroredMetrics {
		p.each(len(totals), m.name, m.kind, m.help, func(i int) (string, float64, bool) {
			value, known := m.value(&totals[i])
			return ofTopic[i], value, known
		})
	}
}
