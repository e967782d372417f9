package chaos

import (
	"context"
	"fmt"
	"runtime"
	"time"
)

// Names of kinds of faults.
const (
	FaultKill       = "kill"
	FaultStop       = "stop"
	FaultTerm       = "term"
	FaultAll        = "all"
	FaultAlone      = "alone"
	FaultReplica    = "replica"
	FaultController = "controller"
	FaultBlackout   = "blackout"
	FaultUpgrade    = "upgrade"
)

// Kind is a kind of fault.
type Kind struct {
	Name string
	Help string // one line for users

	hits   hits
	intact bool // whether the fault waits until the cluster can lose any broker without harm
	loses  bool // whether a broker loses data that the other replicas must still have
	silent bool // whether the broker may not notice that it has lost data
	single bool // whether all other brokers must keep running, because only they remember what the broker has lost
	placed bool // whether the fault relies on replicas that stay where they are, or on brokers that only the plan ends
	// lacks returns why a run cannot have this fault, or "" if it can. The field is nil if every run can have the fault.
	lacks func(cfg *Config) string
	// inject injects the fault and ends it. When inject returns, every process runs again.
	inject func(ctx context.Context, s *strike) error
}

// hits says how many brokers a fault needs for itself.
type hits int

const (
	noBroker hits = iota // the fault can be combined with every other one
	oneBroker
	allBrokers
)

