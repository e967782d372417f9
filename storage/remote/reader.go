package remote

import (
	"errors"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Reader reads the records of one head. No method waits for the store: if a download is missing, the error is a
// *wire.Pending. A failed download gives KAFKA_STORAGE_ERROR, after which clients retry.
type Reader struct {
	Cache  *Cache
	Folder Folder
	Head   *tier.Head
	// SkipEmpty allows Read to leave out empty batches, except the last one below upTo, if that saves a download.
	SkipEmpty bool
}

// ErrEnd means that the tier has no record at or above an offset.
var ErrEnd = errors.New("the tier has no further records")

// Manifest returns the manifest of the head.
func (r Reader) Manifest() (*tier.Manifest, error) {
	if r.Head.Empty() {
		return new(tier.Manifest), nil
	}
	return r.list(r.Head.Manifest)
}

func (r Reader) list(name tier.Name) (*tier.Manifest, error) {
	it, err := r.Cache.get(r.Folder, tier.Entry{Object: name})
	if err != nil {
		return nil, err
	}
	defer it.Release()
	return it.list, nil
}

func (r Reader) page(e tier.Entry) ([]tier.Entry, error) {
	m, err := r.list(e.Object)
	if err != nil {
		return nil, err
	}
	return m.Entries, nil
}

// Read lends batches of one chunk, like storage.Log.ReadCommitted.
func (r Reader) Read(offset, upTo wire.Offset, maxBytes int, atLeastOne bool) (wire.Records, []wire.AbortedTransaction, error) {
	m, err := r.Manifest()
	if err != nil {
		return wire.Records{}, nil, err
	}
	for e, err := range m.Chunks(offset, r.Head.End, r.page, nil) {
		if err != nil {
			return wire.Records{}, nil, err
		}
		if r.SkipEmpty && e.To < upTo && r.Cache.evictedEmpty(r.Folder, e, offset) {
			continue
		}
		it, err := r.Cache.get(r.Folder, e)
		if err != nil {
			return wire.Records{}, nil, err
		}
		records, end := it.chunk.cut(offset, min(upTo, e.To, r.Head.End), maxBytes, atLeastOne)
		if records.Length == 0 {
			it.Release()
			return wire.Records{}, nil, nil
		}
		records.File = it
		r.readAhead(m, e.To, it.noteRead(end >= e.To))
		return records, it.chunk.abortedIn(offset, end), nil
	}
	return wire.Records{}, nil, ErrEnd
}

func (r Reader) readAhead(m *tier.Manifest, from wire.Offset, count int) {
	for e, err := range m.Chunks(from, r.Head.End, r.page, nil) {
		if count--; count < 0 || err != nil || !r.Cache.readAhead(r.Folder, e) {
			return
		}
	}
}

// Found is the result of a search by time.
type Found struct {
	record.TimestampOffset
	Epoch wire.LeaderEpoch
}

// NotFound is the result of a search without a matching record.
var NotFound = Found{record.TimestampOffset{Offset: wire.NoOffset, Timestamp: record.NoTimestamp}, wire.NoEpoch}

// FirstAtOrAfter returns the first record below upTo with at least the given timestamp.
func (r Reader) FirstAtOrAfter(timestamp int64, upTo wire.Offset) (found Found, err error) {
	if found = NotFound; timestamp > r.Head.MaxTimestamp {
		return found, nil
	}
	wanted := func(largest int64) bool { return found == NotFound && largest >= timestamp }
	err = r.search(r.Head.Start, upTo, wanted, func(h *record.Header, batch []byte) error {
		first, ok, err := record.FirstAtOrAfter(batch, r.Head.Start, timestamp, record.DefaultMaxDecompressed)
		if ok {
			found = Found{first, h.LeaderEpoch}
		}
		return err
	})
	return found, err
}

// Largest returns the first record with the largest timestamp, unless that timestamp is below the given one.
func (r Reader) Largest(atLeast int64) (found Found, err error) {
	if atLeast > r.Head.MaxTimestamp {
		return NotFound, nil
	}
	m, err := r.Manifest()
	if err != nil {
		return NotFound, err
	}
	// The timestamp of the first chunk may belong to a deleted record. The entries of all others tell what they have.
	for first, err := range m.Chunks(r.Head.Start, r.Head.End, r.page, nil) {
		var rest tier.Entry
		if err == nil {
			rest, err = m.Sum(first.To, r.Head.End, r.page)
		}
		if err != nil {
			return NotFound, err
		}
		atLeast = max(atLeast, rest.MaxTimestamp)
		break
	}
	found = NotFound
	wanted := func(largest int64) bool { return largest >= atLeast && largest > found.Timestamp }
	err = r.search(r.Head.Start, r.Head.End, wanted, func(h *record.Header, batch []byte) error {
		largest, ok, err := record.MaxTimestampRecord(batch, r.Head.Start, record.DefaultMaxDecompressed)
		if ok && wanted(largest.Timestamp) {
			found = Found{largest, h.LeaderEpoch}
		}
		return err
	})
	return found, err
}

// search visits the batches in [from, upTo) whose largest timestamp is wanted.
func (r Reader) search(from, upTo wire.Offset, wanted func(largest int64) bool, visit func(*record.Header, []byte) error) error {
	m, err := r.Manifest()
	if err != nil {
		return err
	}
	upTo = min(upTo, r.Head.End)
	for e, err := range m.Chunks(from, upTo, r.page, func(e tier.Entry) bool { return wanted(e.MaxTimestamp) }) {
		if err != nil {
			return err
		}
		it, err := r.Cache.get(r.Folder, e)
		if err != nil {
			return err
		}
		for at, h := range it.chunk.from(from) {
			if err == nil && h.BaseOffset < min(upTo, e.To) && wanted(h.MaxTimestamp) {
				err = visit(&h, it.chunk.batches[at:at+h.Size()])
			}
		}
		it.noteRead(true)
		if it.Release(); err != nil {
			return err
		}
	}
	return nil
}
