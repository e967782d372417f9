package history

import (
	"maps"
	"math"
	"slices"
	"time"
)

// sent describes a record that a writer has sent. The checker keeps one for each record of a run, so the type must be
// small. A final reading is a reading that began after the last write.
type sent struct {
	offset  int64 // offset of the record; until it is known, the value that partition.acked had when the record was sent
	at      tick  // when the record was sent
	done    tick  // when the client reported the outcome
	state   state
	debits  uint8 // if the record orders a transfer of money (see checkTransfers): number of its debits in final readings
	credits uint8 // the same for its credits
}

// tick is a time in tenths of a millisecond.
type tick uint32

func newTick(s seconds) tick { return tick(min(int64(s)/int64(100*time.Microsecond), math.MaxUint32)) }

type state uint8

const (
	pending  state = iota // without an outcome
	doubtful              // the outcome is unknown, and no reader has got the record
	found                 // a reader has got the record, and it is not acknowledged
	acked
	refused
	aborted
	astray // the record is not in the same partition as earlier records with its key
)

// partition has the records of a partition by their offsets.
type partition struct {
	Place
	topic    *topic
	pages    map[int64]*page
	last     *page // the page that was used last
	lastBase int64
	acked    int64 // highest acknowledged offset, or -1
	end      int64 // end of the longest complete final reading, or -1
	moved    []moved
	replicas replicas
}

const pageRecords = 64

// page has the records at successive offsets. A bit is set in page.read if any reader has got the record, and in
// page.final if a final reading has it.
type page struct {
	slots       [pageRecords]slot
	read, final uint64
}

// slot is a record, in 8 bytes. The zero value is empty.
type slot struct{ writer, number uint32 }

func newSlot(r record) slot { return slot{(r.writer + 1) | uint32(r.side)<<30, r.number} }

func (s slot) record() record {
	return record{writer: s.writer&maxWriters - 1, number: s.number, side: side(s.writer >> 30)}
}

// moved is a record that was seen at two offsets.
type moved struct {
	record record
	from   int64 // acknowledged offset, or the offset at which an earlier reader got the record
	to     int64 // offset at which a reader got the record
	at     seconds
	reader *reader // reader that got the record at moved.to; nil if the acknowledgement came later
}

func newPartition(place Place, t *topic) *partition {
	return &partition{Place: place, topic: t, pages: make(map[int64]*page), lastBase: -1, acked: -1, end: -1}
}

// page returns the page that contains an offset, and the position of this offset in the page. It returns nil if there
// is no such page and create is false.
func (p *partition) page(offset int64, create bool) (*page, int) {
	base, i := offset/pageRecords, int(offset%pageRecords)
	if base == p.lastBase {
		return p.last, i
	}
	found := p.pages[base]
	if found == nil {
		if !create {
			return nil, i
		}
		found = &page{}
		p.pages[base] = found
	}
	p.last, p.lastBase = found, base
	return found, i
}

// look returns the record at an offset. It also returns whether any reader has got this record, and whether a final reading has it.
func (p *partition) look(offset int64) (at slot, read, final bool) {
	found, i := p.page(offset, false)
	if found == nil {
		return slot{}, false, false
	}
	return found.slots[i], found.read>>i&1 != 0, found.final>>i&1 != 0
}

// eachPage passes all pages to a function, in the order of their offsets.
func (p *partition) eachPage(do func(base int64, page *page)) {
	for _, base := range slices.Sorted(maps.Keys(p.pages)) {
		do(base*pageRecords, p.pages[base])
	}
}

// has returns whether a record is at an offset.
func (p *partition) has(offset int64, r record) bool {
	at, _, _ := p.look(offset)
	return at == newSlot(r)
}

// firstFinal returns the first offset in [from, to) at which a final reading has a record. If there is none, it returns "to".
func (p *partition) firstFinal(from, to int64) int64 {
	if (to-from)/pageRecords > int64(len(p.pages)) { // a range that is longer than the log
		first := to
		for base, page := range p.pages {
			for i := range int64(pageRecords) {
				if offset := base*pageRecords + i; page.final>>i&1 != 0 && offset >= from {
					first = min(first, offset)
				}
			}
		}
		return first
	}
	for offset := from; offset < to; offset++ {
		if _, _, final := p.look(offset); final {
			return offset
		}
	}
	return to
}
