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

// scanned returns the positions of all batches that Scan finds.
func scanned(file []byte, verify bool) (positions []int64, end int64, err error) {
	end, err = Scan(bytes.NewReader(file), 0, int64(len(file)), verify, func(at int64, _ Header) error {
		positions = append(positions, at)
		return nil
	})
	return positions, end, err
}

func TestScanFindsEveryBatch(t *testing.T) {
	// The largest batch is larger than scanWindow, the part of the file that Scan has in memory.
	file, want := segment(1, 2, 3, 10, 1000, 30_000, 4, 5)
	for _, verify := range []bool{false, true} {
		got, end, err := scanned(file, verify)
		if err != nil || end != int64(len(file)) || len(got) != len(want) {
			t.Fatalf("Scan with verify %t = %d batches up to position %d, %v; want %d batches up to %d", verify, len(got), end, err, len(want), len(file))
		}
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("position of batch %d with verify %t = %d, want %d", i, verify, got[i], want[i])
			}
		}
	}
}

func TestScanStopsAtTruncatedBatch(t *testing.T) {
	file, positions := segment(3, 2, 400)
	last := positions[2]
	for cut := last; cut < int64(len(file)); cut += 1 + (cut-last)/50 {
		for _, verify := range []bool{false, true} {
			got, end, err := scanned(file[:cut], verify)
			if cut == last {
				if err != nil || end != last {
					t.Errorf("Scan of a file that ends between batches = %d, %v; want %d and no error", end, err, last)
				}
				continue
			}
			var bad *ScanError
			if !errors.As(err, &bad) || !errors.Is(err, ErrTruncated) || bad.Position != last || end != last || len(got) != 2 {
				t.Fatalf("Scan of a file truncated at %d = %d batches up to %d, %v; want 2 batches up to %d and ErrTruncated", cut, len(got), end, err, last)
			}
		}
	}
}

func TestScanReturnsCauseForInvalidBatch(t *testing.T) {
	for _, c := range []struct {
		name   string
		at     int
		bytes  []byte
		verify bool
		want   error
	}{
		{"changed byte in a record", HeaderBytes + 3, []byte{0xff}, true, ErrCRC},
		{"changed byte in the header", ProducerIDAt, []byte{0xff}, true, ErrCRC},
		{"magic 1", MagicAt, []byte{1}, false, ErrMagic},
		{"length 0", LengthAt, []byte{0, 0, 0, 0}, false, ErrLength},
		{"length -1", LengthAt, []byte{0xff, 0xff, 0xff, 0xff}, false, ErrLength},
		{"length of 2 GiB", LengthAt, []byte{0x7f, 0xff, 0xff, 0xff}, true, ErrTruncated},
		{"length of 2 GiB, headers only", LengthAt, []byte{0x7f, 0xff, 0xff, 0xff}, false, ErrTruncated},
		{"more records than offsets", CountAt, []byte{0x7f}, false, ErrHeader},
		{"negative base offset", BaseOffsetAt, []byte{0x80}, false, ErrHeader},
		{"zeros", 0, make([]byte, 100), false, ErrMagic},
	} {
		file, positions := segment(3, 20, 4)
		copy(file[positions[1]+int64(c.at):], c.bytes)
		got, end, err := scanned(file, c.verify)
		if !errors.Is(err, c.want) || end != positions[1] || len(got) != 1 {
			t.Errorf("Scan with an invalid second batch (%s) = %d batches up to %d, %v; want 1 batch up to %d and %v", c.name, len(got), end, err, positions[1], c.want)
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

func TestScanReadsInWindowsAndReturnsReadErrors(t *testing.T) {
	file, positions := segment(100, 50_000, 100)
	for _, verify := range []bool{false, true} {
		f := &faulty{ReaderAt: bytes.NewReader(file)}
		if _, err := Scan(f, 0, int64(len(file)), verify, func(int64, Header) error { return nil }); err != nil {
			t.Fatal(err)
		}
		if f.largest > scanWindow || f.reads > len(file)/scanWindow+3 || !verify && f.reads > 3 {
			t.Errorf("Scan of %d bytes with verify %t made %d reads of up to %d bytes, want few reads of at most %d", len(file), verify, f.reads, f.largest, scanWindow)
		}
		f = &faulty{ReaderAt: bytes.NewReader(file), failAt: positions[2] + 5}
		end, err := Scan(f, 0, int64(len(file)), verify, func(int64, Header) error { return nil })
		var bad *ScanError
		if !errors.Is(err, errDisk) || errors.As(err, &bad) || end != positions[2] {
			t.Errorf("Scan with verify %t of a disk that fails = %d, %v; want %d and the disk's error", verify, end, err, positions[2])
		}
	}
	_, err := Scan(bytes.NewReader(file), 0, int64(len(file))+10, true, func(int64, Header) error { return nil })
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("Scan beyond the end of the file = %v, want io.ErrUnexpectedEOF", err)
	}
}

func TestScanReturnsErrorOfCallback(t *testing.T) {
	file, positions := segment(1, 2, 3)
	stop := errors.New("stop")
	end, err := Scan(bytes.NewReader(file), positions[1], int64(len(file)), true, func(_ int64, h Header) error {
		if h.BaseOffset == 3 {
			return stop
		}
		return nil
	})
	if !errors.Is(err, stop) || end != positions[2] {
		t.Errorf("Scan with a failing callback = %d, %v; want %d and the callback's error", end, err, positions[2])
	}
	if end, err := Scan(bytes.NewReader(file), 7, 7, true, nil); err != nil || end != 7 {
		t.Errorf("Scan of an empty range = %d, %v; want 7 and no error", end, err)
	}
}

func TestFindReturnsValidBatchAfterDamage(t *testing.T) {
	file, positions := segment(3, 20, 4)
	file[positions[1]+LengthAt] = 0x7f // the length of the second batch is now wrong
	_, end, err := scanned(file, true)
	if !errors.Is(err, ErrTruncated) || end != positions[1] {
		t.Fatalf("Scan with a wrong length in the second batch = %d, %v; want %d and ErrTruncated", end, err, positions[1])
	}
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
	if _, _, found, err := Find(bytes.NewReader(file), 0, positions[1], func(Header) bool { return true }); found || err != nil {
		t.Errorf("Find for a batch with a negative offset = %t, %v; want false and no error", found, err)
	}
	f := &faulty{ReaderAt: bytes.NewReader(file), failAt: positions[2]}
	if _, _, _, err := Find(f, end, int64(len(file)), later); !errors.Is(err, errDisk) {
		t.Errorf("Find on a disk that fails = %v, want the disk's error", err)
	}
}
