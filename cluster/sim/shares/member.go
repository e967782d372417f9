package shares

import (
	"fmt"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// member is a consumer of the group. After a crash, it starts again with another member id.
type member struct {
	w       *World
	number  int
	starts  int
	process *play.Process
	id      wire.MemberID
	held    []holding
}

// holding is a range of records that the member has received and not acknowledged.
type holding struct {
	from    *partition
	records wire.AcquiredRecords
}

func (m *member) start() {
	m.starts++
	m.process, m.held = &play.Process{}, nil
	m.id = wire.MemberID(fmt.Sprintf("m%d.%d", m.number, m.starts))
	m.w.At(0, m.process, m.round)
}

// crash ends the process. Some leaders notice the crash because the connection breaks, the others when the locks on the records
// expire.
func (m *member) crash() {
	if m.process == nil || m.process.Dead {
		return
	}
	m.w.stats.Crashes++
	m.process.Dead = true
	id := m.id
	for _, p := range m.w.partitions {
		if l := p.leader; m.w.Chance(50) {
			m.w.At(m.w.delay(), l.process, func() { l.leave(id) })
		}
	}
	m.w.At(m.w.Between(100*time.Millisecond, 2*time.Second), nil, m.start)
}

// round acknowledges the records of one partition that the member has processed, and fetches more records from this
// partition.
func (m *member) round() {
	w := m.w
	p := w.partitions[w.Random.IntN(len(w.partitions))]
	var list []wire.AcknowledgedRecords
	kept := m.held[:0]
	for _, h := range m.held {
		if h.from != p || !w.Calm && w.Chance(10) { // the member is slow
			kept = append(kept, h)
			continue
		}
		a := m.outcome(h.records)
		if list = append(list, a); a.Types[0] == wire.AcknowledgeRenew {
			kept = append(kept, h)
		}
	}
	m.held = kept
	l := p.leader
	if p.former != nil && w.FaultOccurs(true, 10) {
		l = p.former
	}
	id, process, records := m.id, m.process, 1+w.Random.IntN(12)
	call(w, process, l.process, func(answer func(*fetched)) { l.fetch(id, list, records, answer) }, func(r *fetched, ok bool) {
		if ok {
			for _, a := range r.acquired {
				m.held = append(m.held, holding{p, a})
			}
		}
		pause := w.Between(time.Millisecond, 50*time.Millisecond)
		if w.FaultOccurs(w.profile.SlowMembers, 10) {
			pause = w.Between(0, 2*w.config.LockDuration)
		}
		w.At(pause, process, m.round)
	})
}

// outcome decides at random how the member acknowledges records.
func (m *member) outcome(r wire.AcquiredRecords) wire.AcknowledgedRecords {
	a := wire.AcknowledgedRecords{First: r.First, Last: r.Last}
	for at := r.First; at <= r.Last; at++ {
		t := wire.AcknowledgeAccept
		switch {
		case m.w.profile.Poison && at%23 == 7:
			t = wire.AcknowledgeRelease
		case m.w.FaultOccurs(m.w.profile.Failures, 10):
			t = []wire.AcknowledgeType{wire.AcknowledgeRelease, wire.AcknowledgeReject, wire.AcknowledgeRenew}[m.w.Random.IntN(3)]
		}
		a.Types = append(a.Types, t)
	}
	if m.w.Chance(50) {
		a.Types = a.Types[:1]
	}
	if m.w.Chance(50) {
		a.Deliveries = r.Deliveries
	}
	return a
}
