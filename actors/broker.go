package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/backup"
	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/explainer"
	"github.com/troupe-mq/troupe/actors/group"
	"github.com/troupe-mq/troupe/actors/mirror"
	"github.com/troupe-mq/troupe/actors/observer"
	"github.com/troupe-mq/troupe/actors/registry"
	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/share"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/actors/tier"
	"github.com/troupe-mq/troupe/actors/transaction"
	"github.com/troupe-mq/troupe/actors/twin"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Broker starts and stops the parts of one broker, and implements the interfaces of the listeners (backend.go) and of
// the links (broker_links.go).
type Broker struct {
	cfg       Config
	dirs      []*storage.Dir
	logLevels LogLevels // levels of the broker's log; nil if they cannot be changed

	sys         *system.System
	actor       *actor.PID // the broker actor
	controller  *controller.Supervisor
	client      *controller.Client
	membership  *controller.Membership
	balancing   *controller.Balancing
	backups     *backup.Backups
	tiers       *tier.Tiers
	twins       *twin.Guard
	mirrors     *mirror.Mirrors
	disks       *controller.Disks
	partitions  *replica.Partitions
	dirMoves    *replica.DirMoves
	producerIDs *controller.ProducerIDs
	groups      *group.Groups

	transactions *transaction.Transactions
	shares       *share.Shares
	registry     *registry.Registry
	observer     *observer.Observer
	explainer    *explainer.Explainer
	gossipKeys   *controller.KeyRotation

	quorum           atomic.Pointer[wire.Quorum]
	uncleanElections atomic.Int64                  // in the cluster, since this process has started
	lossWarning      atomic.Pointer[wire.Concern]  // see replica.HostConfig
	renewedWarnings  atomic.Pointer[wire.Concerns] // see renewWarnings
	ignoredKeys      wire.LogLimit                 // limits the log lines about keys without effect
	// Broker.reports has the last report of each broker. This broker receives reports only while it is the controller.
	reports atomic.Pointer[map[wire.BrokerID]wire.Concerns]

	stopping sync.Once
	ended    chan struct{} // closed when Stop has finished
}

// Config is the configuration of a broker.
type Config struct {
	ID               wire.BrokerID
	Incarnation      wire.Incarnation
	Registration     metadata.RegisterBroker   // what the broker sends the controller when it starts
	ClusterID        string                    // id of the cluster that this broker creates, or "" if the cluster exists
	Users            metadata.AlterCredentials // the first users of the cluster that this broker creates
	ACLs             []wire.ACL                // what these users may do
	Random           uint64                    // chooses the first producer id of the cluster that this broker creates
	EncryptedLinks   bool                      // the links to other brokers use TLS
	Join             bool                      // if the metadata log is empty, this broker copies the log of other brokers
	Alone            bool                      // no other broker is known, so a damaged metadata log cannot be repaired from another copy
	AutoCreateTopics bool
	// PartitionBytesInFlight bounds the bytes of batches that wait for an answer, for each partition.
	PartitionBytesInFlight int64
	// RetentionInterval is the time between two searches for expired records.
	RetentionInterval time.Duration
	// MaxLag is how long a follower may lag behind the leader and still count as in sync (replica.lag.time.max.ms).
	MaxLag time.Duration
	// ReadFromRack makes leaders redirect consumers to an in-sync replica in the consumer's rack
	// (replica.selector.class).
	ReadFromRack bool
	// Offline are the paths of log directories that are configured but missing, because their disks are not mounted.
	Offline []string
	// Warnings returns problems that do not stop the broker, but that an operator should fix, such as open ports.
	// ClusterHealth shows the warnings.
	Warnings func() wire.Concerns
	// Host describes the machine of this broker for operators.
	Host    func() wire.HostReport
	Version string // version of Troupe, for the files about panics
	// Chaos allows operators to kill actors, to test failures.
	Chaos bool
	// Static is the broker's own configuration, from flags, environment and file.
	Static map[string]string
	// Configured is called after each change of the brokers' configuration. It must not block. It may be nil.
	Configured func(*metadata.Local)
}

