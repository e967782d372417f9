package certs

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"time"
)

const (
	// A certificate is a concern in the last fifth of its lifetime, but at most this long before its expiry. The notice
	// for an authority is longer, because all clients need its successor.
	certificateNotice = 30 * 24 * time.Hour
	authorityNotice   = 90 * 24 * time.Hour

	// maxWatched is the size of the largest trust store whose authorities are all watched. A larger store is usually a
	// list of public authorities, some of which are always about to expire.
	maxWatched = 10
)

// Concern is something about certificates that an operator should correct.
type Concern struct {
	Problem   string // a sentence that names the file
	Remedy    string
	Urgent    bool // connections or the next start fail, or the expiry is close
	Renewable bool // a renewal by an authority with the name OwnAuthority helps
}

// Concerns returns what is wrong with the files and the certificates of a source, or will be soon. It reads no files.
func (s *Source) Concerns() (found []Concern) {
	m, now := s.present.Load(), s.now()
	own := m.certificate != nil && m.certificate.Leaf.Issuer.CommonName == OwnAuthority
	if problem := s.problem.Load(); problem != nil {
		c := m.cfg.unusable(*problem)
		c.Problem += "; the broker keeps the previous certificates only until it stops"
		var file *fs.PathError
		c.Renewable = own && errors.As(*problem, &file) && errors.Is(file, fs.ErrNotExist) && slices.Contains(m.cfg.KeyStore.Files, file.Path)
		found = append(found, c)
	}
	if m.certificate != nil {
		const remedy = "replace the certificate in its file"
		leaf := m.certificate.Leaf
		if expiry, soon := expiryOf(leaf, certificateNotice, now); soon {
			found = append(found, Concern{m.cfg.KeyStore.name() + " " + expiry, remedy, expiryIsClose(leaf, now), own})
		} else if err := m.checkValidity(now); err != nil {
			found = append(found, Concern{Problem: err.Error(), Remedy: remedy, Urgent: true})
		}
	}
	for _, a := range m.authorities {
		if expiry, soon := expiryOf(a.Certificate, authorityNotice, now); soon {
			found = append(found, Concern{
				Problem: fmt.Sprintf("the authority %.100q in %s %s", a.Subject, a.store.name(), expiry),
				Remedy:  "replace the authority in its file, or remove it if no certificate depends on it",
				Urgent:  a.needed && expiryIsClose(a.Certificate, now), Renewable: a.Subject.CommonName == OwnAuthority,
			})
		}
	}
	return found
}

// Concerns reads the stores, and returns the concerns that a source with this configuration would have. It skips pipes.
func (c Config) Concerns(now func() time.Time) []Concern {
	if !c.KeyStore.canBeReadAgain() || !c.TrustStore.canBeReadAgain() {
		return nil
	}
	source, err := Open(c, now, slog.New(slog.DiscardHandler))
	if err != nil {
		return []Concern{c.unusable(err)}
	}
	return source.Concerns()
}

// unusable returns the concern for files that cannot be used. It leaves out the setting of the key store, so that all
// ports with the same files have the same concern.
func (c *Config) unusable(err error) Concern {
	problem := strings.TrimPrefix(err.Error(), c.KeyStore.Setting+": ")
	return Concern{
		Problem: strings.ReplaceAll(problem, "\n", "; "), Urgent: true,
		Remedy: "restore the file, and let the user of the broker read it",
	}
}

// name returns the files of a store, or its setting if it has none.
func (s *Store) name() string { return cmp.Or(strings.Join(s.Files, " with "), s.Setting) }

// expiryOf says when a certificate expires. It returns false if it is too early to tell the operator.
func expiryOf(c *x509.Certificate, notice time.Duration, now time.Time) (string, bool) {
	left := c.NotAfter.Sub(now)
	if left >= min(notice, c.NotAfter.Sub(c.NotBefore)/5) {
		return "", false
	}
	date := c.NotAfter.UTC().Format("2006-01-02 at 15:04 MST")
	if left < 0 {
		return "expired on " + date, true
	}
	return "expires on " + date, true
}

// watchedAuthority is an authority whose expiry concerns the operator.
type watchedAuthority struct {
	*x509.Certificate
	store  *Store
	needed bool // an issuer of this side's certificate, or the only trusted authority
}

// watchedAuthorities returns the authorities in the chain of this side's certificate, and the trusted ones. It leaves out
// an authority that has a successor with the same name.
func (m *material) watchedAuthorities(trusted []*x509.Certificate) (watched []watchedAuthority) {
	var chain []*x509.Certificate
	if m.certificate != nil {
		chain, _ = x509.ParseCertificates(slices.Concat(m.certificate.Certificate...)) // parseKeyStore has parsed them
	}
	watch := func(c *x509.Certificate, store *Store, only bool) {
		issuer := slices.ContainsFunc(chain, func(own *x509.Certificate) bool { return bytes.Equal(own.RawIssuer, c.RawSubject) })
		if len(chain) > 0 && c.Equal(chain[0]) || !issuer && len(trusted) > maxWatched {
			return
		}
		one := watchedAuthority{c, store, issuer || only}
		at := slices.IndexFunc(watched, func(a watchedAuthority) bool { return bytes.Equal(a.RawSubject, c.RawSubject) })
		if at < 0 {
			watched = append(watched, one)
		} else if c.NotAfter.After(watched[at].NotAfter) {
			watched[at] = one
		}
	}
	for _, c := range trusted {
		watch(c, &m.cfg.TrustStore, len(trusted) == 1)
	}
	for _, c := range chain {
		watch(c, &m.cfg.KeyStore, false)
	}
	return watched
}
