package tier

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// scheduler gives jobs to the tiered partitions that this broker leads. It has no timer while there are none.
//
//	idle --time, growth, a new setting--> check --records are due--> upload
//	 ^                                    |   ^                        |
//	 '------------------------------------'   '------------------------'
type scheduler struct {
	*Tiers
	tick            system.Alarm
	checks, uploads lane
	dropped         dropped
}

// lane has the jobs of one kind. Uploads have a lane of their own, because each holds an object in memory.
type lane struct {
	waiting []*partition
	running int
}

// partition is a tiered partition in one leader epoch of this broker.
type partition struct {
	leader metadata.TierLeader
	topic  string
	ctx    context.Context //nolint:containedctx // ends with the leader epoch
	cancel context.CancelFunc

	// The scheduler owns these fields.
	busy     bool      // a job waits or runs
	next     time.Time // of the next check
	failures int       // in a row
	size     int64     // least size of the log since the last check, in bytes
	growth   int64     // bytes that make a check due early

	progress // the running job owns it
	report
}

// partitionsChanged has the tiered topics that a new image has changed.
type partitionsChanged struct{ topics []metadata.TopicDelta }

// scheduleTick makes the scheduler look for partitions whose check is due.
type scheduleTick struct{}

// jobEnded is the outcome of a job.
type jobEnded struct {
	partition *partition
	lane      *lane
	more      bool // the partition needs a job in the other lane
	err       error
}

const (
	parallelChecks = 16
	tickInterval   = 250 * time.Millisecond
)

// Receive implements actor.Actor.
func (s *scheduler) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		s.tick = system.Alarm{Sys: s.Sys, Actor: ctx.Self(), Message: &scheduleTick{}}
	case *partitionsChanged:
		s.onPartitionsChanged(msg)
	case *scheduleTick:
		s.onScheduleTick()
	case *jobEnded:
		s.onJobEnded(msg)
	case *droppedSwept:
		s.dropped.busy = false
	}
	s.perform(ctx.Self())
}

func (s *scheduler) onPartitionsChanged(msg *partitionsChanged) {
	image := s.Sys.Image.Load()
	for _, d := range msg.topics {
		if !d.Deleted && !d.Configured {
			for _, number := range d.Partitions {
				s.follow(image, d.Name, wire.TopicPartition{Topic: d.ID, Partition: number})
			}
			continue
		}
		for tp := range s.led {
			if tp.Topic == d.ID {
				s.follow(image, d.Name, tp)
			}
		}
		topic, _ := image.TopicByID(d.ID)
		for number := range topic.Partitions {
			s.follow(image, d.Name, wire.TopicPartition{Topic: d.ID, Partition: number})
		}
		s.dropped.next = time.Time{}
	}
}

// follow adapts the table to the image for one partition, and makes its check due.
func (s *scheduler) follow(image *metadata.Local, topic string, tp wire.TopicPartition) {
	state, _ := image.Partition(tp.Topic, tp.Partition)
	config, _ := image.TopicConfig(tp.Topic)
	leads := config.Tiered && state.Leader == image.Self && s.registered(image)
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.led[tp]; p != nil && (!leads || p.leader.LeaderEpoch != state.LeaderEpoch) {
		p.cancel()
		delete(s.led, tp)
	}
	if !leads {
		return
	}
	p := s.led[tp]
	if p == nil {
		p = &partition{topic: topic, leader: metadata.TierLeader{TopicPartition: tp, Broker: image.Self, LeaderEpoch: state.LeaderEpoch}}
		p.ctx, p.cancel = context.WithCancel(s.ctx)
		p.caughtUp = s.Sys.Now()
		s.led[tp] = p
	}
	p.next, p.growth = time.Time{}, min(int64(config.SegmentBytes), tier.ObjectBytes)/2
}

func (s *scheduler) onScheduleTick() {
	s.tick.Rang()
	now, interval := s.Sys.Now(), s.settings().Interval
	for tp, p := range s.led {
		var size int64
		if view := s.Partitions.View(tp.Topic, tp.Partition); view != nil {
			size = view.Log.Size()
		}
		p.size = min(p.size, size)
		grown := p.failures == 0 && size-p.size >= p.growth
		if !p.busy && (grown || !now.Before(p.next)) {
			p.busy, p.size, p.next = true, size, now.Add(interval)
			s.checks.waiting = append(s.checks.waiting, p)
		}
	}
}

func (s *scheduler) onJobEnded(msg *jobEnded) {
	p := msg.partition
	msg.lane.running--
	switch {
	case msg.err != nil:
		p.busy, p.failures = false, p.failures+1
		p.next = s.Sys.Now().Add(min(tickInterval<<min(p.failures-1, 10), s.settings().Interval))
	case !msg.more:
		p.busy, p.failures = false, 0
	case msg.lane == &s.checks:
		s.uploads.waiting = append(s.uploads.waiting, p)
	default:
		p.failures = 0
		s.checks.waiting = append(s.checks.waiting, p)
	}
}

// perform starts the jobs that have a slot, and sets the timer.
func (s *scheduler) perform(self *actor.PID) {
	if s.ctx.Err() != nil {
		s.tick.Stop()
		return
	}
	settings := s.settings()
	s.start(self, &s.checks, parallelChecks, (*visit).check)
	s.start(self, &s.uploads, settings.Copiers, (*visit).upload)
	if len(s.led) > 0 {
		s.tick.Set(s.Sys.Now().Add(min(tickInterval, settings.Interval)))
	}
	s.sweepDropped(self, settings.Interval)
}

func (s *scheduler) start(self *actor.PID, l *lane, slots int, job func(*visit) (more bool, err error)) {
	for ; l.running < slots && len(l.waiting) > 0; l.running++ {
		ended := &jobEnded{partition: l.waiting[0], lane: l}
		l.waiting[0], l.waiting = nil, l.waiting[1:]
		s.Sys.Go(func() {
			ended.more, ended.err = s.run(ended.partition, job)
			s.Sys.Send(self, ended)
		})
	}
}
