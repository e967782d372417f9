package sim

import (
	"slices"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// calmProducing is how long producers continue after the faults have ended. Afterwards the followers copy the last records, so
// that all logs become equal.
const calmProducing = 12 * time.Second

func (w *World) producersStopped() bool { return w.Now() > w.profile.healing()+calmProducing }

// fault injects one of the faults that the profile enables.
func (w *World) fault() {
	p := &w.profile
	on := func(enabled bool, fault func(*machine)) func() {
		return play.If(enabled, func() { fault(w.machines[w.Random.IntN(len(w.machines))]) })
	}
	w.InjectOne(
		on(p.Kill, w.kill),
		on(p.Power, w.powerLoss),
		on(p.Wipe, w.wipe),
		on(p.Pause, w.pause),
		on(p.Partition, w.partition),
		on(p.CutOff, w.cutOff),
		on(p.Failover, func(*machine) { w.controller.failOver(w.Between(100*time.Millisecond, 2*time.Second)) }),
		on(p.NoController, w.noController),
		on(p.Isolate, w.isolate),
		on(p.ActorRestart, w.restartActor),
		on(p.Shutdown, w.shutdown),
		on(p.FalseHints, w.falseHint),
		on(p.ChangeMinISR, w.changeMinISR),
		on(p.DeleteRecords, w.deleteRecords),
		on(p.SlowImages, w.slowImages),
		on(p.Reassign, w.reassign),
		on(p.Damage, w.damage),
		on(p.GoBack, w.goBack),
		on(p.LoseOldest, w.loseOldest),
	)
}

// scheduleRestart starts a broker again, usually before its session expires.
func (w *World) scheduleRestart(m *machine) {
	after := w.Between(20*time.Millisecond, 2*time.Second)
	if w.Chance(30) {
		after = w.Between(2*time.Second, 9*time.Second)
	}
	w.At(after, nil, func() { m.start(false) })
}

// hint tells the controller that a broker may have died. In a real cluster, another broker sends this hint when the link between the two breaks.
func (w *World) hint(m *machine, after time.Duration) {
	h := &wire.Hint{Broker: m.id, Incarnation: m.incarnation, Refused: w.Chance(70), Failed: w.Chance(50)}
	w.At(after, nil, func() { w.controller.live.Hint(h) })
}

// oneOrAll returns the machines that a fault affects: in the given percentage of cases all machines, and otherwise only one.
func (w *World) oneOrAll(percent int, one *machine) []*machine {
	if w.Chance(percent) {
		return w.machines
	}
	return []*machine{one}
}

func (w *World) kill(m *machine) {
	for _, m := range w.oneOrAll(8, m) {
		if m.process == nil {
			continue
		}
		w.stats.Kills++
		if w.Chance(60) {
			w.hint(m, w.Between(50*time.Millisecond, 500*time.Millisecond))
		}
		m.stop("is killed")
		w.scheduleRestart(m)
	}
}

func (w *World) powerLoss(m *machine) {
	for _, m := range w.oneOrAll(20, m) {
		if m.process == nil || w.profile.Replicated && !w.mayLoseData(m) {
			continue
		}
		w.stats.PowerLosses++
		m.losePower()
		w.scheduleRestart(m)
	}
}

// mayLoseData reports whether a fault may destroy the data of a machine now. A machine is incomplete from the loss of its data
// until all its replicas are in sync again. At most one machine may be incomplete at any time, so that another machine still has
// every committed record. If mayLoseData returns true, it has marked the machine as incomplete.
func (w *World) mayLoseData(m *machine) bool {
	if !w.profile.mayLoseData() {
		return false
	}
	for _, other := range w.machines {
		if other != m && other.incomplete && !other.recovered() {
			return false
		}
	}
	m.incomplete = true
	return true
}

// recovered reports whether an incomplete machine is in sync in all its partitions again. If so, it marks the machine as
// complete.
func (m *machine) recovered() bool {
	if m.lostData || m.process == nil {
		return false
	}
	for i := range m.disks {
		state := m.w.controller.partition(i)
		if contains(state.Replicas, m.id) && !contains(state.ISR, m.id) {
			return false
		}
	}
	m.incomplete = false
	return true
}

func (w *World) wipe(m *machine) {
	if !w.mayLoseData(m) {
		return
	}
	w.stats.Wipes++
	m.stop("is stopped")
	w.note(m, "disk is replaced")
	m.replaceDisks()
	m.lostData = true
	w.scheduleRestart(m)
}

func (w *World) pause(m *machine) {
	if m.process != nil {
		w.stats.Pauses++
		d := w.Between(50*time.Millisecond, 6*time.Second)
		w.note(m, "is paused for %v", d)
		m.process.PausedUntil = w.Now() + d
		m.process.eventsDelayed = max(m.process.eventsDelayed, m.process.PausedUntil)
	}
}

// partition breaks a machine's links to some or all other machines for a while.
func (w *World) partition(m *machine) {
	w.stats.Partitions++
	all, d := w.Chance(30), w.Between(100*time.Millisecond, 8*time.Second)
	for _, other := range w.machines {
		l := m.links[other.id]
		if l == nil || !all && w.Random.IntN(len(w.machines)) > 0 {
			continue
		}
		l.block(d)
	}
}

// block breaks a link for some time.
func (l *link) block(d time.Duration) {
	l.blocked = true
	l.disconnect()
	l.w.At(d, nil, func() { l.blocked = false })
}

// cutOff drops all messages between a broker and the controller for a while.
func (w *World) cutOff(m *machine) {
	w.note(m, "is cut off from the controller")
	m.cutOff = true
	w.At(w.Between(200*time.Millisecond, 7*time.Second), nil, func() { m.cutOff = false })
}

// noController stops the controller for several seconds, as if a majority of the voters of the metadata log had failed.
func (w *World) noController(*machine) {
	w.stats.NoController++
	w.controller.failOver(w.Between(4*time.Second, 12*time.Second))
}

// isolate disconnects one or two machines from the controller and from the other machines. Clients still reach them.
func (w *World) isolate(m *machine) {
	w.stats.Partitions++
	isolated := []*machine{m}
	if other := w.machines[w.Random.IntN(len(w.machines))]; other != m {
		isolated = append(isolated, other)
	}
	d := w.Between(4*time.Second, 12*time.Second)
	for _, m := range isolated {
		w.note(m, "is isolated for %v, together with %d other brokers", d, len(isolated)-1)
		m.cutOff = true
		w.At(d, nil, func() { m.cutOff = false })
		for _, other := range w.machines {
			if l := m.links[other.id]; l != nil && !slices.Contains(isolated, other) {
				l.block(d)
			}
		}
	}
}

// isolateAtJoin sometimes isolates a leader before it learns that its ISR has got a second replica.
func (w *World) isolateAtJoin(before *metadata.Image, partition int) {
	if !w.profile.IsolateAtJoin || w.Calm {
		return
	}
	was, _ := before.Partition(w.topic, int32(partition))
	if is := w.controller.partition(partition); len(was.ISR) == 1 && len(is.ISR) > 1 && is.Leader != wire.NoBroker && w.Chance(30) {
		w.isolate(w.machines[is.Leader-1])
	}
}

func (w *World) slowImages(m *machine) {
	if m.process != nil {
		m.process.imagesDelayed = w.Now() + w.Between(100*time.Millisecond, 5*time.Second)
	}
}

func (w *World) restartActor(m *machine) {
	if m.process != nil {
		m.process.restartActor(w.Random.IntN(w.profile.Partitions))
	}
}

// shutdown starts a controlled shutdown. The process stops once other brokers lead its partitions, or after five seconds.
func (w *World) shutdown(m *machine) {
	p := m.process
	if p == nil {
		return
	}
	w.stats.Shutdown++
	w.note(m, "begins a controlled shutdown")
	p.stopping = true
	w.At(5*time.Second, &p.Process, func() {
		m.stop("stops before other brokers have taken over")
		w.scheduleRestart(m)
	})
}

func (w *World) falseHint(m *machine) { w.hint(m, 0) }

func (w *World) changeMinISR(*machine) {
	value := strconv.Itoa(1 + w.Random.IntN(w.profile.Replicas))
	w.note(nil, "min.insync.replicas becomes %s", value)
	w.controller.decide(metadata.AlterConfigs{Changes: []wire.AlterConfigs{{
		Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"},
		Changes:  []wire.ConfigChange{{Name: "min.insync.replicas", Op: wire.OpSet, Value: &value}},
	}}}, func(any) {})
}

// reassign gives a partition random replicas in a random order, or cancels its present reassignment.
func (w *World) reassign(*machine) {
	to := wire.Reassignment{Topic: "orders", Partition: int32(w.Random.IntN(w.profile.Partitions))}
	for _, i := range w.Random.Perm(len(w.machines))[:1+w.Random.IntN(w.profile.Replicas)] {
		to.Replicas = append(to.Replicas, w.machines[i].id)
	}
	if w.Chance(15) {
		to.Replicas = nil // cancels
	}
	w.stats.Reassignments++
	w.note(nil, "p%d is reassigned to %v", to.Partition, to.Replicas)
	w.controller.decide(metadata.AlterReassignments{Partitions: []wire.Reassignment{to}}, func(any) {})
}

func (w *World) deleteRecords(*machine) {
	t := w.truths[w.Random.IntN(len(w.truths))]
	leader := w.controller.partition(t.number).Leader
	if leader == wire.NoBroker || w.machines[leader-1].process == nil {
		return
	}
	r := w.machines[leader-1].process.replicas[t.number]
	if r == nil || r.leader == nil {
		return
	}
	start := r.leader.LogStartOffset()
	r.deleteRecords(start + wire.Offset(w.Random.Int64N(int64(r.leader.HighWatermark()-start)+1)))
}

// heal ends all faults and starts the brokers that do not run.
func (w *World) heal() {
	w.endFaults()
	for _, m := range w.machines {
		m.start(false)
	}
}

func (w *World) endFaults() {
	w.note(nil, "faults end")
	w.Calm = true
	w.controller.takeOver()
	for _, l := range w.links {
		l.blocked = false
	}
	for _, m := range w.machines {
		m.cutOff = false
		if p := m.process; p != nil {
			p.PausedUntil, p.imagesDelayed = 0, min(p.imagesDelayed, w.Now())
		}
	}
}
