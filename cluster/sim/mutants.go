package sim

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
)

// Mutant names a deliberate bug, which the simulation must detect. Each mutant disables one rule.
type Mutant = play.Mutant

// The names of the mutants. The variable Mutants below says what each of them does.
const (
	TruncateToHighWatermark     Mutant = "truncate-to-high-watermark"
	AcknowledgeFromPageCache    Mutant = "acknowledge-from-page-cache"
	CommitUnflushedLeader       Mutant = "commit-unflushed-leader"
	SameEpochResume             Mutant = "same-epoch-resume"
	NoEpochStartCheck           Mutant = "no-epoch-start-check"
	CountPendingISR             Mutant = "count-pending-isr"
	IgnorePendingISR            Mutant = "ignore-pending-isr"
	SmallISRCommits             Mutant = "small-isr-commits"
	SyncWithoutGeneration       Mutant = "sync-without-generation"
	AcknowledgeOwnEnd           Mutant = "acknowledge-own-end"
	WatermarkToOwnEnd           Mutant = "watermark-to-own-end"
	JoinByLogEnd                Mutant = "join-by-log-end"
	TruncateAfterMatching       Mutant = "truncate-after-matching"
	TruncateByOffsetOnly        Mutant = "truncate-by-offset-only"
	ObeyLowerEpoch              Mutant = "obey-lower-epoch"
	RestartEmptiesELR           Mutant = "restart-empties-elr"
	RejectionClearsPending      Mutant = "rejection-clears-pending"
	EpochOnlyForChanges         Mutant = "epoch-only-for-changes"
	FenceFromStaleImage         Mutant = "fence-from-stale-image"
	OlderPartitionEpoch         Mutant = "older-partition-epoch"
	StaleISRProposal            Mutant = "stale-isr-proposal"
	WipeUnnoticed               Mutant = "wipe-unnoticed"
	RebootUnnoticed             Mutant = "reboot-unnoticed"
	IgnoreRun                   Mutant = "ignore-run"
	JoinBeforeImage             Mutant = "join-before-image"
	DuplicateAcknowledgedAtOnce Mutant = "duplicate-acknowledged-at-once"
	RefillInServedEpoch         Mutant = "refill-in-served-epoch"
	SilentBrokerLeads           Mutant = "silent-broker-leads"
	EligibleBesideLeader        Mutant = "eligible-beside-leader"
	LeaderlessEmptiesELR        Mutant = "leaderless-empties-elr"
	ServeWithoutLease           Mutant = "serve-without-lease"
	StopWithoutLease            Mutant = "stop-without-lease"
	CountByArrival              Mutant = "count-by-arrival"
	AskISROnly                  Mutant = "ask-isr-only"
	AskCommittedOnly            Mutant = "ask-committed-only"
	OlderCopyUnnoticed          Mutant = "older-copy-unnoticed"
	ElectWithoutComparing       Mutant = "elect-without-comparing"
	LostStartKept               Mutant = "lost-start-kept"
)

