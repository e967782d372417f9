package storage

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/storage/disk"
)

func TestVerifyReportsMissingFiles(t *testing.T) {
	for want, lose := range map[string]func(segments []string) []string{
		"the oldest segments are missing":      func(s []string) []string { return s[:1] },
		"all segments are missing":             func(s []string) []string { return s },
		"the partition's directory is missing": func(s []string) []string { return []string{filepath.Dir(s[0])} },
	} {
		path, segments := stopped(t)
		for _, name := range lose(segments) {
			must(t, os.RemoveAll(name))
		}
		found, err := Verify(disk.OSFS{}, path)
		if err != nil || len(found) != 1 || found[0].File != filepath.Dir(segments[0]) || !strings.Contains(found[0].What, want) {
			t.Errorf("Verify found %v, %v; want only %q", found, err, want)
		}
	}
}

// busyFS is a disk on which a broker does some work just before the n-th read of a directory or a file.
type busyFS struct {
	disk.OSFS
	reads int
	work  func()
}

func (f *busyFS) count() {
	if f.reads--; f.reads == 0 {
		f.work()
	}
}

func (f *busyFS) ReadDir(name string) ([]fs.DirEntry, error) {
	f.count()
	return f.OSFS.ReadDir(name)
}

func (f *busyFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f.count()
	return f.OSFS.OpenFile(name, flag, perm)
}

func TestVerifyDoesNotMissFilesThatTheBrokerRemoves(t *testing.T) {
	for name, work := range map[string]func(*Dir, *Log){
		"a new log start":       func(d *Dir, l *Log) { must(t, l.AdvanceStart(30)); d.keeper.tick() },
		"a deletion":            func(d *Dir, l *Log) { must(t, d.DeleteLog(l)); d.keeper.tick() },
		"a deletion's renaming": func(d *Dir, l *Log) { must(t, d.DeleteLog(l)) },
	} {
		for n := 1; ; n++ {
			path, _ := stopped(t)
			d := openDir(t, path)
			l := openLog(t, d, testLogConfig())
			fsys := &busyFS{reads: n, work: func() { work(d, l) }}
			v := verifier{fsys: fsys}
			if v.missingFiles(path); len(v.found) > 0 {
				t.Errorf("with %s before read %d, Verify found %v, want no damage", name, n, v.found)
			}
			must(t, d.Close())
			if fsys.reads > 0 {
				break
			}
		}
	}
}
