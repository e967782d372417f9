package wire

import "time"

// This file has what operators see of the planner, which repairs and balances a cluster. The controller answers.

// MaxListedMoves is the largest number of elements in each list of moves or topics in a Balance.
const MaxListedMoves = 1_000

// BalanceRequest asks for a Balance. It changes nothing.
type BalanceRequest struct {
	// Without makes the request a dry run of removing these brokers: the answer describes the cluster as if they were
	// draining. The request fails with the error of RemoveBroker if the controller would refuse the removal.
	//
	// The dry run is no field of RemoveBroker, because an older broker would skip that field and remove the broker.
	Without []BrokerID
}

// Balance describes how evenly the brokers are loaded, which replicas move, and what would move next.
type Balance struct {
	Mode    string // value of balance.mode: "off", "repair" or "full"
	ModeSet bool   // false if the metadata log has no value for balance.mode, as after an upgrade
	// NeedsUpgrade is true while the metadata version is too old for moves of the planner. The controller then starts
	// no move in any mode, and does not drain brokers by itself.
	NeedsUpgrade bool
	// Even is true if the planner knows the sizes of all brokers that run, no move runs, and no move would begin in the
	// mode "full" once all waiting times have passed. It is false while a repair or a full disk finds no target,
	// while a repair waits for balance.gone.ms, and until a draining broker is removed.
	Even bool

	Brokers []BrokerShare // sorted by id

	Running        []BalanceMove // moves of the planner and of clients, sorted by topic and partition
	RunningLeftOut int
	Next           []BalanceMove // moves that would begin next if the mode and the Blockers allowed it, the most urgent first
	NextLeftOut    int

	Blockers []BalanceBlocker // why moves do not begin or do not advance, the most important first

	Pinned        []string // topics that get only repairs because a client has placed them, sorted
	PinnedLeftOut int
}

// Allows reports whether the controller may begin moves with a goal, in its present mode and metadata version.
func (b *Balance) Allows(goal BalanceGoal) bool {
	return !b.NeedsUpgrade && (b.Mode == "full" || goal == GoalDrain || goal == GoalRepair && b.Mode == "repair")
}

// BrokerShare compares what a broker has now with its share. A broker that is draining or gone has a share of zero.
type BrokerShare struct {
	Broker   BrokerID
	Rack     string
	Standing BrokerStanding
	Draining bool // the broker is being removed; Standing does not say so if the broker is down
	Gone     bool // the broker has been down for balance.gone.ms

	Has   BrokerLoad
	Share BrokerLoad

	// Capacity and Free are the size and the free space of all the broker's disks, in bytes. Both are 0 without a report.
	Capacity, Free int64
}

// BrokerLoad is an amount of what the planner evens.
type BrokerLoad struct {
	Bytes    int64
	Replicas int
	Leaders  int // partitions whose preferred leader is the broker
}

// BalanceMove is a running or planned move of a replica.
type BalanceMove struct {
	Topic     string
	Partition int32
	Goal      BalanceGoal
	Why       string // reason, without a full stop, such as "broker 4 has less than its share of bytes"; may be ""

	// From and To are the brokers that lose and gain a replica. For GoalLeaders, they are the old and the new preferred
	// leader. For a move between disks, both are the same broker. Only a move of a client can have none or several.
	From, To []BrokerID
	ToDir    string // target directory of a move between the disks of a broker; otherwise ""

	Bytes int64 // bytes that the whole move copies; -1 if unknown
	Left  int64 // bytes that remain to be copied; -1 if unknown
	Rate  int64 // bytes per second by which the copy gains on the log end; 0 if unknown or unlimited
}

// TimeLeft estimates when a running move ends. It returns false if the bytes or the rate are unknown.
func (m *BalanceMove) TimeLeft() (time.Duration, bool) {
	if m.Left < 0 || m.Rate <= 0 {
		return 0, false
	}
	const longest = 10 * 365 * 24 * time.Hour // far below the range of a Duration
	return time.Duration(min(float64(m.Left)/float64(m.Rate), longest.Seconds()) * float64(time.Second)), true
}

// BalanceGoal is the purpose of a move.
type BalanceGoal string

// The goals of moves. The planner's goals are in the order of their urgency.
const (
	GoalRepair  BalanceGoal = "repair"  // replace a replica on a broker or disk that is gone
	GoalDrain   BalanceGoal = "drain"   // empty a broker that is being removed
	GoalRoom    BalanceGoal = "room"    // relieve a disk that is nearly full
	GoalRacks   BalanceGoal = "racks"   // spread a partition over more racks
	GoalShares  BalanceGoal = "shares"  // even bytes and replicas
	GoalLeaders BalanceGoal = "leaders" // even the preferred leaders; copies nothing
	GoalClient  BalanceGoal = "client"  // a client has asked for the move
)

// BalanceBlocker is a reason why moves do not begin or do not advance. In a dry run it can also be a warning, such as
// that partitions would lose a rack.
type BalanceBlocker struct {
	Kind     string        // cause as a word for programs, such as "settle" or "no-room"
	Alarming bool          // an operator has to act; other blockers end by themselves, or are the operator's choice
	Why      string        // text for people, beginning in lower case and without the last full stop
	Wait     time.Duration // time after which the blocker ends by itself; 0 if it does not, or if the time is unknown
}

// ReleaseTopics lets the planner move the partitions of pinned topics again. It is idempotent. If a topic does not
// exist, the whole request fails.
type ReleaseTopics struct {
	All    bool     // release every pinned topic
	Topics []string // ignored if All is set
}

// ReleasedTopics answers a ReleaseTopics.
type ReleasedTopics struct {
	Topics []string // topics that were pinned until this request, sorted
}