// DefaultConfig returns the default configuration. The caller must set at least ID, Incarnation and Registration.
func DefaultConfig() Config {
	return Config{
		Warnings: func() wire.Concerns { return nil }, Host: func() wire.HostReport { return wire.HostReport{} },
		AutoCreateTopics: true, PartitionBytesInFlight: 64 << 20, RetentionInterval: 30 * time.Second, MaxLag: 10 * time.Second,
	}
}

// Validate returns an error if the configuration cannot be used.
func (c Config) Validate() error {
	switch {
	case c.ID < 0:
		return fmt.Errorf("broker id %d is negative", c.ID)
	case c.PartitionBytesInFlight <= 0:
		return errors.New("the bytes in flight per partition must be positive")
	case c.RetentionInterval <= 0:
		return errors.New("the retention interval must be positive")
	}
	return nil
}

// Dependencies are the parts that a broker uses but does not own. The caller closes them after Stop.
type Dependencies struct {
	Dirs       []*storage.Dir        // the first directory has the metadata log
	RaftID     uint64                // id with which this broker votes on the metadata log; changes if that log is lost
	Links      system.Links          // to other brokers; nil if there are none
	GossipKeys controller.GossipKeys // nil: gossip is not encrypted
	Metrics    *Metrics
	Memory     *wire.Memory         // limit of the memory for the requests of clients; nil: no limit
	Clients    *wire.ClientActivity // what the clients of all listeners do; nil: unknown
	// Connections lists the connections of the clients of all listeners; nil: unknown.
	Connections func(*wire.ListClients) *wire.ClientList
	Now         func() time.Time
	Logger      *slog.Logger
	LogLevels   LogLevels // levels of Logger; nil if they cannot be changed
	// OpenStore opens a store of backups or tiers; nil: objects.Open.
	OpenStore func(url string, access objects.Access) (objects.Store, error)
	// OpenSource opens the source of a mirror. It may be nil if the cluster gets no mirror.
	OpenSource mirror.OpenSource
}

// Start starts the actors. It returns once every partition on this broker can be used, or is known to be unusable.
// The caller closes the directories after Stop.
func Start(ctx context.Context, cfg Config, deps Dependencies) (*Broker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	metrics := cmp.Or(deps.Metrics, &Metrics{})
	b := &Broker{cfg: cfg, dirs: deps.Dirs, logLevels: deps.LogLevels, ended: make(chan struct{})}
	panics := failures{deps.Dirs[0].FS(), filepath.Join(deps.Dirs[0].Path(), failuresDir), cfg.Version, deps.Logger}
	b.sys = system.New(system.Config{
		Self: cfg.ID, Incarnation: cfg.Incarnation, Links: deps.Links, Metrics: metrics.system, Now: deps.Now, Logger: deps.Logger, Panicked: panics.write,
	})
	b.sys.Image.Store(metadata.NewImage().Local(cfg.ID, cfg.Static))
	opened, err := b.startParts(deps, metrics)
	if err != nil { // some parts do not exist, so b.Stop cannot stop the others
		b.sys.End()
		stopCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		return nil, errors.Join(err, b.sys.Shutdown(stopCtx))
	}
	if deps.Links != nil {
		deps.Links.Attach(b)
	}
	if err := b.join(ctx, opened); err != nil {
		stopCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		return nil, errors.Join(err, b.Stop(stopCtx))
	}
	b.membership.SendHeartbeat()
	b.sys.Go(b.partitions.CleanUp)
	b.sys.Go(b.observer.Sample)
	b.sys.Go(b.renewWarnings)
	return b, nil
}

func (b *Broker) createTopic(ctx context.Context, t wire.NewTopic) error {
	return b.CreateTopics(ctx, []wire.NewTopic{t}, false)[0].Err
}

