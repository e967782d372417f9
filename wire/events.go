package wire

import "time"

// Event is something that operators look for after a failure: a broker was lost or has returned, partitions have got other leaders or
// in-sync replicas, or a group has distributed its partitions again.
type Event struct {
	Kind   EventKind
	Time   time.Time // when it began
	Last   time.Time // time of the last repetition; equal events that follow each other closely are merged into one
	Broker BrokerID  // broker that it concerns, or NoBroker
	Group  GroupID   // only for EventRebalance
	Why    string    // reason, without a full stop; "" if it is unknown

	// The next four fields are numbers of partitions. Topic and Partition name one of these partitions. Topic is "" if there are
	// none.
	Partitions int // partitions whose ISR has changed
	Elected    int // partitions with a new leader
	Offline    int // partitions that have had no leader since the event
	Unclean    int // partitions with an unclean leader election
	Topic      string
	Partition  int32

	What string // the whole event in sentences; only in a ClusterReport
}

// EventKind is the type of an Event.
type EventKind string

// The kinds of events. The controller records all except EventRebalance in the metadata log.
const (
	EventController    EventKind = "controller"      // the broker has become the controller
	EventBrokerJoined  EventKind = "broker-joined"   // the broker has started for the first time
	EventBrokerStarted EventKind = "broker-started"  // the process of the broker has started again
	EventBrokerOnline  EventKind = "broker-online"   // the broker serves clients again
	EventBrokerStops   EventKind = "broker-stopping" // an operator stops the broker
	EventBrokerStopped EventKind = "broker-stopped"  // the broker has stopped, as planned
	EventBrokerLost    EventKind = "broker-lost"     // the broker has failed, or cannot be reached
	EventBrokerRemoved EventKind = "broker-removed"  // the broker does not belong to the cluster any more
	EventDiskFailed    EventKind = "disk-failed"
	EventDiskSlow      EventKind = "disk-slow"
	EventDamage        EventKind = "damage"      // the broker has found damaged records
	EventOutOfSync     EventKind = "out-of-sync" // replicas of the broker have left the ISR
	EventInSync        EventKind = "in-sync"     // replicas of the broker are in the ISR again
	EventLeaders       EventKind = "leaders"     // partitions have got other leaders, although no broker has failed
	EventRebalance     EventKind = "rebalance"

	EventBrokerGone   EventKind = "broker-gone"       // the broker has been down for balance.gone.ms
	EventDiskGone     EventKind = "disk-gone"         // a directory of the broker has been offline for balance.gone.ms
	EventMoveBegan    EventKind = "move-began"        // the planner has begun to move a replica to the broker
	EventMoveEnded    EventKind = "move-ended"        // that replica is in sync, and has replaced the old one
	EventMoveCanceled EventKind = "move-canceled"     // the planner or a client has ended that move early
	EventReordered    EventKind = "leaders-reordered" // the planner has given partitions other preferred leaders
	EventReplicaMoved EventKind = "replica-moved"     // a replica is in another directory of the broker
)

// MaxEvents is the maximum number of events in a ClusterReport.
const MaxEvents = 300

func (e *Event) fields(c *codec) {
	text(c, &e.Kind)
	c.moment(&e.Time, &e.Last)
	number(c, &e.Broker)
	text(c, &e.Group)
	text(c, &e.Why)
	length(c, &e.Partitions, &e.Elected, &e.Offline, &e.Unclean)
	text(c, &e.Topic)
	number(c, &e.Partition)
	text(c, &e.What)
}
