package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/troupe-mq/troupe/wire/slow"
)

// knownSecret is not really secret: it is the name of a topic and of a user, and the rack of the brokers. The search for
// secrets must find knownSecret in every output. This shows that the search works and that the test has captured the output.
const knownSecret = "known-secret"

// secretHunt has a list of secrets. It also collects all output of two brokers and of the command line. No secret may appear in this output.
type secretHunt struct {
	*testing.T

	dir     string
	secrets map[string]string // by description
	outputs map[string]string // by source
	brokers []*runningBroker  // the first one writes its log as text, the second one as JSON
	tokens  tokenIssuer
}

// secret adds a secret, and returns it.
func (h *secretHunt) secret(description, text string) string {
	h.secrets[description] = text
	return text
}

// note adds output of a source.
func (h *secretHunt) note(source string, output ...any) {
	h.outputs[source] += fmt.Sprintln(output...)
}

func (h *secretHunt) write(name, content string) (path string) {
	h.Helper()
	path = filepath.Join(h.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		h.Fatal(err)
	}
	return path
}

// run runs a command line, and notes its output.
func (h *secretHunt) run(stdin string, args ...string) result {
	h.Helper()
	got := inProcess(h.T, stdin, args...)
	h.note("command line", got.out, got.err)
	return got
}

// Two brokers run with the log level debug. The test sends them secrets of all kinds: as passwords and keys, and in wrong places, as a user
// might by mistake.
func TestSecretsAppearInNoOutput(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	h := &secretHunt{T: t, dir: t.TempDir(), secrets: map[string]string{}, outputs: map[string]string{}, tokens: newTokenIssuer(t)}
	h.start()
	for _, b := range h.brokers {
		h.manageUsers(b)
		h.authenticate(b)
		h.changeConfigs(b)
		h.openPages(b)
	}
	h.startWithMistakes()
	for i, b := range h.brokers {
		b.stop(t, syscall.SIGTERM)
		h.note([]string{"log as text", "log as JSON"}[i], b.stderr)
	}
	h.search()
}

// search fails the test if an output has a secret.
func (h *secretHunt) search() {
	h.Helper()
	for source, output := range h.outputs {
		if len(leaks(output, knownSecret)) == 0 {
			h.Errorf("the search does not find the known secret in the output of %s, so it proves nothing:\n%.3000s", source, output)
		}
		for description, secret := range h.secrets {
			for _, at := range leaks(output, secret) {
				h.Errorf("%s has the %s: %q", source, description, at)
			}
		}
	}
}

// leaks returns the places where a text has a secret: as it is, in hexadecimal, in base64, or as a list of numbers.
func leaks(text, secret string) (places []string) {
	forms := []string{secret, hex.EncodeToString([]byte(secret)), strings.Trim(fmt.Sprintf("%d", []byte(secret)), "[]")}
	for shift := range 3 { // base64 encodes three bytes together, and the secret can begin at any of them
		encoded := base64.RawStdEncoding.EncodeToString([]byte(strings.Repeat("x", shift) + secret))
		forms = append(forms, encoded[(shift*8+5)/6:len(encoded)-1])
	}
	for _, form := range forms {
		for rest := 0; ; {
			at := strings.Index(text[rest:], form)
			if at < 0 {
				break
			}
			at += rest
			places = append(places, text[max(0, at-100):min(len(text), at+len(form)+50)])
			rest = at + len(form)
		}
	}
	return places
}

