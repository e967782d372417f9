package tier

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// The usual sizes. A larger batch gets a chunk and an object of its own.
const (
	ChunkBytes  = 4 << 20
	ObjectBytes = 32 << 20
	PageChunks  = 1024
)

// Backlog describes the part of a leader's log above the tier end. No offset in it is above Stable.
type Backlog struct {
	Stable  wire.Offset // last stable offset
	Bytes   int64       // size of the batches from the tier end to Stable
	Sealed  wire.Offset // end of the segments that no longer grow
	Expired wire.Offset // end of the segments that exceed Config.Local
	Lagged  wire.Offset // end of the segments that exceed Config.Lag
}

// Due returns the end of the records that the leader has to upload now. The outcome of all their transactions is known.
//
// Kafka: uploads only sealed segments. Troupe also uploads each full object, while it is still in the page cache.
func (c *Config) Due(b Backlog) wire.Offset {
	switch {
	case c.CopyDisabled:
		return 0
	case c.Delays():
		return max(b.Lagged, b.Expired)
	case b.Bytes >= ObjectBytes:
		return b.Stable
	}
	return max(b.Sealed, b.Expired)
}

// NextName returns the name of the data object for the next upload of the leader in an epoch.
func (h *Head) NextName(epoch wire.LeaderEpoch, random uint64) Name {
	return Name{Tier: h.ID, Sequence: h.Sequence + 1, Epoch: epoch, Random: random, Kind: KindData}
}

// Upload is a data object that begins at the tier end. Without chunks, the upload only writes the manifest again.
type Upload struct {
	Name   Name
	Chunks []Entry
	Epochs []EpochStart // of its batches
}

// Extension is what a leader puts and proposes after the data object, in this order.
type Extension struct {
	Page     []Entry   // content of Upload.Name.As(KindPage); nil if no page is full
	Manifest *Manifest // content of Proposal.Next.Manifest
	Proposal Proposal
}

// Extend adds an upload to the manifest of a head. Once the manifest has pageChunks chunks, they move into a page. So
// an upload does not write the whole history again.
func (m *Manifest) Extend(h *Head, u Upload, pages Pages, pageChunks int) (Extension, error) {
	next, err := m.within(h, pages)
	if err != nil {
		return Extension{}, err
	}
	x := Extension{Manifest: next, Proposal: h.Propose()}
	next.Entries = append(next.Entries, u.Chunks...)
	for _, e := range u.Epochs {
		if n := len(next.Epochs); n == 0 || e.Epoch > next.Epochs[n-1].Epoch {
			next.Epochs = append(next.Epochs, e)
		}
	}
	first := slices.IndexFunc(next.Entries, func(e Entry) bool { return e.Object.Kind == KindData })
	if first >= 0 && len(next.Entries)-first >= pageChunks {
		x.Page = next.Entries[first:]
		page := sum(x.Page)
		page.Object = u.Name.As(KindPage)
		next.Entries = append(next.Entries[:first:first], page)
	}
	head := &x.Proposal.Next
	head.Manifest = u.Name.As(KindManifest)
	if added := sum(u.Chunks); len(u.Chunks) > 0 {
		head.End, head.LastEpoch = added.To, u.Epochs[len(u.Epochs)-1].Epoch
		head.MaxTimestamp = max(head.MaxTimestamp, added.MaxTimestamp)
		head.Bytes += added.Bytes
		head.Objects += added.Objects
	}
	return x, nil
}
