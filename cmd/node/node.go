package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/troupe-mq/troupe/actors"
	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cmd/config"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/console"
	"github.com/troupe-mq/troupe/wire/kafka"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/peer"
	"github.com/troupe-mq/troupe/wire/registry"
	"github.com/troupe-mq/troupe/wire/rights"
	"github.com/troupe-mq/troupe/wire/sasl"
	"github.com/troupe-mq/troupe/wire/throttle"
)

// MetadataVersion is the newest metadata version that a broker of this version supports.
const MetadataVersion = int(metadata.LatestMetadataVersion)

// HasTopicDefaults reports whether topics with three replicas have 2 as their default of min.insync.replicas in a metadata version.
func HasTopicDefaults(metadataVersion int) bool {
	return metadataVersion >= metadata.VersionTopicDefaults
}

// Options are the parts of a broker's environment that the command troupe or a test may choose. The zero value of each field selects
// the default in its comment.
type Options struct {
	FS        disk.FS          // file system; default: that of the operating system
	Now       func() time.Time // clock; default: time.Now
	Logger    *slog.Logger     // default: discards everything
	LogLevels actors.LogLevels // levels of Logger, which operators can change; default: the levels cannot be changed
	Version   string           // version of Troupe to show; default: unknown
	Commit    string           // commit of Troupe to show; default: none
	BootID    string           // changes when the machine starts; default: the boot id of the kernel
	Files     int              // limit of open files; default: the limit of the process
	Memory    int64            // limit of memory in bytes; default: the limit of the process

	// Cluster and ClusterPackets are the cluster port, if the caller has bound it already; default: Start binds the port. Tests bind
	// the ports of all brokers first, because each broker needs the addresses of the others in its configuration. Set both or none.
	Cluster        net.Listener
	ClusterPackets net.PacketConn
	Controllers    net.Listener // the bound controller listener, if it is not the cluster port

	// StopProgressed is called about once a second while Stop makes progress. Default: nothing.
	StopProgressed func()

	// Listen binds a port for clients. Tests in virtual time use it for a network in memory. Default: TCP.
	Listen func(address string) (net.Listener, error)

	// Dialer opens the connections to other brokers. ClientConn replaces the connection of a client after its first bytes have arrived.
	// The package "embedded" uses both to simulate faults. Defaults: TCP, and no replacement.
	Dialer     peer.Dialer
	ClientConn func(net.Conn) net.Conn

	// Packets is a function that replaces the UDP socket for gossip. Faults is the handler for requests to /chaos/faults that have the chaos
	// token. The package "inject" uses both to inject faults. Defaults: no replacement, and no handler.
	Packets func(net.PacketConn) net.PacketConn
	Faults  http.Handler

	// OpenStore opens a store of backups or tiers, and SourceDialer the connections to the source of a mirror. Tests in virtual time
	// keep both in memory. Defaults: objects.Open, and TCP.
	OpenStore    func(url string, access objects.Access) (objects.Store, error)
	SourceDialer func(ctx context.Context, network, address string) (net.Conn, error)
}

// Ready has the addresses and the identity of a started broker.
type Ready struct {
	Kafka, Cluster, Admin string   // host:port; Admin is AdminOff without an admin server
	Listeners             []string // NAME://host:port of each listener, as clients connect to it
	Data                  string   // log directories, separated by commas
	ClusterID             string
	BrokerID              wire.BrokerID
	Registry              string // host:port of the schema registry, or ""
}

