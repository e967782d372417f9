package native

import "github.com/prometheus/client_golang/prometheus"

// Metrics are the metrics of the listener. A nil field is replaced by a metric that is not registered.
type Metrics struct {
	Connections   prometheus.Gauge       // troupe_native_connections
	Requests      *prometheus.CounterVec // troupe_native_requests_total, by api
	Refused       *prometheus.CounterVec // troupe_native_refused_total, by error: requests that the listener refused
	Broken        prometheus.Counter     // troupe_native_broken_connections_total: closed because of an error
	ReceivedBytes prometheus.Counter     // troupe_native_received_bytes_total
	SentBytes     prometheus.Counter     // troupe_native_sent_bytes_total
}

func (m Metrics) complete() Metrics {
	if m.Connections == nil {
		m.Connections = prometheus.NewGauge(prometheus.GaugeOpts{Name: "connections"})
	}
	if m.Requests == nil {
		m.Requests = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "requests"}, []string{"api"})
	}
	if m.Refused == nil {
		m.Refused = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "refused"}, []string{"error"})
	}
	for _, c := range []*prometheus.Counter{&m.Broken, &m.ReceivedBytes, &m.SentBytes} {
		if *c == nil {
			*c = prometheus.NewCounter(prometheus.CounterOpts{Name: "unregistered"})
		}
	}
	return m
}
