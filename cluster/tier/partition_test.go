package tier

import (
	"errors"
	"maps"
	"slices"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

var errMissing = errors.New("no such object")

// partition is a leader, its controller and its store. Each chunk has 10 records and 100 bytes, and its time is its end
// offset. A page has at least 4 chunks.
type partition struct {
	t         rapid.TB
	head      Head
	epoch     wire.LeaderEpoch
	objects   map[Name]*Manifest // a page has only entries, and a data object is nil
	attempts  uint64
	pageReads int
}

// newPartition returns a partition with the ID 1, after uploads with the given numbers of chunks.
func newPartition(t rapid.TB, uploads ...int) *partition {
	p := &partition{t: t, objects: make(map[Name]*Manifest)}
	p.accept(p.head.Skip(0))
	for _, chunks := range uploads {
		p.accept(p.put(chunks))
	}
	return p
}

func (p *partition) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("with the head %+v: %v", p.head, err)
	}
}

func (p *partition) accept(proposal Proposal) {
	p.t.Helper()
	next, err := p.head.Accept(proposal, p.head.ID+1)
	p.must(err)
	p.head = next
}

func (p *partition) get(name Name) (*Manifest, error) {
	if m, ok := p.objects[name]; ok {
		return m, nil
	}
	return new(Manifest), errMissing
}

func (p *partition) pages(page Entry) ([]Entry, error) {
	p.pageReads++
	m, err := p.get(page.Object)
	return m.Entries, err
}

func (p *partition) manifest() *Manifest {
	m, err := p.get(p.head.Manifest)
	if !p.head.Empty() {
		p.must(err)
	}
	return m
}

// put puts the objects of an upload, and returns its proposal.
func (p *partition) put(chunks int) Proposal {
	p.attempts++
	u := Upload{Name: p.head.NextName(p.epoch, p.attempts)}
	for to := p.head.End + 10; len(u.Chunks) < chunks; to += 10 {
		u.Chunks = append(u.Chunks, Entry{Object: u.Name, From: to - 10, To: to, Bytes: 100, MaxTimestamp: int64(to), Newest: int64(to)})
	}
	if chunks > 0 {
		u.Chunks[chunks-1].Objects, u.Epochs, p.objects[u.Name] = 1, []EpochStart{{p.epoch, p.head.End}}, nil
	}
	x, err := p.manifest().Extend(&p.head, u, p.pages, 4)
	p.must(err)
	if x.Page != nil {
		p.objects[u.Name.As(KindPage)] = &Manifest{Entries: x.Page}
	}
	p.objects[x.Proposal.Next.Manifest] = x.Manifest
	return x.Proposal
}

// list returns the objects in the order of their puts.
func (p *partition) list() []Name {
	return slices.SortedFunc(maps.Keys(p.objects), func(a, b Name) int {
		return slices.Compare([]uint64{a.Random, uint64(a.Kind)}, []uint64{b.Random, uint64(b.Kind)})
	})
}

func (p *partition) garbage(listed []Name) []Name {
	garbage, err := p.manifest().Garbage(&p.head, p.epoch, listed, p.pages)
	p.must(err)
	return garbage
}

func (p *partition) sweep(listed []Name) {
	for _, name := range p.garbage(listed) {
		delete(p.objects, name)
	}
}

// chunks returns the chunks of the head, and checks that their objects exist.
func (p *partition) chunks() (all []Entry) {
	for chunk, err := range p.manifest().Chunks(p.head.Start, p.head.End, p.pages, nil) {
		p.must(err)
		_, err = p.get(chunk.Object)
		p.must(err)
		all = append(all, chunk)
	}
	return all
}

// adopt commits the proposal of Adopt, if there is one.
func (p *partition) adopt(localStart wire.Offset) bool {
	proposal, ok, err := p.head.Adopt(p.epoch, localStart, Found{Objects: p.list(), Manifest: p.get, Pages: p.pages})
	if p.must(err); ok {
		p.accept(proposal)
	}
	return ok
}

// recoverTo replaces the head by an older one, as a recovery of the cluster does.
func (p *partition) recoverTo(old Head) {
	p.head, p.epoch = old, p.epoch+1
	p.head.Doubted = true
}
