package sim

import (
	"slices"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// A damaged replica has a committed record that cannot be read. Its broker reports the damage to the controller. Once the replica
// is in neither the ISR nor the ELR, it truncates its log at the damaged record, and copies the missing records from the leader.
// truth.go checks that every replica that can be elected still has all committed records.

// damage makes a committed record on a disk unreadable, if another in-sync replica is intact.
func (w *World) damage(m *machine) {
	i := w.Random.IntN(w.profile.Partitions)
	d, state := m.disks[i], w.controller.partition(i)
	if d.cache.start >= d.committedEnd(m, i) || !contains(state.Replicas, m.id) {
		return
	}
	for _, other := range w.machines {
		if other != m && contains(state.ISR, other.id) && other.disks[i].condition() == metadata.ReplicaWhole {
			w.stats.Damages++
			d.damaged = true
			d.damagedAt = d.cache.start + wire.Offset(w.Random.Int64N(int64(d.committedEnd(m, i)-d.cache.start)))
			w.note(m, "p%d: record at %d is damaged", i, d.damagedAt)
			return
		}
	}
}

// committedEnd returns the replica's high watermark. If the replica does not run, it is the high watermark in the checkpoint.
func (d *disk) committedEnd(m *machine, partition int) wire.Offset {
	if m.process != nil && m.process.replicas[partition] != nil {
		return m.process.replicas[partition].watermark
	}
	return min(d.checkpoint, d.cache.end)
}

// condition returns whether the log is whole, damaged, or being refilled after damage.
func (d *disk) condition() metadata.ReplicaCondition {
	if d.damaged && d.cache.start <= d.damagedAt && d.damagedAt < d.cache.end {
		return metadata.ReplicaDamaged
	}
	d.damaged = false // the damaged record was deleted or truncated
	if d.refilling {
		return metadata.ReplicaRefilling
	}
	return metadata.ReplicaWhole
}

// refilling reports whether any replica is damaged, or has not returned to the ISR since it was damaged.
func (w *World) refilling() bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		return slices.ContainsFunc(m.disks, func(d *disk) bool { return d.condition() != metadata.ReplicaWhole })
	})
}

// reportConditions reports replicas to the controller if their condition differs from the one in the metadata image.
func (p *process) reportConditions() {
	m := p.machine
	for i, d := range m.disks {
		state, _ := p.image.Partition(m.w.topic, int32(i))
		if p.replicas[i] == nil {
			continue
		}
		if d.refilling && contains(state.ISR, m.id) {
			d.refilling = false
		}
		if now := d.condition(); now != p.image.ReplicaCondition(m.w.topic, int32(i), m.id) {
			p.command(metadata.ReportDamage{
				Broker: m.id, Incarnation: p.incarnation, Condition: now, Replicas: []wire.TopicPartition{{Topic: m.w.topic, Partition: int32(i)}},
			}, func(any) {})
		}
	}
}

// refill truncates the log of a damaged replica at the damaged record and restarts the replica. Another replica must lead, and
// the damaged one must be in neither the ISR nor the ELR. refill also waits for a new leader epoch. In the present epoch, the
// damaged replica may have acknowledged records that the truncation removes. Because of these acknowledgements, the leader could
// add the replica to the ISR although it lacks the records.
func (p *process) refill(partition int, state *wire.Partition) {
	m := p.machine
	r, d := p.replicas[partition], m.disks[partition]
	superseded := state.Leader != wire.NoBroker && state.Leader != m.id && !contains(state.ISR, m.id) && !contains(state.ELR, m.id)
	if !superseded || state.LeaderEpoch <= p.served[partition] && m.w.mutant != RefillInServedEpoch || d.condition() != metadata.ReplicaDamaged {
		return
	}
	if r != nil {
		if r.log.truncating || r.log.syncing {
			return // the next image, or the next start of the process, calls refill again
		}
		r.stop()
	}
	m.w.note(m, "p%d: truncates its damaged log to %d", partition, d.damagedAt)
	m.w.stats.Refills++
	d.cache.truncate(d.damagedAt)
	d.durable, d.checkpoint = d.cache, min(d.checkpoint, d.cache.end)
	d.damaged, d.refilling = false, true
	p.spawn(partition)
}
