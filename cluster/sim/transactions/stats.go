package transactions

// Stats counts what happened in a run, so that a test can check that the seeds covered every case.
type Stats struct {
	// Starts counts processes of applications. TimedOut counts transactions that took too long, and Expired counts
	// transactional ids that the coordinator has removed.
	Starts, Commits, Aborts, TimedOut, Expired int64
	Exhausted                                  int64 // producer ids that have used up their epochs
	Delivered                                  int64 // batches that consumers have received
	Skipped                                    int64 // batches of aborted transactions that consumers have skipped
	Duplicates                                 int64 // batches that were sent again although the log had them
	Guards                                     int64 // batches for which a leader had to ask the coordinator (replica.Guards)
	GuardsRefused                              int64 // batches refused because of the coordinator's answer
	Refused                                    int64 // batches refused because too few replicas were in sync
	Markers, Repeated                          int64 // markers sent, and failed markers that the coordinator sends again
	Assigned, Removed                          int64 // partitions that members took over, and members that their group removed
	Unstable                                   int64 // committed offsets not returned, because an open transaction may change them
	OffsetsMoved                               int64 // group offsets that changed when a transaction was committed
	OffsetsChecked                             int64 // group offsets that were compared with the log
	Elections                                  int64
	Tails                                      int64 // elections while the log had uncommitted batches
	Lost                                       int64 // records lost in these elections
	Snapshots                                  int64 // producer snapshots that leaders have loaded
	Loads                                      int64 // times that a coordinator has loaded its partition
	Restarts                                   int64 // coordinators replaced because their state may differ from the log
	Kills, Pauses                              int64
	Stalls                                     int64 // times that the replication of a partition stopped for a while
	Zombies                                    int64 // faults that may start a second process of an application
	Deletions                                  int64 // deletions of a topic
	Tools                                      int64 // requests of operators
	Compactions                                int64
	Forgotten                                  int64 // producers whose state has expired in a leader
	LostMessages, LateMessages                 int64

	Cuts, FailedCuts                   int64 // cuts that were valid during the faults, and attempts that have failed
	HaltedEnds                         int64 // requests to end a transaction that a halt has delayed
	RepeatedHalts, RivalHalts          int64 // halts refused as late copies, and because another cut halts the coordinator
	ReplacedHalts                      int64 // releases that a replaced coordinator has confirmed
	RestoredCommits, RestoredPositions int64 // transactions and positions of monitors in restored clusters
	AbortedByRestore                   int64 // abort markers that restores have appended
}
