package wal_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
)

// writeWAL opens the metadata log in dir, and appends a snapshot and an entry. It returns the state that Open found.
func writeWAL(t *testing.T, fsys disk.FS, dir string) wal.State {
	t.Helper()
	w, state, err := wal.Open(fsys, dir, smallWAL)
	if err != nil {
		t.Fatal(err)
	}
	next := state.Snapshot.Index + uint64(len(state.Entries)) + 1
	if err := errors.Join(
		w.InstallSnapshot([]byte("founded"), wal.Snapshot{Index: next, Term: 1, Data: []byte("keys")}),
		w.Append(nil, []wal.Entry{{Index: next + 1, Term: 1, Data: []byte("keys")}}), w.Close(),
	); err != nil {
		t.Fatal(err)
	}
	return state
}

// eachFile calls f for each file and directory below dir. f gets the path relative to dir, and the permissions.
func eachFile(t *testing.T, dir string, f func(path string, mode fs.FileMode)) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil && path != dir {
			f(strings.TrimPrefix(path, dir+"/"), info.Mode())
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

func TestOtherUsersCannotReadMetadataLog(t *testing.T) {
	data := t.TempDir()
	dir := filepath.Join(data, "__cluster_metadata")
	// In Troupe, a directory with this name belongs to a partition. Its permissions must not change.
	partition := filepath.Join(data, "__cluster_metadata-0")
	check := func(when string) {
		checked := map[string]bool{}
		eachFile(t, data, func(path string, mode fs.FileMode) {
			file, directory := fs.FileMode(0o600), fs.FileMode(0o700)
			if strings.HasPrefix(path, filepath.Base(partition)) {
				file, directory = 0o644, 0o755
			}
			want := file
			if mode.IsDir() {
				want = directory
			}
			if mode.Perm() != want {
				t.Errorf("%s: permissions of %s = %v, want %v", when, path, mode.Perm(), want)
			}
			checked[filepath.Ext(path)] = true
		})
		if !checked[".wal"] || !checked[".snapshot"] {
			t.Errorf("%s: files = %v, want segments and snapshots", when, checked)
		}
	}
	writeWAL(t, disk.OSFS{}, dir)
	if err := wal.Copy(disk.OSFS{}, dir, dir+"-before-recovery"); err != nil {
		t.Fatal(err)
	}
	check("new log with a copy")

	if err := errors.Join(os.Mkdir(partition, 0o755), os.WriteFile(filepath.Join(partition, "00000000000000000000.log"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	eachFile(t, data, func(path string, mode fs.FileMode) {
		earlier := fs.FileMode(0o644)
		if mode.IsDir() {
			earlier = 0o755
		}
		if err := os.Chmod(filepath.Join(data, path), earlier); err != nil {
			t.Fatal(err)
		}
	})
	if state := writeWAL(t, disk.OSFS{}, dir); state.Exposed != nil {
		t.Errorf("reason why other users can still read the log = %v, want none", state.Exposed)
	}
	check("log from an earlier version of Troupe")
}

// foreignFS has files that belong to another user.
type foreignFS struct{ disk.OSFS }

func (foreignFS) Chmod(name string, _ fs.FileMode) error {
	return &fs.PathError{Op: "chmod", Path: name, Err: fs.ErrPermission}
}

func TestMetadataLogOpensIfItsPermissionsCannotChange(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "__cluster_metadata")
	writeWAL(t, disk.OSFS{}, dir)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if state := writeWAL(t, foreignFS{}, dir); !errors.Is(state.Exposed, fs.ErrPermission) || len(state.Entries) != 1 {
		t.Errorf("state = %+v, want one entry, and the reason why other users can still read the log", state)
	}
}
