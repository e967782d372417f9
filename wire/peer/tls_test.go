package peer

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// authority signs certificates for brokers.
type authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{certificate: &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}}
	a.key, a.certificate = sign(t, a.certificate, a.certificate, nil)
	return a
}

func sign(t *testing.T, template, parent *x509.Certificate, by *ecdsa.PrivateKey) (*ecdsa.PrivateKey, *x509.Certificate) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if by == nil {
		by = key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return key, certificate
}

// config returns the configuration of a broker with a new certificate. The broker trusts all certificates of the
// authority.
func (a *authority) config(t *testing.T) *tls.Config {
	t.Helper()
	key, certificate := sign(t, &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "broker"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}, a.certificate, a.key)
	trusted := x509.NewCertPool()
	trusted.AddCert(a.certificate)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate.Raw}, PrivateKey: key}},
		RootCAs:      trusted, ClientCAs: trusted,
	}
}

func TestBrokersWithCertificatesAreLinked(t *testing.T) {
	a := newAuthority(t)
	var brokers []*testBroker
	for id := wire.BrokerID(1); id <= 3; id++ {
		n := start(t, identity(id, wire.Incarnation(10*id)), setting{cfg: Config{TLS: a.config(t).Clone, RedialMax: 50 * time.Millisecond}})
		for _, other := range brokers {
			n.setAddressOf(other)
			other.setAddressOf(n)
		}
		brokers = append(brokers, n)
	}
	for _, n := range brokers {
		n.wait(t, "up")
		n.wait(t, "up")
	}
	batches := make([]byte, 3<<20) // more than one write
	for i := range batches {
		batches[i] = byte(i * 7)
	}
	for _, n := range brokers {
		for _, other := range brokers {
			if n == other {
				continue
			}
			for i := range 3 {
				e := wire.Envelope{To: "replica", Message: &wire.Append{PrevOffset: wire.Offset(i), Batches: batches}}
				if err := n.Send(other.self.Broker, 0, true, e); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	for _, n := range brokers {
		next := make(map[wire.BrokerID]wire.Offset)
		for range 2 * 3 {
			e := n.wait(t, "deliver")
			m, ok := e.envelope.Message.(*wire.Append)
			if !ok || m.PrevOffset != next[e.broker] || !bytes.Equal(m.Batches, batches) {
				t.Fatalf("message from broker %d = %T, want the append at offset %d with its batches", e.broker, e.envelope.Message, next[e.broker])
			}
			next[e.broker]++
			m.Buffer.Release()
		}
	}
}

func TestBrokerWithoutTrustedCertificateIsRefused(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	trusting := ours.config(t)
	unsigned := ours.config(t)
	unsigned.Certificates = nil
	foreign := theirs.config(t)
	foreign.RootCAs = trusting.RootCAs // so that only the answering broker refuses the handshake
	for name, other := range map[string]*tls.Config{
		"signed by another authority": foreign, "no certificate": unsigned, "no TLS": nil, "trusts only another authority": theirs.config(t),
	} {
		t.Run(name, func(t *testing.T) {
			log := new(logBuffer)
			n := start(t, identity(5, 50), setting{cfg: Config{TLS: trusting.Clone}, log: slog.New(slog.NewTextHandler(log, nil))})
			tried := make(chan struct{}, 100)
			cfg := Config{RedialMax: time.Millisecond}
			if other != nil {
				cfg.TLS = other.Clone
			}
			dialling := start(t, identity(2, 20), setting{
				cfg: cfg, dialer: dialFunc(func() { tried <- struct{}{} }),
			})
			dialling.setAddressOf(n)
			for range 4 {
				select {
				case <-tried:
				case <-time.After(waitLimit):
					t.Fatal("the broker was not dialled again within the time limit, want further attempts")
				}
			}
			dialling.stop(t)
			n.stop(t)
			if n.count("up")+dialling.count("up") != 0 {
				t.Error("the brokers were linked, want the link refused")
			}
			if refused := counted(t, n.metrics.Refused.WithLabelValues(reasonTLS)); refused < 1 || log.lines("link refused") != 1 {
				t.Errorf("refusals in the metric = %v, want at least 1; log lines \"link refused\" = %d, want exactly 1",
					refused, log.lines("link refused"))
			}
		})
	}
}

func TestNextLinkUsesNewCertificate(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	n := start(t, identity(5, 50), setting{cfg: Config{TLS: ours.config(t).Clone}})
	var present atomic.Pointer[tls.Config]
	present.Store(theirs.config(t))
	tried := make(chan struct{}, 1000)
	dialling := start(t, identity(2, 20), setting{
		cfg: Config{TLS: func() *tls.Config { return present.Load().Clone() }, RedialMax: time.Millisecond}, dialer: dialFunc(func() { tried <- struct{}{} }),
	})
	dialling.setAddressOf(n)
	for range 4 { // the broker dials again only if the last attempt has failed
		<-tried
	}
	if dialling.count("up") != 0 {
		t.Error("a broker with a certificate of another authority was linked, want it refused")
	}
	present.Store(ours.config(t))
	dialling.wait(t, "up")
}

func TestBrokerWithOptionalTLSIsLinkedWithAllOthers(t *testing.T) {
	a := newAuthority(t)
	with := func(optional bool) Config {
		return Config{TLS: a.config(t).Clone, TLSOptional: optional, RedialMax: 50 * time.Millisecond}
	}
	for name, other := range map[string]Config{
		"no TLS": {RedialMax: 50 * time.Millisecond}, "optional TLS": with(true), "only TLS": with(false),
	} {
		for _, dials := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, dials: %v", name, dials), func(t *testing.T) {
				changing := start(t, identity(5, 50), setting{cfg: with(true)})
				n := start(t, identity(2, 20), setting{cfg: other})
				if dials {
					n.setAddressOf(changing)
				} else {
					changing.setAddressOf(n)
				}
				n.wait(t, "up")
				changing.wait(t, "up")
			})
		}
	}
}

func TestOptionalTLSStillRefusesForeignCertificate(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	n := start(t, identity(5, 50), setting{cfg: Config{TLS: ours.config(t).Clone, TLSOptional: true}})
	tried := make(chan struct{}, 1000)
	dialling := start(t, identity(2, 20), setting{
		cfg: Config{TLS: theirs.config(t).Clone, TLSOptional: true, RedialMax: time.Millisecond}, dialer: dialFunc(func() { tried <- struct{}{} }),
	})
	dialling.setAddressOf(n)
	for range 4 {
		<-tried
	}
	if n.count("up")+dialling.count("up") != 0 {
		t.Error("brokers with certificates of different authorities were linked, want the link refused, so that an operator notices the wrong certificate while TLS is still optional")
	}
}
