package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/client"
)

const (
	keyStoreKey   = "listener.name.ssl.ssl.keystore.location"
	trustStoreKey = "listener.name.ssl.ssl.truststore.location"
)

// sharedLog is a log that a test can read while a broker writes to it.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// securedBroker is a broker on the real disk, which can restart with other settings.
type securedBroker struct {
	t    *testing.T
	data string
	log  sharedLog
	node *Node
}

func (b *securedBroker) start(settings ...string) error {
	b.t.Helper()
	b.stop()
	lines := append([]string{"log.dirs=" + b.data, "cluster.listener=127.0.0.1:0", "admin.listener=off"}, settings...)
	cfg := load(b.t, config.Sources{File: writeConfig(b.t, "server.properties", strings.Join(lines, "\n"))})
	var err error
	b.node, err = Start(b.t.Context(), cfg, Options{Logger: slog.New(slog.NewTextHandler(&b.log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	b.t.Cleanup(b.stop)
	return err
}

func (b *securedBroker) mustStart(settings ...string) {
	b.t.Helper()
	if err := b.start(settings...); err != nil {
		b.t.Fatal(err)
	}
}

func (b *securedBroker) stop() {
	if b.node != nil {
		if err := b.node.Stop(context.WithoutCancel(b.t.Context())); err != nil {
			b.t.Error(err)
		}
		b.node = nil
	}
}

func (b *securedBroker) id() string { return strconv.Itoa(int(b.node.Ready().BrokerID)) }

func (b *securedBroker) address(listener int) string {
	return b.node.clients[listener].socket.Addr().String()
}

func (b *securedBroker) connect(cfg client.Config) *client.Client {
	b.t.Helper()
	c, err := client.NewWith(cfg)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { _ = c.Close() })
	return c
}

// awaitUnfenced waits until Kafka's clients can see the broker. Start may return before that.
func (b *securedBroker) awaitUnfenced() {
	b.t.Helper()
	for deadline := time.Now().Add(time.Minute); b.node.CheckReady() != nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatalf("readiness after a minute = %v, want nil", b.node.CheckReady())
		}
	}
}

// alter changes settings of the broker with Kafka's protocol, at the first listener. KEY=VALUE sets a key, and KEY deletes it.
func (b *securedBroker) alter(changes ...string) error {
	b.t.Helper()
	b.awaitUnfenced()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.address(0)))
	if err != nil {
		b.t.Fatal(err)
	}
	defer c.Close()
	var list []kadm.AlterConfig
	for _, change := range changes {
		if key, value, set := strings.Cut(change, "="); set {
			list = append(list, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
		} else {
			list = append(list, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
		}
	}
	answers, err := kadm.NewClient(c).AlterBrokerConfigs(b.t.Context(), list, int32(b.node.Ready().BrokerID))
	if err != nil {
		b.t.Fatal(err)
	}
	if answers[0].Err != nil {
		return fmt.Errorf("%w: %s", answers[0].Err, answers[0].ErrMessage)
	}
	return nil
}

func (b *securedBroker) mustAlter(changes ...string) {
	b.t.Helper()
	if err := b.alter(changes...); err != nil {
		b.t.Fatalf("change of %q = %v, want no error", changes, err)
	}
}

// expectCertificate checks the name in the certificate of the second listener.
func (b *securedBroker) expectCertificate(when, want string) {
	b.t.Helper()
	c, err := (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}).DialContext(b.t.Context(), "tcp", b.address(1))
	if err != nil {
		b.t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if got := c.(*tls.Conn).ConnectionState().PeerCertificates[0].Subject.CommonName; got != want {
		b.t.Errorf("certificate %s = %s, want %s", when, got, want)
	}
}

// admits reports whether the second listener serves a client with a certificate of an authority.
func (b *securedBroker) admits(a authority) bool {
	b.t.Helper()
	cfg := a.client("alice")
	cfg.InsecureSkipVerify = true
	c, err := kgo.NewClient(kgo.SeedBrokers(b.address(1)), kgo.DialTLSConfig(cfg), kgo.RequestRetries(0))
	if err != nil {
		b.t.Fatal(err)
	}
	defer c.Close()
	return c.Ping(b.t.Context()) == nil
}

func (a authority) trustFile() string {
	return writeConfig(a.t, "authority.pem", string(a.real.Certificate()))
}

// storeFile returns a new key store whose certificate has a name.
func (a authority) storeFile(name string) string {
	issued := a.issue(name, "127.0.0.1")
	return writeConfig(a.t, name+".pem", string(issued.Key)+string(issued.Certificate))
}

func describedText(t *testing.T, c *client.Client, broker string) string {
	t.Helper()
	entries, err := c.DescribeConfigs(t.Context(), client.BrokerConfigs(broker))
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for _, e := range entries {
		for _, s := range append(e.Synonyms, wire.ConfigSynonym{Value: e.Value, Source: e.Source}) {
			value := "hidden"
			if s.Value != nil {
				value = *s.Value
			}
			fmt.Fprintf(&text, "%s=%s from %d\n", e.Name, value, s.Source)
		}
	}
	return text.String()
}

func twoListeners(keyStore string, more ...string) []string {
	return append([]string{"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.location=" + keyStore}, more...)
}

func TestKeyStoreChangesAtRunTimeAndAfterRestart(t *testing.T) {
	a, b := newAuthority(t), &securedBroker{t: t, data: t.TempDir()}
	first := a.storeFile("first")
	b.mustStart(twoListeners(first)...)
	if err := os.Rename(a.storeFile("renewed"), first); err != nil {
		t.Fatal(err)
	}
	b.mustAlter(keyStoreKey + "=" + first)
	b.expectCertificate("after the same value was set again", "renewed")

	store, err := filepath.Abs("../../wire/certs/testdata/broker.p12")
	if err != nil {
		t.Fatal(err)
	}
	const password = "listener.name.ssl.ssl.keystore.password"
	b.mustAlter(keyStoreKey+"="+store, password+"=store-secret", "listener.name.ssl.ssl.keystore.type=PKCS12", "log.cleaner.backoff.ms=777")
	b.expectCertificate("after a change", "broker")
	b.mustStart(twoListeners(first)...)
	b.expectCertificate("after a restart", "broker")

	c := b.connect(client.Config{Addrs: []string{b.address(0)}})
	described := describedText(t, c, b.id())
	for _, want := range []string{keyStoreKey + "=" + store, password + "=hidden", "log.cleaner.backoff.ms=777"} {
		if want = fmt.Sprintf("%s from %d", want, wire.SourceDynamicBroker); !strings.Contains(described, want) {
			t.Errorf("configuration = %s, want %s", described, want)
		}
	}
	if text := described + b.log.String(); strings.Contains(text, "store-secret") || !strings.Contains(text, "takes precedence over the configured one") {
		t.Errorf("configuration and log = %s, want no password, and a warning that the configured store is not in use", text)
	}
	expectOnlyPrivateFileHas(t, b.data, "store-secret")

	if err := c.ValidateConfigs(t.Context(), client.BrokerConfigs(b.id()), client.Unset(keyStoreKey), client.Unset(password)); err != nil {
		t.Fatal(err)
	}
	b.expectCertificate("after a validation", "broker")
	b.mustAlter(keyStoreKey, password, "listener.name.ssl.ssl.keystore.type", "listener.name.other.ssl.client.auth")
	b.expectCertificate("after the keys were deleted", "renewed")
	if _, err := os.Stat(filepath.Join(b.data, storesFile)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s without changes: %v, want no such file", storesFile, err)
	}
}

func TestEachBrokerOfClusterChangesOnlyItsOwnKeyStore(t *testing.T) {
	a, brokers := newAuthority(t), make([]*securedBroker, 3)
	settings := twoListeners(a.storeFile("first"))
	for i := range brokers {
		brokers[i] = &securedBroker{t: t, data: t.TempDir()}
		if brokers[i].mustStart(settings...); i == 0 {
			settings = append(settings, config.KeyJoin+"="+brokers[0].node.clusterAddress)
		}
	}
	c := brokers[2].connect(client.Config{Addrs: []string{brokers[2].address(0)}})
	changes := []client.ConfigChange{client.Set(keyStoreKey, a.storeFile("second")), client.Set("log.cleaner.backoff.ms", "777")}
	if err := c.AlterConfigs(t.Context(), client.BrokerConfigs(brokers[1].id()), changes...); err != nil {
		t.Fatal(err)
	}
	brokers[2].mustAlter(keyStoreKey + "=" + a.storeFile("third"))
	for i, want := range []string{"first", "second", "third"} {
		brokers[i].expectCertificate("of broker "+brokers[i].id(), want)
		if text := describedText(t, c, brokers[i].id()); strings.Contains(text, keyStoreKey+"=") != (i > 0) || !strings.Contains(text, want+".pem") {
			t.Errorf("configuration of broker %s = %s, want the store %s.pem", brokers[i].id(), text, want)
		}
	}
	brokers[1].mustStart(settings...)
	brokers[1].expectCertificate("after a restart", "second")
}

func expectOnlyPrivateFileHas(t *testing.T, dir, secret string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, _ := os.ReadFile(path) // the running broker may have replaced the file
		if bytes.Contains(content, []byte(secret)) != (entry.Name() == storesFile) {
			t.Errorf("%s: want the password in %s, and only there", path, storesFile)
		}
		return nil
	})
	info, statErr := os.Stat(filepath.Join(dir, storesFile))
	if err != nil || statErr != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%s = %v, %v, %v; want a file that only its owner may read", storesFile, info, err, statErr)
	}
}

