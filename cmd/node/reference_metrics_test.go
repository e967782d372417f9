package node

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/exposition"
	"github.com/troupe-mq/troupe/cmd/markdown"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/kafka"
)

func TestMetricsPageMatchesCode(t *testing.T) {
	if _, err := os.ReadFile("/proc/self/io"); err != nil {
		t.Skip("some metrics need the file /proc/self/io of Linux: ", err)
	}
	cfg := config.Default()
	listener, _ := NewTLSListener(t) // for the metrics of certificates
	cfg.Data, cfg.Listeners, cfg.Cluster, cfg.Admin = []string{"/a"}, []config.Listener{listener}, "127.0.0.1:0", config.AdminOff
	n, err := Start(t.Context(), cfg, Options{FS: crashfs.New()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Stop(t.Context()) }()
	pages := exposition.Pages(exposition.Config{Registry: n.registry, Figures: figuresOfEveryKind, Backups: source{n}.Backups, Mirrors: oneMirror, Now: time.Now})
	metrics := make(map[string]map[string]*dto.MetricFamily) // by path and name
	for path, page := range pages {
		metrics[path] = scrapeFamilies(t, page)
	}
	for _, family := range metricsWithLabels(t) {
		metrics["/metrics"][family.GetName()] = family
	}
	maps.DeleteFunc(metrics["/metrics"], func(name string, _ *dto.MetricFamily) bool { return isOfLibrary(name) })

	parts := make(map[string]string)
	for path, families := range metrics {
		parts[path] = metricTable(t, families)
	}
	// A metric without a series is on no page, so it would be missing from the tables unnoticed.
	tables := strings.Join(slices.Collect(maps.Values(parts)), "")
	for _, name := range slices.Concat(registeredNames(n.registry), expositionNames(t)) {
		if !isOfLibrary(name) && !strings.Contains(tables, markdown.Code("", name)) {
			t.Errorf("metric %s has no series in this test: give it one in metricsWithLabels or figuresOfEveryKind", name)
		}
	}
	markdown.CheckGenerated(t, "METRICS.md", parts)
}

// isOfLibrary reports whether a metric comes from Prometheus' library. These metrics depend on the system and on the version of Go.
func isOfLibrary(name string) bool {
	return strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_")
}

// figuresOfEveryKind returns figures with which package exposition writes each of its metrics.
func figuresOfEveryKind(context.Context) *wire.Figures {
	return &wire.Figures{
		Broker: 1, Controller: true, Brokers: []wire.Broker{{ID: 1}}, Disks: []wire.Disk{{Path: "/a"}},
		Partitions: []wire.PartitionFigures{{Topic: "orders", Leader: 1, Known: true, Tier: new(wire.TierStatus)}},
		Tiers:      &wire.TierFigures{Topics: []wire.TierTraffic{{Topic: "orders"}}},
		Topics:     []wire.TopicFigures{{Topic: "orders", Leads: true}},
		Cluster:    []wire.TopicLeaders{{Topic: "orders"}},
		Groups: []wire.GroupFigures{
			{Group: "billing", Offsets: []wire.CommittedFigures{{Topic: "orders"}}},
			{Group: "workers", Shared: []wire.SharedPartition{{Topic: "orders"}}},
		},
	}
}

func oneMirror() wire.MirrorList {
	return wire.MirrorList{Mirrors: []wire.MirrorStatus{{Mirrored: []wire.MirroredTopic{{Name: "orders"}}}}}
}

func scrapeFamilies(t *testing.T, page http.Handler) map[string]*dto.MetricFamily {
	t.Helper()
	answer := httptest.NewRecorder()
	page.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/", nil))
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return families
}

// metricsWithLabels returns the metrics of the parts that create a series only at the first event, such as the first error.
func metricsWithLabels(t *testing.T) []*dto.MetricFamily {
	t.Helper()
	registry := seriesCreator{prometheus.NewRegistry()}
	actors.NewMetrics(registry)
	kafka.NewMetrics(registry)
	nativeMetrics(registry)
	peerMetrics(registry)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return families
}

// seriesCreator is a registry that creates one series of each metric with labels.
type seriesCreator struct{ *prometheus.Registry }

func (r seriesCreator) MustRegister(collectors ...prometheus.Collector) {
	r.Registry.MustRegister(collectors...)
	for _, c := range collectors {
		for labels := range 5 { // a vector does not say how many labels it has, but refuses a wrong number
			switch vec := c.(type) {
			case *prometheus.CounterVec:
				_, _ = vec.GetMetricWithLabelValues(make([]string, labels)...)
			case *prometheus.HistogramVec:
				_, _ = vec.GetMetricWithLabelValues(make([]string, labels)...)
			}
		}
	}
}

// registeredNames returns the names of all metrics in a registry, also of those without a series.
func registeredNames(registry *prometheus.Registry) (names []string) {
	descriptions := make(chan *prometheus.Desc)
	go func() {
		registry.Describe(descriptions)
		close(descriptions)
	}()
	for d := range descriptions {
		names = append(names, strings.Split(d.String(), `"`)[1]) // Desc{fqName: "NAME", ...
	}
	return names
}

// expositionNames returns the names of metrics in the source of package exposition.
func expositionNames(t *testing.T) (names []string) {
	t.Helper()
	name := regexp.MustCompile(`"((?:troupe|kafka|redpanda|jvm)_[a-z_]*[a-z])"`)
	labels := []string{"namespace", "topic", "partition", "group", "request", "server", "version", "revision"} // after redpanda_
	files, _ := filepath.Glob("../exposition/*.go")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range name.FindAllStringSubmatch(string(source), -1) {
			if !strings.HasSuffix(file, "_test.go") && !slices.Contains(labels, strings.TrimPrefix(found[1], "redpanda_")) {
				names = append(names, found[1])
			}
		}
	}
	if len(names) == 0 {
		t.Fatal("the source of package exposition has no names of metrics, want some")
	}
	return names
}

// metricTable returns the table of the metrics of one page, with Troupe's own names first.
func metricTable(t *testing.T, families map[string]*dto.MetricFamily) string {
	t.Helper()
	var own, others strings.Builder
	for _, name := range slices.Sorted(maps.Keys(families)) {
		family, labels := families[name], make(map[string]bool)
		for _, series := range family.GetMetric() {
			for _, label := range series.GetLabel() {
				labels[label.GetName()] = true
			}
		}
		row := markdown.TableRow(markdown.Code("", name), strings.ToLower(family.GetType().String()),
			markdown.Code(", ", slices.Sorted(maps.Keys(labels))...), markdown.Description(t, name, family.GetHelp()))
		if strings.HasPrefix(name, "troupe_") {
			own.WriteString(row)
		} else {
			others.WriteString(row)
		}
	}
	return markdown.TableHead("Name", "Type", "Labels", "Meaning") + own.String() + others.String()
}
