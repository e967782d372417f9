//go:build synctests

package virtual_test

import (
	"io/fs"
	"path"
	"strings"
	"sync/atomic"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/storage/journal"
)

// frameCounter counts the frames that a broker writes to its journals.
type frameCounter struct {
	*faultfs.FS

	frames *atomic.Int64
}

func (c frameCounter) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil || path.Base(name) != journal.RingFile {
		return f, err
	}
	return countedRing{f, c.frames}, nil
}

type countedRing struct {
	disk.File

	frames *atomic.Int64
}

func (r countedRing) WriteAt(b []byte, at int64) (int, error) {
	if at > 0 { // one write from the beginning creates a small ring
		r.frames.Add(1)
	}
	return r.File.WriteAt(b, at)
}

func (s *scenario) countFrames(b *virtual.Broker) {
	b.WrapFS = func(below disk.FS) disk.FS { return frameCounter{below.(*faultfs.FS), &s.frames} }
}

// checkJournals checks that the brokers have used their journals, and that no crash has passed for damage.
func (s *scenario) checkJournals() {
	if frames, want := s.frames.Load(), int64(min(s.JournalBlocks, 64)); frames < want {
		s.T.Errorf("the brokers have written %d frames to their journals, want at least %d", frames, want)
	}
	for line := range strings.Lines(s.Log.Summary()) {
		if strings.Contains(line, "journal is damaged") && !s.hasSpoiledJournal(line) {
			s.T.Errorf("safety: %s", line)
		}
	}
}

func (s *scenario) hasSpoiledJournal(line string) bool {
	_, rest, _ := strings.Cut(line, " on=")
	return s.spoiled[strings.Fields(rest)[0]]
}

// spoilJournal cuts the power of all brokers. One of them then finds a file of its journal missing or damaged, and starts first.
func (s *scenario) spoilJournal() {
	b := s.aimAtDisk()
	s.load.hurry()
	start := s.cutPower(b)
	var mends []func()
	for _, other := range s.others(b) {
		mends = append(mends, s.cutPower(other))
	}
	dir, name := pick(s.rng, b.Config.Data...), pick(s.rng, journal.RingFile, journal.CheckpointFile)
	s.note("%s of %s is spoiled", path.Join(dir, name), b)
	files := b.Copy(dir)
	if clear(files[name]); s.oneIn(2) {
		delete(files, name)
	}
	b.Restore(dir, files)
	s.spoiled[b.Host] = true
	start()
	s.mendAll(mends, progressLimit/3)
}
