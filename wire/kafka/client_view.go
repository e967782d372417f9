package kafka

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/rights"
)

// clientView is the cluster's metadata as the clients of one listener see it. They can connect only to brokers with this listener.
type clientView struct {
	wire.View

	client  rights.Client
	self    wire.BrokerID
	brokers []wire.Broker   // the brokers with the listener; Host and Port are the address of this listener
	hidden  []wire.BrokerID // the other brokers
}

func (c *conn) clientView() clientView {
	client := c.client()
	v := clientView{View: client.View, client: client, self: c.server.backend.Self()}
	v.brokers, v.hidden = wire.BrokersAt(c.caller.Listener, v.Brokers())
	return v
}

// controller returns the broker to which clients should send administrative requests. If the clients cannot connect to the controller,
// it returns this broker, since some clients fail without a controller. Every broker forwards administrative requests to the controller.
func (v *clientView) controller() wire.BrokerID {
	if controller, ok := v.broker(v.Controller()); ok {
		return controller.ID
	}
	return v.self
}

// broker returns a broker, unless it is fenced or the clients cannot connect to it.
func (v *clientView) broker(id wire.BrokerID) (wire.Broker, bool) {
	for _, b := range v.brokers {
		if b.ID == id {
			return b, !b.Fenced
		}
	}
	return wire.Broker{}, false
}

// partition returns the state of a partition. Replicas on brokers without the listener are offline for the clients. If the clients
// cannot connect to a leader, the field Leader is NoBroker, and the error code is the reason.
func (v *clientView) partition(topic wire.TopicID, number int32) (wire.Partition, wire.ErrorCode) {
	p, ok := v.Partition(topic, number)
	if !ok {
		p = wire.Partition{Leader: wire.NoBroker, LeaderEpoch: wire.NoEpoch}
	}
	if p.Leader == wire.NoBroker {
		return p, wire.LeaderNotAvailable
	}
	if len(v.hidden) == 0 {
		return p, wire.None
	}
	p.Offline = slices.Clone(p.Offline)
	for _, replica := range p.Replicas {
		if slices.Contains(v.hidden, replica) && !slices.Contains(p.Offline, replica) {
			p.Offline = append(p.Offline, replica)
		}
	}
	if slices.Contains(v.hidden, p.Leader) {
		p.Leader = wire.NoBroker
		return p, wire.ListenerNotFound
	}
	return p, wire.None
}
