package mirroring

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// World has the source, the cluster that follows it, and the clients of both.
type World struct {
	play.Stage
	mutant  Mutant
	profile Profile
	stats   Stats
	stops   []func() // of all tasks
	serial  int64    // last result of unique

	source    source
	consumers []*consumer
	encoded   map[string]*batch // every batch, by its bytes from the checksum on

	image      *metadata.Image // of the controller
	brokers    [2]*broker
	partitions []*partition // of this cluster
	steward    *steward
	nextID     wire.ProducerID // in the block of producer ids that the brokers have
}

// Result is the result of the simulation with one seed.
type Result = play.Result[Profile, Stats]

// recovery is the time limit for each step after the faults.
const recovery = 90 * time.Second

// Run simulates one seed to its end, or to the first violation. The parameter "mutant" disables one rule. The parameter "focus"
// also names a mutant, but only enables the faults that make it visible. Both can be play.None. Run writes all events to trace,
// unless trace is nil.
func Run(seed uint64, focus, mutant Mutant, trace io.Writer) Result {
	w := &World{Stage: play.New(seed, 0x6d69_7272, trace, 16), mutant: mutant, encoded: map[string]*batch{}}
	w.profile, w.Check = drawProfile(w.Random, focus), w.checkLogs
	w.Note("world", "profile %+v", w.profile)
	w.source.byID = map[wire.TopicID]*sourceTopic{}
	w.createSourceTopic(0)
	w.Until(w.Between(0, 10*time.Second))
	w.Guard(w.createCluster)
	w.Faults(w.profile.FaultEvery, w.fault)
	w.Until(w.Now() + w.profile.Faults)
	w.Guard(w.heal)
	w.Await(recovery, w.checkCopied)
	w.Guard(w.cutOver)
	w.Await(recovery, w.checkMoved)
	for _, stop := range w.stops {
		stop()
	}
	return Result{Outcome: w.Outcome(), Profile: w.profile, Stats: w.stats}
}

func (w *World) clock() time.Time { return play.Epoch.Add(w.Now()) }

func (w *World) unique() int64 {
	w.serial++
	return w.serial
}

func (w *World) newTopicID() (id wire.TopicID) {
	binary.BigEndian.PutUint64(id[:], uint64(w.unique()))
	return id
}

func pick[T any](random *rand.Rand, of ...T) T { return of[random.IntN(len(of))] }
