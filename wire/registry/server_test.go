package registry_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/registry"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/slow"
)

func writeFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPortIdentifiesUsersByPasswordTokenAndCertificate(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		authority := must(certs.NewAuthority("test", time.Now()))
		ofBroker := must(authority.Issue(certs.Request{Name: "broker", Hosts: []string{"127.0.1.1"}}, time.Now()))
		ofCarol := must(authority.Issue(certs.Request{Name: "carol"}, time.Now()))
		key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
		keys := fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(key[ed25519.SeedSize:]))
		b := found(w, 1, "schema.registry.listen=https://HOST:8081", "listener.name.registry.ssl.client.auth=requested",
			"listener.name.registry.ssl.keystore.location="+writeFile(t, append(ofBroker.Key, ofBroker.Certificate...)),
			"listener.name.registry.ssl.truststore.location="+writeFile(t, authority.Certificate()),
			"listeners=PLAINTEXT://HOST:9092,SASL_PLAINTEXT://HOST:9093", "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
			`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_dave="listed";`,
			"sasl.oauthbearer.jwks.endpoint.url=file://"+writeFile(t, keys), "sasl.oauthbearer.expected.issuer=i", "sasl.oauthbearer.expected.audience=a",
			config.KeyAuthorizer+"="+config.StandardAuthorizer, "super.users=User:ANONYMOUS").Brokers[0]
		if len(b.Config.Ignored)+len(b.Config.Objections) > 0 {
			w.T.Errorf("ignored settings = %v, objections = %v; want none", b.Config.Ignored, b.Config.Objections)
		}
		admin, secured := w.Connect(b), &tls.Config{RootCAs: x509.NewCertPool()}
		secured.RootCAs.AppendCertsFromPEM(authority.Certificate())
		v := visitor{t: w.T, url: "https://" + b.Node().Ready().Registry, transport: &http.Transport{DialContext: w.Dial, DisableKeepAlives: true, TLSClientConfig: secured}}
		token := func(lifetime time.Duration) visitor {
			claims := jwt.MapClaims{"iss": "i", "aud": "a", "sub": "bob", "exp": time.Now().Add(lifetime).Unix()}
			return v.with("Authorization", "Bearer "+must(jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)))
		}
		const refused, knownAs = "GET /config => error 401:", "GET /config => error 40301: User:"
		v.play(refused)
		w.Must("create a user", func(ctx context.Context) error { return admin.CreateUser(ctx, "alice", client.NewSecret("example")) })
		v.as("alice", "example").play(knownAs + "alice")
		v.as("alice", "wrong").play(refused)
		w.Must("delete the user", func(ctx context.Context) error { return admin.DeleteUser(ctx, "alice") })
		v.as("alice", "example").play(refused)
		v.as("dave", "listed").play(knownAs + "dave")
		token(time.Hour).play(knownAs + "bob")
		token(-time.Hour).play(refused)
		secured.Certificates = []tls.Certificate{must(tls.X509KeyPair(ofCarol.Certificate, ofCarol.Key))}
		v.play(knownAs + "CN=carol")
	})
}

func TestPortRefusesOtherSites(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		v := visit(w, found(w, 1, "schema.registry.allowed.hosts=schemas.example").Brokers[0])
		v.with("Host", "other.example").play("GET /subjects => error 421")
		v.with("Origin", "http://other.example").play(`POST /subjects/s/versions {"schema":"\"int\""} => error 403:`)
		v.with("Host", "schemas.example:8081").play("GET /subjects => []")
	})
}

