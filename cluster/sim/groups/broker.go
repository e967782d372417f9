package groups

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// broker is a machine with its own clock, and the broker process on it, if one runs.
type broker struct {
	w          *World
	id         wire.BrokerID
	skew       time.Duration
	process    *play.Process    // nil while the broker is down
	image      *image           // latest metadata image that the broker has received
	knownEpoch wire.LeaderEpoch // latest leader epoch that the broker has received
	shard      *shard           // coordinates groups; nil unless the broker believes that it leads the partition of the offsets topic
}

func (b *broker) clock() time.Time { return play.Epoch.Add(b.w.Now() + b.skew) }

func (b *broker) start() {
	if b.process != nil {
		return
	}
	b.process = &play.Process{}
	b.image, b.knownEpoch = b.w.image, 0
	b.w.Note(b.name(), "starts")
}

func (b *broker) name() string { return "broker " + string('0'+rune(b.id)) }

// stop kills the process. Everything that was not appended to the log is lost, and all connections close.
func (b *broker) stop() {
	b.w.Note(b.name(), "is killed")
	b.process.Dead = true
	b.process = nil
	if b.shard != nil {
		b.shard.end(nil)
		b.shard = nil
	}
}

// updateImage delivers a metadata image to the broker.
func (b *broker) updateImage(view *image) {
	if b.process == nil || view.version <= b.image.version {
		return
	}
	changed := view.changedSince(b.image)
	b.image = view
	if b.shard != nil {
		b.shard.topicsChanged(&changed)
	}
}

// onElection informs the broker that it or another broker leads the partition of the offsets topic in an epoch.
func (b *broker) onElection(epoch wire.LeaderEpoch, leader *broker) {
	if b.process == nil || b.knownEpoch >= epoch {
		return
	}
	b.knownEpoch = epoch
	if b.shard != nil {
		b.shard.end(wire.NotCoordinator)
		b.shard = nil
	}
	if leader == b {
		b.load(epoch)
	}
}

// load makes the broker coordinate groups, and reads their state from the partition of the offsets topic. It runs at the start
// of a leader epoch, after a failed append, and after a crash of a coordinator.
func (b *broker) load(epoch wire.LeaderEpoch) {
	b.shard = newShard(b, epoch)
	b.shard.load()
}

// receive handles a request that has arrived.
func (b *broker) receive(c *call) {
	switch {
	case b.shard == nil:
		b.w.stats.Misdirected++
		c.fail(b, wire.NotCoordinator)
	case b.shard.loading && b.w.mutant != AnswersWhileLoading:
		b.w.stats.AskedWhileLoading++
		c.fail(b, wire.CoordinatorLoadInProgress)
	default:
		b.shard.coordinator(c.request.Of()).handle(c)
	}
}
