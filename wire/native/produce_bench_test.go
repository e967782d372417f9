package native_test

import (
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/record"
)

// nullBackend drops produced batches, so that a benchmark measures only the listener.
type nullBackend struct {
	*nativetest.Broker

	later chan *wire.Produce // messages that another goroutine completes; if the channel is nil, Produce completes each message itself
}

func (b *nullBackend) Produce(p *wire.Produce) {
	if b.later != nil {
		b.later <- p
		return
	}
	complete(p)
}

func complete(p *wire.Produce) {
	p.Buffer.Release()
	p.Done.ProduceDone(p.Slot, wire.ProduceReply{Leader: wire.NoHint})
}

// batchOf returns a batch of the given size with records of 1 KiB.
func batchOf(kib int) []byte {
	var b record.Builder
	b.Reset(record.None, 0, false)
	for range kib {
		b.Append(time.Now().UnixMilli(), nil, make([]byte, 1024-70), nil)
	}
	return b.Finish(wire.NoProducer, -1, -1)
}

// BenchmarkProduce measures a produce request. The result includes the work of the client, but no work of a Backend. With
// actor=true, another goroutine completes the requests, like the actor of a replica.
func BenchmarkProduce(b *testing.B) {
	for _, actor := range []bool{false, true} {
		for _, kib := range []int{16, 1 << 10} {
			for _, window := range []int{1, 5} {
				b.Run(fmt.Sprintf("actor=%v/batch=%dKiB/inflight=%d", actor, kib, window), func(b *testing.B) {
					backend := &nullBackend{Broker: nativetest.New()}
					id := backend.CreateTopic("t", 1)
					if actor {
						backend.later = make(chan *wire.Produce, 100)
						go func() {
							for p := range backend.later {
								complete(p)
							}
						}()
						defer close(backend.later)
					}
					p := overTCP(b, backend).greet()
					frame := append(wire.AppendFrame(nil, 1, wire.KindProduce, produceTo(id), len(batchOf(kib))), batchOf(kib)...)
					answer := wire.AppendFrame(nil, 1, wire.KindProduce, &wire.ProduceReply{Leader: wire.NoHint}, 0)
					loop(b, p.net, frame, len(answer), window)
				})
			}
		}
	}
}

// loop sends one frame repeatedly. The parameter "window" is the maximum number of requests in flight, and answerBytes is
// the size of each answer.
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
