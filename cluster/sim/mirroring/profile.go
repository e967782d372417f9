package mirroring

import (
	"math/rand/v2"
	"time"
)

// Profile has the settings that are drawn at random before a run.
type Profile struct {
	ProduceEvery    time.Duration // longest pause between two batches of a partition of the source
	DeleteRetention time.Duration // delete.retention.ms
	AnswerBytes     int           // limit for the answer to a fetch
	Transactions    bool
	Upgraded        bool // this cluster has counted its producer ids from 0
	Stragglers      bool // the source's producers continue after a planned promotion

	Faults     time.Duration // duration of the phase with faults
	FaultEvery time.Duration // average time between two faults

	// Faults of single messages and appends.
	Late, Lossy, Cut, FailingAppends bool
	// Elections at the source. They can lose records, leave the replaced leader running, and skip many epochs.
	SourceElections, Unclean, Replaced, Jump bool
	// Other events at the source. Grow adds topics and partitions. During an outage, only this cluster cannot reach the source.
	Compact, Retain, Grow, Recreate, Outage bool
	// Faults in this cluster. Stall stops replication, and Failover replaces the steward and the group coordinator.
	LocalElections, Stall, Failover bool
	// Actions of the operator during the faults. Move moves consumers, and Hold begins a planned promotion.
	Move, Pause, Hold, Force bool
}

func drawProfile(random *rand.Rand, focus Mutant) Profile {
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	p := Profile{
		ProduceEvery: pick(random, 500*time.Millisecond, time.Second, 3*time.Second), AnswerBytes: pick(random, 100, 300, 10_000),
		DeleteRetention: pick(random, 10*time.Second, 24*time.Hour), Transactions: !oneIn(3), Upgraded: oneIn(3), Stragglers: oneIn(2),

		Faults:     time.Duration(20+random.IntN(40)) * time.Second,
		FaultEvery: pick(random, 150*time.Millisecond, 400*time.Millisecond, time.Second),

		Late: oneIn(2), Lossy: oneIn(2), Cut: oneIn(2), FailingAppends: oneIn(3),
		SourceElections: !oneIn(3), Unclean: oneIn(3), Replaced: oneIn(2), Jump: oneIn(4),
		Compact: oneIn(2), Retain: oneIn(3), Grow: oneIn(2), Recreate: oneIn(5), Outage: oneIn(3),
		LocalElections: !oneIn(3), Stall: oneIn(3), Failover: oneIn(2),
		Move: oneIn(2), Pause: oneIn(4), Hold: oneIn(2), Force: oneIn(3),
	}
	Mutants.Focus(focus, &p)
	return p
}

// Stats counts what happened in a run, so that a test can check that the seeds covered every case.
type Stats struct {
	CopiedBatches, CopiedOffsets                 int64
	KeptOffsets                                  int64 // copies that were refused because the group has moved
	MissedDeletions                              int64 // tombstones and markers that had expired before the copy
	Restarts, StopsForLoss, StopsForDelay        int64
	PlannedPromotions                            int64
	Orphans                                      int64 // transactions that a forced promotion has aborted
	RepeatedBatches                              int64 // batches that a producer has sent to both clusters
	RestartedProducers, ConsumersSentBack        int64
	SourceElections, LocalElections, Recreations int64
	Timeouts, CutAnswers, FailedAppends          int64
	ReplacedAnswers                              int64 // answers of a replaced leader of the source
}
