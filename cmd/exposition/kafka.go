package exposition

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// kafka writes Apache Kafka's metrics. They have the same names as in the JMX exporter with Strimzi's rules.
// Troupe has no JVM, and its threads differ from those of Kafka. So each metric about the JVM or about threads has
// the most similar value that a Go program offers. The help text of the metric names this value.
func (p *page) kafka(d *data) {
	if d.Broker == wire.NoBroker {
		return
	}
	c := d.counts()
	p.one("kafka_server_replicamanager_leadercount", "Partitions that this broker leads.", float64(c.leads))
	p.one("kafka_server_replicamanager_partitioncount", "Replicas on this broker.", float64(d.Replicas))
	p.one("kafka_server_replicamanager_underreplicatedpartitions",
		"Partitions that this broker leads, and of which a replica is out of sync.", float64(c.lacking))
	p.one("kafka_server_replicamanager_underminisrpartitioncount",
		"Partitions that this broker leads, with fewer replicas in sync than min.insync.replicas.", float64(c.underMinISR))
	p.one("kafka_server_replicamanager_atminisrpartitioncount",
		"Partitions that this broker leads, with exactly min.insync.replicas replicas in sync.", float64(c.atMinISR))
	p.one("kafka_controller_kafkacontroller_activecontrollercount", "1 if this broker is the controller.", truth(d.Controller))
	if d.Controller {
		p.one("kafka_controller_kafkacontroller_offlinepartitionscount", "Partitions of the cluster that clients cannot use.", float64(d.Offline))
		p.one("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions of the cluster.", float64(d.partitionsOfCluster()))
		p.one("kafka_controller_kafkacontroller_globaltopiccount", "Topics of the cluster.", float64(len(d.Cluster)))
		p.one("kafka_controller_kafkacontroller_activebrokercount", "Brokers that serve clients.", float64(d.working()))
		const unclean = "kafka_controller_controllerstats_uncleanleaderelections_total"
		p.head(unclean, counter,
			"Unclean elections in the cluster, which can lose committed records. The counter begins at the start of the controller's process.")
		p.series(unclean, "", float64(d.UncleanElections))
		p.one("kafka_controller_kafkacontroller_fencedbrokercount", "Registered brokers that do not serve clients.", float64(len(d.Brokers)-d.working()))
	}
	p.partitions(d, "kafka_cluster_partition_replicascount", "Number of replicas.", func(f *wire.PartitionFigures) float64 { return float64(f.Replicas) })
	p.partitions(d, "kafka_cluster_partition_insyncreplicascount", "Number of replicas in sync.",
		func(f *wire.PartitionFigures) float64 { return float64(f.InSync) })
	p.partitions(d, "kafka_cluster_partition_underreplicated", "1 if a replica is out of sync.",
		func(f *wire.PartitionFigures) float64 { return truth(f.Lacking) })
	p.partitions(d, "kafka_cluster_partition_underminisr", "1 if fewer replicas than min.insync.replicas are in sync.",
		func(f *wire.PartitionFigures) float64 { return truth(f.InSync < f.MinISR) })
	p.partitions(d, "kafka_cluster_partition_atminisr", "1 if exactly min.insync.replicas replicas are in sync.",
		func(f *wire.PartitionFigures) float64 { return truth(f.InSync == f.MinISR) })
	p.offsets(d, "kafka_log_log_size", "Bytes of the leader's log.", func(f *wire.PartitionFigures) int64 { return f.Bytes })
	p.offsets(d, "kafka_log_log_logstartoffset", "Offset of the first record.", func(f *wire.PartitionFigures) int64 { return int64(f.Start) })
	p.offsets(d, "kafka_log_log_logendoffset", "Offset of the next record.", func(f *wire.PartitionFigures) int64 { return int64(f.LogEnd) })
	offline := 0
	for i := range d.Disks {
		offline += int(truth(d.Disks[i].Err != nil))
	}
	p.one("kafka_log_logmanager_offlinelogdirectorycount", "Log directories that this broker cannot use.", float64(offline))

	p.topicCounters(d)
	p.kafkaTiers(d)

	const connections = "kafka_server_socket_server_metrics_connection_count"
	p.head(connections, gauge, "Open connections of clients, by protocol: Kafka's or Troupe's own.")
	p.series(connections, labels("listener", "kafka"), d.own.sum("troupe_kafka_connections"))
	p.series(connections, labels("listener", "troupe"), d.own.sum("troupe_native_connections"))
	const idle = "Share of the processors that the broker did not use in the last seconds: Troupe has no threads for this task alone."
	p.one("kafka_network_socketserver_networkprocessoravgidle_percent", idle, d.idle)
	p.one("kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", idle, d.idle)
	if d.disk.known {
		p.one("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes that the process has read from disks.", float64(d.disk.read))
		p.one("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes that the process has written to disks.", float64(d.disk.written))
	}
	p.raft(d)
	p.jvm(d)
}

