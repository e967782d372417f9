package groups

import (
	"fmt"
	"io"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// World has three brokers, one partition of the offsets topic, and the groups in this partition. One schedule and one source of
// randomness drive everything.
type World struct {
	play.Stage
	mutant  Mutant
	profile Profile
	config  group.Config

	brokers []*broker
	log     *offsetsLog
	image   *image
	images  []*image // all images so far, indexed by version
	truths  []*truth // what the coordinators' replies have said (truth.go), for each group that was ever used
	clients []*client
	lastID  int // last number used in a generated name

	calls     uint64
	open      map[group.Call]*call // calls that a coordinator has received, and that are neither answered nor cancelled
	cancelled map[group.Call]bool
	commits   map[string]*commit // all offset commits ever requested, by the metadata string in the request

	standbys map[wire.MemberID][]wire.TaskIDs // standby tasks of the members of Streams groups

	unconsumedSince map[groupPartition]time.Duration // by partition: when a client last stopped consuming it
	maxPause        time.Duration                    // how long a partition may have no consumer; 0 for no limit

	stats Stats
}

// Result is the result of the simulation with one seed.
type Result = play.Result[Profile, Stats]

// Run simulates one seed to its end, or to the first violation. The parameter "mutant" disables one rule. If the parameter "focus" names a
// mutant, Run chooses settings that are likely to make this mutant visible. Run writes all events to trace, unless trace is nil.
func Run(seed uint64, focus, mutant Mutant, trace io.Writer) Result {
	w := &World{
		Stage: play.New(seed, 0x67_726f_7570_73, trace, traceColumn), mutant: mutant,
		open: make(map[group.Call]*call), cancelled: make(map[group.Call]bool),
		standbys: make(map[wire.MemberID][]wire.TaskIDs),
		commits:  make(map[string]*commit), unconsumedSince: make(map[groupPartition]time.Duration),
	}
	w.profile = drawProfile(w.Random, focus)
	w.config = w.configure()
	w.Note("world", "profile %+v", w.profile)
	w.Guard(w.createCluster)
	w.Until(w.profile.Faults)
	w.Guard(w.heal)
	w.Until(w.Now() + w.profile.settled())
	w.Guard(w.checkSettled)
	w.runDrills()
	return Result{Outcome: w.Outcome(), Profile: w.profile, Stats: w.stats}
}

// traceColumn is the width of the column with names in a trace.
const traceColumn = 10

func (w *World) newMemberID(name string) wire.MemberID {
	w.lastID++
	return wire.MemberID(fmt.Sprintf("%s-%d", name, w.lastID))
}

// createCluster creates topics, brokers, a leader, and clients.
func (w *World) createCluster() {
	w.image = &image{}
	w.images = []*image{w.image}
	w.setImage(w.image.create("orders", 1+int32(w.Random.IntN(6))))
	w.setImage(w.image.create("bills", 1+int32(w.Random.IntN(3))))
	for id := wire.BrokerID(1); id <= 3; id++ {
		b := &broker{w: w, id: id}
		if w.profile.Skew {
			b.skew = w.Between(-20*time.Second, 20*time.Second)
		}
		w.brokers = append(w.brokers, b)
		b.start()
	}
	w.log = &offsetsLog{w: w}
	w.elect(w.brokers[0])
	for g := range w.profile.Groups {
		for range w.profile.Clients {
			w.At(w.Between(0, 2*time.Second), nil, func() { w.newClient(g, "") })
		}
	}
	w.Faults(w.profile.FaultEvery, w.fault)
}

// setImage delivers a new metadata image to each broker after a delay.
func (w *World) setImage(next *image) {
	w.image = next
	w.images = append(w.images, next)
	for _, b := range w.brokers {
		w.At(w.Between(time.Millisecond, 300*time.Millisecond), nil, func() {
			if b.process != nil {
				w.At(0, b.process, func() { b.updateImage(next) })
			}
		})
	}
}

// elect makes a broker the leader of the partition of the offsets topic, and informs all brokers.
func (w *World) elect(leader *broker) {
	w.log.elect(leader)
	epoch := w.log.epoch
	for _, b := range w.brokers {
		if b.process == nil {
			continue
		}
		delay := w.Between(time.Millisecond, 50*time.Millisecond)
		if b != leader && w.FaultOccurs(w.profile.Move, 40) {
			delay = w.Between(100*time.Millisecond, 4*time.Second) // the previous leader continues for a while
		}
		w.At(delay, b.process, func() { b.onElection(epoch, leader) })
	}
}

// truth returns the facts from all replies about a group. For a new group, there are none yet.
func (w *World) truth(id wire.GroupID) *truth {
	for _, t := range w.truths {
		if t.id == id {
			return t
		}
	}
	t := newTruth(w, id)
	w.truths = append(w.truths, t)
	return t
}
