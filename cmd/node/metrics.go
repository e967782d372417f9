package node

import (
	"context"
	"net/http"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cmd/exposition"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/peer"
)

// metricPages returns the HTTP handlers of the pages for Prometheus, by path.
func (n *Node) metricPages() map[string]http.Handler {
	return exposition.Pages(exposition.Config{
		Registry: n.registry, Version: n.opts.Version, Memory: n.opts.Memory, Now: n.opts.Now,
		Backups: source{n}.Backups,
		Mirrors: func() wire.MirrorList { return n.broker.KnownMirrors() },
		Figures: func(ctx context.Context) *wire.Figures {
			if !n.serving.Load() {
				return nil
			}
			return n.broker.Figures(ctx)
		},
	})
}

// buildInfo returns a metric whose labels show the versions of Troupe and Go.
func buildInfo(version string) prometheus.Collector {
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "troupe_build_info", Help: "Always 1; the labels show the versions of Troupe and Go.",
		ConstLabels: prometheus.Labels{"version": version, "goversion": runtime.Version()},
	})
	info.Set(1)
	return info
}

// nativeMetrics registers the metrics of the native listener.
func nativeMetrics(reg prometheus.Registerer) native.Metrics {
	m := native.Metrics{
		Connections: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "troupe_native_connections", Help: "Open connections of native clients.",
		}),
		Requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "troupe_native_requests_total", Help: "Requests of native clients, by kind.",
		}, []string{"api"}),
		Refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "troupe_native_refused_total", Help: "Requests of native clients that admission control or validation refused, by error.",
		}, []string{"error"}),
		Broken: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "troupe_native_broken_connections_total", Help: "Native connections closed because of invalid data.",
		}),
		ReceivedBytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "troupe_native_received_bytes_total", Help: "Bytes received from native clients.",
		}),
		SentBytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "troupe_native_sent_bytes_total", Help: "Bytes sent to native clients.",
		}),
	}
	reg.MustRegister(m.Connections, m.Requests, m.Refused, m.Broken, m.ReceivedBytes, m.SentBytes)
	return m
}

// peerMetrics registers the metrics of the links to other brokers.
func peerMetrics(reg prometheus.Registerer) *peer.Metrics {
	vec := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
	}
	m := &peer.Metrics{
		Up: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "troupe_peer_links", Help: "Brokers to which both the control link and the bulk link are connected.",
		}),
		SentBytes:     vec("troupe_peer_sent_bytes_total", "Bytes sent to other brokers, by link.", "link"),
		ReceivedBytes: vec("troupe_peer_received_bytes_total", "Bytes received from other brokers, by link.", "link"),
		Sent:          vec("troupe_peer_sent_messages_total", "Messages queued for other brokers, by kind.", "kind"),
		Received:      vec("troupe_peer_received_messages_total", "Messages from other brokers, by kind; those of kind \"unknown\" are ignored.", "kind"),
		Full:          vec("troupe_peer_full_total", "Messages refused because the queue of a link was full, by link.", "link"),
		Refused:       vec("troupe_peer_refused_total", "Handshakes for links that this broker or the other broker refused, by reason.", "reason"),
		Broken:        vec("troupe_peer_broken_frames_total", "Invalid frames that ended a link, by fault.", "fault"),
	}
	reg.MustRegister(m.Up, m.SentBytes, m.ReceivedBytes, m.Sent, m.Received, m.Full, m.Refused, m.Broken)
	return m
}
