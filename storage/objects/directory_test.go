package objects_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openDirectory(t *testing.T, root string) objects.Store {
	t.Helper()
	store, err := objects.Open(root, objects.Access{})
	must(t, err)
	return store
}

// callAll makes each call of a store, and returns the errors by operation.
func callAll(t *testing.T, store objects.Store) map[string]error {
	_, getErr := objectstest.Read(t.Context(), store, "a/key", 0, -1)
	_, listErr := store.List(t.Context(), "a/")
	_, foldersErr := store.Folders(t.Context(), "")
	return map[string]error{
		"get": getErr, "list": listErr, "folders": foldersErr,
		"put": store.Put(t.Context(), "a/key", []byte("content")), "delete": store.Delete(t.Context(), "a/key"),
	}
}

func TestDirectoryConforms(t *testing.T) {
	objectstest.Conformance(t, func(t *testing.T) objects.Store {
		root := filepath.Join(t.TempDir(), "my 100% backups")
		must(t, os.Mkdir(root, 0o700))
		url, err := objects.ParseURL(root)
		must(t, err)
		return openDirectory(t, url)
	})
}

func TestDirectoryRefusesEachCallWithoutItsRoot(t *testing.T) {
	missing, file := filepath.Join(t.TempDir(), "mount"), filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(file, nil, 0o600))
	for root, want := range map[string]string{missing: "mount or create it", file: "is not a directory"} {
		for op, err := range callAll(t, openDirectory(t, root)) {
			if !errors.Is(err, objects.ErrRefused) || errors.Is(err, objects.ErrNotFound) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s in %s: %v, want only ErrRefused, with %q", op, root, err, want)
			}
		}
	}
	if _, err := os.Stat(missing); err == nil {
		t.Error("the store has created its root")
	}
}

func TestDirectoryHidesTemporaryFilesAndRemovesOldOnes(t *testing.T) {
	root := t.TempDir()
	store := openDirectory(t, root)
	must(t, os.Mkdir(filepath.Join(root, "lost+found"), 0o700))
	stays := map[string]bool{objects.TemporaryPrefix + "old": false, objects.TemporaryPrefix + "new": true, ".old": true, "lost+found/old": true}
	for name := range stays {
		must(t, os.WriteFile(filepath.Join(root, name), nil, 0o600))
		if strings.HasSuffix(name, "old") {
			must(t, os.Chtimes(filepath.Join(root, name), time.Time{}, time.Now().Add(-2*time.Hour)))
		}
	}
	if found, err := store.List(t.Context(), ""); len(found) != 0 || err != nil {
		t.Errorf("List = %v, %v; want nothing", found, err)
	}
	must(t, store.Put(t.Context(), "a/b", nil))
	for name, want := range stays {
		if _, err := os.Stat(filepath.Join(root, name)); (err == nil) != want {
			t.Errorf("%s after a put: %v; want it to exist: %v", name, err, want)
		}
	}
}

func TestDeleteRemovesEmptiedFoldersButNotRoot(t *testing.T) {
	root := t.TempDir()
	store := openDirectory(t, root)
	keys := []string{"a/b/c/1", "a/b/2", "a/d/3"}
	for _, key := range keys {
		must(t, store.Put(t.Context(), key, nil))
	}
	must(t, store.Delete(t.Context(), keys...))
	if entries, err := os.ReadDir(root); len(entries) != 0 || err != nil {
		t.Errorf("entries of the root = %v, %v; want none", entries, err)
	}
}

func TestFailedPutLeavesNoTemporaryFile(t *testing.T) {
	root := t.TempDir()
	store := openDirectory(t, root)
	must(t, store.Put(t.Context(), "a", nil))
	err := store.Put(t.Context(), "a/b", []byte("a file is in the place of the folder"))
	if entries, _ := os.ReadDir(root); !errors.Is(err, objects.ErrRefused) || len(entries) != 1 {
		t.Errorf("Put: %v, with the files %v; want ErrRefused, and only the file a", err, entries)
	}
}

func TestDirectoryMapsErrorsOfFileSystem(t *testing.T) {
	for errno, want := range map[syscall.Errno]error{
		syscall.ENOSPC: objects.ErrFull, syscall.EDQUOT: objects.ErrFull,
		syscall.EACCES: objects.ErrRefused, syscall.EPERM: objects.ErrRefused, syscall.EROFS: objects.ErrRefused,
		syscall.EIO: nil, syscall.ESTALE: nil,
	} {
		err := objects.Classify(t.TempDir(), &fs.PathError{Op: "write", Path: "file", Err: errno})
		if !errors.Is(err, errno) || objects.Permanent(err) != (want != nil) || want != nil && !errors.Is(err, want) {
			t.Errorf("%v becomes %v, want the cause and %v", errno, err, want)
		}
	}
}
