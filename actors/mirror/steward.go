package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// steward copies everything but the records, for one version of a mirror. It runs on a goroutine of its own, since it
// mostly waits for the source.
type steward struct {
	*Mirrors
	mirror  *mirror.Mirror
	version metadata.MirrorVersion

	nextLook  time.Time
	lastRound time.Time     // beginning of the last round, or of the steward
	round     *mirror.Round // waits for its records; or nil
	promotion mirror.Promotion
	groups    []mirror.Group // as the source had them at the last look
	delivered mirror.Delivered
	refusals  []string // why the last copy of the offsets before a promotion would fail
	schemas   string   // why promoted records could lack their schemas, at the last check

	problems      [areas][]string
	waiting       string
	hindered      bool
	offsetsCopied time.Time
	uncopied      []string
}

// The areas of a steward's problems. Each attempt replaces those of its area.
const (
	ofSource = iota
	ofTopics
	ofReading
	ofCopying
	ofAccess
	ofPromoted
	areas
)

const (
	// stepInterval is the pause between two steps while a round or a promotion waits.
	stepInterval = 250 * time.Millisecond
	// roundPatience is how long a round waits before that is a problem.
	roundPatience = time.Minute
	// markInterval is the time between two marks of a partition in the metadata.
	markInterval = 10 * time.Minute
	// maxProblems limits the problems of each area in a status.
	maxProblems = 20
)

func newSteward(ms *Mirrors, m *mirror.Mirror) *steward {
	s := &steward{Mirrors: ms, mirror: m, version: metadata.MirrorVersion{ID: m.ID, Version: m.Version}, lastRound: ms.Sys.Now()}
	s.delivered = make(mirror.Delivered)
	if published, ok := ms.stewards.Load(m.ID); ok {
		before := published.(*wire.MirrorProgress)
		s.offsetsCopied, s.uncopied = before.OffsetsCopied, before.Uncopied
	}
	return s
}

func (s *steward) run(ctx context.Context) {
	s.publish()
	for pause := time.Millisecond; s.Sys.Pause(ctx, pause); {
		began := s.Sys.Now()
		busy := s.step(ctx)
		if ctx.Err() == nil {
			s.publish()
		}
		// A large source gets as much rest as a step has taken.
		if pause = min(max(stepInterval, s.Sys.Now().Sub(began)), mirror.RoundInterval); !busy {
			pause = max(pause, s.nextLook.Sub(s.Sys.Now()))
		}
	}
	if image := s.Sys.Image.Load(); image.Mirror(s.mirror.ID) == nil || image.Controller() != image.Self {
		s.stewards.Delete(s.mirror.ID)
	}
}

func (s *steward) publish() {
	published := &wire.MirrorProgress{Waiting: s.waiting, Hindered: s.hindered, OffsetsCopied: s.offsetsCopied, Uncopied: shortened(s.uncopied)}
	for _, problems := range s.problems {
		published.Problems = append(published.Problems, shortened(problems)...)
	}
	s.stewards.Store(s.mirror.ID, published)
}

func shortened(texts []string) []string {
	if len(texts) <= maxProblems {
		return texts
	}
	return append(texts[:maxProblems:maxProblems], fmt.Sprintf("and %d more of this kind", len(texts)-maxProblems))
}

// topics returns the topics at whose source the steward still looks.
func (s *steward) topics() []mirror.Local {
	now := s.Sys.Now()
	return slices.DeleteFunc(s.Sys.Image.Load().TopicsOfMirror(s.mirror.ID), func(t mirror.Local) bool { return !t.ReadOnly() && !t.Watched(now) })
}

// step does what is due. It returns true if a round or a promotion waits.
func (s *steward) step(ctx context.Context) (busy bool) {
	ctx, cancel := wire.WithPatience(ctx, requestTimeout)
	defer cancel()
	topics, now := s.topics(), s.Sys.Now()
	due := !now.Before(s.nextLook)
	if due {
		s.nextLook = now.Add(mirror.RoundInterval)
	}
	if s.mirror.Paused || s.mirror.State == wire.MirrorPromoted && len(topics) == 0 {
		s.problems = [areas][]string{}
		return false
	}
	source, err := s.source(s.mirror.ID)
	if err != nil {
		s.problems[ofSource] = []string{mirror.Text(err)}
		return false
	}
	holds := s.mirror.State == wire.MirrorHolding || slices.ContainsFunc(topics, func(t mirror.Local) bool { return t.State == wire.MirrorHolding })
	if holds {
		if due || len(s.refusals) > 0 {
			s.refusals = s.tryOffsets(ctx, source)
		}
		s.waiting = s.promote(ctx, source)
		s.hindered = len(s.refusals) > 0 || s.schemas != "" || !s.promotion.Ready()
	}
	if due {
		s.look(ctx, source)
	}
	asked := s.Sys.Now()
	progress, _ := s.progress(ctx, s.mirror.ID)
	s.finishRound(ctx, progress)
	s.mark(ctx, progress, asked)
	return holds || s.round != nil && now.Sub(s.round.ReadAt) < roundPatience
}

