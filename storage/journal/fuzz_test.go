package journal

import (
	"bytes"
	"errors"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
)

// The fuzzer cannot guess a checksum, so these tests add the right one to their input.

func FuzzFrame(f *testing.F) {
	e := entryOf("a-0", 10)
	f.Add(e.appendTo(e.appendTo(nil)), int64(0), uint64(1))
	f.Add(e.appendTo(nil)[:entryHeaderBytes+5], int64(0), uint64(1))
	f.Add(bytes.Repeat([]byte{0xff}, 100), int64(MinBytes), uint64(0))
	f.Add([]byte{1}, int64(-MinBytes), uint64(2))
	f.Fuzz(func(t *testing.T, entries []byte, start int64, serial uint64) {
		w, frame := newWriter(t, MinBytes), append(make([]byte, frameHeaderBytes), entries...)
		frameHeader{length: int64(len(frame)), salt: w.ring.Salt, start: Position(start), serial: serial}.seal(frame)
		_, err := w.ring.file.WriteAt(frame, BlockBytes)
		w.must(err)
		r, err := Open(w.disk, ".", true)
		w.must(err)
		var again []byte
		err = r.Each(func(e Entry) error { again = e.appendTo(again); return nil })
		if err != nil && !errors.Is(err, ErrInvalidFrame) || !bytes.HasPrefix(entries, again) {
			t.Errorf("entries = %x, %v; want a beginning of %x", again, err, entries)
		}
	})
}

func FuzzCheckpoint(f *testing.F) {
	f.Add(`{"salt":1,"bytes":16384,"serial":2,"tail":0,"head":4096,"marks":{"a-0":86}}`)
	f.Add(`{"salt":1,"bytes":16384,"serial":2,"tail":-4096}`)
	f.Add(`{"salt":1,"bytes":-4096}`)
	f.Add(`{"salt":1,"serial":2}`)
	f.Add(`null`)
	f.Fuzz(func(t *testing.T, body string) {
		w := newWriter(t, MinBytes)
		w.ring.Salt, w.next.Salt = 1, 1
		w.must(w.ring.fill(nil))
		w.save()
		w.commit(entryOf("a-0", 10))
		content := withChecksum([]byte(body))
		w.must(disk.ReplaceFile(w.disk, CheckpointFile, content, disk.FilePerm, disk.Durably))
		_, valid := parseCheckpoint(content)
		if live, damage := w.replay(w.disk); !valid && (damage == nil || len(live) > 0) {
			t.Errorf("invalid checkpoint: live entries = %d, damage = %v; want none, and damage", len(live), damage)
		}
	})
}
