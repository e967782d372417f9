package console

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// tieredBroker reports the topic orders as tiered.
type tieredBroker struct {
	*fakeBroker
	totals wire.TierTotals
}

func (b *tieredBroker) Observe(ctx context.Context) *wire.ClusterReport {
	report := b.fakeBroker.Observe(ctx)
	report.Topics[1].Tier = &b.totals
	return report
}

func TestPagesShowRemoteSizeAndUploadLagOnlyWithTiering(t *testing.T) {
	status := &wire.TierStatus{LocalBytes: 7 << 20, RemoteBytes: 3 << 30, LagBytes: 4 << 20, Lag: 5 * time.Minute, Stall: wire.TierStore}
	broker := &tieredBroker{newFakeBroker(), status.Totals()}
	broker.stored.partitions[wire.TopicPartition{Topic: wire.TopicID{1}}].Tier = status
	tiered, plain := serve(t, broker), serve(t, newFakeBroker())
	for path, texts := range map[string][]string{
		"/topics": {"Remote size", "3.0\u00a0GiB", "1 not uploading"},
		"/topics/orders": {
			"Local size", "Remote size</dt><dd>3.0\u00a0GiB", "7.0\u00a0MiB", "4.0\u00a0MiB, 5\u00a0min",
			`partition=0" title="Why?">waits for the store`, "and in the store",
		},
	} {
		_, _, body := get(t, request(t, http.MethodGet, "http://"+tiered+path))
		wantTexts(t, path, body, texts...)
		_, _, body = get(t, request(t, http.MethodGet, "http://"+plain+path))
		for _, text := range texts {
			if strings.Contains(body, text) {
				t.Errorf("%s has %q without a tiered topic", path, text)
			}
		}
	}
}
