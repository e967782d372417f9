package console

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// BenchmarkPage measures how long the broker works on a page. The report of the cluster exists already, because all pages share
// it. A browser loads a visible page again every two seconds. So if a page takes 2 ms, ten browsers that show the page use 1 %
// of a core.
func BenchmarkPage(b *testing.B) {
	for _, topics := range []int{1_000, 10_000} {
		broker := newFakeBroker()
		view := &manyTopics{fakeView: *broker.view.(*fakeView), at: map[string]wire.Topic{}}
		for i := range topics {
			name := fmt.Sprintf("service-%d.events", i)
			view.at[name] = wire.Topic{Name: name, Partitions: 3}
			broker.report.Topics = append(broker.report.Topics, wire.TopicReport{Name: name, Partitions: 3, Records: int64(i), Bytes: int64(i) << 20})
		}
		broker.report.History = make([]wire.Sample, wire.MaxSamples)
		for i := range broker.report.History {
			broker.report.History[i] = wire.Sample{Interval: int64(i), Traffic: wire.Traffic{RecordsIn: int64(i * 7919 % 100_000)}}
		}
		c, err := New(&reporting{broker, view}, nil, slog.New(slog.DiscardHandler), DefaultConfig())
		if err != nil {
			b.Fatal(err)
		}
		for path, want := range map[string]string{
			"/":                                "The cluster is healthy",
			"/brokers":                         "127.0.0.1:7946",
			"/topics":                          "service-0.events",
			"/topics?filter=service&sort=size": fmt.Sprintf("service-%d.events", topics-1), // the largest topic
		} {
			b.Run(fmt.Sprintf("topics=%d%s", topics, path), func(b *testing.B) {
				for b.Loop() {
					w := httptest.NewRecorder()
					c.server.Handler.ServeHTTP(w, httptest.NewRequestWithContext(b.Context(), http.MethodGet, path, nil))
					if w.Code != http.StatusOK || !strings.Contains(w.Body.String(), want) {
						b.Fatalf("status = %d, want 200 with %q on the page", w.Code, want)
					}
				}
			})
		}
	}
}

// manyTopics is a fakeView that finds topics in a map, because a search through 10,000 topics would dominate the benchmark.
type manyTopics struct {
	fakeView

	at map[string]wire.Topic
}

func (v *manyTopics) Topic(name string) (wire.Topic, bool) {
	topic, ok := v.at[name]
	return topic, ok
}

// reporting is a fakeBroker that returns the same report for each page, because all pages of a real broker share
// one report.
type reporting struct {
	*fakeBroker

	topics *manyTopics
}

func (r *reporting) View() wire.View                             { return r.topics }
func (r *reporting) Observe(context.Context) *wire.ClusterReport { return r.report }