// startParts starts the parts of the broker, each one after the parts that it uses. The returned channel is closed
// once the metadata log is open.
func (b *Broker) startParts(deps Dependencies, metrics *Metrics) (opened <-chan struct{}, err error) {
	cfg := &b.cfg
	b.disks = controller.NewDisks(deps.Dirs, cfg.Offline, cfg.MaxLag, deps.Now())
	if b.client, err = controller.NewClient(b.sys); err != nil {
		return nil, err
	}
	b.membership = controller.NewMembership(b.sys)
	b.controller = controller.NewSupervisor(controller.SupervisorConfig{
		Sys: b.sys, Client: b.client, FS: deps.Dirs[0].FS(), Dirs: deps.Dirs, RaftID: deps.RaftID,
		ClusterID: cfg.ClusterID, Join: cfg.Join, Alone: cfg.Alone, Static: cfg.Static, Registration: cfg.Registration,
		Quorum: &b.quorum, Reports: &b.reports,
	})
	// b.shares is set before any replica or group starts.
	askShareState := func(q wire.ShareStateRequest, answered func(*wire.ShareState)) { b.shares.Send(q, answered) }
	b.partitions = replica.NewPartitions(replica.PartitionsConfig{
		Sys: b.sys, Leased: b.membership.Leased, LeaseEnd: b.membership.LeaseEnd, ReadFromRack: cfg.ReadFromRack, RetentionInterval: cfg.RetentionInterval,
		Memory: cmp.Or(deps.Memory, new(wire.Memory)), BytesInFlight: cfg.PartitionBytesInFlight,
		AddPartitions: func(q *wire.AddPartitions, answered func(*wire.AddedPartitions, error)) {
			b.transactions.AddPartitions(q, answered) // b.transactions is set before the first replica starts
		},
		AskShareState: askShareState,
		CreateTopic:   b.createTopic,
	})
	b.dirMoves = replica.NewDirMoves(b.partitions, b.client, deps.Dirs)
	if err := b.partitions.StartInquiries(); err != nil {
		return nil, err
	}
	if err := b.membership.Start(b.client, b.disks, &cfg.Registration, b.warnings, b.partitions.LeaseEnded); err != nil {
		return nil, err
	}
	parts := coordinator.Broker{Sys: b.sys, Partitions: b.partitions, Leased: b.membership.Leased, Request: b.client.RequestError}
	b.groups, err = group.Start(group.Config{Broker: parts, Metrics: metrics.groups, AskShareState: askShareState})
	if err != nil {
		return nil, err
	}
	if b.producerIDs, err = controller.NewProducerIDs(b.client); err != nil {
		return nil, err
	}
	b.transactions, err = transaction.Start(transaction.Config{
		Broker: parts, Metrics: metrics.transactions,
		ProducerID: b.producerIDs.Next, FindGroup: b.groups.FindCoordinator,
		WriteMarker: b.partitions.WriteMarker, WriteGroupMarker: b.groups.WriteMarker,
	})
	if err != nil {
		return nil, err
	}
	if b.shares, err = share.Start(share.Config{Broker: parts, Metrics: metrics.shares}); err != nil {
		return nil, err
	}
	b.balancing = controller.NewBalancing(controller.BalancingConfig{
		Sys: b.sys, Client: b.client, Metrics: metrics.balancer, Sizes: b.sizeReport, MoveLog: b.moveLog,
	})
	if err := b.startCopiers(deps); err != nil {
		return nil, err
	}
	b.registry = registry.New(registry.Config{Sys: b.sys, Controller: b.client, Partitions: b.partitions, ListGroups: b.groups.ListEverywhere})
	b.describe(deps)
	if err := b.sys.Forwards.Start(); err != nil {
		return nil, err
	}
	return b.startBrokerActor(deps, metrics)
}

// startCopiers starts the parts that copy records from or to other systems.
func (b *Broker) startCopiers(deps Dependencies) (err error) {
	mirrors, err := mirror.Start(mirror.Config{
		Sys: b.sys, Controller: b.client, Partitions: b.partitions, Groups: b.groups, Open: deps.OpenSource, Encrypted: b.cfg.EncryptedLinks,
	})
	if err != nil {
		return err
	}
	b.mirrors, b.groups.FitOffsets = mirrors, mirrors.FitOffsets
	b.twins = &twin.Guard{Sys: b.sys, Controller: b.client}
	b.tiers, err = tier.Start(tier.Config{
		Sys: b.sys, Controller: b.client, Partitions: b.partitions, Twins: b.twins, Static: b.cfg.Static, OpenStore: deps.OpenStore,
		ProbeAll: func(ctx context.Context) []wire.StoreProbe { return b.observer.ProbeStore(ctx, true) },
		Kept:     func(ctx context.Context) (func(string) bool, error) { return b.backups.Kept(ctx) }, // no sweep precedes the first image
	})
	if err != nil {
		return err
	}
	b.partitions.Tiers = b.tiers
	b.backups, err = backup.Start(backup.Config{
		Sys: b.sys, Controller: b.client, Partitions: b.partitions, Tiers: b.tiers, Twins: b.twins, Halt: b.transactions.Halt,
		SourceEnd: mirrors.SourceEnd, Static: b.cfg.Static, OpenStore: deps.OpenStore,
	})
	return err
}

