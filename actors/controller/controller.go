package controller

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/scheduler"
	"go.etcd.io/raft/v3"
	raftpb "go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// controller is the actor that runs this broker's raft node for the metadata log. The raft node is a voter, a
// learner, or neither. If it is neither, the broker is an observer: it fetches the committed log from other brokers.
// While the raft node leads, this actor is the controller of the cluster: it decides commands and writes the resulting
// records to the log.
//
// The controller has two images of the metadata: c.image has only the committed entries, and c.next also has the entries
// that this controller has proposed. A command takes these steps:
//
//  1. A propose message brings the command to the controller.
//  2. The decider decides the command on c.next. The controller adds the resulting records to c.next, and proposes them to
//     the raft node as one entry of the log.
//  3. The metadataLog writes the entry to disk and syncs it, and so do the other voters.
//  4. Once a majority of the voters has the entry, it is committed, and the applier applies it to c.image.
//  5. An ImageApplied message brings the new image to the broker actor, with the replies to callers on this broker.
//
// Because the controller decides on c.next, each entry is applied to exactly the state that it was computed for.
//
// A new leader holds all commands until the first entry of its own term is applied. Before that, entries of earlier
// leaders may still be committed, and would change the state that the commands are decided on.
//
//	controller.go     holds commands
//	decider.go        decides commands, and proposes their records
//	applier.go        computes the image that results from committed entries
//	answers.go        replies that wait until an entry is committed, or until this broker has applied it
//	restore.go        starts the raft node from the log on disk
//	raft.go           carries out what the raft node requests, and applies committed entries
//	raft_storage.go   the log in memory, as the raft node reads it
//	reads.go          replies to commands that change nothing
//	peers.go          raft messages from and to other brokers
//	short_log.go      notices that the log has lost entries or votes
//	quorum.go         changes of the voters, and elections that do not wait for the election timeout
//	stalls.go         copies of the log that cannot store entries
//	liveness.go       heartbeats, hints that brokers are dead, and the fencing of brokers
//	chores.go         changes that the controller makes without a request
//	serving.go        sends the committed log to observers
//	observing.go      fetches the committed log as an observer
//
// The controller must handle each message quickly: while it works, it sends no raft heartbeats and answers none, so the
// voters would elect another controller. Four children do the slow work: the decider, the applier, the metadataLog, which
// writes to disk, and the snapshotEncoder. They stop with the controller.
//
// After an error, the controller sends a controllerFailed message to the broker actor. The controller
// panics only if it has a bug. The Supervisor, which is part of the broker actor, then decides whether to start a new
// controller actor. The new actor reads the log from disk. This log has the entries of all answered commands.
type controller struct {
	cfg    controllerConfig
	logger *slog.Logger

	log        *actor.PID
	encoder    *actor.PID
	decider    *actor.PID
	applier    *actor.PID
	timers     *scheduler.TimerScheduler
	cancelTick scheduler.CancelFunc

	node      *raft.RawNode     // nil until the log is open
	unopened  error             // why the log did not open, while this actor observes without it; or nil
	storage   *raftStorage      // durable entries since the last snapshot; used by this actor only
	confState *raftpb.ConfState // voters and learners of the metadata log
	pumping   bool              // a pumpRaft message is in the mailbox

	image    *metadata.Image // result of the committed entries
	applied  uint64          // index of the last committed entry that the raft node has delivered
	restored uint64          // commit index on disk when the log was opened
	// imageIndex is the index of the last entry in c.image. It can be higher than c.applied, because an observer also fetches
	// entries from other brokers.
	imageIndex uint64
	// unsavedVoterChange is the index of an applied change of the voters, or 0. The controller still has to ask the
	// metadataLog to save this index as the commit index (keepCommit).
	unsavedVoterChange uint64

	leading      bool            // this raft node leads
	leaderRaftID uint64          // raft id of the leader, as far as the raft node knows
	quiet        int             // ticks since the last message from the leader
	controllerID wire.BrokerID   // broker whose raft node leads, as last reported to the broker actor
	term         uint64          // raft term in which this raft node leads
	canDecide    bool            // the first entry of the present term is applied, so this controller may decide commands
	next         *metadata.Image // c.image plus all entries that this controller has proposed
	proposedUpTo uint64          // index of the last entry that this controller has proposed
	pending      []pending       // proposed entries that are not in c.image yet
	pendingBytes int             // size of the pending entries
	held         []*propose      // commands not decided yet, in order of arrival
	deciding     *decideCommand  // command that the decider works on, or nil
	reads        reads
	awaiting     []*awaitIndex // messages whose index the image has not reached yet, unordered

	applying  applying
	quorum    quorum
	overseer  overseer
	chores    chores
	serving   serving
	observing observing

	witnessing witnessing

	unsnapshotted int  // bytes of entries applied since the last snapshot
	snapshotting  bool // a snapshot is being encoded or saved
	ended         bool // this controller has failed or is stopping, and handles no more messages
}

