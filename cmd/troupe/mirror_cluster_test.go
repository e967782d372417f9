package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/slow"
)

// asSource returns the flag that makes a mirror follow this cluster.
func (b *securityBed) asSource() string {
	return strings.Replace(b.bootstrap, "--bootstrap", "--source", 1)
}

// awaitMirror waits until mirror status shows a text, and has an exit code.
func (b *securityBed) awaitMirror(code int, want string) {
	b.t.Helper()
	b.awaitResult(code, want, "mirror", "status")
}

// awaitResult waits until a command shows a text, and has an exit code.
func (b *securityBed) awaitResult(code int, want string, args ...string) {
	b.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		got := inProcess(b.t, "", append(args, b.bootstrap)...)
		if got.code == code && strings.Contains(strings.Join(strings.Fields(got.out), " "), want) {
			return
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("%s after a minute = %+v, want exit code %d and %q", args, got, code, want)
		}
	}
}

func TestClientsMoveWithMirrorCreateAndPromote(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	old, b := embeddedBed(t, 1, nil), embeddedBed(t, 3, nil)
	old.must("", "topic", "create", "orders", "--partitions=1")
	old.must(numberedLines(0, 1000), "produce", "orders")
	old.must("a\n", "produce", "logs-1")
	old.must("", "group", "reset", "billing", "--topic=orders", "--to-offset=700", "--yes")

	b.expect(exitFailed, "", "the source is this cluster", "", "mirror", "create", "old", b.asSource())
	b.expect(exitDone, "orders 1 1000 mirrored", "", "", "mirror", "create", "old", old.asSource(), "--dry-run")
	b.expect(exitFailed, "", `mirror "old" does not exist`, "", "mirror", "status", "old")
	b.expect(exitDone, "follows 1 topic;", "", "", "mirror", "create", "old", old.asSource(), "--exclude-topics=logs-*")
	b.awaitMirror(exitDone, "billing copied 1 0 0")
	b.expect(exitFailed, "", "topic orders is read-only, because mirror old copies it", "early\n", "produce", "orders")
	b.expect(exitFailed, "", "--delete-topics", "", "mirror", "delete", "old")
	if got := b.must("", "consume", "orders", "--group=billing", "--exit-at-end"); got != numberedLines(700, 1000) {
		t.Errorf("records of the group that has moved = %.50q (%d bytes), want 700 to 999", got, len(got))
	}
	b.awaitMirror(exitDone, "billing moved 0 0 1")

	b.expect(exitDone, "paused mirror old", "", "", "mirror", "pause", "old")
	b.awaitMirror(exitDone, "state paused")
	old.must(numberedLines(1000, 1100), "produce", "orders")
	b.expect(exitDone, "resumed mirror old", "", "", "mirror", "resume", "old")
	b.expect(exitDone, "promoted 1 topic (orders)", "the topics hold", "", "mirror", "promote", "old", "--timeout=1m")
	b.must("1100\n", "produce", "orders")
	old.must("forgotten producer\n", "produce", "orders")
	b.awaitMirror(exitFailed, "at the source since its promotion")
	b.expect(exitDone, "deleted mirror old", "", "", "mirror", "delete", "old")
	b.wantRecords("orders", numberedLines(0, 1101))
}

func TestDoctorMendsMirrorThatIsPausedOrLacksSource(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	source := startBroker(t, t.TempDir())
	old := &securityBed{t: t, bootstrap: "--bootstrap=" + source.ready["kafka"]}
	b := embeddedBed(t, 1, nil)
	b.must("", "mirror", "create", "old", old.asSource())
	expectRemedy := func(remedy string) {
		t.Helper()
		b.awaitResult(exitFailed, remedy, "doctor", "--only=cluster")
		b.awaitResult(exitFailed, "checked the cluster: 1 problem to mend", "doctor", "--only=cluster")
	}
	b.must("", "mirror", "pause", "old")
	expectRemedy("continues it troupe mirror resume old")
	source.stop(t, syscall.SIGTERM)
	b.must("", "mirror", "resume", "old")
	expectRemedy("shows it troupe mirror status")
}