// topicCounters writes Kafka's counters of the traffic of each topic.
func (p *page) topicCounters(d *data) {
	for _, m := range []struct {
		name, help string
		value      func(*wire.TopicFigures) int64
	}{
		{"messagesin", "Records from producers.", func(t *wire.TopicFigures) int64 { return t.Clients.RecordsIn }},
		{"bytesin", "Bytes from producers.", func(t *wire.TopicFigures) int64 { return t.Clients.BytesIn }},
		{"bytesout", "Bytes sent to consumers.", func(t *wire.TopicFigures) int64 { return t.Clients.BytesOut }},
		{"totalproducerequests", "Batches from producers.", func(t *wire.TopicFigures) int64 { return t.Produced + t.Refused }},
		{"failedproducerequests", "Batches that the leader refused.", func(t *wire.TopicFigures) int64 { return t.Refused }},
		{"totalfetchrequests", "Answers with records to consumers.", func(t *wire.TopicFigures) int64 { return t.Fetched }},
		{
			"failedfetchrequests", "Always 0: Troupe counts failed fetches only by error, in troupe_kafka_errors_total.",
			func(*wire.TopicFigures) int64 { return 0 },
		},
	} {
		p.each(len(d.Topics), "kafka_server_brokertopicmetrics_"+m.name+"_total", counter, m.help, func(i int) (string, float64, bool) {
			return labels("topic", d.Topics[i].Topic), float64(m.value(&d.Topics[i])), served(&d.Topics[i])
		})
	}
}

// raft writes Kafka's metrics of the metadata log and its voters.
func (p *page) raft(d *data) {
	state := "observer"
	if d.Controller {
		state = "leader"
	} else if slices.ContainsFunc(d.Quorum.Voters, func(m wire.QuorumMember) bool { return m.Broker == d.Broker }) {
		state = "follower"
	}
	const name = "kafka_server_raftmetrics_current_state"
	p.head(name, gauge, "Always 1; the label shows the role of this broker in the quorum.")
	p.series(name, labels("current_state", state), 1)
	p.one("kafka_server_raftmetrics_current_leader", "Id of the controller, or -1.", float64(d.Quorum.Leader))
	p.one("kafka_server_raftmetrics_current_epoch", "Term of the controller.", float64(d.Quorum.Term))
	p.one("kafka_server_raftmetrics_high_watermark", "Index of the last committed entry of the metadata log.", float64(d.Quorum.Committed))
}

// jvm writes the metrics of Kafka's JVM, with the values of the Go runtime.
func (p *page) jvm(d *data) {
	const memory = "jvm_memory_used_bytes"
	p.head(memory, gauge, "Memory of the Go runtime: the heap in use, and the rest.")
	heap := d.own.sum("go_memstats_heap_inuse_bytes")
	p.series(memory, labels("area", "heap"), heap)
	p.series(memory, labels("area", "nonheap"), max(d.own.sum("go_memstats_sys_bytes")-d.own.sum("go_memstats_heap_sys_bytes"), 0))
	const pauses = "jvm_gc_collection_seconds"
	for _, m := range d.own["go_gc_duration_seconds"].GetMetric() {
		p.head(pauses, "summary", "Pauses of the garbage collection of Go.")
		p.series(pauses+"_sum", labels("gc", "Go"), m.GetSummary().GetSampleSum())
		p.series(pauses+"_count", labels("gc", "Go"), float64(m.GetSummary().GetSampleCount()))
	}
	p.one("jvm_threads_current", "Threads of the process.", d.own.sum("go_threads"))
}