// controllerConfig lists what a controller needs.
type controllerConfig struct {
	raftID       uint64
	self         wire.BrokerID
	broker       *actor.PID // broker actor, which receives every new image
	fs           disk.FS
	dir          string // directory of the metadata log
	wal          wal.Config
	foundCluster bool                                             // if the log is blank, this broker founds a new cluster
	join         bool                                             // if the log is blank, this broker copies the log of other brokers
	cluster      string                                           // id of the broker's cluster, for the error message about a blank log
	static       map[string]string                                // configuration of this broker from flags and files
	transport    raftTransport                                    // replaces the links for raft messages in tests, or nil
	brokerOf     func(raftID uint64) (wire.BrokerID, bool)        // broker that a raft id belongs to; nil if the broker runs alone
	checkSender  func(raftID uint64, from wire.BrokerID) bool     // whether a broker may send raft messages with this raft id as the sender
	peers        *system.Peers                                    // other brokers; nil if the broker runs alone
	post         func(to wire.BrokerID, m wire.PeerMessage) error // sends to the controller actor of another broker
	quorum       *atomic.Pointer[wire.Quorum]                     // published voters, for other parts of this broker; or nil
	reports      *atomic.Pointer[map[wire.BrokerID]wire.Concerns] // concerns of each broker, from its last heartbeat
	known        *metadata.Image                                  // last image of the previous controller actor, or nil
	replaceKnown bool                                             // known may have changes that the cluster never had, so no entry may be applied to it
	positions    *positions                                       // how far the logs of this broker and of other brokers have reached
	first        bool                                             // this is the first controller actor of the process
	others       bool                                             // other brokers are known

	snapshotBytes int // how much the log grows before the next snapshot is taken
	keepBytes     int // size of the entries that stay after a snapshot has included them, for followers that lag a little
	now           func() time.Time
	newTopicID    func() wire.TopicID
	applyEntries  func(*applyEntries) *entriesApplied // work of the applier; tests make it slow
	noteLeader    func(wire.BrokerID)                 // gets the leader of the metadata log before the broker actor does; must not block
	logger        *slog.Logger
	full          bool // the previous controller actor failed because the disk was full
}

// raftTransport sends raft messages to other voters. Send never blocks. It returns false if it could not send the
// message. A message can also get lost after Send has returned true.
type raftTransport interface {
	Send(m *raftpb.Message) bool
}

// Limits and times of the metadata log.
const (
	metadataLogDir = "__cluster_metadata"

	raftTickInterval   = 50 * time.Millisecond
	raftHeartbeatTicks = 1
	// raftElectionTicks is how long a leader waits for the answers of a majority, and a candidate at least for votes. This
	// time must exceed the round trip between voters. It is odd, so that half of an election timeout is 10 to 19 ticks.
	raftElectionTicks = 19
	hastyTicks        = 40 // ticks without a leader after which a voter waits for whole election timeouts: see advanceClock

	defaultSnapshotBytes = 20 << 20
	defaultKeepBytes     = 4 << 20
	maxEntryBytes        = 16 << 20
	maxPendingBytes      = 32 << 20 // commands are held while the uncommitted entries are larger than this
	maxHeldCommands      = 10_000
	entryOverheadBytes   = 64 // approximate memory of an entry besides its data
)

