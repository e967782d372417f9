package crashfs

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
)

// Kill ends the process while the machine keeps running. It returns a file system with everything that was written,
// synced or not. A later Crash of the returned file system may still lose unsynced data. All later calls on the old
// file system return ErrPowerOff.
func (f *FS) Kill() *FS {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.root == nil {
		panic("crashfs: Kill was called twice on the same file system")
	}
	next := newFS(f.root)
	next.names, next.mount = f.names, f.mount
	f.off, f.root, f.names = true, nil, nil
	return next
}

// Crash cuts the power and returns one of the states that the file system can have afterwards. rng chooses the state.
// Further calls of Crash return other possible states, even though the power is off already.
func (f *FS) Crash(rng *rand.Rand) *FS {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.root == nil {
		panic("crashfs: Crash was called after Kill: call it on the file system that Kill returned")
	}
	f.off = true
	found := survivors{rng: rng, names: map[*node]map[string]*node{}}
	for i, kept := range f.survivingNames(rng) {
		if !kept {
			continue
		}
		for _, c := range f.names[i].changes {
			if found.names[c.dir] == nil {
				found.names[c.dir] = maps.Clone(c.dir.durable)
			}
			c.apply(found.names[c.dir])
		}
	}
	next := newFS(found.of(f.root))
	next.mount = f.mount + 1
	return next
}

// Mount returns the id of the mount, which changes with each Crash, but not with Kill. A test can use the same
// DirConfig.BootID before and after a Crash. This simulates a volume that has lost unsynced data while the machine kept running.
func (f *FS) Mount(string) string { return strconv.Itoa(f.mount) }

// survivingNames chooses which unsynced changes of names reached the disk.
func (f *FS) survivingNames(rng *rand.Rand) []bool {
	kept := make([]bool, len(f.names))
	switch rng.IntN(4) {
	case 0: // none
	case 1:
		for i := range kept {
			kept[i] = true
		}
	case 2: // the changes before some moment, as with a journal
		for i := range rng.IntN(len(kept) + 1) {
			kept[i] = true
		}
	case 3: // any changes, but each with all changes that it depends on
		for i := range kept {
			kept[i] = rng.IntN(2) == 0
			for j := 0; kept[i] && j < i; j++ {
				kept[i] = kept[j] || !f.names[i].buildsOn(f.names[j])
			}
		}
	}
	return kept
}

// survivors builds the state after a crash, from the root down.
type survivors struct {
	rng   *rand.Rand
	names map[*node]map[string]*node // for each directory in which unsynced changes have survived: its names after the crash
}

func (s *survivors) of(n *node) *node {
	if n.entries == nil {
		return s.file(n)
	}
	names, changed := s.names[n]
	if !changed {
		names = n.durable
	}
	found := newDir()
	for _, base := range slices.Sorted(maps.Keys(names)) { // sorted, so that a seed always gives the same state
		found.entries[base] = s.of(names[base])
	}
	maps.Copy(found.durable, found.entries)
	return found
}

// file returns a file as of the last sync, with some of the later edits.
func (s *survivors) file(n *node) *node {
	found := &node{pages: slices.Clone(n.synced), size: n.syncedSize}
	if len(n.sinceSynced) > 0 {
		a := s.arrive(n)
		for i, e := range n.sinceSynced {
			if e.truncation {
				a.truncate(found, i, e.size)
			} else {
				a.write(found, i, e)
			}
		}
		// Remove all content above a.size. truncate removes only content below found.size, so first raise found.size.
		found.size = max(found.size, int64(len(found.pages))*pageBytes)
		found.truncate(a.size)
	}
	found.owned, found.sinceSynced = nil, nil
	found.synced, found.syncedSize = slices.Clone(found.pages), found.size
	return found
}

