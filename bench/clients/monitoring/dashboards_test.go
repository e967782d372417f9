package monitoring

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// queried lists the metrics that public Grafana dashboards use. Each metric has the labels that the dashboards need. The list
// leaves out the labels that Prometheus adds to all metrics. The dashboards are:
//
//	kafka_exporter_overview.json                                   github.com/danielqsj/kafka_exporter
//	strimzi-{kafka,kafka-exporter,kraft}.json                      github.com/strimzi/strimzi-kafka-operator
//	Redpanda-{Default,Ops}-Dashboard.json, Kafka-{Topic-Metrics,Consumer-Offsets}.json   github.com/redpanda-data/observability
//
// The tests also run the original queries if TROUPE_DASHBOARDS is a directory with these files.
var queried = map[string]string{
	"kafka_exporter": `
		kafka_consumergroup_current_offset consumergroup topic
		kafka_consumergroup_lag consumergroup topic
		kafka_topic_partition_current_offset topic
		kafka_topic_partitions topic`,
	"Strimzi": `
		jvm_gc_collection_seconds_count
		jvm_gc_collection_seconds_sum
		jvm_memory_used_bytes
		jvm_threads_current
		kafka_broker_info
		kafka_cluster_partition_atminisr topic
		kafka_cluster_partition_replicascount topic partition
		kafka_cluster_partition_underminisr topic
		kafka_consumergroup_current_offset consumergroup partition topic
		kafka_consumergroup_lag consumergroup partition topic
		kafka_controller_controllerstats_uncleanleaderelections_total
		kafka_controller_kafkacontroller_activecontrollercount
		kafka_controller_kafkacontroller_offlinepartitionscount
		kafka_log_log_size partition topic
		kafka_network_socketserver_networkprocessoravgidle_percent
		kafka_server_brokertopicmetrics_bytesin_total topic
		kafka_server_brokertopicmetrics_bytesout_total topic
		kafka_server_brokertopicmetrics_failedfetchrequests_total topic
		kafka_server_brokertopicmetrics_failedproducerequests_total topic
		kafka_server_brokertopicmetrics_messagesin_total topic
		kafka_server_brokertopicmetrics_totalfetchrequests_total topic
		kafka_server_brokertopicmetrics_totalproducerequests_total topic
		kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent
		kafka_server_kafkaserver_linux_disk_read_bytes
		kafka_server_kafkaserver_linux_disk_write_bytes
		kafka_server_raftmetrics_current_epoch
		kafka_server_raftmetrics_current_leader
		kafka_server_raftmetrics_current_state current_state
		kafka_server_raftmetrics_high_watermark
		kafka_server_replicamanager_leadercount
		kafka_server_replicamanager_partitioncount
		kafka_server_replicamanager_underreplicatedpartitions
		kafka_server_socket_server_metrics_connection_count listener
		kafka_topic_partition_in_sync_replica topic
		kafka_topic_partition_leader_is_preferred topic
		kafka_topic_partition_oldest_offset partition topic
		kafka_topic_partition_replicas topic
		kafka_topic_partition_under_replicated_partition topic
		process_open_fds`,
	"Redpanda": `
		redpanda_application_build
		redpanda_application_uptime_seconds_total
		redpanda_cluster_brokers
		redpanda_cluster_partition_moving_from_node
		redpanda_cluster_partition_moving_to_node
		redpanda_cluster_partitions
		redpanda_cluster_topics
		redpanda_cluster_unavailable_partitions
		redpanda_cpu_busy_seconds_total shard
		redpanda_io_queue_total_read_ops
		redpanda_io_queue_total_write_ops
		redpanda_kafka_consumer_group_committed_offset redpanda_group redpanda_partition redpanda_topic
		redpanda_kafka_consumer_group_consumers redpanda_group
		redpanda_kafka_consumer_group_topics redpanda_group
		redpanda_kafka_handler_latency_seconds_bucket handler
		redpanda_kafka_max_offset redpanda_namespace redpanda_partition redpanda_topic
		redpanda_kafka_partitions redpanda_namespace redpanda_topic
		redpanda_kafka_replicas redpanda_namespace redpanda_topic
		redpanda_kafka_request_bytes_total redpanda_namespace redpanda_request redpanda_topic
		redpanda_kafka_request_latency_seconds_bucket redpanda_request
		redpanda_kafka_under_replicated_replicas redpanda_namespace redpanda_partition redpanda_topic
		redpanda_memory_available_memory
		redpanda_memory_free_memory
		redpanda_raft_leadership_changes redpanda_topic
		redpanda_rpc_active_connections redpanda_server
		redpanda_rpc_request_errors_total
		redpanda_storage_disk_free_bytes
		redpanda_storage_disk_free_space_alert
		redpanda_storage_disk_total_bytes`,
}

// absent matches queries of public dashboards for metrics that Troupe does not have. These metrics come from other
// programs, or describe parts that Troupe lacks. Redpanda itself has no redpanda_kafka_request_latency_seconds without a
// suffix such as _bucket.
var absent = regexp.MustCompile(`container_|kubelet_|redpanda_kafka_request_latency_seconds\{|redpanda_(rest_proxy|schema_registry|scheduler|node_status)_|redpanda_rpc_request_latency|` +
	`redpanda_cluster_(controller_log_limit|partition_node_cancelling)|redpanda_raft_recovery|low_water_mark|` +
	`kafka_server_raftchannelmetrics_|kafka_server_raftmetrics_(append|fetch|commit|current_vote|log_end)`)

// onlyWithFault matches queries that have a result only while something is wrong.
var onlyWithFault = regexp.MustCompile(`!= ?0|== ?-1`)

