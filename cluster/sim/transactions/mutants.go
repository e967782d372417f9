package transactions

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// Mutant names a deliberate bug, which disables one rule.
type Mutant = play.Mutant

// Mutants describes these mutants.
const (
	AnswerBeforeDecision      Mutant = "answer-before-decision-committed"
	MarkerBeforeDecision      Mutant = "marker-before-decision-committed"
	MarkerOfOlderCoordinator  Mutant = "marker-of-older-coordinator"
	RetriedMarkerRefused      Mutant = "retried-marker-refused"
	CompleteWithMarkerMissing Mutant = "complete-with-a-marker-missing"
	LoadForgetsPrepared       Mutant = "load-forgets-prepared"
	LSOPastOpen               Mutant = "lso-past-open"
	LSOPastUncommittedMarker  Mutant = "lso-past-uncommitted-marker"
	AbortNotIndexed           Mutant = "abort-not-indexed"
	CutKeepsIndex             Mutant = "cut-keeps-index"
	SnapshotForgetsOpen       Mutant = "snapshot-forgets-open"
	GuardSurvivesMarker       Mutant = "guard-survives-marker"
	RetryEndsNextTransaction  Mutant = "retry-ends-next-transaction"
	PendingOffsetsVisible     Mutant = "pending-offsets-visible"
	OffsetsInMarkerOrder      Mutant = "offsets-in-marker-order"
	StableFetchIgnoresPending Mutant = "stable-fetch-ignores-pending"
	AbortedRecordReplacesKey  Mutant = "aborted-record-replaces-key"
	MarkerCompactedBeforeData Mutant = "marker-compacted-before-data"

	NoHalt                     Mutant = "no-halt"
	HaltIgnoresMarkers         Mutant = "halt-ignores-markers"
	HaltSurvivesCoordinator    Mutant = "halt-survives-coordinator"
	ReplacedCoordinatorTrusted Mutant = "replaced-coordinator-trusted"
	ExpiredHaltConfirmed       Mutant = "expired-halt-confirmed"
	RepeatedHaltAdmitted       Mutant = "repeated-halt-admitted"
	HaltTooLong                Mutant = "halt-too-long"
	PositionsAfterRecords      Mutant = "positions-after-records"
	EndBeforeCaughtUp          Mutant = "end-before-caught-up"
	RestoreLeavesOpen          Mutant = "restore-leaves-open"
)

