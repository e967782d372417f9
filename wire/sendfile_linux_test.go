package wire

import (
	"os"
	"path/filepath"
	"testing"
)

// watchedRecords is a RecordFile that counts the bytes which are sent inside WatchRead.
type watchedRecords struct {
	RecordFile

	sent, watched int
}

func (w *watchedRecords) WatchRead(read func(uintptr) bool, socket uintptr) bool {
	before := w.sent
	done := read(socket)
	w.watched += w.sent - before
	return done
}

func TestSendFileLetsTheFileWatchItsReads(t *testing.T) {
	const content = "records"
	create := func(name string) *os.File {
		f, err := os.Create(filepath.Join(t.TempDir(), name))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	segment := create("segment")
	if _, err := segment.WriteString(content); err != nil {
		t.Fatal(err)
	}
	socket, err := create("socket").SyscallConn() // without a header, a file can stand for the socket
	if err != nil {
		t.Fatal(err)
	}
	var file watchedRecords
	err = SendFile(socket, nil, segment.Fd(), &Records{File: &file, Length: len(content)}, func(n int) { file.sent += n })
	if err != nil || file.watched != len(content) {
		t.Errorf("SendFile = %v with %d watched bytes, want no error and %d", err, file.watched, len(content))
	}
}
