package chaos

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/bench/testbed/bucket"
)

// Config describes a run.
type Config struct {
	Binary      string   // path of troupe
	Dir         string   // directory for data and logs of the brokers
	Environment []string // environment variables of the brokers
	Brokers     int
	Partitions  int32
	Durability  string // durability of the topic: fsync or replicated
	Libraries   []Library
	Rate        int      // records per second of each library
	Size        int      // size of a value, in bytes
	Workloads   []string // names of the Workloads that run beside the load
	Orders      int      // orders per second for the workload "transfers"; 0: this workload does not run
	History     string   // path of the history file; "": history.jsonl.gz in Dir
	Command     string   // command line that repeats the run, for the history file
	Program     string   // version of troupe, for the history file
	Duration    time.Duration
	Seed        uint64
	Skip        int           // number of rounds to leave out at the start of the plan, because an earlier call of Run has injected them
	Faults      []string      // names of the kinds of faults to choose from
	Aims        []string      // names of Aims to choose from: an Aim says which broker a fault hits, and when
	Every       time.Duration // if set, a fault begins at each multiple of this duration, and the kinds in Faults are used in turn
	Balance     bool          // whether further brokers join and are removed during the faults, so that the controller moves replicas
	Backup      bool          // whether the cluster makes backups during the faults, which are restored and checked at the end
	Tiering     bool          // whether the topics keep their old records in a store, which faults can hit too
	UpgradeFrom string        // program of an older version, with which the brokers start; "": they start with Binary
	Running     Running       // a running cluster of Troupe; without addresses, the run starts its own brokers
	External    External      // a running cluster of any Kafka-compatible brokers; without External.Command, the run starts its own brokers

	// OnEvent is called with each step of the run, and with each fault after its end.
	OnEvent func(at time.Duration, text string)
}

// DefaultConfig returns a run of a minute with three brokers and two client libraries.
func DefaultConfig() Config {
	return Config{
		Brokers: 3, Partitions: 6, Durability: "fsync", Libraries: []Library{Kafka{}, Native{}}, Rate: 300, Size: 100,
		Workloads: WorkloadNames(), Orders: 100, Duration: time.Minute, Faults: slices.Clone(Faults), Aims: slices.Clone(AimNames),
		OnEvent: func(time.Duration, string) {},
	}
}

// Validate checks the configuration.
func (c *Config) Validate() error {
	_, left := Available(c)
	for _, name := range c.Faults {
		if !slices.Contains(Faults, name) {
			return fmt.Errorf("unknown kind of fault %q, want one of %v", name, Faults)
		}
		if why := left[name]; why != "" {
			return fmt.Errorf("this run cannot have the fault %q: %s", name, why)
		}
	}
	for _, name := range c.Aims {
		if !slices.Contains(AimNames, name) {
			return fmt.Errorf("unknown aim %q, want one of %v", name, AimNames)
		}
	}
	if c.External.Command != "" && (len(c.External.Bootstrap) == 0 || c.External.Nodes < 1) {
		return errors.New("an external cluster needs the addresses of brokers, and their number")
	}
	for _, name := range c.Workloads {
		if !slices.Contains(WorkloadNames(), name) {
			return fmt.Errorf("unknown workload %q, want one of %v", name, WorkloadNames())
		}
	}
	switch {
	case c.Balance && (lacksCopies(c) != "" || c.UpgradeFrom != ""):
		return errors.New("--balance needs at least three brokers of this version, which the run starts itself")
	case c.Backup && lacksBackups(c) != "":
		return errors.New("--backup needs " + lacksBackups(c))
	case c.Tiering && (lacksProcesses(c) != "" || c.UpgradeFrom != ""):
		return errors.New("--tiering needs brokers of this version, which the run starts itself")
	case c.Brokers < 1, c.Partitions < 1, c.Rate < 1, c.Size < 0, c.Orders < 0:
		return fmt.Errorf("brokers %d, partitions %d and rate %d must be at least 1, and size %d and orders %d at least 0",
			c.Brokers, c.Partitions, c.Rate, c.Size, c.Orders)
	case c.Skip < 0 || c.Skip > maxSkip:
		return fmt.Errorf("the number of rounds to leave out is %d, want 0 to %d", c.Skip, maxSkip)
	case c.Duration < warmUp:
		return fmt.Errorf("a run of %s is too short: the first %s have no faults", c.Duration, warmUp)
	case len(c.Libraries) == 0, len(c.Faults) == 0:
		return errors.New("the run needs at least one client library and one kind of fault")
	}
	return nil
}