// arrival says which edits (writes and truncations) of one file have reached the disk since the last sync of the
// file. It has a number for each sector: if the number is 3, the first three of these edits have reached the sector.
type arrival struct {
	rng     *rand.Rand
	how     int // noneArrived, allArrived, ...
	edits   int
	moment  int // number of edits that have reached the disk; used only with inOrder
	shrinks []shrink
	sized   int // number of edits whose new file size has reached the disk
	size    int64
	pages   map[int64]int // for each page, the number of edits that have reached it; unused with bySector
	sectors map[int64]int // for each sector, the number of edits that have reached it
}

// Ways in which edits reach the disk.
const (
	noneArrived = iota
	allArrived
	inOrder // all edits before some moment
	byPage
	bySector
	ways
)

// shrink is an edit that made the file smaller: a truncation to size bytes.
type shrink struct {
	edit int
	size int64
}

func (s *survivors) arrive(n *node) *arrival {
	a := &arrival{
		rng: s.rng, how: s.rng.IntN(ways), edits: len(n.sinceSynced),
		pages: map[int64]int{}, sectors: map[int64]int{},
	}
	a.moment = a.rng.IntN(a.edits + 1)
	a.sized = a.choose()
	if a.rng.IntN(4) == 0 { // sometimes the size is from another moment than the content
		a.sized = a.rng.IntN(a.edits + 1)
	}
	a.size = n.syncedSize
	before := n.syncedSize
	for i, e := range n.sinceSynced {
		if i < a.sized {
			a.size = e.size
		}
		if e.size < before {
			a.shrinks = append(a.shrinks, shrink{i, e.size})
		}
		before = e.size
	}
	return a
}

// choose returns how many edits have reached the disk for one sector, for one page, or for the file size.
func (a *arrival) choose() int {
	switch a.how {
	case noneArrived:
		return 0
	case allArrived:
		return a.edits
	case inOrder:
		return a.moment
	}
	switch a.rng.IntN(3) { // the first two cases make the results "no edit" and "all edits" more likely
	case 0:
		return 0
	case 1:
		return a.edits
	}
	return a.rng.IntN(a.edits + 1)
}

// seen returns how many edits have reached a sector. Suppose that edit 3 is a truncation that removes the whole sector.
// Then the result depends on the file size:
//
//   - If the size after edit 3 has reached the disk, the file system has freed the sector. So at least edits 1 to 3 have
//     reached the sector.
//   - Otherwise the file still has the old sector, and at most edits 1 and 2 have reached it. If the file has grown again,
//     later edits went to a new sector.
func (a *arrival) seen(sector int64) int {
	if n, chosen := a.sectors[sector]; chosen {
		return n
	}
	n, chosen := a.pages[sector*sectorBytes/pageBytes]
	if !chosen || a.how == bySector {
		n = a.choose()
		a.pages[sector*sectorBytes/pageBytes] = n
	}
	for _, s := range a.shrinks {
		if s.size > sector*sectorBytes {
			continue
		}
		if s.edit < a.sized {
			n = max(n, s.edit+1)
		} else {
			n = min(n, s.edit)
		}
	}
	a.sectors[sector] = n
	return n
}

// write applies the i-th edit to the sectors that it has reached.
func (a *arrival) write(found *node, i int, e edit) {
	for p, off := e.data, e.off; len(p) > 0; {
		part := p[:min(int64(len(p)), sectorBytes-off%sectorBytes)]
		if i < a.seen(off/sectorBytes) {
			found.place(part, off)
		}
		p, off = p[len(part):], off+int64(len(part))
	}
}

// truncate clears what the i-th edit removed, in the sectors that the edit has reached.
func (a *arrival) truncate(found *node, i int, size int64) {
	for at := size; at < int64(len(found.pages))*pageBytes; at = (at/sectorBytes + 1) * sectorBytes {
		if p := int(at / pageBytes); found.pages[p] == nil {
			at = int64(p+1)*pageBytes - 1 // continue with the next page
			continue
		}
		if i < a.seen(at/sectorBytes) {
			p := found.own(int(at / pageBytes))
			clear(p[at%pageBytes : (at%pageBytes/sectorBytes+1)*sectorBytes])
		}
	}
}