func newController(cfg controllerConfig) actor.Actor {
	c := &controller{cfg: cfg, logger: cfg.logger, image: metadata.NewImage(), controllerID: wire.NoBroker}
	c.observing.leader = wire.NoBroker
	if cfg.known != nil {
		c.image, c.imageIndex = cfg.known, cfg.known.Index()
	}
	if cfg.replaceKnown {
		c.imageIndex = 0 // every log begins with a snapshot, which then replaces the image
	}
	return c
}

// Receive implements actor.Actor.
func (c *controller) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		c.onStarted(ctx)
	case *walOpened:
		c.onWALOpened(ctx, msg)
	case *propose:
		c.onPropose(ctx, msg)
	case *commandDecided:
		c.onDecided(ctx, msg)
	case *entriesApplied:
		c.onApplied(ctx, msg)
	case *pumpRaft:
		c.onPump(ctx)
	case *walAppended:
		c.onWALAppended(ctx, msg)
	case *stepRaft:
		c.onStep(msg.message)
	case *raftTick:
		c.onTick(ctx)
	case *snapshotSaved:
		c.onSnapshotSaved(ctx, msg)
	case *awaitIndex:
		c.onAwaitIndex(ctx, msg)
	case *walFailed:
		c.fail(ctx, &metadataDiskError{fmt.Errorf("write the metadata log: %w", msg.err)})
	case *actor.Terminated:
		// The previous controller actor had the same name, so the end of one of its children can arrive here.
		if slices.ContainsFunc([]*actor.PID{c.log, c.encoder, c.decider, c.applier}, msg.Who.Equal) {
			c.fail(ctx, fmt.Errorf("actor %s stopped", msg.Who.GetId()))
		}
	case *actor.Stopping:
		c.end(ctx)
	default:
		c.receiveFromPeers(ctx)
	}
	c.pump(ctx)
}

// receiveFromPeers dispatches messages from other brokers, and events of the links to them.
func (c *controller) receiveFromPeers(ctx actor.Context) {
	if c.ended {
		return // the other brokers retry
	}
	switch msg := ctx.Message().(type) {
	case *wire.RaftStep:
		c.onRaftStep(ctx, msg)
	case *wire.Propose:
		c.onRemotePropose(ctx, msg)
	case *wire.FetchMetadata:
		c.onFetch(ctx, msg)
	case *wire.MetadataFetched:
		c.onFetched(ctx, msg)
	case *wire.Heartbeat:
		c.onHeartbeat(ctx, msg)
	case *wire.Hint:
		c.onHint(ctx, msg)
	case *system.LinkUp:
		c.onLinkUp(ctx, msg)
	case *system.LinkDown:
		c.onLinkDown(ctx, msg)
	case *peerRefused:
		c.onPeerRefused(msg)
	case *transferLeadership:
		c.onTransferLeadership()
	}
}

func (c *controller) onStarted(ctx actor.Context) {
	// If a child panics, the runtime stops it. The controller then receives actor.Terminated, and fails.
	c.log = ctx.SpawnPrefix(system.ChildProps(func() actor.Actor { return newMetadataLog(c.cfg) }), "log")
	c.encoder = ctx.SpawnPrefix(system.ChildProps(func() actor.Actor { return &snapshotEncoder{log: c.log} }), "snapshots")
	c.decider = ctx.SpawnPrefix(system.ChildProps(func() actor.Actor { return &decider{} }), "decider")
	c.applier = ctx.SpawnPrefix(system.ChildProps(func() actor.Actor { return &applier{apply: c.cfg.applyEntries} }), "applier")
	for _, child := range []*actor.PID{c.log, c.encoder, c.decider, c.applier} {
		ctx.Watch(child)
	}
	c.timers = scheduler.NewTimerScheduler(ctx.ActorSystem().Root)
}

