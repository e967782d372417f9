package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/cluster/txn"
	"github.com/troupe-mq/troupe/wire"
)

// broker is a machine with its own clock, and the broker process on it, if one runs.
type broker struct {
	w       *World
	id      wire.BrokerID
	skew    time.Duration
	process *play.Process    // nil while the broker is down
	image   *image           // latest metadata image that the broker has received
	leading []*leader        // partitions that the broker leads according to its image
	links   [4]time.Duration // when the last message to each broker arrives, by broker id
	cuts    txn.Cuts
}

func (b *broker) name() string { return "broker " + string('0'+rune(b.id)) }

func (b *broker) clock() time.Time { return play.Epoch.Add(b.w.Now() + b.skew) }

func (b *broker) start() {
	if b.process != nil {
		return
	}
	b.process = &play.Process{}
	b.image, b.cuts = b.w.image, txn.Cuts{}
	b.w.Note(b.name(), "starts")
	for _, p := range b.w.partitions {
		if p.leader == nil && !p.deleted {
			b.w.elect(p)
		}
	}
}

// stop kills the process. Its connections close.
func (b *broker) stop() {
	b.w.Note(b.name(), "is killed")
	b.process.Dead = true
	b.process = nil
	for _, l := range b.leading {
		l.resign(errDisconnected)
	}
	b.leading = nil
}

// updateImage delivers a metadata image to the broker. The broker begins to lead the partitions that the image assigns
// to it, and stops leading the others.
func (b *broker) updateImage(view *image) {
	if view.version <= b.image.version {
		return
	}
	b.image = view
	kept := b.leading[:0]
	for _, l := range b.leading {
		switch present := view.find(l.topic); {
		case present == nil:
			l.resign(wire.UnknownTopicOrPartition)
		case present.leaders[l.Partition] != l:
			l.resign(wire.NotLeaderOrFollower)
		default:
			kept = append(kept, l)
		}
	}
	clear(b.leading[len(kept):])
	b.leading = kept
	for _, l := range kept {
		if s, ok := l.shard.(*groupShard); ok {
			s.topicsChanged()
		}
	}
	for _, t := range view.topics {
		for _, l := range t.leaders {
			if l != nil && l.process == b.process && !l.begun {
				b.leading = append(b.leading, l)
				l.begin()
			}
		}
	}
}

// find returns the leader of a partition, or an error if this broker does not lead the partition.
func (b *broker) find(p wire.TopicNamePartition) (*leader, error) {
	for _, l := range b.leading {
		if l.TopicNamePartition == p {
			return l, nil
		}
	}
	if topic, exists := b.image.Topic(p.Topic); !exists || p.Partition >= topic.Partitions {
		return nil, wire.UnknownTopicOrPartition
	}
	return nil, wire.NotLeaderOrFollower
}