const (
	topic = "chaos"
	// warmUp is the time before the first fault.
	warmUp = 2 * time.Second
	// ShortestRun is the shortest duration of a run.
	ShortestRun = warmUp
	// maxSkip limits Config.Skip. A run needs about a year for so many rounds.
	maxSkip = 10_000_000
	// intactWithin limits the wait before a fault that needs an intact cluster (Kind.intact).
	intactWithin = 30 * time.Second
	// electionWithin limits the wait for another controller.
	electionWithin = 3 * time.Second
	// gapCounts is the shortest time without an acknowledgement that counts as an effect of a fault.
	gapCounts = 250 * time.Millisecond
)

// run has the state of a chaos run.
type run struct {
	*Stage
	cfg       *Config
	plan      *Plan
	nemesis   *nemesis
	balancing *balancing // nil without Config.Balance
	eventMu   sync.Mutex // held during a call of Config.OnEvent
}

// Run injects faults for a while and checks the records. Violations are in the result; an error means that the run could not be completed.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	r, err := startRun(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	r.event("%d brokers serve, the load begins; seed %d", len(r.Cluster.Members), cfg.Seed)
	for _, text := range r.leftOut {
		r.event("%s", text)
	}
	started := r.Now()
	if cfg.Balance {
		if r.balancing, err = r.startBalancing(ctx); err != nil {
			return nil, err
		}
		defer r.balancing.close()
	}
	var tiers *tiering
	if cfg.Tiering {
		if tiers, err = r.startTiering(ctx); err != nil {
			return nil, err
		}
		defer tiers.close()
		r.afterStop = append(r.afterStop, tiers.checkStore) // before restored clusters add their objects
	}
	var backups *backups
	if cfg.Backup {
		if backups, err = r.startBackups(ctx); err != nil {
			return nil, err
		}
		defer backups.close()
		r.afterStop = append(r.afterStop, backups.restore)
	}
	if err := r.storm(ctx); err != nil {
		return nil, err
	}
	if err := r.finishUpgrade(ctx); err != nil {
		return nil, err
	}
	r.Loaded = r.Now() - started
	if cfg.Backup {
		backups.finish(ctx)
	}
	if cfg.Balance {
		r.balancing.finish(ctx)
	}
	if cfg.Tiering {
		tiers.finish(ctx)
	}
	if err := r.Finish(ctx, r.event); err != nil {
		return nil, err
	}
	result := NewResult(r.Report, r.Run)
	result.Rounds = r.plan.rounds - cfg.Skip
	return result, nil
}

