package kafka

import (
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// nullBackend drops produced batches, so that a benchmark measures only the listener.
type nullBackend struct {
	*fakeBackend
	later chan *wire.Produce // messages that another goroutine completes, as an actor would; if the channel is nil, Produce completes each message itself
}

func (b *nullBackend) Produce(p *wire.Produce) {
	if b.later != nil {
		b.later <- p
		return
	}
	b.done(p)
}

func (*nullBackend) done(p *wire.Produce) {
	p.Buffer.Release()
	p.Done.ProduceDone(p.Slot, wire.ProduceReply{Leader: wire.NoHint})
}

// actor completes messages until the channel is closed.
func (b *nullBackend) actor() {
	for p := range b.later {
		b.done(p)
	}
}

// loop sends one frame repeatedly. The parameter "window" limits the requests in flight, and answerBytes is the size of each
// answer.
func loop(b *testing.B, client net.Conn, frame []byte, answerBytes, window int) {
	b.Helper()
	in := make([]byte, answerBytes)
	b.SetBytes(int64(len(frame)))
	b.ReportAllocs()
	flying := 0
	for b.Loop() {
		if _, err := client.Write(frame); err != nil {
			b.Fatal(err)
		}
		if flying++; flying == window {
			if _, err := io.ReadFull(client, in); err != nil {
				b.Fatal(err)
			}
			flying--
		}
	}
	for ; flying > 0; flying-- {
		if _, err := io.ReadFull(client, in); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkProduce measures a Produce request. The result includes the work of the client, but no work of a Backend.
func BenchmarkProduce(b *testing.B) {
	for _, actor := range []bool{false, true} {
		for _, size := range []int{16 << 10, 1 << 20} {
			for _, window := range []int{1, 5} {
				b.Run(fmt.Sprintf("actor=%v/batch=%dKiB/inflight=%d", actor, size>>10, window), func(b *testing.B) {
					fake, topic := fakeBroker()
					backend := &nullBackend{fakeBackend: fake}
					if actor {
						backend.later = make(chan *wire.Produce, 100)
						go backend.actor()
						defer close(backend.later)
					}
					h := start(b, fake)
					h.Server.backend = backend
					client := h.dial(b)
					_ = client.net.SetDeadline(noDeadline)
					client.ask(kmsg.NewPtrApiVersionsRequest())
					q := produceOf(9, topic, -1, batchOf(size/1024, 1024-70))
					frame := frameOf(q, 1)
					client.write(frame)
					_, body, err := client.read()
					if err != nil {
						b.Fatal(err)
					}
					loop(b, client.net, frame, len(body)+8, window)
				})
			}
		}
	}
}

// The listener allocates only one slice, which has the messages for the Backend. The test allows 3 allocations, because
// pools drop some of their objects under the race detector.
func TestProduceRequestAllocatesAtMostThreeTimes(t *testing.T) {
	fake, topic := fakeBroker()
	s := New(DefaultConfig(), &nullBackend{fakeBackend: fake}, quiet, NewMetrics(nil), now)
	for _, version := range []int16{3, 9, 13} {
		frame := frameOf(produceOf(version, topic, -1, batchOf(15, 1000), batchOf(15, 1000)), 1)
		c := newConn(s, discard{}, plainClient, nil)
		serve := func() {
			c.in.chunk = wire.NewBuffer(chunkBytes)
			c.in.end = copy(c.in.chunk.Bytes, frame)
			f, err := c.in.next()
			if err == nil {
				err = c.serveFrame(f)
				c.answerBurst(true)
			}
			if err != nil {
				t.Fatal(err)
			}
			f.buffer.Release()
			c.in.close()
		}
		serve()
		if got := testing.AllocsPerRun(200, serve); got > 3 {
			t.Errorf("version %d: allocations for a request of two partitions = %v, want at most 3", version, got)
		}
	}
}

// discard is a connection that drops all writes.
type discard struct{ net.Conn }

func (discard) Write(b []byte) (int, error) { return len(b), nil }
