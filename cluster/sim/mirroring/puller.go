package mirroring

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// puller takes the place of the puller of actors/mirror, for one partition in one local leader epoch.
type puller struct {
	*task
	replica    *localReplica
	appendsEnd time.Duration // when the last append arrives at the replica
	unread     bool          // the log must be read before the next request
	hasCopied  bool          // for the mutants
}

const (
	fetchWait = 500 * time.Millisecond
	retryWait = 300 * time.Millisecond
)

func (r *localReplica) pull(t *task) {
	p := &puller{task: t, replica: r}
	place := mirror.Place{Topic: r.partition.source.topic.name, ID: r.topic.SourceID, Partition: r.partition.Partition}
	r.cursor = mirror.NewCursor(place, r.state(), r.mirrorLog())
	for r.cursor.Step() != mirror.Ended {
		switch {
		case r.broker.image.Mirror(mirrorID).Paused:
			p.unread = true
			p.sleep(fetchWait)
		case p.unread:
			p.sleep(max(p.appendsEnd-p.Now(), 0))
			p.unread = false
			r.cursor.Rewind(r.mirrorLog())
		default:
			p.perform(p.step(r.cursor))
		}
	}
}

func (r *localReplica) mirrorLog() mirror.Log {
	l := mirror.Log{LeaderEpoch: r.epoch, Start: r.start, End: r.end}
	if r.start < r.end {
		l.Last = &r.last().Header
	}
	return l
}

// step sends the request that the cursor needs, and gives it the answer.
func (p *puller) step(c *mirror.Cursor) mirror.Effects {
	switch place := c.Place(); c.Step() {
	case mirror.Locating:
		s, answered := askSource(p.task, p.survey)
		if !answered {
			return mirror.Effects{Problem: wire.RequestTimedOut}
		}
		p.mutateLocation(s)
		return p.replica.cursor.Locate(s)
	case mirror.Bounding:
		b, answered := askSource(p.task, func() mirror.Bounds { return p.bounds(place) })
		if !answered || p.unread {
			b.Err = wire.RequestTimedOut
		}
		p.Note(p.replica.name, "gets %+v in epoch %d", b, place.Leader.LeaderEpoch)
		p.noteEmptyLog(p.replica)
		return c.Bounded(b, p.clock())
	case mirror.Reading, mirror.Tracing:
		return p.searchLog(c)
	default:
		return p.fetchNext(c)
	}
}

func (p *puller) searchLog(c *mirror.Cursor) mirror.Effects {
	p.sleep(max(p.appendsEnd-p.Now(), 0) + p.delay())
	switch r := p.replica; {
	case p.unread:
		return mirror.Effects{}
	case c.Step() == mirror.Reading:
		return c.Read(encode(r.between(c.LocalOffset(), r.end), p.profile.AnswerBytes), nil)
	default:
		before := r.upTo(c.LocalOffset())
		return c.Traced(before.lastStable())
	}
}

func (p *puller) fetchNext(c *mirror.Cursor) mirror.Effects {
	r, f, sent := p.replica, c.Fetch(), p.clock()
	if c.Step() == mirror.Copying && f.Offset == r.partition.source.end {
		p.sleep(p.Between(fetchWait/2, fetchWait))
	}
	a, answered := askSource(p.task, func() mirror.Fetched { return p.fetch(f) })
	if !answered || p.unread {
		a.Err = wire.RequestTimedOut
	}
	if p.Traced() {
		p.Note(r.name, "fetches offset %d after epoch %d in epoch %d: %d bytes, offsets from %d to %d, diverging %v, error %v",
			f.Offset, f.LastEpoch, f.Leader.LeaderEpoch, len(a.Batches), a.Start, a.End, a.Diverging, a.Err)
	}
	p.noteEmptyLog(r)
	p.mutateAnswer(f, &a)
	config, _ := r.broker.image.TopicConfig(r.partition.Topic)
	if p.mutant == LateTombstoneIgnored {
		config.DeleteRetention = time.Hour
	}
	return c.Fetched(&a, sent, p.clock(), config.DeleteRetention)
}

func (p *puller) perform(e mirror.Effects) {
	r, epoch := p.replica, p.replica.epoch
	if len(e.Batches) > 0 { // the puller does not wait for an append, but the appends keep their order
		p.appendsEnd = max(p.appendsEnd, p.Now()+p.delay())
		p.At(p.appendsEnd-p.Now(), nil, func() { p.unread = !r.appendMirrored(epoch, e) || p.unread })
	}
	switch r.followStart(); {
	case e.Problem != nil:
		p.sleep(retryWait)
	case !e.Unverified.Empty():
		p.noteUnverified(r, e.Unverified)
	case e.Restart != 0 && p.mutant == LeaderResetsAlone:
		r.reset(e.Restart)
		r.cursor.Rewind(r.mirrorLog())
		r.replicate()
	case e.Restart != 0, e.Stop.Why != "":
		p.checkInterruption(r, e)
		command := metadata.InterruptMirror{Partitions: []metadata.Interruption{
			{TopicPartition: r.partition.TopicPartition, LeaderEpoch: epoch, End: r.end, Stop: e.Stop, Restart: e.Restart},
		}}
		for r.state().Stop.Why == "" { // a restart ends the epoch, and so this task
			p.command(command)
			p.sleep(retryWait)
		}
	}
}

// command sends a command to the controller.
func (t *task) command(c metadata.Command) { ask(t, func() any { return t.decide(c) }) }

func (r *localReplica) followStart() {
	if r.cursor == nil {
		return
	}
	start := r.cursor.Committed(r.committed)
	if start <= r.start {
		return
	}
	if r.start = start; r.w.mutant == StartPassesSource {
		r.start = r.committed
	}
	r.replicate()
}

// reports returns the progress of the partitions that the brokers lead.
func (w *World) reports() (all []*wire.PulledPartition) {
	for _, p := range w.partitions {
		for _, r := range p.replicas {
			if r.cursor == nil {
				continue
			}
			state := r.state()
			report := &wire.PulledPartition{
				TopicPartition: p.TopicPartition, MirroredPartition: state.Describe(w.clock()),
				LeaderEpoch: r.epoch, LastStable: r.lastStable(),
			}
			if report.End = r.committed; w.mutant == PromotesAtLogEnd {
				report.End = r.end
			}
			r.cursor.Describe(report, w.clock())
			all = append(all, report)
		}
	}
	return all
}
