package explain

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Event describes an event in sentences: what has happened, why, and how many partitions it concerned. The text names no topic,
// because a user who is allowed to see events may not be allowed to see all topics.
func Event(e *wire.Event) string {
	what := happened(e)
	if why := e.Why; why != "" && e.Kind != wire.EventRebalance {
		what += ": " + why
	}
	what += "."
	if e.Kind == wire.EventOutOfSync || e.Kind == wire.EventInSync {
		return what
	}
	var effects []string
	effect := func(n int, one, many string) {
		if n > 0 {
			if n > 1 {
				one = many
			}
			effects = append(effects, count(int64(n), "partition")+" "+one)
		}
	}
	if e.Kind != wire.EventLeaders {
		effect(e.Elected, "has got another leader", "have got other leaders")
	}
	effect(e.Offline, "has lost its leader", "have lost their leaders")
	effect(e.Unclean, "may have lost committed records", "may have lost committed records")
	if len(effects) > 0 {
		what += " " + list(effects) + "."
	}
	return what
}

func happened(e *wire.Event) string {
	switch e.Kind {
	case wire.EventController:
		return fmt.Sprintf("Broker %d has become the controller", e.Broker)
	case wire.EventBrokerJoined:
		return fmt.Sprintf("Broker %d has joined the cluster", e.Broker)
	case wire.EventBrokerStarted:
		return fmt.Sprintf("Broker %d has started again", e.Broker)
	case wire.EventBrokerOnline:
		return fmt.Sprintf("Broker %d is online", e.Broker)
	case wire.EventBrokerStops:
		return fmt.Sprintf("Broker %d is being stopped", e.Broker)
	case wire.EventBrokerStopped:
		return fmt.Sprintf("Broker %d has stopped as planned", e.Broker)
	case wire.EventBrokerLost:
		return fmt.Sprintf("Broker %d was lost", e.Broker)
	case wire.EventBrokerRemoved:
		return fmt.Sprintf("Broker %d was removed from the cluster", e.Broker)
	case wire.EventDiskFailed:
		return fmt.Sprintf("A disk of broker %d has failed", e.Broker)
	case wire.EventDiskSlow:
		return fmt.Sprintf("A disk of broker %d is slow", e.Broker)
	case wire.EventDamage:
		return fmt.Sprintf("Broker %d has found damaged records", e.Broker)
	case wire.EventOutOfSync:
		return fmt.Sprintf("%s on broker %d left the ISR", count(int64(e.Partitions), "replica"), e.Broker)
	case wire.EventInSync:
		return fmt.Sprintf("%s on broker %d joined the ISR", count(int64(e.Partitions), "replica"), e.Broker)
	case wire.EventLeaders:
		return "Other brokers lead " + count(int64(e.Elected), "partition") + " now"
	case wire.EventRebalance:
		what := fmt.Sprintf("Group %s has distributed its partitions", shown(string(e.Group)))
		if why := triggers[wire.RebalanceTrigger(e.Why)]; why != "" {
			what += ": " + why
		}
		return what
	case wire.EventBrokerGone:
		return fmt.Sprintf("Broker %d counts as gone", e.Broker)
	case wire.EventDiskGone:
		return fmt.Sprintf("A disk of broker %d counts as gone", e.Broker)
	case wire.EventMoveBegan:
		return fmt.Sprintf("A replica has begun to move to broker %d", e.Broker)
	case wire.EventMoveEnded:
		return fmt.Sprintf("A replica has moved to broker %d", e.Broker)
	case wire.EventMoveCanceled:
		return fmt.Sprintf("The move of a replica to broker %d was canceled", e.Broker)
	case wire.EventReordered:
		return "The controller has changed the preferred leader of " + count(int64(e.Partitions), "partition")
	case wire.EventReplicaMoved:
		return fmt.Sprintf("A replica has moved to another log directory of broker %d", e.Broker)
	}
	return string(e.Kind) // a newer version has recorded this event, and this version has no text for it
}

var triggers = map[wire.RebalanceTrigger]string{
	wire.MemberJoined: "a member has joined", wire.MemberLeft: "a member has left",
	wire.MemberExpired: "a member stopped sending heartbeats",
	wire.MemberTooSlow: "a member took too long", wire.SubscriptionChanged: "a member has other subscriptions", wire.TopicsChanged: "a topic has changed",
	wire.ProtocolChanged: "its protocol has changed", wire.LeaderRejoined: "its leader has joined again", wire.AssignorChanged: "another assignor is used",
	wire.NoAssignmentCame: "its leader sent no assignment",
}
