package tier

import (
	"cmp"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Found is what a leader finds in the store.
type Found struct {
	Objects  []Name // all objects with the ID of the head, or with the ID of its manifest
	Manifest func(Name) (*Manifest, error)
	Pages    Pages
}

// Adopt proposes a head for metadata that is older than the store. It returns false if the store has no sign of that.
//
// After a recovery, the head is doubted. Replicas may have removed records because of heads that are lost. No replica
// has led since, so the newest complete manifest becomes the head. If a lost head has deleted records, the new head may
// name missing objects until these records are deleted again. Adopt does not take a missing object as proof that all older
// records were deleted: the store may be damaged, incomplete or the wrong one.
//
// Otherwise a disk has gone back in time, or this cluster is a copy of one that still runs. The leader may have
// acknowledged other records than the store has, so it adopts only the records below its own log. And it forks: the
// partition gets a new ID, and the objects with the old ID are never deleted, since the original may need them.
//
// One upload beyond the head proves neither, and causes no fork. The leader adopts it if its disk lacks the records.
// Otherwise the proposal only raises the sequence number, which makes that upload garbage.
func (h *Head) Adopt(epoch wire.LeaderEpoch, localStart wire.Offset, found Found) (Proposal, bool, error) {
	p, exists, outdated := h.Propose(), make(map[Name]bool, len(found.Objects)), false
	var manifests []Name
	for _, n := range found.Objects {
		exists[n] = true
		outdated = outdated || n.Tier == h.ID && h.Outdated(n, epoch)
		p.Fork = p.Fork || n.Tier == h.ID && h.precedes(n, epoch)
		p.Next.Sequence = max(p.Next.Sequence, n.Sequence+1)
		later := n.Sequence > h.Sequence || n.Tier != h.ID && n.Sequence > h.Manifest.Sequence
		if n.Kind == KindManifest && (later || n == h.Manifest) {
			manifests = append(manifests, n)
		}
	}
	missing := !h.Empty() && !exists[h.Manifest]
	p.Next.Doubted, p.Fork = false, p.Fork && !h.Doubted
	slices.SortFunc(manifests, func(a, b Name) int {
		return cmp.Or(cmp.Compare(b.Sequence, a.Sequence), cmp.Compare(b.Epoch, a.Epoch))
	})
	if !missing && localStart <= h.End && !h.Doubted {
		if !p.Fork {
			return p, outdated, nil
		}
		manifests = slices.DeleteFunc(manifests, func(n Name) bool { return n != h.Manifest })
	}
	best, err := h.newest(manifests, exists, &found)
	if err != nil || best.Empty() {
		return p, h.Doubted || outdated, err
	}
	p.Fork = p.Fork || missing && !h.Doubted
	if !h.Doubted && best.End > localStart {
		best.End, best.LastEpoch = localStart, wire.NoEpoch
	}
	if p.Next.Manifest = best.Manifest; best.End > h.End {
		p.Next.End, p.Next.LastEpoch = best.End, best.LastEpoch
	}
	p.Next.MaxTimestamp = max(h.MaxTimestamp, best.MaxTimestamp)
	p.Next.moveStart(min(best.Start, p.Next.End)) // Retain corrects the size
	return p, h.Doubted || outdated || best.Manifest != h.Manifest, nil
}

// Switch proposes to continue a doubted head with the records of another tier, which ends later. It forks, so the
// objects of both tiers stay.
func (h *Head) Switch(other Head) Proposal {
	other.ID, other.Sequence = h.ID, max(h.Sequence, other.Sequence)+1
	return Proposal{Next: other, Previous: h.Sequence, Fork: true}
}

// newest describes the first of the manifests whose last object exists. Two attempts of one upload have the same
// sequence number and epoch. Either may have been accepted, so the longer one wins.
func (h *Head) newest(manifests []Name, exists map[Name]bool, found *Found) (best Head, err error) {
	for _, name := range manifests {
		if !best.Empty() && (name.Sequence != best.Manifest.Sequence || name.Epoch != best.Manifest.Epoch) {
			break
		}
		m, err := found.Manifest(name)
		if err != nil {
			return Head{}, err
		}
		present := func(e Entry) bool { return exists[e.Object] || e.Object.Tier != name.Tier }
		end := sum(m.Entries).To
		last, err := m.first(max(end-1, h.Start), end, found.Pages, present)
		if err != nil {
			return Head{}, err
		}
		if last.To <= best.End {
			continue
		}
		start := h.Start
		if len(m.Epochs) > 0 { // the first entry may begin with deleted records, whose epochs are gone
			start = max(start, m.Epochs[0].Start)
		}
		first, err := m.first(start, end, found.Pages, present) // retention has deleted the chunks before it
		if err != nil {
			return Head{}, err
		}
		best = Head{Manifest: name, Start: max(start, first.From), End: end, LastEpoch: m.EpochAt(end - 1)}
		best.MaxTimestamp = sum(m.Entries).MaxTimestamp
	}
	return best, nil
}

// first returns the first result of Chunks, or the zero Entry.
func (m *Manifest) first(from, to wire.Offset, pages Pages, wanted func(Entry) bool) (Entry, error) {
	for chunk, err := range m.Chunks(from, to, pages, wanted) {
		return chunk, err
	}
	return Entry{}, nil
}
