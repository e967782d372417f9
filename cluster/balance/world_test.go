package balance

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

const (
	mib = int64(1) << 20
	gib = int64(1) << 30
	tib = int64(1) << 40

	testRate = 50_000_000
)

// world is a cluster that carries out the plans of a planner, and checks each move.
type world struct {
	testing.TB
	Cluster
	planner Planner
	now     time.Time
	foreign map[diskID]int64
	silent  map[wire.BrokerID]bool // brokers that send no reports
	frozen  bool                   // running moves make no progress

	plan     Plan // of the last round
	begun    []Move
	canceled []Cancel
	shifted  []DiskMove
}

// newWorld returns a cluster with one broker for each rack name. The ids begin at 1, and each broker has one disk of 10 TiB.
func newWorld(t testing.TB, racks ...string) *world {
	w := &world{TB: t, now: time.Unix(1e9, 0), foreign: map[diskID]int64{}, silent: map[wire.BrokerID]bool{}}
	w.Settings = Settings{Mode: ModeFull, Settle: 5 * time.Minute, BytesPerSecond: testRate}
	for _, rack := range racks {
		w.join(rack, 10*tib)
	}
	return w
}

// join adds a broker with one directory on each disk.
func (w *world) join(rack string, diskSizes ...int64) {
	b := Broker{ID: wire.BrokerID(len(w.Brokers) + 1), Rack: rack, Incarnation: 1, Usable: true}
	for i, size := range diskSizes {
		b.Directories, b.Disks = append(b.Directories, Directory{Disk: i}), append(b.Disks, Disk{SizeBytes: size})
	}
	w.Brokers = append(w.Brokers, b)
}

func (w *world) broker(id wire.BrokerID) *Broker { return &w.Brokers[id-1] }

// place adds a topic with the given replicas, all in the first directory.
func (w *world) place(bytes int64, assignment ...[]wire.BrokerID) *Topic {
	t := Topic{Name: fmt.Sprint("topic", len(w.Topics))}
	binary.BigEndian.PutUint32(t.ID[:], uint32(len(w.Topics)))
	for _, replicas := range assignment {
		t.Partitions = append(t.Partitions, Partition{
			Replicas: slices.Clone(replicas), Directories: slices.Repeat([]uint8{1}, len(replicas)), Bytes: bytes,
			Leader: replicas[0], ISR: 1<<len(replicas) - 1,
		})
	}
	w.Topics = append(w.Topics, t)
	return &w.Topics[len(w.Topics)-1]
}

// create adds a topic as the controller would.
func (w *world) create(partitions, factor int, bytes int64) *Topic {
	hosts := make([]Host, len(w.Brokers))
	for i, b := range w.Brokers {
		hosts[i] = Host{ID: b.ID, Rack: b.Rack, Usable: b.Usable}
	}
	return w.place(bytes, Place(hosts, len(w.Topics), 0, partitions, factor)...)
}

// createMixed adds topics with 1 to 100 partitions. The sizes range from about a MiB to many GiB, and differ within each topic.
func (w *world) createMixed(random *rand.Rand, partitions, factor int) {
	for partitions > 0 {
		count := min(partitions, []int{1, 3, 6, 12, 24, 50, 100}[random.IntN(7)])
		partitions -= count
		mean := math.Pow(2, 20+13*random.Float64())
		t := w.create(count, factor, 0)
		for i := range t.Partitions {
			t.Partitions[i].Bytes = int64(mean * math.Exp(random.NormFloat64()/2))
		}
	}
}

func on(ids ...wire.BrokerID) []wire.BrokerID { return ids }

func (w *world) partition(tp wire.TopicPartition) *Partition {
	return &w.Topics[binary.BigEndian.Uint32(tp.Topic[:])].Partitions[tp.Partition]
}

func (w *world) all(yield func(*Partition) bool) {
	for t := range w.Topics {
		for i := range w.Topics[t].Partitions {
			if !yield(&w.Topics[t].Partitions[i]) {
				return
			}
		}
	}
}

// stop takes a broker out of all ISRs.
func (w *world) stop(id wire.BrokerID, gone bool) {
	w.broker(id).Usable, w.broker(id).Gone = false, gone
	w.elect()
}

func (w *world) start(id wire.BrokerID) {
	b := w.broker(id)
	b.Usable, b.Gone = true, false
	b.Incarnation++
	w.elect()
}

// elect puts all old replicas that work into the ISR, and lets the first of them lead.
func (w *world) elect() {
	for p := range w.all {
		w.electIn(p)
	}
}

func (w *world) electIn(p *Partition) {
	p.ISR, p.Leader = 0, wire.NoBroker
	for i, id := range slices.Backward(p.Replicas) {
		if b := w.broker(id); b.Usable && !b.Directories[p.Directories[i]-1].Offline && !has(p.Adding, i) {
			p.ISR, p.Leader = p.ISR|1<<i, id
		}
	}
	p.Epoch++
}