// Kinds returns all kinds of faults.
func Kinds() []*Kind {
	return []*Kind{
		{Name: FaultKill, Help: "SIGKILL to a broker, which is started again", hits: oneBroker, lacks: lacksControl, inject: kill},
		{
			Name: FaultStop, Help: "SIGSTOP to a broker, then SIGCONT; half of the pauses are longer than its session timeout",
			hits: oneBroker, lacks: lacksSignals, inject: pause,
		},
		{Name: FaultTerm, Help: "SIGTERM to a broker, which is started again", hits: oneBroker, lacks: lacksControl, inject: terminate},
		{
			Name: FaultAll, Help: "SIGKILL to all brokers at the same time; the test program abandons its open transactions",
			hits: allBrokers, lacks: lacksControl, inject: killAll,
		},
		{
			Name: FaultAlone, Help: "SIGKILL to the followers of a leader, and shortly afterwards to the leader",
			hits: allBrokers, intact: true, lacks: lacksControl, inject: killFollowersFirst,
		},

		{Name: FaultReplica, Help: "the actor that leads a partition is stopped, or panics", lacks: lacksToken, inject: killReplica},
		{Name: "follower", Help: "the actor of a follower is stopped, or panics", lacks: lacksOthers, inject: killFollower},
		{Name: FaultController, Help: "the controller's actor is stopped, or panics", lacks: lacksToken, inject: killController},
		{Name: "group", Help: "the coordinator of a consumer group is stopped, or panics", lacks: lacksToken, inject: killGroup},
		{Name: "shard", Help: "the parent of the coordinators of several consumer groups is stopped, or panics", lacks: lacksToken, inject: killShard},
		{Name: "transaction", Help: "the coordinator of a transaction is stopped, or panics", lacks: lacksToken, inject: killTransaction},

		{Name: "cut", Help: "a broker and the others cannot reach each other", hits: oneBroker, lacks: lacksOthers, inject: cutLinks},
		{Name: "one-way", Help: "messages between a broker and the others are lost in one direction", hits: oneBroker, lacks: lacksOthers, inject: cutOneWay},
		{Name: "gossip", Help: "only the gossip of a broker is lost", hits: oneBroker, lacks: lacksOthers, inject: cutGossip},
		{Name: "control", Help: "only the control messages of a broker are lost", hits: oneBroker, lacks: lacksOthers, inject: cutControl},
		{Name: "slow-link", Help: "messages between a broker and the others take up to 0.1 s longer", hits: oneBroker, lacks: lacksOthers, inject: slowLinks},
		{
			Name: "lossy-link", Help: "up to 20 % of the packets between a broker and the others are lost",
			hits: oneBroker, lacks: lacksOthers, inject: lossyLinks,
		},

		{Name: "slow-disk", Help: "each sync of a broker takes up to 2 s longer", hits: oneBroker, lacks: lacksToken, inject: slowDisk},
		{Name: "full-disk", Help: "the disk of a broker is full for a while", hits: oneBroker, lacks: lacksToken, inject: fullDisk},
		{Name: "bad-disk", Help: "the syncs of a broker fail; it is restarted later", hits: oneBroker, lacks: lacksProcesses, inject: failDisk},
		{
			Name: "power", Help: "power cut: a broker dies, and its disk loses writes that were not synced",
			hits: oneBroker, lacks: lacksProcesses, inject: cutPower,
		},
		{Name: FaultBlackout, Help: "power cut of all brokers at the same time", hits: allBrokers, lacks: lacksSyncs, inject: cutAllPower},
		{
			Name: "flip", Help: "bits of a segment change while its broker is down",
			hits: oneBroker, intact: true, loses: true, placed: true, lacks: lacksCopies, inject: flipBits,
		},
		{
			Name: "tear", Help: "the end of a segment is lost while its broker is down",
			hits: oneBroker, intact: true, loses: true, silent: true, placed: true, lacks: lacksCopies, inject: tearTail,
		},
		{Name: "wipe", Help: "a broker loses its whole directory", hits: oneBroker, intact: true, loses: true, lacks: lacksCopies, inject: wipe},
		{
			Name: "restore", Help: "the directory of a broker is replaced by an older copy", hits: oneBroker,
			intact: true, loses: true, single: true, placed: true, lacks: lacksNewBrokers, inject: restoreDisk,
		},
		{Name: "clock", Help: "a broker restarts with a clock that is up to an hour wrong", hits: oneBroker, lacks: lacksProcesses, inject: changeClock},

		{Name: "slow-store", Help: "each request to the store of tiered topics takes up to 2 s longer", lacks: lacksStore, inject: slowStore},
		{Name: "bad-store", Help: "requests to this store fail; some of them still take effect", lacks: lacksStore, inject: failStore},
		{Name: "hung-store", Help: "this store does not answer, and carries the requests out late", lacks: lacksStore, inject: hangStore},

		{Name: "topic", Help: "a topic is deleted and created again", inject: recreateTopic},
		{Name: "move", Help: "a replica is removed and added again", placed: true, lacks: lacksCopies, inject: moveReplicas},
		{Name: "broker", Help: "a broker joins the cluster, gets a replica, and is removed", placed: true, lacks: lacksProcesses, inject: addBroker},
		{Name: FaultUpgrade, Help: "a broker of an older version restarts with this one", hits: oneBroker, lacks: lacksOldBinary, inject: upgrade},
	}
}

// Faults lists the names of all kinds of faults.
var Faults = func() (names []string) {
	for _, k := range Kinds() {
		names = append(names, k.Name)
	}
	return names
}()

// Available returns the kinds of faults that a run with this configuration can have. The second result has the names
// of all other kinds, each with the reason why the run cannot have it.
func Available(cfg *Config) (kinds []*Kind, left map[string]string) {
	left = make(map[string]string)
	for _, k := range Kinds() {
		if k.placed && cfg.Balance {
			left[k.Name] = "with --balance, replicas move and brokers end at any time"
			continue
		}
		if k.lacks != nil {
			if why := k.lacks(cfg); why != "" {
				left[k.Name] = why
				continue
			}
		}
		kinds = append(kinds, k)
	}
	return kinds, left
}

// lacksSignals is the value of Kind.lacks for faults that pause processes.
func lacksSignals(cfg *Config) string {
	if cfg.External.Command == "" && runtime.GOOS != "linux" {
		return "brokers can be paused only on Linux"
	}
	return lacksControl(cfg)
}

