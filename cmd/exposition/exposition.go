// Package exposition writes the metrics of a broker for Prometheus. The pages have metrics with Troupe's own names. They also have the
// metrics that are needed by existing dashboards and alerts for Kafka and Redpanda:
//
//	/metrics          names of Troupe (troupe.go), and of kafka_exporter (kafka_exporter.go)
//	/metrics/kafka    names that the JMX exporter with Strimzi's rules gives to Apache Kafka's metrics (kafka.go)
//	/public_metrics   names of Redpanda (redpanda.go)
//
// All data comes from wire.Figures and from the broker's Prometheus registry. Only the first scrape waits for actors,
// namely the coordinators of groups. After that, the broker asks them in the background.
//
// Exactly one broker writes each series: the leader of the partition, the coordinator of the group, or the controller.
// So sums over all brokers are right. The controller also writes the series of partitions without a leader.
//
// A registry of Prometheus' Go library takes too long for 10,000 partitions. So package exposition writes the text itself (page.go).
//
// The directory also has a dashboard for Grafana (dashboard.json) and alert rules (alerts.yml).
package exposition

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/wire"
)

const (
	maxScrapesInFlight = 4
	scrapeTimeout      = 10 * time.Second
)

// Config has what the metric pages of a broker need.
type Config struct {
	Registry prometheus.Gatherer
	// Figures returns nil before the broker serves clients.
	Figures func(context.Context) *wire.Figures
	Backups func() wire.BackupStatus // is called only if Figures are those of the controller
	Mirrors func() wire.MirrorList   // likewise
	Version string
	Memory  int64 // limit of the memory of the process, in bytes
	Now     func() time.Time
}

// Pages returns the HTTP handlers of the metric pages, by path.
func Pages(cfg Config) map[string]http.Handler {
	s := &scraper{Config: cfg, started: cfg.Now(), inFlight: make(chan struct{}, maxScrapesInFlight)}
	return map[string]http.Handler{
		"/metrics":        s.serve(func(p *page, d *data) { p.registered(d.own); p.troupe(d); p.kafkaExporter(d) }),
		"/metrics/kafka":  s.serve((*page).kafka),
		"/public_metrics": s.serve((*page).redpanda),
	}
}

// scraper answers the requests of Prometheus.
type scraper struct {
	Config

	started  time.Time
	inFlight chan struct{} // has an element for each request in progress
	cpu      cpuUse
	pages    sync.Pool    // of *page; reused, because a page can have megabytes
	longest  atomic.Int64 // length of the longest page so far
}

// data has the values of all metrics at the time of one scrape.
type data struct {
	*wire.Figures

	own     families
	backups wire.BackupStatus // only at the controller
	mirrors wire.MirrorList   // only at the controller
	version string
	memory  int64
	uptime  time.Duration
	idle    float64 // fraction of the CPU capacity that the process did not use in the last seconds
	disk    diskIO
	// ofLeader has the labels "topic" and "partition" of each element of Figures.Partitions. These are the partitions that this
	// broker leads, and at the controller also those without a leader. Metrics of Redpanda have other labels.
	ofLeader []string
}

func (s *scraper) serve(write func(*page, *data)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case s.inFlight <- struct{}{}:
			defer func() { <-s.inFlight }()
		default:
			http.Error(w, "too many requests for metrics at the same time: try again later", http.StatusServiceUnavailable)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), scrapeTimeout)
		defer cancel()
		d, err := s.collect(ctx)
		if err != nil && len(d.own) == 0 {
			http.Error(w, "cannot collect the metrics: "+err.Error(), http.StatusInternalServerError)
			return
		}
		p, _ := s.pages.Get().(*page)
		if p == nil {
			p = new(page)
		}
		defer s.pages.Put(p)
		p.text = slices.Grow(p.text[:0], int(s.longest.Load()))
		write(p, d)
		s.longest.Store(max(s.longest.Load(), int64(len(p.text))))
		send(w, r, p.text)
	})
}

// collect reads the values of all metrics. An error means that some metrics of the registry are missing.
func (s *scraper) collect(ctx context.Context) (*data, error) {
	gathered, err := s.Registry.Gather()
	d := &data{Figures: s.Figures(ctx), own: families{}, version: s.Version, memory: s.Memory, uptime: s.Now().Sub(s.started), disk: readDiskIO()}
	for _, family := range gathered {
		d.own[family.GetName()] = family
	}
	d.idle = s.cpu.idle(d.own.sum("process_cpu_seconds_total"), s.Now())
	if d.Figures == nil {
		d.Figures = &wire.Figures{Broker: wire.NoBroker}
	}
	if d.Controller {
		d.backups, d.mirrors = s.Backups(), s.Mirrors()
	}
	for i := range d.Partitions {
		d.ofLeader = append(d.ofLeader, labels("topic", d.Partitions[i].Topic, "partition", number(d.Partitions[i].Partition)))
	}
	return d, err
}

// send writes a page, compressed if the client accepts gzip. It ignores errors, because they only mean that the client has
// disconnected.
func send(w http.ResponseWriter, r *http.Request, text []byte) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	if !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		_, _ = w.Write(text)
		return
	}
	w.Header().Set("Content-Encoding", "gzip")
	packed, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		panic(err) // the level is valid
	}
	_, _ = packed.Write(text)
	_ = packed.Close()
}
