package source

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/troupe-mq/troupe/wire"
)

// tlsConfig returns nil for a login without TLS.
func tlsConfig(login *wire.MirrorLogin) (*tls.Config, error) {
	hasIdentity := login.Certificate != "" || login.Key.Reveal() != ""
	if !login.TLS {
		if hasIdentity || login.Authorities != "" {
			return nil, errors.New("the login for the source has certificates, but does not use TLS")
		}
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if login.Authorities != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(login.Authorities)) {
			return nil, errors.New("the trusted certificates for the source are not valid PEM")
		}
	}
	if hasIdentity {
		pair, err := tls.X509KeyPair([]byte(login.Certificate), []byte(login.Key.Reveal()))
		if err != nil {
			return nil, fmt.Errorf("the client's certificate and key for the source cannot be used: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if login.AnyHost {
		config.InsecureSkipVerify = true // package tls cannot skip only the host name
		config.VerifyConnection = func(s tls.ConnectionState) error { return verifyChain(s.PeerCertificates, config.RootCAs) }
	}
	return config, nil
}

func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// mechanisms returns the SASL mechanism of a login, if it has one.
func mechanisms(login *wire.MirrorLogin) ([]sasl.Mechanism, error) {
	user, password := login.User, login.Password.Reveal()
	var mechanism sasl.Mechanism
	switch login.Mechanism {
	case "PLAIN":
		mechanism = plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		mechanism = scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		mechanism = scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	default:
		if login.Mechanism == "" && user == "" && password == "" {
			return nil, nil
		}
		return nil, fmt.Errorf("a mirror cannot log in with the SASL mechanism %.40q: use PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", login.Mechanism)
	}
	if user == "" || password == "" {
		return nil, fmt.Errorf("the login for the source needs a user and a password for %s", login.Mechanism)
	}
	return []sasl.Mechanism{mechanism}, nil
}
