package exposition

import (
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func sampleMirrors() wire.MirrorList {
	return wire.MirrorList{Mirrors: []wire.MirrorStatus{
		{MirrorConfig: wire.MirrorConfig{Name: "old"}, Problems: []string{"a", "b"}, Mirrored: []wire.MirroredTopic{
			{Name: "orders", State: wire.MirrorHolding, Partitions: []wire.MirroredPartition{
				{Start: 10, End: 30, SourceEnd: 35, Behind: time.Minute, FirstCopy: true, Skipped: 7},
				{End: 3, SourceEnd: 4, Behind: time.Second},
			}},
			{Name: "users", State: wire.MirrorPromoted},
		}},
		{MirrorConfig: wire.MirrorConfig{Name: "standby"}, Paused: true, Mirrored: []wire.MirroredTopic{
			{Name: "mails", State: wire.MirrorFollowing, Partitions: []wire.MirroredPartition{{SourceEnd: wire.NoOffset, Behind: time.Hour, Stopped: true}}},
		}},
	}}
}

func TestOnlyControllerHasMetricsOfMirroredTopics(t *testing.T) {
	controller, other := scrape(t, sample()), scrape(t, &wire.Figures{Broker: 2})
	for name, want := range map[string][]float64{
		"paused": {0, 1}, "problems": {2, 0}, "lag_records": {6}, "lag_seconds": {60, 3600}, "copied_records": {23},
		"first_copy_partitions": {1, 0}, "stopped_partitions": {0, 1}, "skipped_records_total": {7, 0},
	} {
		name = "troupe_mirror_" + name
		var got []float64
		for _, m := range controller[name].GetMetric() {
			got = append(got, m.GetGauge().GetValue()+m.GetCounter().GetValue())
		}
		if !slices.Equal(got, want) || other[name] != nil {
			t.Errorf("%s = %v at the controller and %v elsewhere, want %v and none", name, got, other[name], want)
		}
	}
}
