package record

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// segment returns a file of batches with the given numbers of records, and the position of each batch. The batches have
// different compression codecs.
func segment(counts ...int) (file []byte, positions []int64) {
	next := wire.Offset(0)
	for _, n := range counts {
		batch := produced(Codec(n%5), n)
		SetBaseOffset(batch, next)
		next += wire.Offset(n)
		positions = append(positions, int64(len(file)))
		file = append(file, batch...)
	}
	return file, positions
}

func anyBatch(Header) bool { return true }

func TestFindSkipsInvalidBatch(t *testing.T) {
	for _, c := range []struct {
		name  string
		at    int
		bytes []byte
	}{
		{"changed byte in a record", HeaderBytes + 3, []byte{0xff}},
		{"changed byte in the header", ProducerIDAt, []byte{0xff}},
		{"magic 1", MagicAt, []byte{1}},
		{"length 0", LengthAt, []byte{0, 0, 0, 0}},
		{"length -1", LengthAt, []byte{0xff, 0xff, 0xff, 0xff}},
		{"length of 2 GiB", LengthAt, []byte{0x7f, 0xff, 0xff, 0xff}},
		{"more records than offsets", CountAt, []byte{0x7f}},
		{"negative base offset", BaseOffsetAt, []byte{0x80}},
		{"zeros", 0, make([]byte, 100)},
	} {
		file, positions := segment(3, 20, 4)
		copy(file[positions[1]+int64(c.at):], c.bytes)
		at, _, found, err := Find(bytes.NewReader(file), positions[1], int64(len(file)), anyBatch)
		if err != nil || !found || at != positions[2] {
			t.Errorf("Find from an invalid batch (%s) = %d, %t, %v; want the next batch at %d", c.name, at, found, err, positions[2])
		}
	}
}

// faulty is a file with a read error. It also counts its reads.
type faulty struct {
	io.ReaderAt
	failAt  int64 // position of the first byte that cannot be read; 0 if all bytes can be read
	largest int   // size of the largest read, in bytes
	reads   int   // number of reads
}

var errDisk = errors.New("disk")

func (f *faulty) ReadAt(p []byte, at int64) (int, error) {
	f.reads++
	f.largest = max(f.largest, len(p))
	if f.failAt > 0 && at+int64(len(p)) > f.failAt {
		n, _ := f.ReaderAt.ReadAt(p[:max(0, f.failAt-at)], at)
		return n, errDisk
	}
	return f.ReaderAt.ReadAt(p, at)
}

func TestFindVerifiesLargeBatchInWindows(t *testing.T) {
	file, _ := segment(50_000)
	if len(file) <= scanWindow {
		t.Fatalf("size of the batch = %d, want more than %d", len(file), scanWindow)
	}
	f := &faulty{ReaderAt: bytes.NewReader(file)}
	if at, _, found, err := Find(f, 0, int64(len(file)), anyBatch); err != nil || !found || at != 0 {
		t.Errorf("Find = %d, %t, %v; want the batch at 0", at, found, err)
	}
	if f.largest > scanWindow || f.reads > len(file)/scanWindow+3 {
		t.Errorf("Find in %d bytes made %d reads of up to %d bytes, want few reads of at most %d", len(file), f.reads, f.largest, scanWindow)
	}
	if _, _, _, err := Find(bytes.NewReader(file[:len(file)-1]), 0, int64(len(file)), anyBatch); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("Find beyond the end of the file = %v, want io.ErrUnexpectedEOF", err)
	}
}

func TestFindReturnsValidBatchAfterDamage(t *testing.T) {
	file, positions := segment(3, 20, 4)
	file[positions[1]+LengthAt] = 0x7f // the length of the second batch is now wrong
	end := positions[1]
	later := func(h Header) bool { return h.BaseOffset >= 3 }
	at, h, found, err := Find(bytes.NewReader(file), end, int64(len(file)), later)
	if err != nil || !found || at != positions[2] || h.Count != 4 {
		t.Errorf("Find after the damage = %d, %+v, %t, %v; want the third batch at %d", at, h, found, err, positions[2])
	}
	file[len(file)-1] ^= 1
	if _, _, found, err := Find(bytes.NewReader(file), end, int64(len(file)), later); found || err != nil {
		t.Errorf("Find when all later batches are damaged = %t, %v; want false and no error", found, err)
	}
	SetBaseOffset(file, -1) // the checksum remains valid, but no log has a negative offset
	if _, _, found, err := Find(bytes.NewReader(file), 0, positions[1], anyBatch); found || err != nil {
		t.Errorf("Find for a batch with a negative offset = %t, %v; want false and no error", found, err)
	}
	f := &faulty{ReaderAt: bytes.NewReader(file), failAt: positions[2]}
	if _, _, _, err := Find(f, end, int64(len(file)), later); !errors.Is(err, errDisk) {
		t.Errorf("Find on a disk that fails = %v, want the disk's error", err)
	}
}
