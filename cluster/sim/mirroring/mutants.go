package mirroring

import (
	"math"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// Mutant names a deliberate bug, which disables one rule.
type Mutant = play.Mutant

// The mutants. They change the input or the effects of the rules, which have no code for them.
const (
	OwnOffsets               Mutant = "own-offsets"
	NoComparisonHere         Mutant = "no-comparison-here"
	NoComparisonAtSource     Mutant = "no-comparison-at-source"
	FollowsByName            Mutant = "follows-by-name"
	GapInsteadOfRestart      Mutant = "gap-instead-of-restart"
	LeaderResetsAlone        Mutant = "leader-resets-alone"
	StartPassesSource        Mutant = "start-passes-source"
	LateTombstoneIgnored     Mutant = "late-tombstone-ignored"
	NoAccounting             Mutant = "no-accounting"
	OnlyFirstLeaderAborts    Mutant = "only-first-leader-aborts"
	AdmitsBeforeAborts       Mutant = "admits-before-aborts"
	IDsFromZero              Mutant = "ids-from-zero"
	OldBlockKept             Mutant = "old-block-kept"
	SharedIDsAdmitted        Mutant = "shared-ids-admitted"
	ProducersForgotten       Mutant = "producers-forgotten"
	LateAppendAccepted       Mutant = "late-append-accepted"
	EpochsIgnoreSource       Mutant = "epochs-ignore-source"
	OrdinaryEpochEnds        Mutant = "ordinary-epoch-ends"
	FollowerIgnoresPromotion Mutant = "follower-ignores-promotion"
	OffsetsKeepEpoch         Mutant = "offsets-keep-epoch"
	OffsetsBeforeInput       Mutant = "offsets-before-input"
	OffsetsBeforeOutput      Mutant = "offsets-before-output"
	OverwritesMovedGroup     Mutant = "overwrites-moved-group"
	PromotesAtLogEnd         Mutant = "promotes-at-log-end"
	AddedPartitionMissed     Mutant = "added-partition-missed"
	ForceWaitsForSteward     Mutant = "force-waits-for-steward"
)

// Mutants has all mutants of this simulation.
var Mutants = play.Mutants[Profile]{
	{Name: OwnOffsets, Does: "the leader gives mirrored batches its own offsets", Focus: compacting},
	{Name: NoComparisonHere, Does: "a new leader does not compare its log with the source", Focus: losing},
	{Name: NoComparisonAtSource, Does: "the logs are not compared after an election at the source", Focus: losing},
	{Name: FollowsByName, Does: "a topic that the source has created again is followed", Focus: recreating},
	{Name: GapInsteadOfRestart, Does: "the mirror leaves a gap when the source's retention has passed it", Focus: retaining},
	{Name: LeaderResetsAlone, Does: "a leader restarts its partition without the controller", Focus: retaining},
	{Name: StartPassesSource, Does: "the log start passes the source's", Focus: retaining},
	{Name: LateTombstoneIgnored, Does: "a mirror continues after delete.retention.ms", Focus: compacting},
	{Name: NoAccounting, Does: "mirrored batches do not change the state of the producers", Focus: forcing},
	{Name: OnlyFirstLeaderAborts, Does: "only the first leader after a promotion aborts transactions", Focus: forcing},
	{Name: AdmitsBeforeAborts, Does: "a leader accepts batches before it has aborted the source's transactions", Focus: forcing},
	{Name: IDsFromZero, Does: "both clusters count their producer ids from 0", Focus: founded},
	{Name: OldBlockKept, Does: "a broker hands out producer ids from before the mirror", Focus: upgraded},
	{Name: SharedIDsAdmitted, Does: "a promoted topic accepts producer ids from before the mirror", Focus: upgraded},
	{Name: ProducersForgotten, Does: "a promotion removes the state of the source's producers", Focus: founded},
	{Name: LateAppendAccepted, Does: "a leader accepts mirrored batches from an earlier epoch", Focus: forcing},
	{Name: EpochsIgnoreSource, Does: "the local leader epochs do not depend on the source's"},
	{Name: OrdinaryEpochEnds, Does: "the source's epochs end at the log start"},
	{Name: FollowerIgnoresPromotion, Does: "on a follower, the source's epochs do not end at the promotion offset", Focus: forcing},
	{Name: OffsetsKeepEpoch, Does: "a copied offset has the source's leader epoch", Focus: straggling},
	{Name: OffsetsBeforeInput, Does: "a copied offset can be ahead of the records that its group reads", Focus: stalling},
	{Name: OffsetsBeforeOutput, Does: "a copied offset can be ahead of the records that its group has written", Focus: stalling},
	{Name: OverwritesMovedGroup, Does: "a copied offset replaces a local commit"},
	{Name: PromotesAtLogEnd, Does: "a planned promotion does not wait for the followers", Focus: stalling},
	{Name: AddedPartitionMissed, Does: "a planned promotion ignores new partitions", Focus: stalling},
	{Name: ForceWaitsForSteward, Does: "a forced promotion needs the source", Focus: forcing},
}

func compacting(p *Profile) { p.Compact, p.Outage, p.DeleteRetention = true, true, 10*time.Second }
func losing(p *Profile) {
	p.SourceElections, p.Unclean, p.LocalElections, p.Outage = true, true, true, true
}
func recreating(p *Profile) { p.Recreate, p.Outage = true, true }
func retaining(p *Profile)  { p.Retain, p.Outage, p.LocalElections, p.Stall = true, true, true, true }
func founded(p *Profile)    { p.Upgraded = false }
func upgraded(p *Profile)   { p.Upgraded = true }
func stalling(p *Profile)   { p.Hold, p.Stall, p.Grow, p.Force = true, true, true, false }

func forcing(p *Profile) {
	p.Force, p.Transactions, p.LocalElections, p.Late = true, true, true, true
}

func straggling(p *Profile) {
	p.Hold, p.Stragglers, p.SourceElections, p.Jump, p.Force, p.Move, p.Faults = true, true, true, true, false, false, time.Minute
}

func (p *puller) mutateLocation(s *mirror.Survey) {
	r, place := p.replica, p.replica.cursor.Place()
	for _, t := range s.Topics {
		if p.mutant == FollowsByName && t.Name == place.Topic && t.ID != place.ID {
			place.ID = t.ID
			r.cursor = mirror.NewCursor(place, r.state(), r.mirrorLog())
		}
	}
}

func (p *puller) mutateAnswer(f mirror.Fetch, a *mirror.Fetched) {
	r, comparing := p.replica, p.replica.cursor.Step() == mirror.Comparing
	source := r.partition.source
	skips := p.mutant == NoComparisonHere && !p.hasCopied || p.mutant == NoComparisonAtSource && p.hasCopied
	switch {
	case p.mutant == GapInsteadOfRestart && f.Offset < source.start:
		f.Offset, f.LastEpoch = source.start, wire.NoEpoch
		*a = p.fetch(f)
	case p.mutant == NoComparisonAtSource && a.Diverging != nil && !comparing:
		f.LastEpoch = wire.NoEpoch
		*a = p.fetch(f)
	case skips && comparing && r.end == f.Offset+1:
		*a = mirror.Fetched{End: r.end, Batches: encode([]*batch{r.last().at(r.last().BaseOffset, wire.NoEpoch)}, 0)}
	}
	p.hasCopied = p.hasCopied || !comparing
}

func (s *steward) mutateSurvey(survey *mirror.Survey) {
	for i := range survey.Topics {
		t := &survey.Topics[i]
		if local := s.image.Mirrored(t.ID); s.mutant == AddedPartitionMissed && local != nil && local.State == wire.MirrorHolding {
			t.Partitions = t.Partitions[:min(len(t.Partitions), len(local.Partitions))]
		}
		for j := 0; s.mutant == EpochsIgnoreSource && j < len(t.Partitions); j++ {
			t.Partitions[j].Leader.LeaderEpoch = 0
		}
	}
}

func (s *steward) mutateProgress(progress mirror.Progress) {
	if s.mutant == OffsetsBeforeInput {
		for _, p := range progress {
			p.LastStable = math.MaxInt64
		}
	}
}
