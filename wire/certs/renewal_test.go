package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// testLog collects log lines.
type testLog struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (l *testLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lines.Write(line)
}

// take returns the lines since the last call.
func (l *testLog) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.lines.Reset()
	return l.lines.String()
}

// watched is a listener whose certificate is in two files, as in Kubernetes.
type watched struct {
	*Source
	log       *testLog
	now       time.Time
	cert, key string
	authority *testAuthority
}

func newWatched(t *testing.T) *watched {
	t.Helper()
	w := &watched{log: &testLog{}, now: time.Now(), authority: newTestAuthority(t, "ours")}
	first := w.authority.issue(t, "first", "localhost")
	w.cert, w.key = w.authority.write(t, "tls.crt", first.Certificate), w.authority.write(t, "tls.key", first.Key)
	cfg, err := ParseListener(map[string]string{keyStoreLocation: w.cert + "," + w.key, trustStoreLocation: w.authority.trust, keyClientAuth: "requested"})
	if err != nil {
		t.Fatal(err)
	}
	if w.Source, err = Open(cfg, func() time.Time { return w.now }, slog.New(slog.NewTextHandler(w.log, nil))); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *watched) expect(t *testing.T, when, name, logged string) {
	t.Helper()
	if got := w.TLS().Certificates[0].Leaf.Subject.CommonName; got != name {
		t.Errorf("certificate %s = %q, want %q", when, got, name)
	}
	if got := w.log.take(); logged == "" && got != "" || !strings.Contains(got, logged) || strings.Count(got, "\n") > 1 {
		t.Errorf("log %s = %q, want one line with %q, or no line if that is \"\"", when, got, logged)
	}
}

