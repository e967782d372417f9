package txn

// Mutant names a deliberate bug that a simulation must find.
type Mutant string

// The mutants of these rules. Package cluster/sim/transactions has more mutants, for example in partitions and consumer
// groups.
const (
	LoadForgetsPrepared       Mutant = "load-forgets-prepared"          // a new coordinator sends no markers for decided transactions
	CompleteWithMarkerMissing Mutant = "complete-with-a-marker-missing" // the coordinator does not repeat a marker that a partition has refused
	TimeoutWithoutBump        Mutant = "timeout-without-bump"           // the abort after a timeout does not raise the epoch
	RetryEndsNextTransaction  Mutant = "retry-ends-next-transaction"    // a repeated EndTxn request ends the next transaction
	ExhaustedEpochWraps       Mutant = "exhausted-epoch-wraps"          // after the highest epoch, a producer keeps its producer id
	HaltIgnoresMarkers        Mutant = "halt-ignores-markers"           // the coordinator confirms a halt while a commit lacks markers
)

// Mutate enables a mutant. Brokers never call it.
func (c *Coordinator) Mutate(m Mutant) { c.mutant = m }