func TestRefusedChangeOfListenerChangesNothing(t *testing.T) {
	a, b := newAuthority(t), &securedBroker{t: t, data: t.TempDir()}
	b.mustStart(twoListeners(a.storeFile("first"))...)
	good := keyStoreKey + "=" + a.storeFile("second")
	for _, c := range []struct {
		changes []string
		want    string
	}{
		{[]string{keyStoreKey + "=/missing/broker.jks", "log.cleaner.backoff.ms=777"}, "/missing/broker.jks"},
		{[]string{keyStoreKey + "=" + a.trustFile()}, "no private key"},
		{[]string{keyStoreKey + "=" + t.TempDir()}, "not an ordinary file"},
		{[]string{keyStoreKey + "="}, "needs its key store"},
		{[]string{keyStoreKey + "=../../wire/certs/testdata/broker.p12", "listener.name.ssl.ssl.keystore.password=s3cret"}, "is wrong"},
		{[]string{good, trustStoreKey + "=" + a.trustFile()}, "has no trust store"},
		{[]string{good, "listener.name.ssl.ssl.client.auth=none"}, "listener.name.ssl.ssl.client.auth cannot be changed"},
		{[]string{good, "listener.name.ssl.max.connections=5"}, "listener.name.ssl.max.connections cannot be changed"},
		{[]string{good, "listener.name.ssl.plain.sasl.jaas.config=s3cret"}, "sasl.jaas.config cannot be changed"},
		{[]string{good, "listener.name.ssl.ssl.keystore.locaton=x"}, "ssl.keystore.locaton cannot be changed"},
		{[]string{good, "listener.name.plaintext.ssl.keystore.location=x"}, "listener.name.plaintext.ssl.keystore.location has no effect"},
		{[]string{good, "ssl.keystore.location=x"}, "write listener.name.NAME.ssl.keystore.location"},
		{[]string{good, "log.cleaner.backoff.ms=never"}, "log.cleaner.backoff.ms"},
	} {
		err := b.alter(c.changes...)
		if !errors.Is(err, kerr.InvalidRequest) && !errors.Is(err, kerr.InvalidConfig) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("change of %q = %v, want an error with %q", c.changes, err, c.want)
		}
		b.expectCertificate(fmt.Sprintf("after the change of %q", c.changes), "first")
	}
	c := b.connect(client.Config{Addrs: []string{b.address(0)}})
	if err := c.AlterConfigs(t.Context(), client.BrokerConfigs(""), client.Set(keyStoreKey, "x")); err == nil || !strings.Contains(err.Error(), "only for one broker") {
		t.Errorf("change for all brokers = %v, want an error", err)
	}
	if text := describedText(t, c, b.id()); strings.Contains(text, fmt.Sprintf(" from %d\n", wire.SourceDynamicBroker)) {
		t.Errorf("configuration = %s, want no setting from run time", text)
	}
}

