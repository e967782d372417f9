package backup

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// Step is a step of a Cut.
type Step int8

// The steps of a Cut, in their order.
const (
	// Halt makes every coordinator of transactions stop deciding commits, and finish the markers of the commits that it has
	// decided. Then each committed transaction has all its markers, and each other transaction has no commit marker.
	Halt Step = iota
	// ReadPositions reads the ends of the topics with the offsets of groups and share groups. They come first, so that no
	// saved position is ahead of the saved records.
	ReadPositions
	// ReadMetadata gets an image with all changes so far. It is the metadata of the backup. The partitions with the
	// positions must still have the same leaders, because a replaced leader may have reported an outdated end.
	ReadMetadata
	// ReadRecords reads the ends of all other partitions in that image, except those of _schemas.
	ReadRecords
	// ReadSchemas reads the end of _schemas. It comes last, because a schema is registered before its first record is written. A
	// cut without this topic skips the step.
	ReadSchemas
	// Release lets the coordinators go on. Each must confirm that it has halted without a break.
	Release
	// ConfirmMetadata gets an image with all changes again. The transactions topic must still have the same leaders, or must
	// still not exist. A replaced coordinator that lacks the newest image confirms its halt while its successor commits.
	// The same goes for _schemas, whose replaced leader may have reported an outdated end.
	ConfirmMetadata
	// Done means that the cut is valid.
	Done
)

// Cut finds an end offset for every partition, so that each transaction has its commit markers below all ends or below
// none, and no position of a group is above an end. The caller carries out one step after the other:
//
//	for cut.Step() != Done {
//		ask each broker in cut.Requests(), or get a new image if the step reads the metadata
//		if all have answered without an error: cut.Advance(image)
//	}
//
// After any error, the caller releases the coordinators, and begins a new Cut with a new id later.
//
// A leader reports its high watermark only once it has caught up, as for ListOffsets. The cut relies on no lease and no clock.
// It relies on clean elections: the broker that an image names as the leader has all records that were committed before.
type Cut struct {
	step   Step
	view   wire.View
	halted map[wire.BrokerID][]wire.TopicPartition // shards of the transactions topic
	omit   func(topic string) bool
}

// positionTopics are the topics that the step ReadPositions reads.
var positionTopics = []string{wire.OffsetsTopic, wire.ShareStateTopic}

// NewCut begins a cut. It has no ends for the topics for which omit returns true.
func NewCut(view wire.View, omit func(topic string) bool) *Cut { return &Cut{view: view, omit: omit} }

// Step returns the step to carry out next.
func (c *Cut) Step() Step { return c.step }

// View returns the metadata of the backup, once the step ReadMetadata is over.
func (c *Cut) View() wire.View { return c.view }

// Requests returns the partitions that the present step asks about, by leader. It fails if one of them has no leader.
func (c *Cut) Requests() (requests map[wire.BrokerID][]wire.TopicPartition, err error) {
	switch c.step {
	case Halt:
		c.halted, err = c.byLeader([]string{wire.TransactionsTopic})
		return c.halted, err
	case ReadPositions:
		return c.byLeader(positionTopics)
	case ReadRecords:
		var names []string
		for _, name := range c.view.TopicNames() {
			if !wire.IsInternalTopic(name) && name != wire.SchemasTopic && !c.omit(name) {
				names = append(names, name)
			}
		}
		return c.byLeader(names)
	case ReadSchemas:
		return c.byLeader([]string{wire.SchemasTopic})
	case Release:
		return c.halted, nil
	case ReadMetadata, ConfirmMetadata, Done:
	}
	return nil, nil
}

// Halted returns the shards that the step Halt has asked, by leader.
func (c *Cut) Halted() map[wire.BrokerID][]wire.TopicPartition { return c.halted }

// Advance ends the present step. Only the steps that read the metadata need an image.
func (c *Cut) Advance(image wire.View) error {
	if c.step == ReadMetadata || c.step == ConfirmMetadata {
		topics := []string{wire.TransactionsTopic}
		if c.step == ReadMetadata {
			topics = append(topics, positionTopics...)
		} else if !c.omit(wire.SchemasTopic) {
			topics = append(topics, wire.SchemasTopic)
		}
		for _, name := range topics {
			if err := checkUnchanged(name, c.view, image); err != nil {
				return err
			}
		}
	}
	if c.step == ReadMetadata {
		c.view = image
	}
	c.step++
	if _, exists := c.view.Topic(wire.SchemasTopic); c.step == ReadSchemas && (!exists || c.omit(wire.SchemasTopic)) {
		c.step++
	}
	return nil
}

// checkUnchanged returns an error unless a topic has the same partitions and leader epochs in both images.
func checkUnchanged(name string, before, after wire.View) error {
	t, _ := before.Topic(name)
	if now, _ := after.Topic(name); now.ID != t.ID || now.Partitions != t.Partitions {
		return fmt.Errorf("topic %s has changed meanwhile", name)
	}
	for number := range t.Partitions {
		p, _ := before.Partition(t.ID, number)
		if now, _ := after.Partition(t.ID, number); now.Leader != p.Leader || now.LeaderEpoch != p.LeaderEpoch {
			return fmt.Errorf("the leader of partition %d of topic %s has changed meanwhile", number, name)
		}
	}
	return nil
}

func (c *Cut) byLeader(topics []string) (map[wire.BrokerID][]wire.TopicPartition, error) {
	led := make(map[wire.BrokerID][]wire.TopicPartition)
	for _, name := range topics {
		t, _ := c.view.Topic(name)
		for number := range t.Partitions {
			p, _ := c.view.Partition(t.ID, number)
			if p.Leader == wire.NoBroker {
				return nil, fmt.Errorf("partition %d of topic %s has no leader", number, name)
			}
			led[p.Leader] = append(led[p.Leader], wire.TopicPartition{Topic: t.ID, Partition: number})
		}
	}
	return led, nil
}
