package exposition

import "github.com/troupe-mq/troupe/wire"

// redpanda writes metrics with the names and labels of Redpanda's public metrics. In Redpanda, a shard is the part of a
// broker that runs on one processor core. Here, a whole broker of Troupe counts as one shard.
func (p *page) redpanda(d *data) {
	if d.Broker == wire.NoBroker {
		return
	}
	const shard = `shard="0"`
	one := func(name, kind, help string, value float64) {
		p.head(name, kind, help)
		p.series(name, shard, value)
	}
	p.one("redpanda_application_uptime_seconds_total", "Time since the start of the broker.", d.uptime.Seconds())
	const build = "redpanda_application_build"
	p.head(build, gauge, "Always 1; the labels show the version of Troupe.")
	p.series(build, labels("redpanda_version", "Troupe "+d.version, "redpanda_revision", d.version), 1)
	one("redpanda_cpu_busy_seconds_total", gauge, "Processor time of the process.", d.own.sum("process_cpu_seconds_total"))
	used := d.own.sum("process_resident_memory_bytes")
	one("redpanda_memory_allocated_memory", gauge, "Resident memory of the process.", used)
	one("redpanda_memory_available_memory", gauge, "Memory limit, less the resident memory of the process.", max(float64(d.memory)-used, 0))
	one("redpanda_memory_free_memory", gauge, "Memory limit, less the resident memory of the process.", max(float64(d.memory)-used, 0))
	if d.disk.known {
		one("redpanda_io_queue_total_read_ops", counter, "System calls of the process that read, also from sockets.", float64(d.disk.readCalls))
		one("redpanda_io_queue_total_write_ops", counter, "System calls of the process that write, also to sockets.", float64(d.disk.writtenCalls))
	}
	p.redpandaStorage(d)
	p.redpandaCluster(d)
	p.redpandaTopics(d)
	p.redpandaRequests(d)
	p.redpandaGroups(d)
}

// lowSpace is the share of free space below which a volume counts as almost full.
const lowSpace = 0.05

func (p *page) redpandaStorage(d *data) {
	type volume struct{ total, free int64 }
	volumes := make(map[volume]bool) // directories on the same volume count once
	var total, free, alert float64
	for i := range d.Disks {
		disk := &d.Disks[i]
		if v := (volume{disk.Total, disk.Free}); disk.Total > 0 && !volumes[v] {
			volumes[v] = true
			total, free = total+float64(disk.Total), free+float64(disk.Free)
			alert = max(alert, truth(float64(disk.Free) < lowSpace*float64(disk.Total)))
		}
	}
	p.one("redpanda_storage_disk_total_bytes", "Size of the volumes of the broker.", total)
	p.one("redpanda_storage_disk_free_bytes", "Free space of the volumes of the broker.", free)
	p.one("redpanda_storage_disk_free_space_alert", "1 if a volume has less than 5 % free space.", alert)
}

func (p *page) redpandaCluster(d *data) {
	p.one("redpanda_cluster_partition_moving_from_node", "Replicas on this broker that a reassignment removes.", float64(d.MovingFrom))
	p.one("redpanda_cluster_partition_moving_to_node", "Replicas that a reassignment adds on this broker.", float64(d.MovingTo))
	if !d.Controller {
		return
	}
	ofTopic := make([]string, len(d.Cluster))
	for i := range d.Cluster {
		ofTopic[i] = inNamespace(d.Cluster[i].Topic)
	}
	p.one("redpanda_cluster_brokers", "Registered brokers.", float64(len(d.Brokers)))
	p.one("redpanda_cluster_topics", "Topics of the cluster.", float64(len(d.Cluster)))
	p.one("redpanda_cluster_partitions", "Partitions of the cluster.", float64(d.partitionsOfCluster()))
	p.one("redpanda_cluster_unavailable_partitions", "Partitions of the cluster that clients cannot use.", float64(d.Offline))
	topics := func(name, kind, help string, value func(*wire.TopicLeaders) int64) {
		p.each(len(d.Cluster), name, kind, help, func(i int) (string, float64, bool) { return ofTopic[i], float64(value(&d.Cluster[i])), true })
	}
	topics("redpanda_kafka_partitions", gauge, "Partitions of the topic.", func(t *wire.TopicLeaders) int64 { return int64(t.Partitions) })
	topics("redpanda_kafka_replicas", gauge, "Replicas of each partition of the topic.", func(t *wire.TopicLeaders) int64 { return int64(t.Replicas) })
	topics("redpanda_raft_leadership_changes", counter, "How often the partitions of the topic have got a leader.",
		func(t *wire.TopicLeaders) int64 { return t.Elections })
}

