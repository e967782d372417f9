package main

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/certs"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestMismatchOfTLSIsReportedOnlyIfWaitingCannotHelp(t *testing.T) {
	authority, err := certs.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	issued, err := authority.Issue(certs.Request{Name: "broker", Hosts: []string{"127.0.0.1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	store := filepath.Join(t.TempDir(), "broker.pem")
	if err := os.WriteFile(store, slices.Concat(issued.Key, issued.Certificate), 0o600); err != nil {
		t.Fatal(err)
	}
	b := startBroker(t, t.TempDir(), "--listen=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
		"--set=sasl.enabled.mechanisms=SCRAM-SHA-512", "--set=ssl.keystore.location="+store)
	ports := map[string]string{"admin": b.ready["admin"], "cluster": b.ready["cluster"], "down": "127.0.0.1:0", "closing": startClosingServer(t)}
	for listener := range strings.SplitSeq(b.ready["listeners"], ",") {
		name, address, _ := strings.Cut(listener, "://")
		ports[name] = address
	}
	for _, c := range []struct {
		ports    string
		encrypts bool
		want     string // "" for no error
	}{
		{"PLAINTEXT", true, "does not use TLS"},
		{"SASL_PLAINTEXT", true, "does not use TLS"},
		{"down PLAINTEXT down", true, "does not use TLS"},
		{"admin", true, "that is the admin port"},
		{"cluster", true, "this port is for other brokers"},
		{"SSL down", false, "encrypt with --tls"},
		{"PLAINTEXT SSL", true, ""},
		{"SSL PLAINTEXT", false, ""},
		{"closing", true, ""},
		{"down", true, ""},
	} {
		var addresses []string
		for name := range strings.FieldsSeq(c.ports) {
			addresses = append(addresses, ports[name])
		}
		err := findMismatch(t.Context(), addresses, c.encrypts)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("mismatch at %s with encryption %t = %v, want %q", c.ports, c.encrypts, err, c.want)
		}
	}
}

// startClosingServer returns the address of a server that closes each connection, as a proxy does while its broker restarts.
func startClosingServer(t *testing.T) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = conn.Read(make([]byte, 4096))
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

func TestCommandsWithTLSOnPlainPortNameSettingThatEncrypts(t *testing.T) {
	slow.Test(t)
	b := startBroker(t, t.TempDir())
	settings := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(settings, []byte("security.protocol=SSL\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TROUPE_COMMAND_CONFIG", settings)
	want := "because of security.protocol=SSL in " + settings + " (TROUPE_COMMAND_CONFIG)"
	for _, line := range []string{"backup restore --url=file://" + t.TempDir(), "produce orders", "consume orders", "cluster health --wait", "doctor"} {
		got := inProcess(t, "", append(strings.Fields(line), "--bootstrap="+b.ready["kafka"])...)
		if got.code == exitDone || !strings.Contains(got.err, want) {
			t.Errorf("troupe %s: exit code = %d, messages = %q; want a failure with %q", line, got.code, got.err, want)
		}
	}
}