func (h *secretHunt) start() {
	h.Helper()
	stores, err := filepath.Abs("../../wire/certs/testdata")
	if err != nil {
		h.Fatal(err)
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	h.secret("gossip key", string(key))
	common := `
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
sasl.oauthbearer.jwks.endpoint.url=` + h.tokens.server.URL + `
sasl.oauthbearer.expected.issuer=issuer
sasl.oauthbearer.expected.audience=troupe
ssl.keystore.location=` + stores + `/broker.jks
ssl.keystore.password=` + h.secret("password of the key store", "store-secret") + `
ssl.key.password=` + h.secret("password of the private key", "key-secret") + `
zookeeper.ssl.keystore.pasword=` + h.secret("password with a misspelt key", "misspelt-secret") + `
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="` + h.secret("password in the JAAS configuration", "jaas-secret") + `";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:admin
broker.rack=` + knownSecret + "\n"
	for i, format := range []string{"text", "json"} {
		args := []string{
			"--listen=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "--config=" + h.write("server.properties", common),
			"--cluster-key-file=" + h.write(fmt.Sprint("gossip-", i), base64.StdEncoding.EncodeToString(key)+"\n"),
			"--chaos-token-file=" + h.write("chaos", h.secret("chaos token", "chaos-secret-of-32-characters-or-more")+"\n"),
			"--first-user=admin", "--first-user-password-file=" + h.write("first", h.secret("password of the first user", "first-secret")),
			"--log-level=debug", "--log-format=" + format, "--set=listener.name.admin.ssl.key.password=" + h.secret("password in a flag", "flag-secret"),
		}
		if i > 0 {
			args = append(args, "--join="+h.brokers[0].ready["cluster"])
		}
		h.brokers = append(h.brokers, startBroker(h.T, filepath.Join(h.dir, format), args...))
	}
	h.run("", "topic", "create", knownSecret, "--partitions=4", "--bootstrap="+h.brokers[0].ready["kafka"])
}

func (h *secretHunt) manageUsers(b *runningBroker) {
	h.Helper()
	at := "--bootstrap=" + b.ready["kafka"]
	if got := h.run(h.secret("first password", "alice-secret-one"), "user", "add", "alice", at); got.code != exitDone {
		h.run("alice-secret-one", "user", "passwd", "alice", at) // the test has already added alice at the first broker
	}
	h.run(h.secret("password of a user", "alice-secret-two"), "user", "passwd", "alice", at)
	h.run("", "user", "list", "--json", at)
	h.run("", "topic", "delete", knownSecret+"-missing", at)

	salted := make([]byte, 32)
	_, _ = rand.Read(salted)
	h.secret("salted password", string(salted))
	q := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, iterations := range []int32{4096, 1} { // the second one is too low
		q.Upsertions = append(q.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: fmt.Sprint("kafka-", iterations), Mechanism: 1, Iterations: iterations, Salt: []byte("some salt"), SaltedPassword: salted,
		})
	}
	h.ask(b.ready["kafka"], q)
}

// ask sends requests to a listener without authentication, and notes the answers.
func (h *secretHunt) ask(address string, requests ...kmsg.Request) {
	h.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(address))
	if err != nil {
		h.Fatal(err)
	}
	defer c.Close()
	for _, q := range requests {
		answer, err := c.SeedBrokers()[0].Request(h.Context(), q)
		text, _ := json.Marshal(answer) // never fails for these types
		h.note("answers to Kafka clients", string(text), err)
	}
}

