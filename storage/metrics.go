package storage

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics are the metrics of this package.
type Metrics struct {
	AppendBytes     prometheus.Counter
	SyncSeconds     prometheus.Histogram
	SyncErrors      prometheus.Counter
	DirsOffline     prometheus.Gauge
	DirsSlow        prometheus.Gauge
	CorruptBatches  prometheus.Counter
	OpenFiles       prometheus.Gauge
	ReserveRefusals prometheus.Counter
	ScrubbedBytes   prometheus.Counter
	GaveWaySeconds  prometheus.Counter
	CompactedBytes  prometheus.Counter
	KeptBytes       prometheus.Counter

	Journals         prometheus.Gauge
	JournalsDamaged  prometheus.Counter
	JournalAppends   prometheus.Counter
	JournalOverflows prometheus.Counter
	JournalSeconds   prometheus.Histogram
	TailAppends      prometheus.Counter
}

// NewMetrics creates the metrics, and registers them unless reg is nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "troupe", Subsystem: "storage", Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "troupe", Subsystem: "storage", Name: name, Help: help})
	}
	seconds := func(name, help string) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "troupe", Subsystem: "storage", Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
		})
	}
	m := &Metrics{
		AppendBytes:     counter("append_bytes_total", "Bytes of record batches appended to logs."),
		SyncSeconds:     seconds("sync_duration_seconds", "Duration of one sync of the segments with new records."),
		SyncErrors:      counter("sync_errors_total", "Failed syncs of logs with new records."),
		DirsOffline:     gauge("dirs_offline", "Log directories that a failed write or sync took offline."),
		DirsSlow:        gauge("dirs_slow", "Log directories whose latest syncs took half a second or more on average."),
		CorruptBatches:  counter("corrupt_batches_total", "Damaged record batches found in recovery, reads and scrubbing."),
		OpenFiles:       gauge("open_files", "Open segment and index files."),
		ReserveRefusals: counter("reserve_refusals_total", "Appends refused because the disk is full, or has less free space than log.dir.reserve.bytes."),
		ScrubbedBytes:   counter("scrubbed_bytes_total", "Bytes of segments read and verified in the background."),
		GaveWaySeconds:  counter("gave_way_seconds_total", "Time for which moves, backups and compaction paused for producers, in all log directories."),
		CompactedBytes:  counter("compacted_bytes_total", "Bytes of the segments that compaction has read."),
		KeptBytes:       counter("compaction_kept_bytes_total", "Bytes of the segments that compaction has written."),

		Journals:         gauge("journals", "Log directories that have a journal at present."),
		JournalsDamaged:  counter("journals_damaged_total", "Journals that were damaged, missing or older at the start of the broker."),
		JournalAppends:   counter("journal_appends_total", "Appends that a journal has made durable."),
		JournalOverflows: counter("journal_overflows_total", "Small appends that needed a sync of their segment because the journal was full."),
		JournalSeconds:   seconds("journal_sync_duration_seconds", "Duration of one write and sync of a journal."),
		TailAppends:      counter("tail_appends_total", "Small appends that waited in memory, and reached their segment in one write with others."),
	}
	if reg != nil {
		reg.MustRegister(m.AppendBytes, m.SyncSeconds, m.SyncErrors, m.DirsOffline, m.DirsSlow, m.CorruptBatches,
			m.OpenFiles, m.ReserveRefusals, m.ScrubbedBytes, m.GaveWaySeconds, m.CompactedBytes, m.KeptBytes,
			m.Journals, m.JournalsDamaged, m.JournalAppends, m.JournalOverflows, m.JournalSeconds, m.TailAppends)
	}
	return m
}

func (m *Metrics) synced(took time.Duration, err error) {
	m.SyncSeconds.Observe(took.Seconds())
	if err != nil {
		m.SyncErrors.Inc()
	}
}