// Mutants has all mutants of this simulation.
var Mutants = play.Mutants[Profile]{
	{Name: AnswerBeforeDecision, Does: "a coordinator answers before its records are committed", Focus: moving},
	{Name: MarkerBeforeDecision, Does: "a coordinator sends markers before its decision is committed", Focus: moving},
	{Name: MarkerOfOlderCoordinator, Does: "a partition accepts the markers of an older coordinator", Focus: func(p *Profile) {
		moving(p)
		p.OldClients, p.Late, p.SlowClients, p.Writers, p.Processors, p.Exhausted = true, true, true, 3, 0, false
	}},
	{Name: RetriedMarkerRefused, Does: "a partition refuses a marker that it already has (KAFKA-19999)", Focus: func(p *Profile) {
		moving(p)
		p.Lossy, p.OldClients = true, false
	}},
	{Name: CompleteWithMarkerMissing, Does: "a transaction is complete before every partition has its marker"},
	{Name: LoadForgetsPrepared, Does: "a new coordinator does not send the markers of decided transactions", Focus: moving},
	{Name: LSOPastOpen, Does: "consumers read open transactions"},
	{Name: LSOPastUncommittedMarker, Does: "consumers read transactions whose marker is not committed", Focus: moving},
	{Name: AbortNotIndexed, Does: "consumers do not learn which transactions are aborted"},
	{Name: CutKeepsIndex, Does: "a truncated log still has the removed markers in its index of aborted transactions", Focus: func(p *Profile) {
		moving(p)
		p.FaultEvery, p.Writers, p.Processors, p.Pause = 100*time.Millisecond, 3, 0, 20*time.Millisecond
		p.Kill, p.Restart, p.PauseBroker, p.Crash, p.Zombies = false, false, false, false, false
		p.Topics, p.Tools, p.Compact, p.Expire = false, false, false, false
	}},
	{Name: SnapshotForgetsOpen, Does: "the snapshots of the producer state leave out open transactions", Focus: moving},
	{
		Name: GuardSurvivesMarker,
		Does: "a leader asks the coordinator about a batch, and appends the batch although its transaction has ended meanwhile",
		Focus: func(p *Profile) {
			p.OldClients, p.Lossy, p.Late = true, true, true
		},
	},
	{Name: RetryEndsNextTransaction, Does: "a late EndTxn ends the next transaction"},
	{Name: PendingOffsetsVisible, Does: "a new coordinator of groups treats the offsets of open transactions as committed"},
	{Name: OffsetsInMarkerOrder, Does: "offset commits take effect in the order in which their transactions end, not in the order of the log"},
	{Name: StableFetchIgnoresPending, Does: "a member begins at an offset that an open transaction is about to change", Focus: func(p *Profile) {
		p.Writers, p.Processors, p.SlowClients, p.Crash, p.Session = 1, 3, true, true, time.Second
	}},
	{
		Name:  AbortedRecordReplacesKey,
		Does:  "compaction removes a record because an aborted transaction has written a record with the same key",
		Focus: compacting,
	},
	{Name: MarkerCompactedBeforeData, Does: "compaction removes a marker before the records of its transaction", Focus: compacting},
	{Name: NoHalt, Does: "a cut does not halt the coordinators", Focus: cutting},
	{Name: HaltIgnoresMarkers, Does: "a coordinator confirms a halt while a commit lacks markers", Focus: func(p *Profile) {
		cutting(p)
		p.SlowAppends = true
	}},
	{Name: HaltSurvivesCoordinator, Does: "a coordinator confirms the release of its predecessor's halt", Focus: func(p *Profile) {
		cutting(p)
		p.Restart = true
	}},
	{Name: ReplacedCoordinatorTrusted, Does: "a cut does not check at its end that the coordinators have not moved", Focus: func(p *Profile) {
		cutting(p)
		p.CutMoves, p.SlowImages, p.Processors, p.Faults = true, true, 3, 20*time.Second
	}},
	{Name: ExpiredHaltConfirmed, Does: "a coordinator confirms the release of an expired halt", Focus: cuttingSlowly},
	{Name: RepeatedHaltAdmitted, Does: "a late copy of a halt begins the expired halt again", Focus: func(p *Profile) {
		cuttingSlowly(p)
		p.Late, p.Faults = true, 20*time.Second
	}},
	{Name: HaltTooLong, Does: "a halt delays commits for more than a second", Focus: cuttingSlowly},
	{Name: PositionsAfterRecords, Does: "a cut reads the positions of groups after the records", Focus: func(p *Profile) {
		cutting(p)
		p.Lossy, p.SlowCuts, p.Pause = true, 0, 200*time.Millisecond
	}},
	{Name: EndBeforeCaughtUp, Does: "a cut takes the high watermark of a new leader that has not caught up", Focus: func(p *Profile) {
		cutting(p)
		p.Move, p.SlowCuts = true, 0
	}},
	{Name: RestoreLeavesOpen, Does: "a restore does not abort the open transactions", Focus: cutting},
}

// mutateRequest gives a late EndTxn the epoch of the producer's next transaction.
func (c *coordinator) mutateRequest(q wire.TransactionRequest) wire.TransactionRequest {
	end, ok := q.(*wire.EndTransaction)
	if !ok || c.w.mutant != RetryEndsNextTransaction || end.Version < wire.TransactionV2 {
		return q
	}
	next := *end
	next.Identity.Epoch++
	if present := c.describe(end.ID); present.State == wire.TransactionOngoing && present.Identity == next.Identity {
		return &next
	}
	return q
}

// cutting enables cuts among busy clients. It disables the faults that make most cuts fail.
func cutting(p *Profile) {
	p.Cuts, p.SlowCuts, p.Writers, p.Pause, p.FaultEvery = true, 600*time.Millisecond, 3, 20*time.Millisecond, 300*time.Millisecond
	p.Kill, p.Move, p.Restart, p.PauseBroker, p.SlowAppends, p.Lossy, p.Refuse, p.SlowClients = false, false, false, false, false, false, false, false
	p.Crash, p.Zombies, p.Topics, p.Tools, p.Compact, p.Expire = false, false, false, false, false, false
}

func cuttingSlowly(p *Profile) {
	cutting(p)
	p.SlowCuts = 2 * wire.LongestHalt
}

func moving(p *Profile) { p.Move, p.Kill, p.SlowAppends = true, true, true }

func compacting(p *Profile) {
	moving(p)
	p.Compact, p.FaultEvery, p.Pause = true, 100*time.Millisecond, 20*time.Millisecond
	p.Kill, p.PauseBroker, p.Crash, p.Zombies, p.Topics, p.Expire = false, false, false, false, false, false
}
