package certs

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// maxFileBytes is the largest size of a file with keys or certificates. The certificates of all authorities that an operating
// system trusts need 300 KB.
const maxFileBytes = 4 << 20

// entries has the private keys and certificates of a store.
type entries struct {
	keys         []crypto.Signer
	certificates []*x509.Certificate
	authorities  int   // number of certificates that a Java store marks as trusted
	unreadable   error // joined errors of the certificates that cannot be parsed
	untrusted    error // names the authorities that a trust store has only as the issuers of its own certificate
}

func (e *entries) addCertificate(der []byte) {
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		e.unreadable = errors.Join(e.unreadable, fmt.Errorf("a certificate cannot be read: %w", err))
		return
	}
	e.certificates = append(e.certificates, certificate)
}

// place returns where a store is, for error messages.
func (s *Store) place() string {
	if len(s.Files) == 0 {
		return s.Setting
	}
	return s.Setting + ": " + strings.Join(s.Files, " and ")
}

// read returns the content of the store's files. If the configuration has the certificates themselves instead of files, it
// returns their text.
func (s *Store) read() ([][]byte, error) {
	if s.Text.Reveal() != "" {
		return [][]byte{[]byte(s.Text.Reveal())}, nil
	}
	contents := make([][]byte, len(s.Files))
	for i, file := range s.Files {
		var err error
		if contents[i], err = readFile(file); err != nil {
			return nil, fmt.Errorf("%s: %w", s.Setting, err)
		}
	}
	return contents, nil
}

func readFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // the file was only read, so an error does not matter
	content, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) > maxFileBytes {
		return nil, fmt.Errorf("%s has more than %d bytes; this is not a file of certificates", path, maxFileBytes)
	}
	return content, nil
}

// parse returns the content of all files of the store in one result: private keys with their certificates or, for a trust
// store, trusted certificates.
func (s *Store) parse(contents [][]byte, trusted bool) (entries, error) {
	var all entries
	for _, content := range contents {
		one, err := s.parseContent(content, trusted)
		// Kafka: always removes the space around a password. Here a password may also include that space.
		if err != nil && (s.Password.hasSpace() || s.KeyPassword.hasSpace()) {
			trimmed := *s
			trimmed.Password, trimmed.KeyPassword = s.Password.trimmed(), s.KeyPassword.trimmed()
			one, err = trimmed.parseContent(content, trusted)
		}
		if err != nil {
			return entries{}, fmt.Errorf("%s: %w", s.place(), err)
		}
		all.keys = append(all.keys, one.keys...)
		all.certificates = append(all.certificates, one.certificates...)
		all.authorities += one.authorities
		all.unreadable = errors.Join(all.unreadable, one.unreadable)
		all.untrusted = errors.Join(all.untrusted, one.untrusted)
	}
	return all, nil
}

// parseContent recognises the format by the content. Kafka's setting for the type is often wrong: since Java 9, keytool writes PKCS #12 into
// files that are named .jks.
func (s *Store) parseContent(content []byte, trusted bool) (entries, error) {
	switch {
	case len(content) == 0:
		return entries{}, errors.New("the file is empty")
	case isPEM(content):
		return parsePEM(content, s, trusted)
	case bytes.HasPrefix(content, magicJKS):
		return parseJKS(content, s, trusted)
	case bytes.HasPrefix(content, magicJCEKS):
		return entries{}, errors.New("a store of type JCEKS is not supported; convert it: " +
			"keytool -importkeystore -srcstoretype JCEKS -srckeystore old -deststoretype PKCS12 -destkeystore new.p12")
	case content[0] != 0x30: // both PKCS #12 and certificates in DER are ASN.1 sequences
		return entries{}, errors.New("this is not a store of certificates; name a file in PEM, PKCS #12 or JKS")
	}
	if certificate, err := x509.ParseCertificate(content); err == nil {
		return entries{certificates: []*x509.Certificate{certificate}}, nil
	}
	return parsePKCS12(content, s, trusted)
}

// parseKeyStore returns the certificate that belongs to the private key, with its chain.
func (s *Store) parseKeyStore(contents [][]byte) (*tls.Certificate, error) {
	found, err := s.parse(contents, false)
	if err != nil {
		return nil, err
	}
	switch {
	case found.unreadable != nil:
		return nil, fmt.Errorf("%s: %w", s.place(), found.unreadable)
	case len(found.keys) == 0 && len(found.certificates)+found.authorities == 0:
		return nil, fmt.Errorf("%s: there is neither a private key nor a certificate", s.place())
	case len(found.keys) == 0:
		return nil, fmt.Errorf("%s: there are certificates, but no private key, as in a trust store; "+
			"name a key store, which also has the private key", s.place())
	case len(found.certificates) == 0:
		return nil, fmt.Errorf("%s: there is a private key, but no certificate; add the certificate of this key, and those of its authorities", s.place())
	}
	var best *tls.Certificate
	for _, key := range found.keys {
		if pair := found.pair(key); pair != nil && (best == nil || pair.Leaf.NotAfter.After(best.Leaf.NotAfter)) {
			best = pair
		}
	}
	if best == nil {
		return nil, fmt.Errorf("%s: the private key does not belong to the certificate of %s; copy key and certificate from the same place",
			s.place(), found.certificates[0].Subject)
	}
	return best, nil
}

// pair returns the certificate of a private key with its chain, or nil if there is none. In the chain, the certificate of
// each issuer follows the one that it has signed. The other intermediate certificates come last. Clients may need them: for
// example, issuers A and B have signed the same authority, and a client trusts only B.
func (e *entries) pair(key crypto.Signer) *tls.Certificate {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	if !ok {
		return nil
	}
	rest := slices.Clone(e.certificates)
	var chain []*x509.Certificate
	take := func(wanted func(*x509.Certificate) bool) bool {
		i := slices.IndexFunc(rest, wanted)
		if i >= 0 {
			chain = append(chain, rest[i])
			rest = slices.DeleteFunc(rest, rest[i].Equal)
		}
		return i >= 0
	}
	if !take(func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) }) {
		return nil
	}
	for take(func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, chain[len(chain)-1].RawIssuer) }) {
	}
	for take(func(c *x509.Certificate) bool { return c.IsCA && !isSelfSigned(c) }) {
	}
	pair := &tls.Certificate{PrivateKey: key, Leaf: chain[0]}
	for _, c := range chain {
		pair.Certificate = append(pair.Certificate, c.Raw)
	}
	return pair
}

func isSelfSigned(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

// parseTrustStore returns the authorities in a trust store. It skips certificates that cannot be parsed, so that the clients of all other
// authorities can still connect. The result "skipped" is an error that describes the skipped certificates.
func (s *Store) parseTrustStore(contents [][]byte) (trusted []*x509.Certificate, skipped, err error) {
	found, err := s.parse(contents, true)
	if err != nil {
		return nil, nil, err
	}
	if len(found.certificates) == 0 {
		err := errors.Join(errors.New("there is no certificate; name the file with the certificates of the authorities"), found.unreadable)
		return nil, nil, fmt.Errorf("%s: %w", s.place(), err)
	}
	if why := errors.Join(found.unreadable, found.untrusted); why != nil {
		skipped = fmt.Errorf("%s: %w", s.place(), why)
	}
	return found.certificates, skipped, nil
}
