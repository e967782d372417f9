package crashfs

import (
	"io/fs"
	"slices"
	"time"
)

const (
	sectorBytes = 512
	pageBytes   = 4096
)

type page [pageBytes]byte

// node is a file or a directory. entries is nil in a file.
type node struct {
	// For a directory: the current names, and the durable names.
	entries, durable map[string]*node

	// For a file: the current pages, and those of the last sync; nil is a page of zeros. A page can be in both lists, and
	// in file systems that Crash has returned. Such a page is copied before it is written (see node.owned).
	pages       []*page
	size        int64
	synced      []*page
	syncedSize  int64
	owned       map[int]bool // pages written since the last sync, which only this node uses
	lost        map[int]bool // pages that a failed sync has dropped: visible, but not on the disk
	sinceSynced []edit
	changes     int64 // writes and truncations so far
}

// modified returns a time that changes with each write and truncation. The package has no clock.
func (n *node) modified() time.Time { return time.Unix(n.changes, 0) }

// edit is a write at position off, or a truncation. size is the file's size after the edit.
type edit struct {
	truncation bool
	off        int64
	data       []byte
	size       int64
}

func newDir() *node { return &node{entries: map[string]*node{}, durable: map[string]*node{}} }

// holds returns whether dir is the directory n or one of its subdirectories, at any depth.
func (n *node) holds(dir *node) bool {
	if n == dir {
		return true
	}
	for _, child := range n.entries {
		if child.entries != nil && child.holds(dir) {
			return true
		}
	}
	return false
}

func (n *node) write(p []byte, off int64) {
	n.changes++
	n.place(p, off)
	n.size = max(n.size, off+int64(len(p)))
	n.sinceSynced = append(n.sinceSynced, edit{off: off, data: append([]byte(nil), p...), size: n.size})
}

// place copies p into the pages.
func (n *node) place(p []byte, off int64) {
	for len(p) > 0 {
		at := off % pageBytes
		done := copy(n.own(int(off / pageBytes))[at:], p)
		p, off = p[done:], off+int64(done)
	}
}

// own returns the i-th page for writing. It copies the page if necessary.
func (n *node) own(i int) *page {
	for len(n.pages) <= i {
		n.pages = append(n.pages, nil)
	}
	if n.owned[i] {
		return n.pages[i]
	}
	fresh := new(page)
	if old := n.pages[i]; old != nil {
		*fresh = *old
	}
	if n.owned == nil {
		n.owned = map[int]bool{}
	}
	n.pages[i], n.owned[i] = fresh, true
	delete(n.lost, i) // the next sync writes the whole page
	return fresh
}

func (n *node) truncate(size int64) {
	n.changes++
	if size < n.size {
		whole := int((size + pageBytes - 1) / pageBytes)
		for i := whole; i < len(n.pages); i++ {
			delete(n.owned, i)
			delete(n.lost, i)
		}
		n.pages = n.pages[:min(whole, len(n.pages))]
		if at := size % pageBytes; at != 0 && whole <= len(n.pages) && n.pages[whole-1] != nil {
			clear(n.own(whole - 1)[at:])
		}
	}
	n.size = size
	n.sinceSynced = append(n.sinceSynced, edit{truncation: true, size: size})
}

func (n *node) sync() {
	if len(n.sinceSynced) == 0 {
		return
	}
	before := n.synced
	if slices.ContainsFunc(n.sinceSynced, func(e edit) bool { return e.truncation }) {
		n.synced = slices.Clone(n.pages)
	} else { // only owned pages differ, so the list of a large file need not be copied
		n.synced = append(n.synced, n.pages[len(n.synced):]...)
		for i := range n.owned {
			n.synced[i] = n.pages[i]
		}
	}
	for i := range n.lost {
		if n.synced[i] = nil; i < len(before) {
			n.synced[i] = before[i]
		}
	}
	clear(n.owned)
	n.syncedSize, n.sinceSynced = n.size, nil
}

// failSync is a sync that fails as on Linux: the unsynced pages stay visible. Later syncs succeed, but do not write
// these pages.
func (n *node) failSync() {
	if n.lost == nil {
		n.lost = map[int]bool{}
	}
	for i := range n.owned {
		n.lost[i] = true
	}
	clear(n.owned)
	n.sinceSynced = nil
}