func TestSlowSendersDelayNoOtherClientAndAreDisconnected(t *testing.T) {
	virtual.Run(t, func(w *virtual.World) {
		b := found(w, 1, "max.connections.per.ip=30").Brokers[0]
		stall := func() io.Reader {
			c := must(w.Dial(w.T.Context(), "tcp", b.Node().Ready().Registry))
			w.CloseAtEnd(c)
			fmt.Fprint(c, "POST /subjects/s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 200000\r\n\r\n", strings.Repeat(" ", 100_000))
			time.Sleep(100 * time.Millisecond)
			return c
		}
		for range 29 {
			stall()
		}
		v := visit(w, b)
		v.play(`POST /subjects/s/versions {"schema":"\"int\""} => {"id":1}`)
		time.Sleep(time.Second)
		last := stall()
		v.play("GET /subjects => no answer") // so the slow senders are still connected
		if got := string(must(io.ReadAll(last))); !strings.Contains(got, `"error_code":408`) {
			w.T.Errorf("answer to a slow sender = %q, want the error 408", got)
		}
		v.play(`POST /subjects/s/versions ` + strings.Repeat(" ", 100_000) + `{"schema":"\"int\""} => {"id":1}`)
	})
}

// fixedBackend has a catalog that never changes.
type fixedBackend struct {
	registry.Backend

	all *catalog.Catalog
}

func (fixedBackend) Enabled() bool                                    { return true }
func (fixedBackend) Examiner(context.Context) *catalog.Examiner       { return new(catalog.Examiner) }
func (b fixedBackend) Read(context.Context) (*catalog.Catalog, error) { return b.all, nil }

type openView struct{ wire.View }

func (openView) Access() wire.Access { return nil }

// publicPort is a port that is not on loopback, without a socket.
type publicPort struct{ http.Handler }

func newPublicPort(all *catalog.Catalog, cfg registry.Config) publicPort {
	cfg.Now, cfg.View = time.Now, func() (wire.View, error) { return openView{}, nil }
	cfg.Passwords = func(string) *sasl.Server {
		return must(sasl.NewServer(sasl.Config{Mechanisms: []string{sasl.Plain}, Passwords: map[string]wire.Secret{"alice": wire.NewSecret("example")}}))
	}
	handler := registry.NewHandler(func() registry.Backend { return fixedBackend{all: all} }, registry.Build{}, prometheus.NewRegistry())
	return publicPort{registry.NewServer(handler, slog.New(slog.DiscardHandler), cfg).Handler}
}

func (p publicPort) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	p.ServeHTTP(w, r)
	return w.Result(), nil
}

func TestPublicPortTakesClearPasswordsOnlyIfAllowed(t *testing.T) {
	at := func(cfg registry.Config) visitor { return visitor{t: t, transport: newPublicPort(catalog.New(), cfg)} }
	at(registry.Config{}).as("alice", "ignored").play("GET /subjects => []")
	at(registry.Config{NeedsLogin: true}).as("alice", "example").play("GET /subjects => error 401: this port is not encrypted")
	allowed := at(registry.Config{NeedsLogin: true, ClearText: true})
	allowed.as("alice", "example").play("GET /subjects => []")
	allowed.with("Authorization", "Bearer x").play("GET /subjects => error 401: this port accepts no tokens")
}

// stalledReader is a client that reads its answer only once a channel is closed.
type stalledReader struct {
	http.ResponseWriter

	resume chan struct{}
}

func (s stalledReader) Write(p []byte) (int, error) {
	<-s.resume
	return len(p), nil
}

func TestListsAndUnreadAnswersHaveLimitedSize(t *testing.T) {
	slow.Test(t)
	all, value := catalog.New(), []byte(`{"id":1,"schema":"`+strings.Repeat("x", 1<<20)+`"}`)
	for i := range 33 {
		all.Apply(catalog.Record{Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"s","version":%d}`, i+1), Value: value})
	}
	synctest.Test(t, func(t *testing.T) {
		port, resume := newPublicPort(all, registry.Config{}), make(chan struct{})
		for range 2 {
			go port.ServeHTTP(stalledReader{httptest.NewRecorder(), resume}, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/schemas?limit=31", nil))
		}
		synctest.Wait()
		v := visitor{t: t, transport: port}
		v.play(`
			GET /schemas => error 42209
			GET /schemas?limit=3 => error 503
			GET /subjects => ["s"]`)
		close(resume)
		synctest.Wait()
		v.play(`GET /schemas?limit=3 => [{`)
	})
}
