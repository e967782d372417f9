package wal_test

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/troupe-mq/troupe/storage/wal"
)

func TestVerifyFindsEachFlippedBit(t *testing.T) {
	fsys := newDisk(t)
	if _, err := wal.Verify(fsys, "/data"); err == nil {
		t.Error("Verify of a directory without segments returned nil, want an error")
	}
	script := randomScript(rand.New(rand.NewPCG(3, 3)), 25)
	if _, err := play(fsys, script); err != nil {
		t.Fatal(err)
	}
	expectFound := func(what string, want bool) {
		t.Helper()
		steps := fsys.Steps()
		found, err := wal.Verify(fsys, walDir)
		if err != nil || (len(found) > 0) != want || fsys.Steps() != steps {
			t.Fatalf("Verify with %s found %v, %v, and changed the disk %d times; want damage = %t, and no change", what, found, err, fsys.Steps()-steps, want)
		}
	}
	expectFound("no damage", false)
	entries, err := fsys.ReadDir(walDir)
	if err != nil || len(entries) < 4 {
		t.Fatalf("files of the WAL = %d, %v; want at least 4", len(entries), err)
	}
	for _, e := range entries {
		name := filepath.Join(walDir, e.Name())
		content := dumpDir(t, fsys)[name]
		for i := range sample(len(content)) {
			flip := func() {
				content[i] ^= 1
				fill(t, fsys, name, content)
			}
			flip()
			expectFound("damage in "+e.Name(), true)
			flip()
		}
	}
}

func TestVerifyMarksUnfinishedAppendAsTail(t *testing.T) {
	fsys := newDisk(t)
	if _, err := play(fsys, randomScript(rand.New(rand.NewPCG(3, 3)), 25)); err != nil {
		t.Fatal(err)
	}
	var last string
	entries, err := fsys.ReadDir(walDir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".wal" {
			last = filepath.Join(walDir, e.Name())
		}
	}
	content := dumpDir(t, fsys)[last]
	fill(t, fsys, last, content[:len(content)-1])
	found, err := wal.Verify(fsys, walDir)
	if err != nil || len(found) != 1 || !found[0].Tail || found[0].File != last {
		t.Errorf("Verify found %v, %v; want one invalid frame in %s with Tail set", found, err, last)
	}
}

func TestVerifyNamesMissingNewestSegment(t *testing.T) {
	fsys := newDisk(t)
	w, _, err := wal.Open(fsys, walDir, wal.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 3; i++ { // the third snapshot removes the first one, which the segment before it lists
		err = errors.Join(err, w.Append(nil, []wal.Entry{{Index: i, Term: 1}}), w.SaveSnapshot(wal.Snapshot{Index: i, Term: 1}))
	}
	newest := filepath.Join(walDir, "00000000000000000004.wal")
	if err := errors.Join(err, w.Close(), fsys.Remove(newest)); err != nil {
		t.Fatal(err)
	}
	if found, err := wal.Verify(fsys, walDir); err != nil || len(found) != 1 || found[0].File != newest {
		t.Errorf("Verify found %v, %v; want only that %s is missing", found, err, newest)
	}
}
