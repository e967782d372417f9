package controller

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// ProducerIDs allocates producer ids. Each id is unique in the cluster.
type ProducerIDs struct {
	sys   *system.System
	actor *actor.PID // the producerIDs actor
}

// NewProducerIDs starts the actor that allocates producer ids.
func NewProducerIDs(client *Client) (*ProducerIDs, error) {
	pid, err := client.sys.SpawnVital("producer-ids", func() actor.Actor { return &producerIDs{sys: client.sys, client: client} })
	return &ProducerIDs{sys: client.sys, actor: pid}, err
}

// blockPatience is how long a producer waits for the controller to allocate the next ids. After that time, the client
// gets an error and tries again, perhaps at another broker.
const blockPatience = time.Second

// Next returns a new producer id.
func (p *ProducerIDs) Next(ctx context.Context) (wire.ProducerID, error) {
	ctx, cancel := context.WithTimeout(ctx, blockPatience)
	defer cancel()
	reply := make(chan allocatedID, 1)
	p.sys.Send(p.actor, &allocateID{ctx, reply})
	select {
	case allocated := <-reply:
		return allocated.id, allocated.err
	case <-ctx.Done():
		return wire.NoProducer, wire.Errorf(wire.CoordinatorLoadInProgress, "the controller has not allocated more producer ids yet")
	}
}

// Stop stops the actor. Waiting callers get an error.
func (p *ProducerIDs) Stop() { p.sys.Stop(p.actor) }

// producerIDs is the actor that allocates producer ids. It requests them from the controller in blocks, because each
// request writes an entry to the metadata log. The unused ids of a block are lost when the broker stops.
type producerIDs struct {
	sys    *system.System
	client *Client

	next, end wire.ProducerID // unused ids of the current block; end is exclusive
	asked     bool            // a block has been requested, and the reply has not arrived
	waiting   []*allocateID   // requests that wait for the block
}

// allocateID asks for a producer id.
type allocateID struct {
	caller context.Context // ends when the caller no longer waits
	reply  chan<- allocatedID
}

type allocatedID struct {
	id  wire.ProducerID
	err error
}

// blockAllocated is the controller's reply to the request for a block.
type blockAllocated struct {
	first wire.ProducerID
	count int32
	err   error
}

// Receive implements actor.Actor.
func (p *producerIDs) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *allocateID:
		p.waiting = append(p.waiting, msg)
	case *blockAllocated:
		p.asked = false
		if msg.err != nil {
			p.fail(msg.err)
			return
		}
		p.next, p.end = msg.first, msg.first+wire.ProducerID(msg.count)
		if planted.ProducerIDsReused {
			p.next, p.end = 0, wire.ProducerID(msg.count)
		}
	case *actor.Stopping:
		p.fail(wire.CoordinatorNotAvailable)
		return
	default:
		return
	}
	p.serve(ctx)
}

// serve gives ids to the waiting callers, and requests the next block when the current block is used up.
func (p *producerIDs) serve(ctx actor.Context) {
	if p.next < p.sys.Image.Load().ProducerIDs().First && !planted.ProducerIDsReused {
		p.next = p.end // the source of a new mirror may have the same ids
	}
	for len(p.waiting) > 0 && p.next < p.end {
		request := p.waiting[0]
		p.waiting = p.waiting[1:]
		if request.caller.Err() == nil {
			request.reply <- allocatedID{id: p.next}
			p.next++
		}
	}
	if len(p.waiting) == 0 || p.asked {
		return
	}
	p.asked = true
	self := ctx.Self()
	p.client.Request(metadata.AllocateProducerIDs{Broker: p.sys.Self}, func(reply any, err error) {
		block, _ := reply.(metadata.AllocatedProducerIDs)
		if err == nil {
			err = block.Err
		}
		p.sys.Send(self, &blockAllocated{first: block.First, count: block.Count, err: err})
	})
}

// fail returns an error to all waiting callers.
func (p *producerIDs) fail(err error) {
	for _, request := range p.waiting {
		request.reply <- allocatedID{err: err}
	}
	p.waiting = nil
}
