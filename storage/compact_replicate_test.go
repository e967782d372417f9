package storage

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// follow copies the missing batches from the leader's log to the follower's.
func follow(t *testing.T, leader, follower *Log, maxBytes int) {
	t.Helper()
	for follower.EndOffset() < leader.EndOffset() {
		from := follower.EndOffset()
		b, next, epoch, err := leader.ReadBuffer(from, leader.EndOffset(), maxBytes)
		if err != nil || b == nil {
			t.Fatalf("read at %d of %d returned %v, want records", from, leader.EndOffset(), err)
		}
		end, err := follower.AppendReplicated(b.Bytes)
		b.Release()
		if err != nil || end != next || follower.LastEpoch() != epoch {
			t.Fatalf("replication from %d ended at %d in epoch %d, %v; want %d in epoch %d", from, end, follower.LastEpoch(), err, next, epoch)
		}
	}
}

// compactedLeader returns a compacted log, which has gaps between its offsets. Only the last two
// records are not compacted yet.
func compactedLeader(t *testing.T, rng *rand.Rand) *keyedLog {
	t.Helper()
	k := openKeyedLog(t, memoryDir(t), quickFS{}, compactedConfig())
	for i := range 120 {
		k.codec = record.Codec(rng.IntN(5))
		k.put(fmt.Sprintf("k%d=%d", rng.IntN(9), i), fmt.Sprintf("k%d=%d", rng.IntN(9), i))
		if rng.IntN(20) == 0 {
			k.epoch++
		}
	}
	k.settleAll()
	k.clean(1 << 20)
	k.put("k1=last", "k2=last")
	return k
}

func TestFollowerCopiesGapsAndEpochsOfCompactedLog(t *testing.T) {
	slow.Test(t)
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 2))
		leader := compactedLeader(t, rng)
		path := memoryDir(t)
		cfg := testLogConfig()
		cfg.SegmentBytes = 300 + rng.Int64N(3000)
		d := openDir(t, path)
		follower := openLog(t, d, cfg)
		follow(t, leader.Log, follower, 1+rng.IntN(900))
		want := readAll(t, leader.Log, 1<<20)
		if got := readAll(t, follower, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("follower's log = %d bytes that differ from the leader's %d, want equal logs", len(got), len(want))
		}
		if got, want := follower.Epochs(), leader.Epochs(); !slices.Equal(got, want) {
			t.Fatalf("epochs of the follower's log = %v, want the leader's %v", got, want)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		follower = openLog(t, openDir(t, path), cfg)
		if got := readAll(t, follower, 1<<20); !bytes.Equal(got, want) {
			t.Fatalf("follower's log after it was opened again = %d bytes that differ from the leader's %d, want equal logs", len(got), len(want))
		}
		if damage, err := Verify(disk.OSFS{}, path); err != nil || len(damage) > 0 {
			t.Fatalf("Verify found %v, %v; want no damage", damage, err)
		}
	}
}

func TestFetchInGapReturnsNextBatch(t *testing.T) {
	k := compactedLeader(t, rand.New(rand.NewPCG(3, 3)))
	type extent struct{ base, next wire.Offset }
	var batches []extent
	for rest := readAll(t, k.Log, 1<<20); len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		if err != nil {
			t.Fatal(err)
		}
		batches = append(batches, extent{h.BaseOffset, h.NextOffset()})
		rest = after
	}
	gaps, i := 0, 0
	for offset := wire.Offset(0); offset < k.EndOffset(); offset++ {
		if offset >= batches[i].next {
			i++
		}
		if offset < batches[i].base {
			gaps++
		}
		b, _, _, err := k.ReadBuffer(offset, k.EndOffset(), 1)
		if err != nil {
			t.Fatal(err)
		}
		if h, err := record.ParseHeader(b.Bytes); err != nil || h.BaseOffset != batches[i].base {
			t.Fatalf("fetch at %d returned the batch at %d, %v; want the batch at %d", offset, h.BaseOffset, err, batches[i].base)
		}
		b.Release()
	}
	if gaps == 0 {
		t.Fatal("gaps in the compacted log = 0, want at least 1")
	}
}

func TestFollowerCopiesRecordsAgainAfterTruncationOfCompactedLog(t *testing.T) {
	slow.Test(t)
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 4))
		leader := compactedLeader(t, rng)
		truncations := make(chan Truncated, 1)
		cfg := compactedConfig()
		cfg.Truncated = func(c Truncated) { truncations <- c }
		d := openDir(t, memoryDir(t))
		follower := openLog(t, d, cfg)
		follow(t, leader.Log, follower, 500)
		syncLog(t, follower)
		follower.SetHighWatermark(follower.EndOffset())
		d.keeper.tick()
		if err := follower.compact(testNow, 1<<20, unpaced); err != nil { // the follower compacts its log independently of the leader
			t.Fatal(err)
		}
		to := 1 + wire.Offset(rng.Int64N(int64(leader.EndOffset())))
		follower.RequestTruncate(to, false)
		c := <-truncations
		// The cleaned offset must not be above the new end, since the records that are copied next are not compacted.
		if c.Err != nil || c.End > to || follower.CleanedOffset() > c.End {
			t.Fatalf("outcome of the truncation to %d = %+v, cleaned offset %d; want an end of at most %[1]d, and a cleaned offset of at most the end", to, c, follower.CleanedOffset())
		}
		if epoch := leader.EpochEnd(c.LastEpoch); epoch.EndOffset < c.End || epoch.LeaderEpoch != c.LastEpoch {
			t.Fatalf("outcome of the truncation = %+v, want an end that the leader has in the same epoch, %+v", c, epoch)
		}
		follow(t, leader.Log, follower, 500)
		present := map[string]string{}
		for rest := readAll(t, follower, 1<<20); len(rest) > 0; {
			_, batch, after, err := record.Next(rest)
			if err == nil {
				err = record.Iterate(batch, 1<<20, func(r record.Record) error {
					present[string(r.Key)] = string(r.Value)
					return nil
				})
			}
			if err != nil {
				t.Fatal(err)
			}
			rest = after
		}
		latest := map[string]string{}
		for _, r := range leader.read() {
			latest[r.key] = r.value
		}
		for key, want := range latest {
			if present[key] != want {
				t.Fatalf("key %s has value %q at the follower, want %q", key, present[key], want)
			}
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
