package history

import (
	"errors"
	"fmt"
	"math"
	"time"
)

func (c *checker) sendOf(r record) (*writer, *sent) {
	if int(r.writer) >= len(c.writers) || int64(r.number) >= int64(len(c.writers[r.writer].sends)) {
		return nil, nil
	}
	w := c.writers[r.writer]
	return w, &w.sends[r.number]
}

func (c *checker) send(e *event) error {
	if int(e.Record.writer) >= len(c.writers) || int64(e.Record.number) != int64(len(c.writers[e.Record.writer].sends)) || e.Record.side != neither {
		return fmt.Errorf("record %s is not the next one of its writer", e.Record)
	}
	w := c.writers[e.Record.writer]
	s := sent{offset: -1, at: newTick(e.At)}
	if w.place != nil {
		s.offset = w.place.acked
	}
	w.sends = append(w.sends, s)
	return nil
}

var errOutcome = errors.New("the outcome is of a record that was not sent, or that has an outcome already")

func (c *checker) acknowledge(e *event) (err error) {
	w, s := c.sendOf(e.Record)
	if s == nil || s.state != pending && s.state != found || s.done != 0 || e.Offset < 0 {
		return errOutcome
	}
	p := w.place
	if w.key != "" {
		if p, err = c.partition(w.topic.name, e.Partition); err != nil {
			return err
		}
	}
	s.done = max(1, newTick(e.At))
	c.acked++
	if !c.checkKeyPlace(w, p, e.Record, s, e.At) {
		return nil
	}
	if s.state == found && s.offset != e.Offset {
		p.moved = append(p.moved, moved{record: e.Record, from: e.Offset, to: s.offset, at: e.At})
	} else if s.state == pending {
		c.checkTime(p, e.Record, s, e.Offset, e.At)
	}
	s.state, s.offset = acked, e.Offset
	w.acked = max(w.acked, int64(e.Record.number))
	page, i := p.page(e.Offset, true)
	if at := page.slots[i]; at == (slot{}) {
		page.slots[i] = newSlot(e.Record)
	} else if at != newSlot(e.Record) {
		c.add(Inconsistent, p, e.At, near{spot: spotAt(e.Offset), offsets: []int64{e.Offset}, records: []record{e.Record}},
			"offset %d was acknowledged for record %s, but has %s", e.Offset, e.Record, at.record().name())
	}
	p.acked = max(p.acked, e.Offset)
	return nil
}

// checkKeyPlace checks that all records of a key are in one partition.
func (c *checker) checkKeyPlace(w *writer, p *partition, r record, s *sent, at seconds) bool {
	if w.place == nil {
		w.place = p
	}
	if w.place == p && s.state != astray {
		return true
	}
	if s.state == astray {
		return false // reported already
	}
	s.state = astray
	c.add(Misplaced, p, at, near{records: []record{r}}, "record %s with key %s is in partition %d, but earlier records with this key are in partition %d",
		r, w.key, p.Partition, w.place.Partition)
	return false
}

// checkTime reports a record that is too early in the log: for example, a record at offset 5 that was sent after the
// acknowledgement of offset 7.
func (c *checker) checkTime(p *partition, r record, s *sent, offset int64, at seconds) {
	if s.offset <= offset {
		return
	}
	earlier, _, _ := p.look(s.offset)
	if earlier.record().writer == r.writer {
		return // read reports this violation, because both records have the same writer
	}
	c.add(Reordered, p, at, near{spot: spotAt(offset), records: []record{r, earlier.record()}},
		"record %s is at offset %d, before record %s at offset %d, but was sent after that record had been acknowledged", r, offset, earlier.record(), s.offset)
}

func (c *checker) fail(e *event) error {
	w, s := c.sendOf(e.Record)
	outcome, known := outcomes[e.Outcome]
	if s == nil || s.done != 0 || !known {
		return errOutcome
	}
	s.done = max(1, newTick(e.At))
	seen := s.state == found
	switch outcome {
	case Refused:
		if seen {
			c.add(Unwritten, w.place, e.At, near{records: []record{e.Record}}, "record %s was refused, but a reader got it at offset %d", e.Record, s.offset)
		}
		s.state = refused
	case Aborted:
		s.state = aborted
	default:
		if !seen {
			s.state = doubtful
		}
	}
	return nil
}

