package wire

import "time"

// TierStatus describes the tiered storage of a partition.
type TierStatus struct {
	Start, End  Offset // the store has the records in this range
	RemoteBytes int64
	Objects     int64 // number of data objects

	// Only the leader knows the fields below.
	LocalStart     Offset
	LocalBytes     int64         // size of the log on the leader's disk
	PendingBytes   int64         // size of the records on disk that are not uploaded
	LagBytes       int64         // size of those among them that should be uploaded by now
	LagSegments    int64         // number of segments with such records
	Lag            time.Duration // how long the oldest such record has waited; 0 without one
	GarbageBytes   int64         // size of the objects that wait for their deletion
	GarbageObjects int64
	Stall          TierStall
	Problem        string // the error that causes the stall, or ""
	FetchProblem   string // the error of a download in the last minute, or ""
}

// TierStall is the reason why a leader does not upload.
type TierStall string

// The reasons for a stall.
const (
	TierRuns         TierStall = ""
	TierCopyDisabled TierStall = "disabled"    // remote.log.copy.disable
	TierTransaction  TierStall = "transaction" // an open transaction holds the last stable offset back
	TierThrottled    TierStall = "throttled"   // remote.log.manager.copy.max.bytes.per.second
	TierStore        TierStall = "store"       // the store fails, is slow, or is not configured on the leader
	TierController   TierStall = "controller"  // no controller accepts the upload
	TierLog          TierStall = "log"         // the leader cannot read its log
)
