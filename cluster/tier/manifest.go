package tier

import (
	"iter"
	"slices"
	"sort"

	"github.com/troupe-mq/troupe/wire"
)

// Kind says what an object contains.
type Kind uint8

// The kinds of objects.
const (
	KindData Kind = iota + 1
	KindPage
	KindManifest
)

// Name identifies an object of a partition.
type Name struct {
	Tier     ID
	Sequence int64            // sequence number of the head that was to name the object first
	Epoch    wire.LeaderEpoch // epoch of the leader that has put the object
	Random   uint64           // differs between two attempts
	Kind     Kind
}

// As returns the name of another object of the same upload.
func (n Name) As(kind Kind) Name {
	n.Kind = kind
	return n
}

// Entry describes a chunk, which is the part of a data object that a reader downloads at once. An Entry can also sum
// up a page, which is an object with the entries of many chunks.
type Entry struct {
	Object       Name
	From, To     wire.Offset
	Bytes        int64 // size of the batches
	Objects      int64 // number of data objects that end here
	MaxTimestamp int64 // largest timestamp of the records, in milliseconds since 1970; -1 without one
	Newest       int64 // time from which retention counts the age, in milliseconds since 1970

	// Only chunks have these fields.
	Position  uint32 // of the chunk in its object
	AbortedAt uint32 // position of the list of the aborted transactions that have records in the chunk
	Aborted   uint32 // number of these transactions
}

// EpochStart is the first offset of a leader epoch.
type EpochStart struct {
	Epoch wire.LeaderEpoch
	Start wire.Offset
}

// Manifest lists the records in a tier, and is immutable. Only the part between the start and the end of the head counts.
type Manifest struct {
	Entries []Entry // pages and then chunks, by offset
	Epochs  []EpochStart
}

// Pages returns the chunks of a page.
type Pages func(page Entry) ([]Entry, error)

// above returns the entries that end above an offset.
func above(entries []Entry, offset wire.Offset) []Entry {
	return entries[sort.Search(len(entries), func(i int) bool { return entries[i].To > offset }):]
}

// Chunks yields the chunks with records in [from, to), and ends after an error. If wanted is not nil, Chunks skips the
// pages and chunks for which wanted returns false.
func (m *Manifest) Chunks(from, to wire.Offset, pages Pages, wanted func(Entry) bool) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		var visit func(entries []Entry) bool
		visit = func(entries []Entry) bool {
			for _, e := range above(entries, from) {
				more := max(e.From, from) < to
				switch {
				case !more || wanted != nil && !wanted(e):
				case e.Object.Kind == KindData:
					more = yield(e, nil)
				default:
					chunks, err := pages(e)
					if err != nil {
						yield(e, err)
					}
					more = err == nil && visit(chunks)
				}
				if !more {
					return false
				}
			}
			return true
		}
		visit(m.Entries)
	}
}

// Sum sums up the chunks with records in [from, to). It reads at most the first and the last page.
func (m *Manifest) Sum(from, to wire.Offset, pages Pages) (Entry, error) {
	var parts []Entry
	straddles := func(e Entry) bool {
		if e.From < from || e.To > to {
			return true
		}
		parts = append(parts, e)
		return false
	}
	for chunk, err := range m.Chunks(from, to, pages, straddles) {
		if err != nil {
			return Entry{}, err
		}
		parts = append(parts, chunk)
	}
	return sum(parts), nil
}

func sum(entries []Entry) Entry {
	total := Entry{MaxTimestamp: -1}
	for _, e := range entries {
		total.From, total.To = entries[0].From, e.To
		total.Bytes += e.Bytes
		total.Objects += e.Objects
		total.MaxTimestamp, total.Newest = max(total.MaxTimestamp, e.MaxTimestamp), max(total.Newest, e.Newest)
	}
	return total
}

// within returns a copy of the manifest without the entries and epochs outside of a head.
func (m *Manifest) within(h *Head, pages Pages) (*Manifest, error) {
	next := new(Manifest)
	exceeds := func(e Entry) bool {
		if e.To <= h.End {
			next.Entries = append(next.Entries, e)
		}
		return e.To > h.End
	}
	for chunk, err := range m.Chunks(h.Start, h.End, pages, exceeds) {
		if err != nil {
			return nil, err
		}
		chunk.To = h.End
		next.Entries = append(next.Entries, chunk)
	}
	if len(next.Entries) > 0 {
		next.Epochs = slices.Clone(m.Epochs[max(m.epochsUpTo(h.Start)-1, 0):m.epochsUpTo(h.End-1)])
	}
	return next, nil
}

// epochsUpTo returns the number of epochs that begin at or below an offset.
func (m *Manifest) epochsUpTo(offset wire.Offset) int {
	return sort.Search(len(m.Epochs), func(i int) bool { return m.Epochs[i].Start > offset })
}

// EpochAt returns the leader epoch of the record at an offset, or the first epoch if the offset is below all.
func (m *Manifest) EpochAt(offset wire.Offset) wire.LeaderEpoch {
	if len(m.Epochs) == 0 {
		return wire.NoEpoch
	}
	return m.Epochs[max(m.epochsUpTo(offset)-1, 0)].Epoch
}

// EpochEnd tells a consumer where an epoch ends that is older than all epochs of the local log. The first of those
// begins at the offset "local". As in Kafka, an epoch before all known ones ends where the first one begins.
func (m *Manifest) EpochEnd(h *Head, epoch wire.LeaderEpoch, local wire.Offset) wire.EpochEnd {
	end := wire.EpochEnd{LeaderEpoch: epoch, EndOffset: local}
	for _, e := range m.Epochs[max(m.epochsUpTo(h.Start)-1, 0):m.epochsUpTo(h.End-1)] {
		if e.Epoch > epoch {
			end.EndOffset = max(e.Start, h.Start)
			break
		}
		end.LeaderEpoch = e.Epoch
	}
	return end
}
