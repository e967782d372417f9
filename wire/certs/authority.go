package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

const (
	// authorityLifetime is the validity of a new authority. All brokers and clients need new files when the authority expires.
	authorityLifetime = 10 * 365 * 24 * time.Hour
	// defaultLifetime is the validity of other certificates: the longest that Apple's systems accept.
	defaultLifetime = 825 * 24 * time.Hour
	// clockSkew is how much the clocks of other machines may be behind. So the validity of a certificate begins this long
	// before its creation.
	clockSkew = time.Hour
)

// Authority signs certificates for the brokers and clients of a cluster.
type Authority struct {
	pair *tls.Certificate
}

// Request describes a certificate.
type Request struct {
	Name     string        // common name: the name of the broker or user
	Hosts    []string      // names and IP addresses of a broker; none for a client
	Lifetime time.Duration // 0: 825 days
	Key      crypto.Signer // nil: a new private key
}

// Issued is a new certificate.
type Issued struct {
	Certificate []byte // PEM: the certificate, and those of its issuers except for the root
	Key         []byte // PEM: the private key
}

// NewAuthority creates an authority with a key of its own.
func NewAuthority(name string, now time.Time) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(authorityLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	return selfSigned(template, key.Public(), key)
}

// OpenAuthority reads the certificate and private key of an authority.
func OpenAuthority(store Store) (*Authority, error) {
	contents, err := store.read()
	if err != nil {
		return nil, err
	}
	pair, err := store.parseKeyStore(contents)
	if err != nil {
		return nil, err
	}
	if !pair.Leaf.IsCA {
		return nil, fmt.Errorf("%s: the certificate of %s may not sign others; name the files of an authority", store.place(), pair.Leaf.Subject)
	}
	return &Authority{pair}, nil
}

// Certificate returns the certificate of the authority in PEM, for trust stores.
func (a *Authority) Certificate() []byte { return encodePEM("CERTIFICATE", a.pair.Leaf.Raw) }

// Key returns the private key of the authority in PEM.
func (a *Authority) Key() ([]byte, error) { return encodeKey(a.pair.PrivateKey) }

// Issue signs a certificate for a client. If r.Hosts is not empty, the certificate is for a broker, and is also valid
// for a server.
func (a *Authority) Issue(r Request, now time.Time) (Issued, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: r.Name}, NotBefore: now.Add(-clockSkew), NotAfter: now.Add(defaultLifetime),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if r.Lifetime > 0 {
		template.NotAfter = now.Add(r.Lifetime)
	}
	if issuer := a.pair.Leaf.NotAfter; issuer.Before(template.NotAfter) {
		template.NotAfter = issuer
	}
	if len(r.Hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
			continue
		}
		if host == "" || strings.ContainsAny(host, ":/[] ") {
			return Issued{}, fmt.Errorf("%q is not a host; write a name or an IP address without a port", host)
		}
		template.DNSNames = append(template.DNSNames, host)
	}
	if r.Name == "" {
		return Issued{}, errors.New("a certificate needs a name")
	}
	var err error
	key := r.Key
	if key == nil {
		if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			return Issued{}, err
		}
	}
	var issued Issued
	if issued.Key, err = encodeKey(key); err != nil {
		return Issued{}, err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.pair.Leaf, key.Public(), a.pair.PrivateKey)
	if err != nil {
		return Issued{}, fmt.Errorf("sign a certificate for %q: %w", r.Name, err)
	}
	issued.Certificate = encodePEM("CERTIFICATE", der)
	for _, issuer := range a.pair.Certificate {
		if c, err := x509.ParseCertificate(issuer); err == nil && !isSelfSigned(c) {
			issued.Certificate = append(issued.Certificate, encodePEM("CERTIFICATE", issuer)...)
		}
	}
	return issued, nil
}

func encodePEM(label string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})
}

// encodeKey returns a private key in PKCS #8, which Java and OpenSSL read, too.
func encodeKey(key crypto.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return encodePEM("PRIVATE KEY", der), nil
}
