package metadata

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// A client that chooses the brokers of a partition pins its topic: the planner then only repairs and drains the topic, until an
// operator releases it. A client's reassignment or cancellation also takes the partition over from the planner, and makes the
// planner pause, because the client may be a tool that moves partitions in several steps.

// pinned reports whether a client has placed a topic.
func (img *Image) pinned(number TopicNumber) bool {
	_, is := img.balancing.pinned.find(atNumber(number))
	return is
}

// pin returns the record that pins topics, or none if all are pinned already or the metadata version has no pins.
func (img *Image) pin(topics []TopicNumber) []Record {
	if topics = slices.DeleteFunc(topics, img.pinned); len(topics) == 0 || !img.Balances() {
		return nil
	}
	return []Record{&PinsChanged{Pinned: topics, ClientMovedAt: img.balancing.clientMovedAt}}
}

// takeover collects the partitions that a client reassigns in one command.
type takeover struct {
	any    bool
	placed []TopicNumber
	moves  []PartitionRef // moves of the planner among them
}

// add adds a partition. The parameter "placed" is false if the client has canceled a reassignment.
func (t *takeover) add(img *Image, ref PartitionRef, placed bool) {
	t.any = true
	if placed && !img.pinned(ref.Topic) {
		t.placed = append(t.placed, ref.Topic)
	}
	if _, planned := img.balancing.moves.find(atMove(ref)); planned {
		t.moves = append(t.moves, ref)
	}
}

func (t *takeover) records(img *Image, now time.Time) []Record {
	if !t.any || !img.Balances() {
		return nil
	}
	slices.Sort(t.placed)
	return []Record{&MovesChanged{Dropped: t.moves}, &PinsChanged{Pinned: slices.Compact(t.placed), ClientMovedAt: now.UnixMilli()}}
}

// ReleaseTopics lets the planner move the partitions of pinned topics again. It also ends the pause after a client's
// reassignment. The reply is a ReleasedTopics.
type ReleaseTopics wire.ReleaseTopics

// ReleasedTopics answers a ReleaseTopics.
type ReleasedTopics struct {
	Err    error
	Topics []string // topics that were pinned, sorted; at most maxListLength
}

// Decide implements Command.
func (c ReleaseTopics) Decide(img *Image, _ Env) Decision {
	var released []TopicNumber
	if c.All {
		released = slices.Collect(img.balancing.pinned.all())
	} else {
		for _, name := range c.Topics {
			t := img.topicByName(name)
			if t == nil {
				return Decision{Reply: ReleasedTopics{Err: wire.Errorf(wire.UnknownTopicOrPartition, "topic %.300q does not exist", name)}}
			}
			if img.pinned(t.number) {
				released = append(released, t.number)
			}
		}
		slices.Sort(released)
		released = slices.Compact(released)
	}
	if len(released) == 0 && img.balancing.clientMovedAt == 0 {
		return Decision{Reply: ReleasedTopics{}}
	}
	names := img.sortedNames(released)
	return Decision{Records: []Record{&PinsChanged{Released: released}}, Reply: ReleasedTopics{Topics: names[:min(len(names), maxListLength)]}}
}

func (img *Image) sortedNames(topics []TopicNumber) (names []string) {
	for _, number := range topics {
		names = append(names, img.topic(number).name)
	}
	slices.Sort(names)
	return names
}

func (r *PinsChanged) apply(d *draft) error {
	b := &d.balancing
	for _, number := range r.Pinned {
		if d.topic(number) == nil {
			return mismatch("cannot pin topic %d, which does not exist", number)
		}
		b.pinned = listed(b.pinned, number, true)
	}
	for _, number := range r.Released {
		b.pinned = listed(b.pinned, number, false)
	}
	b.clientMovedAt = r.ClientMovedAt
	return nil
}

func (r *PinsChanged) fields(f *codec) {
	numbers(f, &r.Pinned)
	numbers(f, &r.Released)
	number(f, &r.ClientMovedAt)
}

func (ReleaseTopics) commandKind() CommandKind { return CommandReleaseTopics }

func (c *ReleaseTopics) fields(f *codec) {
	f.bool(&c.All)
	texts(f, &c.Topics)
}

func (r *ReleasedTopics) fields(f *codec) {
	f.failure(&r.Err)
	texts(f, &r.Topics)
}
