package exposition

import (
	"net"
	"strconv"

	"github.com/troupe-mq/troupe/wire"
)

// kafkaExporter writes metrics with the names and labels of kafka_exporter, a program that exports the metrics of a whole
// cluster. In Troupe, each broker exports a part of them, and no two brokers export the same series.
func (p *page) kafkaExporter(d *data) {
	if d.Controller {
		p.one("kafka_brokers", "Number of brokers that serve clients.", float64(d.working()))
		p.each(len(d.Brokers), "kafka_broker_info", gauge, "Always 1; the labels show the id and the address of a broker.",
			func(i int) (string, float64, bool) {
				b := &d.Brokers[i]
				return labels("id", number(int32(b.ID)), "address", net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))), 1, !b.Fenced
			})
		p.each(len(d.Cluster), "kafka_topic_partitions", gauge, "Number of partitions of the topic.", func(i int) (string, float64, bool) {
			return labels("topic", d.Cluster[i].Topic), float64(d.Cluster[i].Partitions), true
		})
	}
	p.offsets(d, "kafka_topic_partition_current_offset", "High watermark of the partition.",
		func(f *wire.PartitionFigures) int64 { return int64(f.HighWatermark) })
	p.offsets(d, "kafka_topic_partition_oldest_offset", "Offset of the first record of the partition.",
		func(f *wire.PartitionFigures) int64 { return int64(f.Start) })
	p.partitions(d, "kafka_topic_partition_leader", "Id of the broker that leads the partition, or -1.",
		func(f *wire.PartitionFigures) float64 { return float64(f.Leader) })
	p.partitions(d, "kafka_topic_partition_replicas", "Number of replicas of the partition.",
		func(f *wire.PartitionFigures) float64 { return float64(f.Replicas) })
	p.partitions(d, "kafka_topic_partition_in_sync_replica", "Number of replicas in sync.", func(f *wire.PartitionFigures) float64 { return float64(f.InSync) })
	p.partitions(d, "kafka_topic_partition_leader_is_preferred", "1 if the preferred replica leads the partition.",
		func(f *wire.PartitionFigures) float64 { return truth(f.Preferred) })
	p.partitions(d, "kafka_topic_partition_under_replicated_partition", "1 if a replica is out of sync.",
		func(f *wire.PartitionFigures) float64 { return truth(f.Lacking) })

	p.each(len(d.Groups), "kafka_consumergroup_members", gauge, "Members of the group.", func(i int) (string, float64, bool) {
		return labels("consumergroup", string(d.Groups[i].Group)), float64(d.Groups[i].Members), true
	})
	var offsets []committed
	for i := range d.Groups {
		for j := range d.Groups[i].Offsets {
			o := &d.Groups[i].Offsets[j]
			offsets = append(offsets, committed{
				o, labels("consumergroup", string(d.Groups[i].Group), "topic", o.Topic, "partition", number(o.Partition)),
				labels("group", string(d.Groups[i].Group), "topic", o.Topic, "partition", number(o.Partition)),
			})
		}
	}
	p.each(len(offsets), "kafka_consumergroup_current_offset", gauge, "Offset that the group has committed.",
		func(i int) (string, float64, bool) { return offsets[i].labels, float64(offsets[i].Committed), true })
	p.each(len(offsets), "kafka_consumergroup_lag", gauge, "Records of the partition that the group has not committed.",
		func(i int) (string, float64, bool) {
			return offsets[i].labels, float64(offsets[i].Lag), offsets[i].Lag >= 0
		})
	p.each(len(offsets), "kafka_consumergroup_group_lag_seconds", gauge, "Age of the oldest record of the partition that the group has not committed, or 0.",
		func(i int) (string, float64, bool) {
			return offsets[i].ofLagExporter, offsets[i].Behind.Seconds(), offsets[i].Lag >= 0
		})
	topics := d.lagByTopic()
	p.each(len(topics), "kafka_consumergroup_current_offset_sum", gauge, "Sum of the offsets that the group has committed in the topic.",
		func(i int) (string, float64, bool) {
			return labels("consumergroup", topics[i].group, "topic", topics[i].topic), topics[i].committed, true
		})
	p.each(len(topics), "kafka_consumergroup_lag_sum", gauge,
		"Records of the topic that the group has not committed. Partitions without a committed offset are not counted.",
		func(i int) (string, float64, bool) {
			return labels("consumergroup", topics[i].group, "topic", topics[i].topic), topics[i].records, true
		})
}

// committed is the offset that a group has committed in a partition, with the labels of its series.
type committed struct {
	*wire.CommittedFigures

	labels        string
	ofLagExporter string // labels for a metric of kafka-lag-exporter, which has the label "group" instead of "consumergroup"
}

// partitions writes a metric of the partitions that this broker leads. The controller also writes the partitions
// without a leader.
func (p *page) partitions(d *data, name, help string, value func(*wire.PartitionFigures) float64) {
	p.each(len(d.Partitions), name, gauge, help, func(i int) (string, float64, bool) { return d.ofLeader[i], value(&d.Partitions[i]), true })
}
