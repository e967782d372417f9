package chaos

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/history"
	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire/client"
)

// StageConfig describes a cluster under load.
type StageConfig struct {
	Cluster    testbed.ClusterConfig
	Existing   *testbed.Cluster // a running cluster to use; if nil, Open starts a cluster as the field Cluster describes
	Load       LoadConfig       // Open sets Load.Addresses and Load.Recorder
	Durability string           // durability of the topic: fsync or replicated
	Workloads  []string         // names of further Workloads
	Orders     int              // orders per second, which the workload "transfers" turns into transfers between accounts
	Seed       uint64           // seed of the random choices of the workloads
	Duration   time.Duration
	History    string // path of the history file; "": history.jsonl.gz in the directory of the cluster
	Command    string // command line that repeats the run
	Program    string // version of troupe
}

const (
	// wholeWithin limits the time until all replicas are in sync, at the start and after the last fault.
	wholeWithin = 60 * time.Second
	// readWithin limits the wait for the answers to the last records, and the time to read all records.
	readWithin = 60 * time.Second
)

// historyFile is the name of the history in the directory of a run.
const historyFile = "history.jsonl.gz"

// Stage is a cluster under load, with an Observer.
type Stage struct {
	Cluster   *testbed.Cluster
	Observer  *Observer
	Load      *Load
	Recorder  *history.Recorder // writes the history file
	Found     history.Findings  // problems during the run; after Finish, all violations
	Report    *history.Report   // result of the check of the history file, set by Finish
	Run       *history.Run      // content of the history file, set by Finish
	Loaded    time.Duration     // time under load, set by the caller of Finish
	Transfers *Transfers        // nil if the workload "transfers" does not run

	cfg        StageConfig
	activities []activity // running workloads
	leftOut    []string   // workloads that cannot run on this cluster, with the reasons
	begun      time.Time
	afterStop  []func(context.Context) // further checks, which Finish runs once the brokers have stopped
}

