package transactions

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// cutter takes one cut after the other with backup.Cut. It takes the place of the actor in package actors/backup, which runs
// on the controller's broker.
type cutter struct {
	w       *World
	process *play.Process
}

// attempt is one attempt to take a cut.
type attempt struct {
	*cutter
	id     uint64
	began  time.Duration
	cut    *backup.Cut
	saved  saved
	failed bool

	postponed requests // only for the mutant PositionsAfterRecords
}

// requests has the partitions that a step asks about, by leader.
type requests = map[wire.BrokerID][]wire.TopicPartition

// saved has the batches below the end of each partition in a cut.
type saved map[*partition][]*batch

// startCutter starts the cutter of a new controller. The previous cutter begins no further attempt.
func (w *World) startCutter() {
	w.cutter = &cutter{w: w, process: &play.Process{}}
	w.At(w.Between(0, 200*time.Millisecond), w.cutter.process, w.cutter.begin)
}

// changeController replaces the cutter. The previous cutter dies, or continues its attempt, perhaps after a pause.
func (w *World) changeController() {
	switch old := w.cutter.process; w.Random.IntN(3) {
	case 0:
		old.Dead = true
	case 1:
		old.PausedUntil = w.Now() + w.Between(50*time.Millisecond, 2*time.Second)
	}
	w.startCutter()
}

func (c *cutter) begin() {
	w := c.w
	if w.cutter != c || w.closing || w.Calm && w.calmCuts > 0 {
		return
	}
	w.lastCall++
	view := w.brokers[w.Random.IntN(len(w.brokers))].image
	a := &attempt{cutter: c, id: w.lastCall, began: w.Now(), saved: make(saved)}
	a.cut = backup.NewCut(view, func(topic string) bool { return topic == inputTopic })
	a.step()
}

func (a *attempt) name() string { return fmt.Sprintf("cut %d", a.id) }

// step carries out the present step of the cut.
func (a *attempt) step() {
	w, step := a.w, a.cut.Step()
	w.Note(a.name(), "step %d", step)
	asked, err := a.cut.Requests()
	if err != nil {
		a.fail(err)
		return
	}
	next := func() { a.advance(nil) }
	switch step {
	case backup.Halt, backup.Release:
		a.askAll(asked, func(to *broker, shards []wire.TopicPartition, done func(error)) {
			a.halt(to, shards, step == backup.Release, done)
		}, next)
	case backup.ReadPositions:
		if w.mutant == PositionsAfterRecords {
			a.postponed, asked = asked, nil
		}
		a.askAll(asked, a.readEnds, next)
	case backup.ReadRecords:
		a.askAll(asked, a.readEnds, func() { a.askAll(a.postponed, a.readEnds, next) })
	case backup.ReadSchemas:
		a.askAll(asked, a.readEnds, next)
	case backup.ReadMetadata, backup.ConfirmMetadata:
		w.At(w.delay(), nil, func() {
			view := wire.View(w.image)
			if step == backup.ConfirmMetadata && w.mutant == ReplacedCoordinatorTrusted {
				view = a.cut.View()
			}
			w.At(w.delay(), a.process, func() { a.advance(view) })
		})
	case backup.Done:
		if w.Calm {
			w.calmCuts++
		} else {
			w.stats.Cuts++
		}
		a.restore()
		a.end()
	}
}

// advance ends the present step. The next step may begin late, as on a busy machine.
func (a *attempt) advance(view wire.View) {
	if err := a.cut.Advance(view); err != nil {
		a.fail(err)
		return
	}
	w := a.w
	moves := w.FaultOccurs(w.profile.CutMoves, 20)
	if moves {
		w.elect(w.someOutput(wire.TransactionsTopic))
	}
	pause := time.Duration(0)
	if moves || w.FaultOccurs(w.profile.SlowCuts > 0, 25) {
		pause = w.Between(0, w.profile.SlowCuts)
	}
	w.At(pause, a.process, a.step)
}

