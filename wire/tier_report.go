package wire

import "time"

// Stalled reports whether a fault stops the upload. A limit that an operator has set is no fault. Neither is a
// short wait for a transaction or for the store.
func (s *TierStatus) Stalled() bool {
	intended := s.Stall == TierRuns || s.Stall == TierCopyDisabled || s.Stall == TierThrottled
	return !intended && (s.Problem != "" || s.Lag >= time.Minute)
}

// Text returns a few words about an upload, for a table.
func (s TierStall) Text() string {
	switch s {
	case TierRuns:
		return "ok"
	case TierTransaction:
		return "waits for a transaction"
	case TierStore:
		return "waits for the store"
	case TierController:
		return "waits for the controller"
	case TierLog:
		return "waits for the disk"
	default:
		return string(s)
	}
}

// TierTotals sums up tiered partitions.
type TierTotals struct {
	RemoteBytes int64
	Lag         time.Duration // the longest TierStatus.Lag
	Stalled     int           // number of partitions; see TierStatus.Stalled
}

// Plus returns the sum of two totals. The receiver may be nil.
func (t *TierTotals) Plus(other TierTotals) *TierTotals {
	if t != nil {
		other = TierTotals{t.RemoteBytes + other.RemoteBytes, max(t.Lag, other.Lag), t.Stalled + other.Stalled}
	}
	return &other
}

// Totals returns the totals of a single partition.
func (s *TierStatus) Totals() TierTotals {
	t := TierTotals{RemoteBytes: s.RemoteBytes, Lag: s.Lag}
	if s.Stalled() {
		t.Stalled = 1
	}
	return t
}

// TierFigures describes how a broker uses the store of tiered topics.
type TierFigures struct {
	Topics     []TierTraffic
	Queued     int   // downloads that have not begun
	CacheBytes int64 // downloaded records in memory
}

// TierTraffic counts the uploads, downloads and deletions of a topic on a broker. Requests include the failed ones.
type TierTraffic struct {
	Topic                                  string
	CopyBytes, CopyRequests, CopyErrors    int64
	FetchBytes, FetchRequests, FetchErrors int64
	DeleteRequests, DeleteErrors           int64
}

// ProbeStore asks a broker for one step of a test of its remote.storage.url. StoreProbe answers it.
type ProbeStore struct {
	Test uint64 // random number in the keys of this test's objects
	Step ProbeStep
	// Patient means that no operator waits for the test, so a slow store may take as long as for any other request.
	Patient bool
}

// ProbeStep is a step of the test of a store. All brokers end a step before the next one begins.
type ProbeStep string

// The steps of a test, in their order.
const (
	ProbePut    ProbeStep = "put"
	ProbeGet    ProbeStep = "get"
	ProbeList   ProbeStep = "list"
	ProbeDelete ProbeStep = "delete"
)

// StoreProbe is the result of a broker's test of its remote.storage.url.
type StoreProbe struct {
	Broker  BrokerID
	URL     string     // "" if the broker lacks the setting, or has not answered
	Failed  ProbeStep  // the first step that the store has failed, or ""
	Problem string     // the error of that step; without such a step, why the broker has not answered; or ""
	Sees    []BrokerID // brokers whose objects this broker has listed, including itself; sorted
}