// inNamespace returns the labels of a topic. In Redpanda, the topics of Kafka clients are in the namespace "kafka".
func inNamespace(topic string, more ...string) string {
	return labels(append([]string{"redpanda_namespace", "kafka", "redpanda_topic", topic}, more...)...)
}

func (p *page) redpandaTopics(d *data) {
	ofPartition := make([]string, len(d.Partitions))
	for i := range d.Partitions {
		ofPartition[i] = inNamespace(d.Partitions[i].Topic, "redpanda_partition", number(d.Partitions[i].Partition))
	}
	p.each(len(d.Partitions), "redpanda_kafka_max_offset", gauge, "High watermark of the partition.", func(i int) (string, float64, bool) {
		return ofPartition[i], float64(d.Partitions[i].HighWatermark), d.Partitions[i].Known
	})
	p.each(len(d.Partitions), "redpanda_kafka_under_replicated_replicas", gauge, "Replicas of the partition that are out of sync.",
		func(i int) (string, float64, bool) {
			f := &d.Partitions[i]
			return ofPartition[i], max(float64(f.Replicas-f.InSync), 0) * truth(f.Lacking), true
		})
	p.each(2*len(d.Topics), "redpanda_kafka_request_bytes_total", counter, "Bytes of records from producers and to consumers.",
		func(i int) (string, float64, bool) {
			t := &d.Topics[i/2]
			if i%2 == 0 {
				return inNamespace(t.Topic, "redpanda_request", "produce"), float64(t.Clients.BytesIn), served(t)
			}
			return inNamespace(t.Topic, "redpanda_request", "consume"), float64(t.Clients.BytesOut), served(t)
		})
}

func (p *page) redpandaRequests(d *data) {
	const requests = "redpanda_kafka_request_latency_seconds"
	p.head(requests, "histogram", "Time from the arrival of a request to its answer. Fetches include the time that they wait for records.")
	p.durations(requests, labels("redpanda_request", "produce"), d.own, "Produce")
	p.durations(requests, labels("redpanda_request", "consume"), d.own, "Fetch")
	const handlers = "redpanda_kafka_handler_latency_seconds"
	p.head(handlers, "histogram", "Time from the arrival of a request to its answer. Fetches include the time that they wait for records.")
	p.durations(handlers, labels("handler", "produce"), d.own, "Produce")
	p.durations(handlers, labels("handler", "fetch"), d.own, "Fetch")
	const connections = "redpanda_rpc_active_connections"
	p.head(connections, gauge, "Connections of clients, and to other brokers.")
	p.series(connections, labels("redpanda_server", "kafka"), d.own.sum("troupe_kafka_connections")+d.own.sum("troupe_native_connections"))
	p.series(connections, labels("redpanda_server", "internal"), d.own.sum("troupe_peer_links"))
	const failures = "redpanda_rpc_request_errors_total"
	p.head(failures, counter, "Errors returned to Kafka clients.")
	p.series(failures, labels("redpanda_server", "kafka"), d.own.sum("troupe_kafka_errors_total"))
}

func (p *page) redpandaGroups(d *data) {
	p.each(len(d.Groups), "redpanda_kafka_consumer_group_consumers", gauge, "Members of the group.", func(i int) (string, float64, bool) {
		return labels("redpanda_group", string(d.Groups[i].Group)), float64(d.Groups[i].Members), true
	})
	p.each(len(d.Groups), "redpanda_kafka_consumer_group_topics", gauge, "Topics in which the group has committed offsets.",
		func(i int) (string, float64, bool) {
			topics := 0
			for j, o := range d.Groups[i].Offsets {
				if j == 0 || o.Topic != d.Groups[i].Offsets[j-1].Topic {
					topics++
				}
			}
			return labels("redpanda_group", string(d.Groups[i].Group)), float64(topics), true
		})
	var offsets []committed
	for i := range d.Groups {
		for j := range d.Groups[i].Offsets {
			o := &d.Groups[i].Offsets[j]
			offsets = append(offsets, committed{
				CommittedFigures: o,
				labels:           labels("redpanda_group", string(d.Groups[i].Group), "redpanda_topic", o.Topic, "redpanda_partition", number(o.Partition)),
			})
		}
	}
	p.each(len(offsets), "redpanda_kafka_consumer_group_committed_offset", gauge, "Offset that the group has committed.",
		func(i int) (string, float64, bool) { return offsets[i].labels, float64(offsets[i].Committed), true })
}
