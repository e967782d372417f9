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
// has led since, so the newest complete manifest becomes the head.
//
// Otherwise a disk has gone back in time, or this cluster is a copy of one that still runs. The leader may have
// acknowledged other records than the store has, so it adopts only the records below its own log. And it forks: the
// partition gets a new ID, and the objects with the old ID are never deleted, since the original may need them.
func (h *Head) Adopt(epoch wire.LeaderEpoch, localStart wire.Offset, found Found) (Proposal, bool, error) {
	p, exists, outdated := h.Propose(), make(map[Name]bool, len(found.Objects)), false
	var manifests []Name
	for _, n := range found.Objects {
		exists[n] = true
		outdated = outdated || n.Tier == h.ID && h.Outdated(n, epoch)
		p.Next.Sequence = max(p.Next.Sequence, n.Sequence+1)
		later := n.Sequence > h.Sequence || n.Tier != h.ID && n.Sequence > h.Manifest.Sequence
		if n.Kind == KindManifest && (later || n == h.Manifest) {
			manifests = append(manifests, n)
		}
	}
	p.Next.Doubted, p.Fork = false, !h.Doubted
	intact := (h.Empty() || exists[h.Manifest]) && localStart <= h.End
	slices.SortFunc(manifests, func(a, b Name) int {
		return cmp.Or(cmp.Compare(b.Sequence, a.Sequence), cmp.Compare(b.Epoch, a.Epoch))
	})
	if intact && !h.Doubted {
		if !outdated {
			return Proposal{}, false, nil
		}
		manifests = slices.DeleteFunc(manifests, func(n Name) bool { return n != h.Manifest })
	}
	best, err := h.newest(manifests, exists, &found)
	if err != nil {
		return Proposal{}, false, err
	}
	if best.Empty() {
		// A lost head has deleted all records. But a store without any object may be the wrong store, so the head stays.
		if h.Doubted && len(found.Objects) > 0 {
			p.Next.moveStart(h.End)
		}
		return p, h.Doubted || outdated, nil
	}
	if !h.Doubted && best.End > localStart {
		best.End, best.LastEpoch = localStart, wire.NoEpoch
	}
	if p.Next.Manifest = best.Manifest; best.End > h.End {
		p.Next.End, p.Next.LastEpoch = best.End, best.LastEpoch
	}
	p.Next.moveStart(min(best.Start, p.Next.End)) // Retain corrects the size
	return p, h.Doubted || outdated || best.Manifest != h.Manifest, nil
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
		present := func(object Name) bool { return exists[object] || object.Tier != name.Tier }
		start, end, err := m.complete(h.Start, found.Pages, present)
		if err != nil {
			return Head{}, err
		}
		if start < end && end > best.End {
			best = Head{Manifest: name, Start: start, End: end, LastEpoch: m.EpochAt(end - 1)}
		}
	}
	return best, nil
}

// complete returns the offsets after the last missing object, from an offset on. The sweeper deletes expired objects in
// any order, so the objects before a missing one have expired too.
func (m *Manifest) complete(from wire.Offset, pages Pages, present func(Name) bool) (start, end wire.Offset, err error) {
	all := sum(m.Entries)
	start = max(from, all.From)
	if len(m.Epochs) > 0 { // the first entry may begin with deleted records, whose epochs are gone
		start = max(start, m.Epochs[0].Start)
	}
	exists := func(e Entry) bool {
		if !present(e.Object) {
			start = e.To
		}
		return start < e.To
	}
	for _, err := range m.Chunks(start, all.To, pages, exists) {
		if err != nil {
			return 0, 0, err
		}
	}
	return start, all.To, nil
}
