package sim

import (
	"fmt"
	"hash/fnv"
	"io"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// World is a simulated cluster: machines with brokers, a network, a controller and clients.
type World struct {
	play.Stage
	mutant  Mutant
	profile Profile

	machines   []*machine // in the order of their broker ids, which start at 1
	links      []*link
	controller *controller
	topic      wire.TopicID
	truths     []*truth // all records ever committed (truth.go), by partition
	producers  []*producer
	stats      Stats

	balancer *balancer // nil unless the world simulates the planner; see balancing.go

	inquiries uint64 // number of inquiries so far, and id of the newest one; see inquiry.go
}

// Stats counts the events of each kind. The tests check that each kind happens with at least one seed.
type Stats struct {
	Appends, Commits, Acknowledged                       int64
	Elections, Unclean, Expansions, Shrinks              int64
	Refusals                                             int64 // ISR proposals that the controller has rejected
	Truncations, Resets, Duplicates                      int64
	Kills, PowerLosses, Wipes, Pauses, Partitions        int64
	ControllerFailovers, ActorRestarts, Fences, Shutdown int64
	Reassignments, Damages, Refills, Outages             int64
	Restores, UnnoticedRestores, LostStarts              int64
	NoController, Inquiries                              int64
	ServedByInquiry                                      int64 // how often the checks found that a leader without a lease answers clients
	Lapses                                               int64 // how often the checks found that a replaced leader does not answer clients
}

// Result is the result of the simulation with one seed.
type Result = play.Result[Profile, Stats]

// Run simulates a cluster until the end of the simulated time or the first violation. The seed determines the cluster. The
// parameter "mutant" is a bug that the simulated cluster has on purpose, or play.None. If the parameter "focus" names a mutant, Run
// simulates faults that make this bug visible. With a focus but no mutant, a test checks that these faults do no harm to a cluster
// without the bug. Run writes all events to trace, unless trace is nil.
func Run(seed uint64, focus, mutant Mutant, trace io.Writer) Result {
	w := &World{Stage: play.New(seed, 0x7269_6768_74, trace, nameWidth), mutant: mutant}
	w.profile = drawProfile(w.Random, focus)
	w.note(nil, "profile %+v", w.profile)
	w.Guard(w.create)
	w.Until(w.profile.Faults)
	if w.profile.Outage {
		w.Guard(w.outage)
		w.Until(w.profile.healing())
		w.Guard(w.checkOutage)
	}
	w.Guard(w.heal)
	w.Until(w.profile.healing() + w.profile.Calm)
	w.awaitRefills()
	w.Guard(w.checkHealed)
	return Result{Outcome: w.Outcome(), Profile: w.profile, Stats: w.stats}
}

// awaitRefills gives damaged replicas more time to copy the missing records and to return to the ISR (damage.go).
func (w *World) awaitRefills() {
	for range 3 {
		if !w.refilling() {
			break
		}
		w.Until(w.Now() + w.profile.Calm)
	}
}

// nameWidth is the width of the column with broker names in a trace.
const nameWidth = 9

// note writes an event to the trace. m is the machine that the event concerns, or nil.
func (w *World) note(m *machine, format string, args ...any) {
	if !w.Traced() {
		return
	}
	name := ""
	if m != nil {
		name = fmt.Sprintf("broker %d", m.id)
	}
	w.Note(name, format, args...)
}

// create builds the cluster with its brokers registered and unfenced, one topic, and the producers.
func (w *World) create() {
	w.controller = &controller{w: w, up: true, live: metadata.NewLiveness(play.Epoch)}
	w.controller.create()
	for id := 1; id <= w.profile.Brokers; id++ {
		w.machines = append(w.machines, newMachine(w, wire.BrokerID(id)))
	}
	for i, a := range w.machines {
		for _, b := range w.machines[i+1:] {
			l := &link{w: w, ends: [2]*machine{a, b}}
			w.links = append(w.links, l)
			a.links[b.id], b.links[a.id] = l, l
		}
	}
	founders := w.machines[:len(w.machines)-w.profile.Joining]
	for _, m := range w.machines[len(founders):] {
		m.keptDown = true
	}
	for _, m := range founders {
		w.controller.createBroker(m)
	}
	w.topic = w.controller.createTopic(w.profile)
	for range w.profile.Partitions {
		w.truths = append(w.truths, newTruth(w))
	}
	for _, m := range founders {
		m.start(true)
	}
	for i := range w.profile.Producers {
		w.producers = append(w.producers, newProducer(w, i))
	}
	w.Faults(w.profile.FaultEvery, w.fault)
	w.Check = w.checkInvariants
}

// topicID returns the same id in every world.
func topicID() (id wire.TopicID) {
	h := fnv.New128a()
	_, _ = h.Write([]byte("orders"))
	copy(id[:], h.Sum(nil))
	return id
}
