package tier

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Outdated reports whether an object in the head's folder may come from a time that the image of a leader does not have.
// The leader may have been replaced, or the metadata may have gone back. Adopt must run before the next sweep.
func (h *Head) Outdated(object Name, epoch wire.LeaderEpoch) bool {
	return h.precedes(object, epoch) || object.Sequence > h.Sequence && object.Epoch < epoch
}

// precedes reports whether an object certainly comes from such a time. An object with the next sequence number may also
// be an unfinished upload of an earlier leader.
func (h *Head) precedes(object Name, epoch wire.LeaderEpoch) bool {
	return object.Sequence > h.Sequence+1 || object.Epoch > epoch
}

// Garbage returns those of the listed objects that neither the head nor any later head names. The head and the leader
// epoch must be from the same image, which may be old. Garbage reads only the pages that can name a listed object.
func (m *Manifest) Garbage(h *Head, epoch wire.LeaderEpoch, listed []Name, pages Pages) ([]Name, error) {
	needed := map[Name]bool{h.Manifest: true}
	var previous int64 // a page has the objects after the previous page, up to its own upload
	matters := func(e Entry) bool {
		needed[e.Object] = true
		if e.Object.Kind != KindPage {
			return false
		}
		after := previous
		previous = e.Object.Sequence
		return slices.ContainsFunc(listed, func(n Name) bool { return after < n.Sequence && n.Sequence <= previous })
	}
	for _, err := range m.Chunks(h.Start, h.End, pages, matters) {
		if err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(listed), func(n Name) bool {
		return needed[n] || n.Sequence > h.Sequence || n.Tier != h.ID || h.Doubted || h.Outdated(n, epoch)
	}), nil
}