// read fills p with the content that begins at a position, and returns the number of bytes.
func (n *node) read(p []byte, off int64) int {
	if off >= n.size {
		return 0
	}
	p = p[:min(int64(len(p)), n.size-off)]
	for rest := p; len(rest) > 0; {
		i, at := int(off/pageBytes), off%pageBytes
		part := rest[:min(len(rest), int(pageBytes-at))]
		if i < len(n.pages) && n.pages[i] != nil {
			copy(part, n.pages[i][at:])
		} else {
			clear(part)
		}
		rest, off = rest[len(part):], off+int64(len(part))
	}
	return len(p)
}

// nameChange sets a name in a directory to a node, or removes the name if the node is nil.
type nameChange struct {
	dir  *node
	base string
	to   *node
}

func (c nameChange) apply(entries map[string]*node) {
	if c.to == nil {
		delete(entries, c.base)
	} else {
		entries[c.base] = c.to
	}
}

// nameOperation is an atomic change of names: one nameChange for a creation or a removal, two for a rename.
// nameOperation.ended is the node that the operation removes or replaces, if any.
type nameOperation struct {
	changes []nameChange
	ended   *node
}

func (r *nameOperation) in(dir *node) bool {
	return slices.ContainsFunc(r.changes, func(c nameChange) bool { return c.dir == dir })
}

// buildsOn returns whether r depends on the earlier operation, so that r cannot become durable first. Examples are two changes
// of the same name, and the removal of a directory after a change in it. An operation that moves a node to another directory
// depends on all earlier ones. Otherwise a crash could keep the move but lose the new directory, and with it the node.
func (r *nameOperation) buildsOn(earlier *nameOperation) bool {
	if len(r.changes) == 2 && r.changes[0].dir != r.changes[1].dir {
		return true
	}
	if r.ended != nil && earlier.in(r.ended) {
		return true
	}
	return slices.ContainsFunc(earlier.changes, func(e nameChange) bool {
		return slices.ContainsFunc(r.changes, func(c nameChange) bool { return c.dir == e.dir && c.base == e.base })
	})
}

// syncTree syncs all files in and below n, and adds the directories to a set.
func (n *node) syncTree(dirs map[*node]bool) {
	if n.entries == nil {
		n.sync()
		return
	}
	dirs[n] = true
	for _, child := range n.entries {
		child.syncTree(dirs)
	}
}

// syncNames makes some operations durable, and also the earlier operations that they depend on (buildsOn).
func (f *FS) syncNames(wanted func(*nameOperation) bool) {
	needed := make([]bool, len(f.names))
	for i := len(f.names) - 1; i >= 0; i-- {
		needed[i] = needed[i] || wanted(f.names[i])
		for j := 0; needed[i] && j < i; j++ {
			needed[j] = needed[j] || f.names[i].buildsOn(f.names[j])
		}
	}
	var left []*nameOperation
	for i, r := range f.names {
		if !needed[i] {
			left = append(left, r)
			continue
		}
		for _, c := range r.changes {
			c.apply(c.dir.durable)
		}
	}
	f.names = left
}

func (n *node) info(base string) fs.FileInfo {
	return info{base: base, size: n.size, dir: n.entries != nil, modified: n.modified()}
}

type info struct {
	base     string
	size     int64
	dir      bool
	modified time.Time
}

func (i info) Name() string       { return i.base }
func (i info) Size() int64        { return i.size }
func (i info) ModTime() time.Time { return i.modified }
func (i info) IsDir() bool        { return i.dir }
func (i info) Sys() any           { return nil }
func (i info) Mode() fs.FileMode {
	if i.dir {
		return fs.ModeDir | 0o755
	}
	return 0o644
}

// rot flips a bit, as a faulty disk does. This does not count as a write, and does not change other file systems that share the page.
func (n *node) rot(at int64) {
	i := int(at / pageBytes)
	old, fresh := n.pages[i], new(page)
	if old != nil {
		*fresh = *old
	}
	fresh[at%pageBytes] ^= 1
	if i < len(n.synced) && n.synced[i] == old {
		n.synced[i] = fresh
	}
	n.pages[i] = fresh
}
