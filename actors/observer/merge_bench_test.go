package observer

import (
	"fmt"
	"testing"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// BenchmarkDecodeAndMerge measures how long a broker takes to decode the reports of two other brokers, and to merge their histories. The metadata
// image has no topics, so merge skips the topics of the reports. BenchmarkObserve of package actors has topics.
func BenchmarkDecodeAndMerge(b *testing.B) {
	for _, topics := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint("topics=", topics), func(b *testing.B) {
			report := wire.BrokerReport{Broker: 2}
			for n := range wire.MaxSamples {
				report.History = append(report.History, sample(int64(n), 100_000))
			}
			for n := range topics {
				report.Topics = append(report.Topics, wire.TopicReport{
					Name: fmt.Sprint("some-topic-", n), Partitions: 1, Records: 1e6, Bytes: 1e9, Traffic: wire.Traffic{RecordsIn: 1000, BytesIn: 1e5, RecordsOut: 1000, BytesOut: 1e5},
					Ends: []wire.PartitionOffset{{Offset: 1e6}},
				})
			}
			encoded := wire.AppendMessage(nil, &report)
			b.ReportMetric(float64(len(encoded)), "bytes/report")
			image := metadata.NewImage().Local(1, nil)
			for b.Loop() {
				reports := []*wire.BrokerReport{{}, {}}
				for _, r := range reports {
					if err := wire.Parse(encoded, r); err != nil {
						b.Fatal(err)
					}
				}
				merged := new(wire.ClusterReport)
				survey(merged, image)
				merge(merged, reports, nil)
			}
		})
	}
}