// report sets the free space of all disks. It counts each replica at its full size, also during its copy.
func (w *world) report() {
	for i := range w.Brokers {
		b := &w.Brokers[i]
		if b.Usable && !w.silent[b.ID] {
			b.ReportedAt = w.now
		}
		for d := range b.Disks {
			b.Disks[d].LogBytes, b.Disks[d].FreeBytes = 0, b.Disks[d].SizeBytes-w.foreign[diskID{b.ID, d}]
		}
	}
	for p := range w.all {
		for i, id := range p.Replicas {
			d := &w.broker(id).Disks[p.Directories[i]-1]
			d.LogBytes, d.FreeBytes = d.LogBytes+p.Bytes, d.FreeBytes-p.Bytes
		}
	}
}

// use returns the use of a disk in percent.
func (w *world) use(id wire.BrokerID, disk int) float64 {
	d := w.broker(id).Disks[disk]
	return 100 - 100*float64(d.FreeBytes)/float64(d.SizeBytes)
}

// round runs the planner, and begins its moves.
func (w *world) round() Plan {
	w.Helper()
	w.report()
	w.plan = w.planner.Plan(&w.Cluster, w.now)
	for _, c := range w.plan.Cancel {
		w.canceled = append(w.canceled, c)
		w.end(c.TopicPartition, w.partition(c.TopicPartition).Adding)
	}
	for _, f := range w.plan.Faster {
		w.Moves[slices.IndexFunc(w.Moves, func(r Running) bool { return r.TopicPartition == f.TopicPartition })].BytesPerSecond = f.BytesPerSecond
	}
	for _, m := range w.plan.DiskMoves {
		p := w.partition(m.TopicPartition)
		p.Directories[slices.Index(p.Replicas, m.Broker)] = m.To
		w.shifted = append(w.shifted, m)
	}
	for _, m := range w.plan.Begin {
		w.begin(m)
	}
	w.report()
	for _, m := range w.plan.Begin {
		limit := float64(receivePercent)
		if m.Goal <= Drain {
			limit = fullPercent
		}
		if m.Bytes >= tinyBytes && w.use(m.To, int(m.Directory)-1) > limit+rounding {
			w.Fatalf("use of the target of %+v = %.1f %%, want at most %.0f %%", m, w.use(m.To, int(m.Directory)-1), limit)
		}
	}
	return w.plan
}

func (w *world) racksOf(replicas []wire.BrokerID) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		racks[w.broker(id).Rack] = true
	}
	return len(racks)
}

func (w *world) begin(m Move) {
	w.Helper()
	p := w.partition(m.TopicPartition)
	switch {
	case m.Epoch != p.Epoch || p.reassigning() || p.Leader == wire.NoBroker:
		w.Fatalf("move %+v begins in partition %+v", m, *p)
	case len(slices.Compact(slices.Sorted(slices.Values(m.Target)))) != len(p.Replicas):
		w.Fatalf("target of %v = %v, want as many different brokers", p.Replicas, m.Target)
	case m.Goal > Drain && w.racksOf(m.Target) < w.racksOf(p.Replicas):
		w.Fatalf("move %+v leaves fewer racks than %v", m, p.Replicas)
	case m.Goal > Drain && w.Topics[binary.BigEndian.Uint32(m.Topic[:])].Pinned:
		w.Fatalf("move %+v changes a pinned topic", m)
	case !w.broker(m.To).Usable || w.broker(m.To).Draining:
		w.Fatalf("move %+v has an unusable target", m)
	}
	w.begun = append(w.begun, m)
	old := *p
	p.Replicas, p.Directories = slices.Clone(m.Target), nil
	if m.Goal != Leaders && m.From != m.To {
		p.Replicas, p.Removing = append(p.Replicas, m.From), 1<<len(m.Target)
	}
	for i, id := range p.Replicas {
		if m.Goal != Leaders && id == m.To {
			p.Directories, p.Adding = append(p.Directories, m.Directory), 1<<i
		} else {
			p.Directories = append(p.Directories, old.Directories[slices.Index(old.Replicas, id)])
		}
	}
	w.electIn(p)
	if m.Goal != Leaders {
		p.Leader = old.Leader
		w.Moves = append(w.Moves, Running{m.TopicPartition, m.Goal, m.BytesPerSecond, m.Bytes})
	}
}

// end ends a move by removing a replica.
func (w *world) end(tp wire.TopicPartition, removed uint16) {
	p := w.partition(tp)
	if at := bits.TrailingZeros16(removed); removed != 0 {
		p.Replicas, p.Directories = slices.Delete(p.Replicas, at, at+1), slices.Delete(p.Directories, at, at+1)
	}
	p.Adding, p.Removing = 0, 0
	w.electIn(p)
	w.Moves = slices.DeleteFunc(w.Moves, func(r Running) bool { return r.TopicPartition == tp })
}

