package clients

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/troupe-mq/troupe/bench/testbed/secured"
)

// The map refusals has a regular expression for each client. It matches the error that the client reports for a refused password or token.
// kafka-python tries again until its timeout. Then its error may say no more than that it has found no broker.
var refusals = map[string]string{
	"franz-go":        "SASL_AUTHENTICATION_FAILED",
	"sarama":          "SASL Authentication failed",
	"kafka-go":        "SASL Authentication failed",
	"java":            "SaslAuthenticationException",
	"confluent-kafka": "_AUTHENTICATION",
	"kafka-python":    "SaslAuthenticationFailedError|Unable to bootstrap",
	"kafkajs":         "KafkaJSSASLAuthenticationError",
	"kcat":            "Authentication failure",
}

func TestEveryClientUsesEncryptionAndAuthentication(t *testing.T) {
	t.Parallel()
	tokens := issueTokens(t)
	broker := startSecured(t,
		"--set", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"--set", "sasl.oauthbearer.jwks.endpoint.url="+tokens.keys,
		"--set", "sasl.oauthbearer.expected.issuer="+tokenIssuer,
		"--set", "sasl.oauthbearer.expected.audience="+tokenAudience)
	accepted := map[string]login{
		"encryption":    {Address: broker.Address(secured.TLS)},
		"certificate":   {Address: broker.Address(secured.Certificate), Certificate: broker.ClientCertificate()},
		"PLAIN":         {Mechanism: "PLAIN", User: secured.User, Password: secured.Password},
		"SCRAM-SHA-256": {Mechanism: "SCRAM-SHA-256", User: secured.User, Password: secured.Password},
		"SCRAM-SHA-512": {Mechanism: "SCRAM-SHA-512", User: secured.User, Password: secured.Password},
		"OAUTHBEARER":   {Mechanism: "OAUTHBEARER", Token: tokens.valid},
	}
	refused := map[string]login{
		"PLAIN with a wrong password":         {Mechanism: "PLAIN", User: secured.User, Password: "wrong"},
		"SCRAM-SHA-256 with a wrong password": {Mechanism: "SCRAM-SHA-256", User: secured.User, Password: "wrong"},
		"SCRAM-SHA-512 with a wrong password": {Mechanism: "SCRAM-SHA-512", User: secured.User, Password: "wrong"},
		"OAUTHBEARER with a forged token":     {Mechanism: "OAUTHBEARER", Token: tokens.forged},
	}
	eachClient(t, nil, func(t *testing.T, k kind) {
		c := k.open(t, broker.Kafka())
		eachLogin := func(logins map[string]login, run func(*testing.T, request)) {
			for name, l := range logins {
				if l.Token != "" && !k.can(usesTokens) {
					t.Logf("%s cannot %s: %s", k.name, usesTokens, k.cannot[usesTokens])
					continue
				}
				if l.Authority = broker.Authority(); l.Address == "" {
					l.Address = broker.Address(secured.SASL)
				}
				t.Run(name, func(t *testing.T) {
					topic := topicName(t)
					must(t, franz{broker.Kafka()}, request{Op: "create", Topic: topic, Partitions: 1})
					run(t, request{Topic: topic, Codec: "none", Acks: "all", Records: someRecords(k, 0, 1), Login: &l})
				})
			}
		}
		eachLogin(accepted, func(t *testing.T, r request) {
			produce(t, c, r)
			got, err := readFirst(t, k, c, r)
			if err != nil || len(got.Records) != 1 || !sameBytes(got.Records[0].Value, r.Records[0].Value) {
				t.Errorf("consumed %v, %v; want the record that the client has written", got.Records, err)
			}
		})
		eachLogin(refused, func(t *testing.T, r request) {
			r.Op = "produce"
			if _, err := c.do(t.Context(), r); err == nil || !regexp.MustCompile(refusals[k.name]).MatchString(err.Error()) {
				t.Errorf("produce = %v, want the error %q", err, refusals[k.name])
			}
		})
	})
}

// readFirst reads the first record of a topic, in a group if the client cannot consume without one.
func readFirst(t *testing.T, k kind, c client, r request) (answer, error) {
	t.Helper()
	if k.can(consumes) {
		return c.do(t.Context(), request{Op: "consume", Topic: r.Topic, From: "beginning", Count: 1, Login: r.Login})
	}
	join := request{Op: "join", Topic: r.Topic, Group: r.Topic, Protocol: classic, Assignor: k.assignors[0], Login: r.Login}
	if _, err := c.do(t.Context(), join); err != nil {
		return answer{}, err
	}
	got, err := c.do(t.Context(), request{Op: "poll", Count: 1, Millis: int(settleLimit.Milliseconds())})
	if err != nil {
		return got, err
	}
	_, err = c.do(t.Context(), request{Op: "leave"})
	return got, err
}

// A Java client without encryption would read a TLS alert as the length of a message, and run out of memory. So the broker closes
// the connection without an alert, and logs the reason.
func TestBrokerReportsJavaClientWithoutEncryption(t *testing.T) {
	t.Parallel()
	broker := startSecured(t)
	// The client retries until its timeouts expire. So the configuration file sets short timeouts.
	config := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(config, []byte("default.api.timeout.ms=8000\nrequest.timeout.ms=5000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := tryTool(t, "", topicCommand, "--bootstrap-server", broker.Address(secured.SASL), "--list", "--command-config", config)
	if err == nil || strings.Contains(out, "OutOfMemory") || !strings.Contains(broker.Log(), "client without TLS on a listener with TLS") {
		t.Errorf("list topics = %v, %s; want a timeout, and the reason in the log of the broker", err, out)
	}
}

func startSecured(t *testing.T, flags ...string) *secured.Broker {
	t.Helper()
	skipWithBootstrap(t)
	broker, err := secured.Start(t.Context(), binary, t.TempDir(), slices.Concat(groupSettings, flags)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if broker.Kill(); t.Failed() {
			t.Logf("last log lines of the broker:\n%s", broker.Log())
		}
	})
	return broker
}

// tokens has the paths of two files with tokens for secured.User. The signature of the valid token matches the public keys of
// the issuer.
type tokens struct {
	valid, forged string
	keys          string // URL of the public keys
}

const (
	tokenIssuer   = "https://login.example.com"
	tokenAudience = "kafka"
)

func issueTokens(t *testing.T) tokens {
	t.Helper()
	now := time.Now()
	claims := jwt.MapClaims{
		"iss": tokenIssuer, "aud": tokenAudience, "sub": secured.User, "iat": now.Unix(), "exp": now.Add(time.Hour).Unix(),
	}
	issue := func() (path string, public *rsa.PublicKey) {
		key, err := rsa.GenerateKey(rand.Reader, 2048)
		if err != nil {
			t.Fatal(err)
		}
		text, err := jwt.NewWithClaims(jwt.SigningMethodRS256, claims).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		path = filepath.Join(t.TempDir(), "token.jwt")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path, &key.PublicKey
	}
	valid, public := issue()
	forged, _ := issue()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		key := map[string]string{"kty": "RSA", "n": base64.RawURLEncoding.EncodeToString(public.N.Bytes()), "e": "AQAB"}
		_ = json.NewEncoder(w).Encode(map[string]any{"keys": []any{key}}) // if the write fails, the broker reports the incomplete answer
	}))
	t.Cleanup(server.Close)
	return tokens{valid, forged, server.URL}
}
