package transactions

import (
	"io"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// World has three brokers, the partitions that they lead, and the clients. One schedule and one source of randomness drive
// everything.
type World struct {
	play.Stage
	mutant  Mutant
	profile Profile
	config  txn.Config
	groups  group.Config

	brokers    []*broker
	image      *image
	partitions []*partition // of all topics that have a log, also of deleted topics
	programs   []*program
	readers    []*reader
	cutter     *cutter // of the present controller; nil unless Profile.Cuts is true
	calmCuts   int     // valid cuts since the faults ended
	closing    bool    // clients begin no further transactions

	truth        truth
	lastProducer wire.ProducerID // last producer id that the controller has allocated
	lastCall     uint64
	stats        Stats
}

// Result is the result of the simulation with one seed.
type Result = play.Result[Profile, Stats]

// Run simulates one seed to its end, or to the first violation. The parameter "mutant" disables one rule. The parameter "focus" also names a
// mutant, but only enables the faults that make this mutant visible. Both parameters can be play.None. Run writes all events to trace,
// unless trace is nil.
func Run(seed uint64, focus, mutant Mutant, trace io.Writer) Result {
	w := &World{Stage: play.New(seed, 0x74_786e, trace, traceColumn), mutant: mutant, lastProducer: firstProducer}
	w.truth.w = w
	w.profile = drawProfile(w.Random, seed, focus)
	w.configure()
	w.Note("world", "profile %+v", w.profile)
	w.Guard(w.createCluster)
	w.Until(w.profile.Faults)
	w.Guard(w.heal)
	w.Until(w.Now() + longestDelay)
	w.Await(recovery, w.checkProgress)
	w.closing = true
	w.Await(w.profile.settled(), w.checkSettled)
	return Result{Outcome: w.Outcome(), Profile: w.profile, Stats: w.stats}
}

// traceColumn is the width of the column with names in a trace.
const traceColumn = 20

// Topics. The input topic has no log: its records are the numbers from 0 on.
const (
	inputTopic   = "input"
	outputTopic  = "output"
	scratchTopic = "scratch" // is deleted and created again
)

// createCluster creates topics, brokers, leaders and clients.
func (w *World) createCluster() {
	w.image = &image{}
	for id := wire.BrokerID(1); id <= 3; id++ {
		b := &broker{w: w, id: id, image: w.image}
		if w.profile.Skew {
			b.skew = w.Between(-3*time.Second, 3*time.Second)
		}
		w.brokers = append(w.brokers, b)
		b.start()
	}
	w.createTopic(wire.TransactionsTopic, 2)
	w.createTopic(wire.OffsetsTopic, 1)
	w.createTopic(inputTopic, 1+int32(w.Random.IntN(3)))
	w.createTopic(outputTopic, 1+int32(w.Random.IntN(2)))
	w.createTopic(scratchTopic, 1+int32(w.Random.IntN(2)))
	for n := range w.profile.Writers + w.profile.Processors {
		p := w.newProgram(n)
		w.At(w.Between(0, time.Second), nil, p.start)
	}
	if w.profile.Cuts {
		w.startCutter()
		m := &monitor{w: w, positions: make(map[*partition]wire.Offset)}
		m.poll()
	}
	w.Faults(w.profile.FaultEvery, w.fault)
}

// createTopic creates a topic, and elects the leaders of its partitions. The partitions of outputTopic and scratchTopic also get a
// reader each.
func (w *World) createTopic(name string, partitions int32) {
	w.setImage(w.image.create(name, partitions))
	if name == inputTopic {
		return
	}
	topic, _ := w.image.Topic(name)
	for number := range partitions {
		p := &partition{w: w, topic: topic.ID, TopicNamePartition: wire.TopicNamePartition{Topic: name, Partition: number}, log: &log{}}
		w.partitions = append(w.partitions, p)
		if name == wire.TransactionsTopic {
			w.addExhaustedIDs(p)
		}
		w.elect(p)
		if name == outputTopic || name == scratchTopic {
			w.newReader(p)
		}
	}
}

// setImage delivers a new metadata image to each broker after a delay.
func (w *World) setImage(next *image) {
	w.image = next
	for _, b := range w.brokers {
		delay := w.Between(time.Millisecond, 50*time.Millisecond)
		if w.FaultOccurs(w.profile.SlowImages, 20) {
			delay = w.Between(100*time.Millisecond, 3*time.Second)
		}
		w.At(delay, nil, func() {
			if b.process != nil {
				w.At(0, b.process, func() { b.updateImage(next) })
			}
		})
	}
}
