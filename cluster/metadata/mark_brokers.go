package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// MarkBrokers writes into the log which brokers and directories are gone, and which directories get no new replicas. A Balancer
// finds that out. The command skips a broker that has registered again since then, and marks nothing as gone that works again.
// The reply is nil.
type MarkBrokers struct{ Brokers []BrokerMarked }

// Decide implements Command.
func (c MarkBrokers) Decide(img *Image, _ Env) Decision {
	var records []Record
	for _, m := range c.Brokers {
		b := img.broker(m.Broker)
		if !img.Balances() || b == nil || b.Epoch != m.Epoch || len(b.Directories) != len(m.Directories) {
			continue
		}
		m.Gone, m.Directories = m.Gone && b.Fenced, slices.Clone(m.Directories)
		for i := range m.Directories {
			m.Directories[i].Gone = m.Directories[i].Gone && b.Directories[i].Offline
		}
		if !m.equal(b.marks()) {
			records = append(records, &m)
		}
	}
	return Decision{Records: records}
}

// marks returns the present marks of the broker.
func (b *broker) marks() *BrokerMarked {
	m := &BrokerMarked{Broker: b.ID, Epoch: b.Epoch, Gone: b.Gone, Directories: make([]DirectoryMarks, len(b.Directories))}
	for i, dir := range b.Directories {
		m.Directories[i] = dir.DirectoryMarks
	}
	return m
}

// marked reports whether the broker or one of its directories has a mark, or the broker a drain rate.
func (b *broker) marked() bool {
	return b.Gone || b.DrainRate != 0 || slices.ContainsFunc(b.Directories, func(d Directory) bool { return d.DirectoryMarks != DirectoryMarks{} })
}

// mark changes the marks of the broker. It returns false if they are for another number of directories.
func (b *broker) mark(m *BrokerMarked) bool {
	if len(m.Directories) != len(b.Directories) {
		return false
	}
	b.Gone, b.Directories = m.Gone, slices.Clone(b.Directories)
	for i := range b.Directories {
		b.Directories[i].DirectoryMarks = m.Directories[i]
	}
	return true
}

func (r *BrokerMarked) equal(other *BrokerMarked) bool {
	return r.Gone == other.Gone && slices.Equal(r.Directories, other.Directories)
}

func (r *BrokerMarked) apply(d *draft) error {
	b, err := d.registered(r.Broker, r.Epoch)
	if err != nil {
		return err
	}
	if !b.mark(r) {
		return mismatch("broker %d has %d directories, but the record marks %d", r.Broker, len(b.Directories), len(r.Directories))
	}
	d.setBroker(b)
	return nil
}

func (r *BrokerMarked) fields(f *codec) {
	number(f, &r.Broker)
	number(f, &r.Epoch)
	f.bool(&r.Gone)
	list(f, &r.Directories, func(m *DirectoryMarks, f *codec) { f.bool(&m.Gone, &m.Cordoned, &m.Full) })
}

// marks adds the events of a broker or directory that is gone.
func (n *noting) marks(r *BrokerMarked) {
	const why = "it has been down for balance.gone.ms"
	old := n.img.broker(r.Broker)
	if r.Gone && !old.Gone {
		n.add(wire.EventBrokerGone, r.Broker, why)
	}
	for i, dir := range r.Directories {
		if dir.Gone && !old.Directories[i].Gone {
			n.add(wire.EventDiskGone, r.Broker, why)
		}
	}
}
