package mirroring

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// fault injects a fault, or carries out an action of the operator.
func (w *World) fault() {
	p, s := &w.profile, w.anySourcePartition()
	rarely, promotes := w.Chance(25), w.Now() > p.Faults/2
	w.InjectOne(
		play.If(p.SourceElections, func() { w.electAtSource(s, p.Unclean && w.Chance(40)) }),
		play.If(p.Compact, func() { w.compact(s) }),
		play.If(p.Retain, func() { w.retain(s) }),
		play.If(p.Grow && rarely && len(s.topic.partitions) < 3 && !s.topic.Dead, func() { w.addSourcePartition(s.topic) }),
		play.If(p.Grow && rarely && len(w.source.topics) == 1, func() { w.createSourceTopic(1) }),
		play.If(p.Recreate && w.Chance(10), func() { w.createSourceTopic(w.Random.IntN(len(w.source.topics))) }),
		play.If(p.Recreate && w.Chance(3), func() { s.topic.Dead = true }),
		play.If(p.Outage && rarely && w.Now() > w.source.unreachableUntil+3*time.Second, func() {
			w.source.unreachableUntil = w.Now() + w.Between(0, 20*time.Second)
		}),

		play.If(p.LocalElections && s.local != nil, func() { w.elect(s.local) }),
		play.If(p.Stall && rarely, func() { pick(w.Random, w.brokers[:]...).stalledUntil = w.Now() + w.Between(0, 10*time.Second) }),
		play.If(p.Failover && rarely, w.replaceSteward),
		play.If(p.Failover, pick(w.Random, w.consumers...).loadGroup),

		play.If(p.Move && rarely, func() { pick(w.Random, w.consumers...).moved = true }),
		play.If(p.Pause && rarely, func() {
			w.operate(pick(w.Random, wire.MirrorPause, wire.MirrorResume, wire.MirrorResume, wire.MirrorCancel))
		}),
		play.If(p.Hold && promotes && rarely && !w.source.quiet, func() { w.hold(s.topic) }),
		play.If(p.Force && promotes && w.Chance(10), func() { w.operate(wire.MirrorForce, w.oneOrAll(s.topic)...) }),
		w.repair,
	)
}

func (w *World) oneOrAll(t *sourceTopic) []string { return pick(w.Random, nil, []string{t.name}) }

// hold begins a planned promotion. The operator stops the producers a little later.
func (w *World) hold(t *sourceTopic) {
	if t.partitions[0].local != nil && w.image.Mirrored(t.partitions[0].local.Topic).ReadOnly() {
		w.operate(wire.MirrorPromote, w.oneOrAll(t)...)
		w.At(w.Between(0, 10*time.Second), nil, func() { w.source.quiet = true })
	}
}

func (w *World) operate(action wire.MirrorAction, topics ...string) {
	if action == wire.MirrorForce && w.mutant == ForceWaitsForSteward {
		action = wire.MirrorPromote
	}
	w.decide(metadata.ChangeMirror{ChangeMirror: wire.ChangeMirror{Name: mirrorName, Action: action, Topics: topics}})
}

// repair restarts a stopped partition, or deletes a topic that the source no longer has.
func (w *World) repair() {
	for _, p := range w.partitions {
		switch state, source := w.image.Mirrored(p.Topic), p.source.topic; {
		case !state.ReadOnly():
		case source.Dead, p.unverifiable && w.Calm:
			for _, s := range source.partitions {
				s.emptied = true
			}
			w.decide(metadata.DeleteTopics{Topics: []wire.TopicRef{{ID: p.Topic}}})
			return
		case state.Partitions[p.Partition].Stop.Why != "":
			p.source.emptied = true
			w.decide(metadata.ChangeMirror{ChangeMirror: wire.ChangeMirror{
				Name: mirrorName, Action: wire.MirrorRestart, Topics: []string{source.name}, Partitions: []int32{p.Partition},
			}})
			return
		}
	}
}
