package inprocess_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/inprocess"
)

func TestEachBrokerServesMetrics(t *testing.T) {
	for _, b := range inprocess.Start(t, 2).Brokers() {
		if _, err := testbed.ReadMetrics(t.Context(), b.AdminAddr(), "troupe_kafka_follower_fetched_bytes_total"); err != nil {
			t.Errorf("read the metrics of %v: %v", b, err)
		}
	}
}

func TestMetadataLacksBrokerWhileItIsDown(t *testing.T) {
	bed := inprocess.Start(t, 3)
	lists := func(n int) func(*kmsg.MetadataResponse) bool {
		return func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == n }
	}
	bed.AwaitMetadata(bed.Broker(1), "all brokers are listed", lists(3))
	bed.Broker(3).Kill()
	bed.AwaitMetadata(bed.Broker(1), "the killed broker is not listed", lists(2))
	bed.Broker(3).Start()
	bed.AwaitMetadata(bed.Broker(1), "the restarted broker is listed", lists(3))
}
