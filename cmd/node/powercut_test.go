package node_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/cmd/node"
	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire/slow"
)

var (
	powerCuts = flag.Int("power-cuts", 8, "number of power cuts")
	powerSeed = flag.Uint64("power-seed", 0, "seed of an earlier run, to repeat its choices; 0 takes a new seed")
)

// A Kafka client produces to a broker on a file system that loses unsynced data at each power cut. After each power cut, every
// acknowledged record must exist once, at the offset that the broker has acknowledged.
func TestPowerCutsLoseNoAcknowledgedRecord(t *testing.T) {
	slow.Test(t)
	if lost := cutPower(t, "fsync", *powerCuts, cmp.Or(*powerSeed, rand.Uint64())); lost != nil {
		t.Fatal(lost)
	}
}

// With durability=replicated, the broker acknowledges records before the fsync. So power cuts must lose some of them.
func TestPowerCutsLoseRecordAcknowledgedBeforeFsync(t *testing.T) {
	if lost := cutPower(t, "replicated", 20, cmp.Or(*powerSeed, 1)); lost == nil {
		t.Fatal("acknowledged records that 20 power cuts lost = 0, want at least 1: otherwise TestPowerCutsLoseNoAcknowledgedRecord proves nothing")
	}
}

const (
	powerPartitions = 3
	cutsPerTopic    = 25 // power cuts before the test starts a new topic; reading back a long topic would be slow
)

// powerRun is a broker that restarts after each power cut.
type powerRun struct {
	t     *testing.T
	rng   *rand.Rand
	disk  *crashfs.FS
	topic string
	acked []kgo.Record // acknowledged records of the current topic, unordered
	sent  int
}

// cutPower runs a broker and a producer, and cuts the power several times. After each restart, it checks the log. If records were
// lost or changed, cutPower stops and returns an error.
func cutPower(t *testing.T, durability string, cuts int, seed uint64) error {
	t.Logf("replay with -run PowerCuts -power-cuts %d -power-seed %d", cuts, seed)
	r := &powerRun{t: t, rng: rand.New(rand.NewPCG(seed, 0)), disk: crashfs.New()}
	for cut := range cuts {
		n := r.start(cut)
		if err := r.check(n); err != nil {
			r.abandon(n)
			return fmt.Errorf("after power cut %d (seed %d): %w", cut, seed, err)
		}
		if cut%cutsPerTopic == 0 {
			r.newTopic(n, cut, durability)
		}
		after := r.produceUntilTheCut(n)
		r.abandon(n)
		r.disk = after
	}
	n := r.start(cuts)
	defer r.abandon(n)
	if err := r.check(n); err != nil {
		return fmt.Errorf("after the last power cut (seed %d): %w", seed, err)
	}
	t.Logf("%d records were sent between %d power cuts", r.sent, cuts)
	return nil
}

func (r *powerRun) start(boot int) *node.Node {
	r.t.Helper()
	cfg := config.Default()
	cfg.Data, cfg.Listeners, cfg.Cluster, cfg.Admin = []string{"/data"}, config.ListenAt("127.0.0.1:0"), "127.0.0.1:0", config.AdminOff
	n, err := node.Start(r.t.Context(), cfg, node.Options{FS: r.disk, BootID: "boot-" + strconv.Itoa(boot)})
	if err != nil {
		r.t.Fatalf("start %d returned %v, want a running broker", boot, err)
	}
	return n
}

// abandon stops a broker. It ignores errors, because the disk fails if the power was cut.
func (r *powerRun) abandon(n *node.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := n.Stop(ctx); errors.Is(err, context.DeadlineExceeded) {
		r.t.Fatalf("Stop after a power cut returned %v, want an end within 10s", err)
	}
}

func (r *powerRun) client(n *node.Node, opts ...kgo.Opt) *kgo.Client {
	r.t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(n.Ready().Kafka), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 5 * time.Millisecond }), kgo.MetadataMinAge(10 * time.Millisecond),
	}, opts...)...)
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

func (r *powerRun) newTopic(n *node.Node, cut int, durability string) {
	r.t.Helper()
	c := r.client(n)
	defer c.Close()
	admin := kadm.NewClient(c)
	if r.topic != "" {
		if _, err := admin.DeleteTopic(r.t.Context(), r.topic); err != nil {
			r.t.Fatal(err)
		}
	}
	r.topic, r.acked = "topic-"+strconv.Itoa(cut), nil
	segment := "1048576" // the smallest size, so that power cuts also hit the start of a new segment
	if _, err := admin.CreateTopic(r.t.Context(), powerPartitions, 1, map[string]*string{"durability": &durability, "segment.bytes": &segment}, r.topic); err != nil {
		r.t.Fatal(err)
	}
}

