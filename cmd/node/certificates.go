package node

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cmd/doctor"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
)

// openCertificates reads the certificates of a listener, and registers metrics about them. Until the broker stops, a background
// task adopts new certificates when the files change.
func (n *Node) openCertificates(listener string, cfg certs.Config) (*certs.Source, error) {
	source, err := n.openStores(listener, cfg)
	if err != nil {
		return nil, err
	}
	labels := prometheus.Labels{"listener": listener}
	n.registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "troupe_certificate_expiry_timestamp_seconds",
			Help:        "Time at which the certificate of a listener expires, in seconds since 1970.",
			ConstLabels: labels,
		}, func() float64 { return float64(source.Expires().Unix()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name:        "troupe_certificate_problems",
			Help:        "1 if the certificate of a listener is not valid, or if files that replace it cannot be used; the log says why.",
			ConstLabels: labels,
		}, func() float64 {
			if source.Problem() != nil {
				return 1
			}
			return 0
		}),
	)
	n.watchCertificates(listener, source)
	return source, nil
}

// watchCertificates makes a source adopt replaced files until the broker stops, and adds its concerns to the warnings.
func (n *Node) watchCertificates(port string, source *certs.Source) {
	n.watched.add(port, source)
	n.run("certificates", func() error {
		source.Run(n.life)
		return nil
	})
}

// watchedSources has the certificates of all ports. It grows while the broker starts, when the console may read it already.
type watchedSources struct {
	mu      sync.Mutex
	sources []watchedSource
}

type watchedSource struct {
	port string
	*certs.Source
}

func (w *watchedSources) add(port string, source *certs.Source) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sources = append(w.sources, watchedSource{port, source})
}

// warnings returns warnings about certificates that are missing, not valid, or about to expire. It reads no files.
func (w *watchedSources) warnings() wire.Concerns {
	w.mu.Lock()
	defer w.mu.Unlock()
	var ports []doctor.PortConcerns
	for _, s := range w.sources {
		ports = append(ports, doctor.PortConcerns{Port: s.port, Concerns: s.Concerns()})
	}
	return doctor.CertificateWarnings(ports)
}
