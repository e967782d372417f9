package exposition

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/troupe-mq/troupe/wire"
)

// sample returns the figures of a controller that leads one partition. Another partition has no leader.
func sample() *wire.Figures {
	return &wire.Figures{
		Broker: 1, Controller: true, Brokers: []wire.Broker{{ID: 1, Host: "host1", Port: 9092}, {ID: 2, Fenced: true}}, Replicas: 1, Offline: 1, UncleanElections: 3,
		Partitions: []wire.PartitionFigures{
			{Topic: "orders", Leader: 1, Preferred: true, Replicas: 2, InSync: 1, MinISR: 2, Lacking: true, Known: true, Start: 10, HighWatermark: 30, LogEnd: 31, Bytes: 500},
			{Topic: "orders", Partition: 1, Leader: wire.NoBroker, Replicas: 1, MinISR: 1, Lacking: true},
		},
		Topics:  []wire.TopicFigures{{Topic: "orders", Clients: wire.Traffic{RecordsIn: 30, BytesIn: 400, BytesOut: 70}, Produced: 3, Refused: 2, Leads: true}, {Topic: "idle"}},
		Cluster: []wire.TopicLeaders{{Topic: "orders", Partitions: 2, Replicas: 2, Elections: 5}},
		Groups: []wire.GroupFigures{
			{Group: "billing", Members: 2, Offsets: []wire.CommittedFigures{
				{Topic: "orders", Committed: 20, Lag: 10, Behind: 90 * time.Second}, {Topic: "orders", Partition: 1, Committed: 5, Lag: -1},
			}},
			{Group: "workers", Offsets: []wire.CommittedFigures{}, Shared: []wire.SharedPartition{
				{Topic: "jobs", Lag: 5, InFlight: 2, Again: 1, Dead: 3, Oldest: time.Minute},
				{Topic: "jobs", Partition: 1, Lag: -1, InFlight: -1, Again: -1, Dead: -1},
				{Topic: "mails", Lag: 4},
			}},
			{Group: "a \"quoted\"\\\n\xff name"},
		},
		Disks: []wire.Disk{{Path: "/a", Total: 1000, Free: 900}, {Path: "/b", Err: wire.KafkaStorageError, Total: -1, Free: -1}},
	}
}

func sampleBackups() wire.BackupStatus {
	return wire.BackupStatus{
		Interval: time.Hour, Last: wire.Backup{ID: "b", Time: time.Unix(1_800_000_001, 0), Bytes: 77},
		Failed: wire.FailedBackup{Number: 2}, Restore: wire.Restore{Number: 1},
	}
}

// scrape returns the metrics of all pages by their names.
func scrape(t *testing.T, figures *wire.Figures) map[string]*dto.MetricFamily {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	pages := Pages(Config{Registry: registry, Figures: func(context.Context) *wire.Figures { return figures }, Backups: sampleBackups, Mirrors: sampleMirrors, Version: "v1", Now: time.Now})
	all := make(map[string]*dto.MetricFamily)
	for path, page := range pages {
		answer := httptest.NewRecorder()
		request := httptest.NewRequest(http.MethodGet, path, nil)
		request.Header.Set("Accept-Encoding", "gzip")
		page.ServeHTTP(answer, request)
		text, err := gzip.NewReader(answer.Body)
		if err != nil {
			t.Fatal(err)
		}
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(text)
		if err != nil {
			t.Fatalf("page %s: %v", path, err)
		}
		for name, family := range families {
			if all[name] != nil {
				t.Errorf("metric %s is on two pages, want it on one", name)
			}
			all[name] = family
		}
	}
	return all
}

