package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	mirrorsource "github.com/troupe-mq/troupe/cluster/source"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// briefly is enough time for an answer if the machine is idle.
const briefly = 200 * time.Millisecond

func TestStartingBrokerResetsKafkaClientsBelowTLS(t *testing.T) {
	a := newAuthority(t)
	n := &Node{open: make(chan struct{}), log: slog.New(slog.DiscardHandler)}
	useTLS, _ := serveTLS(t, a.listener("none"), n.log)
	_, address := startMux(t, func(m *mux) {
		useTLS(m)
		m.kafka = n.serveKafka
	})
	for id, want := range map[string]error{"app": syscall.ECONNRESET, wire.MirrorClientID: kerr.BrokerNotAvailable} {
		c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ClientID(id), kgo.RequestRetries(0),
			kgo.DialTLSConfig(a.client("")), kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha512Mechanism()))
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Ping(t.Context()); !errors.Is(err, want) {
			t.Errorf("error of the client %s = %v, want %v", id, err, want)
		}
		c.Close()
	}
}

func TestStartingBrokerReturnsErrorToClients(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{open: make(chan struct{}), log: slog.New(slog.DiscardHandler)}
	why := "no answer from broker1:7946"
	n.status.Store(&why)
	m := newMux(l, config.Listener{}, 100, n.serveKafka, n.serveNative, n.log)
	served := make(chan error, 1)
	go func() { served <- m.serve() }()
	defer func() {
		m.acceptor.close()
		if err := errors.Join(<-served, m.acceptor.wait(t.Context())); err != nil {
			t.Error(err)
		}
	}()

	// A native client retries until its deadline. Then it returns the last answer of the broker as an error.
	native, err := client.New(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = native.Close() }()
	for !errors.Is(err, wire.NotController) {
		ctx, cancel := context.WithTimeout(t.Context(), briefly)
		err = native.Reach(ctx)
		cancel()
		if t.Context().Err() != nil {
			t.Fatal(err)
		}
	}
	if !strings.Contains(err.Error(), why) {
		t.Errorf("error of a native client = %v, want %q", err, why)
	}

	foreign, err := kgo.NewClient(kgo.SeedBrokers(l.Addr().String()), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer foreign.Close()
	if err := foreign.Ping(t.Context()); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("error of a Kafka client = %v, want a reset of the connection", err)
	}

	mirror, err := mirrorsource.Open([]string{l.Addr().String()}, wire.MirrorLogin{})
	if err != nil {
		t.Fatal(err)
	}
	defer mirror.Close()
	_, err = mirror.Survey(t.Context(), func(string) bool { return true }, false)
	if !errors.Is(err, wire.BrokerNotAvailable) || !strings.Contains(err.Error(), "is starting") {
		t.Errorf("error of a mirror = %v, want that the source is starting", err)
	}
}
