package actors

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/backup"
	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/group"
	"github.com/troupe-mq/troupe/actors/mirror"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/share"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/actors/tier"
	"github.com/troupe-mq/troupe/actors/transaction"
	"github.com/troupe-mq/troupe/actors/twin"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// brokerActor receives each new metadata image from the controller actor of this broker. It starts, changes and stops
// replicas as the image requires. Then it publishes the image, informs the other parts, and answers the requests that
// changed the metadata. It also supervises the controller actor and the balancer actor.
//
//	controller --ImageApplied--> brokerActor --> Host.Follow     topics and replicas
//	                                 |-------> System.Image      the image that all parts of this broker read
//	                                 |-------> Groups, Transactions, Shares, Membership, Balancing, Backups, Tiers, Mirrors
//	                                 '-------> Host.Followed     replies to the requests that changed the metadata
type brokerActor struct {
	sys        *system.System
	links      system.Links          // to other brokers; nil if there are none
	static     map[string]string     // the broker's own configuration
	configured func(*metadata.Local) // called after each change of the brokers' configuration; or nil
	opened     chan struct{}         // closed when the metadata log is open
	controller *controller.Supervisor
	membership *controller.Membership
	balancing  *controller.Balancing
	backups    *backup.Backups
	tiers      *tier.Tiers
	twins      *twin.Guard
	mirrors    *mirror.Mirrors
	groups     *group.Groups
	host       *replica.Host

	uncleanElections *atomic.Int64

	transactions *transaction.Transactions
	shares       *share.Shares

	stopped func() // called once all topic actors and the controller actor have stopped; nil until the message stopBroker arrives
}

// stopBroker stops the actors of all topics and the controller actor, and then calls done.
type stopBroker struct{ done func() }

// Receive implements actor.Actor.
func (b *brokerActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		b.host.Start(ctx)
		b.controller.Start(ctx)
	case *controller.ImageApplied:
		b.onImageApplied(ctx, msg)
	case *stopBroker:
		b.onStop(ctx, msg)
	default:
		if !b.controller.Receive(ctx, b.stopped != nil) && !b.balancing.Receive(ctx) {
			b.host.Receive(ctx)
		}
		b.stopIfDone(ctx)
	}
}

func (b *brokerActor) onImageApplied(ctx actor.Context, msg *controller.ImageApplied) {
	select {
	case <-b.opened:
	default:
		close(b.opened) // the first image shows that the controller actor has opened the metadata log
	}
	image := msg.Image.WithController(msg.Controller).Local(b.sys.Self, b.static)
	if b.sys.Peers != nil {
		image.Linked = b.sys.Peers.Linked
	}
	for _, id := range msg.Delta.Brokers {
		b.updateLink(image, id)
	}
	delta := b.host.Follow(ctx, image, msg.Delta)
	before := b.sys.Image.Swap(image)
	b.controller.Applied(msg)
	b.uncleanElections.Add(msg.Delta.UncleanElections(before.Image, image.Image))
	if fenced(before) && !fenced(image) {
		// Send a heartbeat now, since the reply extends the lease. Without a lease, coordinators refuse their clients.
		b.membership.SendHeartbeat()
	}
	b.groups.ImageChanged(before, image, &msg.Delta)
	b.transactions.ImageChanged(image, &msg.Delta)
	b.shares.ImageChanged(&msg.Delta)
	b.balancing.ImageChanged(ctx, before, image, &msg.Delta)
	b.twins.ImageChanged(before, image)
	b.backups.ImageChanged(before, image, &msg.Delta)
	b.tiers.ImageChanged(before, image, &delta)
	b.mirrors.ImageChanged(before, image)
	if len(delta.Configs) > 0 && b.configured != nil {
		b.configured(image)
	}
	b.host.Followed(image, msg.Replies)
}

// fenced returns whether this broker is fenced or not registered, according to its metadata image.
func fenced(image *metadata.Local) bool {
	registration, ok := image.Registration(image.Self)
	return !ok || registration.Fenced
}

// updateLink passes the address of a broker to the links, or removes a broker that is not registered any more.
func (b *brokerActor) updateLink(image *metadata.Local, id wire.BrokerID) {
	registration, ok := image.Registration(id)
	switch {
	case b.links == nil || id == b.sys.Self:
	case ok:
		b.links.SetPeer(id, registration.Incarnation, registration.ClusterAddress)
	default:
		b.links.ForgetPeer(id)
	}
}

func (b *brokerActor) onStop(ctx actor.Context, msg *stopBroker) {
	b.stopped = msg.done
	b.host.Stop(ctx)
	b.balancing.Stop(ctx)
	b.controller.Stop(ctx)
	b.stopIfDone(ctx)
}

func (b *brokerActor) stopIfDone(ctx actor.Context) {
	if b.stopped == nil || !b.host.Stopped() || b.controller.Running() {
		return
	}
	done := b.stopped
	b.stopped = nil
	b.host.End(ctx)
	ctx.Stop(ctx.Self())
	done()
}
