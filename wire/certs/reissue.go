package certs

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"time"
)

// OwnAuthority is the name of the authorities that Troupe creates for brokers.
const OwnAuthority = "Troupe brokers"

// ErrForeign says that a file was not written for the authority that is asked about it.
var ErrForeign = errors.New("the file does not come from this authority")

// Expires returns when the certificate of the authority expires.
func (a *Authority) Expires() time.Time { return a.pair.Leaf.NotAfter }

// IssuesUntil returns when a certificate with the default lifetime expires, if the authority issues it now.
func (a *Authority) IssuesUntil(now time.Time) time.Time {
	if end := now.Add(defaultLifetime); end.Before(a.Expires()) {
		return end
	}
	return a.Expires()
}

// Extended returns the authority with a new certificate, if Troupe has created it and its expiry would shorten the
// certificates that it issues now. Otherwise Extended returns a. Name and key stay the same, so the old and the new
// certificate of the authority verify the same certificates.
func (a *Authority) Extended(now time.Time) (*Authority, error) {
	template := *a.pair.Leaf
	if template.Subject.CommonName != OwnAuthority || !isSelfSigned(&template) || a.IssuesUntil(now).Before(a.Expires()) {
		return a, nil
	}
	template.SerialNumber, template.NotAfter = nil, now.Add(authorityLifetime)
	return selfSigned(&template, template.PublicKey, a.pair.PrivateKey)
}

// selfSigned returns an authority that has signed its own certificate.
func selfSigned(template *x509.Certificate, public crypto.PublicKey, key crypto.PrivateKey) (*Authority, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		return nil, fmt.Errorf("create the authority %q: %w", template.Subject.CommonName, err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &Authority{&tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: certificate}}, nil
}

// RequestOf returns the names and the expiry of the certificate in a file, also if it has expired. The error is
// ErrForeign if the authority has not signed the certificate, or if the file also has a private key.
func (a *Authority) RequestOf(path string) (Request, time.Time, error) {
	found, err := readEntries(path)
	if err != nil {
		return Request{}, time.Time{}, err
	}
	if len(found.keys) > 0 || found.certificates[0].CheckSignatureFrom(a.pair.Leaf) != nil {
		return Request{}, time.Time{}, ErrForeign
	}
	c := found.certificates[0]
	r := Request{Name: c.Subject.CommonName, Hosts: c.DNSNames}
	for _, ip := range c.IPAddresses {
		r.Hosts = append(r.Hosts, ip.String())
	}
	return r, c.NotAfter, nil
}

// UpdatedTrust returns new content for a PEM file of trusted authorities, which may be missing. The present certificate of
// the authority replaces its earlier ones, and other authorities stay. The content is nil if nothing changes.
func (a *Authority) UpdatedTrust(path string) (content []byte, _ error) {
	found, err := readEntries(path)
	if errors.Is(err, fs.ErrNotExist) {
		return a.Certificate(), nil
	}
	if err != nil {
		return nil, err
	}
	own, changed := a.pair.Leaf, false
	for _, c := range found.certificates {
		same := bytes.Equal(c.RawSubject, own.RawSubject) && bytes.Equal(c.RawSubjectPublicKeyInfo, own.RawSubjectPublicKeyInfo)
		if same && c.NotAfter.Before(own.NotAfter) {
			c, changed = own, true
		}
		content = append(content, encodePEM("CERTIFICATE", c.Raw)...)
	}
	switch {
	case !changed:
		return nil, nil
	case len(found.keys) > 0:
		return nil, fmt.Errorf("%s also has a private key: move the key to a file of its own", path)
	}
	return content, nil
}

// ReadKey returns the private key in a PEM file.
func ReadKey(path string) (crypto.Signer, error) {
	found, err := readEntries(path)
	if err != nil {
		return nil, err
	}
	if len(found.keys) != 1 {
		return nil, fmt.Errorf("%s has %d private keys instead of one", path, len(found.keys))
	}
	return found.keys[0], nil
}

// readEntries returns the content of a PEM file, which has at least one private key or certificate.
func readEntries(path string) (entries, error) {
	content, err := readFile(path)
	if err != nil {
		return entries{}, err
	}
	found, err := parsePEM(content, &Store{}, false)
	if err = errors.Join(err, found.unreadable); err == nil && len(found.keys)+len(found.certificates) == 0 {
		err = errors.New("there is neither a private key nor a certificate")
	}
	if err != nil {
		return entries{}, fmt.Errorf("%s: %w; to get a new file, delete this one", path, err)
	}
	return found, nil
}
