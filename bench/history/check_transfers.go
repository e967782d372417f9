package history

import (
	"fmt"
	"slices"
)

// checkTransfers checks a program that consumes orders, and produces a debit and a credit for each of them in transactions:
//
//	topic with orders     order 17
//	                          |  one transaction: both entries, and the offset after the order
//	topic with transfers  order 17, debit      order 17, credit       perhaps in different partitions
//
// Every order must become exactly one transfer, so the sum of all accounts never changes. If a transaction is not
// committed, the program reads its orders again.
//
// In bench/chaos, producers called tellers write transfers without consuming orders. For each of these transfers, the history has
// an invented order, with the outcome of the transaction.
//
// checkTransfers returns whether the run has such a program, and the number of complete transfers.
func (c *checker) checkTransfers() (transacting bool, complete int) {
	missing := 0 // partitions without a complete final reading
	for _, t := range c.topics {
		if t.content == Transfers {
			transacting = true
			missing += int(t.partitions)
		}
	}
	for _, p := range c.places {
		if p.topic.content == Transfers && p.end >= 0 {
			missing--
			c.checkCommitted(p)
		}
	}
	if !transacting || missing > 0 {
		return transacting, 0
	}
	for id, w := range c.writers {
		if w.topic.content != Orders {
			continue
		}
		reached := c.ordersReached(w)
		for number := range w.sends {
			if c.checkOrder(w, record{writer: uint32(id), number: uint32(number)}, &w.sends[number], number < reached) {
				complete++
			}
		}
	}
	return transacting, complete
}

// ordersReached returns how many orders of a writer the program has reached. These are all orders, unless the history has a problem
// for their topic: then the program has not committed the end offsets in time, and has reached only the last order with a transfer.
func (c *checker) ordersReached(w *writer) int {
	n := len(w.sends)
	if slices.Contains(c.unhealed, Place{Topic: w.topic.name, Partition: -1}.String()) {
		for n > 0 && w.sends[n-1].debits == 0 {
			n--
		}
	}
	return n
}

// checkOrder returns whether an order became exactly one transfer. It adds a violation if the number of transfers does not fit the outcome of the order.
func (c *checker) checkOrder(w *writer, order record, s *sent, reached bool) bool {
	add := func(kind Kind, format string, args ...any) {
		c.add(kind, w.place, s.at.seconds(), near{spot: &spot{int64(order.number), int64(order.number), "order"}, records: []record{order}}, format, args...)
	}
	switch {
	case s.debits != s.credits:
		add(Torn, "order %s has %s, but %s, so the sum of all accounts has changed", order, counted(s.debits, "debit"), counted(s.credits, "credit"))
	case s.debits > 1:
		add(Doubled, "order %s became %d transfers", order, s.debits)
	case s.debits == 0 && s.state == acked && !reached:
		add(Unprocessed, "order %s was acknowledged at offset %d, but the workers had not reached it when the run ended", order, s.offset)
	case s.debits == 0 && s.state == acked:
		add(Lost, "order %s was acknowledged at offset %d, but became no transfer", order, s.offset)
	case s.debits == 1 && s.state == aborted:
		add(Uncommitted, "the transaction of order %s was aborted, but a final reading has its transfer", order)
	case s.debits == 1 && s.state == refused:
		add(Unwritten, "order %s was refused, but became a transfer", order)
	default:
		return s.debits == 1
	}
	return false
}

// checkCommitted finds debits and credits that a read_committed consumer got during the run, but that are missing in all final readings.
func (c *checker) checkCommitted(p *partition) {
	p.eachPage(func(base int64, page *page) {
		for i := range int64(pageRecords) {
			if (page.read&^page.final)>>i&1 != 0 {
				entry := page.slots[i].record()
				_, order := c.sendOf(entry)
				if order == nil {
					continue // reported as unwritten
				}
				c.add(Uncommitted, p, order.at.seconds(), near{spot: spotAt(base + i), offsets: []int64{base + i}},
					"a reader got the %s for order %s at offset %d, but no final reading has it: its transaction was not committed",
					entry.side, entry.order(), base+i)
			}
		}
	})
}

func counted(n uint8, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
