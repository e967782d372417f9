package storage

import (
	"errors"
	"io"
	"io/fs"
	"sort"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// patchedFS shows segments to a reader as they will be after the replay of the journal.
type patchedFS struct {
	disk.FS

	patches map[string][]segmentPatch // by the absolute path of the segment
}

// segmentPatch is a batch that is only in the journal.
type segmentPatch struct {
	at          int64 // position in the segment
	batch       []byte
	first, last wire.Offset
}

func (p segmentPatch) end() int64 { return p.at + int64(len(p.batch)) }

func (p patchedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := p.FS.OpenFile(name, flag, perm)
	if patches := p.patches[absolute(name)]; err == nil && len(patches) > 0 {
		return patchedFile{f, patches}, nil
	}
	return f, err
}

type patchedFile struct {
	disk.File

	patches []segmentPatch // ascending; there is no gap after the end of the file
}

func (f patchedFile) Size() (int64, error) {
	size, err := f.File.Size()
	return max(size, f.patches[len(f.patches)-1].end()), err
}

func (f patchedFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	if err != nil && !errors.Is(err, io.EOF) {
		return n, err
	}
	for _, p := range f.within(at, at+int64(len(b))) {
		from := int(max(p.at-at, 0))
		n = max(n, from+copy(b[from:], p.batch[max(at-p.at, 0):]))
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// within returns the patches that overlap a range of positions.
func (f patchedFile) within(from, to int64) []segmentPatch {
	rest := f.patches[sort.Search(len(f.patches), func(i int) bool { return f.patches[i].end() > from }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].at >= to })]
}

// isPatched returns whether the byte at a position of a file comes from the journal.
func isPatched(f disk.File, at int64) bool {
	patched, ok := f.(patchedFile)
	return ok && len(patched.within(at, at+1)) > 0
}