// Open starts the cluster, creates the topic, waits until all replicas are in sync, and starts the load and the workloads.
func Open(ctx context.Context, cfg StageConfig) (*Stage, error) {
	if cfg.History == "" {
		cfg.History = filepath.Join(cfg.Cluster.Dir, historyFile)
	}
	if len(cfg.Workloads) > 0 {
		cfg.Cluster.Flags = append(slices.Clone(cfg.Cluster.Flags), workloadFlags()...)
		for i := range cfg.Cluster.Brokers {
			cfg.Cluster.Racks = append(cfg.Cluster.Racks, fmt.Sprintf("rack-%d", i+1))
		}
	}
	s := &Stage{cfg: cfg, begun: time.Now(), Cluster: cfg.Existing}
	if s.Cluster == nil {
		var err error
		if s.Cluster, err = testbed.StartCluster(ctx, cfg.Cluster); err != nil {
			return nil, err
		}
	}
	if err := s.open(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Stage) open(ctx context.Context) (err error) {
	load := &s.cfg.Load
	load.Addresses = s.Cluster.Addresses()
	header := history.NewHeader(s.cfg.Seed, s.cfg.Duration, s.cfg.Workloads...)
	header.Topic, header.Command, header.Program, header.BeganAt = load.Topic, s.cfg.Command, s.cfg.Program, s.begun.Round(0)
	header.Clients = make(map[string]string)
	for _, library := range load.Libraries {
		header.Clients[library.Name()] = library.Settings()
	}
	if s.Recorder, err = history.Create(s.cfg.History, header); err != nil {
		return err
	}
	load.Recorder = s.Recorder
	if err := CreateTopic(ctx, load.Addresses, load.Topic, load.Partitions, min(3, len(s.Cluster.Members)), s.cfg.Durability); err != nil {
		return err
	}
	s.Observer = Observe(ctx, s.Cluster, load.Topic, s.begun)
	if err := s.Observer.AwaitWhole(ctx, wholeWithin); err != nil {
		return fmt.Errorf("the new cluster is not ready: %w", err)
	}
	if s.cfg.Existing == nil {
		voting, cancel := testbed.Within(ctx, wholeWithin)
		err = s.Cluster.AwaitVoters(voting)
		cancel()
		if err != nil {
			return err
		}
	}
	if s.Load, err = StartLoad(ctx, *load, s.begun); err != nil {
		return err
	}
	return s.startWorkloads(ctx)
}

// Close kills the brokers and stops the clients.
func (s *Stage) Close() {
	if s.Observer != nil {
		s.Observer.Stop()
	}
	s.Cluster.Close()
	if s.Load != nil {
		s.Load.close()
	}
	for _, a := range s.activities {
		a.close()
	}
	_ = s.Recorder.Close() // after Finish, the file is closed already; otherwise it is incomplete anyway
}

// AddBroker starts another broker, which stays until the end. It replaces the Observer by one that also asks this broker.
func (s *Stage) AddBroker(ctx context.Context) error {
	if err := s.Cluster.Add(ctx); err != nil {
		return err
	}
	s.Observer.Stop()
	s.Observer = Observe(ctx, s.Cluster, s.cfg.Load.Topic, s.begun)
	return nil
}

// Now returns the time since Open. All times of a Stage, its Load and its Observer are durations since Open.
func (s *Stage) Now() time.Duration { return time.Since(s.begun) }

// killClients tells the workloads that all brokers were killed. The clients of the workloads may then die as well, as in a power cut of the whole data center.
func (s *Stage) killClients() {
	for _, a := range s.activities {
		a.killed()
	}
}

// redundant reports whether the cluster must survive the loss of any one broker when all replicas are in sync.
func (s *Stage) redundant() bool { return s.cfg.Existing == nil && len(s.Cluster.Members) >= 3 }

// errNotIntact means that the loss of a broker could now interrupt the cluster, or destroy the last copy of a record.
var errNotIntact = errors.New("the cluster does not survive the loss of any broker")

// awaitIntact waits until the cluster could survive the loss of any one broker: all replicas are in sync, and all voters of the metadata log answer.
func (s *Stage) awaitIntact(ctx context.Context, limit time.Duration) error {
	if err := s.Observer.AwaitWhole(ctx, limit); err != nil {
		return fmt.Errorf("%w: %w", errNotIntact, err)
	}
	c, err := client.New(s.Cluster.Addresses()...)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // nothing is left to send
	ctx, cancel := testbed.Within(ctx, limit)
	defer cancel()
	for {
		health, err := c.ClusterHealth(ctx)
		if err == nil && health.MayLose > 0 && health.UnderReplicated == 0 {
			return nil
		}
		if sleepErr := testbed.Sleep(ctx, observeEvery); sleepErr != nil {
			return fmt.Errorf("%w: %v %w", errNotIntact, health.Reasons, errors.Join(sleepErr, err))
		}
	}
}

// Finish waits until all replicas are in sync, stops the load, reads all records, and stops the brokers. Then it checks the history file. It adds
// violations to Stage.Found, and returns an error only if it could not complete the checks.
func (s *Stage) Finish(ctx context.Context, progress func(format string, args ...any)) error {
	everywhere := history.Place{Topic: s.cfg.Load.Topic, Partition: -1}
	progress("no more faults: the cluster has %s to recover", wholeWithin)
	recovered := s.Observer.AwaitWhole
	if s.redundant() {
		recovered = s.awaitIntact
	}
	if err := recovered(ctx, wholeWithin); err != nil {
		s.Found.Add(history.Unhealed, everywhere, "%v", err)
	}
	answered, cancel := testbed.Within(ctx, readWithin)
	err := s.Load.Stop(answered)
	cancel()
	if err != nil {
		sent, acked, failed := s.Load.History.Counts()
		s.Found.Add(history.Unhealed, everywhere, "%d of %d records have no answer: %v", sent-acked-failed, sent, err)
	}
	progress("reading all records")
	reading, cancel := testbed.Within(ctx, readWithin)
	err = readAll(reading, &s.cfg.Load, s.begun)
	cancel()
	if err != nil {
		s.Found.Add(history.Unhealed, everywhere, "cannot read all records: %v", err)
	}
	if len(s.activities) > 0 {
		progress("finishing the workloads")
		s.finishWorkloads(ctx)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if s.cfg.Existing != nil {
		return s.check() // this program has no access to the disks of the brokers
	}
	if err := s.Cluster.Stop(); err != nil {
		s.Found.Add(history.Unhealed, everywhere, "%v", err)
		s.Cluster.Close()
	}
	if err := recordReplicas(s.Cluster, &s.cfg.Load, s.Observer.Replicas, s.begun); err != nil {
		return err
	}
	for _, check := range s.afterStop {
		if check(ctx); ctx.Err() != nil {
			return ctx.Err()
		}
	}
	progress("checking the history")
	return s.check()
}

// check completes the history file, and then checks the run. It uses no data except this file, so a later check of the file has the same result.
func (s *Stage) check() error {
	for _, f := range s.Found.Witnesses {
		s.Recorder.Problem(s.Now(), f.Place, f.Text)
	}
	var transactions history.Transactions
	if t := s.Transfers; t != nil {
		transactions = history.Transactions{Committed: t.Committed.Load(), Aborted: t.Aborted.Load(), Abandoned: t.Died.Load()}
	}
	s.Recorder.Loaded(s.Now(), s.Loaded, transactions)
	s.Recorder.Finish(s.Now())
	if err := s.Recorder.Close(); err != nil {
		return fmt.Errorf("write %s: %w", s.cfg.History, err)
	}
	var err error
	if s.Report, s.Run, err = history.ReadRun(s.cfg.History); err != nil {
		return err
	}
	s.Found = s.Report.Found
	return nil
}

// CreateTopic creates a topic that accepts records with acks=all even if one of its replicas is not in sync.
func CreateTopic(ctx context.Context, addresses []string, name string, partitions int32, replicas int, durability string) error {
	settings := make(map[string]string)
	if durability != "" && durability != "fsync" {
		settings["durability"] = durability
	}
	return createTopic(ctx, addresses, name, partitions, replicas, settings)
}

func createTopic(ctx context.Context, addresses []string, name string, partitions int32, replicas int, settings map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...))
	if err != nil {
		return err
	}
	defer client.Close()
	configs := map[string]*string{"min.insync.replicas": kadm.StringPtr(fmt.Sprint(max(1, replicas-1)))}
	for key, value := range settings {
		configs[key] = &value
	}
	_, err = kadm.NewClient(client).CreateTopic(ctx, partitions, int16(replicas), configs, name)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}
