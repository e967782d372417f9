//go:build synctests

package virtual_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/faultfs"
)

// A seed chooses modest disks and links, a topic with up to thousands of partitions, and events that are small for such a cluster.
// Clients keep the disks busy meanwhile. The test checks calm (calm_test.go), that calm delays no failover, and safety.
func TestRandomLoadsLeaveClusterCalm(t *testing.T) {
	var tails tailUse
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1<<32))
			partitions := pick[int32](rng, 12, 12, 12, 100, 100, 100, 100, 100, 100, 300, 300, 2000)
			play(t, seed, chooseLimits(rng), func(s *scenario) {
				s.rng = rng
				b := s.startCrowd(partitions)
				defer b.crowd.stop()
				if partitions > 1000 {
					b.steadyLoad()
				}
				for round := uint64(0); round < *rounds/3 && !s.T.Failed(); round++ {
					pick(rng, s.shortStall, b.overload, b.overload, b.faultUnderOverload, b.absence)()
					b.awaitSettled()
				}
				b.crowd.check(s.admin)
				tails.count(s)
			})
		})
	}
	tails.show(t)
}

func chooseLimits(rng *rand.Rand) features {
	f := plain(3)
	f.JournalBlocks = pick(rng, 128, 1024)
	f.Budget = virtual.Budget{Operations: pick[int64](rng, 150, 300), Bytes: pick[int64](rng, 4<<20, 16<<20)}
	f.Bandwidth = pick[int64](rng, 2<<20, 16<<20)
	f.Files = pick(rng, 1<<10, 1<<16)
	return f
}

// busy is a scenario with a crowd of producers.
type busy struct {
	*scenario

	crowd *crowd
}

func (s *scenario) startCrowd(partitions int32) busy {
	s.note("the crowd has %d partitions", partitions)
	s.Network.FloodBytes = 1 << 32
	b := busy{s, newCrowd(s.load, partitions)}
	b.setBudgets(virtual.Budget{}) // a follower that has not created its log after replica.lag.time.max.ms rightly leaves the ISR
	s.createTopic(topic{name: crowdTopic, partitions: partitions, replicas: 3, configs: map[string]string{"internal.segment.bytes": "100000000"}})
	b.setBudgets(s.Budget)
	defer s.watchCalm()()
	b.crowd.write(max(partitions, int32(s.JournalBlocks)), smallRecord) // creates the files of all logs, and the journals
	b.awaitSettled()
	return b
}

// awaitSettled waits until the crowd has no backlog, and the preferred replicas lead. The load is far below the capacity afterwards.
func (b busy) awaitSettled() {
	b.crowd.setLoad(10, smallRecord)
	b.Await("calm: the backlog shrinks", b.crowd.hasNoBacklog)
	b.awaitRecovery()
	b.Await("the preferred leaders return", func(context.Context) error {
		for place, p := range b.partitions() {
			if p.Leader != p.Replicas[0] {
				return fmt.Errorf("%s is %+v", place, p)
			}
		}
		return nil
	})
}

// steadyLoad writes small records through several trims of the journal. Without a journal, they would take half of the operations.
func (b busy) steadyLoad() {
	b.note("small records keep the disks busy")
	defer b.watchCalm()()
	b.crowd.setLoad(b.Budget.Operations/2, smallRecord)
	time.Sleep(80 * time.Second)
	b.awaitSettled()
}

// lacksFiles reports whether overloaded brokers must close files with unsynced writes. They then sync their whole volumes, which can take
// a minute on these disks.
func (b busy) lacksFiles() bool { return int(b.crowd.partitions) > b.Files/8 }

// capacity returns the bytes per second that the cluster can take. Each broker writes all records, and sends a third of them twice.
func (b busy) capacity() int64 { return min(b.Budget.Bytes, b.Bandwidth*3/2) }

// beginOverload offers more than all brokers manage: the producers send too many bytes, or all disks lose most of their operations, as
// volumes do that have used up their credit.
func (b busy) beginOverload() (end func()) {
	if b.capacity() <= 4<<20 && b.oneIn(2) {
		b.note("the producers send three times the bytes that the cluster can take")
		b.crowd.setLoad(3*b.capacity()/largeRecord, largeRecord)
		return func() { b.crowd.setLoad(10, smallRecord) }
	}
	b.note("the disks manage only a fifth of their operations")
	b.setBudgets(virtual.Budget{Operations: b.Budget.Operations / 5, Bytes: b.Budget.Bytes})
	b.crowd.setLoad(b.Budget.Operations/3, mediumRecord)
	return func() { b.setBudgets(b.Budget) }
}

