package mirroring

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// steward takes the place of actors/mirror/steward.go, and has the same steps.
type steward struct {
	*task
	life    play.Process
	mirror  *mirror.Mirror
	version metadata.MirrorVersion

	round     *mirror.Round
	lastRound time.Duration
	promotion mirror.Promotion
}

// Marks are more frequent than in a broker, and the patience is shorter, so that both matter in a short run.
const (
	roundPatience = 10 * time.Second
	stepInterval  = 500 * time.Millisecond
	markInterval  = 5 * time.Second
)

// replaceSteward starts a steward that knows nothing. The former one can run for a while longer, as on a replaced controller.
func (w *World) replaceSteward() {
	if former := w.steward; former != nil {
		w.At(w.delay(), nil, func() { former.life.Dead = true })
	}
	m := w.image.Mirror(mirrorID)
	w.steward = &steward{mirror: m, version: metadata.MirrorVersion{ID: m.ID, Version: m.Version}}
	w.spawn(&w.steward.life, w.steward.run)
}

func (s *steward) run(t *task) {
	s.task, s.lastRound = t, t.Now()
	for nextLook := s.Now(); !s.mirror.Paused; {
		holds := s.mirror.State == wire.MirrorHolding || len(s.holding()) > 0
		if holds {
			s.promote()
		}
		if s.Now() >= nextLook {
			nextLook = s.Now() + mirror.RoundInterval
			s.look()
		}
		asked, progress := s.clock(), s.progress()
		if s.round != nil && (s.round.Waiting(s.topics(), progress, s.clock()) == "" || s.mutant == OffsetsBeforeOutput) {
			s.commit(s.round, s.topics(), progress, false)
			s.round = nil
		}
		s.mark(progress, asked)
		if s.sleep(stepInterval); !holds && s.round == nil {
			s.sleep(max(nextLook-s.Now(), 0))
		}
	}
}

func (s *steward) topics() []mirror.Local {
	return slices.DeleteFunc(s.image.TopicsOfMirror(mirrorID), func(t mirror.Local) bool { return !t.ReadOnly() && !t.Watched(s.clock()) })
}

func (s *steward) holding() []mirror.Local {
	return slices.DeleteFunc(s.topics(), func(t mirror.Local) bool { return t.State != wire.MirrorHolding })
}

func (s *steward) progress() mirror.Progress {
	reports, _ := ask(s.task, s.reports)
	progress := mirror.Progress{}
	for _, r := range reports {
		if state, _ := s.image.Partition(r.Topic, r.Partition); state.LeaderEpoch == r.LeaderEpoch {
			progress[r.TopicPartition] = r
		}
	}
	return progress
}

// look begins a round, unless one waits. If the rounds are stuck, it copies the offsets that groups lack.
func (s *steward) look() {
	round := &mirror.Round{ReadAt: s.clock()}
	stuck := s.Now()-s.lastRound >= roundPatience
	if s.round == nil || stuck {
		round.Groups, _ = askSource(s.task, s.sourceGroups)
	}
	switch round.Survey = s.sync(); {
	case round.Survey == nil:
	case s.round != nil && s.round.Outdated(round.Survey):
		s.round = nil
	case s.round == nil && round.Check(s.topics()) == nil:
		s.round, s.lastRound = round, s.Now()
	case stuck:
		progress := s.progress()
		s.commit(round, s.topics(), progress, true)
	}
}

// sync adapts the local topics to the source. It returns the survey, or nil.
func (s *steward) sync() *mirror.Survey {
	survey, answered := askSource(s.task, s.survey)
	if !answered {
		return nil
	}
	s.mutateSurvey(survey)
	command := metadata.SyncMirror{MirrorVersion: s.version}
	for i := range survey.Topics {
		t, _, _ := metadata.NewSourceTopic(&survey.Topics[i])
		if changes, _ := s.brokers[0].image.WouldSync(s.mirror, &t); changes {
			command.Topics = append(command.Topics, t)
		}
	}
	if len(command.Topics) > 0 {
		s.command(command)
	}
	return survey
}

// commit commits the offsets of a round, and reports whether the coordinator has answered.
func (s *steward) commit(round *mirror.Round, topics []mirror.Local, progress mirror.Progress, onlyMissing bool) bool {
	s.mutateProgress(progress)
	groups := round.Commits(topics, progress, s.clock())
	for _, g := range groups {
		if s.checkInput(s.consumer(g.ID), g.Offsets[0]); !onlyMissing {
			s.checkOutput(s.consumer(g.ID), g.Offsets[0], topics)
		}
	}
	_, answered := ask(s.task, func() any {
		for _, g := range groups {
			s.consumer(g.ID).copyOffsets(&wire.CopyOffsets{
				Group: g.ID, Offsets: g.Offsets, ReadAt: round.ReadAt, Since: s.mirror.Created, Missing: onlyMissing,
			})
		}
		return nil
	})
	return answered
}

// promote promotes the holding topics if they are complete before, during and after the last copy of the offsets.
func (s *steward) promote() {
	var round mirror.Round
	var progress mirror.Progress
	var reached []mirror.Reached
	complete := func() bool {
		asked, waiting := s.clock(), ""
		if round.Survey = s.sync(); round.Survey == nil {
			s.promotion = mirror.Promotion{}
			return false
		}
		progress = s.progress()
		reached, waiting = s.promotion.Check(s.mirror, s.topics(), round.Survey, progress, asked, s.clock())
		s.Note("steward", "the promotion waits for %q", waiting)
		return waiting == ""
	}
	if !complete() {
		return
	}
	var read bool
	round.ReadAt = s.clock()
	round.Groups, read = askSource(s.task, s.sourceGroups)
	if read && complete() && s.commit(&round, s.holding(), progress, false) && complete() {
		s.command(metadata.MarkMirror{MirrorVersion: s.version, Reached: reached, Promote: true})
	}
}

// mark notes in the metadata which partitions have caught up.
func (s *steward) mark(progress mirror.Progress, asked time.Time) {
	command := metadata.MarkMirror{MirrorVersion: s.version}
	for _, t := range s.topics() {
		for i, state := range t.Partitions {
			if p := progress.Of(t, i); p != nil && !p.FirstCopy && !p.Stopped && asked.Sub(state.CaughtUp.At)-p.Behind >= markInterval {
				mark := mirror.Mark{At: asked.Add(-p.Behind), End: p.End}
				command.Reached = append(command.Reached, mirror.Reached{TopicPartition: p.TopicPartition, LeaderEpoch: p.LeaderEpoch, Mark: mark})
			}
		}
	}
	if len(command.Reached) > 0 {
		s.command(command)
	}
}
