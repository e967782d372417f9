package shares

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/share"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// Mutant names a deliberate bug, which disables one rule.
type Mutant = play.Mutant

// The names of the mutants. The variable Mutants says what each of them does.
const (
	StateLostAtMove       Mutant = "state-lost-at-move"
	AnswersBeforeCommit   Mutant = "answers-before-commit"
	AbortedDelivered      Mutant = "aborted-delivered"
	AcceptsFormerLock     Mutant = "accepts-former-lock"
	AnswersBeforeWrite    Mutant = "answers-before-write"
	PassesLimit           Mutant = "passes-limit"
	IgnoresFailedWrite    Mutant = "ignores-failed-write"
	ForgetsDeliveries     Mutant = "forgets-deliveries"
	LockNeverExpires      Mutant = "lock-never-expires"
	PassesReleased        Mutant = "passes-released"
	ArchivesWithoutCopy   Mutant = "archives-without-copy"
	AcceptsOldLeader      Mutant = "accepts-old-leader"
	AcceptsOldState       Mutant = "accepts-old-state"
	CheckpointSkipsStates Mutant = "checkpoint-skips-states"
)

// Mutants has all mutants of this simulation.
var Mutants = play.Mutants[Profile]{
	{Name: StateLostAtMove, Does: "a new leader knows only the start offset", Focus: moving},
	{Name: AnswersBeforeCommit, Does: "the share coordinator answers before its records are committed", Focus: moving},
	{Name: AbortedDelivered, Does: "members with read_committed get records of aborted transactions", Focus: transactional},
	{Name: AcceptsFormerLock, Does: "an acknowledgement counts although the member has lost the record", Focus: slow},
	{Name: AnswersBeforeWrite, Does: "a leader answers before the share coordinator has stored the change", Focus: moving},
	{Name: PassesLimit, Does: "members get records above the last stable offset", Focus: transactional},
	{Name: IgnoresFailedWrite, Does: "a leader treats a failed write as committed", Focus: moving},
	{Name: ForgetsDeliveries, Does: "the state does not say how often a record was delivered", Focus: failing},
	{Name: LockNeverExpires, Does: "a record stays with a member that has crashed", Focus: slow},
	{Name: PassesReleased, Does: "the start offset passes records that must be delivered again", Focus: failing},
	{Name: ArchivesWithoutCopy, Does: "a leader archives dead letters that are not in the dead letter topic", Focus: dying},
	{Name: AcceptsOldLeader, Does: "a leader that was replaced can still change the state", Focus: moving},
	{Name: AcceptsOldState, Does: "after a reset, a leader still writes what it knew before", Focus: resetting},
	{Name: CheckpointSkipsStates, Does: "a checkpoint deletes the log together with the new snapshots", Focus: moving},
}

// mutateConfig returns the settings with which a leader opens its window.
func (w *World) mutateConfig() share.Config {
	config := w.config
	switch w.mutant {
	case LockNeverExpires:
		config.LockDuration = 24 * time.Hour
	case ArchivesWithoutCopy:
		config.DeadLetters = false
	default:
	}
	return config
}

// mutateWrite changes a write of the window on its way to the share coordinator.
func (l *leader) mutateWrite(q *wire.WriteShareState) {
	switch l.w.mutant {
	case ForgetsDeliveries:
		for i := range q.Batches {
			q.Batches[i].Deliveries = 0
		}
	case PassesReleased:
		for _, b := range q.Batches {
			if b.First == q.StartOffset && b.State == wire.ShareAvailable {
				q.StartOffset = b.Last + 1
			}
		}
	case AcceptsOldLeader:
		q.LeaderEpoch = max(q.LeaderEpoch, l.ledger.leader)
	case AcceptsOldState:
		q.StateEpoch = l.ledger.epoch
	default:
	}
}

func moving(p *Profile) {
	p.Move, p.Kill, p.Slow, p.Lossy, p.SlowMembers, p.FaultEvery = true, true, true, true, true, 100*time.Millisecond
	p.Members = max(p.Members, 2)
}

func resetting(p *Profile) {
	moving(p)
	p.Reset, p.Late = true, true
}

func transactional(p *Profile) { p.Committed, p.Transactions = true, true }

func slow(p *Profile) {
	p.SlowMembers, p.Crash, p.Members, p.Lock = true, true, 4, 300*time.Millisecond
}

func dying(p *Profile) {
	failing(p)
	p.DeadLetters, p.Failures = true, true
}

func failing(p *Profile) {
	moving(p)
	p.Poison, p.Deliveries, p.Retry = true, 2, 0
}
