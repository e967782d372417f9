package inject

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
)

func injector(t *testing.T) (i *Injector, dir string) {
	t.Helper()
	dir = t.TempDir()
	i, err := New(dir)
	if err != nil {
		t.Fatal(err)
	}
	return i, dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func create(t *testing.T, i *Injector, name string) disk.File {
	t.Helper()
	f, err := i.FS().OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	must(t, err)
	return f
}

func write(t *testing.T, f disk.File, text []byte, at int64) {
	t.Helper()
	if _, err := f.WriteAt(text, at); err != nil {
		t.Fatal(err)
	}
}

func TestPowerCutKeepsSyncedBytesAndLosesOthers(t *testing.T) {
	synced, later := bytes.Repeat([]byte("s"), 3000), bytes.Repeat([]byte("l"), 3000)
	lostEnd, lostSector := false, false
	for range 50 {
		i, dir := injector(t)
		name := filepath.Join(dir, "log")
		f := create(t, i, name)
		write(t, f, synced, 0)
		must(t, f.Sync())
		write(t, f, later, int64(len(synced))) // appended
		write(t, f, later[:sectorBytes], 0)    // overwritten
		must(t, i.disk.files[name].undo(name)) // what the power cut does with this file
		got, err := os.ReadFile(name)
		must(t, err)
		if len(got) < len(synced) || !bytes.Equal(got[sectorBytes:len(synced)], synced[sectorBytes:]) {
			t.Fatalf("the power cut has changed synced bytes: the file has %d bytes", len(got))
		}
		if first := got[0]; first != 's' && first != 'l' {
			t.Fatalf("the overwritten sector begins with %q, want its old or its new bytes", first)
		}
		lostEnd = lostEnd || len(got) < len(synced)+len(later)
		lostSector = lostSector || got[0] == 's'
	}
	if !lostEnd || !lostSector {
		t.Errorf("in 50 power cuts, the end of the file was lost: %t, an overwritten sector: %t; want both", lostEnd, lostSector)
	}
}

func TestPowerCutKeepsFileThatWasRenamedAfterSync(t *testing.T) {
	i, dir := injector(t)
	from, to := filepath.Join(dir, "a.tmp"), filepath.Join(dir, "a")
	f := create(t, i, from)
	write(t, f, []byte("content"), 0)
	must(t, f.Sync())
	must(t, f.Close())
	must(t, i.FS().Rename(from, to))
	for name, u := range i.disk.files {
		must(t, u.undo(name))
	}
	if got, err := os.ReadFile(to); err != nil || string(got) != "content" {
		t.Errorf("content of the renamed file after the power cut = %q, %v; want %q", got, err, "content")
	}
}

func TestTruncationIsKeptOrUndoneCompletely(t *testing.T) {
	text := bytes.Repeat([]byte("x"), 2000)
	sizes := map[int]int{}
	for range 50 {
		i, dir := injector(t)
		name := filepath.Join(dir, "log")
		f := create(t, i, name)
		write(t, f, text, 0)
		must(t, f.Sync())
		must(t, f.Truncate(700))
		must(t, i.disk.files[name].undo(name))
		got, err := os.ReadFile(name)
		must(t, err)
		if !bytes.Equal(got, text[:len(got)]) {
			t.Fatal("the power cut has changed the bytes that are left")
		}
		sizes[len(got)]++
	}
	if len(sizes) != 2 || sizes[700] == 0 || sizes[2000] == 0 {
		t.Errorf("sizes after 50 power cuts = %v, want 700 and 2000", sizes)
	}
}

func TestFullDiskRefusesOnlyWritesThatGrowFile(t *testing.T) {
	i, dir := injector(t)
	f := create(t, i, filepath.Join(dir, "log"))
	write(t, f, []byte("0123456789"), 0)
	i.disk.faults.Store(&Disk{Full: true})
	write(t, f, []byte("abc"), 0)
	if _, err := f.WriteAt([]byte("abc"), 8); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("error of a write beyond the end = %v, want %v", err, syscall.ENOSPC)
	}
	if _, free, err := i.FS().Space(dir); err != nil || free != 0 {
		t.Errorf("free space = %d, %v, want 0", free, err)
	}
	i.disk.faults.Store(&Disk{})
	write(t, f, []byte("abc"), 8)
	if i.diskHit.Load() != 1 {
		t.Errorf("calls that the full disk has refused = %d, want 1", i.diskHit.Load())
	}
}

func TestFailingDiskReturnsErrorFromSync(t *testing.T) {
	i, dir := injector(t)
	f := create(t, i, filepath.Join(dir, "log"))
	i.disk.faults.Store(&Disk{Failing: true})
	if err := f.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("error of Sync = %v, want %v", err, syscall.EIO)
	}
}

func TestWrongClockAndPowerCutTakeEffectAtNextStart(t *testing.T) {
	i, dir := injector(t)
	hour := int64(3600_000)
	_, err := i.Inject(Order{ClockMillis: &hour})
	must(t, err)
	if i.clock != 0 {
		t.Errorf("error of the running broker's clock = %s, want 0", i.clock)
	}
	i.saved.PowerCuts++
	must(t, i.save())
	next, err := New(dir)
	must(t, err)
	if next.clock.Hours() != 1 {
		t.Errorf("error of the clock after the next start = %s, want 1h", next.clock)
	}
	if next.BootID() == i.BootID() && i.BootID() == disk.BootID() && i.BootID() != "" {
		t.Error("the boot id is the same after a simulated power cut, want another one")
	}
}
