package balance

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// maxBlockers is the largest number of blockers in a plan.
const maxBlockers = 20

// wait is a condition of the whole cluster that keeps goals from beginning moves.
type wait struct {
	Blocker
	from   Goal // the wait holds this goal and all less important ones, but never a drain
	always bool // the operator sees the blocker even if no move waits
}

func (w wait) holds(g Goal) bool { return g >= w.from && g != Drain }

// waits returns the conditions that hold goals in this round.
func (m *model) waits() (waits []wait) {
	add := func(from Goal, kind BlockerKind, left time.Duration, always bool, text string) {
		waits = append(waits, wait{Blocker{Kind: kind, Broker: wire.NoBroker, Text: text, Wait: left}, from, always})
	}
	if mode := m.Settings.Mode; mode != ModeFull {
		from, effect := Repair, "no replica is repaired or balanced"
		if mode == ModeRepair {
			from, effect = Room, "replicas are repaired, but not balanced"
		}
		add(from, BlockedByMode, 0, false, fmt.Sprintf("balance.mode is %s, so %s: set it to full to allow all moves", mode, effect))
	}
	// A broker that is being removed does not count, so the operator can end an outage by removing the brokers that are lost.
	// A broker that is gone counts until it has no replicas.
	brokers, down, gone := 0, 0, false
	for _, n := range m.nodes {
		if n.Draining || n.Gone && n.present.Replicas == 0 {
			continue
		}
		if brokers++; !n.Usable && !m.stoppedByFullDisk(n) {
			down, gone = down+1, gone || n.Gone
		}
	}
	if down*3 > brokers {
		add(Repair, BlockedByOutage, 0, gone, fmt.Sprintf("%d of %d brokers are down, and copies of their replicas could fill the others: "+
			"start these brokers, or remove the ones that will not return", down, brokers))
	}
	if left := m.Settings.RestTime() - m.now.Sub(m.ClientMovedAt); !m.ClientMovedAt.IsZero() && left > 0 {
		add(Room, BlockedByClient, left, false, "a client has reassigned partitions recently, so only repairs begin")
	}
	if w, ok := m.unsettled(down*3 > brokers); ok {
		waits = append(waits, w)
	}
	return waits
}

// stoppedByFullDisk reports whether an unusable broker still reports, and lacks space. That is no outage: moves are the remedy.
func (m *model) stoppedByFullDisk(n *node) bool {
	runs := n.reported && !n.Gone && !n.ReportedAt.Before(m.planner.seen[n.ID].since)
	return runs && slices.ContainsFunc(n.Disks, func(d Disk) bool { return d.SizeBytes-d.FreeBytes > percent(d.SizeBytes, brimPercent) })
}

// unsettled returns the reason why the brokers are not steady, if there is one. This wait makes a rolling restart move nothing.
func (m *model) unsettled(outage bool) (wait, bool) {
	because := func(id wire.BrokerID, left time.Duration, always bool, format string, args ...any) (wait, bool) {
		return wait{Blocker{Kind: BlockedBySettle, Broker: id, Text: fmt.Sprintf(format, args...), Wait: left}, Racks, always}, true
	}
	full := m.Settings.Mode == ModeFull
	var newest *node
	for _, n := range m.nodes {
		switch {
		case n.Gone:
		case m.awaitsRepair(n) && outage:
			return because(n.ID, 0, true, "more than a third of the brokers are down: no replica is rebuilt until some return, or are removed")
		case m.awaitsRepair(n) && m.stoppedByFullDisk(n):
			return because(n.ID, 0, true, "broker %d has a full disk: shares wait until it has room", n.ID)
		case m.awaitsRepair(n) && n.Usable:
			return because(n.ID, n.GoneIn, true, "a log directory of broker %d is offline: its replicas are rebuilt after balance.gone.ms", n.ID)
		case m.awaitsRepair(n):
			return because(n.ID, n.GoneIn, true, "broker %d is down: unless it returns, its replicas are rebuilt elsewhere after balance.gone.ms", n.ID)
		case !n.Usable:
			return because(n.ID, n.GoneIn, full, "broker %d is down: shares wait until it returns, or is gone after balance.gone.ms", n.ID)
		case !n.reported:
			return because(n.ID, 0, true, "broker %d has not reported the sizes of its logs yet", n.ID)
		case newest == nil || m.planner.seen[n.ID].since.After(m.planner.seen[newest.ID].since):
			newest = n
		}
	}
	if newest != nil {
		if left := m.Settings.Settle - m.now.Sub(m.planner.seen[newest.ID].since); left > 0 {
			return because(newest.ID, left, false, "the controller has not yet seen broker %d steady for balance.settle.ms", newest.ID)
		}
	}
	if l := m.lagging; l != nil {
		return because(l.broker, 0, false, "the replica of %s on broker %d is not in sync: shares wait until all replicas are", m.name(l.ref), l.broker)
	}
	return wait{}, false
}

