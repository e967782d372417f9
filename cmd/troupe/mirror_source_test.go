package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const testStores = "../../wire/certs/testdata/"

func TestSourceConfigFromWindowsGivesAddressesAndPassword(t *testing.T) {
	t.Setenv(loginPasswordVariable, "password for this cluster")
	file := writeFile(t, "\ufeff"+strings.ReplaceAll(`bootstrap.servers = SASL_SSL://a:1, b
# a comment
security.protocol=sasl_ssl`+" "+`
ssl.endpoint.identification.algorithm=
sasl.mechanism: SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
    username='alice' \
    password="a=b; \\"c";
group.id=ignored
`, "\n", "\r\n"))
	for flag, want := range map[string][]string{"": {"a:1", "b:9092"}, "c:3": {"c:3"}} {
		addresses, got, err := readSource(t.Context(), flag, file, time.Now)
		if err != nil || !slices.Equal(addresses, want) {
			t.Errorf("addresses with --source %q = %q, %v; want %q", flag, addresses, err, want)
		}
		if !got.TLS || !got.AnyHost || got.Authorities != "" || got.Mechanism != "SCRAM-SHA-512" || got.User != "alice" || got.Password.Reveal() != `a=b; "c` {
			t.Errorf("login = %+v with the password %q, want that of the file", got, got.Password.Reveal())
		}
	}
}

func TestStoresOfSourceConfigBecomePEM(t *testing.T) {
	later := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC) // the certificates are valid for a century
	for _, c := range []struct{ keys, keyPassword, trusted string }{
		{"broker.jks", "key-secret", "trust.jks"},
		{"broker.p12", "", "trust.p12"},
		{"chain.pem," + testStores + "key-aes256.pem", "key-secret", "chain.pem"},
	} {
		settings := map[string]string{
			"security.protocol": "SSL", "ssl.keystore.location": testStores + c.keys, "ssl.truststore.location": testStores + c.trusted,
			"ssl.keystore.password": "store-secret", "ssl.truststore.password": "store-secret", "ssl.key.password": c.keyPassword,
		}
		got, err := sourceLogin(settings, func() time.Time { return later })
		if err != nil || got.AnyHost {
			t.Fatalf("%s: login = %+v, %v; want one that checks host names", c.keys, got, err)
		}
		pair, err := tls.X509KeyPair([]byte(got.Certificate), []byte(got.Key.Reveal()))
		if err != nil {
			t.Fatalf("%s: %v", c.keys, err)
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(got.Authorities))
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: later}); err != nil {
			t.Errorf("verification of %s with %s = %v, want success", c.keys, c.trusted, err)
		}
		if _, err := sourceLogin(settings, func() time.Time { return later.AddDate(100, 0, 0) }); err == nil || !strings.Contains(err.Error(), "expired") {
			t.Errorf("%s after its expiry: error = %v, want one that says so", c.keys, err)
		}
	}
}

func TestMistakeInSourceConfigIsExplainedWithoutSecret(t *testing.T) {
	const sasl = "security.protocol=SASL_SSL\nsasl.jaas.config=x required username=a password=hunter2"
	for _, c := range []struct{ text, want string }{
		{sasl, "sasl.mechanism is missing"},
		{sasl + "\nsasl.mechanism=AWS_MSK_IAM", "AWS_MSK_IAM is not supported: a mirror logs in with PLAIN"},
		{sasl + " tokenauth=true\nsasl.mechanism=SCRAM-SHA-256", "delegation tokens"},
		{sasl + "\nconfig.providers=file", "config.providers"},
		{strings.ReplaceAll(sasl, " ", "\n") + "\nsasl.mechanism=PLAIN", "each but the last must end with"},
		{strings.ReplaceAll(sasl, "\n", " "), "security.protocol must be"},
		{"security.protocol=SSL\nssl.keystore.password=hunter2\nssl.keystore.location=" + testStores + "broker.jks", "ssl.keystore.password is wrong"},
		{"bootstrap.servers=a:1,alice:hunter2@b:2", "address 2 of the source is not host:port"},
	} {
		_, _, err := readSource(t.Context(), "", writeFile(t, c.text), time.Now)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(strings.ToLower(err.Error()), "hunter2") {
			t.Errorf("error for %q = %v, want %q and no password", c.text, err, c.want)
		}
	}
}

func TestSourceConfigHasSameLoginWithSpaceAfterPasswordsOrKeysOfLibrdkafka(t *testing.T) {
	login := func(text string) string {
		file := writeFile(t, "security.protocol=ssl\nmetadata.broker.list=a\n"+strings.ReplaceAll(text, "@", testStores))
		_, got, err := readSource(t.Context(), "", file, func() time.Time { return time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC) })
		if err != nil {
			t.Errorf("%q: %v", text, err)
		}
		return fmt.Sprint(got.AnyHost, got.Authorities, got.Certificate, got.Key.Reveal())
	}
	const (
		jks = "ssl.keystore.location=@broker.jks\nssl.keystore.password=store-secret\nssl.key.password=key-secret\n"
		p12 = "ssl.truststore.location=@trust.p12\nssl.truststore.password=store-secret\n"
		key = "@key-aes256.pem\nssl.key.password=key-secret"
	)
	for _, c := range []struct{ text, like string }{
		{strings.ReplaceAll(jks+p12, "\n", " \t\n"), jks + p12},
		{"ssl.ca.location=@chain.pem", "ssl.truststore.location=@chain.pem"},
		{p12 + "ssl.ca.location=@chain.pem", p12},
		{"ssl.certificate.location=@chain.pem\nssl.key.location=" + key + " ", "ssl.keystore.location=@chain.pem," + key},
		{"ssl.endpoint.identification.algorithm=none", "ssl.endpoint.identification.algorithm="},
	} {
		if login(c.text) != login(c.like) {
			t.Errorf("the login for %q differs, want that for %q", c.text, c.like)
		}
	}
}

func TestMirrorCreateNamesKeysOfLibrdkafkaWithoutEffect(t *testing.T) {
	_, b := serveMirror(t, wire.MirrorPlan{})
	file := writeFile(t, "security.protocol=ssl\nssl.ca.location=probe\nenable.ssl.certificate.verification=false")
	b.expect(exitDone, "dry run", "no effect: enable.ssl.certificate.verification, ssl.ca.location;", "",
		"mirror", "create", "old", "--source=a", "--source-config="+file, "--dry-run")
}