func TestStaleKeyStoreFromRunTimeYieldsToConfiguration(t *testing.T) {
	a, b := newAuthority(t), &securedBroker{t: t, data: t.TempDir()}
	first, second := a.storeFile("first"), a.storeFile("second")
	b.mustStart(twoListeners(first)...)
	b.mustAlter(keyStoreKey + "=" + second)
	move := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	move(first, first+".old")
	b.mustStart(twoListeners(first)...)
	b.expectCertificate("without the configured file", "second")

	move(first+".old", first)
	move(second, second+".old")
	b.mustStart(twoListeners(first)...)
	b.expectCertificate("without the file from run time", "first")
	if text := b.log.String(); !strings.Contains(text, "so the listener uses the configured one") {
		t.Errorf("log = %s, want an error about the missing store", text)
	}
	if described := describedText(t, b.connect(client.Config{Addrs: []string{b.address(0)}}), b.id()); !strings.Contains(described, second) {
		t.Errorf("configuration = %s, want the missing store in it, so that the operator can remove it", described)
	}

	move(second+".old", second)
	b.mustStart(twoListeners(a.storeFile("third"))...)
	b.expectCertificate("after a change of the configuration", "third")
	b.mustStart(twoListeners(first)...)
	b.expectCertificate("after the configuration has changed back", "first")
}

