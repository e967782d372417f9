package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// testAuthority is a certificate authority with a directory for its files. One of these files is a trust store with
// the certificate of the authority.
type testAuthority struct {
	*Authority
	dir, trust string // paths of the directory and of the trust store
}

func newTestAuthority(t *testing.T, name string) *testAuthority {
	t.Helper()
	authority, err := NewAuthority(name, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	a := &testAuthority{Authority: authority, dir: t.TempDir()}
	a.trust = a.write(t, "authority.pem", authority.Certificate())
	return a
}

func (a *testAuthority) write(t *testing.T, name string, content ...[]byte) string {
	t.Helper()
	path := filepath.Join(a.dir, name)
	var all []byte
	for _, part := range content {
		all = append(all, part...)
	}
	if err := os.WriteFile(path, all, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func (a *testAuthority) issue(t *testing.T, name string, hosts ...string) Issued {
	t.Helper()
	issued, err := a.Issue(Request{Name: name, Hosts: hosts}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return issued
}

// store returns the path of a new PEM file with a private key and its certificate.
func (a *testAuthority) store(t *testing.T, name string, hosts ...string) string {
	t.Helper()
	issued := a.issue(t, name, hosts...)
	return a.write(t, name+".pem", issued.Key, issued.Certificate)
}

func openListener(t *testing.T, settings map[string]string) *Source {
	t.Helper()
	cfg, err := ParseListener(settings)
	if err != nil {
		t.Fatal(err)
	}
	return open(t, cfg)
}

func openClient(t *testing.T, settings map[string]string) *Source {
	t.Helper()
	cfg, err := ParseClient(settings)
	if err != nil {
		t.Fatal(err)
	}
	return open(t, cfg)
}

func open(t *testing.T, cfg Config) *Source {
	t.Helper()
	s, err := Open(cfg, time.Now, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// connect connects a client to a listener with the name "localhost", and exchanges one byte. It returns what the
// listener knows of the connection, and the errors of both sides.
func connect(t *testing.T, listener *Source, client *tls.Config) (atServer tls.ConnectionState, serverErr, clientErr error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	near, far := socketPair(t)
	accepted := listener.Server(far)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if serverErr = accepted.HandshakeContext(ctx); serverErr == nil {
			_, serverErr = accepted.Write([]byte{1})
		}
		atServer = accepted.ConnectionState()
		_ = far.Close()
	}()
	if client.ServerName == "" {
		client.ServerName = "localhost"
	}
	dialled := tls.Client(near, client)
	if clientErr = dialled.HandshakeContext(ctx); clientErr == nil {
		_, clientErr = dialled.Read(make([]byte, 1)) // in TLS 1.3, the client learns only now that the server has refused it
	}
	_ = near.Close()
	<-done
	return atServer, serverErr, clientErr
}

// socketPair returns both ends of a TCP connection. It does not use net.Pipe, which has no buffer: the write of a TLS alert would
// block until the other side reads the alert.
func socketPair(t *testing.T) (near, far net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if near, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if far, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	return near, far
}

// insisting makes a client send its certificate to every listener that asks for one. By default, a client of crypto/tls
// sends no certificate unless the listener names its authority.
func insisting(client *tls.Config) *tls.Config {
	if len(client.Certificates) > 0 {
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &client.Certificates[0], nil }
	}
	return client
}

func TestListenerAuthenticatesClientByCertificate(t *testing.T) {
	ours, theirs := newTestAuthority(t, "ours"), newTestAuthority(t, "theirs")
	broker := ours.store(t, "broker", "localhost")
	for _, c := range []struct {
		auth, certificate string
		want              wire.Principal // "" if the connection is refused
	}{
		{"none", "", wire.Anonymous},
		{"none", ours.store(t, "alice"), wire.Anonymous},
		{"requested", "", wire.Anonymous},
		{"requested", ours.store(t, "bob"), "User:CN=bob"},
		{"requested", theirs.store(t, "eve"), ""},
		{"required", "", ""},
		{"required", ours.store(t, "carol"), "User:CN=carol"},
		{"required", theirs.store(t, "mallory"), ""},
		{"required", newTestAuthority(t, "ours").store(t, "carol"), ""}, // another authority with the same name
		{"required", broker, "User:CN=broker"},
	} {
		listener := openListener(t, map[string]string{keyStoreLocation: broker, trustStoreLocation: ours.trust, keyClientAuth: c.auth})
		client := openClient(t, map[string]string{keyStoreLocation: c.certificate, trustStoreLocation: ours.trust})
		atServer, serverErr, clientErr := connect(t, listener, insisting(client.TLS()))
		if c.want == "" {
			if c.certificate != "" && !errors.As(serverErr, new(x509.UnknownAuthorityError)) {
				t.Errorf("%s %s, client certificate %q: error of the listener = %v, want an unknown authority", keyClientAuth, c.auth, c.certificate, serverErr)
			}
			if serverErr == nil || clientErr == nil {
				t.Errorf("%s %s, client certificate %q: errors of listener and client = %v, %v; want two errors",
					keyClientAuth, c.auth, c.certificate, serverErr, clientErr)
			}
			continue
		}
		got, err := listener.Principal(atServer)
		if serverErr != nil || clientErr != nil || err != nil || got != c.want {
			t.Errorf("%s %s, client certificate %q: principal = %q, errors = %v, %v, %v; want %q and no errors",
				keyClientAuth, c.auth, c.certificate, got, err, serverErr, clientErr, c.want)
		}
	}
}

func TestClientRefusesServerWithWrongCertificate(t *testing.T) {
	ours, theirs := newTestAuthority(t, "ours"), newTestAuthority(t, "theirs")
	for _, c := range []struct {
		name     string
		broker   string
		settings map[string]string
		want     string // "" if the client accepts the server
	}{
		{"of the trusted authority", ours.store(t, "right", "localhost"), nil, ""},
		{"of another authority", theirs.store(t, "stranger", "localhost"), nil, "unknown authority"},
		{"for another host", ours.store(t, "other", "broker2", "10.0.0.2"), nil, "not localhost"},
		{"for another host, without a check of the host", ours.store(t, "any", "broker2"), map[string]string{keyEndpointIdentity: ""}, ""},
		{"of another authority, without a check of the host", theirs.store(t, "foreign", "localhost"), map[string]string{keyEndpointIdentity: ""}, "unknown authority"},
	} {
		settings := map[string]string{trustStoreLocation: ours.trust}
		for key, value := range c.settings {
			settings[key] = value
		}
		_, _, err := connect(t, openListener(t, map[string]string{keyStoreLocation: c.broker}), openClient(t, settings).TLS())
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("error of a client at a server with a certificate %s = %v, want %q (no error if empty)", c.name, err, c.want)
		}
	}
}
