//go:build mutants

package planted

import (
	"os"
	"time"
)

// bug is the name of the planted bug that is switched on, or empty.
var bug = os.Getenv("TROUPE_MUTANT")

// The switches, with the names of their bugs. The comments are in bugs.go.
var (
	AckBeforeISR      = is("ack-before-isr")
	AckBeforeFsync    = is("ack-before-fsync")
	ReadPastWatermark = is("read-past-watermark")
	FetchOffByOne     = is("fetch-off-by-one")
	LeaseNotChecked   = is("lease-not-checked")
	TruncateByOffset  = is("truncate-by-offset")

	DuplicateAppended       = is("duplicate-appended")
	DuplicateOffsetOffByOne = is("duplicate-offset-off-by-one")
	ProducersNotRecovered   = is("producers-not-recovered")
	ProducersNotReplicated  = is("producers-not-replicated")
	ProducerIDsReused       = is("producer-ids-reused")

	StableOffsetIgnoresOpen     = is("stable-offset-ignores-open")
	StableOffsetOffByOne        = is("stable-offset-off-by-one")
	AbortNotIndexed             = is("abort-not-indexed")
	SnapshotWithoutOpen         = is("snapshot-without-open")
	PartitionNotAdded           = is("partition-not-added")
	RepeatedMarkerRefused       = is("repeated-marker-refused")
	MarkerEpochNotChecked       = is("marker-epoch-not-checked")
	MarkerBeforeDecision        = is("marker-before-decision")
	DecisionAnsweredEarly       = is("decision-answered-early")
	PreparedNotLoaded           = is("prepared-not-loaded")
	CompletedWithMissingMarkers = is("completed-with-missing-markers")

	PendingOffsetsVisible = is("pending-offsets-visible")
	LastOffsetsNotLoaded  = is("last-offsets-not-loaded")
	OffsetsAnsweredEarly  = is("offsets-answered-early")

	HeadBeforeObjects = is("head-before-objects")
	SweepDuringBackup = is("sweep-during-backup")
)

// Pause sleeps, so that a fault can hit a broker between two steps.
func Pause() { time.Sleep(100 * time.Millisecond) }

// MarkersRepeated is not a bug. It is a fault that a correct partition must tolerate: all markers of transactions are sent
// again, after a short pause. The bug MarkerEpochNotChecked also turns on this fault.
var MarkersRepeated = is("markers-repeated")

// known is true if TROUPE_MUTANT names an existing bug.
var known bool

func is(name string) bool {
	known = known || name == bug
	return name == bug
}

func init() {
	if bug != "" && !known {
		panic("there is no planted bug " + bug + ", which TROUPE_MUTANT names")
	}
}
