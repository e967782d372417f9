package certs

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"os"
	"time"
)

// Tools such as cert-manager renew a certificate by replacing its file. A Source checks its files for such changes, and uses the
// new certificates without a restart of the broker.

const (
	// lookInterval is the time between two looks at the files.
	lookInterval = 10 * time.Second
	// A Source logs a warning about a certificate in the last tenth of the certificate's lifetime, but at most maxWarning before
	// the expiry. Tools such as cert-manager renew a certificate before this time.
	maxWarning = 7 * 24 * time.Hour
)

// files has the contents of a source's files at one time.
type files struct{ keyStore, trustStore [][]byte }

// version identifies the contents of a source's files.
type version [sha256.Size]byte

func (f files) version() version {
	var all bytes.Buffer
	for _, store := range [][][]byte{f.keyStore, f.trustStore} {
		for _, content := range append(store, nil) {
			_ = binary.Write(&all, binary.BigEndian, int64(len(content))) // a buffer never fails
			all.Write(content)
		}
	}
	return sha256.Sum256(all.Bytes())
}

func (c *Config) read() (files, error) {
	keyStore, err := c.KeyStore.read()
	if err != nil {
		return files{}, err
	}
	trustStore, err := c.TrustStore.read()
	return files{keyStore, trustStore}, err
}

// Run looks at the files every ten seconds until ctx ends.
func (s *Source) Run(ctx context.Context) {
	ticker := time.NewTicker(lookInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			s.Reload()
		}
	}
}

// Reload adopts the certificates if their files have changed. Connections stay open, and later handshakes use the new certificates. If the
// new certificates cannot be used, the present ones stay in use, and the log says why.
func (s *Source) Reload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.reportExpiry()
	cfg := s.present.Load().cfg
	if !cfg.KeyStore.canBeReadAgain() || !cfg.TrustStore.canBeReadAgain() {
		return
	}
	found, err := cfg.read()
	now := found.version()
	if err != nil {
		now = sha256.Sum256([]byte(err.Error()))
	}
	if now == s.used {
		s.looks = 0
		s.problem.Store(nil)
		return
	}
	var m *material
	if err == nil {
		m, err = s.successor(cfg, found)
	}
	if err == nil {
		s.use(m, found)
		s.log.Info("certificates were replaced", "store", s.place(), "expires", s.Expires())
		return
	}
	// Tools replace one file after another, so the files may not match for a moment. Therefore Reload reports a failure only if
	// its next call finds the same contents.
	if now != s.rejected {
		s.rejected, s.looks = now, 0
	}
	if s.looks++; s.looks == 2 {
		s.problem.Store(&err)
		s.log.Error("new certificates cannot be used, so the previous ones stay in use", "err", err)
	}
}

// successor parses certificates that are to replace the present ones. An invalid certificate may replace only a
// certificate that is not valid either.
func (s *Source) successor(cfg *Config, f files) (*material, error) {
	m, err := cfg.parse(f, s.now)
	if err == nil && s.present.Load().checkValidity(s.now()) == nil {
		err = m.checkValidity(s.now())
	}
	return m, err
}

func (s *Source) use(m *material, f files) {
	if m.skipped != nil {
		s.log.Warn("some authorities in the trust store have no effect", "err", m.skipped)
	}
	s.present.Store(m)
	s.used, s.looks = f.version(), 0
	s.problem.Store(nil)
}

// place returns where the certificates are, for the log.
func (s *Source) place() string {
	cfg := s.present.Load().cfg
	if cfg.KeyStore.isSet() {
		return cfg.KeyStore.place()
	}
	return cfg.TrustStore.place()
}

// canBeReadAgain reports whether all files of a store are ordinary files. A pipe, such as that of <(command) in a shell, has its content only
// once.
func (s *Store) canBeReadAgain() bool {
	for _, file := range s.Files {
		if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
			return false
		}
	}
	return true
}

// expiring says how close a certificate is to its expiry.
type expiring int

const (
	notExpiring expiring = iota
	expiresSoon
	notValid
)

func (s *Source) stateOf(m *material) expiring {
	if m.certificate == nil {
		return notExpiring
	}
	switch {
	case m.checkValidity(s.now()) != nil:
		return notValid
	case expiryIsClose(m.certificate.Leaf, s.now()):
		return expiresSoon
	}
	return notExpiring
}

// expiryIsClose reports whether a certificate has expired, or whether its renewal is overdue.
func expiryIsClose(c *x509.Certificate, now time.Time) bool {
	return c.NotAfter.Sub(now) < min(maxWarning, c.NotAfter.Sub(c.NotBefore)/10)
}

// reportExpiry logs once that the present certificate expires soon, and once that it is not valid.
func (s *Source) reportExpiry() {
	m := s.present.Load()
	before := s.expiring
	if s.expiring = s.stateOf(m); s.expiring == before {
		return
	}
	switch s.expiring {
	case notExpiring:
	case notValid:
		s.log.Error("the certificate is not valid, so the other side refuses connections", "err", m.checkValidity(s.now()))
	case expiresSoon:
		s.log.Warn("the certificate expires soon; replace it", "store", s.place(), "expires", s.Expires())
	}
}
