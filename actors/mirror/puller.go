package mirror

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

// puller is the actor that copies the partitions of one mirror that this broker leads. It owns a mirror.Cursor for each of
// them. It groups the cursors by what they need next, and runs one request for each group (puller_requests.go).
type puller struct {
	*Mirrors
	id     mirror.ID
	mirror *mirror.Mirror
	self   *actor.PID
	alarm  system.Alarm
	life   context.Context //nolint:containedctx // ends with the actor
	end    context.CancelFunc

	stale       bool // the image has changed since the last scan
	pulls       []*pull
	lanes       map[task]*lane
	uncommitted int       // bytes of all appends without an outcome
	throttled   time.Time // no fetch begins earlier, because of the mirror's limit
	warned      wire.LogLimit
}

// pull is one partition in one local leader epoch.
type pull struct {
	part             *replica.Partition
	epoch            wire.LeaderEpoch
	sourceID         wire.TopicID
	state            mirror.Partition
	deleteRetention  time.Duration
	storesUnverified bool // otherwise only the cursor knows the unverified offsets

	cursor       *mirror.Cursor         // nil until the log was read
	unread       bool                   // the log must be read before the next request
	asking       bool                   // a request includes the partition
	uncommitted  int                    // bytes
	interruption *metadata.Interruption // for the controller; or nil

	problem  error
	failures int // in a row
	retryAt  time.Time
}

// planTick is the message of the alarm.
type planTick struct{}

// answered is the outcome of a request. The puller calls "apply" for the i-th partition of the request.
type answered struct {
	lane  *lane
	pulls []*pull
	apply func(i int, p *pull) mirror.Effects
}

// appended is the outcome of an append.
type appended struct {
	pull  *pull
	bytes int
	err   error
}

// askProgress asks for the reports about all partitions.
type askProgress struct{ reply chan<- []wire.PulledPartition }

const (
	// partitionWindow and brokerWindow limit the bytes that wait for the followers. Beyond them, no fetch begins.
	partitionWindow = 4 * mirror.PartitionBytes
	brokerWindow    = 64 << 20

	firstRetry = 50 * time.Millisecond
	lastRetry  = 2 * time.Second
	// lastingFailures is the number of failures in a row that an election or outdated metadata does not explain.
	lastingFailures = 5
)

func newPuller(ms *Mirrors, id mirror.ID) *puller {
	p := &puller{Mirrors: ms, id: id, stale: true, lanes: make(map[task]*lane)}
	p.life, p.end = context.WithCancel(ms.ctx)
	return p
}

// Receive implements actor.Actor.
func (p *puller) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		p.self = ctx.Self()
		p.alarm = system.Alarm{Sys: p.Sys, Actor: p.self, Message: &planTick{}}
		p.plan()
	case *reconsider:
		p.stale = true
		p.alarm.Set(p.Sys.Now().Add(firstRetry)) // images often come in bursts
	case *planTick:
		p.alarm.Rang()
		p.plan()
	case *answered:
		p.onAnswered(msg)
	case *appended:
		p.onAppended(msg)
	case *askProgress:
		msg.reply <- p.report()
	case *actor.Stopping:
		p.end()
		p.alarm.Stop()
	}
}

// scan finds the partitions that this broker leads, if the image has changed.
func (p *puller) scan() {
	if !p.stale {
		return
	}
	image, before := p.Sys.Image.Load(), make(map[*replica.Partition]*pull, len(p.pulls))
	for _, one := range p.pulls {
		before[one.part] = one
	}
	if m := image.Mirror(p.id); m != p.mirror {
		p.mirror, p.throttled = m, time.Time{}
	}
	p.stale, p.pulls = false, nil
	for _, t := range image.TopicsOfMirror(p.id) {
		config, _ := image.TopicConfig(t.ID)
		for number := int32(0); t.ReadOnly() && int(number) < len(t.Partitions); number++ {
			state, _ := image.Partition(t.ID, number)
			part := p.Partitions.Find(t.ID, number)
			if state.Leader != image.Self {
				continue
			}
			if part == nil { // the broker still removes an earlier topic with this name
				p.stale = true
				p.alarm.Set(p.Sys.Now().Add(lastRetry))
				continue
			}
			one := before[part]
			if one == nil || one.epoch != state.LeaderEpoch {
				one = &pull{part: part, epoch: state.LeaderEpoch, sourceID: t.SourceID, unread: true}
			}
			one.state, one.deleteRetention, one.storesUnverified = t.Partitions[number], config.DeleteRetention, image.StoresUnverified()
			p.pulls = append(p.pulls, one)
		}
	}
}

// view returns the view of the replica while it leads in the epoch of the pull, or nil.
func (one *pull) view() *replica.LeaderView {
	if view := one.part.View(); view != nil && view.LeaderEpoch == one.epoch {
		return view
	}
	return nil
}

