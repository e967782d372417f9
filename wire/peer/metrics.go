package peer

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/wire"
)

// Metrics are the metrics of the links. A nil field is replaced by a metric that is not registered.
type Metrics struct {
	Up            prometheus.Gauge       // troupe_peer_links: brokers to which the bulk link and the control link are up
	SentBytes     *prometheus.CounterVec // troupe_peer_sent_bytes_total, by link: bulk or control
	ReceivedBytes *prometheus.CounterVec // troupe_peer_received_bytes_total, by link
	Sent          *prometheus.CounterVec // troupe_peer_sent_messages_total, by kind: messages that a queue accepted
	Received      *prometheus.CounterVec // troupe_peer_received_messages_total, by kind; the broker ignores unknown kinds
	Full          *prometheus.CounterVec // troupe_peer_full_total, by link: messages that a full queue refused
	Refused       *prometheus.CounterVec // troupe_peer_refused_total, by reason: handshakes that either broker refused
	// Broken counts the frames that ended a link. The label "fault" is "malformed", or "panic" if the frame caused a panic.
	Broken *prometheus.CounterVec // troupe_peer_broken_frames_total, by fault

	sent, received [unknownKind + 1]prometheus.Counter
}

// unknownKind stands for all unknown kinds of messages in the metrics. No message has this kind.
const unknownKind = math.MaxUint8

// complete returns a copy without nil fields.
func (m *Metrics) complete() *Metrics {
	var c Metrics
	if m != nil {
		c = *m
	}
	if c.Up == nil {
		c.Up = prometheus.NewGauge(prometheus.GaugeOpts{Name: "unregistered"})
	}
	for vec, label := range map[**prometheus.CounterVec]string{
		&c.SentBytes: "link", &c.ReceivedBytes: "link", &c.Sent: "kind", &c.Received: "kind",
		&c.Full: "link", &c.Refused: "reason", &c.Broken: "fault",
	} {
		if *vec == nil {
			*vec = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "unregistered"}, []string{label})
		}
	}
	for k := range c.sent {
		name := wire.Kind(k).String()
		c.sent[k], c.received[k] = c.Sent.WithLabelValues(name), c.Received.WithLabelValues(name)
	}
	return &c
}