func (c *checker) readAll(e *event) error {
	if int(e.Reader) >= len(c.readers) || c.readers[e.Reader].ended || e.Offset < 0 || e.Offset > math.MaxInt64-maxLineBytes {
		return fmt.Errorf("records at offset %d for reader %d, which is unknown or has ended", e.Offset, e.Reader)
	}
	r, offset := c.readers[e.Reader], e.Offset
	for _, one := range e.Records {
		c.sequence(r, offset, e.At)
		c.read(r, offset, one, e.At)
		offset++
	}
	return nil
}

// sequence checks that a reader gets successive offsets.
func (c *checker) sequence(r *reader, offset int64, at seconds) {
	switch {
	case offset < r.next:
		c.add(Skipped, r.place, at, near{offsets: []int64{offset, r.next - 1}}, "%s read offset %d after offset %d", r.Client, offset, r.next-1)
	case offset == r.next:
	case r.place.topic.content == Log:
		c.add(Skipped, r.place, at, near{offsets: []int64{r.next - 1, r.next, offset}},
			"%s read offset %d, but got no record at offset %d", r.Client, offset, r.next)
	case r.place.topic.content == Transfers: // only offsets with markers or aborted records may be missing
		r.gaps = append(r.gaps, gap{r.next, offset, at})
	}
	r.next = offset + 1
}

// read checks whether a record that a reader got fits everything that is known already.
func (c *checker) read(r *reader, offset int64, one record, at seconds) {
	p := r.place
	w, s := c.sendOf(one)
	if s == nil || !w.writesTo(p, one.side) {
		c.unwritten(r, offset, one, at)
		return
	}
	first, firstFinal, ok := c.see(r, offset, one, at)
	if !ok {
		return
	}
	if p.topic.content == Transfers {
		if firstFinal {
			s.count(one.side)
		}
		return
	}
	if !c.checkKeyPlace(w, p, one, s, at) {
		return
	}
	switch s.state {
	case refused:
		if first {
			c.add(Unwritten, p, at, near{records: []record{one}}, "%s read record %s at offset %d, but it was refused", r.Client, one, offset)
		}
		return
	case pending, doubtful:
		c.checkTime(p, one, s, offset, at)
		s.state, s.offset = found, offset
	default:
		if s.offset != offset {
			if first {
				p.moved = append(p.moved, moved{one, s.offset, offset, at, r})
			}
			return // a second copy says nothing about the order
		}
	}
	next := r.read[one.writer]
	if int64(one.number) < next {
		if !first {
			return // reported already
		}
		last := record{writer: one.writer, number: uint32(next - 1)}
		c.add(Reordered, p, at, near{spot: spotAt(offset), records: []record{one, last}},
			"%s read record %s at offset %d after record %s, which the same writer sent later",
			r.Client, one, offset, last)
		return
	}
	r.read[one.writer] = int64(one.number) + 1
}

// unwritten reports a record that no writer sent. If the offset has no record yet, unwritten also stores the record
// there. So there is no second report when another reader gets the same record.
func (c *checker) unwritten(r *reader, offset int64, one record, at seconds) {
	page, i := r.place.page(offset, true)
	if page.slots[i] == newSlot(one) {
		return
	}
	c.add(Unwritten, r.place, at, near{spot: spotAt(offset), offsets: []int64{offset - 1, offset, offset + 1}},
		"%s read %s at offset %d, but no writer sent that to this partition", r.Client, one.name(), offset)
	if page.slots[i] == (slot{}) {
		page.slots[i] = newSlot(one)
	}
}

// writesTo returns whether a partition can have a record of a writer. The parameter "which" is the side of the record. For
// a debit or a credit, w is the writer of the order.
func (w *writer) writesTo(p *partition, which side) bool {
	if p.topic.content == Transfers {
		return w.topic.content == Orders && which != neither
	}
	return w.topic == p.topic && which == neither && (w.key != "" || w.place == p)
}

// count counts a debit or a credit for an order.
func (s *sent) count(which side) {
	n := &s.debits
	if which == credit {
		n = &s.credits
	}
	*n = min(*n, math.MaxUint8-1) + 1
}

