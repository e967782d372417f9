package actors

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

var (
	havocSeed  = flag.Uint64("havoc-seed", 1, "first seed of the tests with random faults")
	havocSeeds = flag.Int("havoc-seeds", 1, "number of seeds for the tests with random faults")
	havocLong  = flag.Bool("havoc-long", false, "cause twelve faults with each seed, not only four, while producers send more batches")
)

// havoc is a cluster with random faults: it breaks brokers, links, disks and actors while clients send requests.
// Time is virtual. The faults are in havoc_faults_test.go.
//
// A seed determines the faults, but not the exact run, because the Go scheduler decides which goroutine runs first.
// Package cluster/sim has exactly repeatable simulations of the rules. The tests here are for the actors that carry out
// the rules.
//
// With every third seed, the topic has durability=replicated, so its records are not fsynced before they are
// acknowledged. With these seeds, power cuts hit one machine at a time, and only while all replicas are in sync.
type havoc struct {
	*cluster
	rng        *mathrand.Rand
	name       string // name of the topic under test
	topic      wire.TopicID
	replicated bool // the topic has durability=replicated
	light      bool // the producers send few batches, even with -havoc-long, and none of havocLarge bytes

	mu    sync.Mutex
	acked []map[wire.Offset]string // acknowledged records by partition
	trace []string                 // faults with their times
}

const (
	havocBrokers    = 4
	havocPartitions = 3
	// havocInFlight is the number of batches that a producer sends before it waits for replies, with -havoc-long.
	havocInFlight = 5
	// In the first partition, the batch with sequence havocLargeAt has havocLarge bytes. With -havoc-long, each partition has
	// such a batch. It is larger than streamWindow in package replica. So the leader sends no other batch to a follower until
	// the follower has acknowledged the large one.
	havocLarge, havocLargeAt = 9 << 20, 200
)

func TestAcknowledgedRecordsSurviveRandomFaults(t *testing.T) {
	slow.Test(t)
	for n := range *havocSeeds {
		seed := *havocSeed + uint64(n)
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			explainHang(t)
			synctest.Test(t, func(t *testing.T) {
				h := &havoc{
					cluster: (&cluster{t: t, journalBytes: 64 << 10}).found(havocBrokers), rng: seeded(seed), name: "orders", replicated: seed%3 == 0,
					acked: make([]map[wire.Offset]string, havocPartitions),
				}
				defer h.end()
				defer h.logTrace()
				if seed%2 == 0 {
					h.net.limitQueues(4)
				}
				h.create()
				ctx, stop := context.WithCancel(t.Context())
				var producers sync.WaitGroup
				defer func() {
					stop()
					producers.Wait()
				}()
				h.startProducers(ctx, &producers)
				producers.Go(func() { h.disturb(ctx) })
				h.breakThings()
				h.settled()
				if !h.replicated {
					h.killAllWithTails()
				}
				time.Sleep(5 * time.Second)
				stop()
				producers.Wait()
				h.check()
				if !h.replicated {
					h.expectJournalsUsed()
				}
			})
		})
	}
}

// create creates the topic under test.
func (h *havoc) create() {
	h.t.Helper()
	h.awaitReady()
	durability, largest := "fsync", "20000000"
	if h.replicated {
		durability = "replicated"
	}
	created := h.any().CreateTopics(h.t.Context(), []wire.NewTopic{{
		Name: "orders", Partitions: havocPartitions, ReplicationFactor: 3,
		Configs: []wire.ConfigValue{{Name: "durability", Value: &durability}, {Name: "max.message.bytes", Value: &largest}},
	}}, false)
	if created[0].Err != nil {
		h.t.Fatal(created[0].Err)
	}
	h.topic = created[0].ID
	h.settled()
}