// Node is a running broker.
type Node struct {
	cfg         config.Config
	opts        Options
	log         *slog.Logger
	incarnation wire.Incarnation // incarnation of this process
	ready       Ready

	life        context.Context // context of background tasks; ends when Stop has disconnected the clients
	end         context.CancelFunc
	registry    *prometheus.Registry
	files       descriptors
	memory      *wire.Memory
	usage       *throttle.Usage
	connections rights.Connections // of clients, at all listeners
	activity    wire.ClientActivity
	dirs        []*storage.Dir
	dirMetrics  *storage.Metrics
	offline     []savedDirectory // directories whose disks are not mounted
	clients     []*clientPort    // in the order of the configuration
	users       *sasl.Users      // nil until a port needs it
	stores      listenerStores
	watched     watchedSources
	audit       *rights.Log        // nil until auditLog has created it
	endAudit    context.CancelFunc // ends the audit log; nil without one
	cluster     net.Listener
	controllers net.Listener   // second cluster port, at the address of Kafka's controller listener, or nil
	packets     net.PacketConn // UDP side of the cluster port
	admin       net.Listener
	exposed     openPorts
	lacking     atomic.Bool // whether the log has a warning that this broker lacks an authorizer

	journalWarnings atomic.Pointer[wire.Concerns] // nil until the directories are open

	clusterTLS     func() *tls.Config // returns the configuration for a connection between brokers; nil without TLS
	gossipKeys     *keyRing
	clusterAddress string                  // advertised to other brokers
	formerAddress  string                  // clusterAddress of the previous process; "" if unknown
	registration   metadata.RegisterBroker // without RaftID; ID is wire.NoBroker if node.id is not configured
	ports          clusterPorts
	helloClient    helloClient
	book           *addressBook
	founding       metadata.FoundCluster            // the first user, if this broker founds the cluster
	identity       atomic.Pointer[storage.Identity] // nil until the broker has a cluster
	links          *peer.Links
	gossip         *gossip.Gossip
	actors         atomic.Pointer[actors.Broker] // set while the actors start, just before the links to other brokers open
	broker         *actors.Broker                // the same value as in Node.actors, but set only after all actors have started

	open    chan struct{} // closed once the broker serves clients
	kafka   *kafka.Server
	native  *native.Server
	console *console.Console
	schemas schemaRegistry

	status      atomic.Pointer[string] // what the starting broker waits for
	claim       refusedClaim
	yielded     atomic.Pointer[YieldedError]
	left        leftBehind
	conflicts   conflicts
	objections  clusterObjections
	history     history
	clientLimit atomic.Int64 // limit of open client connections
	limits      clientLimits
	serving     atomic.Bool
	tasks       sync.WaitGroup
	ended       chan error // reason why the broker has failed or must be started again; capacity 1
	stopOnce    sync.Once
	stopErr     error
}