func TestMetricsHaveNamesOfTroupeKafkaAndRedpanda(t *testing.T) {
	all := families(scrape(t, sample()))
	for name, want := range map[string]float64{
		"troupe_partition_high_watermark": 30, "troupe_partitions_under_min_isr": 1, "troupe_cluster_partitions_offline": 1,
		"troupe_group_lag_records": 10, "troupe_group_lag_seconds": 90, "troupe_disk_online": 1, "troupe_groups_without_lag": 1,
		"troupe_share_group_lag_records": 9, "troupe_share_group_in_flight_records": 2, "troupe_share_group_waiting_records": 7,
		"troupe_share_group_delivered_again_records": 1, "troupe_share_group_dead_records": 3, "troupe_share_group_oldest_seconds": 60,
		"troupe_backup_last_success_timestamp_seconds": 1_800_000_001, "troupe_backup_size_bytes": 77, "troupe_backup_interval_seconds": 3600,
		"troupe_backup_failed": 1, "troupe_backup_running": 0, "troupe_restore_running": 1,
		"kafka_brokers": 1, "kafka_topic_partitions": 2, "kafka_topic_partition_leader": 0, "kafka_topic_partition_oldest_offset": 10,
		"kafka_consumergroup_current_offset": 25, "kafka_consumergroup_lag": 10, "kafka_consumergroup_lag_sum": 10, "kafka_consumergroup_members": 2,
		"kafka_server_replicamanager_underreplicatedpartitions": 1, "kafka_cluster_partition_underminisr": 2, "kafka_log_log_size": 500,
		"kafka_controller_controllerstats_uncleanleaderelections_total": 3,
		"kafka_server_brokertopicmetrics_totalproducerequests_total":    5, "kafka_log_logmanager_offlinelogdirectorycount": 1,
		"redpanda_kafka_request_bytes_total": 470, "redpanda_kafka_under_replicated_replicas": 2, "redpanda_storage_disk_free_bytes": 900,
		"redpanda_raft_leadership_changes": 5, "redpanda_kafka_consumer_group_committed_offset": 25,
	} {
		if got := all.sum(name); all[name] == nil || got != want {
			t.Errorf("sum of %s = %v (exists: %t), want %v", name, got, all[name] != nil, want)
		}
	}
}

func TestTimeOfLastBackupIsZeroBeforeFirstBackup(t *testing.T) {
	var p page
	p.backups(&wire.BackupStatus{Interval: time.Hour})
	if want := "\ntroupe_backup_last_success_timestamp_seconds 0\n"; !strings.Contains(string(p.text), want) {
		t.Errorf("metrics without a backup =\n%s\nwant %q", p.text, want)
	}
}

func TestMetricsEscapeGroupNames(t *testing.T) {
	var names []string
	for _, m := range scrape(t, sample())["kafka_consumergroup_members"].GetMetric() {
		names = append(names, m.GetLabel()[0].GetValue())
	}
	if want := `a \"quoted\"\\\n\xff name`; len(names) != 3 || names[2] != want {
		t.Errorf("names of the groups = %q, want billing, workers and %q", names, want)
	}
}

func TestStartingBrokerShowsOnlyProcessMetrics(t *testing.T) {
	all := scrape(t, nil)
	if all["go_goroutines"] == nil || all["troupe_controller"] != nil {
		t.Errorf("metrics of a broker that starts: go_goroutines exists = %t, troupe_controller exists = %t; want only the first one",
			all["go_goroutines"] != nil, all["troupe_controller"] != nil)
	}
}

func TestMetricsAreUncompressedWithoutAcceptEncoding(t *testing.T) {
	answer := httptest.NewRecorder()
	pages := Pages(Config{Registry: prometheus.NewRegistry(), Figures: func(context.Context) *wire.Figures { return sample() }, Backups: sampleBackups, Mirrors: sampleMirrors, Now: time.Now})
	pages["/metrics"].ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if text, _ := io.ReadAll(answer.Body); !strings.Contains(string(text), "\nkafka_brokers 1\n") {
		t.Errorf("page for a client without compression = %.200q, want a text with kafka_brokers", text)
	}
}
