package sim

import (
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// The names of the mutants of RunTiering. The variable TieringMutants says what each of them does.
const (
	HeadBeforePut            Mutant = "head-before-put"
	UploadFromSegmentBase    Mutant = "upload-from-segment-base"
	HeadOfOldLeader          Mutant = "head-of-old-leader"
	HeadForOldSequence       Mutant = "head-for-old-sequence"
	UploadUncommitted        Mutant = "upload-uncommitted"
	RemovalBeforeCommit      Mutant = "removal-before-commit"
	RecoveryKeepsHead        Mutant = "recovery-keeps-head"
	UncleanLeaderWins        Mutant = "unclean-leader-wins"
	OnlyOffsetsCompared      Mutant = "only-offsets-compared"
	TrimAnswersEarly         Mutant = "trim-answers-early"
	RestartTakesLocalStart   Mutant = "restart-takes-local-start"
	BytesCountTwice          Mutant = "bytes-count-twice"
	UploadUnstable           Mutant = "upload-unstable"
	OnlyAbortsWithMarker     Mutant = "only-aborts-with-marker"
	OnlyLocalEpochs          Mutant = "only-local-epochs"
	FailedDownloadOutOfRange Mutant = "failed-download-out-of-range"
	ResetWithoutProducers    Mutant = "reset-without-producers"
	EmptyLogBeforeProducers  Mutant = "empty-log-before-producers"
	SweepIgnoresSequence     Mutant = "sweep-ignores-sequence"
	SweepIgnoresBackups      Mutant = "sweep-ignores-backups"
	SweepDuringBackup        Mutant = "sweep-during-backup"
	DroppedTierForgotten     Mutant = "dropped-tier-forgotten"
	SameKeysAgain            Mutant = "same-keys-again"
)

// TieringMutants has all mutants of RunTiering.
var TieringMutants = play.Mutants[TieringProfile]{
	{Name: HeadBeforePut, Does: "a leader proposes a head before it has put the objects"},
	{Name: UploadFromSegmentBase, Does: "an upload begins with the segment that contains the tier end"},
	{Name: HeadOfOldLeader, Does: "the controller accepts a head from a replaced leader", Focus: diverging},
	{Name: HeadForOldSequence, Does: "the controller accepts a proposal that replaces an older head", Focus: diverging},
	{Name: UploadUncommitted, Does: "a leader uploads records above the high watermark"},
	{Name: RemovalBeforeCommit, Does: "a leader removes segments once it has put their records"},
	{Name: RecoveryKeepsHead, Does: "the old head stays after a recovery", Focus: func(p *TieringProfile) {
		p.Recover, p.Trim = true, true
	}},
	{Name: UncleanLeaderWins, Does: "a leader does not compare its log with the tier", Focus: diverging},
	{Name: OnlyOffsetsCompared, Does: "a leader compares only the end of its log with the tier", Focus: diverging},
	{Name: TrimAnswersEarly, Does: "DeleteRecords is answered before the head is committed"},
	{Name: RestartTakesLocalStart, Does: "a restarted leader takes its local start for the log start"},
	{Name: BytesCountTwice, Does: "retention counts the bytes twice that both tiers have"},
	{Name: UploadUnstable, Does: "a leader uploads records above the last stable offset"},
	{Name: OnlyAbortsWithMarker, Does: "an object lists only the aborted transactions whose markers it has"},
	{Name: OnlyLocalEpochs, Does: "a manifest lacks the epochs below the local start"},
	{Name: FailedDownloadOutOfRange, Does: "a failed download gives OFFSET_OUT_OF_RANGE"},
	{Name: ResetWithoutProducers, Does: "a follower that skips the tier gets no producers"},
	{Name: EmptyLogBeforeProducers, Does: "the empty log of a follower is durable before its producers", Focus: func(p *TieringProfile) {
		p.Profile, p.Switch, p.Recover = withoutFaults(&p.Profile), false, false
		p.Power, p.Wipe, p.SlowDisks, p.FaultEvery = true, true, true, time.Second
	}},
	{Name: SweepIgnoresSequence, Does: "the sweeper deletes every object that its head does not name"},
	{Name: SweepIgnoresBackups, Does: "the sweepers delete the objects of complete backups"},
	{Name: SweepDuringBackup, Does: "the sweepers go on while a backup runs"},
	{Name: DroppedTierForgotten, Does: "a dropped tier is forgotten after its first sweep"},
	{Name: SameKeysAgain, Does: "a new tier has the keys of the dropped one", Focus: func(p *TieringProfile) {
		p.Switch, p.Transactions = true, false
	}},
}

// diverging lets single replicas commit records that the next leader lacks.
func diverging(p *TieringProfile) {
	p.Profile = withoutFaults(&p.Profile)
	p.Replicas, p.MinISR, p.Producers, p.MaxLag, p.FaultEvery = 2, 1, 3, time.Second, time.Second
	p.Unclean, p.Kill, p.Partition, p.CutOff, p.HoldProposals = true, true, true, true, true
}

// mutateCommand makes an outdated proposal pass a check of the controller.
func (t *tiers) mutateCommand(cmd metadata.Command) metadata.Command {
	c, ok := cmd.(metadata.AdvanceTier)
	switch img := t.w.controller.speculative; {
	case !ok:
		return cmd
	case t.w.mutant == HeadOfOldLeader:
		state, _ := img.Partition(c.Topic, c.Partition)
		c.Broker, c.LeaderEpoch = state.Leader, state.LeaderEpoch
	case t.w.mutant == HeadForOldSequence:
		head, _ := img.Tier(c.TopicPartition)
		c.Proposal.Previous, c.Proposal.Next.Sequence = head.Sequence, max(c.Proposal.Next.Sequence, head.Sequence+1)
	}
	return c
}

// mutateSurvey reports whether it has replaced the first proposal of a leader.
func (v *visit) mutateSurvey(p *tier.Proposal) bool {
	switch {
	case v.w.mutant == RecoveryKeepsHead && v.head.Doubted:
		*p = v.head.Propose()
		p.Next.Doubted = false
	case v.w.mutant == RestartTakesLocalStart && v.process.incarnation > 1 && !v.head.Doubted:
		*p = v.head.Propose()
		p.Next.Start = v.localStart()
	default:
		return false
	}
	return true
}

// mutateRange changes the offsets of an upload.
func (v *visit) mutateRange(from, to wire.Offset) (_, _ wire.Offset) {
	switch r := v.replica; {
	case v.w.mutant == UploadFromSegmentBase && from < to:
		from = r.sealedBelow(from)
	case v.w.mutant == UploadUncommitted:
		to = r.due(from, min(r.log.cache.end, r.producers.Unstable(r.watermark)))
	case v.w.mutant == UploadUnstable:
		to = r.due(from, v.watermark)
	}
	return from, to
}

func (v *visit) mutateObject(data *object, end wire.Offset) {
	if v.w.mutant != OnlyAbortsWithMarker {
		return
	}
	for i, c := range data.chunks {
		data.chunks[i].aborted = slices.DeleteFunc(c.aborted, func(a abortedTransaction) bool { return a.marker >= end })
	}
}

// mutateExtension runs before the puts of an upload.
func (v *visit) mutateExtension(x *tier.Extension) {
	switch v.w.mutant {
	case HeadBeforePut:
		v.process.commandTier(metadata.AdvanceTier{TierLeader: v.process.tierLeader(v.partition, v.epoch), Proposal: x.Proposal}, func() {})
	case OnlyLocalEpochs:
		first := x.Manifest.EpochAt(v.localStart())
		x.Manifest.Epochs = slices.DeleteFunc(x.Manifest.Epochs, func(e tier.EpochStart) bool { return e.Epoch < first })
	default:
	}
}

// mutateSweep returns the head by which the sweeper judges objects.
func (v *visit) mutateSweep() tier.Head {
	head := v.head
	if v.w.mutant == SweepIgnoresSequence {
		head.Sequence = math.MaxInt32
	}
	return head
}