// pass lets time pass, in which the moves copy at their rates.
func (w *world) pass(d time.Duration) {
	w.now = w.now.Add(d)
	for _, r := range slices.Clone(w.Moves) {
		p := w.partition(r.TopicPartition)
		if w.frozen || p.Leader == wire.NoBroker || !w.broker(p.Replicas[p.first(p.Adding)]).Usable {
			continue
		}
		if r.BytesLeft -= int64(d.Seconds() * float64(r.BytesPerSecond)); r.BytesLeft <= 0 {
			w.end(r.TopicPartition, p.Removing)
		} else {
			w.Moves[slices.IndexFunc(w.Moves, func(o Running) bool { return o.TopicPartition == r.TopicPartition })] = r
		}
	}
}

// run runs a round every minute for some time.
func (w *world) run(d time.Duration) {
	w.Helper()
	for end := w.now.Add(d); w.now.Before(end); w.pass(time.Minute) {
		w.round()
	}
}

// settled runs the first round after the settle time.
func (w *world) settled() Plan {
	w.Helper()
	w.round()
	w.pass(w.Settings.Settle)
	return w.round()
}

// finish runs rounds until nothing moves, and no blocker ends by itself. It skips the time in which no move ends.
func (w *world) finish() {
	w.Helper()
	for range 5_000 {
		plan := w.round()
		var waits []time.Duration
		for _, r := range w.Moves {
			waits = append(waits, time.Duration(r.BytesLeft/r.BytesPerSecond)*time.Second+10*time.Second)
		}
		for _, b := range plan.Blockers {
			if b.Wait > 0 {
				waits = append(waits, b.Wait)
			}
		}
		if len(plan.Begin)+len(plan.Cancel)+len(plan.DiskMoves) > 0 && len(waits) == 0 {
			waits = append(waits, 10*time.Second)
		}
		if len(waits) == 0 {
			return
		}
		w.pass(slices.Min(waits))
	}
	w.Fatalf("the moves do not end; the last plan is %+v", w.plan)
}

// copies returns the begun moves that copy a replica, and their bytes.
func (w *world) copies() (moves int, bytes int64) {
	for _, m := range w.begun {
		if m.Goal != Leaders {
			moves, bytes = moves+1, bytes+m.Bytes
		}
	}
	return moves, bytes
}

// loads returns the bytes, replicas and preferred leaders of each broker in some topics.
func (w *world) loads(topics ...Topic) (bytes, replicas, leaders []float64) {
	bytes, replicas, leaders = make([]float64, len(w.Brokers)), make([]float64, len(w.Brokers)), make([]float64, len(w.Brokers))
	for _, t := range topics {
		for _, p := range t.Partitions {
			leaders[p.Replicas[0]-1]++
			for _, id := range p.Replicas {
				bytes[id-1] += float64(p.Bytes)
				replicas[id-1]++
			}
		}
	}
	return bytes, replicas, leaders
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

// wantEven checks that each value is within a tenth of the mean, or within the slack.
func (w *world) wantEven(what string, values []float64, slack float64) {
	w.Helper()
	if m := mean(values); max(slices.Max(values)-m, m-slices.Min(values)) > max(m/10, slack) {
		w.Errorf("%s = %.0f, want each within 10 %% of %.1f", what, values, m)
	}
}

func (w *world) wantNoMove() {
	w.Helper()
	if len(w.begun)+len(w.shifted) > 0 {
		w.Fatalf("moves = %+v and %+v, want none", w.begun, w.shifted)
	}
}

// wantBlocker checks that the last plan has a blocker of a kind with some words.
func (w *world) wantBlocker(kind BlockerKind, words string) {
	w.Helper()
	if !slices.ContainsFunc(w.plan.Blockers, func(b Blocker) bool { return b.Kind == kind && strings.Contains(b.Text, words) }) {
		w.Errorf("blockers = %+v, want one of kind %s with %q", w.plan.Blockers, kind, words)
	}
}

// placement returns the replicas and directories of all partitions as text.
func (w *world) placement() string {
	var text []byte
	for p := range w.all {
		for i, id := range p.Replicas {
			if !has(p.Removing, i) {
				text = append(text, '0'+byte(id), 'a'+p.Directories[i])
			}
		}
		text = append(text, ' ')
	}
	return string(text)
}

func goalsOf(moves []Move) (goals []Goal) {
	for _, m := range moves {
		goals = append(goals, m.Goal)
	}
	slices.SortFunc(goals, cmp.Compare)
	return slices.Compact(goals)
}
