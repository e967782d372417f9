package storage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

type stamped struct {
	offset    wire.Offset
	timestamp int64
}

// appendAtRandomTimes appends batches, some of them compressed, with timestamps that go up and down.
func appendAtRandomTimes(t *testing.T, l *Log, n int, rng *rand.Rand) (all []stamped) {
	t.Helper()
	for range n {
		var b record.Builder
		b.Reset([]record.Codec{record.None, record.Snappy, record.Zstd}[rng.IntN(3)], 0, false)
		offset := l.EndOffset()
		for i := range 1 + rng.IntN(4) {
			at := 1000 + int64(offset)*10 + rng.Int64N(300)
			b.Append(at, nil, fmt.Appendf(nil, "%d", offset), nil)
			all = append(all, stamped{offset + wire.Offset(i), at})
		}
		appendBatch(t, l, bytes.Clone(b.Finish(wire.NoProducer, -1, -1)), 3)
	}
	return all
}

// slowOffsetForTimestamp returns the expected result of OffsetForTimestamp, by a linear search.
func slowOffsetForTimestamp(all []stamped, timestamp int64, start, upTo wire.Offset) stamped {
	for _, s := range all {
		if s.timestamp >= timestamp && s.offset >= start {
			if s.offset >= upTo {
				break
			}
			return s
		}
	}
	return stamped{wire.NoOffset, -1}
}

func expectLookups(t *testing.T, l *Log, all []stamped) {
	t.Helper()
	for timestamp := int64(900); timestamp < all[len(all)-1].timestamp+600; timestamp += 37 {
		for _, upTo := range []wire.Offset{l.EndOffset(), l.EndOffset() / 2} {
			want := slowOffsetForTimestamp(all, timestamp, l.StartOffset(), upTo)
			offset, at, epoch, err := l.OffsetForTimestamp(timestamp, upTo)
			if err != nil || offset != want.offset || at != want.timestamp || offset >= 0 && epoch != 3 {
				t.Fatalf("OffsetForTimestamp(%d, %d) = %d with timestamp %d in epoch %d, %v; want %+v", timestamp, upTo, offset, at, epoch, err, want)
			}
		}
	}
	for upTo := l.StartOffset(); upTo <= l.EndOffset(); upTo += 5 {
		// Move upTo to the boundary of a batch, where a high watermark always is.
		h := headerAt(t, l, min(upTo, l.EndOffset()-1))
		upTo = max(h.BaseOffset, l.StartOffset())
		want := stamped{wire.NoOffset, -1}
		for _, s := range all {
			if s.offset < upTo && s.offset >= l.StartOffset() && s.timestamp > want.timestamp {
				want = s
			}
		}
		offset, at, _, err := l.MaxTimestampOffset(upTo)
		if err != nil || offset != want.offset || at != want.timestamp {
			t.Fatalf("MaxTimestampOffset(%d) = %d with timestamp %d, %v; want %+v", upTo, offset, at, err, want)
		}
		upTo = max(upTo, h.LastOffset())
	}
}

func headerAt(t *testing.T, l *Log, offset wire.Offset) record.Header {
	t.Helper()
	h, err := record.ParseHeader(readFrom(t, l, offset, l.EndOffset(), 1))
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestTimestampLookupEqualsLinearSearch(t *testing.T) {
	path := memoryDir(t)
	d := openDir(t, path)
	l := openLog(t, d, testLogConfig())
	all := appendAtRandomTimes(t, l, 120, rand.New(rand.NewPCG(1, 2)))
	expectLookups(t, l, all) // from memory
	d.keeper.tick()
	expectLookups(t, l, all) // from the index files
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, openDir(t, path), testLogConfig())
	expectLookups(t, l, all) // from the files that an earlier process wrote
}

