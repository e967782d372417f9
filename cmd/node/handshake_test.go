package node

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// authority signs certificates for tests.
type authority struct {
	t    *testing.T
	real *certs.Authority
}

func newAuthority(t *testing.T) authority {
	t.Helper()
	a, err := certs.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return authority{t, a}
}

func (a authority) issue(name string, hosts ...string) certs.Issued {
	a.t.Helper()
	issued, err := a.real.Issue(certs.Request{Name: name, Hosts: hosts}, time.Now())
	if err != nil {
		a.t.Fatal(err)
	}
	return issued
}

// brokerFile returns a new file with the private key and the certificate of a broker.
func (a authority) brokerFile(host string) string {
	a.t.Helper()
	issued := a.issue("broker", host)
	return writeConfig(a.t, "broker.pem", string(issued.Key)+string(issued.Certificate))
}

// client returns the TLS configuration of a client. The client has a certificate unless the parameter "name" is "".
func (a authority) client(name string) *tls.Config {
	a.t.Helper()
	cfg := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	cfg.RootCAs.AppendCertsFromPEM(a.real.Certificate())
	if name != "" {
		issued := a.issue(name)
		pair, err := tls.X509KeyPair(issued.Certificate, issued.Key)
		if err != nil {
			a.t.Fatal(err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return cfg
}

// listener returns a listener with TLS. The parameter "auth" is the value of ssl.client.auth, which says whether clients
// need a certificate. The rules are the value of ssl.principal.mapping.rules.
func (a authority) listener(auth string, rules ...string) config.Listener {
	a.t.Helper()
	broker := a.issue("broker", "127.0.0.1")
	cfg, err := certs.ParseListener(map[string]string{
		"ssl.keystore.key": string(broker.Key), "ssl.keystore.certificate.chain": string(broker.Certificate),
		"ssl.truststore.certificates": string(a.real.Certificate()), "ssl.client.auth": auth,
		"ssl.principal.mapping.rules": strings.Join(rules, ","),
	})
	if err != nil {
		a.t.Fatal(err)
	}
	return config.Listener{Name: "OUTSIDE", Protocol: wire.ProtocolSSL, TLS: &cfg}
}

// serveTLS returns a function that makes a mux serve the listener, and a channel that receives the wire.Caller of each client.
func serveTLS(t *testing.T, l config.Listener, log *slog.Logger) (tune func(*mux), callers <-chan wire.Caller) {
	t.Helper()
	source, err := certs.Open(*l.TLS, time.Now, log)
	if err != nil {
		t.Fatal(err)
	}
	seen := make(chan wire.Caller, 10)
	return func(m *mux) {
		m.listener, m.certificates, m.log = l, source, log
		greet := m.kafka
		m.kafka = func(c, _ net.Conn, caller wire.Caller, _ *sasl.Server) bool {
			seen <- caller
			return greet(c, c, caller, nil)
		}
	}, seen
}

func TestClientCertificateNamesCaller(t *testing.T) {
	a := newAuthority(t)
	tune, callers := serveTLS(t, a.listener("requested"), slog.New(slog.DiscardHandler))
	_, address := startMux(t, tune)
	for name, want := range map[string]wire.Principal{"": wire.Anonymous, "alice": "User:CN=alice"} {
		c := tls.Client(connect(t, address), a.client(name))
		send(t, c, 0, 0)
		send(t, c, 0, 20)
		expectServed(t, c)
		if got := <-callers; got != (wire.Caller{Principal: want, Host: "127.0.0.1", Listener: "OUTSIDE", Encrypted: true}) {
			t.Errorf("certificate of %q: caller = %+v, want the principal %s", name, got, want)
		}
	}
}

func TestMappingRulesNameCallerOrRefuseClient(t *testing.T) {
	a, log := newAuthority(t), &logBuffer{}
	tune, callers := serveTLS(t, a.listener("required", `RULE:^CN=(.*)\.shop$/$1/L`, `RULE:^CN=(.*)\.bank$/bank-$1/`), slog.New(slog.NewTextHandler(log, nil)))
	_, address := startMux(t, tune)
	for name, want := range map[string]wire.Principal{"Alice.shop": "User:alice", "Bob.bank": "User:bank-Bob"} {
		c := tls.Client(connect(t, address), a.client(name))
		send(t, c, 0, 0, 0, 20)
		expectServed(t, c)
		if got := (<-callers).Principal; got != want {
			t.Errorf("principal of the certificate of %s = %s, want %s", name, got, want)
		}
	}
	c := tls.Client(connect(t, address), a.client("carol"))
	_, _ = c.Write([]byte{0, 0, 0, 20}) // the listener may have closed the connection already
	if n, err := c.Read(make([]byte, 1)); n > 0 || isTimeout(err) || len(callers) > 0 {
		t.Errorf("read of a client that no rule matches = %d bytes, %v; want a closed connection", n, err)
	}
	log.expect(t, "TLS handshake with a client failed", "no rule of ssl.principal.mapping.rules matches", "CN=carol")
}

func TestClientResumesSession(t *testing.T) {
	a := newAuthority(t)
	tune, callers := serveTLS(t, a.listener("required"), slog.New(slog.DiscardHandler))
	_, address := startMux(t, tune)
	cfg := a.client("alice")
	cfg.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for _, want := range []bool{false, true} {
		c := tls.Client(connect(t, address), cfg)
		send(t, c, 0, 0, 0, 20)
		expectServed(t, c)
		if got := c.ConnectionState().DidResume; got != want {
			t.Errorf("DidResume = %v, want %v", got, want)
		}
		if caller := <-callers; caller.Principal != "User:CN=alice" {
			t.Errorf("principal = %s (resumed: %v), want that of the certificate", caller.Principal, want)
		}
	}
}

func TestClientWithoutRequiredCertificateIsRefused(t *testing.T) {
	a, log := newAuthority(t), &logBuffer{}
	tune, _ := serveTLS(t, a.listener("required"), slog.New(slog.NewTextHandler(log, nil)))
	_, address := startMux(t, tune)
	socket := connect(t, address)
	c := tls.Client(socket, a.client(""))
	_, _ = c.Write([]byte{0, 0, 0, 20})
	if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("read after a handshake without a certificate = %v, want a TLS alert", err)
	}
	_, _ = io.Copy(io.Discard, socket) // the listener closes the connection after it has logged the reason
	log.expect(t, "TLS handshake with a client failed", "listener=OUTSIDE", "client didn't provide a certificate")
}

func TestMismatchOfTLSIsLoggedAndNotAnswered(t *testing.T) {
	a, log := newAuthority(t), &logBuffer{}
	logger := slog.New(slog.NewTextHandler(log, nil))
	t.Run("plain client", func(t *testing.T) {
		tune, _ := serveTLS(t, a.listener("none"), logger)
		_, address := startMux(t, tune)
		c := connect(t, address)
		send(t, c, 0, 0, 0, 20)
		if n, err := c.Read(make([]byte, 10)); n > 0 || isTimeout(err) {
			t.Errorf("answer of a listener with TLS to a client without TLS = %d bytes, %v; want a closed connection", n, err)
		}
		log.expect(t, "client without TLS on a listener with TLS", "listener=OUTSIDE", "speaks=kafka", "security.protocol=SSL")
	})
	t.Run("client with TLS", func(t *testing.T) {
		_, address := startMux(t, func(m *mux) { m.log = logger })
		c := tls.Client(connect(t, address), a.client(""))
		if err := c.HandshakeContext(t.Context()); err == nil {
			t.Error("handshake with a listener without TLS succeeded, want an error")
		}
		log.expect(t, "client with TLS on a listener without TLS", "listener=PLAINTEXT", "security.protocol=PLAINTEXT")
	})
}

func TestUnfinishedHandshakeIsClosed(t *testing.T) {
	tune, _ := serveTLS(t, newAuthority(t).listener("none"), slog.New(slog.DiscardHandler))
	for name, bytes := range map[string][]byte{"silent": nil, "half a ClientHello": {0x16, 3, 1, 2, 0, 1}} {
		t.Run(name, func(t *testing.T) {
			_, address := startMux(t, func(m *mux) {
				tune(m)
				m.begunTimeout = time.Millisecond
			})
			c := connect(t, address)
			send(t, c, bytes...)
			if _, err := c.Read(make([]byte, 1)); err == nil || isTimeout(err) {
				t.Errorf("read = %v, want a closed connection", err)
			}
		})
	}
}

// logBuffer collects the log of a broker.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) expect(t *testing.T, parts ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, part := range parts {
		if !strings.Contains(l.b.String(), part) {
			t.Errorf("log = %s, want %q in it", l.b.String(), part)
		}
	}
}
