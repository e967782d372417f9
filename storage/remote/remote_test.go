package remote

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// pairs is a log with one record in each batch, and two batches in each segment. A record's timestamp is its offset.
type pairs struct {
	emptyBelow wire.Offset // compaction has removed the records below this offset
}

func batchAt(offset wire.Offset) []byte {
	var b record.Builder
	b.Append(int64(offset), nil, []byte("value"), nil)
	batch := b.Finish(wire.NoProducer, -1, -1)
	record.SetBaseOffset(batch, offset)
	record.SetLeaderEpoch(batch, 3)
	return batch
}

func (p pairs) AppendStable(b []byte, offset, _ wire.Offset, _ int) ([]byte, []wire.AbortedTransaction, error) {
	for _, batch := range [][]byte{batchAt(offset), batchAt(offset + 1)} {
		if h, _ := record.ParseHeader(batch); h.BaseOffset < p.emptyBelow {
			var w record.Rewriter
			w.Reset(h, record.NoTimestamp)
			batch = w.Finish()
		}
		b = append(b, batch...)
	}
	return b, []wire.AbortedTransaction{{Producer: 9}}, nil
}

func newTestCache(t *testing.T, bytes int64) *Cache {
	return NewCache(CacheConfig{
		Context: t.Context(), Now: time.Now, Limits: func() Limits { return Limits{Bytes: bytes, Downloads: 32} },
		Transfer: func(_ wire.TopicPartition, _ int64, download func() error) error { return download() },
	})
}

// upload puts objects with one chunk each.
func (p pairs) upload(t *testing.T, store *objectstest.Memory, cache *Cache, partition int32, count, pageChunks int) Reader {
	t.Helper()
	f := Folder{Store: store, Cluster: "c", TopicPartition: wire.TopicPartition{Partition: partition}}
	head, m := tier.Head{ID: 7}, new(tier.Manifest)
	for range count {
		o := Object{Upload: tier.Upload{Name: head.NextName(3, 5)}}
		filled := o.Fill(f.TopicPartition, p, head.End, head.End+2, time.Now())
		x, err := m.Extend(&head, o.Upload, f.Pages(t.Context()), pageChunks)
		if err = errors.Join(filled, err, store.Put(t.Context(), f.Key(o.Name), o.Content), f.Put(t.Context(), &x)); err != nil {
			t.Fatal(err)
		}
		head, m = x.Proposal.Next, x.Manifest
	}
	return Reader{Cache: cache, Folder: f, Head: &head}
}

// readAll reads one batch at a time, and checks each.
func readAll(t *testing.T, r Reader) error {
	for offset := r.Head.Start; offset < r.Head.End; {
		records, aborted, err := r.Read(offset, r.Head.End, 1, true)
		if p := wire.PendingIn(err); p != nil && p.Wait(t.Context()) {
			continue
		} else if err != nil {
			return err
		}
		got := make([]byte, records.Length)
		if err := records.ReadInto(got); err != nil || !bytes.Equal(got, batchAt(offset)) || len(aborted) != 1 || aborted[0].Producer != 9 {
			t.Errorf("batch at %d = %x with aborted %v, %v; want the uploaded one", offset, got, aborted, err)
		}
		records.Release()
		offset++
	}
	return nil
}

func TestDamagedObjectIsNeverServed(t *testing.T) {
	store := objectstest.NewMemory()
	r := pairs{}.upload(t, store, nil, 0, 1, 1)
	for _, key := range store.Keys("") {
		intact := bytes.Clone(store.Content(key))
		for at := len(listMagic); at < len(intact); at++ {
			flipped := bytes.Clone(intact)
			flipped[at] ^= 1
			for _, content := range [][]byte{flipped, intact[:at], intact} {
				r.Cache = newTestCache(t, 1<<20)
				err := errors.Join(store.Put(t.Context(), key, content), readAll(t, r))
				if damaged := !bytes.Equal(content, intact); damaged != errors.Is(err, wire.KafkaStorageError) {
					t.Fatalf("read with %s damaged (%t) at %d = %v, want KAFKA_STORAGE_ERROR only with damage", key, damaged, at, err)
				}
			}
		}
	}
}