// look begins a round, unless one waits, and copies the topics, ACLs and quotas.
func (s *steward) look(ctx context.Context, source Source) {
	round := &mirror.Round{ReadAt: s.Sys.Now()}
	begins := s.round == nil && s.mirror.CopiesGroups()
	stuck := s.round != nil && round.ReadAt.Sub(s.round.ReadAt) >= roundPatience
	round.Groups, s.problems[ofReading] = readGroups(ctx, source, s.mirror, false)
	var err error
	if round.Survey, err = s.survey(ctx, source); err != nil {
		s.problems[ofReading] = nil
		return
	}
	topics := s.topics()
	s.groups, s.uncopied = round.Groups, s.delivered.Lacking(round.Groups, topics)
	switch err := round.Check(topics); {
	case s.round != nil && s.round.Outdated(round.Survey):
		s.round = nil
	case begins && err != nil:
		s.problems[ofCopying] = []string{"the offsets of groups are not copied: " + err.Error()}
		stuck = round.ReadAt.Sub(s.lastRound) >= roundPatience
	case begins:
		s.round, s.lastRound = round, round.ReadAt
	}
	if stuck { // a group without any offset could not move, and might skip records after a failover
		progress, _ := s.progress(ctx, s.mirror.ID)
		s.commit(ctx, wire.CopyOffsets{ReadAt: round.ReadAt, Missing: true}, round.Commits(topics, progress, s.Sys.Now()))
	}
	s.problems[ofAccess] = s.copyAccess(ctx, source)
	s.problems[ofPromoted] = s.unfollowed(round.Survey)
}

// unfollowed describes the promoted topics that no mirror of this source has taken over again.
func (s *steward) unfollowed(found *mirror.Survey) []string {
	var topics []mirror.Local
	image := s.Sys.Image.Load()
	for _, m := range image.Mirrors() {
		if m.ClusterID == s.mirror.ClusterID {
			topics = append(topics, image.TopicsOfMirror(m.ID)...)
		}
	}
	return s.mirror.Unfollowed(topics, found)
}

// survey reads the source's topics, and adapts the local ones.
func (s *steward) survey(ctx context.Context, source Source) (*mirror.Survey, error) {
	mirrored := make(map[string]bool)
	for _, t := range s.topics() {
		mirrored[t.Name] = true
	}
	found, err := survey(ctx, source, s.mirror, func(topic string) bool { return mirrored[topic] || s.mirror.Covers(topic) }, true)
	s.problems[ofSource] = nil
	switch {
	case err == nil:
		s.problems[ofTopics] = s.syncTopics(ctx, s.mirror, found)
	case s.mirror.State != wire.MirrorPromoted: // afterwards, the operator may switch the source off
		s.problems[ofSource] = []string{mirror.Text(err)}
	}
	return found, err
}

// finishRound commits the offsets of the round once their records are here.
func (s *steward) finishRound(ctx context.Context, progress mirror.Progress) {
	if s.round == nil {
		return
	}
	topics, now := s.topics(), s.Sys.Now()
	if waiting := s.round.Waiting(topics, progress, now); waiting != "" {
		if now.Sub(s.round.ReadAt) >= roundPatience {
			s.problems[ofCopying] = []string{"the offsets of groups wait for their records: " + waiting}
		}
		return
	}
	clear(s.delivered) // the source may have deleted groups
	s.problems[ofCopying] = s.commit(ctx, wire.CopyOffsets{ReadAt: s.round.ReadAt}, s.round.Commits(topics, progress, now))
	if len(s.problems[ofCopying])+len(s.problems[ofReading]) == 0 && !s.round.Precedes(topics) {
		s.offsetsCopied = s.round.ReadAt
	}
	s.round = nil
}

// commit sends offsets to their coordinators, and returns the problems.
func (s *steward) commit(ctx context.Context, request wire.CopyOffsets, groups []mirror.Group) []string {
	results := s.copyOffsets(ctx, s.mirror, request, groups)
	for i, g := range results {
		if g.Problem == "" {
			s.delivered.Add(groups[i])
		}
	}
	s.uncopied = s.delivered.Lacking(s.groups, s.topics())
	return refusalsIn(results)
}