func TestRemovedAuthorityNeverReturnsSilently(t *testing.T) {
	old, next, b := newAuthority(t), newAuthority(t), &securedBroker{t: t, data: t.TempDir()}
	settings := twoListeners(old.storeFile("broker"), "ssl.client.auth=required", "ssl.truststore.location="+old.trustFile())
	b.mustStart(settings...)
	if !b.admits(old) || b.admits(next) {
		t.Fatal("before the change, want only clients of the configured authority")
	}
	trusted := next.trustFile()
	b.mustAlter(trustStoreKey + "=" + trusted)
	for _, when := range []string{"change", "restart"} {
		if b.admits(old) || !b.admits(next) {
			t.Errorf("after the %s, want only clients of the new authority", when)
		}
		b.mustStart(settings...)
	}
	if err := os.Remove(trusted); err != nil {
		t.Fatal(err)
	}
	if err := b.start(settings...); err == nil || !strings.Contains(err.Error(), trustStoreKey) || !strings.Contains(err.Error(), storesFile) {
		t.Errorf("start without the trust store = %v, want an error with the key and the remedy", err)
	}
	file := filepath.Join(b.data, storesFile)
	saved, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, damaged := range [][]byte{nil, saved[:len(saved)/2], bytes.Replace(saved, []byte(`"SSL"`), []byte(`"SSM"`), 1)} {
		if err := os.WriteFile(file, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := b.start(settings...); err == nil || !strings.Contains(err.Error(), storesFile+" is damaged") {
			t.Errorf("start with the file %q = %v, want an error", damaged, err)
		}
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	b.mustStart(settings...)
}

func TestAdminPortTakesCertificateAsTextAtRunTime(t *testing.T) {
	a, b := newAuthority(t), &securedBroker{t: t, data: t.TempDir()}
	first, second := a.issue("first"), a.issue("second")
	const prefix = "listener.name.admin.ssl.keystore."
	b.mustStart("listeners=127.0.0.1:0", "admin.listener=https://127.0.0.1:0",
		prefix+"key="+strings.ReplaceAll(string(first.Key), "\n", " "), prefix+"certificate.chain="+strings.ReplaceAll(string(first.Certificate), "\n", " "))
	if err := b.alter(prefix + "certificate.chain=" + string(second.Certificate)); err == nil || !strings.Contains(err.Error(), "does not belong") {
		t.Errorf("change of only the certificate = %v, want an error that the configured key does not belong to it", err)
	}
	b.mustAlter(prefix+"key="+string(second.Key), prefix+"certificate.chain="+string(second.Certificate))
	if got := b.node.stores.listeners["ADMIN"].source.TLS().Certificates[0].Leaf.Subject.CommonName; got != "second" {
		t.Errorf("certificate of the admin port = %s, want second", got)
	}
}

// A broker that returns to a released version would ignore the changed stores.
func TestBeforeEndOfUpgradeStoresAreOnlyReadAgain(t *testing.T) {
	a := newAuthority(t)
	first := a.storeFile("first")
	cfg := load(t, config.Sources{File: writeConfig(t, "server.properties", strings.Join(twoListeners(first, "log.dirs="+t.TempDir()), "\n"))})
	n := &Node{cfg: cfg, log: slog.New(slog.DiscardHandler), opts: Options{}.complete()}
	if _, err := n.openStores("SSL", *cfg.Listeners[1].TLS); err != nil {
		t.Fatal(err)
	}
	prepare := func(location string) ([]changedStore, []func(), error) {
		changed := changedStore{Listener: "SSL", Kind: certs.KeyStore, Settings: map[string]string{"ssl.keystore.location": location}}
		return n.prepareStores([]changedStore{changed}, []string{"SSL"}, false)
	}
	if save, adopt, err := prepare(first); err != nil || len(save) > 0 || len(adopt) != 1 {
		t.Errorf("the same value: %v to save, %d to read again, error %v; want nothing to save, and one listener", save, len(adopt), err)
	}
	if _, _, err := prepare(a.storeFile("second")); !errors.Is(err, wire.UnsupportedVersion) || !strings.Contains(err.Error(), "finish-upgrade") {
		t.Errorf("another value = %v, want an error that names finish-upgrade", err)
	}
}

func TestReplacingConfigurationRemovesChangedStores(t *testing.T) {
	present := []changedStore{{Listener: "SSL", Kind: certs.KeyStore, Settings: map[string]string{"ssl.keystore.location": "a"}}}
	next, listeners, err := changeStores(present, wire.AlterConfigs{Replace: true})
	if err != nil || len(next) > 0 || len(listeners) != 1 || len(present[0].Settings) != 1 {
		t.Errorf("after Kafka's older AlterConfigs without keys: stores %v, listeners %v, error %v; want no stores, and one listener", next, listeners, err)
	}
}
