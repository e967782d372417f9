package history

import (
	"fmt"
	"slices"
	"time"
)

// near has the partition, records, offsets and readers that a violation concerns. explain says what happened
// to them.
type near struct {
	place   *partition
	records []record
	offsets []int64
	readers []*reader // members of a group

	spot *spot // nil: the report does not combine this violation with others
}

// spot combines violations of one kind that are close together. Usually this means that their offsets are close.
// Violations that concern orders (records of a topic with the content Orders) are close if the order numbers are close.
// Outdated keys of a compacted topic are close if the same reading has found them. So first and last are offsets, order numbers, or
// the times at which readings began. The report describes only the first violation of a spot. Finding.More counts the other violations.
type spot struct {
	first, last int64
	unit        string // "offset" or "order"; empty if the report does not print the range
}

// spotDistance is the largest distance between two violations of one spot. It is more than 1, because the records of several writers alternate in a log.
const spotDistance = 20

func spotAt(offset int64) *spot { return &spot{offset, offset, "offset"} }

// extend returns whether another violation belongs to the same spot. If it does, the spot grows to include this violation.
func (n *near) extend(other near) bool {
	if n.spot == nil || other.spot == nil || other.spot.first < n.spot.first-spotDistance || other.spot.first > n.spot.last+spotDistance {
		return false
	}
	n.spot.first, n.spot.last = min(n.spot.first, other.spot.first), max(n.spot.last, other.spot.last)
	return true
}

func (c *checker) add(kind Kind, p *partition, at seconds, context near, format string, args ...any) {
	context.place = p
	c.found.add(Finding{Kind: kind, Place: p.String(), At: time.Duration(at), near: context}, format, args...)
}

// explainAll fills the field Around of all witnesses, and puts the witnesses in the order of Kinds. Witnesses are the
// violations that the report describes in detail. For the other violations, the report has only a count.
func (c *checker) explainAll() {
	entries := c.entries()
	for i := range c.found.Witnesses {
		c.explain(&c.found.Witnesses[i], entries)
	}
	slices.SortStableFunc(c.found.Witnesses, func(a, b Finding) int { return slices.Index(Kinds, a.Kind) - slices.Index(Kinds, b.Kind) })
}

// explain says what happened to the records of a violation, and to the neighbouring records. It also names the fault that
// may have caused the violation.
func (c *checker) explain(f *Finding, entries map[record][]string) {
	p := f.near.place
	if p == nil {
		return
	}
	if f.More > 0 {
		more := fmt.Sprintf("%d more like it", f.More)
		if s := f.near.spot; s.first < s.last && s.unit != "" {
			more += fmt.Sprintf(", from %s %d to %d", s.unit, s.first, s.last)
		}
		f.Around = append(f.Around, more)
	}
	told := make(map[record]bool)
	for _, one := range f.near.records {
		told[one] = true
		f.Around = append(append(f.Around, c.story(one)), entries[one]...)
	}
	slices.Sort(f.near.offsets)
	for _, offset := range slices.Compact(f.near.offsets) {
		if offset < 0 {
			continue
		}
		if at, _, _ := p.look(offset); at != (slot{}) && !told[at.record()] {
			told[at.record()] = true
			f.Around = append(f.Around, fmt.Sprintf("offset %d: %s", offset, c.story(at.record())))
		}
	}
	for _, r := range f.near.readers {
		if r != nil {
			f.Around = append(f.Around, r.story())
		}
	}
	before, after := c.faultsAround(f.At)
	if before != nil {
		f.Around = append(f.Around, "last fault before: "+before.story())
	}
	if after != nil && (f.Kind == Lost || f.Kind == Phantom) { // the next fault may have removed the record
		f.Around = append(f.Around, "first fault afterwards: "+after.story())
	}
}

// story describes a fault.
func (e *event) story() string { return fmt.Sprintf("%s at %s, %s", e.Fault, e.At, e.Text) }

func (s seconds) String() string { return fmt.Sprintf("%.4f s", time.Duration(s).Seconds()) }

// story says what happened to a record.
func (c *checker) story(one record) string {
	w, s := c.sendOf(one)
	if s == nil {
		return one.name() + ", never sent"
	}
	text := fmt.Sprintf("%s of %s, ", one.name(), w.client)
	if w.key != "" {
		text += fmt.Sprintf("key %s, ", w.key)
	}
	text += "sent at " + s.at.seconds().String()
	switch s.state {
	case acked:
		return fmt.Sprintf("%s, acknowledged at %s with offset %d", text, s.done.seconds(), s.offset)
	case refused:
		return fmt.Sprintf("%s, refused at %s", text, s.done.seconds())
	case aborted:
		return fmt.Sprintf("%s, aborted at %s", text, s.done.seconds())
	case pending, doubtful, found, astray:
	}
	if s.done == 0 {
		return text + ", without an answer"
	}
	return fmt.Sprintf("%s, answered at %s", text, s.done.seconds())
}

// story says what a member of a group did with a partition.
func (r *reader) story() string {
	text := fmt.Sprintf("%s got the partition at %s and began at offset %d", r.Client, r.begun, r.From)
	if r.commitAt > 0 {
		text += "; its last commit was sent at " + r.commitAt.String()
	}
	return text
}

// faultsAround returns the last fault that began before a time, and the first one after it. If the time is not known, it returns the last fault of the run.
func (c *checker) faultsAround(at time.Duration) (before, after *event) {
	for i := range c.faults {
		one := &c.faults[i]
		if time.Duration(one.At) > at && at > 0 {
			if after == nil || one.At < after.At {
				after = one
			}
		} else if before == nil || one.At >= before.At {
			before = one
		}
	}
	return before, after
}

// entries returns the offsets of debits and credits, for each order that a witness names.
func (c *checker) entries() map[record][]string {
	wanted := make(map[record][]string)
	for _, f := range c.found.Witnesses {
		for _, one := range f.near.records {
			if w, _ := c.sendOf(one); w != nil && w.topic.content == Orders {
				wanted[one] = nil
			}
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	for _, p := range c.places {
		if p.topic.content != Transfers {
			continue
		}
		p.eachPage(func(base int64, page *page) {
			for i, at := range page.slots {
				entry := at.record()
				if lines, named := wanted[entry.order()]; named && at != (slot{}) && len(lines) < maxWitnesses {
					wanted[entry.order()] = append(lines, fmt.Sprintf("its %s is at offset %d of %s", entry.side, base+int64(i), p))
				}
			}
		})
	}
	return wanted
}
