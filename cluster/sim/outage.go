package sim

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// In an outage, all brokers fail at the same time. outageTime is how long one of them then stays down. In this time, the
// other brokers restart, another controller takes over, and the session of the missing broker expires.
const outageTime = 12 * time.Second

// outage kills all brokers and the controller at the same time, and restarts all brokers but one. That broker stays down for
// outageTime. No other faults follow. A partition must get a leader if one of the restarted brokers has all committed records.
func (w *World) outage() {
	w.stats.Outages++
	w.endFaults()
	w.controller.failOver(w.Between(100*time.Millisecond, 2*time.Second))
	for _, m := range w.machines {
		m.stop("is killed with all others")
	}
	missing := w.machines[w.Random.IntN(len(w.machines))]
	missing.keptDown = true
	w.note(missing, "stays down")
	w.goBackUnnoticed(w.machines[w.Random.IntN(len(w.machines))], missing)
	for _, m := range w.machines {
		w.At(w.Between(20*time.Millisecond, 2*time.Second), nil, func() { m.start(false) })
	}
	for _, t := range w.truths {
		t.mustRecover = slices.ContainsFunc(t.candidates, func(m *machine) bool {
			return m != missing && !m.lostData && m.disks[t.number].condition() == metadata.ReplicaWhole
		})
	}
}

// checkOutage checks that a partition has a leader if a restarted broker has all its committed records. It runs once, before the
// missing broker starts.
func (w *World) checkOutage() {
	for _, t := range w.truths {
		if state := w.controller.partition(t.number); t.mustRecover && state.Leader == wire.NoBroker {
			w.Violate("p%d: no leader, although a restarted broker has all committed records: %s", t.number, describePartition(t.number, &state))
		}
	}
	for _, m := range w.machines {
		m.keptDown = false
	}
	for _, p := range w.producers {
		p.acknowledgedInCalm = 0
	}
}
