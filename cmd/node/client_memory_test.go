package node_test

import (
	"context"
	"encoding/binary"
	"net"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// hungry runs clients that make a broker hold memory.
type hungry struct {
	t       *testing.T
	address string
	ctx     context.Context
	clients sync.WaitGroup
}

// each runs n clients until ctx ends. Each client connects and calls f, again and again.
func (h *hungry) each(n int, f func(c net.Conn)) {
	for range n {
		h.clients.Go(func() {
			for h.ctx.Err() == nil {
				c, err := net.Dial("tcp", h.address)
				if err != nil {
					h.t.Error(err)
					return
				}
				stop := context.AfterFunc(h.ctx, func() { _ = c.Close() })
				f(c)
				stop()
				_ = c.Close()
			}
		})
	}
}

func ask(c net.Conn, q kmsg.Request) (answered bool) {
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)); err != nil {
		return false
	}
	n, err := c.Read(make([]byte, 4096))
	return err == nil && n > 0
}

// expanding returns a batch of a few kilobytes whose records have 64 MiB when decompressed.
func expanding() []byte {
	var b record.Builder
	b.Reset(record.Zstd, 0, false)
	for i := range int64(64) {
		b.Append(time.Now().UnixMilli()+i, nil, make([]byte, 1<<20), nil)
	}
	return b.Finish(wire.NoProducer, -1, -1)
}

func TestClientsCannotExhaustMemory(t *testing.T) {
	slow.Test(t)
	n, err := node.Start(t.Context(), localConfig(t.TempDir()), node.Options{Memory: 128 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer stopBroker(t, n)
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Ready().Kafka), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	produce := func() {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	produce()
	c, err := net.Dial("tcp", n.Ready().Kafka)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	bomb := kmsg.NewPtrProduceRequest()
	bomb.Version, bomb.Acks, bomb.TimeoutMillis = 8, -1, 10_000
	bomb.Topics = []kmsg.ProduceRequestTopic{{Topic: "events", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: expanding()}}}}
	if !ask(c, bomb) {
		t.Fatal("the broker did not answer a Produce request with a compressed batch, want an answer")
	}

	ctx, cancel := context.WithCancel(t.Context())
	h := &hungry{t: t, address: n.Ready().Kafka, ctx: ctx}
	defer h.clients.Wait()
	defer cancel()
	half := append(binary.BigEndian.AppendUint32(nil, 32<<20), make([]byte, 16<<20)...)
	h.each(32, func(c net.Conn) {
		if ask(c, kmsg.NewPtrApiVersionsRequest()) {
			_, _ = c.Write(half)
			_, _ = c.Read(make([]byte, 1))
		}
	})
	h.each(8, func(c net.Conn) { // to find the newest timestamp, the broker decompresses the batch
		newest := kmsg.NewPtrListOffsetsRequest()
		newest.Version, newest.ReplicaID = 7, -1
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Timestamp, partition.CurrentLeaderEpoch = wire.MaxTimestamp, -1
		newest.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "events", Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}}
		ask(c, newest)
	})
	var most uint64
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}} // excludes garbage, whose amount depends on the load of the machine
	for began := time.Now(); time.Since(began) < 4*wire.StallTimeout; {
		produce()
		metrics.Read(live)
		most = max(most, live[0].Value.Uint64())
	}
	// The clients of this test run in the same process as the broker, so the heap may exceed the limit by 64 MiB.
	if most > 192<<20 {
		t.Errorf("memory limit of 128 MiB: largest live heap = %d MiB, want at most 192", most>>20)
	}
}