// awaitsRepair reports whether a broker or one of its directories is down, and will be repaired once it is gone.
func (m *model) awaitsRepair(n *node) bool {
	return n.stranded && !n.Draining && m.Settings.Mode.allows(Repair)
}

func (m *model) name(r ref) string { return fmt.Sprintf("%s-%d", m.Topics[r.topic].Name, r.number) }

// cause is the reason why some partitions do not move.
type cause struct {
	kind   BlockerKind
	goal   Goal
	broker *node // nil if the cause concerns no single broker
}

// obstacles collects what has kept single partitions from moving.
type obstacles struct {
	causes     []cause // in the order in which they were noted
	partitions map[cause]map[ref]bool
	pinned     map[int32]bool        // by topic
	rests      map[ref]time.Duration // time left
}

func (o *obstacles) note(c cause, r ref) {
	if o.partitions == nil {
		o.partitions = make(map[cause]map[ref]bool)
	}
	if o.partitions[c] == nil {
		o.causes, o.partitions[c] = append(o.causes, c), make(map[ref]bool)
	}
	o.partitions[c][r] = true
}

func (o *obstacles) pin(topic int32) {
	if o.pinned == nil {
		o.pinned = make(map[int32]bool)
	}
	o.pinned[topic] = true
}

func (o *obstacles) rest(r ref, left time.Duration) {
	if o.rests == nil {
		o.rests = make(map[ref]time.Duration)
	}
	o.rests[r] = left
}

// blockers returns the waits that hold a move of the preview, and the obstacles.
func (m *model) blockers(waits []wait) (list []Blocker) {
	for _, w := range waits {
		if w.always || slices.ContainsFunc(m.moves, func(move Move) bool { return w.holds(move.Goal) && w.shownFor(move.Goal) }) {
			list = append(list, w.Blocker)
		}
	}
	for _, c := range m.obstacles.causes {
		b := Blocker{Kind: c.kind, Broker: wire.NoBroker, Text: m.describe(c)}
		if c.broker != nil {
			b.Broker = c.broker.ID
		}
		list = append(list, b)
	}
	if !m.copying[ordinary] { // pins matter only once nothing else can move
		list = append(list, m.pinBlocker()...)
	}
	var shortest time.Duration
	for r, left := range m.obstacles.rests {
		if m.planned[r] && (shortest == 0 || left < shortest) {
			shortest = left
		}
	}
	if shortest > 0 && len(m.claims)+len(m.running) == 0 {
		list = append(list, Blocker{BlockedByRest, wire.NoBroker, "replicas that have moved recently stay where they are for a while", shortest})
	}
	slices.SortStableFunc(list, func(a, b Blocker) int { return b.urgency() - a.urgency() })
	return list[:min(len(list), maxBlockers)]
}