func (p *puller) onAnswered(msg *answered) {
	p.scan()
	msg.lane.busy = false
	for i, one := range msg.pulls {
		if one.asking = false; p.runs() {
			p.perform(one, msg.apply(i, one))
		} else {
			one.unread = true // the answer is dropped, and may have been the sign of a new connection
		}
	}
	p.plan()
}

// runs reports whether the puller may copy.
func (p *puller) runs() bool { return p.mirror != nil && !p.mirror.Paused && p.life.Err() == nil }

// perform carries out the effects of a cursor.
func (p *puller) perform(one *pull, effects mirror.Effects) {
	if bytes := len(effects.Batches); bytes > 0 {
		one.uncommitted += bytes
		p.uncommitted += bytes
		p.Partitions.AppendMirrored(one.part, one.epoch, effects.From, effects.Batches, func(err error) {
			p.post(&appended{one, bytes, err})
		})
	}
	if effects.Problem != nil {
		p.fail(one, effects.Problem)
	}
	view := one.view()
	if view == nil || one.cursor == nil {
		return
	}
	if start := one.cursor.Committed(view.HighWatermark); start > view.Start {
		p.Partitions.AdvanceMirrorStart(one.part, one.epoch, start)
	}
	if r := effects.Unverified; !r.Empty() {
		p.logger(one).Warn("mirrored records cannot be compared with the source", "offset", r.Start, "leo", r.End)
	}
	if effects.Stop.Why != "" || effects.Restart != 0 {
		p.interrupt(one, effects, view)
	}
}

// interrupt notes that the controller has to stop or restart a partition.
func (p *puller) interrupt(one *pull, effects mirror.Effects, view *replica.LeaderView) {
	end := view.Log.EndOffset()
	one.interruption = &metadata.Interruption{
		TopicPartition: one.part.TP, LeaderEpoch: one.epoch, End: end, Stop: effects.Stop, Restart: effects.Restart,
	}
	if effects.Stop.Why != "" {
		p.logger(one).Error("mirrored partition stops", "err", effects.Stop.Why)
	} else if end > one.state.RestartOffset {
		p.logger(one).Warn("source has deleted records before they were mirrored", "leo", end, "offset", effects.Restart)
	}
}

func (p *puller) logger(one *pull) *slog.Logger {
	return p.Sys.Logger.With("mirror", p.mirror.Name, "topic", one.part.Topic, "partition", one.part.TP.Partition)
}

// post sends the puller a message from another goroutine.
func (p *puller) post(message any) {
	if p.life.Err() == nil {
		p.Sys.Send(p.self, message)
	}
}

func (p *puller) onAppended(msg *appended) {
	one := msg.pull
	blocked := one.uncommitted >= partitionWindow || p.uncommitted >= brokerWindow
	one.uncommitted -= msg.bytes
	p.uncommitted -= msg.bytes
	switch {
	case one.unread || !p.runs():
		one.unread = true
	case msg.err != nil:
		one.unread = true
		p.fail(one, errors.New("this cluster cannot append the records: "+mirror.Text(msg.err)))
	default:
		one.problem, one.failures = nil, 0
		p.perform(one, mirror.Effects{})
	}
	if blocked || one.unread || one.task().kind == taskSearch {
		p.alarm.Set(p.Sys.Now())
	}
}

// fail notes a problem, and delays the next request of the partition.
func (p *puller) fail(one *pull, problem error) {
	now := p.Sys.Now()
	one.problem, one.retryAt = problem, now.Add(min(firstRetry<<min(one.failures, 10), lastRetry))
	if one.failures++; one.failures < lastingFailures {
		return
	}
	if _, ok := p.warned.Allow(wire.Code(problem).Error(), now); ok {
		p.logger(one).Warn("partition cannot be mirrored now", "err", mirror.Text(problem))
	}
}

func (p *puller) report() (reports []wire.PulledPartition) {
	p.scan()
	now := p.Sys.Now()
	for _, one := range p.pulls {
		view := one.view()
		if view == nil {
			continue
		}
		r := wire.PulledPartition{
			TopicPartition: one.part.TP, MirroredPartition: one.state.Describe(now),
			LeaderEpoch: one.epoch, LastStable: view.LastStable, Compared: wire.NoEpoch,
		}
		r.Start, r.End, r.OpenTransactions = view.Start, view.HighWatermark, view.OpenTransactions
		if one.cursor != nil {
			one.cursor.Describe(&r, now)
		}
		if one.problem != nil && !r.Stopped {
			r.Problem, r.Stopped = mirror.Text(one.problem), one.failures >= lastingFailures && needsOperator(one.problem)
		}
		reports = append(reports, r)
	}
	return reports
}

func needsOperator(err error) bool {
	code := wire.Code(err)
	return code == wire.UnknownTopicID || code == wire.InconsistentClusterID || code == wire.TopicAuthorizationFailed
}
