package controller

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	raftpb "go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-mq/troupe/cluster/metadata"
)

// applier is the actor that computes the image that results from committed entries, for its parent, the controller. All
// voters apply a large entry at the same time, so none of them may stop answering during this work.
type applier struct {
	apply func(*applyEntries) *entriesApplied
}

// applyEntries asks the applier for the image that results from committed entries. The controller sends one at a time.
type applyEntries struct {
	image    *metadata.Image
	index    uint64            // index of the last entry in the image
	messages []*raftpb.Message // MsgStorageApply of the raft node, in order
}

// entriesApplied is the reply to an applyEntries.
type entriesApplied struct {
	messages []*raftpb.Message
	image    *metadata.Image
	index    uint64         // index of the last entry in the image
	delta    metadata.Delta // changes since applyEntries.image
	err      error
}

// Receive implements actor.Actor.
func (a *applier) Receive(ctx actor.Context) {
	if msg, ok := ctx.Message().(*applyEntries); ok {
		ctx.Send(ctx.Parent(), a.apply(msg))
	}
}

// apply applies the records of the entries. It skips the entries that the image already has: the image can be ahead of
// the log if this broker was an observer before.
func (m *applyEntries) apply() *entriesApplied {
	done, changes := &entriesApplied{messages: m.messages, image: m.image, index: m.index}, 0
	for _, message := range m.messages {
		for _, e := range message.GetEntries() {
			done.index = max(done.index, e.GetIndex())
			if !isRecords(e) || e.GetIndex() <= m.index {
				continue
			}
			var err error
			if done.image, done.delta, err = applyRecords(done.image, e.GetIndex(), e.GetData()); err != nil {
				return &entriesApplied{err: fmt.Errorf("apply entry %d of the metadata log: %w", e.GetIndex(), err)}
			}
			changes++
		}
	}
	if changes > 1 {
		done.delta = metadata.Diff(m.image, done.image)
	}
	return done
}

// applyRecords returns the image that results from the encoded records of one entry.
func applyRecords(image *metadata.Image, index uint64, data []byte) (*metadata.Image, metadata.Delta, error) {
	records, err := metadata.DecodeRecords(data)
	if err != nil {
		return nil, metadata.Delta{}, err
	}
	return image.Apply(index, records)
}

// applying is what the controller knows about the work of the applier. While the applier is busy, c.image must not
// change. So the controller then takes no entries as an observer, and no snapshot from the leader.
type applying struct {
	busy     bool
	queue    []*raftpb.Message // MsgStorageApply that the applier gets next
	snapshot *raftpb.Message   // last MsgSnap that has arrived while the applier was busy, or nil
}

// applyQueued gives the queued entries to the applier, unless it is busy.
func (c *controller) applyQueued(ctx actor.Context) {
	a := &c.applying
	if a.busy || len(a.queue) == 0 {
		return
	}
	ctx.Send(c.applier, &applyEntries{image: c.image, index: c.imageIndex, messages: a.queue})
	a.busy, a.queue = true, nil
}

// onApplied makes the applier's result the image of this broker, and continues the work that has waited for the applier.
func (c *controller) onApplied(ctx actor.Context, msg *entriesApplied) {
	if c.ended {
		return
	}
	if msg.err != nil {
		// The entry fitted the image of the controller that proposed it, but does not fit this broker's image. So this
		// image is wrong, and must not be used any further.
		c.fail(ctx, msg.err)
		return
	}
	a := &c.applying
	a.busy = false
	c.apply(ctx, msg)
	c.applyQueued(ctx)
	if snapshot := a.snapshot; snapshot != nil && !a.busy {
		a.snapshot = nil
		c.onStep(snapshot)
	}
	c.observe(ctx)
}
