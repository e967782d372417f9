package exposition

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestTieredStorageHasMetricsWithNamesOfTroupeAndKafka(t *testing.T) {
	figures := sample()
	for name := range scrape(t, figures) {
		if strings.Contains(name, "_tier_") || strings.Contains(name, "_remote") {
			t.Errorf("a broker without tiered storage has the metric %s", name)
		}
	}
	figures.Partitions[0].Tier = &wire.TierStatus{
		LocalBytes: 11, RemoteBytes: 12, Objects: 13, PendingBytes: 14, LagBytes: 15, LagSegments: 16, Lag: time.Minute,
		GarbageBytes: 17, GarbageObjects: 18, Stall: wire.TierStore,
	}
	figures.Partitions[1].Tier = &wire.TierStatus{RemoteBytes: 100, Stall: wire.TierThrottled}
	figures.Tiers = &wire.TierFigures{Queued: 9, CacheBytes: 10, Topics: []wire.TierTraffic{{
		Topic: "orders", CopyBytes: 1, CopyRequests: 2, CopyErrors: 3, FetchBytes: 4, FetchRequests: 5, FetchErrors: 6,
		DeleteRequests: 7, DeleteErrors: 8,
	}}}
	all := families(scrape(t, figures))
	for prefix, wanted := range map[string]map[string]float64{
		"troupe_tier_": {
			"upload_bytes_total": 1, "uploads_total": 2, "upload_errors_total": 3, "download_bytes_total": 4, "downloads_total": 5,
			"download_errors_total": 6, "deletions_total": 7, "deletion_errors_total": 8, "downloads_queued": 9, "cache_bytes": 10,
			"local_bytes": 11, "remote_bytes": 112, "remote_objects": 13, "pending_bytes": 14, "upload_lag_bytes": 15,
			"upload_lag_seconds": 60, "upload_stalled": 1, "deletion_lag_bytes": 17,
		},
		"kafka_server_brokertopicmetrics_remote": {
			"copybytes_total": 1, "copyrequests_total": 2, "copyerrors_total": 3, "fetchbytes_total": 4, "fetchrequests_total": 5,
			"fetcherrors_total": 6, "deleterequests_total": 7, "deleteerrors_total": 8, "logsizebytes": 112, "logmetadatacount": 13,
			"copylagbytes": 15, "copylagsegments": 16, "deletelagbytes": 17, "deletelagsegments": 18,
		},
		"org_apache_kafka_storage_internals_log_remotestoragethreadpool_": {"remotelogreadertaskqueuesize": 9},
	} {
		for name, want := range wanted {
			if got := all.sum(prefix + name); got != want {
				t.Errorf("%s = %v, want %v", prefix+name, got, want)
			}
		}
	}
	if series := all["kafka_server_brokertopicmetrics_remotelogsizebytes"].GetMetric(); len(series) != 1 {
		t.Errorf("Kafka's remote size has the series %v, want one for the topic", series)
	}
}
