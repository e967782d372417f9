package metadata

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// Balancer runs the planner of package balance for a controller. It has the state that is not in the metadata log: the size
// reports, and since when brokers and directories are down. The zero value is the Balancer of a new controller. It counts these
// times from its own start, so a change of the controller can delay a repair, but never makes one begin early.
//
//	images ──> Observe                ┌─> Commands   for this controller: MarkBrokers, ChangeMoves, FinishRemoval
//	reports ─> Report      Round ─────┼─> Orders     for brokers: moves between their disks
//	                                  └─> Status     for operators
//
// A Balancer is not safe for concurrent use.
type Balancer struct {
	planner balance.Planner
	reports map[wire.BrokerID]*sizeReport
	down    map[location]time.Time      // since when brokers are fenced, and directories offline
	drained map[wire.BrokerID]time.Time // since when draining brokers have no replicas

	observed   *Image    // latest image
	configured uint64    // index of the first observed image with the present configuration of the brokers
	clientSeen time.Time // when this Balancer first saw the present value of balancing.clientMovedAt
}

// location is a directory of a broker, or the whole broker if dir is 0.
type location struct {
	broker wire.BrokerID
	dir    directory
}

// sizeReport is the latest report of a broker.
type sizeReport struct {
	wire.SizeReport
	incarnation wire.Incarnation
	at          time.Time
	ordered     bool // the broker has got an Order since the report
}

// lifetime returns the age at which a report must be renewed. While the planner relieves a disk, each move waits for the report
// after the last one. A disk that is nearly full reports for each round.
func (r *sizeReport) lifetime(usual time.Duration) time.Duration {
	switch {
	case r.ordered || slices.ContainsFunc(r.Moves, func(m wire.LogMove) bool { return m.Rate > 0 }):
		return 0
	case slices.ContainsFunc(r.Dirs, func(d wire.DirSizes) bool { return d.Free < d.Size/4 }):
		return min(usual, maxRoundInterval)
	}
	return usual
}

const (
	maxRoundInterval  = 10 * time.Second
	maxReportInterval = 30 * time.Second
	minInterval       = 500 * time.Millisecond

	// removalGrace is how long the controller waits before it removes a drained broker by itself. A client that repeats its
	// RemoveBroker expects to complete the removal, and would otherwise get the error BROKER_ID_NOT_REGISTERED.
	removalGrace = time.Minute
)

// BalanceIntervals returns the time between two regular rounds of a Balancer, and between two size reports of a broker. Both are
// short if balance.settle.ms or balance.gone.ms is short.
func (img *Image) BalanceIntervals() (round, report time.Duration) {
	half := max(min(img.balanceSettings().Settle, img.goneAfter())/2, minInterval)
	return min(half, maxRoundInterval), min(half, maxReportInterval)
}

func (img *Image) goneAfter() time.Duration {
	return durationOrMax(brokerNumber(settings.KeyBalanceGone, img.sources(nil)))
}

// Observe updates the clocks of the Balancer. The caller passes each image in which a broker has changed, so that a broker which
// returns briefly between two rounds counts as having been up. Observe ignores an image that is older than the last one.
func (b *Balancer) Observe(img *Image, now time.Time) {
	last := b.observed
	switch {
	case last == nil:
		last, b.reports = NewImage(), make(map[wire.BrokerID]*sizeReport)
	case img.index < last.index:
		return
	}
	if !slices.Equal(last.clusterConfigs, img.clusterConfigs) || len(diffBrokerConfigs(last, img)) > 0 {
		b.configured = img.index
	}
	if last.balancing.clientMovedAt != img.balancing.clientMovedAt {
		b.clientSeen = now
	}
	down, drained := make(map[location]time.Time), make(map[wire.BrokerID]time.Time)
	outage := img.inOutage()
	for _, one := range img.brokers {
		if one.Fenced && !outage {
			carryOver(down, b.down, location{broker: one.ID}, now)
		}
		for i, dir := range one.Directories {
			if dir.Offline && !outage {
				carryOver(down, b.down, location{one.ID, directory(i + 1)}, now)
			}
		}
		if one.Draining && one.topics.len() == 0 {
			carryOver(drained, b.drained, one.ID, now)
		}
	}
	b.observed, b.down, b.drained = img, down, drained
	maps.DeleteFunc(b.reports, func(id wire.BrokerID, r *sizeReport) bool {
		one := img.broker(id)
		return one == nil || one.Incarnation != r.incarnation
	})
}

// carryOver gives a key the time that it had before, or else the present time.
func carryOver[K comparable](next, before map[K]time.Time, key K, now time.Time) {
	since, known := before[key]
	if !known {
		since = now
	}
	next[key] = since
}

// inOutage reports whether more than a third of the brokers are fenced. That time does not count towards balance.gone.ms.
// Otherwise the last brokers to return from a long outage would be repaired as soon as the first ones are back. Brokers that the
// cluster no longer relies on do not count.
func (img *Image) inOutage() bool {
	all, down := 0, 0
	for _, b := range img.brokers {
		if b.Draining || b.Gone && b.topics.len() == 0 {
			continue
		}
		if all++; b.Fenced {
			down++
		}
	}
	return 3*down > all
}

// KnowsPlanner reports whether the broker's version of Troupe has a Balancer, and answers the requests of one.
func (r *Registration) KnowsPlanner() bool { return r.metadataVersion() >= versionBalance }

