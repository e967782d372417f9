package metadata

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// If a log entry changes brokers, leaders or ISRs, the controller adds a record EventsNoted to the entry. This record says when
// and why the change happened, which the other records do not say. So every broker can show the latest events, also after all
// brokers have restarted. Nothing else depends on EventsNoted records, and older versions ignore them.

const (
	// maxBrokerEvents, maxPartitionEvents and maxMoveEvents limit the events in an image. The limits are separate, so that many
	// changes of an ISR, or many moves, do not displace the failure of a broker.
	maxBrokerEvents    = 100
	maxPartitionEvents = 100
	maxMoveEvents      = 100
	// Within repeatTime, events about partitions become one event if their kind, broker and reason are the same. Each
	// leader proposes the ISRs of its own partitions, so one failed disk leads to many log entries.
	repeatTime = time.Minute
	// A new event can be merged only with one of the latest maxRepeats events.
	maxRepeats = 20
)

// Events returns the latest events, oldest first. The caller must not change the result.
func (img *Image) Events() []wire.Event { return img.events }

// Note returns the events that result from the records of a command, or nil if there are none. The controller adds the result to
// these records before it appends them to the metadata log. img is the image before these records. The last argument is the
// time at which this controller was elected.
func Note(img *Image, command Command, records []Record, env Env, elected time.Time) *EventsNoted {
	n := noting{img: img, command: command, now: time.UnixMilli(env.Now.UnixMilli())}
	for _, rec := range records {
		n.record(rec)
	}
	n.moves(records)
	if len(n.events) == 0 {
		return nil
	}
	if before := img.lastController(); len(img.brokers) > 1 && before != env.Self {
		n.events = slices.Insert(n.events, 0, wire.Event{Kind: wire.EventController, Time: time.UnixMilli(elected.UnixMilli()), Last: n.now, Broker: env.Self})
	}
	return &EventsNoted{Events: n.events}
}

// lastController returns the broker that last became the controller according to the events, or NoBroker.
func (img *Image) lastController() wire.BrokerID {
	for _, e := range slices.Backward(img.events) {
		if e.Kind == wire.EventController {
			return e.Broker
		}
	}
	return wire.NoBroker
}

// noting collects the events of a log entry.
type noting struct {
	img     *Image
	command Command
	now     time.Time
	events  []wire.Event
}

func (n *noting) add(kind wire.EventKind, broker wire.BrokerID, why string) {
	n.events = append(n.events, wire.Event{Kind: kind, Time: n.now, Last: n.now, Broker: broker, Why: why})
}

func (n *noting) record(rec Record) {
	switch r := rec.(type) {
	case *BrokerRegistered:
		if n.img.broker(r.Broker) == nil {
			n.add(wire.EventBrokerJoined, r.Broker, "")
		} else {
			n.add(wire.EventBrokerStarted, r.Broker, "")
		}
	case *BrokerChanged:
		old := n.img.broker(r.Broker)
		switch {
		case old == nil:
		case old.Fenced && !r.Fenced:
			n.add(wire.EventBrokerOnline, r.Broker, "")
		case !old.Fenced && r.Fenced && (old.ShuttingDown || r.ShuttingDown):
			n.add(wire.EventBrokerStopped, r.Broker, "")
		case !old.Fenced && r.Fenced:
			n.add(wire.EventBrokerLost, r.Broker, n.why(r.Broker))
		case !old.ShuttingDown && r.ShuttingDown:
			n.add(wire.EventBrokerStops, r.Broker, "")
		}
	case *BrokerRemoved:
		n.add(wire.EventBrokerRemoved, r.Broker, "")
	case *DirectoriesFailed:
		n.add(wire.EventDiskFailed, r.Broker, "")
	case *DisksSlow:
		if len(r.Directories) > 0 {
			n.add(wire.EventDiskSlow, r.Broker, "")
		}
	case *ReplicaConditions:
		if r.Condition == ReplicaDamaged {
			n.add(wire.EventDamage, r.Broker, "")
		}
	case *BrokerMarked:
		n.marks(r)
	case *PartitionsChanged:
		n.partitions(r.Changes)
	}
}

