package sim

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// fault injects one of the faults that concern the planner. World.fault injects the others.
func (b *balancer) fault() {
	w, p := b.w, &b.profile
	on := func(enabled bool, fault func(*machine)) func() {
		return play.If(enabled, func() { fault(w.machines[w.Random.IntN(len(w.machines))]) })
	}
	w.InjectOne(
		play.If(b.joined < p.Brokers, b.join),
		on(p.Absence, b.absence),
		on(p.Death && !b.lost, b.death),
		on(p.DiskLoss && p.Disks > 1 && !b.lost, b.diskLoss),
		on(p.Drain && p.Brokers >= p.Replicas+2 && !b.drained, b.drain),
		on(p.Fill, b.fill),
		play.If(p.Grow, b.grow),
		play.If(p.Clients, b.client),
		play.If(p.Modes, b.changeMode),
		on(p.Steady, b.wobble),
	)
}

// join starts the next broker that has never run.
func (b *balancer) join() {
	m := b.w.machines[b.joined]
	b.joined++
	m.keptDown = false
	m.start(false)
	for _, other := range b.w.machines[m.id:] { // the brokers before it have been dialing all the time
		m.links[other.id].dial()
	}
}

// absence stops a broker, or several, for so long that they may count as gone.
func (b *balancer) absence(one *machine) {
	w := b.w
	d, several := w.Between(goneTime/2, 4*goneTime), w.Chance(25)
	for _, m := range w.machines {
		if m.process == nil || m != one && (!several || !w.Chance(40)) {
			continue
		}
		m.stop("is switched off")
		m.keptDown = true
		w.At(d, nil, func() { b.switchOn(m) })
	}
}

func (b *balancer) switchOn(m *machine) {
	m.keptDown = b.hardware[m.id-1].dead
	m.start(false)
}

// death stops a broker for ever. It prefers the target of a move.
func (b *balancer) death(m *machine) {
	if moves := b.w.controller.committed().Moves(); len(moves) > 0 {
		m = b.w.machines[moves[0].To-1]
	}
	if m.process != nil {
		b.lost, b.hardware[m.id-1].dead, m.keptDown = true, true, true
		m.stop("dies")
	}
}

// diskLoss restarts a broker without its second disk.
func (b *balancer) diskLoss(m *machine) {
	if m.process != nil && m.process.image != nil {
		b.lost, b.hardware[m.id-1].diskLost = true, true
		m.stop("loses a disk")
		b.w.scheduleRestart(m)
	}
}

// drain begins to remove a broker, as a command line that ends at once.
func (b *balancer) drain(m *machine) {
	c := b.w.controller
	if m.id == c.env().Self {
		return
	}
	c.decide(metadata.RemoveBroker{Broker: m.id}, func(any) {})
	r, _ := c.speculative.Registration(m.id)
	b.drained = r.Draining
	b.w.note(m, "is being removed: %t", b.drained)
}

// fill changes the foreign files of a disk, which is then up to 94 % full.
func (b *balancer) fill(m *machine) {
	w, h := b.w, b.hardware[m.id-1]
	disk := w.Random.IntN(len(h.foreign))
	percent := 60 + w.Random.Int64N(35)
	h.foreign[disk] = max(0, h.foreign[disk]+h.diskBytes/100*percent-b.used(w.controller.committed(), m, disk))
	b.grownAt = w.Now()
	w.note(m, "disk %d is %d %% full or more", disk, percent)
}

func (b *balancer) grow() {
	i := b.w.Random.IntN(len(b.sizes))
	b.sizes[i], b.grownAt = b.sizes[i]+b.w.Random.Int64N(3*gib), b.w.Now()
	b.w.note(nil, "p%d grows to %d bytes", i, b.sizes[i])
}

// wobble makes the partitions of one broker a quarter larger than the others. With two replicas on three brokers, that broker is
// 7 % above its share.
func (b *balancer) wobble(m *machine) {
	for i := range b.sizes {
		b.sizes[i] = 4 * gib
		if contains(b.w.controller.partition(i).Replicas, m.id) {
			b.sizes[i] = 5 * gib
		}
	}
}

func (b *balancer) changeMode() {
	mode := []string{"off", "repair", "full", "full"}[b.w.Random.IntN(4)]
	b.w.note(nil, "balance.mode becomes %s", mode)
	b.w.controller.decide(setting("balance.mode", mode), func(any) {})
}

// client cancels a move of the planner, takes it over with the same target, reassigns a partition, or releases the topic.
func (b *balancer) client() {
	w := b.w
	img := w.controller.speculative
	to := wire.Reassignment{Topic: "orders", Partition: int32(w.Random.IntN(len(b.sizes)))}
	switch moves := img.Moves(); {
	case len(moves) > 0 && w.Chance(80):
		to.Partition = moves[w.Random.IntN(len(moves))].Partition
		if state, _ := img.Partition(w.topic, to.Partition); w.Chance(50) {
			to.Replicas = slices.DeleteFunc(slices.Clone(state.Replicas), func(id wire.BrokerID) bool { return contains(state.Removing, id) })
		}
	case w.Chance(25):
		for _, i := range w.Random.Perm(len(w.machines))[:w.profile.Replicas] {
			to.Replicas = append(to.Replicas, w.machines[i].id)
		}
	default:
		b.release()
		return
	}
	b.reassign(to)
}

// reassign sends the reassignment of a client.
func (b *balancer) reassign(to wire.Reassignment) {
	c := b.w.controller
	before := c.speculative
	c.decide(metadata.AlterReassignments{Partitions: []wire.Reassignment{to}}, func(any) {})
	if c.speculative != before {
		b.w.note(nil, "a client reassigns p%d to %v", to.Partition, to.Replicas)
		b.truth.reassigned(to, before, c.speculative)
	}
}

func (b *balancer) release() {
	b.truth.released()
	b.w.controller.decide(metadata.ReleaseTopics{All: true}, func(any) {})
}

// heal ends all faults, and starts all brokers but a dead one.
func (b *balancer) heal() {
	b.w.endFaults()
	for b.joined < b.profile.Brokers {
		b.join()
	}
	for _, m := range b.w.machines {
		b.switchOn(m)
	}
	b.w.controller.decide(setting("balance.mode", "full"), func(any) {})
	b.withdrawClients()
}

// withdrawClients releases the topic. Until then, it cancels the reassignments of clients, which may wait for a dead broker.
func (b *balancer) withdrawClients() {
	img, left := b.w.controller.speculative, false
	for tp := range img.Reassigning() {
		if !slices.ContainsFunc(img.Moves(), func(m metadata.Move) bool { return m.Partition == tp.Partition }) {
			left = true
			b.reassign(wire.Reassignment{Topic: "orders", Partition: tp.Partition})
		}
	}
	if left {
		b.w.At(time.Second, nil, b.withdrawClients)
	} else {
		b.release()
	}
}

// addRoom makes all disks so large that every move finds room.
func (b *balancer) addRoom() {
	if b.profile.Steady {
		return
	}
	b.w.note(nil, "all disks get more room")
	for _, h := range b.hardware {
		h.diskBytes *= 16
	}
}