// produceUntilTheCut sends records without pause, keeps the acknowledged ones, and cuts the power after a random disk operation.
// It returns the disk after the power cut.
func (r *powerRun) produceUntilTheCut(n *node.Node) *crashfs.FS {
	var after *crashfs.FS
	cut := make(chan struct{})
	disk := r.disk
	disk.AfterStep(disk.Steps()+1+r.rng.Int64N(120), func() {
		after = disk.Crash(r.rng)
		close(cut)
	})
	c := r.client(n, kgo.ProducerLinger(0), kgo.MaxBufferedRecords(64), kgo.ProducerBatchMaxBytes(256<<10), kgo.UnknownTopicRetries(1))
	ctx, cancel := context.WithCancel(r.t.Context())
	var mu sync.Mutex
	var producing, answered sync.WaitGroup
	producing.Go(func() {
		for ctx.Err() == nil {
			r.sent++
			value := fmt.Appendf(nil, "%d %0*d", r.sent, r.sent*r.sent*7919%50_000, 0)
			answered.Add(1)
			c.Produce(ctx, &kgo.Record{Topic: r.topic, Partition: int32(r.sent % powerPartitions), Value: value}, func(rec *kgo.Record, err error) {
				defer answered.Done()
				if err == nil {
					mu.Lock()
					r.acked = append(r.acked, *rec)
					mu.Unlock()
				}
			})
		}
	})
	<-cut
	cancel()
	producing.Wait()
	c.Close()
	answered.Wait() // franz-go may call the last callbacks of Produce after Close has returned
	return after
}

// endOffsets repeats its request while a partition returns OFFSET_NOT_AVAILABLE. After a restart, the leader may return this
// error until it has fsynced its log. Before that, it does not know how much of the log is committed.
func endOffsets(ctx context.Context, admin *kadm.Client, topic string) (kadm.ListedOffsets, error) {
	for {
		listed, err := admin.ListEndOffsets(ctx, topic)
		if err != nil || !errors.Is(listed.Error(), kerr.OffsetNotAvailable) {
			return listed, err
		}
	}
}

// check reads the whole topic and compares it with the acknowledged records.
func (r *powerRun) check(n *node.Node) error {
	if len(r.acked) == 0 {
		return nil
	}
	type place struct {
		partition int32
		offset    int64
	}
	expected := make(map[place]string, len(r.acked))
	ends := make(map[int32]int64)
	for _, rec := range r.acked {
		at := place{rec.Partition, rec.Offset}
		if other, twice := expected[at]; twice {
			return fmt.Errorf("two records were acknowledged at %+v: %.20q and %.20q", at, other, rec.Value)
		}
		expected[at] = string(rec.Value)
		ends[rec.Partition] = max(ends[rec.Partition], rec.Offset+1)
	}
	c := r.client(n)
	defer c.Close()
	listed, err := endOffsets(r.t.Context(), kadm.NewClient(c), r.topic)
	if err != nil {
		return err
	}
	start := make(map[int32]kgo.Offset)
	left := 0
	for partition, end := range ends {
		o, ok := listed.Lookup(r.topic, partition)
		if !ok {
			return fmt.Errorf("end offset of partition %d is missing in the answer", partition)
		}
		if o.Err != nil {
			return fmt.Errorf("end offset of partition %d cannot be read: %w", partition, o.Err)
		}
		if o.Offset < end {
			return fmt.Errorf("partition %d ends at %d, but offset %d was acknowledged", partition, o.Offset, end-1)
		}
		start[partition] = kgo.NewOffset().At(0)
		left += int(o.Offset)
	}
	seen := make(map[string]place, left)
	c.AddConsumePartitions(map[string]map[int32]kgo.Offset{r.topic: start})
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	for left > 0 {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			return fmt.Errorf("%d records cannot be read: %w", left, err)
		}
		fetches.EachRecord(func(rec *kgo.Record) {
			left--
			at := place{rec.Partition, rec.Offset}
			if want, ok := expected[at]; ok && want != string(rec.Value) {
				err = fmt.Errorf("record at %+v = %.20q, but %.20q was acknowledged there", at, rec.Value, want)
			}
			if other, twice := seen[string(rec.Value)]; twice {
				err = fmt.Errorf("record %.20q was read twice, at %+v and at %+v", rec.Value, other, at)
			}
			seen[string(rec.Value)] = at
			delete(expected, at)
		})
		if err != nil {
			return err
		}
	}
	if len(expected) > 0 {
		return fmt.Errorf("%d acknowledged records are missing", len(expected))
	}
	return nil
}
