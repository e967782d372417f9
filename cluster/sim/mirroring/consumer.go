package mirroring

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/wire"
)

// consumer is a group that reads one partition: first at the source, where it also writes its output, and then here.
type consumer struct {
	w        *World
	id       wire.GroupID
	input    *sourcePartition
	moved    bool
	position wire.Offset
	epoch    wire.LeaderEpoch   // of the last record
	atSource *wire.OffsetCommit // or nil

	// The group at its coordinator in this cluster.
	group   *group.Group
	records []group.Record

	// For the checks.
	outputs  map[string]*write // by the metadata of the commit that has followed
	mirrored wire.Offset       // highest position among the source's records
	own      wire.Offset       // highest position among the records from after the promotion
	here     wire.OffsetCommit // last commit in this cluster
}

func (w *World) addConsumer(input *sourcePartition) {
	c := &consumer{w: w, id: wire.GroupID(fmt.Sprint("g", len(w.consumers))), input: input, epoch: wire.NoEpoch, outputs: map[string]*write{}}
	c.loadGroup()
	w.consumers = append(w.consumers, c)
	w.spawn(nil, c.run)
}

func (w *World) consumer(id wire.GroupID) *consumer {
	return w.consumers[slices.IndexFunc(w.consumers, func(c *consumer) bool { return c.id == id })]
}

func (c *consumer) run(t *task) {
	for ; !c.moved && !c.input.topic.Dead; t.idle() {
		c.readSource()
	}
	// After a switch of the address, the consumer keeps its position. Otherwise it begins at the committed offset.
	switched := c.epoch != wire.NoEpoch && t.Chance(50)
	if c.moved = true; !switched {
		c.position = wire.NoOffset
	}
	for ; c.input.local != nil || !c.input.topic.Dead; t.idle() {
		p := c.input.local
		if p == nil {
			c.position = wire.NoOffset
			continue
		}
		switch r := p.replicas[t.Random.IntN(2)]; {
		case c.position == wire.NoOffset, t.FaultOccurs(true, 3):
			switched = false
			c.restart(p)
		case c.epoch > r.epoch && switched && c.input.jumped && !t.image.Mirrored(p.Topic).ReadOnly():
			c.position = wire.NoOffset // a limit: see the package comment
		case c.epoch <= r.epoch && r.serves: // the Java client waits for metadata with the epoch that it has seen
			c.readHere(r)
		}
	}
}

func (c *consumer) readSource() {
	w, p := c.w, c.input
	batches := p.between(max(min(c.position, p.end), p.start), p.lastStable())
	if len(batches) == 0 {
		return
	}
	last := batches[len(batches)-1]
	c.position, c.epoch, c.mirrored = last.NextOffset(), last.LeaderEpoch, last.NextOffset()
	c.atSource = &wire.OffsetCommit{
		Topic: p.topic.name, Partition: p.number, Offset: c.position, LeaderEpoch: c.epoch, Metadata: strconv.FormatInt(w.unique(), 10),
	}
	if output := w.anySourcePartition(); output != p && !w.source.quiet {
		w.write(output, w.newBatch(wire.NoProducer, -1, false))
		c.outputs[c.atSource.Metadata] = output.newest
	}
}

// restart begins at the committed offset. Without one, the consumer waits for the copy, or begins at the log start.
func (c *consumer) restart(p *partition) {
	committed := c.committed()
	c.position, c.epoch = committed.Offset, committed.LeaderEpoch
	switch {
	case c.position == wire.NoOffset && (c.atSource == nil || !c.w.image.Mirrored(p.Topic).ReadOnly()):
		c.position = 0
	case c.w.mutant == OffsetsKeepEpoch && c.atSource != nil && committed.Metadata == c.atSource.Metadata:
		c.epoch = c.atSource.LeaderEpoch
	}
	c.w.Note(string(c.id), "begins to read %s at offset %d after epoch %d", c.input.name, c.position, c.epoch)
}

func (c *consumer) readHere(r *localReplica) {
	batches, next := r.read(c.position, c.epoch)
	c.checkRead(r, batches, next)
	if c.position = next; len(batches) == 0 {
		return
	}
	last := batches[len(batches)-1]
	if c.position, c.epoch = last.NextOffset(), last.LeaderEpoch; c.w.Chance(50) {
		c.here = wire.OffsetCommit{
			Topic: c.input.topic.name, TopicID: r.partition.Topic, Partition: c.input.number, Offset: c.position, LeaderEpoch: c.epoch,
		}
		c.ask(&wire.CommitOffsets{Group: c.id, Generation: wire.NoGeneration, Offsets: []wire.OffsetCommit{c.here}})
	}
}

// loadGroup reads the group from its log, as a new coordinator does.
func (c *consumer) loadGroup() {
	config := group.Default()
	config.NewMemberID = func(name string) wire.MemberID { return wire.MemberID(name) }
	c.group = group.New(c.id, config)
	for _, r := range c.records {
		if err := c.group.Replay(r); err != nil {
			c.w.Violate("group %s cannot be loaded: %v", c.id, err)
		}
	}
}

func (c *consumer) ask(q wire.GroupRequest) wire.GroupReply {
	effects := c.group.Handle(q, 1, c.w.image, c.w.clock())
	c.records = append(c.records, effects.Records...)
	return effects.Answers[0].Reply
}

func (c *consumer) committed() wire.FetchedOffset {
	topics := []wire.NamedPartitions{{Topic: c.input.topic.name, Partitions: []int32{c.input.number}}}
	return c.ask(&wire.FetchOffsets{Group: c.id, MemberEpoch: -1, Topics: topics}).(*wire.FetchedOffsets).Offsets[0]
}

func (c *consumer) copyOffsets(q *wire.CopyOffsets) {
	if c.w.mutant == OverwritesMovedGroup {
		q.Since = c.w.clock()
	}
	before := c.committed()
	reply := c.ask(q).(*wire.MirroredGroup)
	c.w.Note(string(c.id), "gets the copied offset %d: %+v", q.Offsets[0].Offset, reply)
	c.w.stats.CopiedOffsets += int64(reply.Copied)
	c.w.stats.KeptOffsets += int64(reply.Moved)
	c.checkKept(before, q)
}
