package node

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	kplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/sasl"
)

// logIn returns the errors of a Kafka client and of a native client that send one request.
func logIn(t *testing.T, address string, kafka kgo.Opt, native client.Login) (kafkaErr, nativeErr error) {
	t.Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(address), kafka, kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	c, err := client.NewWith(client.Config{Addrs: []string{address}, Login: native})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if _, nativeErr = c.DescribeCluster(t.Context()); errors.Is(nativeErr, wire.ClusterAuthorizationFailed) {
		nativeErr = nil // the login has succeeded, but the user has no permissions
	}
	return k.Ping(t.Context()), nativeErr
}

func TestUsersInJAASLogInWithoutEncryption(t *testing.T) {
	const file = "testdata/inputs/plain-users.properties"
	if got := load(t, config.Sources{File: file}).Objections; len(got) != 1 || got[0].Refusal || !strings.Contains(got[0].Problem, "passwords travel unencrypted") {
		t.Errorf("objections = %+v, want only a warning that passwords travel unencrypted", got)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	b := &securedBroker{t: t, data: t.TempDir()}
	b.mustStart(string(text), "listeners=OUTSIDE://127.0.0.1:0", "advertised.listeners=OUTSIDE://127.0.0.1:0")
	if strings.Contains(b.log.String(), "no client can log in") {
		t.Errorf("log = %s, want no warning of a lock-out", &b.log)
	}
	b.stop()
	b.mustStart(string(text), "listeners=OUTSIDE://127.0.0.1:0", "advertised.listeners=OUTSIDE://127.0.0.1:0",
		config.KeyAuthorizer+"="+config.StandardAuthorizer, "super.users=User:root")
	as := func(user, password string) *client.Client {
		return b.connect(client.Config{Addrs: []string{b.address(0)}, Login: client.Password(user, password, sasl.Plain)})
	}
	if err := as("root", "example-1").CreateUser(t.Context(), "stored", client.NewSecret("example-3")); err != nil {
		t.Fatalf("change by the super user = %v, want no error", err)
	}
	if err := as("shop", "example-2").CreateUser(t.Context(), "other", client.NewSecret("example-3")); err == nil {
		t.Error("a user without permissions has added a user, want an error")
	}
	for _, c := range []struct {
		user, password string
		right          bool
	}{{"shop", "example-2", true}, {"shop", "example-1", false}, {"nobody", "example-2", false}, {"stored", "example-3", false}} {
		kafkaErr, nativeErr := logIn(t, b.address(0), kgo.SASL(kplain.Auth{User: c.user, Pass: c.password}.AsMechanism()), client.Password(c.user, c.password, sasl.Plain))
		refused := errors.Is(kafkaErr, kerr.SaslAuthenticationFailed) && errors.Is(nativeErr, client.ErrNotAuthenticated)
		if c.right && (kafkaErr != nil || nativeErr != nil) || !c.right && !refused {
			t.Errorf("login %+v: errors of the Kafka client and the native client = %v, %v", c, kafkaErr, nativeErr)
		}
	}
	if text := describedText(t, as("root", "example-1"), b.id()) + b.log.String(); strings.Contains(text, "example-") {
		t.Errorf("configuration and log = %s, want no password", text)
	}
}

func TestLargeTokensAreCheckedWithKeysFromFileOrPrivateServer(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	keys := fmt.Sprintf(`{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": %q}]}`, base64.RawURLEncoding.EncodeToString(public))
	token := func(bytes int) string {
		text, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
			"iss": "i", "aud": "a", "sub": "alice", "exp": time.Now().Add(time.Hour).Unix(), "groups": strings.Repeat("g", (bytes-300)/4*3),
		}).SignedString(private)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	a := newAuthority(t)
	issued := a.issue("issuer", "127.0.0.1")
	pair, err := tls.X509KeyPair(issued.Certificate, issued.Key)
	if err != nil {
		t.Fatal(err)
	}
	issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(keys)) }))
	issuer.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	issuer.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError) // one broker refuses the certificate
	issuer.StartTLS()
	defer issuer.Close()
	const url = "sasl.oauthbearer.jwks.endpoint.url="
	const jaas = "listener.name.outside.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
	trusting := func(a authority) string {
		return fmt.Sprintf("%s%s\n%s required ssl.truststore.type=PEM ssl.truststore.location=%q;", url, issuer.URL, jaas, a.trustFile())
	}
	file := url + "file://" + writeConfig(t, "keys.json", keys)
	for _, c := range []struct {
		settings string
		bytes    int
		failure  string // in the log; "" for a login
	}{
		{file, sasl.MaxTokenBytes, ""},
		{file, sasl.MaxTokenBytes + 1000, "at most 524288 are allowed"},
		{file + "\nsasl.server.max.receive.size=2000", 3000, "at most 2000 are allowed"},
		{trusting(a), 1000, ""},
		{trusting(newAuthority(t)), 1000, "unknown authority"},
	} {
		b := &securedBroker{t: t, data: t.TempDir()}
		b.mustStart("listeners=OUTSIDE://127.0.0.1:0", "listener.security.protocol.map=OUTSIDE:SASL_SSL", "ssl.keystore.location="+a.brokerFile("127.0.0.1"),
			"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.expected.issuer=i", "sasl.oauthbearer.expected.audience=a", c.settings)
		text := token(c.bytes)
		k, err := kgo.NewClient(kgo.SeedBrokers(b.address(0)), kgo.DialTLSConfig(a.client("")), kgo.SASL(oauth.Auth{Token: text}.AsMechanism()), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		if err = k.Ping(t.Context()); c.failure == "" {
			login := client.Token(func(context.Context) (string, error) { return text, nil })
			_, nativeErr := b.connect(client.Config{Addrs: []string{b.address(0)}, TLS: a.client(""), Login: login}).DescribeCluster(t.Context())
			err = errors.Join(err, nativeErr) // also shows that the first login has ended its turn for this host
		}
		k.Close()
		b.stop()
		if (err == nil) != (c.failure == "") || !strings.Contains(b.log.String(), c.failure) {
			t.Errorf("token of %d bytes with %q: error = %v, log = %s; want the failure %q", len(text), c.settings, err, &b.log, c.failure)
		}
	}
}
