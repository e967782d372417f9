package native_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/record"
)

// rawClient sends and reads single frames, which may be invalid.
type rawClient struct {
	t      testing.TB
	net    net.Conn
	frames *wire.FrameReader
	next   uint32
}

// plainClient is a client of the listener that every broker has by default.
var plainClient = wire.Caller{Principal: wire.Anonymous, Host: "127.0.0.1", Listener: wire.DefaultListener}

// bubble runs a test in virtual time with a server. It fails the test if the server leaves a goroutine behind.
func bubble(t *testing.T, change func(*native.Config), f func(t *testing.T, b *nativetest.Broker, s *native.Server, connect func() *rawClient)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := nativetest.New()
		b.Advertise("localhost", 9092)
		cfg := native.DefaultConfig()
		if change != nil {
			change(&cfg)
		}
		if err := cfg.Validate(); err != nil {
			t.Fatal(err)
		}
		s := native.New(cfg, b, b, slog.New(slog.DiscardHandler), native.Metrics{}, time.Now)
		var serving sync.WaitGroup
		f(t, b, s, func() *rawClient {
			near, far := net.Pipe()
			serving.Go(func() { s.ServeConn(far, plainClient, nil) })
			return newRawClient(t, near)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_ = s.Shutdown(ctx)
		serving.Wait()
	})
}

func newRawClient(t testing.TB, nc net.Conn) *rawClient {
	p := &rawClient{t: t, net: nc, frames: wire.NewFrameReader(nc, 1<<30)}
	t.Cleanup(func() { _ = nc.Close() })
	return p
}

func (p *rawClient) write(b ...byte) {
	p.t.Helper()
	if _, err := p.net.Write(b); err != nil {
		p.t.Fatalf("write returned %v, want no error", err)
	}
}

// greet sends a valid greeting and checks the answer.
func (p *rawClient) greet() *rawClient {
	p.t.Helper()
	return p.greetBroker(1)
}

func (p *rawClient) greetBroker(id wire.BrokerID) *rawClient {
	p.t.Helper()
	p.write(wire.AppendFrame(wire.Magic[:], 0, wire.KindGreeting, &wire.Greeting{MinProtocol: 1, MaxProtocol: 1, Software: "test"}, 0)...)
	var welcome wire.Welcome
	p.magic()
	p.parse(p.read(), wire.KindGreeting, &welcome)
	if welcome.Protocol != 1 || welcome.Broker != id || welcome.MaxFrame == 0 {
		p.t.Errorf("welcome = %+v, want protocol 1, broker %d and a limit for frames", welcome, id)
	}
	p.frames.Limit(1 << 30)
	return p
}

func (p *rawClient) magic() {
	p.t.Helper()
	var magic [4]byte
	if _, err := io.ReadFull(p.net, magic[:]); err != nil || magic != wire.Magic {
		p.t.Fatalf("the answer begins with % x, %v, want the magic", magic, err)
	}
}

// send sends a request and returns its correlation id.
func (p *rawClient) send(kind wire.Kind, m wire.Message, payload ...byte) uint32 {
	p.t.Helper()
	p.next++
	p.write(append(wire.AppendFrame(nil, p.next, kind, m, len(payload)), payload...)...)
	return p.next
}

// read reads one frame. The frame remains valid, since its buffer is never released.
func (p *rawClient) read() wire.Frame {
	p.t.Helper()
	buf, err := p.frames.Next()
	if err != nil {
		p.t.Fatalf("read returned %v, want a frame", err)
	}
	f, err := wire.ParseFrame(buf.Bytes)
	if err != nil {
		p.t.Fatal(err)
	}
	return f
}

func (p *rawClient) parse(f wire.Frame, kind wire.Kind, m wire.Message) {
	p.t.Helper()
	if f.Kind != kind {
		p.t.Fatalf("kind of the answer = %s, want %s", f.Kind, kind)
	}
	if err := wire.Parse(f.Body, m); err != nil {
		p.t.Fatal(err)
	}
}

// ask sends a request and reads its answer, which must be the next frame.
func (p *rawClient) ask(kind wire.Kind, req, reply wire.Message, payload ...byte) wire.Frame {
	p.t.Helper()
	id := p.send(kind, req, payload...)
	f := p.read()
	if f.Correlation != id {
		p.t.Fatalf("the answer is for request %d, want %d", f.Correlation, id)
	}
	p.parse(f, kind, reply)
	return f
}

// refused reads an answer with an error for the whole request, and checks its code.
func (p *rawClient) refused(id uint32, code wire.ErrorCode) {
	p.t.Helper()
	var failure wire.Failure
	f := p.read()
	p.parse(f, wire.KindFailed, &failure)
	if f.Correlation != id || !errors.Is(failure.Err, code) {
		p.t.Errorf("request %d failed with %v, want request %d and %v", f.Correlation, failure.Err, id, code)
	}
}

// gone fails the test unless the server has closed the connection.
func (p *rawClient) gone() {
	p.t.Helper()
	if _, err := p.frames.Next(); !errors.Is(err, io.EOF) {
		p.t.Errorf("read returned %v, want EOF from a closed connection", err)
	}
}

// goneAfter fails the test unless the server closes the connection after exactly this virtual time.
func (p *rawClient) goneAfter(want time.Duration) {
	p.t.Helper()
	began := time.Now()
	p.gone()
	if took := time.Since(began); took != want {
		p.t.Errorf("connection closed after %v, want %v", took, want)
	}
}

// alive checks that the connection still answers a ping.
func (p *rawClient) alive() {
	p.t.Helper()
	p.ask(wire.KindPing, &wire.Empty{}, &wire.Empty{})
}

// batch returns a record batch with one record.
func batch(value string) []byte {
	var b record.Builder
	b.Reset(record.None, 0, false)
	b.Append(time.Now().UnixMilli(), nil, []byte(value), nil)
	return b.Finish(wire.NoProducer, -1, -1)
}

func produceTo(topic wire.TopicID) *wire.ProduceRequest {
	return &wire.ProduceRequest{Topic: topic, Acks: wire.AcksAll, Timeout: time.Second}
}

func fetchOf(topic wire.TopicID, offset wire.Offset, wait time.Duration) *wire.FetchRequest {
	return &wire.FetchRequest{MaxWait: wait, MinBytes: 1, MaxBytes: 1 << 20, Partitions: []wire.Fetch{{
		Topic: topic, FetchOffset: offset, MaxBytes: 1 << 20, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch,
	}}}
}