// authenticate logs in with right and wrong passwords and tokens, by each mechanism, in both protocols.
func (h *secretHunt) authenticate(b *runningBroker) {
	h.Helper()
	addresses := map[string]string{}
	for listener := range strings.SplitSeq(b.ready["listeners"], ",") {
		name, address, _ := strings.Cut(listener, "://")
		addresses[name] = address
	}
	valid := h.secret("OAuth token", h.tokens.issue("alice", "troupe"))
	var logins []sasl.Mechanism
	for _, user := range []string{"alice", knownSecret} {
		for _, password := range []string{"alice-secret-two", h.secret("wrong password", "wrong-secret")} {
			s := scram.Auth{User: user, Pass: password}
			logins = append(logins, plain.Auth{User: user, Pass: password}.AsMechanism(), s.AsSha256Mechanism(), s.AsSha512Mechanism())
		}
	}
	for _, token := range []string{
		valid, h.secret("OAuth token for others", h.tokens.issue("alice", "others")), h.secret("broken OAuth token", "broken-token-secret"),
		h.secret("OAuth token with a wrong signature", valid[:len(valid)-8]+"AAAAAAAA"),
	} {
		logins = append(logins, oauth.Auth{Token: token}.AsMechanism())
	}
	logins = append(logins, misplaced{"SCRAM-SHA-256"}, misplaced{"OAUTHBEARER"}, misplaced{"PLAIN"}, misplaced{"GSSAPI"})
	for _, login := range logins {
		c, err := kgo.NewClient(kgo.SeedBrokers(addresses["SASL_PLAINTEXT"]), kgo.SASL(login), kgo.RequestRetries(0))
		if err != nil {
			h.Fatal(err)
		}
		h.note("answers to Kafka clients", login.Name(), c.Ping(h.Context()))
		c.Close()
	}
	for _, password := range []string{"alice-secret-two", "wrong-secret"} {
		file := h.write("password", password)
		h.run("", "topic", "list", "--bootstrap="+addresses["SASL_PLAINTEXT"], "--login=alice", "--login-password-file="+file)
		h.run("", "topic", "list", "--bootstrap="+addresses["SSL"], "--login=alice", "--login-password-file="+file, "--tls")
		h.run("", "topic", "list", "--bootstrap="+addresses["SASL_PLAINTEXT"], "--command-config", h.write("client.properties",
			"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=x required username=alice password="+password+"\\u12"))
	}
}

// misplaced is a login that sends a password in a message that no mechanism expects.
type misplaced struct{ mechanism string }

func (m misplaced) Name() string { return m.mechanism }

func (m misplaced) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	return m, []byte("alice alice-secret-two,n=alice-secret-two\x01auth=alice-secret-two\x00alice-secret-two"), nil
}

func (m misplaced) Challenge([]byte) (bool, []byte, error) { return true, nil, nil }

// changeConfigs tries to set configuration keys to a secret value. Some keys are misspelt. Then it reads all configurations.
func (h *secretHunt) changeConfigs(b *runningBroker) {
	h.Helper()
	value := h.secret("value of a configuration", "config-secret")
	var changes []kmsg.Request
	for _, key := range []string{
		"ssl.keystore.password", "ssl.keystore.pasword", "ssl.truststore.password", "listener.name.ssl.ssl.key.password", "sasl.jaas.config", "password.encoder.secret",
		"ssl.keystore.key", "delegation.token.secret.key", "ssl.client.auth", "secret",
	} {
		for of, name := range map[kmsg.ConfigResourceType]string{
			kmsg.ConfigResourceTypeBroker: b.ready["broker_id"], kmsg.ConfigResourceTypeTopic: knownSecret, kmsg.ConfigResourceTypeGroupConfig: "billing",
			kmsg.ConfigResourceTypeBrokerLogger: b.ready["broker_id"], kmsg.ConfigResourceTypeClientMetrics: "all",
		} {
			q := kmsg.NewPtrIncrementalAlterConfigsRequest()
			q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: of, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
			}}
			changes = append(changes, q)
		}
	}
	h.ask(b.ready["kafka"], changes...)
	q := kmsg.NewPtrDescribeConfigsRequest()
	q.IncludeSynonyms = true
	q.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: b.ready["broker_id"]},
		{ResourceType: kmsg.ConfigResourceTypeBroker},
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: knownSecret},
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "billing"},
	}
	h.ask(b.ready["kafka"], q)
	h.run("", "topic", "alter", knownSecret, "--config=secret="+value, "--bootstrap="+b.ready["kafka"])
	h.run("", "topic", "describe", knownSecret, "--json", "--bootstrap="+b.ready["kafka"])
}