// Start starts a broker and returns when the broker serves clients. If a part cannot start, Start stops the parts that have
// started and returns the error.
func Start(ctx context.Context, cfg config.Config, opts Options) (*Node, error) {
	n := &Node{
		cfg: cfg, opts: opts.complete(), incarnation: wire.Incarnation(rand.Uint64() | 1),
		ended: make(chan error, 1), open: make(chan struct{}), registry: prometheus.NewRegistry(), book: newAddressBook(),
		limits: clientLimits{open: make(map[string]int), newcomers: make(map[string]int), lookup: net.DefaultResolver.LookupNetIP},
	}
	n.log = n.opts.Logger
	n.life, n.end = context.WithCancel(context.WithoutCancel(ctx))
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	n.files = shareDescriptors(n.opts.Files, len(cfg.Data), int(cfg.Number(settings.KeyMaxConnections)), n.opts.Memory)
	n.memory = wire.NewMemory(clientMemory(n.opts.Memory))
	n.usage = n.newUsage()
	n.clientLimit.Store(int64(n.files.clients))
	n.registry.MustRegister(buildInfo(n.opts.Version), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	n.schemas.handler = registry.NewHandler(n.registryBackend, registry.Build{Version: n.opts.Version, Commit: n.opts.Commit}, n.registry)
	ctx, n.left.abandon = context.WithCancelCause(ctx)
	defer n.left.abandon(nil)
	for _, step := range []func(context.Context) error{
		n.emptyRemovedDirectories, n.applyQuorum, n.checkObjections, n.listen, n.findOpenPorts, n.openDirectories, n.saveQuorumUse,
		n.markImage, n.checkRecovery, n.finishYielding, n.startConsole, n.openClusterPort, n.openClientPorts, n.openRegistryPort,
		n.joinCluster, n.checkCopy, n.connect, n.startActors, n.writeRejoinMarker, n.recordRegistration, n.createFirstTopics, n.serveClients,
	} {
		if err := step(ctx); err != nil {
			if cause := context.Cause(ctx); errors.As(cause, new(*copyError)) {
				err = cause
			}
			err = cmp.Or(n.left.reason(), err)
			return nil, errors.Join(err, n.Stop(context.WithoutCancel(ctx)))
		}
	}
	return n, nil
}

func (o Options) complete() Options {
	if o.FS == nil {
		o.FS = disk.OSFS{}
	}
	if o.Now == nil {
		o.Now = time.Now //nolint:forbidigo // the only source of time for a broker
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Version == "" {
		o.Version = "unknown"
	}
	if o.BootID == "" {
		o.BootID = disk.BootID()
	}
	if o.Files == 0 {
		o.Files = disk.OpenFileLimit()
	}
	if o.Memory == 0 {
		o.Memory, _ = MemoryLimit()
	}
	if o.StopProgressed == nil {
		o.StopProgressed = func() {}
	}
	if o.Dialer == nil {
		o.Dialer = peer.NetDialer{}
	}
	return o
}

// startActors returns when this broker is registered and its partitions are open. It waits while no controller can be reached, for
// example because most voters of the metadata log do not run.
func (n *Node) startActors(ctx context.Context) error {
	waiting := "the cluster's controller has not been found yet"
	n.status.Store(&waiting)
	identity := *n.identity.Load()
	cfg := actors.DefaultConfig()
	cfg.ID, cfg.Incarnation = identity.BrokerID, n.incarnation
	cfg.Registration, cfg.EncryptedLinks = n.registration, n.clusterTLS != nil
	cfg.Registration.ID = cfg.ID
	saved := n.savedBootstrap()
	if saved.Founding {
		cfg.ClusterID, cfg.Random = identity.ClusterID, rand.Uint64()
		cfg.Users, cfg.ACLs = n.founding.Credentials, n.founding.ACLs
	}
	cfg.Join = saved.ClusterID != "" && !saved.Founding
	cfg.Alone = !cfg.Join && len(n.cfg.Join) == 0 && len(n.book.members()) == 0
	cfg.Registration.Fenced = !cfg.Alone // a single broker does not wait until a controller unfences it
	for _, d := range n.offline {
		cfg.Offline = append(cfg.Offline, d.Path)
	}
	cfg.Warnings, cfg.Host, cfg.Chaos, cfg.Version = n.warnings, n.host, n.cfg.ChaosTokenFile != "", n.opts.Version
	cfg.Static = n.cfg.StaticWithSecrets()
	cfg.Static[config.KeyNodeID] = strconv.Itoa(int(cfg.ID)) // shown to Kafka's tools
	cfg.AutoCreateTopics = n.cfg.Bool("auto.create.topics.enable", true)
	cfg.ReadFromRack = n.cfg.ReadsFromRack()
	cfg.RetentionInterval = n.cfg.Millis("log.retention.check.interval.ms")
	cfg.MaxLag = n.cfg.Millis("replica.lag.time.max.ms")
	cfg.Configured = func(image *metadata.Local) {
		n.onConfigChange(image)
		n.reviewSettings()
	}
	n.activity.Connections = n.connections.Count
	endWarnings := n.warnWhileWaiting(ctx, cfg.Alone)
	broker, err := actors.Start(ctx, cfg, actors.Dependencies{
		Dirs: n.dirs, RaftID: identity.RaftID, Links: linkTable{n.links, n}, GossipKeys: n.gossipKeys,
		Metrics: actors.NewMetrics(n.registry), Memory: n.memory, Clients: &n.activity,
		Connections: func(q *wire.ListClients) *wire.ClientList { return n.connections.List(q, nil) },
		Now:         n.opts.Now, Logger: n.log, LogLevels: n.opts.LogLevels, OpenSource: n.openMirrorSource, OpenStore: n.opts.OpenStore,
	})
	endWarnings()
	if err != nil {
		n.actors.Store(nil)
		return n.rejoinIfRemoved(err)
	}
	n.broker = broker
	n.actors.Store(broker)
	n.registry.MustRegister(n.broker.Collector())
	if err := n.confirmCluster(n.broker.View().ClusterID()); err != nil {
		return err
	}
	n.ready = n.newReady(identity)
	n.run("broker", func() error {
		select {
		case <-n.broker.Failed():
			return n.broker.Err()
		case <-n.broker.Stopped():
			return nil
		}
	})
	return nil
}

func (n *Node) newReady(identity storage.Identity) Ready {
	paths := make([]string, len(n.dirs))
	for i, d := range n.dirs {
		paths[i] = d.Path()
	}
	main := n.clients[n.cfg.MainListener()]
	r := Ready{
		Kafka: main.socket.Addr().String(), Cluster: n.cluster.Addr().String(), Admin: config.AdminOff,
		Data: strings.Join(paths, ","), ClusterID: identity.ClusterID, BrokerID: identity.BrokerID,
	}
	if listen, _, err := config.SplitAddress(main.Address); err == nil && config.IsWildcard(listen) { // clients cannot connect to a wildcard
		r.Kafka = net.JoinHostPort(n.registration.Host, strconv.Itoa(int(n.registration.Port)))
	}
	for _, p := range n.clients {
		r.Listeners = append(r.Listeners, p.Name+"://"+net.JoinHostPort(p.endpoint.Host, strconv.Itoa(int(p.endpoint.Port))))
	}
	if cluster, _, err := config.SplitAddress(n.cfg.Cluster); err == nil && config.IsWildcard(cluster) {
		r.Cluster = n.clusterAddress
	}
	if n.admin != nil {
		r.Admin = n.admin.Addr().String()
	}
	if n.schemas.socket != nil {
		r.Registry = n.schemas.socket.Addr().String()
	}
	return r
}

func (n *Node) serveClients(context.Context) error {
	kafkaConfig, err := n.kafkaConfig()
	if err != nil {
		return err
	}
	n.removeOutdatedStores()
	backend := clientBackend{n.broker, n}
	kafkaConfig.Audit, kafkaConfig.Connections, kafkaConfig.Activity = n.auditLog(), &n.connections, &n.activity
	kafkaConfig.Validation = n.broker.Registry().Validation()
	n.kafka = kafka.New(kafkaConfig, backend, n.log, kafka.NewMetrics(n.registry), n.opts.Now)
	nativeConfig := native.DefaultConfig()
	nativeConfig.Memory, nativeConfig.Usage, nativeConfig.Audit = n.memory, n.usage, kafkaConfig.Audit
	nativeConfig.Connections, nativeConfig.Activity, nativeConfig.SchemaRegistry = &n.connections, &n.activity, n.schemas.handler.Call
	nativeConfig.Validation = kafkaConfig.Validation
	n.native = native.New(nativeConfig, backend, n.broker.Forwarder(), n.log, nativeMetrics(n.registry), n.opts.Now)
	if wanted := int(n.cfg.Number(settings.KeyMaxConnections)); n.files.clients < wanted {
		n.log.Info("fewer connections than max.connections are accepted, to keep files and memory for the broker",
			"max_connections", wanted, "accepted", n.files.clients, "file_limit", n.opts.Files, "memory_limit", n.opts.Memory)
	}
	if n.schemas.socket != nil {
		n.broker.Registry().Known() // begins to load the schemas
	}
	n.warnOfLockout()
	n.reportFirstUser()
	close(n.open)
	n.serving.Store(true)
	n.reviewSettings()
	n.run("search for missing brokers", n.lookForMissing)
	return nil
}

// run starts a task of the broker. If the task returns an error, the broker has failed or was removed.
func (n *Node) run(what string, task func() error) {
	n.tasks.Go(func() {
		err := task()
		switch {
		case err == nil:
			return
		case errors.Is(err, controller.ErrRemoved):
			n.log.Info("broker stops, because it was removed from the cluster")
		default:
			n.log.Error("broker failed", "part", what, "err", err)
		}
		n.reportEnd(fmt.Errorf("%s: %w", what, err))
	})
}

// reportEnd sends an error to the channel that Ended returns: the broker has failed, or must be started again. If the
// channel already has an error, reportEnd drops the new one.
func (n *Node) reportEnd(reason error) {
	select {
	case n.ended <- reason:
	default:
	}
}

// Ready returns the addresses and the identity of the broker.
func (n *Node) Ready() Ready { return n.ready }

// CheckReady returns nil while the broker may serve clients, and otherwise the reason why not.
func (n *Node) CheckReady() error {
	if n.serving.Load() {
		return cmp.Or(n.claim.current(n.opts.Now()), n.broker.Ready())
	}
	if broker := n.actors.Load(); broker != nil {
		if warnings := broker.MetadataWarnings(); len(warnings) > 0 {
			return errors.New("the broker is starting or stopping: " + warnings[0].Sentence())
		}
	}
	if waiting := n.status.Load(); waiting != nil {
		return errors.New("the broker is starting or stopping: " + *waiting)
	}
	return errors.New("the broker is starting or stopping")
}

// Ended delivers an error when the broker has failed or must be started again. RunWithRestarts tells the two apart.
// The caller must call Stop in every case.
func (n *Node) Ended() <-chan error { return n.ended }

// Broker returns the actors of the broker, for tests.
func (n *Node) Broker() *actors.Broker { return n.broker }

// StorageMetrics returns the metrics of the log directories, for tests.
func (n *Node) StorageMetrics() *storage.Metrics { return n.dirMetrics }