func TestOldClusterReturnsAfterFailoverToStandby(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	dir := t.TempDir()
	first := startBroker(t, dir)
	primary, standby := &securityBed{t: t, bootstrap: "--bootstrap=" + first.ready["kafka"]}, embeddedBed(t, 1, nil)
	for _, topic := range []string{"clicks", "orders"} {
		primary.must("", "topic", "create", topic, "--partitions=1")
		primary.must("a\nb\n", "produce", topic)
	}
	standby.must("", "mirror", "create", "primary", primary.asSource())
	standby.awaitMirror(exitDone, "clicks following 1 0")
	standby.awaitMirror(exitDone, "orders following 1 0")
	standby.must("", "mirror", "pause", "primary")
	standby.awaitMirror(exitDone, "state paused")
	primary.must("never copied\n", "produce", "orders")
	first.stop(t, syscall.SIGTERM)

	standby.must("", "mirror", "promote", "primary", "--force", "--yes")
	standby.must("c\nd\n", "produce", "clicks")
	standby.must("c\nd\n", "produce", "orders")
	standby.must("", "mirror", "delete", "primary")

	primary.bootstrap = "--bootstrap=" + startBroker(t, dir).ready["kafka"]
	primary.expect(exitUsage, "", ": clicks, orders.", "", "mirror", "create", "back", standby.asSource(), "--reverse")
	primary.must("", "mirror", "create", "back", standby.asSource(), "--reverse", "--yes")
	primary.awaitMirror(exitFailed, "stopped orders/0: this cluster has records that were not copied before the failover, within the offsets 2 to 2")
	primary.expect(exitDone, "never copied\n", "", "", "consume", "orders", "--partition=0", "--offset=2", "--exit-at-end")
	primary.expect(exitDone, "DELETE\norders 0 0 to 2\nrestarted 1 partition", "", "", "mirror", "restart", "back", "--yes")
	primary.must("", "mirror", "promote", "back", "--timeout=1m")
	for _, topic := range []string{"clicks", "orders"} {
		primary.must("e\n", "produce", topic)
		primary.wantRecords(topic, "a\nb\nc\nd\ne\n")
	}
}

// The source demands TLS, a client certificate, a password and permissions. The mirror has the name knownSecret.
func TestLoginOfMirrorAppearsInNoOutput(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	h := &secretHunt{T: t, dir: t.TempDir(), secrets: map[string]string{}, outputs: map[string]string{}}
	stores, err := filepath.Abs(testStores)
	if err != nil {
		t.Fatal(err)
	}
	common := "ssl.keystore.location=" + stores + "/broker.jks\nssl.truststore.location=" + stores + "/trust.jks\nssl.truststore.password=store-secret\n" +
		"ssl.keystore.password=" + h.secret("password of the stores", "store-secret") + "\nssl.key.password=" + h.secret("password of the key", "key-secret")
	source := startBroker(t, t.TempDir(), "--listen=PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "--config="+h.write("server.properties", common+`
listener.name.sasl_ssl.ssl.client.auth=required
sasl.enabled.mechanisms=SCRAM-SHA-512
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS`))
	old := &securityBed{t: t, bootstrap: "--bootstrap=" + source.ready["kafka"]}
	old.must(h.secret("password", "mirror-secret"), "user", "add", "mirror")
	old.must("a\n", "produce", knownSecret)
	config := func(password string) string {
		return h.write("client.properties", common+"\nbootstrap.servers="+strings.Split(source.ready["listeners"], ",")[1]+`
security.protocol=SASL_SSL
ssl.endpoint.identification.algorithm=
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=x required username="mirror" password="`+password+`";`)
	}
	_, sent, err := readSource(t.Context(), "", config("x"), time.Now)
	if err != nil {
		t.Fatal(err)
	}
	h.secret("private key", strings.Split(sent.Key.Reveal(), "\n")[2])

	data := t.TempDir()
	broker := startBroker(t, data, "--log-level=debug")
	b := &securityBed{t: t, bootstrap: "--bootstrap=" + broker.ready["kafka"]}
	create := func(code int, want, password string, flags ...string) {
		t.Helper()
		got := h.run("", append([]string{"mirror", "create", knownSecret, "--topics=" + knownSecret, "--source-config=" + config(password), b.bootstrap}, flags...)...)
		if got.code != code || !strings.Contains(got.out+got.err, want) || !strings.Contains(got.err, "without encryption") {
			t.Errorf("mirror create %s = %+v, want exit code %d, %q and a warning", flags, got, code, want)
		}
	}
	create(exitFailed, "password", h.secret("wrong password", "wrong-secret"))
	create(exitFailed, "Read on topic "+knownSecret, "mirror-secret", "--dry-run")
	old.must("", "acl", "grant", "mirror", "read", "describe-configs", "--topic=*")
	old.must("", "acl", "grant", "mirror", "describe", "--group=*")
	create(exitDone, "follows 1 topic", "mirror-secret")
	create(exitDone, "passwords", "mirror-secret", "--replace", "--json")
	b.awaitOutput("a\n", "consume", knownSecret, "--from-beginning", "--exit-at-end")
	for _, command := range []string{"mirror status", "mirror status --json", "cluster events", "cluster config list", "actors", "topic describe " + knownSecret} {
		h.run("", append(strings.Fields(command), b.bootstrap)...)
	}
	for _, path := range []string{"/", "/topics/" + knownSecret, "/events", "/actors", "/metrics"} {
		_, page := broker.get(t, path)
		h.note("pages", page)
	}
	broker.stop(t, syscall.SIGTERM)
	if h.note("log", broker.stderr); !strings.Contains(h.outputs["log"], "CreateMirror") {
		t.Error("the log lacks the audited request CreateMirror")
	}
	stored := false
	if err := filepath.WalkDir(data, func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path) // fails for a directory
		stored = stored || strings.Contains(string(content), "mirror-secret")
		h.note("log dump", inProcess(t, "", "log", "dump", path, "--records"), inProcess(t, "", "log", "verify", path))
		return err
	}); err != nil || !stored {
		t.Errorf("a dumped file has the password: %t, %v; want true, or the search proves nothing", stored, err)
	}
	h.search()
}