func (b busy) setBudgets(budget virtual.Budget) {
	for _, broker := range b.members {
		broker.Devices.SetBudget(budget)
	}
}

// overload checks that producers are slowed down, and that nothing else happens.
func (b busy) overload() {
	defer b.watchCalm()()
	end := b.beginOverload()
	time.Sleep(10 * time.Second)
	b.crowd.takeWaits()
	time.Sleep(20 * time.Second)
	waits := b.crowd.takeWaits()
	end()
	b.note("%d records were acknowledged in 20 s, the slowest after %v", len(waits), quantile(waits, 1))
	if len(waits) == 0 && !b.lacksFiles() || len(waits) > 0 && quantile(waits, 1) < 200*time.Millisecond {
		b.T.Errorf("%s calm: the overload has stopped the producers, or has not slowed them down", clock())
	}
	b.awaitSettled()
}

// faultUnderOverload checks that a broker with a real fault loses its leaderships as quickly as in an idle cluster.
func (b busy) faultUnderOverload() {
	defer b.beginOverload()()
	time.Sleep(15 * time.Second)
	victim := pick(b.rng, b.members...)
	var limit time.Duration
	switch b.rng.IntN(3) {
	case 0:
		defer b.cutPower(victim)()
		limit = 3 * time.Second
	case 1:
		b.note("one small file of %s hangs", victim)
		gate := victim.Faults().HoldCalls(faultfs.Base("*.appended"), faultfs.Write)
		defer gate.Release()
		<-gate.Arrived()
		limit = storage.OverdueAfter
	default:
		b.note("the disk of %s manages 2 operations in a second", victim)
		victim.Devices.SetBudget(virtual.Budget{Operations: 2})
		defer victim.Devices.SetBudget(b.Budget)
		limit = progressLimit
		if b.lacksFiles() {
			limit = 2 * time.Minute // only these long syncs can be compared
		}
	}
	const decision = 7 * time.Second // for the election of a controller, and for an entry on the overloaded disks
	began := time.Now()
	b.Await("other brokers take over", func(context.Context) error {
		partitions := b.partitions()
		for place, p := range partitions {
			if p.Leader == victim.ID {
				return fmt.Errorf("%s is %+v", place, p)
			}
		}
		if len(partitions) == 0 {
			return context.DeadlineExceeded
		}
		return nil
	})
	b.note("other brokers have taken over after %v", time.Since(began))
	if took := time.Since(began); took > limit+decision {
		b.T.Errorf("%s calm: the failover under overload took %v, want at most %v", clock(), took, limit+decision)
	}
}

// absence lets a broker miss far more than the queue of a link holds, and checks the cost of its return.
func (b busy) absence() {
	const missing = 72 << 20 // bytes
	absent := pick(b.rng, b.members...)
	start := b.takeDown(absent)
	time.Sleep(decidedLimit + 3*time.Second)
	defer b.watchPartitions()()
	b.crowd.write(missing/largeRecord, largeRecord)
	b.crowd.takeWaits()
	readBefore, sentBefore := b.copied(absent)
	began := time.Now()
	start()
	b.awaitHealthy()
	read, sent := b.copied(absent)
	readShare := float64(read-readBefore) / missing
	sentShare := float64(sent-sentBefore) / missing
	usual := quantile(b.crowd.takeWaits(), 0.9)
	b.note("in sync after %v; %.2f times the missing bytes were read, and %.2f times sent; most producers waited up to %v",
		time.Since(began), readShare, sentShare, usual)
	if readShare > 1.5 || sentShare > 1.5 {
		b.T.Errorf("%s calm: the recovery has read %.2f and sent %.2f times the missing bytes, want at most 1.5", clock(), readShare, sentShare)
	}
	if usual > 2*time.Second {
		b.T.Errorf("%s calm: a tenth of the records waited for more than %v during the recovery, want at most 2s", clock(), usual)
	}
}

// copied returns the bytes that all brokers but one have read from segments, and sent to other brokers.
func (b busy) copied(except *virtual.Broker) (read, sent int64) {
	for _, broker := range b.others(except) {
		read += broker.Devices.SegmentBytesRead.Load()
		sent += b.Network.Sent(broker.Host)
	}
	return read, sent
}

// quantile returns the duration that a share of some durations do not exceed, or 0 if there are none.
func quantile(all []time.Duration, share float64) time.Duration {
	if len(all) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(all))[int(share*float64(len(all)-1))]
}