// partitions adds the events of changed partitions. If the same log entry also changes a broker, the partitions are counted
// in the event of this broker instead.
func (n *noting) partitions(changes []PartitionChange) {
	var all wire.Event     // totals of the log entry; all.Partitions counts the replicas that leave an ISR
	var moved []wire.Event // replicas that leave or join an ISR
	_, proposed := n.command.(AlterPartitions)
	whyLeaders := n.why(wire.NoBroker)
	for i := range changes {
		c := &changes[i]
		t := n.img.topic(c.Topic)
		if t == nil || c.Partition >= t.partitions {
			continue
		}
		before, _ := t.partition(c.Partition)
		for j, id := range before.replicas {
			switch was, is := before.isr.has(j), c.ISR.has(j); {
			case c.Replicas != nil || was == is: // a reassignment changes ISRs on purpose, so this is no event
			case was:
				all.Partitions++
				why := n.why(id)
				if proposed && n.img.tooSlow(t, &before).has(j) {
					why = slowDisk
				}
				moved = count(moved, wire.Event{Kind: wire.EventOutOfSync, Broker: id, Why: why, Topic: t.name, Partition: c.Partition})
			default:
				moved = count(moved, wire.Event{Kind: wire.EventInSync, Broker: id, Topic: t.name, Partition: c.Partition})
			}
		}
		switch c.Leader {
		case before.leaderID():
			continue
		case wire.NoBroker:
			all.Offline++
		default:
			all.Elected++
		}
		if c.Replicas != nil && before.leader != noLeader && !slices.Contains(c.Replicas, before.leaderID()) {
			whyLeaders = "the replicas that led them have moved to other brokers"
		}
		if c.Unclean {
			all.Unclean++
		}
		if all.Topic == "" {
			all.Topic, all.Partition = t.name, c.Partition
		}
	}
	if len(n.events) > 0 {
		e := &n.events[0]
		e.Partitions, e.Elected, e.Offline, e.Unclean, e.Topic, e.Partition = all.Partitions, all.Elected, all.Offline, all.Unclean, all.Topic, all.Partition
		return
	}
	if all.Elected+all.Offline > 0 {
		all.Kind, all.Time, all.Last, all.Broker, all.Why, all.Partitions = wire.EventLeaders, n.now, n.now, wire.NoBroker, whyLeaders, 0
		n.events = append(n.events, all)
	}
	for _, e := range moved {
		e.Time, e.Last = n.now, n.now
		n.events = append(n.events, e)
	}
	slices.SortStableFunc(n.events, func(a, b wire.Event) int { return cmp.Compare(a.Broker, b.Broker) })
}

// count adds one partition to the event that has the kind, broker and reason of e. If there is no such event, count
// first appends e.
func count(events []wire.Event, e wire.Event) []wire.Event {
	for i := range events {
		if old := &events[i]; old.Kind == e.Kind && old.Broker == e.Broker && old.Why == e.Why {
			old.Partitions++
			return events
		}
	}
	e.Partitions = 1
	return append(events, e)
}

const slowDisk = "a disk is slow"

// why returns the reason for which the command changes a broker, or removes its replicas from ISRs. For NoBroker, it returns
// the reason for which the command changes leaders.
func (n *noting) why(id wire.BrokerID) string {
	switch c := n.command.(type) {
	case ChangeBrokers:
		for _, b := range c.Brokers {
			if b.ID == id {
				return b.Why
			}
		}
	case AlterPartitions:
		if id != wire.NoBroker { // a proposal never removes the leader
			return "they did not get or flush the newest records in time"
		}
	case ReportSlowDisks:
		return slowDisk
	case LoseTails, RefuseTruncation:
		return "a replica lacks records that it had confirmed"
	case ElectLeaders:
		return "an operator has requested it"
	case BalanceLeaders:
		return "the leaderships were not evenly distributed"
	}
	return ""
}

func (r *EventsNoted) apply(d *draft) error {
	events := slices.Clone(d.events)
	for i := range r.Events {
		events = withEvent(events, &r.Events[i])
	}
	d.events = events
	return nil
}

// withEvent adds an event to a list. If the event repeats a recent event about partitions (see repeatTime), withEvent instead
// adds its numbers of partitions to that event.
func withEvent(events []wire.Event, e *wire.Event) []wire.Event {
	for i := len(events) - 1; i >= max(len(events)-maxRepeats, 0); i-- {
		if old := &events[i]; aboutPartitions(e) && old.Kind == e.Kind && old.Broker == e.Broker && old.Why == e.Why && e.Time.Sub(old.Last) < repeatTime {
			old.Last = e.Last
			old.Partitions += e.Partitions
			old.Elected += e.Elected
			old.Offline += e.Offline
			old.Unclean += e.Unclean
			return events
		}
	}
	events = append(events, *e)
	like := func(other wire.Event) bool {
		return aboutPartitions(&other) == aboutPartitions(e) && aboutMoves(&other) == aboutMoves(e)
	}
	most, same := maxBrokerEvents, 0
	switch {
	case aboutPartitions(e):
		most = maxPartitionEvents
	case aboutMoves(e):
		most = maxMoveEvents
	}
	for i := range events {
		if like(events[i]) {
			same++
		}
	}
	if same > most {
		oldest := slices.IndexFunc(events, like)
		events = slices.Delete(events, oldest, oldest+1)
	}
	return events
}

func aboutPartitions(e *wire.Event) bool {
	return e.Kind == wire.EventOutOfSync || e.Kind == wire.EventInSync || e.Kind == wire.EventLeaders || e.Kind == wire.EventReordered
}

func (r *EventsNoted) fields(f *codec) { list(f, &r.Events, eventFields) }

func eventFields(e *wire.Event, f *codec) {
	text(f, &e.Kind)
	moment(f, &e.Time)
	moment(f, &e.Last)
	number(f, &e.Broker)
	text(f, &e.Why)
	f.count(&e.Partitions, &e.Elected, &e.Offline, &e.Unclean)
	text(f, &e.Topic)
	number(f, &e.Partition)
}

// moment writes or reads a time in milliseconds.
func moment(f *codec, t *time.Time) {
	millis := t.UnixMilli()
	if number(f, &millis); f.reads() {
		*t = time.UnixMilli(millis)
	}
}
