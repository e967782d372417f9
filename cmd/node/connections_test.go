package node_test

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// greet opens a connection, sends the first request of a protocol and waits for an answer. It returns false if the broker
// refused the connection.
func greet(t *testing.T, address string, hello []byte) (served bool) {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		t.Fatal(err)
	}
	_, _ = c.Write(hello) // fails if the broker has already refused the connection
	_, err = c.Read(make([]byte, 4))
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		t.Fatal("no answer on the connection after 30s, want it served or refused")
	}
	return err == nil
}

// greetOften calls greet n times with a Kafka request, and returns the number of connections that the broker has served.
func greetOften(t *testing.T, address string, n int) (served int) {
	t.Helper()
	hello := kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)
	for range n {
		if greet(t, address, hello) {
			served++
		}
	}
	return served
}

func TestIdleConnectionsDoNotUseUpFileDescriptors(t *testing.T) {
	cfg := localConfig(t.TempDir())
	cfg.Admin = "127.0.0.1:0"
	var log sharedLog
	n, err := node.Start(t.Context(), cfg, node.Options{Files: 256, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	produce := func() error {
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: []byte("x")}).FirstErr()
	}
	if err := produce(); err != nil {
		t.Fatal(err)
	}

	versions := kmsg.NewPtrApiVersionsRequest()
	greeting := wire.Greeting{MinProtocol: wire.MinProtocol, MaxProtocol: wire.MaxProtocol}
	protocols := [][]byte{
		kmsg.NewRequestFormatter().AppendRequest(nil, versions, 1),
		wire.AppendFrame(bytes.Clone(wire.Magic[:]), 1, wire.KindGreeting, &greeting, 0),
	}
	served, refused := 0, 0
	for i := range 200 {
		if greet(t, n.Ready().Kafka, protocols[i%2]) {
			served++
		} else {
			refused++
		}
	}
	if served < 64 || served > 128 {
		t.Errorf("limit of 256 files: served idle connections = %d, want 64 to 128", served)
	}
	if err := produce(); err != nil {
		t.Errorf("produce returned %v to a client that had connected before the idle clients, want no error", err)
	}
	if logged := strings.Count(log.String(), "too many are open"); logged != 1 {
		t.Errorf("log lines about %d refused connections = %d, want 1:\n%s", refused, logged, &log)
	}

	held := 0
	for range 40 { // the admin server has a limit of its own
		c, err := net.Dial("tcp", n.Ready().Admin)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if err := c.SetReadDeadline(time.Now().Add(50 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, c); err != nil {
			held++
		}
	}
	if held == 0 || held > 10 {
		t.Errorf("idle connections to the admin server that stay open = %d, want 1 to 10", held)
	}
}

func TestMaxConnectionsChangesWithoutRestart(t *testing.T) {
	n, err := node.Start(t.Context(), localConfig(t.TempDir()), node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	served := 0
	for _, limit := range []int{2, 5} {
		change := wire.AlterConfigs{Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Changes: []wire.ConfigChange{
			{Name: "max.connections", Value: new(strconv.Itoa(limit))},
		}}
		if err := n.Broker().AlterConfigs(t.Context(), []wire.AlterConfigs{change}, false)[0]; err != nil {
			t.Fatal(err)
		}
		if served += greetOften(t, n.Ready().Kafka, 6); served != limit {
			t.Errorf("max.connections=%d: served connections = %d, want %[1]d", limit, served)
		}
	}
}

func TestAdminServerAnswersWhenMaxConnectionsIsReached(t *testing.T) {
	cfg := localConfig(t.TempDir())
	cfg.Admin = "127.0.0.1:0"
	cfg.Static = map[string]string{"max.connections": "4"}
	n, err := node.Start(t.Context(), cfg, node.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	if served := greetOften(t, n.Ready().Kafka, 8); served != 4 {
		t.Errorf("max.connections=4: served connections = %d, want 4", served)
	}
	response, err := http.Get("http://" + n.Ready().Admin + "/readyz") //nolint:noctx // a test
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("status of /readyz = %s, want 200", response.Status)
	}
}

// One host opens as many connections as it can, and never logs in. The broker accepts only 100 of these connections (minNewcomers).
func TestConnectionsWithoutLoginDoNotBlockOtherHosts(t *testing.T) {
	slow.Test(t)
	cfg := withFirstUser(t)
	cfg.Listeners[0].Protocol, cfg.Listeners[0].SASL = "SASL_PLAINTEXT", &config.SASL{Mechanisms: []string{"SCRAM-SHA-256"}}
	cfg.Static["max.connections"] = "150"
	n, err := node.Start(t.Context(), cfg, options(t, crashfs.New()))
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	if served := greetOften(t, n.Ready().Kafka, 120); served != 100 {
		t.Errorf("connections of one host without a login = %d, want 100", served)
	}
	from := func(host string) (*client.Client, error) {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
		return client.NewWith(client.Config{Addrs: []string{n.Ready().Kafka}, Dial: dialer.DialContext, Login: client.Password("admin", firstPassword)})
	}
	for i := range 30 {
		c, err := from("127.0.0.2")
		if err == nil {
			defer func() { _ = c.Close() }()
			_, err = c.DescribeCluster(t.Context())
		}
		if err != nil {
			t.Fatalf("client %d of another host = %v, want no error", i+1, err)
		}
	}
}