// see stores the record that a reader got at an offset. If another record is stored there, see adds a violation,
// and replaces that record only if the reading is final (began after the last write).
//
// The result "ok" says whether the record is now stored. "first" says whether r is the first reader that gets the record at this
// offset. "firstFinal" says whether r is the first final reading that gets it there.
func (c *checker) see(r *reader, offset int64, one record, at seconds) (first, firstFinal, ok bool) {
	page, i := r.place.page(offset, true)
	bit := uint64(1) << i
	if before := page.slots[i]; before != newSlot(one) {
		if before != (slot{}) {
			c.add(Inconsistent, r.place, at, near{spot: spotAt(offset), records: []record{before.record(), one}},
				"%s read %s at offset %d, which had %s before", r.Client, one.name(), offset, before.record().name())
			if !r.Final {
				return false, false, false
			}
		}
		page.slots[i] = newSlot(one)
		page.read, page.final = page.read&^bit, page.final&^bit
	}
	first, firstFinal = page.read&bit == 0, r.Final && page.final&bit == 0
	page.read |= bit
	if r.Final {
		page.final |= bit
	}
	return first, firstFinal, true
}

// endReading checks a reading that reached its end.
func (c *checker) endReading(r *reader, e *event) {
	p := r.place
	if p.topic.content == Log && r.next < e.Offset {
		c.add(Skipped, p, e.At, near{offsets: []int64{r.next - 1, r.next}},
			"%s read everything below offset %d, but got no record at offset %d", r.Client, e.Offset, r.next)
	}
	if r.Final {
		p.end = max(p.end, e.Offset)
	}
	c.checkKeys(r, e)
}

// gap is a range of offsets at which a reader got no record.
type gap struct {
	from, to int64
	at       seconds
}

// checkGaps finds readers that skipped a committed record.
func (c *checker) checkGaps() {
	for _, r := range c.readers {
		for _, g := range r.gaps {
			if offset := r.place.firstFinal(g.from, g.to); offset < g.to {
				c.add(Skipped, r.place, g.at, near{offsets: []int64{g.from - 1, offset, g.to}},
					"%s read offset %d, but got no record at offset %d", r.Client, g.to, offset)
			}
		}
	}
}

// checkMoved reports the records that have two offsets. If readers got such a record at both offsets, the log has it twice
// (Doubled). Otherwise, the log has it only at moved.to (Misplaced).
func (c *checker) checkMoved(p *partition) {
	for _, m := range p.moved {
		by := "a reader"
		if m.reader != nil {
			by = m.reader.Client
		}
		at, read, _ := p.look(m.from)
		if at == newSlot(m.record) && read {
			c.add(Doubled, p, m.at, near{spot: spotAt(m.to), offsets: []int64{m.from, m.to}},
				"record %s is at offset %d, and again at offset %d, according to %s", m.record, m.from, m.to, by)
		} else {
			c.add(Misplaced, p, m.at, near{spot: spotAt(m.to), offsets: []int64{m.from, m.to}, records: []record{m.record}},
				"record %s was acknowledged at offset %d, but %s read it at offset %d", m.record, m.from, by, m.to)
		}
	}
}

// checkLost finds records that are in no final reading, although they were acknowledged or read during the run.
func (c *checker) checkLost() {
	elsewhere := make(map[record]bool) // records that a final reading has at another offset
	for _, p := range c.places {
		for _, m := range p.moved {
			if _, _, final := p.look(m.to); final && p.has(m.to, m.record) {
				elsewhere[m.record] = true
			}
		}
	}
	for id, w := range c.writers {
		p := w.place
		if p == nil || p.topic.content != Log || p.end < 0 {
			continue // without a final reading, the log may have records that no reader has reached
		}
		for number := range w.sends {
			s := &w.sends[number]
			if s.state != acked && s.state != found {
				continue
			}
			one := record{writer: uint32(id), number: uint32(number)}
			at, _, final := p.look(s.offset)
			if at == newSlot(one) && final || elsewhere[one] {
				continue
			}
			context := near{spot: spotAt(s.offset), offsets: []int64{s.offset - 1, s.offset, s.offset + 1}, records: []record{one}}
			if s.state == acked {
				c.add(Lost, p, s.done.seconds(), context, "record %s was acknowledged at offset %d, but no final reading has it", one, s.offset)
			} else if at == newSlot(one) {
				c.add(Phantom, p, s.at.seconds(), context, "a reader got record %s at offset %d during the run, but no final reading has it", one, s.offset)
			}
		}
	}
}

func (t tick) seconds() seconds { return seconds(t) * seconds(100*time.Microsecond) }
