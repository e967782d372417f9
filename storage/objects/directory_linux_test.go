package objects_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
)

func TestOtherUsersCannotReadObjects(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	root := t.TempDir()
	must(t, openDirectory(t, root).Put(t.Context(), "a/b", nil))
	for _, name := range []string{"a", "a/b"} {
		info, err := os.Stat(filepath.Join(root, name))
		must(t, err)
		if info.Mode()&0o007 != 0 {
			t.Errorf("mode of %s = %v, want no rights for others", name, info.Mode())
		}
	}
}

// A named pipe without a writer blocks its opening, like a file on a server that does not answer.
func TestCallsReturnAndStayFewWhileFileSystemHangs(t *testing.T) {
	root := t.TempDir()
	store, pipe := openDirectory(t, root), filepath.Join(root, "hangs")
	must(t, syscall.Mkfifo(pipe, 0o600))
	get := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := store.Get(ctx, "hangs", 0, -1)
		return err
	}
	calls, err := 0, get()
	for ; errors.Is(err, context.DeadlineExceeded) && calls < 100*objects.MaxAbandonedCalls; err = get() {
		calls++
	}
	if calls < objects.MaxAbandonedCalls || err == nil || !strings.Contains(err.Error(), "earlier calls") || objects.Permanent(err) {
		t.Errorf("error after %d calls that hang: %v; want one about earlier calls, after %d", calls, err, objects.MaxAbandonedCalls)
	}
	if err := openDirectory(t, t.TempDir()).Put(t.Context(), "a", nil); err != nil {
		t.Errorf("Put in another directory: %v", err)
	}

	writer, err := os.OpenFile(pipe, os.O_RDWR, 0)
	must(t, err)
	defer writer.Close()
	must(t, objects.Retrying(store).Put(t.Context(), "a", nil))
}