func refusalsIn(results []wire.MirroredGroup) (problems []string) {
	for _, g := range results {
		if g.Problem != "" {
			problems = append(problems, fmt.Sprintf("the offsets of group %.300q cannot be committed here: %s", g.Group, g.Problem))
		}
	}
	return problems
}

// tryOffsets returns the problems that a copy of the offsets for the holding topics would have. It writes nothing.
func (s *steward) tryOffsets(ctx context.Context, source Source) []string {
	groups, problems := readGroups(ctx, source, s.mirror, false)
	partitions := make(map[string]int)
	for _, t := range s.topics() {
		if t.State == wire.MirrorHolding {
			partitions[t.Name] = len(t.Partitions)
		}
	}
	for i, g := range groups {
		groups[i].Offsets = slices.DeleteFunc(g.Offsets, func(o wire.OffsetCommit) bool { return int(o.Partition) >= partitions[o.Topic] })
	}
	return append(problems, refusalsIn(s.copyOffsets(ctx, s.mirror, wire.CopyOffsets{Compare: true}, groups))...)
}

// promote promotes the holding topics, or returns what that waits for. It checks the source before and after the last
// copy of the offsets.
func (s *steward) promote(ctx context.Context, source Source) (waiting string) {
	var round mirror.Round
	var progress mirror.Progress
	var reached []mirror.Reached
	check := func() (waiting string) {
		asked := s.Sys.Now()
		var err error
		if round.Survey, err = s.survey(ctx, source); err != nil {
			s.promotion = mirror.Promotion{} // producers may be waiting for the source too
			return mirror.Text(err)
		}
		progress, _ = s.progress(ctx, s.mirror.ID)
		reached, waiting = s.promotion.Check(s.mirror, s.topics(), round.Survey, progress, asked, s.Sys.Now())
		s.schemas = s.awaitedSchemas(round.Survey, progress)
		return cmp.Or(s.schemas, waiting)
	}
	switch waiting := check(); {
	case s.promotion.Ready() && len(s.refusals) > 0:
		return s.refusals[0]
	case waiting != "":
		return waiting
	}
	var problems []string
	round.ReadAt = s.Sys.Now()
	round.Groups, problems = readGroups(ctx, source, s.mirror, false)
	if waiting := check(); waiting != "" { // as in every round, the survey must be newer than the offsets
		return waiting
	}
	holding := slices.DeleteFunc(s.topics(), func(t mirror.Local) bool { return t.State != wire.MirrorHolding })
	commits := round.Commits(holding, progress, s.Sys.Now())
	if s.refusals = slices.Concat(problems, s.commit(ctx, wire.CopyOffsets{ReadAt: round.ReadAt}, commits)); len(s.refusals) > 0 {
		return s.refusals[0]
	}
	if waiting := check(); waiting != "" {
		return waiting
	}
	// The promotion changes the mirror, and so ends this steward before the reply arrives.
	asking, cancel := context.WithTimeout(s.ctx, mirror.QuietTime)
	defer cancel()
	if err := s.Controller.AskForError(asking, metadata.MarkMirror{MirrorVersion: s.version, Reached: reached, Promote: true}); err != nil {
		return mirror.Text(err)
	}
	s.Sys.Logger.Info("mirrored topics promoted", "mirror", s.mirror.Name, "count", len(holding))
	return ""
}

// awaitedSchemas returns what a promotion waits for if this cluster serves schemas, or "".
func (s *steward) awaitedSchemas(found *mirror.Survey, progress mirror.Progress) string {
	image := s.Sys.Image.Load()
	if !image.Registry().Enabled {
		return ""
	}
	return s.mirror.AwaitedSchemas(image.TopicsOfMirror(s.mirror.ID), found, progress)
}

// mark notes in the metadata which partitions have caught up. Their next leaders begin with that knowledge.
func (s *steward) mark(ctx context.Context, progress mirror.Progress, asked time.Time) {
	var reached []mirror.Reached
	for _, t := range s.topics() {
		for i := range t.Partitions {
			p := progress.Of(t, i)
			if p == nil || p.FirstCopy || p.Stopped {
				continue
			}
			if at := asked.Add(-p.Behind); at.Sub(t.Partitions[i].CaughtUp.At) >= markInterval {
				reached = append(reached, mirror.Reached{TopicPartition: p.TopicPartition, LeaderEpoch: p.LeaderEpoch, Mark: mirror.Mark{At: at, End: p.End}})
			}
		}
	}
	for part := range slices.Chunk(reached, settings.MaxPartitionsPerRequest) {
		_ = s.Controller.AskForError(ctx, metadata.MarkMirror{MirrorVersion: s.version, Reached: part}) // after a failure, the marks are still due
	}
}