// openPages opens all pages of the admin port, logs in there, and tries to stop an actor.
func (h *secretHunt) openPages(b *runningBroker) {
	h.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		h.Fatal(err)
	}
	browser := &http.Client{Jar: jar}
	base := "http://" + b.ready["admin"]
	visit := func(source, method, path, body string, header http.Header) (status int) {
		h.Helper()
		q, err := http.NewRequestWithContext(h.Context(), method, base+path, strings.NewReader(body))
		if err != nil {
			h.Fatal(err)
		}
		q.Header = header
		answer, err := browser.Do(q)
		if err != nil {
			h.Fatal(err)
		}
		defer func() { _ = answer.Body.Close() }()
		text, err := io.ReadAll(answer.Body)
		h.note(source, answer.Status, string(text), err)
		return answer.StatusCode
	}
	for _, password := range []string{"wrong-secret", "alice-secret-two"} {
		form := url.Values{"user": {"alice"}, "password": {password}, "to": {"/"}}.Encode()
		visit("pages", http.MethodPost, "/login", form, http.Header{"Content-Type": {"application/x-www-form-urlencoded"}})
		visit("pages", http.MethodGet, "/?"+form, "", http.Header{"Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte("alice:"+password))}})
	}
	at, err := url.Parse(base)
	if err != nil {
		h.Fatal(err)
	}
	for _, cookie := range jar.Cookies(at) {
		h.secret("login cookie", cookie.Value)
	}
	if h.secrets["login cookie"] == "" {
		h.Error("login on the admin port set no cookie, want one")
	}
	for _, token := range []string{"chaos-secret-of-32-characters-or-more", h.secret("wrong chaos token", "wrong-chaos-secret")} {
		for _, body := range []string{`{"actor": "replica/missing/0", "how": "stop"}`, `{"token": "` + token + `"}`} {
			visit("pages", http.MethodPost, "/chaos/kill", body, http.Header{"Authorization": {"Bearer " + token}})
		}
	}
	browser.Jar = nil // a visitor without a login is User:ANONYMOUS, a super user of these brokers
	for source, paths := range map[string][]string{
		"pages": {
			"/", "/topics", "/topics/" + knownSecret, "/groups", "/brokers", "/brokers/" + b.ready["broker_id"], "/events", "/actors",
			"/access", "/access/user?name=alice", "/access/limits", "/access/clients", "/healthz", "/readyz", "/login", "/debug/pprof/", "/debug/pprof/cmdline",
		},
		"metrics": {"/metrics", "/metrics/kafka", "/public_metrics"},
	} {
		for _, path := range paths {
			// An error page would prove nothing. /readyz depends on the moment, and has a text for each state.
			if status := visit(source, http.MethodGet, path, "", nil); status != http.StatusOK && path != "/readyz" {
				h.Errorf("status of %s = %d, want 200", path, status)
			}
		}
	}
}

// startWithMistakes tries to start brokers with mistakes in the settings that have secrets. Each of them must end with an error.
func (h *secretHunt) startWithMistakes() {
	h.Helper()
	value := h.secret("value with a mistake", "mistaken-secret")
	for name, text := range map[string]string{
		"value-without-key.properties": "ssl.keystore.password=\n" + value + "\n",
		"private-key.properties":       "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIEvQIBADANBgkqhkiG9w0BAQEFAASC" + h.secret("line of a private key", "BKcwggSjAgEAAoIBAQ") + "\nabc" + value + "==\n",
		"escape.properties":            "ssl.keystore.password=\\u" + h.secret("value with a wrong escape", "wxyz"),
		"anchor.yaml":                  "ssl.keystore.password: *" + value + "\n",
		"tag.yaml":                     "ssl.keystore.password: !" + value + " {\n",
		"scalar.yaml":                  value + "\n",
		"list.yaml":                    "ssl.keystore.password: [[" + value + "]]\n",
		"directive.yaml":               "ssl.keystore.password: '" + value + "\n",
		"unknown-key.properties":       "keystore.password=" + value + "\nsecret=" + value,
		"quoted number.properties":     "max.connections=\"" + knownSecret + "\"",
		"known secret.properties":      knownSecret + ".key=x",
	} {
		if got := h.run("", "broker", "--data="+filepath.Join(h.dir, "none"), "--config="+h.write(name, text), "--set=num.partitions=none"); got.code == exitDone {
			h.Errorf("a broker with the mistake %q started, want an error", name)
		}
	}
	// The invalid num.partitions above stops brokers that would only warn of their mistake. The following mistakes must stop
	// the broker themselves: it opens its key store only if the rest of the configuration is valid.
	for name, c := range map[string]struct{ text, want string }{
		"wrong store.properties":        {"listeners=SSL://127.0.0.1:0\nssl.keystore.location=" + h.write("store.jks", "no store") + "\nssl.keystore.password=" + value, "store.jks: this is not a store"},
		"wrong text.properties":         {"listeners=SSL://127.0.0.1:0\nssl.keystore.type=PEM\nssl.keystore.key=" + value + "\nssl.keystore.certificate.chain=" + value, "certificate.chain: this is not a store"},
		"misspelt.properties":           {"listeners=127.0.0.1:0\nssl.keystore.pasword=" + value + "\nlistener.name.ssl.ssl.truststore.pasword=" + value, "did you mean"},
		"users in JAAS.properties":      {"listeners=SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=PLAIN\nsasl.jaas.config=x required user_alice=\"" + value + "\";", "sasl.jaas.config"},
		"URL-of-keys.properties":        {"listeners=SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.expected.issuer=x\nsasl.oauthbearer.jwks.endpoint.url=https://x:" + value + "@localhost/keys", "must have no user and no password"},
		"broken-URL-of-keys.properties": {"listeners=SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.expected.issuer=x\nsasl.oauthbearer.jwks.endpoint.url=https://x:" + value + "@[::/keys", "is not a URL"},
	} {
		got := h.run("", "broker", "--data="+filepath.Join(h.dir, "none"), "--cluster=127.0.0.1:0", "--admin=127.0.0.1:0", "--config="+h.write(name, c.text))
		if got.code == exitDone || !strings.Contains(got.err, c.want) {
			h.Errorf("broker with the mistake %q: exit code = %d, stderr = %q; want an error with %q", name, got.code, got.err, c.want)
		}
	}
	for flag, content := range map[string]string{"--cluster-key-file": value, "--chaos-token-file": h.secret("wrong chaos token in a file", "spaced-secret") + " x"} {
		got := h.run("", "broker", "--data="+filepath.Join(h.dir, "none"), "--listen=127.0.0.1:0", "--cluster=127.0.0.1:0", "--admin=127.0.0.1:0", flag, h.write("wrong", content))
		if got.code == exitDone {
			h.Errorf("a broker with a wrong file for %s started, want an error", flag)
		}
	}
	h.run("", "broker", "--set", "="+value)
}

// tokenIssuer issues OAuth tokens.
type tokenIssuer struct {
	t      *testing.T
	server *httptest.Server
	key    *ecdsa.PrivateKey
}

func newTokenIssuer(t *testing.T) tokenIssuer {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	public, err := key.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	encode := base64.RawURLEncoding.EncodeToString
	answer := fmt.Sprintf(`{"keys": [{"kty": "EC", "crv": "P-256", "kid": "k", "x": %q, "y": %q}]}`, encode(public[1:33]), encode(public[33:]))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, answer) }))
	t.Cleanup(server.Close)
	return tokenIssuer{t, server, key}
}

func (i tokenIssuer) issue(user, audience string) string {
	i.t.Helper()
	token := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{
		"sub": user, "iss": "issuer", "aud": audience, "exp": time.Now().Add(time.Hour).Unix(), "iat": time.Now().Unix(),
	})
	token.Header["kid"] = "k"
	text, err := token.SignedString(i.key)
	if err != nil {
		i.t.Fatal(err)
	}
	return text
}