// lacksControl is the value of Kind.lacks for faults that end processes.
func lacksControl(cfg *Config) string {
	if len(cfg.Running.Admin) > 0 {
		return "the brokers were not started by this program"
	}
	return ""
}

// lacksToken is the value of Kind.lacks for faults that a broker of Troupe injects into itself on request.
func lacksToken(cfg *Config) string {
	if cfg.External.Command != "" {
		return "only brokers of Troupe can do this"
	}
	return ""
}

// lacksProcesses is the value of Kind.lacks for faults that need a new process, or access to the files of a broker.
func lacksProcesses(cfg *Config) string {
	if cfg.External.Command != "" || len(cfg.Running.Admin) > 0 {
		return "the brokers were not started by this program"
	}
	return ""
}

// lacksOthers is the value of Kind.lacks for faults that separate brokers of Troupe.
func lacksOthers(cfg *Config) string {
	if cfg.External.Command == "" && cfg.Brokers < 2 {
		return "a single broker has no connections to others"
	}
	return lacksToken(cfg)
}

// lacksCopies is the value of Kind.lacks for faults after which a broker must copy its data from others. By default, topics have three replicas, and an
// acknowledged record is on at least two of them. So one broker may lose its data, but not two.
func lacksCopies(cfg *Config) string {
	if cfg.External.Command == "" && cfg.Brokers < 3 {
		return "with fewer than three brokers, a lost disk may lose acknowledged records"
	}
	return lacksProcesses(cfg)
}

// lacksNewBrokers is the value of Kind.lacks for faults that brokers of older versions do not survive.
func lacksNewBrokers(cfg *Config) string {
	if cfg.UpgradeFrom != "" {
		return "brokers of older versions do not notice an older copy of their directory"
	}
	return lacksCopies(cfg)
}

// lacksSyncs is the value of Kind.lacks for faults that lose the unsynced writes of all brokers.
func lacksSyncs(cfg *Config) string {
	if cfg.Durability == "replicated" {
		return "with the durability replicated, a power cut of all brokers may lose acknowledged records"
	}
	return lacksProcesses(cfg)
}

// lacksOldBinary is the value of Kind.lacks for upgrades.
func lacksOldBinary(cfg *Config) string {
	if cfg.UpgradeFrom == "" {
		return "it needs the program of an older version: --upgrade-from"
	}
	return lacksProcesses(cfg)
}

// Fault is a fault that was injected.
type Fault struct {
	Kind   string        `json:"kind"`
	Aim    string        `json:"aim,omitempty"` // name of the Aim that chose the victim, or "" for a random one
	Round  int           `json:"round"`         // faults of the same round began at almost the same time
	Text   string        `json:"text"`
	Begun  time.Duration `json:"begun_ns"`
	Ended  time.Duration `json:"ended_ns"`  // when all processes were running again
	Healed time.Duration `json:"healed_ns"` // when all replicas were in sync again, or 0 if the next fault came earlier
	Seen   bool          `json:"seen"`      // whether the victim was seen dead or stopped, or the fault was seen to disturb it
	Effect []string      `json:"effect"`    // observed effects: Change.What, effectGap, effectDisturbed, ...
	// Gaps has the longest time in which one of the partitions acknowledged no record, for each client library.
	Gaps map[string]time.Duration `json:"gaps_ns"`
}

// Effective reports whether the fault had an effect.
func (f *Fault) Effective() bool { return f.Seen && len(f.Effect) > 0 }

// Gap returns the longest of the Gaps.
func (f *Fault) Gap() (longest time.Duration) {
	for _, gap := range f.Gaps {
		longest = max(longest, gap)
	}
	return longest
}

// describe adds to the text that the timeline shows.
func (f *Fault) describe(format string, args ...any) { f.Text += fmt.Sprintf(format, args...) }
