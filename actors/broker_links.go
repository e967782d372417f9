package actors

import (
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/peer"
)

// Broker implements peer.Handler: it receives the messages and events of the links to other brokers.

var _ peer.Handler = (*Broker)(nil)

// LinkUp implements peer.Handler.
func (b *Broker) LinkUp(p peer.Identity) {
	b.sys.LinkUp(p.Broker, p.Incarnation)
	b.partitions.SendAll(&system.LinkUp{Broker: p.Broker, Incarnation: p.Incarnation})
}

// LinkDown implements peer.Handler.
func (b *Broker) LinkDown(p peer.Identity, cause error) {
	b.sys.LinkDown(p.Broker, p.Incarnation, cause)
	b.partitions.SendAll(&system.LinkDown{Broker: p.Broker, Incarnation: p.Incarnation})
	b.partitions.LinkHasRoom(p.Broker)
}

// LinkRoom implements peer.Handler: the queue of a link, which was full, has room again.
func (b *Broker) LinkRoom(p peer.Identity) { b.partitions.LinkHasRoom(p.Broker) }

// Refused implements peer.Handler: a broker process has ended, so its address refuses connections.
func (b *Broker) Refused(id wire.BrokerID, incarnation wire.Incarnation) {
	b.membership.PeerRefused(id, incarnation)
}

// Deliver implements peer.Handler.
func (b *Broker) Deliver(from peer.Identity, e wire.Envelope) { b.sys.Remotes.Deliver(from, e) }