// Mutants has all mutants of this simulation.
var Mutants = play.Mutants[Profile]{
	{Name: TruncateToHighWatermark, Does: "a follower truncates its log to its high watermark (KIP-101)"},
	{Name: AcknowledgeFromPageCache, Does: "a follower acknowledges records that it has not flushed", Focus: losingPower},
	{Name: CommitUnflushedLeader, Does: "the leader regards its own records as flushed as soon as it has appended them", Focus: losingPower},
	{Name: SameEpochResume, Does: "a restarted broker continues in its old incarnation and leader epochs (KAFKA-10527)", Focus: func(p *Profile) {
		p.Kill, p.Wipe = true, false
	}},
	{Name: NoEpochStartCheck, Does: "a follower joins the ISR without all records that the leader had at the start of the leader epoch"},
	{Name: CountPendingISR, Does: "a replica counts for min.insync.replicas before the controller has added it to the ISR"},
	{Name: IgnorePendingISR, Does: "the high watermark rises above the log end of a replica that the leader has proposed for the ISR"},
	{Name: SmallISRCommits, Does: "an ISR smaller than min.insync.replicas commits records (KIP-966)"},
	{Name: SyncWithoutGeneration, Does: "a replica regards its log as flushed because of a sync that began before a truncation", Focus: func(p *Profile) {
		*p = withoutFaults(p)
		p.Producers, p.FaultEvery, p.LateCallbacks, p.SlowDisks = 5, 300*time.Millisecond, true, true
		p.FalseHints, p.CutOff, p.Failover = true, true, true
	}},
	{Name: AcknowledgeOwnEnd, Does: "in its reply to an Append, a follower also acknowledges later records that it already had"},
	{Name: WatermarkToOwnEnd, Does: "a follower applies the leader's high watermark before its log is known to match the leader's log"},
	{Name: JoinByLogEnd, Does: "a follower joins the ISR once its log end is high enough, although its flushed offset is not", Focus: losingPower},
	{Name: TruncateAfterMatching, Does: "a follower accepts a Truncate although its log already matches the leader's log", Focus: hostile},
	{Name: TruncateByOffsetOnly, Does: "a Truncate does not remove records of epochs that the leader does not have (KIP-279)", Focus: func(p *Profile) {
		*p = withoutFaults(p)
		p.MinISR, p.Producers, p.FaultEvery = 3, 5, 300*time.Millisecond // so that many appended records are not committed
		p.Kill, p.Pause, p.CutOff, p.Failover, p.Partition = true, true, true, true, true
	}},
	{Name: ObeyLowerEpoch, Does: "a follower accepts messages from a leader of a lower epoch", Focus: func(p *Profile) {
		*p = withoutFaults(p)
		p.Producers, p.FaultEvery, p.CutOff, p.Partition, p.SlowImages = 5, time.Second, true, true, true
	}},
	{Name: RestartEmptiesELR, Does: "a restarted broker leaves the ELR", Focus: func(p *Profile) { p.Kill = true }},
	{Name: RejectionClearsPending, Does: "the leader drops a rejected proposal although the partition epoch has not risen", Focus: func(p *Profile) {
		p.HoldProposals, p.FalseHints, p.CutOff = true, true, true
	}},
	{
		Name: EpochOnlyForChanges,
		Does: "the controller raises a partition epoch only if the leader, the leader epoch, the ISR or the ELR also changes",
		Focus: func(p *Profile) {
			p.HoldProposals, p.Kill = true, true
		},
	},
	{Name: FenceFromStaleImage, Does: "the controller fences a broker with a decision that is based on an old image"},
	{Name: OlderPartitionEpoch, Does: "the controller accepts a proposal for an older partition epoch"},
	{
		Name: StaleISRProposal,
		Does: "an ISR proposal names the present incarnation of a broker, although only an earlier one has acknowledged the records (KIP-903)",
		Focus: func(p *Profile) {
			wiping(p)
			// With these settings, a message with a follower's offsets can arrive after the follower has lost its disk.
			p.Hostile, p.FaultEvery = true, time.Second
		},
	},
	{Name: WipeUnnoticed, Does: "a replaced disk keeps the directory id of the old disk", Focus: wiping},
	{Name: RebootUnnoticed, Does: "a machine that lost power keeps its boot id", Focus: func(p *Profile) { p.Power, p.Replicated = true, true }},
	{Name: IgnoreRun, Does: "a follower accepts messages for an earlier run of its actor", Focus: func(p *Profile) {
		p.Hostile, p.ActorRestart, p.FalseHints, p.Producers, p.FaultEvery = true, true, true, 4, 300*time.Millisecond
		p.Wipe, p.Power, p.Unclean, p.Pause = false, false, false, false
	}},
	{Name: JoinBeforeImage, Does: "a follower joins the ISR before the image of its broker has reached the leader epoch", Focus: func(p *Profile) {
		*p = withoutFaults(p)
		p.Brokers, p.MinISR, p.Producers, p.FaultEvery = 4, 1, 3, 100*time.Millisecond
		p.Reassign, p.SlowImages = true, true
	}},
	{Name: DuplicateAcknowledgedAtOnce, Does: "the leader acknowledges a repeated batch before the first copy is committed"},
	{Name: RefillInServedEpoch, Does: "a damaged replica truncates its log in a leader epoch in which it has already led or followed", Focus: func(p *Profile) {
		*p = withoutFaults(p)
		p.Producers, p.FaultEvery, p.Damage, p.Kill, p.Pause, p.SlowImages, p.Partition = 3, 100*time.Millisecond, true, true, true, true, true
	}},
	{Name: SilentBrokerLeads, Does: "a new controller elects a broker that has not sent it a heartbeat yet", Focus: dyingTogether},
	{
		Name: EligibleBesideLeader,
		Does: "a replica that leaves the ISR joins the ELR although the leader can commit records without it",
		Focus: func(p *Profile) {
			p.Replicas, p.MinISR, p.Kill, p.FaultEvery = 2, 1, true, 300*time.Millisecond
		},
	},
	{Name: LeaderlessEmptiesELR, Does: "the controller empties the ELR of a partition that has no leader", Focus: dyingTogether},
	{
		Name:  ServeWithoutLease,
		Does:  "a leader without a lease answers clients although its possible successors have not confirmed that it still leads",
		Focus: isolating,
	},
	{
		Name: StopWithoutLease,
		Does: "a leader without a lease answers no clients although its possible successors confirm that it still leads",
		Focus: func(p *Profile) {
			p.NoController = true
		},
	},
	{Name: CountByArrival, Does: "a leader without a lease counts the age of a confirmation from the reply, not from the request", Focus: func(p *Profile) {
		isolating(p)
		p.Hostile, p.CutOff, p.Kill = true, true, false
	}},
	{Name: AskISROnly, Does: "a leader without a lease does not ask the members of the ELR", Focus: func(p *Profile) {
		isolating(p)
		p.MinISR = 3
	}},
	{Name: AskCommittedOnly, Does: "a leader without a lease does not ask the replicas that it has proposed for the ISR", Focus: func(p *Profile) {
		*p = withoutFaults(p)
		// With these settings, the leader can be alone in the ISR, and learn late that the controller has added another replica.
		p.Replicas, p.MinISR, p.FaultEvery, p.Kill, p.IsolateAtJoin = 2, 1, 3*time.Second, true, true
	}},
	{Name: OlderCopyUnnoticed, Does: "a broker registers with an older copy of its disk as if it were the newest", Focus: goingBack},
	{Name: ElectWithoutComparing, Does: "the controller elects a restarted replica from the ELR without comparing logs", Focus: goingBack},
	{Name: LostStartKept, Does: "a replica that has lost its oldest records joins the ISR without them", Focus: func(p *Profile) {
		*p = withoutFaults(p)
		p.LoseOldest = true
	}},
}