func (b *Broker) startBrokerActor(deps Dependencies, metrics *Metrics) (opened <-chan struct{}, err error) {
	cfg := &b.cfg
	root := &brokerActor{
		sys: b.sys, links: deps.Links, static: cfg.Static, configured: cfg.Configured, opened: make(chan struct{}),
		controller: b.controller, membership: b.membership, groups: b.groups, transactions: b.transactions, shares: b.shares,
		balancing: b.balancing, backups: b.backups, tiers: b.tiers, twins: b.twins, mirrors: b.mirrors, uncleanElections: &b.uncleanElections,
		host: replica.NewHost(replica.HostConfig{
			Sys: b.sys, Partitions: b.partitions, Controller: b.client, Dirs: deps.Dirs, Moves: b.dirMoves, Metrics: metrics.replica,
			MaxLag: cfg.MaxLag, Recovered: &b.membership.Recovered, LossWarning: &b.lossWarning, Fill: b.backups.Fill,
			Coordinated: map[string]func(*replica.Partition){
				wire.OffsetsTopic: b.groups.Shards().Watch, wire.TransactionsTopic: b.transactions.Shards().Watch,
				wire.ShareStateTopic: b.shares.Shards().Watch,
			},
		}),
	}
	b.actor, err = b.sys.SpawnVital("broker", func() actor.Actor { return root })
	return root.opened, err
}

// describe creates the parts that describe the cluster to operators. Other brokers can forward an operator's request to this broker, so
// describe also registers the handlers for these requests.
func (b *Broker) describe(deps Dependencies) {
	cfg := &b.cfg
	b.gossipKeys = controller.NewKeyRotation(b.sys, deps.GossipKeys)
	b.sys.Forwards.Handle(wire.KindDescribeCluster, system.Answering(func(ctx context.Context, _ *wire.Empty) (wire.Message, error) {
		described := b.confirmedCluster(ctx)
		return &described, nil
	}))
	if deps.Connections == nil {
		deps.Connections = func(*wire.ListClients) *wire.ClientList { return new(wire.ClientList) }
	}
	b.observer = observer.New(observer.Config{
		Sys: b.sys, Partitions: b.partitions, Dirs: deps.Dirs, Offline: cfg.Offline, Tiers: b.tiers,
		Clients: cmp.Or(deps.Clients, new(wire.ClientActivity)), Connections: deps.Connections,
		Groups: b.groups.Reports,
		Shares: func(ctx context.Context, id wire.GroupID) ([]wire.SharedPartition, error) {
			return b.explainer.Shares(ctx, id)
		},
		State: b.clusterState, Quorum: b.Quorum, Chaos: cfg.Chaos, Host: cfg.Host,
		UncleanElections: b.uncleanElections.Load,
	})
	b.sys.Forwards.Handle(wire.KindKillActor, system.Answering(func(_ context.Context, q *wire.KillActor) (wire.Message, error) {
		return new(wire.Empty), b.killHere(q)
	}))
	b.explainer = explainer.New(explainer.Config{
		Sys: b.sys, Replicas: b.partitions, Groups: b.groups, Observer: b.observer, Cluster: b.Cluster, Dirs: deps.Dirs, Offline: cfg.Offline,
	})
}

// join waits until the metadata log is open, and then registers this broker. The reply to the registration comes once
// all partitions of this broker are open, or known to be unusable.
func (b *Broker) join(ctx context.Context, opened <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.sys.Lost(), cancel)()
	var err error
	select {
	case <-opened:
		err = b.createAndRegister(ctx)
	case <-ctx.Done():
		err = fmt.Errorf("wait for the metadata log: %w", ctx.Err())
	}
	if cause := b.sys.Err(); err != nil && cause != nil {
		return cause
	}
	return err
}

