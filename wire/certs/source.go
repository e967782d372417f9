package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// Source has the present certificates of a listener or client. Its methods may be called at the same time.
type Source struct {
	now     func() time.Time
	log     *slog.Logger
	present atomic.Pointer[material]
	problem atomic.Pointer[error] // nil if there is none
	turns   chan struct{}         // limits the handshakes that are computed at the same time

	mu       sync.Mutex // held while the source checks its files for changes
	used     version    // files from which the present certificates were read
	rejected version    // files that could not be used at the last check
	looks    int        // number of checks in a row that have found the rejected files
	expiring expiring   // what the log already says about the expiry of the present certificate
}

// material is what a source has read from its files. It never changes.
type material struct {
	cfg         *Config          // configuration that names the files
	certificate *tls.Certificate // nil without a key store
	trusted     *x509.CertPool   // nil without a trust store
	skipped     error            // why some certificates in the trust store have no effect
	authorities []watchedAuthority
	config      *tls.Config
}

// Open reads the certificates of a configuration. Its errors name the setting, the file, and the remedy. An expired
// certificate is not an error: Open only logs it, so that the broker still starts.
func Open(cfg Config, now func() time.Time, log *slog.Logger) (*Source, error) {
	s := &Source{now: now, log: log, turns: newTurns()}
	files, err := cfg.read()
	if err != nil {
		return nil, err
	}
	m, err := cfg.parse(files, now)
	if err != nil {
		return nil, err
	}
	s.use(m, files)
	s.reportExpiry()
	return s, nil
}

func (c *Config) parse(f files, now func() time.Time) (*material, error) {
	m := &material{cfg: c}
	var err error
	if c.KeyStore.isSet() {
		if m.certificate, err = c.KeyStore.parseKeyStore(f.keyStore); err != nil {
			return nil, err
		}
	}
	var trusted []*x509.Certificate
	if c.TrustStore.isSet() {
		if trusted, m.skipped, err = c.TrustStore.parseTrustStore(f.trustStore); err != nil {
			return nil, err
		}
		m.trusted = x509.NewCertPool()
		for _, authority := range trusted {
			m.trusted.AddCert(authority)
		}
	}
	m.authorities = m.watchedAuthorities(trusted)
	m.config = &tls.Config{
		Time: now, ClientAuth: c.ClientAuth, RootCAs: m.trusted, ClientCAs: m.trusted,
		MinVersion: max(c.MinVersion, tls.VersionTLS12), MaxVersion: c.MaxVersion, CipherSuites: c.CipherSuites,
		GetConfigForClient:          awaitTurn,
		DynamicRecordSizingDisabled: true, // small TLS records speed up web pages, but Kafka clients wait for whole answers
	}
	if m.certificate != nil {
		m.config.Certificates = []tls.Certificate{*m.certificate}
	}
	if c.AnyHost {
		m.config.InsecureSkipVerify = true // VerifyConnection verifies the certificate instead
		m.config.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state, m.trusted, now()) }
	}
	return m, nil
}

// verifyChain verifies the certificate of a server, but does not check the host name in the certificate.
func verifyChain(c tls.ConnectionState, trusted *x509.CertPool, now time.Time) error {
	if len(c.PeerCertificates) == 0 {
		return errors.New("the server has sent no certificate")
	}
	options := x509.VerifyOptions{Roots: trusted, Intermediates: x509.NewCertPool(), CurrentTime: now}
	for _, c := range c.PeerCertificates[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := c.PeerCertificates[0].Verify(options)
	return err
}

// TLS returns a configuration with the present certificates for one connection. The caller may change the
// configuration: a client sets ServerName in it.
func (s *Source) TLS() *tls.Config { return s.present.Load().config.Clone() }

// Principal returns the user that the client's certificate identifies. It returns wire.Anonymous without a certificate, and an
// error if the connection must be refused. The handshake must be complete.
func (s *Source) Principal(c tls.ConnectionState) (wire.Principal, error) {
	if len(c.PeerCertificates) == 0 {
		return wire.Anonymous, nil
	}
	name, err := distinguishedName(c.PeerCertificates[0].RawSubject)
	if err != nil {
		return "", err
	}
	user, err := s.present.Load().cfg.Principals.user(name)
	if err != nil {
		return "", err
	}
	return wire.UserPrincipal(user), nil
}

// Expires returns when the certificate of this side expires, or the zero time without a certificate.
func (s *Source) Expires() time.Time {
	if pair := s.present.Load().certificate; pair != nil {
		return pair.Leaf.NotAfter
	}
	return time.Time{}
}

// Problem returns what an operator must correct: a certificate that is not valid, or new files that cannot be used.
func (s *Source) Problem() error {
	if problem := s.problem.Load(); problem != nil {
		return *problem
	}
	return s.present.Load().checkValidity(s.now())
}

// checkValidity returns an error if the other side would refuse the certificate of this side now.
func (m *material) checkValidity(now time.Time) error {
	if m.certificate == nil {
		return nil
	}
	leaf, place := m.certificate.Leaf, m.cfg.KeyStore.place()
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("%s: the certificate expired on %s; replace it", place, leaf.NotAfter.Format(time.DateOnly))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("%s: the certificate is valid only from %s; check the clock, or replace it", place, leaf.NotBefore.Format(time.DateTime))
	}
	for _, use := range m.cfg.Uses {
		if len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, use) && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) {
			return fmt.Errorf("%s: the certificate may not be used for %s, as its extended key usage says; replace it", place, useNames[use])
		}
	}
	return nil
}

var useNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "servers", x509.ExtKeyUsageClientAuth: "clients"}