func TestMissingOrWrongIndexesAreRebuilt(t *testing.T) {
	slow.Test(t)
	damages := map[string]func([]byte) []byte{
		"missing":   nil,
		"empty":     func([]byte) []byte { return nil },
		"truncated": func(b []byte) []byte { return b[:len(b)/2+1] },
		"zeros":     func(b []byte) []byte { return make([]byte, len(b)) },
		"shifted":   func(b []byte) []byte { return append(bytes.Clone(b[len(b)/2:]), b[:len(b)/2]...) },
		"all 0x7f":  func(b []byte) []byte { return bytes.Repeat([]byte{0x7f}, len(b)) },
		"wrong positions": func(b []byte) []byte { // in order and in bounds
			b = bytes.Clone(b)
			for i := 7; i < len(b); i += 8 {
				b[i]--
			}
			return b
		},
	}
	for name, damage := range damages {
		for _, suffix := range []string{indexSuffix, timesSuffix} {
			t.Run(name+suffix, func(t *testing.T) {
				path := memoryDir(t)
				d := openDir(t, path)
				l := openLog(t, d, testLogConfig())
				all := appendAtRandomTimes(t, l, 120, rand.New(rand.NewPCG(3, 4)))
				want := readAll(t, l, 1<<20)
				if err := d.Close(); err != nil {
					t.Fatal(err)
				}
				damageFiles(t, filepath.Join(path, testRef().String()), suffix, damage)
				d = openDir(t, path)
				l = openLog(t, d, testLogConfig())
				if got := readAll(t, l, 1); !bytes.Equal(got, want) {
					t.Errorf("log after the index was damaged = %d bytes, want the same %d bytes as before the damage", len(got), len(want))
				}
				// Wrong entries may remain in a .timeindex, because the log compares only the last entry of the file with a batch.
				if suffix == indexSuffix || name != "wrong positions" {
					expectLookups(t, l, all)
				}
				if len(l.damage.positions) > 0 {
					t.Errorf("damage reported in the batches = %v, want none", l.damage.positions)
				}
				fill(t, l, 10, 4) // entries for the index of the active segment
				if err := d.Close(); err != nil {
					t.Fatal(err)
				}
				if found, err := Verify(disk.OSFS{}, path); err != nil || suffix == indexSuffix && len(found) > 0 {
					t.Errorf("Verify found %v, %v; want rebuilt index files", found, err)
				}
			})
		}
	}
}

// damageFiles passes the content of each file with the suffix through damage. If that function is nil, damageFiles removes the files.
func damageFiles(t *testing.T, dir, suffix string, damage func([]byte) []byte) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), suffix) {
			continue
		}
		n++
		name := filepath.Join(dir, e.Name())
		if damage == nil {
			err = os.Remove(name)
		} else {
			var content []byte
			if content, err = os.ReadFile(name); err == nil {
				err = os.WriteFile(name, damage(content), 0o644)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if n == 0 {
		t.Fatalf("files that end in %s = 0, want at least 1", suffix)
	}
}

// A leader does not decompress every batch, so a client can produce one whose records are invalid.
func TestInvalidRecordsOfClientAreNoDamage(t *testing.T) {
	l := openLog(t, openDir(t, memoryDir(t)), testLogConfig())
	var b record.Builder
	b.Reset(record.Gzip, 0, false)
	b.Append(testNow.UnixMilli(), nil, []byte("text"), nil)
	invalid := bytes.Clone(b.Finish(wire.NoProducer, -1, -1))
	copy(invalid[record.HeaderBytes:], "no gzip")
	checksum := crc32.Checksum(invalid[record.AttributesAt:], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(invalid[record.CRCAt:], checksum)
	appendBatch(t, l, invalid, 1)
	if offset, _, _, err := l.OffsetForTimestamp(0, l.EndOffset()); err == nil {
		t.Errorf("OffsetForTimestamp in a batch with invalid records = %d, want an error", offset)
	}
	if l.Damaged() {
		t.Error("the log counts as damaged, want it intact, because the disk has exactly the bytes that the client sent")
	}
}