func TestReplacedCertificateServesLaterHandshakes(t *testing.T) {
	a := newTestAuthority(t, "ours")
	for _, name := range []string{"first", "second"} { // Kubernetes writes a new directory, and then replaces the link to it
		if err := os.Mkdir(filepath.Join(a.dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		a.store(t, name+"/broker", "localhost")
	}
	link := filepath.Join(a.dir, "..data")
	if err := os.Symlink("first", link); err != nil {
		t.Fatal(err)
	}
	listener := openListener(t, map[string]string{keyStoreLocation: filepath.Join(link, "broker.pem")})

	near, far := socketPair(t)
	client := openClient(t, map[string]string{trustStoreLocation: a.trust})
	cfg := client.TLS()
	cfg.ServerName = "localhost"
	open := tls.Client(near, cfg)
	go func() {
		c := listener.Server(far)
		_, _ = io.Copy(c, c)
	}()
	echo := func(when string) {
		got := make([]byte, 4)
		if _, err := open.Write([]byte("ping")); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(open, got); err != nil || string(got) != "ping" {
			t.Errorf("answer on the open connection %s = %q, %v; want ping", when, got, err)
		}
	}
	echo("before the renewal")

	if err := os.Symlink("second", link+"_tmp"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(link+"_tmp", link); err != nil {
		t.Fatal(err)
	}
	listener.Reload()
	echo("after the renewal")
	_ = open.Close()
	cfg = client.TLS()
	var name string
	cfg.VerifyConnection = func(c tls.ConnectionState) error {
		name = c.PeerCertificates[0].Subject.CommonName
		return nil
	}
	if _, serverErr, clientErr := connect(t, listener, cfg); name != "second/broker" {
		t.Errorf("certificate of a new connection = %q (%v, %v), want second/broker", name, serverErr, clientErr)
	}
}

// A look is a call of Reload. At the first look, the replacement of the two files may be half done. So Reload reports a problem only if
// the second look finds the same problem.
func TestUnusableReplacementIsReportedOnceAndPresentCertificateStays(t *testing.T) {
	w := newWatched(t)
	second, client := w.authority.issue(t, "second", "localhost"), w.authority.issue(t, "alice")
	expired, err := w.authority.Issue(Request{Name: "expired", Lifetime: time.Hour}, w.now.Add(-24*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	early, err := w.authority.Issue(Request{Name: "early"}, w.now.Add(24*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, want string
		cert, key  []byte
	}{
		{"another key", "does not belong", second.Certificate, w.authority.issue(t, "x").Key},
		{"half a file", "has no end", second.Certificate[:300], second.Key},
		{"an expired certificate", "expired on", expired.Certificate, expired.Key},
		{"a certificate of a client", "may not be used for servers", client.Certificate, client.Key},
		{"a certificate of tomorrow", "valid only from", early.Certificate, early.Key},
	} {
		w.authority.write(t, "tls.crt", c.cert)
		w.authority.write(t, "tls.key", c.key)
		w.Reload()
		w.expect(t, "at the first look at "+c.name, "first", "")
		w.Reload()
		w.expect(t, "at the second look at "+c.name, "first", c.want)
		if err := w.Problem(); err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), w.cert) {
			t.Errorf("problem with %s = %v, want one with %q and the file", c.name, err, c.want)
		}
		for range 3 {
			w.Reload()
		}
		w.expect(t, "at later looks at "+c.name, "first", "")
	}

	if err := os.Remove(w.key); err != nil {
		t.Fatal(err)
	}
	w.Reload()
	w.Reload()
	w.expect(t, "without the file of the key", "first", "no such file")

	w.authority.write(t, "tls.crt", second.Certificate)
	w.authority.write(t, "tls.key", second.Key)
	w.Reload()
	w.expect(t, "after the correction", "second", "certificates were replaced")
	if err := w.Problem(); err != nil {
		t.Errorf("problem after the correction = %v, want none", err)
	}
}

func TestFilesReplacedOneAfterAnotherAreNoFailure(t *testing.T) {
	w := newWatched(t)
	second := w.authority.issue(t, "second", "localhost")
	w.authority.write(t, "tls.crt", second.Certificate)
	w.Reload()
	w.authority.write(t, "tls.key", second.Key)
	w.Reload()
	w.expect(t, "after both files were replaced", "second", "certificates were replaced")
}

func TestCertificateIsReportedBeforeAndAfterExpiry(t *testing.T) {
	w := newWatched(t)
	w.Reload()
	w.expect(t, "long before it expires", "first", "")
	expires := w.Expires()
	for _, c := range []struct {
		at     time.Time
		logged string
	}{{expires.Add(-8 * 24 * time.Hour), ""}, {expires.Add(-6 * 24 * time.Hour), "expires soon"}, {expires.Add(-time.Hour), ""}, {expires.Add(time.Hour), "expired on"}} {
		w.now = c.at
		w.Reload()
		w.Reload()
		w.expect(t, "at "+c.at.String(), "first", c.logged)
	}
	if err := w.Problem(); err == nil || !strings.Contains(err.Error(), w.cert) {
		t.Errorf("problem with an expired certificate = %v, want one that names %s", err, w.cert)
	}
	next, err := w.authority.Issue(Request{Name: "next", Hosts: []string{"localhost"}}, w.now)
	if err != nil {
		t.Fatal(err)
	}
	w.authority.write(t, "tls.crt", next.Certificate)
	w.authority.write(t, "tls.key", next.Key)
	w.Reload()
	if got := w.TLS().Certificates[0].Leaf.Subject.CommonName; got != "next" || w.Problem() != nil {
		t.Errorf("certificate after the renewal = %q with the problem %v, want next and no problem", got, w.Problem())
	}
}

func TestResumedSessionNeedsAuthorityThatIsStillTrusted(t *testing.T) {
	w := newWatched(t)
	client := openClient(t, map[string]string{keyStoreLocation: w.authority.store(t, "alice"), trustStoreLocation: w.authority.trust}).TLS()
	client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for _, want := range []bool{false, true} {
		state, serverErr, clientErr := connect(t, w.Source, client)
		user, err := w.Principal(state)
		if serverErr != nil || clientErr != nil || state.DidResume != want || user != "User:CN=alice" {
			t.Fatalf("resumed = %v, user = %q, errors = %v, %v, %v; want %v, User:CN=alice and no errors",
				state.DidResume, user, serverErr, clientErr, err, want)
		}
	}
	if err := os.WriteFile(w.authority.trust, newTestAuthority(t, "another").Certificate(), 0o600); err != nil {
		t.Fatal(err)
	}
	w.Reload()
	state, _, _ := connect(t, w.Source, client)
	if user, _ := w.Principal(state); state.HandshakeComplete && user != "User:ANONYMOUS" {
		t.Errorf("user after its authority was removed = %q (resumed: %v), want none", user, state.DidResume)
	}
}

func TestCertificateFilesAreReadEveryTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatched(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go w.Run(ctx)
		second := w.authority.issue(t, "second", "localhost")
		w.authority.write(t, "tls.crt", second.Certificate)
		w.authority.write(t, "tls.key", second.Key)
		time.Sleep(lookInterval - time.Second)
		synctest.Wait()
		w.expect(t, "after nine seconds", "first", "")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		w.expect(t, "after eleven seconds", "second", "certificates were replaced")
	})
}

func TestClientsConnectDuringRenewals(t *testing.T) {
	w := newWatched(t)
	client := openClient(t, map[string]string{trustStoreLocation: w.authority.trust})
	var stop atomic.Bool
	var looks sync.WaitGroup
	looks.Go(func() {
		for !stop.Load() {
			next, err := w.authority.Issue(Request{Name: "next", Hosts: []string{"localhost"}}, w.now)
			if err != nil {
				t.Error(err)
				return
			}
			if os.WriteFile(w.cert, next.Certificate, 0o600) != nil || os.WriteFile(w.key, next.Key, 0o600) != nil {
				t.Error("cannot replace the certificate")
				return
			}
			w.Reload()
		}
	})
	for range 40 {
		if _, serverErr, clientErr := connect(t, w.Source, client.TLS()); serverErr != nil || clientErr != nil {
			t.Errorf("connection during a renewal: errors of listener and client = %v, %v; want none", serverErr, clientErr)
		}
	}
	stop.Store(true)
	looks.Wait()
}
