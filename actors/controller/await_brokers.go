package controller

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// A client that has changed the metadata often sends its next request to another broker. So the client's broker asks all other
// brokers to confirm that they have applied the change, and only then answers the client. Only the goroutine of this one request
// waits. The controller takes no part.
//
// Kafka: answers as soon as the change is committed.

// brokersPatience is the longest wait for the other brokers. A broker that has not answered by then is probably frozen.
const brokersPatience = time.Second

// isClientChange reports whether a command changes the metadata on behalf of a client.
func isClientChange(command metadata.Command) bool {
	switch c := command.(type) {
	case metadata.CreateTopics:
		return !c.ValidateOnly
	case metadata.CreatePartitions:
		return !c.ValidateOnly
	case metadata.AlterConfigs:
		return !c.ValidateOnly
	case metadata.AlterQuotas:
		return !c.ValidateOnly
	case metadata.FinishUpgrade:
		return !c.DryRun
	case metadata.DeleteTopics, metadata.CreateACLs, metadata.DeleteACLs, metadata.AlterCredentials,
		metadata.ElectLeaders, metadata.AlterReassignments, metadata.RemoveBroker, metadata.ReleaseTopics,
		metadata.CreateMirror, metadata.ChangeMirror, metadata.ResumeDeletions, metadata.ReleaseHolds, metadata.OwnSchemas:
		return true
	}
	return false
}

// awaitBrokers waits until the unfenced brokers have applied everything in this broker's image, for at most brokersPatience. It
// does not wait for a broker without a link, or for a broker of an older version, which refuses the request.
func (c *Client) awaitBrokers(ctx context.Context) {
	if c.sys.Peers == nil {
		return
	}
	image, linked := c.sys.Image.Load(), c.sys.Peers.IDs()
	answered, asked := make(chan struct{}, len(linked)), 0
	for _, id := range linked {
		if r, ok := image.Registration(id); ok && !r.Fenced {
			asked++
			c.sys.Forwards.AskNow(system.Peer{Broker: id, Incarnation: r.Incarnation}, wire.KindAwaitImage,
				&wire.AwaitImage{Index: image.Index()}, new(wire.Empty), func(error) { answered <- struct{}{} })
		}
	}
	patience := brokersPatience
	if deadline, ok := ctx.Deadline(); ok { // the change is made, so the answer must reach the client before its timeout
		patience = min(patience, deadline.Sub(c.sys.Now())/2)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for range asked {
		select {
		case <-answered:
		case <-ctx.Done():
			return
		}
	}
}

// answerAwaitImage handles the request of another broker's awaitBrokers. It returns at once, so that waiting requests do not count
// towards the limit of forwarded requests. The broker actor sends the answer.
func (c *Client) answerAwaitImage(_ context.Context, r system.Request) {
	var q wire.AwaitImage
	if err := wire.Parse(r.Body, &q); err != nil {
		r.Answer(nil, err)
		return
	}
	pid := c.Local()
	if pid == nil {
		r.Answer(nil, wire.Errorf(wire.BrokerNotAvailable, "broker %d applies no metadata at the moment", c.sys.Self))
		return
	}
	c.sys.Send(pid, &awaitIndex{index: q.Index, reached: func() { r.Answer(new(wire.Empty), nil) }})
}