func (c *controller) onTick(ctx actor.Context) {
	if c.ended {
		return
	}
	if c.unopened != nil {
		c.observeWithoutLog(ctx)
		return
	}
	c.tickRaft(ctx)
	c.announce(ctx)
	c.quiet++
	c.watchSnapshots()
	c.transferIfStalled(c.cfg.now())
	c.campaignIfUrgent()
	c.informOfController(ctx) // a leader that has sent nothing for maxQuietTicks counts as lost
	c.releasePolls(ctx)
	c.observe(ctx)
	c.oversee(ctx)
	c.publishQuorum()
	c.armTick(ctx)
}

// advanceClock advances the clock of the raft node. Normally the clock runs twice as fast for a voter that does not lead,
// so that a failover is quick. But if elections keep failing, the answers may need more time than a candidate waits. If
// the leader's process has ended, voters do not wait at all: see onPeerRefused.
func (c *controller) advanceClock() {
	c.node.Tick()
	if !c.leading && c.quiet < hastyTicks {
		c.node.Tick()
	}
}

func (c *controller) armTick(ctx actor.Context) {
	c.cancelTick = c.timers.SendOnce(raftTickInterval, ctx.Self(), &raftTick{})
}

// onPropose decides a command, or holds it until this controller can decide. It refuses the command if another broker
// may be the controller, or if too many commands are held.
func (c *controller) onPropose(ctx actor.Context, msg *propose) {
	switch {
	case c.ended || !c.leading && !c.alone():
		msg.refuse(ctx, wire.NotController)
	case len(c.held) >= maxHeldCommands:
		msg.refuse(ctx, wire.Errorf(wire.ThrottlingQuotaExceeded,
			"the controller already has %d waiting changes of the metadata: try again later", len(c.held)))
	default:
		c.held = append(c.held, msg)
		c.decideHeld(ctx)
	}
}

// alone returns whether this broker is the only voter. While the log is not open yet, the voters are unknown, and the
// result is true. So the controller holds commands during that time, and does not refuse them.
func (c *controller) alone() bool {
	return c.node == nil || len(c.confState.GetVoters()) == 1 && c.confState.GetVoters()[0] == c.cfg.raftID
}

// registerFenced registers a starting broker as fenced. The broker is unfenced once its heartbeats report that its
// image is up to date and its logs are open. The only broker of a cluster is registered unfenced, because a broker that
// runs alone sends no heartbeats and would stay fenced.
func (c *controller) registerFenced(msg *propose) {
	registration, ok := msg.command.(metadata.RegisterBroker)
	if ok && slices.ContainsFunc(c.next.Brokers(), func(b wire.Broker) bool { return b.ID != registration.ID }) {
		registration.Fenced = true
		msg.command = registration
	}
}

// fail ends the controller and sends the error to the broker actor. The broker actor passes it to its Supervisor, which
// decides whether to start a new controller actor.
//
// The Supervisor also stops the actor of the failed controller. If the controller stopped its own actor, the runtime
// could deliver actor.Terminated before controllerFailed, and the Supervisor would not know the error.
func (c *controller) fail(ctx actor.Context, err error) {
	if c.ended {
		return
	}
	// While the disk stays full, only the first controller actor logs this. The Supervisor logs a short log.
	if (!c.cfg.full || !disk.IsFull(err)) && !errors.As(err, new(*shortLogError)) {
		c.logger.Error("controller failed", "err", err)
	}
	c.end(ctx)
	ctx.Send(c.cfg.broker, &controllerFailed{err: err})
}

func (c *controller) end(ctx actor.Context) {
	if c.ended {
		return
	}
	c.ended = true
	c.cfg.positions.note(c.cfg.self, c.witnessing.position) // the metadataLog saves it when it stops
	if c.cancelTick != nil {
		c.cancelTick()
	}
	c.abandon(ctx)
	for _, a := range c.awaiting {
		a.reached() // the entry is committed, so the caller may get the reply now
	}
	c.awaiting = nil
}
