package disk

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"unsafe"
)

// countedFile counts its writes and syncs, which fail with err.
type countedFile struct {
	File
	writes, syncs int
	err           error
}

func (f *countedFile) WriteAt(p []byte, _ int64) (int, error) {
	f.writes++
	if f.err != nil {
		return 0, f.err
	}
	return len(p), nil
}

func (f *countedFile) Truncate(int64) error { return nil }

func (f *countedFile) Sync() error {
	f.syncs++
	return f.err
}

func TestDirectFileSyncsOnlyAfterOtherChangesThanDirectWrites(t *testing.T) {
	write := func(f File) error {
		_, err := f.WriteAt(make([]byte, DirectAlignment), 0)
		return err
	}
	for name, c := range map[string]struct {
		change                func(File) error
		directErr, wantErr    error
		wantWrites, wantSyncs int // through the page cache
	}{
		"direct write":      {write, nil, nil, 0, 0},
		"refused alignment": {write, syscall.EINVAL, nil, 1, 1},
		"failed write":      {write, syscall.EIO, syscall.EIO, 0, 1},
		"truncation":        {func(f File) error { return f.Truncate(0) }, nil, nil, 0, 1},
	} {
		cached := new(countedFile)
		f := &directFile{File: cached, direct: &countedFile{err: c.directErr}}
		if err := f.Sync(); err != nil || cached.syncs != 1 {
			t.Fatalf("first Sync = %v with %d syncs, want one, since the open may have truncated the file", err, cached.syncs)
		}
		cached.syncs = 0
		if err := c.change(f); !errors.Is(err, c.wantErr) {
			t.Errorf("%s: error = %v, want %v", name, err, c.wantErr)
		}
		if err := f.Sync(); err != nil || cached.writes != c.wantWrites || cached.syncs != c.wantSyncs {
			t.Errorf("%s: Sync = %v after %d writes and %d syncs, want %d and %d", name, err, cached.writes, cached.syncs, c.wantWrites, c.wantSyncs)
		}
	}
}

func TestDirectFileNeverReportsSuccessAfterFailedSyncWithoutAnother(t *testing.T) {
	f := &directFile{File: &countedFile{err: syscall.EIO}}
	for attempt := range 2 {
		if err := f.Sync(); !errors.Is(err, syscall.EIO) {
			t.Errorf("Sync %d = %v, want the error of the disk", attempt+1, err)
		}
	}
}

// The reader's pages are in the cache before each write.
func TestReadersSeeDirectWritesWithAnyAlignment(t *testing.T) {
	name := filepath.Join(t.TempDir(), "ring")
	f, err := OSFS{}.OpenFile(name, os.O_RDWR|os.O_CREATE|Direct, FilePerm)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	want := make([]byte, 2*DirectAlignment)
	for i, c := range []struct{ at, n int }{{0, 2 * DirectAlignment}, {DirectAlignment, DirectAlignment}, {3, 100}, {0, DirectAlignment}} {
		b := Aligned(c.n)
		if address := uintptr(unsafe.Pointer(&b[0])); address%DirectAlignment != 0 {
			t.Errorf("address of Aligned(%d) = %#x, want a multiple of %d", c.n, address, DirectAlignment)
		}
		copy(b, bytes.Repeat([]byte{byte(i + 1)}, c.n))
		copy(want[c.at:], b)
		_, err := f.WriteAt(b, int64(c.at))
		got, readErr := os.ReadFile(name)
		if err := errors.Join(err, f.Sync(), readErr); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("write of %d bytes at %d: error = %v, file is as written = %t", c.n, c.at, err, bytes.Equal(got, want))
		}
	}
}