// ReportsDue returns the running brokers whose size report is missing or has reached an age. A report is also due after a change
// of the configuration, which may have cordoned a directory. Brokers of older versions cannot report.
func (b *Balancer) ReportsDue(img *Image, now time.Time, age time.Duration) (due []wire.BrokerID) {
	b.Observe(img, now)
	for _, one := range img.brokers {
		r := b.reports[one.ID]
		if !one.Fenced && one.KnowsPlanner() && (r == nil || now.Sub(r.at) >= r.lifetime(age) || r.Index < b.configured) {
			due = append(due, one.ID)
		}
	}
	return due
}

// Report stores the size report of a broker. The caller must not change the report's lists afterwards.
func (b *Balancer) Report(id wire.BrokerID, incarnation wire.Incarnation, report *wire.SizeReport, now time.Time) {
	if b.observed == nil {
		b.Observe(NewImage(), now)
	}
	b.reports[id] = &sizeReport{SizeReport: *report, incarnation: incarnation, at: now}
}

// reportOf returns the latest report of a broker's present incarnation, or nil.
func (b *Balancer) reportOf(one *broker) *sizeReport {
	if r := b.reports[one.ID]; r != nil && r.incarnation == one.Incarnation {
		return r
	}
	return nil
}

// Marks returns the command that brings the marks of the brokers up to date. Its list is empty if they are.
func (b *Balancer) Marks(img *Image, now time.Time) (c MarkBrokers) {
	b.Observe(img, now)
	patience := img.goneAfter()
	gone := func(at location) bool {
		since, down := b.down[at]
		return down && now.Sub(since) >= patience
	}
	for _, one := range img.brokers {
		m := one.marks()
		m.Gone = m.Gone || gone(location{broker: one.ID})
		for i := range m.Directories {
			m.Directories[i].Gone = m.Directories[i].Gone || gone(location{one.ID, directory(i + 1)})
		}
		if r := b.reportOf(one); r != nil {
			for _, reported := range r.Dirs {
				if dir := one.numberOf(reported.ID); dir != 0 {
					m.Directories[dir-1].Cordoned = reported.Cordoned
					m.Directories[dir-1].Full = balance.IsFull(reported.Size, reported.Free)
				}
			}
		}
		if !m.equal(one.marks()) {
			c.Brokers = append(c.Brokers, *m)
		}
	}
	return c
}

// goneIn returns the time until a broker, or the first of its directories, is gone. It returns 0 if no such clock runs. A time
// that has passed counts as a millisecond, until the image has the mark.
func (b *Balancer) goneIn(one *broker, patience time.Duration, now time.Time) (least time.Duration) {
	for i := range len(one.Directories) + 1 {
		dir := directory(i) // 0 stands for the broker
		if since, down := b.down[location{one.ID, dir}]; down && !one.Gone && !one.directoryGone(dir) {
			left := max(patience-now.Sub(since), time.Millisecond)
			least = min(cmp.Or(least, left), left)
		}
	}
	return least
}

// numberOf returns the number of the directory with an id, or 0 if the broker has none.
func (r *Registration) numberOf(id string) directory {
	return directory(slices.IndexFunc(r.Directories, func(dir Directory) bool { return dir.ID == DirectoryID(id) }) + 1)
}

// Round is the result of one round of a Balancer.
type Round struct {
	Cluster  *balance.Cluster
	Plan     balance.Plan
	Commands []Command // for the controller of this Balancer only, in this order
	Orders   []Order

	input *input
}

// Order asks a broker to move a log to another directory.
type Order struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
	Move        wire.LogMove
}

// Round plans once. The caller carries out the result, and runs the next round on an image that shows the outcome. While the metadata
// version is too old for moves, the result has only a plan for operators to read.
func (b *Balancer) Round(img *Image, now time.Time) *Round {
	marks := b.Marks(img, now)
	in := b.input(img)
	patience := img.goneAfter()
	for i, one := range img.brokers {
		in.Brokers[i].GoneIn = b.goneIn(one, patience, now)
	}
	r := &Round{Cluster: &in.Cluster, Plan: b.planner.Plan(&in.Cluster, now), input: in}
	if !img.Balances() {
		return r
	}
	if len(marks.Brokers) > 0 {
		r.Commands = append(r.Commands, marks)
	}
	if len(r.Plan.Begin)+len(r.Plan.Cancel)+len(r.Plan.Faster) > 0 {
		r.Commands = append(r.Commands, ChangeMoves{Index: img.index, Begin: r.Plan.Begin, Cancel: r.Plan.Cancel, Faster: r.Plan.Faster})
	}
	for _, id := range slices.Sorted(maps.Keys(b.drained)) {
		if now.Sub(b.drained[id]) >= removalGrace {
			r.Commands = append(r.Commands, FinishRemoval{Broker: id})
		}
	}
	for _, blocker := range r.Plan.Blockers {
		if one := img.broker(blocker.Broker); blocker.Kind == balance.BlockedByClient && one != nil && one.Draining {
			r.Commands = append(r.Commands, FinishRemoval{Broker: one.ID})
		}
	}
	for _, m := range r.Plan.DiskMoves {
		one := img.broker(m.Broker)
		if report := b.reportOf(one); report != nil {
			report.ordered = true
		}
		move := wire.LogMove{TopicPartition: m.TopicPartition, To: string(one.Directories[m.To-1].ID), Rate: m.BytesPerSecond}
		r.Orders = append(r.Orders, Order{Broker: one.ID, Incarnation: one.Incarnation, Move: move})
	}
	return r
}