// askAll asks all brokers at the same time. It calls then once all have answered without an error.
func (a *attempt) askAll(asked requests, ask func(*broker, []wire.TopicPartition, func(error)), then func()) {
	missing := len(asked) + 1
	done := func(err error) {
		if err != nil {
			a.fail(err)
		} else if missing--; missing == 0 {
			then()
		}
	}
	for _, id := range slices.Sorted(maps.Keys(asked)) {
		ask(a.w.brokers[id-1], asked[id], done)
	}
	done(nil)
}

// fail releases the coordinators, and does not wait for their answers.
func (a *attempt) fail(err error) {
	if a.failed {
		return
	}
	a.failed = true
	a.w.Note(a.name(), "fails: %v", err)
	a.w.stats.FailedCuts++
	a.askAll(a.cut.Halted(), func(to *broker, shards []wire.TopicPartition, done func(error)) { a.halt(to, shards, true, done) }, func() {})
	a.end()
}

func (a *attempt) end() { a.w.At(a.w.Between(0, time.Second), a.process, a.begin) }

// halt sends a halt or a release to a broker. A second copy may arrive later, also at the broker's next process.
func (a *attempt) halt(to *broker, shards []wire.TopicPartition, release bool, done func(error)) {
	w := a.w
	if w.mutant == NoHalt {
		done(nil)
		return
	}
	q := &wire.HaltTransactions{Cut: a.id, Release: release}
	for _, p := range shards {
		q.Shards = append(q.Shards, p.Partition)
	}
	call(w, a.process, to, requestTimeout, func(answer func(struct{}, error)) {
		to.halt(q, func(err error) { answer(struct{}{}, err) })
	}, func(_ struct{}, err error) { done(err) })
	if w.FaultOccurs(w.profile.Late, 30) {
		w.stats.LateMessages++
		w.At(w.Between(0, 2*wire.LongestHalt), nil, func() {
			if to.process != nil {
				w.At(0, to.process, func() { to.halt(q, func(error) {}) })
			}
		})
	}
}

// readEnds asks a broker for the ends of partitions. The reply has the batches below the ends, because a leader keeps them
// until they are copied.
func (a *attempt) readEnds(to *broker, partitions []wire.TopicPartition, done func(error)) {
	call(a.w, a.process, to, requestTimeout, func(answer func(saved, error)) {
		found := make(saved)
		for _, p := range partitions {
			l := to.leaderForCut(func(l *leader) bool { return l.topic == p.Topic && l.Partition == p.Partition })
			if l == nil || l.highWatermark < l.epochStart && a.w.mutant != EndBeforeCaughtUp {
				answer(nil, wire.NotLeaderOrFollower)
				return
			}
			found[l.partition] = l.log.batches[:l.log.index(l.highWatermark)]
		}
		answer(found, nil)
	}, func(found saved, err error) {
		maps.Copy(a.saved, found)
		done(err)
	})
}

// leaderForCut returns the leader that answers a request of a cut, or nil. A replaced leader answers too, as if its lease never
// ended. It stops only once its broker has followed a later leader.
func (b *broker) leaderForCut(matches func(*leader) bool) *leader {
	if i := slices.IndexFunc(b.leading, matches); i >= 0 && !b.leading[i].hasFollowed() {
		return b.leading[i]
	}
	return nil
}

// monitor is a consumer of the output topic with read_uncommitted. It commits its positions without a transaction.
type monitor struct {
	w         *World
	positions map[*partition]wire.Offset
}

func (m *monitor) poll() {
	w := m.w
	if w.Calm {
		return
	}
	w.At(w.Between(10*time.Millisecond, 100*time.Millisecond), nil, m.poll)
	p, l := w.someOutput(outputTopic), w.image.leaderOf(wire.TopicNamePartition{Topic: wire.OffsetsTopic})
	if l == nil || p.committed == m.positions[p] {
		return
	}
	m.positions[p] = p.committed
	q := &wire.CommitOffsets{Group: monitors, Generation: wire.NoGeneration, Offsets: []wire.OffsetCommit{{
		Topic: outputTopic, Partition: p.Partition, Offset: p.committed, LeaderEpoch: wire.NoEpoch,
	}}}
	w.At(w.delay(), l.process, func() { l.broker.handleGroup(q, func(wire.GroupReply, error) {}) })
}
