package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// On an overlay, one syncfs cannot replace the fsyncs of all files: see syncsWhole. So OpenVolume must refuse an overlay, and the
// syncer then syncs each file.
func TestOpenVolumeRefusesOverlayFileSystem(t *testing.T) {
	parts := t.TempDir()
	for _, name := range []string{"lower", "upper", "work", "merged"} {
		if err := os.Mkdir(filepath.Join(parts, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	merged := filepath.Join(parts, "merged")
	options := fmt.Sprintf("lowerdir=%[1]s/lower,upperdir=%[1]s/upper,workdir=%[1]s/work", parts)
	if err := unix.Mount("overlay", merged, "overlay", 0, options); err != nil {
		t.Skipf("mounting an overlay: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(merged, 0); err != nil {
			t.Errorf("unmount returned %v, want no error; it fails if a file is still open", err)
		}
	})
	for path, want := range map[string]string{merged: "overlay", "/proc": "proc"} {
		dir, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := fileSystemOf(int(dir.Fd()), "", unix.AT_EMPTY_PATH); got != want {
			t.Errorf("type of the file system of %s = %q, want %q", path, got, want)
		}
		if err := dir.Close(); err != nil {
			t.Error(err)
		}
	}
	if _, err := (OSFS{}).OpenVolume(merged); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("OpenVolume on an overlay returned %v, want %v", err, errors.ErrUnsupported)
	}
}
