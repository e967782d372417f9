package client_test

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
)

// broker starts an in-memory broker for an example, with a topic "clicks" that has a record for each value.
func broker(values ...string) (addr string, stop func()) {
	b := nativetest.New()
	b.CreateTopic("clicks", 1)
	addr, stop = start(b)
	if len(values) == 0 {
		return addr, stop
	}
	c, err := client.New(addr)
	if err != nil {
		panic(err)
	}
	defer func() { _ = c.Close() }()
	p, err := c.NewProducer()
	if err != nil {
		panic(err)
	}
	for _, v := range values {
		if _, err := p.ProduceSync(context.Background(), client.Record{Topic: "clicks", Value: []byte(v)}); err != nil {
			panic(err)
		}
	}
	return addr, stop
}

// start makes a broker reachable over TCP until stop is called.
func start(b *nativetest.Broker) (addr string, stop func()) { return startWith(b, native.Metrics{}) }

func startWith(b *nativetest.Broker, metrics native.Metrics) (addr string, stop func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	b.Advertise("127.0.0.1", int32(l.Addr().(*net.TCPAddr).Port))
	s := native.New(native.DefaultConfig(), b, b, slog.New(slog.DiscardHandler), metrics, time.Now)
	shutDown := nativetest.Serve(s, l)
	return l.Addr().String(), func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := shutDown(ctx); err != nil {
			panic(err)
		}
	}
}

// serve makes a broker reachable over TCP until the test ends.
func serve(t testing.TB, b *nativetest.Broker) (addr string) {
	t.Helper()
	addr, stop := start(b)
	t.Cleanup(stop)
	return addr
}

// connect returns a client that is closed when the test ends.
func connect(t testing.TB, addrs ...string) *client.Client {
	t.Helper()
	c, err := client.New(addrs...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}
