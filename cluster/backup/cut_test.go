package backup

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// cutView is a wire.View with the partitions of some topics, by name.
type cutView struct {
	wire.View
	topics map[string]*cutTopic
}

type cutTopic struct {
	id         byte
	partitions []wire.Partition
}

func newCutView() *cutView {
	return &cutView{topics: map[string]*cutTopic{
		wire.TransactionsTopic: {1, []wire.Partition{{Leader: 1}, {Leader: 2}, {Leader: 1}}},
		wire.OffsetsTopic:      {2, []wire.Partition{{Leader: 2}}},
		wire.ShareStateTopic:   {3, []wire.Partition{{Leader: 3}}},
		"orders":               {4, []wire.Partition{{Leader: 1}, {Leader: 3}}},
		wire.SchemasTopic:      {7, []wire.Partition{{Leader: 2}}},
		"omitted":              {5, []wire.Partition{{Leader: wire.NoBroker}}},
	}}
}

func (v *cutView) TopicNames() []string { return slices.Sorted(maps.Keys(v.topics)) }

func (v *cutView) Topic(name string) (wire.Topic, bool) {
	t := v.topics[name]
	if t == nil {
		return wire.Topic{}, false
	}
	return wire.Topic{Name: name, ID: wire.TopicID{t.id}, Partitions: int32(len(t.partitions))}, true
}

func (v *cutView) Partition(id wire.TopicID, partition int32) (wire.Partition, bool) {
	for _, t := range v.topics {
		if t.id == id[0] {
			return t.partitions[partition], true
		}
	}
	return wire.Partition{}, false
}

// takeCut carries out a cut that begins with the image first, and gets the image next from the step from on. It returns
// the requests of each step, as "broker:topic id/partition".
func takeCut(first, next *cutView, from Step) (c *Cut, steps []string, err error) {
	c = NewCut(first, func(topic string) bool { return topic == "omitted" })
	for c.Step() != Done {
		requests, err := c.Requests()
		if err != nil {
			return c, steps, err
		}
		var asked []string
		for _, broker := range slices.Sorted(maps.Keys(requests)) {
			for _, p := range requests[broker] {
				asked = append(asked, fmt.Sprintf("%d:%d/%d", broker, p.Topic[0], p.Partition))
			}
		}
		steps = append(steps, strings.Join(asked, " "))
		image := first
		if c.Step() >= from {
			image = next
		}
		if err := c.Advance(image); err != nil {
			return c, steps, err
		}
	}
	return c, steps, nil
}

func TestCutReadsPositionsThenRecordsThenSchemasOfNewImageDuringHalt(t *testing.T) {
	next := newCutView()
	next.topics["orders"].partitions[0] = wire.Partition{Leader: 2, LeaderEpoch: 1}
	next.topics["new"] = &cutTopic{6, []wire.Partition{{Leader: 1}}}
	c, steps, err := takeCut(newCutView(), next, ReadMetadata)
	want := []string{"1:1/0 1:1/2 2:1/1", "2:2/0 3:3/0", "", "1:6/0 2:4/0 3:4/1", "2:7/0", "1:1/0 1:1/2 2:1/1", ""}
	if err != nil || !slices.Equal(steps, want) {
		t.Errorf("requests of the steps = %q, %v; want %q", steps, err, want)
	}
	if c.View() != wire.View(next) {
		t.Error("the metadata of the backup is not the image of the step ReadMetadata")
	}
}

func TestCutKeepsItsMetadataAfterHarmlessChanges(t *testing.T) {
	first, next := newCutView(), newCutView()
	delete(first.topics, wire.TransactionsTopic)
	delete(next.topics, wire.TransactionsTopic)
	delete(next.topics, "orders")
	next.topics[wire.OffsetsTopic].partitions[0].LeaderEpoch++
	if c, _, err := takeCut(first, next, ConfirmMetadata); err != nil || c.View() != wire.View(first) {
		t.Errorf("cut = %v, want no error, and the image of the step ReadMetadata", err)
	}
}

func TestCutFailsIfCoordinatorsChange(t *testing.T) {
	changes := map[string]func(first, next *cutView, topic string){
		"created":       func(first, _ *cutView, topic string) { delete(first.topics, topic) },
		"deleted":       func(_, next *cutView, topic string) { delete(next.topics, topic) },
		"created again": func(_, next *cutView, topic string) { next.topics[topic].id = 9 },
		"elected again": func(_, next *cutView, topic string) { next.topics[topic].partitions[0].LeaderEpoch++ },
		"leader lost":   func(_, next *cutView, topic string) { next.topics[topic].partitions[0].Leader = wire.NoBroker },
		"grown": func(_, next *cutView, topic string) {
			next.topics[topic].partitions = append(next.topics[topic].partitions, wire.Partition{Leader: 1})
		},
	}
	for _, at := range []struct {
		topic string
		step  Step
	}{
		{wire.TransactionsTopic, ReadMetadata},
		{wire.TransactionsTopic, ConfirmMetadata},
		{wire.SchemasTopic, ConfirmMetadata},
		{wire.OffsetsTopic, ReadMetadata},
		{wire.ShareStateTopic, ReadMetadata},
	} {
		for name, change := range changes {
			first, next := newCutView(), newCutView()
			change(first, next, at.topic)
			if c, _, err := takeCut(first, next, at.step); err == nil || c.Step() != at.step {
				t.Errorf("%s %s: the cut ends in step %d with %v, want an error in step %d", at.topic, name, c.Step(), err, at.step)
			}
		}
	}
}

func TestCutFailsWithoutLeader(t *testing.T) {
	for topic, step := range map[string]Step{wire.TransactionsTopic: Halt, wire.ShareStateTopic: ReadPositions, "orders": ReadRecords} {
		view := newCutView()
		view.topics[topic].partitions[0].Leader = wire.NoBroker
		c, _, err := takeCut(view, view, Halt)
		if err == nil || c.Step() != step || !strings.Contains(err.Error(), topic) {
			t.Errorf("the cut ends in step %d with %v, want an error about %s in step %d", c.Step(), err, topic, step)
		}
		if halted := len(c.Halted()) > 0; halted != (step > Halt) {
			t.Errorf("shards to release after a failure in step %d = %v, want some only after the halt", step, c.Halted())
		}
	}
}
