package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// fault injects one of the faults that the seed has enabled.
func (w *World) fault() {
	p := &w.profile
	w.InjectOne(
		play.If(p.Kill, w.kill),
		play.If(p.Move, w.move),
		play.If(p.Move, w.move),
		play.If(p.Restart, w.restartCoordinator),
		play.If(p.PauseBroker, w.pauseBroker),
		play.If(p.SlowAppends, w.stall),
		play.If(p.Crash, func() { w.someProgram().crash() }),
		play.If(p.Zombies, w.zombie),
		play.If(p.Topics, w.changeTopic),
		play.If(p.Tools, w.useTool),
		play.If(p.Compact, w.compact),
		play.If(p.Expire, w.expireProducers),
		play.If(p.Cuts && p.Kill, w.changeController),
	)
}

func (w *World) someProgram() *program { return w.programs[w.Random.IntN(len(w.programs))] }

// somePartition returns a random partition of the topics that are not deleted.
func (w *World) somePartition() *partition {
	for {
		p := w.partitions[w.Random.IntN(len(w.partitions))]
		if !p.deleted {
			return p
		}
	}
}

// kill stops a broker. After a while, other brokers lead its partitions.
func (w *World) kill() {
	b := w.brokers[w.Random.IntN(len(w.brokers))]
	if b.process == nil {
		return
	}
	w.stats.Kills++
	dead := b.process
	b.stop()
	w.At(w.Between(50*time.Millisecond, 2*time.Second), nil, func() {
		for _, p := range w.partitions {
			if p.leader == nil || p.leader.process != dead || p.deleted {
				continue
			}
			if w.Chance(30) { // for a while, the controller finds no leader
				p.leader = nil
				w.setImage(w.image.lead(p, nil))
				w.At(w.Between(10*time.Millisecond, 500*time.Millisecond), nil, func() { w.electMissing(p) })
			} else {
				w.elect(p)
			}
		}
	})
	w.At(w.Between(100*time.Millisecond, 4*time.Second), nil, b.start)
}

func (w *World) electMissing(p *partition) {
	if p.leader == nil && !p.deleted {
		w.elect(p)
	}
}

// move elects a leader for a random partition, possibly the present leader again.
func (w *World) move() { w.elect(w.somePartition()) }

func (w *World) restartCoordinator() {
	switch l := w.somePartition().leader; s := l.shardOf().(type) {
	case *coordinator:
		s.restart()
	case *groupShard:
		s.restart()
	}
}

func (l *leader) shardOf() shard {
	if l == nil || l.over {
		return nil
	}
	return l.shard
}

// pauseBroker pauses a running broker. It ignores a broker that is paused already. A second pause could end before the
// first one, and then new events would overtake the delayed ones.
func (w *World) pauseBroker() {
	if b := w.brokers[w.Random.IntN(len(w.brokers))]; b.process != nil && b.process.PausedUntil <= w.Now() {
		w.stats.Pauses++
		b.process.PausedUntil = w.Now() + w.Between(50*time.Millisecond, 3*time.Second)
		w.Note(b.name(), "pauses until %v", b.process.PausedUntil)
	}
}

// stall stops the replication of a partition for a while, so that many batches are not committed. Often a new leader is
// elected before the stall ends.
func (w *World) stall() {
	p := w.somePartition()
	w.stats.Stalls++
	lasts := w.Between(50*time.Millisecond, 2*time.Second)
	p.stalled = w.Now() + lasts
	if w.Chance(60) {
		w.At(w.Between(lasts/2, lasts), nil, func() {
			if !p.deleted && !w.Calm {
				w.elect(p)
			}
		})
	}
}

// zombie starts a second process of a program. The first process may pause, and continue after it was fenced.
func (w *World) zombie() {
	a := w.someProgram()
	if len(a.runs) == 0 || len(a.runs) > 2 {
		return
	}
	w.stats.Zombies++
	if w.Chance(50) && a.runs[0].process.PausedUntil <= w.Now() {
		a.runs[0].process.PausedUntil = w.Now() + w.Between(100*time.Millisecond, 2*w.profile.Timeout)
	}
	if w.Chance(80) {
		a.start()
	}
}

// changeTopic deletes a topic, and creates another one with the same name.
func (w *World) changeTopic() {
	if _, exists := w.image.Topic(scratchTopic); !exists {
		return
	}
	w.stats.Deletions++
	w.Note("world", "the topic %s is deleted", scratchTopic)
	w.setImage(w.image.remove(scratchTopic))
	for _, p := range w.partitions {
		if p.Topic == scratchTopic {
			p.deleted, p.leader = true, nil
		}
	}
	w.At(w.Between(0, 2*time.Second), nil, func() { w.createTopic(scratchTopic, 1+int32(w.Random.IntN(2))) })
}

// expireProducers removes the state of producers that have written nothing for some time. A real broker waits for a
// day. The simulation waits for twice the longest delay of a message.
func (w *World) expireProducers() {
	if l := w.somePartition().leader; l != nil && l.begun && !l.over {
		cutoff := l.broker.clock().Add(-2 * longestDelay)
		w.stats.Forgotten += int64(l.producers.Expire(cutoff.UnixMilli()))
		l.guards.Expire(cutoff)
	}
}

// useTool acts as an operator's tool. It commits or deletes an offset of the group "ledger" without a transaction, or deletes
// this group.
func (w *World) useTool() {
	t := w.truth.newTransaction(&producer{name: "tool"})
	t.asked = true
	var q wire.GroupRequest = w.ledgerCommit(t.number)
	switch w.Random.IntN(6) {
	case 0:
		q = &wire.DeleteOffsets{Group: ledger, Topics: []wire.NamedPartitions{{Topic: inputTopic, Partitions: []int32{0}}}}
	case 1:
		q = &wire.DeleteGroup{Group: ledger}
	}
	if l := w.image.leaderOf(wire.TopicNamePartition{Topic: wire.OffsetsTopic}); l != nil && l.process != nil {
		w.stats.Tools++
		w.At(0, l.process, func() { l.broker.handleGroup(q, func(wire.GroupReply, error) {}) })
	}
}

// heal ends all faults except pauses: a paused process stays paused until the planned time. If a pause ended earlier, new
// events would overtake the delayed ones.
func (w *World) heal() {
	w.Calm = true
	w.Note("world", "faults end")
	for _, b := range w.brokers {
		b.start()
	}
	for _, p := range w.partitions {
		p.stalled = 0
		if !p.deleted && (p.leader == nil || p.leader.process.Dead) {
			w.elect(p)
		}
	}
	for _, a := range w.programs {
		for len(a.runs) > 1 { // two processes with the same transactional id would fence each other for ever
			a.runs[0].stop("a newer process has replaced it")
		}
		a.commits = 0
	}
	for _, p := range w.partitions {
		if !p.deleted && (p.Topic == outputTopic || p.Topic == scratchTopic) {
			w.newReader(p) // the new reader must receive the same batches as the earlier readers
		}
	}
}