func TestQueriesOfDashboardsHaveResults(t *testing.T) {
	t.Parallel()
	b := newBed(t)
	b.create("orders", "1", b.cluster.Members[0].ID(), b.cluster.Members[1].ID())
	b.keepBusy("orders")
	b.share("orders")
	queries := make(map[string]string) // the dashboard of each query
	for dashboard, metrics := range queried {
		for line := range strings.Lines(strings.TrimSpace(metrics)) {
			name, labels, _ := strings.Cut(strings.TrimSpace(line), " ")
			selector := make([]string, 0)
			for _, label := range strings.Fields(labels) {
				selector = append(selector, label+`!=""`)
			}
			queries[name+"{"+strings.Join(selector, ", ")+"}"] = dashboard
		}
	}
	var files []string
	if directory := os.Getenv("TROUPE_DASHBOARDS"); directory != "" {
		var err error
		if files, err = filepath.Glob(filepath.Join(directory, "*.json")); err != nil || len(files) == 0 {
			t.Fatalf("JSON files in TROUPE_DASHBOARDS=%s: %v, %v; want at least one", directory, files, err)
		}
	}
	skipped := make(map[string]bool)
	for _, path := range append(files, sources+"dashboard.json") {
		for _, query := range queriesOf(t, path) {
			if !absent.MatchString(query) && !onlyWithFault.MatchString(query) {
				queries[query] = filepath.Base(path)
			} else if !skipped[query] {
				skipped[query] = true
				t.Logf("skipping a query of %s: %s", filepath.Base(path), query)
			}
		}
	}
	all := len(queries)
	b.await("queries without a result", func() string {
		for query := range queries {
			if result, err := b.prometheus.Query(t.Context(), query); err == nil && len(result) > 0 {
				delete(queries, query)
			} else if err != nil && strings.Contains(err.Error(), "parse error") {
				t.Fatalf("query %s of %s: %v", query, queries[query], err)
			}
		}
		var left []string
		for _, query := range slices.Sorted(maps.Keys(queries)) {
			left = append(left, queries[query]+": "+query)
		}
		return strings.Join(left, "\n")
	})
	t.Logf("%d queries have results; %d were skipped", all, len(skipped))
	for query, want := range map[string]string{ // Sums are right only if each series comes from one broker.
		`sum(kafka_server_replicamanager_leadercount) - count(kafka_cluster_partition_replicascount)`: "0",
		`sum(kafka_topic_partitions) - count(kafka_topic_partition_leader)`:                           "0",
		`max(count by (topic, partition) (kafka_topic_partition_current_offset))`:                     "1",
		`max(count by (consumergroup, topic, partition) (kafka_consumergroup_lag))`:                   "1",
		`max(count by (redpanda_topic, redpanda_partition) (redpanda_kafka_max_offset))`:              "1",
		`sum(kafka_controller_kafkacontroller_activecontrollercount)`:                                 "1",
	} {
		b.await(query, func() string {
			result, err := b.prometheus.Query(t.Context(), query)
			if err != nil || len(result) != 1 || result[0].Value[1] != want {
				return fmt.Sprintf("result = %v, %v; want %s", result, err, want)
			}
			return ""
		})
	}
}

// keepBusy writes records to a topic and reads them as a group, until the end of the test.
func (b *bed) keepBusy(topic string) {
	b.Helper()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(b.cluster.Addresses()...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(topic), kgo.AutoCommitInterval(time.Second))
	if err != nil {
		b.Fatal(err)
	}
	ctx := b.Context() // ends before the functions of Cleanup run
	var running sync.WaitGroup
	b.Cleanup(func() {
		running.Wait()
		consumer.Close()
	})
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			b.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("a record")})
		}
	})
	running.Go(func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx)
		}
	})
}

// queriesOf returns the queries of a dashboard for Grafana, with values for its variables.
func queriesOf(t *testing.T, path string) (queries []string) {
	t.Helper()
	content, err := os.ReadFile(path) //nolint:gosec // the path comes from the operator of the test
	if err != nil {
		t.Fatal(err)
	}
	var dashboard any
	if err := json.Unmarshal(content, &dashboard); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	var walk func(any)
	walk = func(value any) {
		switch value := value.(type) {
		case []any:
			for _, element := range value {
				walk(element)
			}
		case map[string]any:
			if query, ok := value["expr"].(string); ok && query != "" {
				queries = append(queries, fill(query))
			}
			for _, element := range value {
				walk(element)
			}
		}
	}
	walk(dashboard)
	return queries
}

var (
	variable = regexp.MustCompile(`\[\[(\w+)\]\]|\$(\w+)`)
	earlier  = regexp.MustCompile(` offset \w+`) // with this modifier, a query would ask for a time before the start of the cluster
	window   = regexp.MustCompile(`\[(30s|1m)\]`)
)

// fill replaces the variables of Grafana in a query, so that Prometheus can run the query on the cluster of the test.
func fill(query string) string {
	query = earlier.ReplaceAllString(strings.ReplaceAll(query, "$__rate_interval", "1m"), "")
	query = variable.ReplaceAllStringFunc(query, func(name string) string {
		switch name = strings.Trim(name, "[]$"); name {
		case "aggr_criteria":
			return "instance"
		case "instance", "strimzi_cluster_name":
			return "troupe"
		case "kubernetes_namespace":
			return "kafka"
		case "data_cluster": // a label that only Redpanda's cloud has
			return ""
		case "kafka_broker", "kraft_node":
			return "0"
		}
		return ".*"
	})
	return window.ReplaceAllString(query, "[2m]")
}