// goingBack replaces disks by older copies, also while all brokers are down.
func goingBack(p *Profile) {
	*p = withoutFaults(p)
	p.FaultEvery, p.GoBack, p.Kill, p.Outage = time.Second, true, true, true
}

// withoutFaults returns a profile with the times and producers of p, and with no kind of fault enabled.
func withoutFaults(p *Profile) Profile {
	return Profile{
		Brokers: 3, Partitions: 1, Replicas: 3, MinISR: 2, Producers: p.Producers,
		Faults: p.Faults, Calm: p.Calm, MaxLag: p.MaxLag, Window: p.Window, FaultEvery: p.FaultEvery,
	}
}

// dyingTogether kills all brokers at the same time, in a cluster where one replica can commit alone.
func dyingTogether(p *Profile) {
	*p = withoutFaults(p)
	p.Replicas, p.MinISR, p.Outage = 2, 1, true
}

// isolating disconnects leaders from the controller and the other brokers, so that other leaders are elected.
func isolating(p *Profile) {
	*p = withoutFaults(p)
	p.FaultEvery, p.Isolate, p.Kill = time.Second, true, true
}

func losingPower(p *Profile) { p.Power, p.Replicated = true, false }
func hostile(p *Profile)     { p.Hostile = true }
func wiping(p *Profile)      { p.Wipe, p.ChangeMinISR, p.MinISR = true, false, 2 }