// startRun starts the load, and also the brokers unless they run already. The caller must close the run.
func startRun(ctx context.Context, cfg Config) (*run, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Orders == 0 {
		cfg.Workloads = slices.DeleteFunc(slices.Clone(cfg.Workloads), func(name string) bool { return name == workloadTransfers })
	}
	r := &run{cfg: &cfg, nemesis: &nemesis{topic: topic}}
	r.plan = NewPlan(cfg.Seed, r.kinds(), cfg.Aims)
	r.plan.Steady(cfg.Every)
	for range cfg.Skip {
		r.plan.Next()
	}
	stage, err := r.stage(ctx)
	if err == nil {
		r.Stage, err = Open(ctx, stage)
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	r.connectNemesis()
	return r, nil
}

// Close ends the brokers, the clients and the store, as far as they have started.
func (r *run) Close() {
	if r.Stage != nil {
		r.Stage.Close()
	}
	if r.nemesis.store != nil {
		r.nemesis.store.Close()
	}
}

// kinds returns the configured kinds of faults, in their configured order.
func (r *run) kinds() (kinds []*Kind) {
	all := Kinds()
	for _, name := range r.cfg.Faults {
		kinds = append(kinds, all[slices.IndexFunc(all, func(k *Kind) bool { return k.Name == name })])
	}
	return kinds
}

// stage returns the configuration of the cluster and its load. It also starts the store of tiered topics.
func (r *run) stage(ctx context.Context) (StageConfig, error) {
	cfg := r.cfg
	stage := StageConfig{
		Load: LoadConfig{
			Topic: topic, Partitions: cfg.Partitions, Libraries: cfg.Libraries, Rate: cfg.Rate, Size: cfg.Size, Tail: true,
			Tiered: cfg.Tiering,
		},
		Durability: cfg.Durability, Workloads: cfg.Workloads, Orders: cfg.Orders, Seed: cfg.Seed, Duration: cfg.Duration, History: cfg.History,
		Command: cfg.Command, Program: cfg.Program,
	}
	if stage.History == "" {
		stage.History = filepath.Join(cfg.Dir, historyFile)
	}
	var err error
	switch {
	case cfg.External.Command != "":
		stage.Existing, err = testbed.FindCluster(ctx, cfg.External.Bootstrap, cfg.External.Nodes)
	case len(cfg.Running.Admin) > 0:
		stage.Existing, err = cfg.Running.find(ctx)
		r.nemesis.token = cfg.Running.Token
	}
	if err != nil {
		return stage, err
	}
	if stage.Existing != nil {
		return stage, refuseTopics(ctx, stage.Existing.Addresses())
	}
	stage.Cluster = testbed.ClusterConfig{Binary: cfg.Binary, Dir: cfg.Dir, Brokers: cfg.Brokers, Environment: cfg.Environment}
	if cfg.UpgradeFrom == "" { // older versions refuse the setting
		stage.Cluster.Environment = append([]string{testbed.SmallJournal}, cfg.Environment...)
	}
	file := filepath.Join(cfg.Dir, "chaos-token")
	if r.nemesis.token, err = writeToken(file); err != nil {
		return stage, err
	}
	if cfg.Tiering {
		if r.nemesis.store, err = bucket.Start(filepath.Join(cfg.Dir, "store")); err != nil {
			return stage, err
		}
	}
	stage.Cluster.Flags = append(r.tieringFlags(), "--chaos-token-file", file)
	stage.Cluster.First = cfg.UpgradeFrom
	if cfg.Backup {
		flags, err := backupFlags(cfg)
		stage.Cluster.Flags = append(stage.Cluster.Flags, flags...)
		return stage, err
	}
	return stage, nil
}

// connectNemesis gives the nemesis, which injects the faults, access to the running cluster.
func (r *run) connectNemesis() {
	n := r.nemesis
	n.cluster, n.observer, n.target = r.Cluster, r.Observer, processes{r.Cluster}
	switch {
	case r.cfg.External.Command != "":
		n.target = newExternal(r.cfg, r.Cluster)
	case len(r.cfg.Running.Admin) > 0:
		n.target = untouchable{}
	}
	n.redundant, n.awaitIntact = r.redundant(), r.awaitIntact
	n.found = func(format string, args ...any) {
		n.mu.Lock()
		defer n.mu.Unlock()
		r.Found.Add(history.Unhealed, history.Place{Topic: churnTopic, Partition: 0}, format, args...)
	}
	n.killed, n.committing = r.killClients, func() bool { return false }
	if r.Transfers != nil {
		n.committing, n.groups = r.Transfers.committing, []string{transferGroup}
	}
	if slices.Contains(r.cfg.Workloads, workloadGroups) {
		n.groups = append(n.groups, classicGroup, consumerGroup)
	}
}

// writeToken writes a new token to a file. Requests with this token can stop or crash actors of the brokers.
func writeToken(file string) (token string, err error) {
	secret := make([]byte, 16)
	if _, err := rand.Read(secret); err != nil {
		return "", err
	}
	token = hex.EncodeToString(secret)
	return token, os.WriteFile(file, []byte(token+"\n"), 0o600)
}

func (r *run) event(format string, args ...any) { r.eventAt(r.Now(), fmt.Sprintf(format, args...)) }

func (r *run) eventAt(at time.Duration, text string) {
	r.eventMu.Lock()
	defer r.eventMu.Unlock()
	r.cfg.OnEvent(at, text)
}

// storm injects one round of faults after the other, for the configured duration. If a broker does not restart, storm reports a
// violation and injects no more faults.
func (r *run) storm(ctx context.Context) error {
	storm, cancel := testbed.Within(ctx, r.cfg.Duration)
	defer cancel()
	opened := r.Now()
	begun := opened
	if err := testbed.Sleep(ctx, warmUp); err != nil {
		return err
	}
	for storm.Err() == nil {
		round := r.plan.Next()
		if round.At > 0 {
			at := nextSlot(begun+round.At, r.Now(), r.cfg.Every)
			begun = at - round.At // if this round is late, all later rounds begin later by the same time
			if at-opened >= r.cfg.Duration || testbed.Sleep(storm, at-r.Now()) != nil {
				return ctx.Err()
			}
		}
		if r.balancing != nil {
			r.balancing.awaitMove(storm)
		}
		faults, err := r.strike(ctx, round)
		if err != nil {
			return err
		}
		if r.Found.Count(history.Unhealed) > 0 {
			r.conclude(faults)
			return nil
		}
		if len(faults) == 0 {
			if len(r.plan.kinds) == 0 {
				return errors.New("the cluster supports none of the faults")
			}
			continue
		}
		if err := r.awaitRecovery(ctx, storm, faults, round); err != nil {
			return err
		}
		r.conclude(faults)
	}
	return ctx.Err()
}

// conclude finds the effects of faults, and writes the faults to the history file.
func (r *run) conclude(faults []*Fault) {
	for _, f := range faults {
		r.judge(f)
		r.Recorder.Fault((*history.Fault)(f))
		r.eventAt(f.Begun, f.String())
	}
}

// strike injects the faults of a round, and returns those that were carried out.
func (r *run) strike(ctx context.Context, round Round) ([]*Fault, error) {
	r.nemesis.begin(round)
	faults, errs := make([]*Fault, len(round.Strikes)), make([]error, len(round.Strikes))
	for i, planned := range round.Strikes {
		faults[i] = &Fault{Kind: planned.Kind.Name, Aim: planned.Aim, Round: round.Number}
		if planned.Kind.intact && r.redundant() {
			errs[i] = r.awaitIntact(ctx, intactWithin)
		}
	}
	var striking sync.WaitGroup
	for i, planned := range round.Strikes {
		if errs[i] != nil {
			continue
		}
		striking.Go(func() {
			if errs[i] = testbed.Sleep(ctx, planned.After); errs[i] == nil {
				faults[i].Begun = r.Now()
				errs[i] = r.nemesis.strike(ctx, planned, faults[i])
			}
			faults[i].Ended = r.Now()
		})
	}
	striking.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var struck []*Fault
	for i, f := range faults {
		var failed *commandError
		switch err := errs[i]; {
		case err == nil:
			struck = append(struck, f)
		case errors.Is(err, errUnsupported):
			r.plan.Drop(round.Strikes[i].Kind)
			r.event("no more faults of the kind %s: %v", f.Kind, err)
		case errors.Is(err, errNoVictim), errors.Is(err, errNotIntact):
			r.event("%s left out: %v", f.Kind, err)
		case errors.As(err, &failed):
			return nil, err
		default:
			struck = append(struck, f)
			r.event("%s of %s: %v", f.Kind, f.Text, err)
			r.Found.Add(history.Unhealed, history.Place{Topic: topic, Partition: -1}, "after %s of %s: %v", f.Kind, f.Text, err)
		}
	}
	return struck, nil
}

// finishUpgrade upgrades the brokers that still run the old version, one after the other.
func (r *run) finishUpgrade(ctx context.Context) error {
	for _, m := range r.Cluster.Members {
		if !m.HasOwnBinary() || r.Found.Count(history.Unhealed) > 0 {
			continue
		}
		_ = r.Observer.AwaitWhole(ctx, wholeWithin) // r.Finish waits again, and reports replicas that stay out of sync
		kind := Kinds()[slices.Index(Faults, FaultUpgrade)]
		faults, err := r.strike(ctx, Round{Strikes: []Strike{{Kind: kind}}})
		if err != nil {
			return err
		}
		r.conclude(faults)
	}
	return nil
}

// awaitRecovery waits until the cluster and the clients have recovered. Each wait has a time limit. It also ends with
// the context storm, which expires after the configured duration of the run.
func (r *run) awaitRecovery(ctx, storm context.Context, faults []*Fault, round Round) error {
	healed := r.Observer.AwaitWhole(storm, round.Patience) == nil
	ended := time.Duration(0)
	for _, f := range faults {
		ended = max(ended, f.Ended)
		if healed {
			f.Healed = r.Now()
		}
	}
	// During FaultController, all replicas stay in sync. So AwaitWhole has not waited for the next controller.
	for _, f := range faults {
		if f.Kind != FaultController {
			continue
		}
		for r.Now()-f.Ended < electionWithin && len(r.Observer.Changes(f.Begun, r.Now())) == 0 {
			if testbed.Sleep(storm, observeEvery/4) != nil {
				break
			}
		}
	}
	// This wait separates the rounds: a time without an acknowledgement then belongs to one round only. If the clients do not recover within
	// the limit, that time also counts for the next round.
	_ = r.Load.AwaitAcknowledged(storm, nil, ended, healWithin)
	return testbed.Sleep(ctx, round.Pause)
}

// judge finds the effects of a fault, and stores them in f.
func (r *run) judge(f *Fault) {
	until := r.Now()
	for _, change := range r.Observer.Changes(f.Begun, until) {
		if !slices.Contains(f.Effect, change.What) {
			f.Effect = append(f.Effect, change.What)
		}
	}
	f.Gaps = make(map[string]time.Duration)
	for _, library := range r.cfg.Libraries {
		f.Gaps[library.Name()] = r.Load.History.LongestSilence(library.Name(), topic, r.Observer.Led(-1), f.Begun, until)
	}
	if f.Gap() >= gapCounts {
		f.Effect = append(f.Effect, effectGap)
	}
}

const effectGap = "gap"