func TestReadersOfMorePartitionsThanFitDownloadEachChunkOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, objects, limit = 12, 5, 3 << 12
		store, cache := objectstest.NewMemory(), newTestCache(t, limit)
		store.SetFault(func(string, string) error {
			if _, used := cache.Figures(); used > limit {
				t.Errorf("cache has %d bytes, want at most %d", used, limit)
			}
			time.Sleep(10 * time.Millisecond)
			return nil
		})
		var readers sync.WaitGroup
		for partition := range int32(partitions) {
			readers.Go(func() {
				if err := readAll(t, pairs{}.upload(t, store, cache, partition, objects, 100)); err != nil {
					t.Error(err)
				}
			})
		}
		readers.Wait()
		if got, want := store.Requests(objectstest.Get), partitions*(1+2*objects); got != want {
			t.Errorf("readers have made %d requests, want %d", got, want)
		}
		time.Sleep(2 * idleFor)
		if _, used := cache.Figures(); used != 0 {
			t.Errorf("idle cache has %d bytes, want none", used)
		}
	})
}

func TestConsumerPassesMoreEmptyChunksThanCacheHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for emptyBelow, wantBytes := range map[wire.Offset]int{5: len(batchAt(5)), 6: record.HeaderBytes} {
			r := pairs{emptyBelow}.upload(t, objectstest.NewMemory(), newTestCache(t, 1), 0, 3, 40)
			r.SkipEmpty = true
			read := func(offset wire.Offset, maxBytes int) (wire.Records, []wire.AbortedTransaction, error) {
				return r.Read(offset, r.Head.End, maxBytes, true)
			}
			f := &wire.Fetch{AtLeastOne: true}
			records, _, err := record.ReadFiltered(f, r.Head.End, read)
			for waits := 0; waits < 4 && wire.PendingIn(err) != nil; waits++ { // for the manifest and each chunk
				wire.PendingIn(err).Wait(t.Context())
				records, _, err = record.ReadFiltered(f, r.Head.End, read)
			}
			if err != nil || records.Length != wantBytes {
				t.Errorf("fetch with %d empty batches = %d bytes, %v; want the last batch with %d", emptyBelow, records.Length, err, wantBytes)
			}
			records.Release()
		}
	})
}

func TestReadAheadHidesLatencyOfStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objectstest.NewMemory()
		r := pairs{}.upload(t, store, newTestCache(t, 1<<20), 0, 100, 40)
		store.SetFault(func(string, string) error { time.Sleep(100 * time.Millisecond); return nil })
		began := time.Now()
		if err := readAll(t, r); err != nil || time.Since(began) > 4*time.Second {
			t.Errorf("200 requests of 100 ms took %v of virtual time, %v; want at most 4 s", time.Since(began), err)
		}
	})
}

var (
	someName     = tier.Name{Tier: 1, Sequence: 258, Epoch: 3, Random: 4, Kind: tier.KindManifest}
	someManifest = tier.Manifest{
		Entries: []tier.Entry{{
			Object: someName.As(tier.KindData), From: 5, To: 6, Bytes: 7, Objects: 1, MaxTimestamp: 8, Newest: 9, Position: 10, AbortedAt: 11, Aborted: 12,
		}},
		Epochs: []tier.EpochStart{{Epoch: 3, Start: 5}},
	}
)

func TestManifestKeepsItsKeyAndBytes(t *testing.T) {
	const name = "0000000000000001" + "0000000000000102" + "00000003" + "0000000000000004"
	const want = "54524f5550455401" + name + "03" + "00000001" + "00000001" + name + "01" +
		"0000000000000005" + "0000000000000006" + "0000000000000007" + "0000000000000001" + "0000000000000008" + "0000000000000009" +
		"0000000a" + "0000000b" + "0000000c" + "00000003" + "0000000000000005"
	b := encodeList(someName, &someManifest)
	if got := hex.EncodeToString(b[:len(b)-checksumBytes]); got != want {
		t.Errorf("manifest = %s, want %s", got, want)
	}
	if got, err := decodeList(someName, b); err != nil || !reflect.DeepEqual(got, &someManifest) {
		t.Errorf("decoded manifest = %+v, %v, want %+v", got, err, someManifest)
	}
	const key = "c/tiers/AAAAAAAAAAAAAAAAAAAAAA/0-0000000000000001/0000000001/000000000258-0000000003-0000000000000004.manifest"
	if got := (Folder{Cluster: "c"}).Key(someName); got != key {
		t.Errorf("key = %s, want %s", got, key)
	}
}

func FuzzDecodeList(f *testing.F) {
	b := encodeList(someName, &someManifest)
	f.Add(b[:len(b)-checksumBytes])
	f.Fuzz(func(t *testing.T, b []byte) {
		b = withChecksum(bytes.Clone(b))
		if m, err := decodeList(someName, b); err == nil && !bytes.Equal(encodeList(someName, m), b) {
			t.Errorf("manifest %x has other bytes when it is encoded again", b)
		}
	})
}
