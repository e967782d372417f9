package storage

import (
	"bytes"
	"io/fs"
	"log/slog"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/storage/disk"
)

// readMeter counts the bytes that one goroutine reads from segments.
type readMeter struct {
	disk.FS

	bytes *int
}

type meteredFile struct {
	disk.File

	bytes *int
}

func (m readMeter) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := m.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, logSuffix) {
		return f, err
	}
	return meteredFile{f, m.bytes}, nil
}

func (f meteredFile) ReadAt(p []byte, at int64) (int, error) {
	*f.bytes += len(p)
	return f.File.ReadAt(p, at)
}

func TestPieceForFollowerIsVerifiedAndCopiedWithOneRead(t *testing.T) {
	var read int
	d, err := OpenDir(readMeter{crashfs.New(), &read}, "/data", testDirConfig(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = d.Close() }()
	cfg := testLogConfig()
	cfg.SegmentBytes = 1 << 30
	l := openLog(t, d, cfg)
	var written []byte
	for range 100 {
		b := batch(1, 1, strings.Repeat("x", 10_000))
		if _, _, err := l.Append(b, 1); err != nil {
			t.Fatal(err)
		}
		written = append(written, b...)
	}
	l.distrust(0)
	read = 0
	piece, next, _, err := l.ReadBuffer(0, l.EndOffset(), len(written)/2)
	if err != nil || next == 0 || !bytes.HasPrefix(written, piece.Bytes) {
		t.Fatalf("ReadBuffer ends at offset %d, with the error %v; want the first batches of the log", next, err)
	}
	if read > len(piece.Bytes)*5/4 {
		t.Errorf("bytes read for a piece of %d = %d, want at most a quarter more", len(piece.Bytes), read)
	}
}