// createAndRegister creates the cluster if it does not exist yet, and registers this broker.
func (b *Broker) createAndRegister(ctx context.Context) error {
	if b.cfg.ClusterID != "" {
		found := metadata.FoundCluster{ClusterID: b.cfg.ClusterID, Credentials: b.cfg.Users, ACLs: b.cfg.ACLs, Random: b.cfg.Random}
		if err := b.client.AskForError(ctx, found); err != nil {
			return fmt.Errorf("create the cluster with the metadata log in %s: %w", b.dirs[0].Path(), err)
		}
	}
	registration := b.cfg.Registration
	var waited time.Duration
	for pause := firstRegisterPause; ; pause = min(2*pause, maxRegisterPause) {
		registration.RaftID = b.controller.CurrentRaftID()
		registered, err := controller.AskFor[metadata.RegisteredBroker](ctx, b.client, registration)
		// A broker that has just changed its disks must wait until its previous process is fenced.
		unfenced := errors.Is(registered.Err, wire.DuplicateBrokerRegistration)
		if unfenced && waited < fencingPatience && b.sys.Pause(ctx, pause) {
			waited += pause
			continue
		}
		if err = cmp.Or(err, registered.Err); err != nil {
			return fmt.Errorf("register broker %d: %w", b.cfg.ID, err)
		}
		// A former only voter on an older disk leads until it notices the other voters. What it registers never reaches their log.
		inImage, _ := b.sys.Image.Load().Registration(b.cfg.ID)
		logReplaced := registration.RaftID != b.controller.CurrentRaftID()
		if inImage.Incarnation == registration.Incarnation && !logReplaced {
			return nil
		}
		if !b.sys.Pause(ctx, pause) {
			return fmt.Errorf("register broker %d: the metadata log lacks the confirmed registration: %w", b.cfg.ID, wire.RequestTimedOut)
		}
	}
}

// Pauses before a broker repeats a registration that has had no effect.
const (
	firstRegisterPause = 10 * time.Millisecond
	maxRegisterPause   = time.Second
)

// fencingPatience is how long a starting broker waits until a process with its id and other directories is fenced.
const fencingPatience = 15 * time.Second

// abortTimeout is the time limit for stopping a broker whose start has failed.
const abortTimeout = 10 * time.Second

// Registry returns the built-in schema registry.
func (b *Broker) Registry() *registry.Registry { return b.registry }

// Failed returns a channel that is closed when the broker cannot continue. Err returns the cause.
func (b *Broker) Failed() <-chan struct{} { return b.sys.Lost().Done() }

// Err returns why the broker cannot continue, or nil.
func (b *Broker) Err() error { return b.sys.Err() }

// Stopped returns a channel that is closed when Stop has finished.
func (b *Broker) Stopped() <-chan struct{} { return b.ended }

// Stop stops the actors and closes the logs. The caller must stop the listeners first. If requests are still in
// progress, replicas answer them with NOT_LEADER_OR_FOLLOWER, and coordinators with NOT_COORDINATOR.
func (b *Broker) Stop(ctx context.Context) error {
	var err error
	b.stopping.Do(func() {
		b.sys.End()
		err = b.stop(ctx)
		close(b.ended)
	})
	return err
}

func (b *Broker) stop(ctx context.Context) error {
	stopped := make(chan struct{})
	b.backups.Stop()
	b.tiers.Stop()
	b.mirrors.Stop()
	b.membership.Stop()
	b.client.Stop()
	b.partitions.StopInquiries()
	b.groups.Shards().StopAll()
	b.transactions.Shards().StopAll()
	b.shares.Shards().StopAll()
	b.sys.Send(b.actor, &stopBroker{done: func() { close(stopped) }})
	select {
	case <-stopped:
	case <-ctx.Done():
		return fmt.Errorf("stop the replicas: %w", context.Cause(ctx))
	}
	b.producerIDs.Stop()
	b.groups.Shards().StopActor()
	b.transactions.Shards().StopActor()
	b.shares.Shards().StopActor()
	b.sys.Forwards.Close()
	if err := b.sys.Shutdown(ctx); err != nil {
		return fmt.Errorf("close the logs: %w", err)
	}
	return nil
}