// shownFor reports whether the operator sees the wait as the reason why a goal does not begin. Brokers that are down delay the
// goals from Racks on in any case, so two brokers that restart together raise no alarm.
func (w wait) shownFor(g Goal) bool { return w.Kind != BlockedByOutage || g < Racks }

func (b Blocker) urgency() int {
	if b.Kind.Alarming() {
		return 1
	}
	return 0
}

func (m *model) pinBlocker() []Blocker {
	var names []string
	for topic := range m.obstacles.pinned {
		names = append(names, m.Topics[topic].Name)
	}
	if len(names) == 0 {
		return nil
	}
	text := fmt.Sprintf("a client has placed topic %s, so only repairs move its partitions", slices.Min(names))
	if len(names) > 1 {
		text = fmt.Sprintf("clients have placed topic %s and %d more, so only repairs move their partitions", slices.Min(names), len(names)-1)
	}
	return []Blocker{{Kind: BlockedByPin, Broker: wire.NoBroker, Text: text + `: "troupe cluster balance release" allows all moves`}}
}

// describe returns the text of an obstacle.
func (m *model) describe(c cause) string {
	switch {
	case c.kind == BlockedByRoom && c.goal == Room:
		advice := "add a disk or a broker, or delete data"
		if slices.ContainsFunc(c.broker.held, func(r ref) bool { return m.obstacles.pinned[r.topic] && m.partition(r).Bytes >= tinyBytes }) {
			advice = `release the pinned topics of this broker with "troupe cluster balance release", ` + advice
		}
		return fmt.Sprintf("a disk of broker %d is more than %d %% full, and no other disk has room below %d %% for a replica that may move: %s",
			c.broker.ID, fullPercent, receivePercent, advice)
	case c.kind == BlockedByRoom && c.goal == Shares:
		return fmt.Sprintf("broker %d has less than its share, but no log directory with room: "+
			"a disk gets replicas only while it stays below %d %%, and is neither slow nor cordoned", c.broker.ID, receivePercent)
	}
	what := m.listPartitions(m.obstacles.partitions[c], !c.kind.Alarming())
	switch c.kind {
	case BlockedByStall:
		return fmt.Sprintf("the copy of %s to broker %d has made no progress for ten minutes: "+
			"check this broker, its disks and the throttles", what, c.broker.ID)
	case LosesRack:
		return fmt.Sprintf("without broker %d, %s would be in fewer racks", c.broker.ID, what)
	case BlockedByLeader:
		return fmt.Sprintf("%s, but %s cannot move without a leader: start a broker that has the records", leavingReason(c.broker), what)
	case BlockedByClient:
		return fmt.Sprintf("%s, but a client is reassigning %s: wait for that reassignment, or cancel it", leavingReason(c.broker), what)
	case BlockedByTarget:
		return fmt.Sprintf("%s, but no suitable broker is available for %s: start or add a broker", leavingReason(c.broker), what)
	default:
	}
	if c.goal == Racks {
		return fmt.Sprintf("%s could be in more racks, but no disk in those racks has room below %d %%: add a disk or a broker there", what, receivePercent)
	}
	return fmt.Sprintf("%s, but no disk has room below %d %% for %s: add a disk or a broker, or delete data", leavingReason(c.broker), fullPercent, what)
}

// listPartitions counts the partitions of a set, and may name the first. An alarming blocker names no topic, because the health
// of the cluster shows it to users who may not see the topic.
func (m *model) listPartitions(set map[ref]bool, named bool) string {
	switch {
	case named:
	case len(set) == 1:
		return "1 partition"
	default:
		return fmt.Sprintf("%d partitions", len(set))
	}
	first := ref{topic: int32(len(m.Topics))}
	for r := range set {
		if r.compare(first) < 0 {
			first = r
		}
	}
	switch len(set) {
	case 1:
		return m.name(first)
	case 2:
		return m.name(first) + " and 1 more partition"
	}
	return fmt.Sprintf("%s and %d more partitions", m.name(first), len(set)-1)
}
