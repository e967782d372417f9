package sim

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// The disk of one machine can go back in time, or lose its oldest records. truth.go checks that such a replica is not
// elected before it has copied what it lacks.

// snapshot is a copy of a machine's disk, taken while its broker may run.
type snapshot struct {
	disks  []disk
	starts []wire.Incarnation
}

// goBack replaces the disk of a machine by its snapshot, if a later process has registered. Without a snapshot, it takes one.
func (w *World) goBack(m *machine) {
	if m.snapshot == nil {
		m.takeSnapshot()
		return
	}
	registered, _ := w.controller.committed().Registration(m.id)
	if slices.Contains(m.snapshot.starts, registered.Incarnation) || !w.mayLoseData(m) {
		return
	}
	m.stop("is stopped")
	m.restore()
	w.scheduleRestart(m)
}

func (m *machine) takeSnapshot() {
	m.snapshot = &snapshot{starts: slices.Clone(m.starts)}
	for _, d := range m.disks {
		kept := disk{cache: d.durable, checkpoint: min(d.checkpoint, d.durable.end), refilling: d.refilling, startLost: d.startLost}
		kept.cache.batches = slices.Clip(kept.cache.batches)
		kept.durable = kept.cache
		m.snapshot.disks = append(m.snapshot.disks, kept)
	}
}

func (m *machine) restore() {
	m.w.stats.Restores++
	m.w.note(m, "disk goes back in time")
	for i := range m.disks {
		m.disks[i] = &m.snapshot.disks[i]
	}
	if m.w.mutant != OlderCopyUnnoticed {
		m.starts = m.snapshot.starts
	}
	m.snapshot, m.lostData = nil, true
}

// goBackUnnoticed restores the snapshot of a stopped machine so that its registration shows nothing. It does so only if the
// controller can compare each of its logs with a complete one.
func (w *World) goBackUnnoticed(m, missing *machine) {
	if m.snapshot == nil || m == missing || w.profile.Unclean || w.refilling() {
		return
	}
	for _, t := range w.truths {
		if !slices.ContainsFunc(t.candidates, func(other *machine) bool { return other != m && other != missing && !other.lostData }) {
			return
		}
	}
	if !w.mayLoseData(m) {
		return
	}
	w.stats.UnnoticedRestores++
	m.snapshot.starts = m.starts
	m.restore()
	m.unnoticed = true
}

// loseOldest removes the oldest records of a log from the disk of a machine.
func (w *World) loseOldest(m *machine) {
	i := w.Random.IntN(len(m.disks))
	d := m.disks[i]
	committed := min(d.committedEnd(m, i), d.durable.end)
	if committed <= d.cache.start || !w.mayLoseData(m) {
		return
	}
	w.stats.LostStarts++
	m.stop("is stopped")
	d.cache.advanceStart(d.cache.start + 1 + wire.Offset(w.Random.Int64N(int64(committed-d.cache.start))))
	w.note(m, "p%d: the records below %d are removed from the disk", i, d.cache.start)
	d.durable, d.refilling, d.startLost = d.cache, true, w.mutant != LostStartKept
	m.lostData, w.truths[i].lostStart = true, max(w.truths[i].lostStart, d.cache.start)
	w.scheduleRestart(m)
}

// reportDisk adds to a registration what the broker knows about the age of its disk, and about lost records.
func (m *machine) reportDisk(r *metadata.RegisterBroker) {
	r.Starts = []metadata.DirectoryStarts{{Directory: m.directoryID(), Incarnations: m.starts}}
	for i, d := range m.disks {
		if d.refilling && m.lostData {
			r.LostDurable = append(r.LostDurable, wire.TopicPartition{Topic: m.w.topic, Partition: int32(i)})
		}
	}
}