// settled waits until all replicas are in sync and no reassignment is under way.
func (h *havoc) settled() {
	h.t.Helper()
	h.awaitAtMost(time.Minute, "all replicas are in sync", func() bool {
		for _, b := range h.members {
			for n := range int32(havocPartitions) {
				p, ok := b.View().Partition(h.topic, n)
				if !ok || p.Leader == wire.NoBroker || len(p.ISR) != 3 || len(p.Replicas) != 3 || len(p.Adding)+len(p.Removing) > 0 {
					return false
				}
			}
		}
		return true
	})
}

// logTrace logs the faults with their times if the test has failed. It also logs the partitions in the image of each broker.
func (h *havoc) logTrace() {
	if !h.t.Failed() {
		return
	}
	for _, line := range h.trace {
		h.t.Log(line)
	}
	for _, id := range slices.Sorted(maps.Keys(h.members)) {
		b := h.members[id]
		h.t.Logf("broker %d: controller %d, reason why it is not ready: %v", id, b.View().Controller(), b.Ready())
		for n := range int32(havocPartitions) {
			if p, ok := b.View().Partition(h.topic, n); ok {
				h.t.Logf("    %+v", p)
			}
		}
	}
}

// note adds a line to the trace.
func (h *havoc) note(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.trace = append(h.trace, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

// flight is a batch that has not been acknowledged yet.
type flight struct {
	sequence wire.Sequence
	value    string
	reply    wire.ProduceReply
	answered bool
}

func (f *flight) acknowledged() bool { return f.answered && f.reply.Err == nil }

// startProducers starts a producer for each partition. The producers stop when ctx ends.
func (h *havoc) startProducers(ctx context.Context, producers *sync.WaitGroup) {
	for n := range int32(havocPartitions) {
		h.acked[n] = make(map[wire.Offset]string)
		producers.Go(func() { h.produce(ctx, n) })
	}
}

// produce is an idempotent producer. It sends several batches at a time, and repeats them in order until they are
// acknowledged. It sends the first batch alone, so that the leader knows the producer when the others arrive.
func (h *havoc) produce(ctx context.Context, partition int32) {
	producer := wire.ProducerID(1000 + partition)
	var flights []*flight
	pause, inFlight := 25*time.Millisecond, havocInFlight
	if h.light || !*havocLong {
		pause, inFlight = 50*time.Millisecond, 2
	}
	for sequence := wire.Sequence(0); ctx.Err() == nil; {
		time.Sleep(pause)
		for alone := sequence <= 1; len(flights) == 0 || !alone && len(flights) < inFlight; sequence++ {
			flights = append(flights, &flight{sequence: sequence, value: fmt.Sprintf("%d/%d", partition, sequence)})
		}
		if !h.try(partition, producer, flights) {
			continue
		}
		for len(flights) > 0 && flights[0].acknowledged() {
			h.record(partition, flights[0])
			flights = flights[1:]
		}
		if len(flights) > 0 && flights[0].answered && !wire.Code(flights[0].reply.Err).Retriable() {
			h.t.Errorf("reply to batch %s in partition %d = %v, want no error or a retriable one", flights[0].value, partition, flights[0].reply.Err)
			return
		}
	}
}

// record stores an acknowledged batch for the final check.
func (h *havoc) record(partition int32, f *flight) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if other, taken := h.acked[partition][f.reply.BaseOffset]; taken {
		h.t.Errorf("batches acknowledged at offset %d = %s and %s, want only one", f.reply.BaseOffset, other, f.value)
	}
	h.acked[partition][f.reply.BaseOffset] = f.value
}

// try sends batches to the leader and waits for the replies. It returns false if the partition has no leader.
func (h *havoc) try(partition int32, producer wire.ProducerID, flights []*flight) bool {
	leader := h.leaderOf(h.topic, partition)
	if leader == nil {
		return false
	}
	replies := make([]produceDone, len(flights))
	for i, f := range flights {
		value := []byte(f.value)
		if f.sequence == havocLargeAt && !h.light && (partition == 0 || *havocLong) {
			value = append(value, make([]byte, havocLarge)...)
		}
		var b record.Builder
		b.Append(time.Now().UnixMilli(), nil, value, nil)
		replies[i] = make(produceDone, 1)
		leader.Produce(&wire.Produce{
			Topic: h.topic, Partition: partition, Acks: wire.AcksAll, Batches: b.Finish(producer, 0, f.sequence), Done: replies[i],
			Deadline: leader.now().Add(3 * time.Second),
		})
	}
	for i, f := range flights {
		select {
		case f.reply = <-replies[i]:
			f.answered = true
		case <-time.After(30 * time.Second):
			f.answered = false
			h.t.Errorf("batch %s in partition %d got no reply within 30s, want one within its deadline of 3s", f.value, partition)
		}
	}
	return true
}

// leaderOf returns the leader in the highest leader epoch that any broker knows, or nil if this leader does not run.
func (h *havoc) leaderOf(topic wire.TopicID, partition int32) *testBroker {
	newest := wire.Partition{Leader: wire.NoBroker, LeaderEpoch: wire.NoEpoch}
	h.cluster.mu.Lock()
	defer h.cluster.mu.Unlock()
	for _, b := range h.members {
		if p, _ := b.View().Partition(topic, partition); p.LeaderEpoch > newest.LeaderEpoch {
			newest = p
		}
	}
	return h.members[newest.Leader]
}

// check reads all replicas at the end of a test. All replicas of a partition must have the same bytes. Each batch must
// appear once and in order, and each acknowledged batch must be at its offset.
func (h *havoc) check() {
	for n := range int32(havocPartitions) {
		leader := h.leader(h.topic, n)
		p, _ := leader.View().Partition(h.topic, n)
		end := leader.partitions.View(h.topic, n).HighWatermark
		h.await("all replicas have all records", func() bool {
			for _, id := range p.Replicas {
				if h.members[id].partitions.Find(h.topic, n).Log().EndOffset() != end {
					return false
				}
			}
			return true
		})
		whole := h.read(leader, n, end)
		for _, id := range p.Replicas {
			b := h.members[id]
			if !bytes.Equal(whole, h.read(b, n, end)) {
				h.t.Errorf("partition %d has different bytes on brokers %d and %d, want the same", n, leader.cfg.ID, id)
			}
		}
		h.checkRecords(n, whole)
	}
}

// read returns the bytes of a replica's log, from offset 0 up to the offset "end".
func (h *havoc) read(b *testBroker, partition int32, end wire.Offset) (whole []byte) {
	log := b.partitions.Find(h.topic, partition).Log()
	for from := wire.Offset(0); from < end; {
		buffer, next, _, err := log.ReadBuffer(from, end, 1<<20)
		if err != nil {
			h.t.Fatal(err)
		}
		whole = append(whole, buffer.Bytes...)
		buffer.Release()
		from = next
	}
	return whole
}

// checkRecords checks that the log has each batch once and in order, and each acknowledged batch at its offset.
func (h *havoc) checkRecords(partition int32, whole []byte) {
	found := make(map[wire.Offset]string)
	for sequence := 0; len(whole) > 0; sequence++ {
		head, batch, rest, err := record.Next(whole)
		if err != nil {
			h.t.Fatal(err)
		}
		value := fmt.Sprintf("%d/%d", partition, sequence)
		if !bytes.Contains(batch, []byte(value)) || int(head.BaseSequence) != sequence {
			h.t.Fatalf("sequence at offset %d of partition %d = %d, want %d in a batch with the text %s: "+
				"a batch is lost, duplicate or out of order",
				head.BaseOffset, partition, head.BaseSequence, sequence, value)
		}
		found[head.BaseOffset] = value
		whole = rest
	}
	if len(h.acked[partition]) < 10 {
		h.t.Errorf("acknowledged batches in partition %d = %d, want at least 10", partition, len(h.acked[partition]))
	}
	for offset, value := range h.acked[partition] {
		if found[offset] != value {
			h.t.Errorf("batch at offset %d of partition %d = %q, want %q, which was acknowledged there", offset, partition, found[offset], value)
		}
	}
}

func seeded(seed uint64) *mathrand.Rand { return mathrand.New(mathrand.NewPCG(seed, 0)) }
