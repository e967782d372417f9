package replica

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
)

// Host adapts the replicas on this broker to the metadata image: it compares the image with the replicas that exist,
// and sends the differences to the topic actors. It is part of the broker actor, which calls it for each new image and
// for each message about a replica.
//
//	image --Follow--> Host --topicChanged--> topic actor --spawn--> replica actor
//	                    ^                        |
//	                    '--- partitionReady -----'      then the request that created the partition is answered
//
// Host ignores all images until one has the registration of this process, because earlier images may be outdated.
//
//	host.go              topics and their partitions
//	host_assignments.go  what a topic actor needs to know of one partition
//	host_dirs.go         which log is in which directory
//	host_strays.go       logs that this broker must not use
//	host_moves.go        moves between log directories
//	host_answers.go      holds back answers until partitions can be used
//	host_reports.go      reports where logs end, when the controller needs to know
//	host_short.go        replicas that lack records which they had confirmed
//	host_damage.go       reports damaged and repaired replicas
type Host struct {
	HostConfig

	self       *actor.PID // the broker actor
	proposals  *actor.PID
	registered bool
	stopping   bool
	reporting  bool // a report of replicas has no answer yet
	rechecking bool // a recheckTick is on its way
	unreported bool // a report lacks a replica whose log was not open yet
	topics     map[wire.TopicID]*localTopic
	removed    map[string]*localTopic               // topics whose actor is still stopping, by actor id
	successors map[wire.TopicID]*successor          // new topics that wait until an earlier topic with the same name is removed
	found      map[wire.TopicPartition]*storage.Dir // directories of the logs that adoptLogs has found; dirOf removes the entries that it returns
	strays     []foundLog                           // logs that are neither used nor given up yet: see settleStrays
	logsIn     map[*storage.Dir]int                 // number of logs in each directory
	expected   map[wire.TopicPartition][]*barrier   // partitions that are not ready yet, with the replies that wait for them
	settled    []wire.TopicPartition                // partitions that are removed or unusable; replies wait for them until readers see the new image
	fresh      []wire.TopicPartition                // new partitions that the next replies have to wait for
	conditions conditions
	throttles  throttles

	switching map[*Partition]bool // replicas that are stopped for a move between log directories
	cordons   []string            // items of cordoned.log.dirs at the last check
	held      []heldLog           // logs of interrupted moves that cannot be used or deleted yet
	// decided has the last steps of the moves that an earlier process has decided, until the topic actors get them.
	decided map[wire.TopicPartition]func(*storage.Log) *storage.Dir
}

// HostConfig lists what a Host needs.
type HostConfig struct {
	Sys        *system.System
	Partitions *Partitions
	Controller Controller
	Dirs       []*storage.Dir
	Moves      *DirMoves
	Metrics    *Metrics
	MaxLag     time.Duration // how long a follower may lag behind and stay in sync
	Recovered  *atomic.Bool  // set once all logs that existed at the start of the broker are open, or known to be unusable
	// LossWarning is set when the only replica of a partition is short. No repair follows, so ClusterHealth keeps showing it.
	LossWarning *atomic.Pointer[wire.Concern]
	// Coordinated is a map with a function for each internal topic whose partitions have coordinators. The function is called
	// when this broker begins or ceases to lead a partition.
	Coordinated map[string]func(*Partition)
	// Fill fills a log from the backup of a restore, and may block. It returns early only if Filling.Context has ended, or if
	// another replica leads.
	Fill func(*metadata.Restore, *Filling)
}

// Controller sends commands to the controller. The callbacks run on other goroutines.
type Controller interface {
	Request(command metadata.Command, answered func(reply any, err error))
	RequestError(command metadata.Command, answered func(error))
	// Report repeats a command until the controller has answered it, and then calls done.
	Report(command metadata.Command, done func())
}

// NewHost returns a host without replicas.
func NewHost(cfg HostConfig) *Host {
	return &Host{
		HostConfig: cfg,
		topics:     make(map[wire.TopicID]*localTopic), removed: make(map[string]*localTopic), successors: make(map[wire.TopicID]*successor),
		found: make(map[wire.TopicPartition]*storage.Dir), logsIn: make(map[*storage.Dir]int),
		expected: make(map[wire.TopicPartition][]*barrier), conditions: make(conditions), throttles: newThrottles(),
		switching: make(map[*Partition]bool), decided: make(map[wire.TopicPartition]func(*storage.Log) *storage.Dir),
	}
}

// Start starts the actor for ISR proposals, and begins to watch the log directories.
func (h *Host) Start(ctx actor.Context) {
	h.self = ctx.Self()
	h.Moves.host.Store(h.self)
	var err error
	h.proposals, err = h.Sys.SpawnVital(proposalsName, func() actor.Actor { return &isrProposals{sys: h.Sys, request: h.Controller.Request} })
	if err != nil {
		h.Sys.Fail(err)
		return
	}
	for _, d := range h.Dirs {
		h.Sys.Go(func() {
			select {
			case <-d.Failed():
				h.Sys.Send(h.self, &dirOffline{dir: d})
			case <-h.Sys.Ending():
			}
		})
	}
}

// Receive handles a message if it concerns replicas, and returns whether it does.
func (h *Host) Receive(ctx actor.Context) bool {
	switch msg := ctx.Message().(type) {
	case *partitionReady:
		h.onPartitionReady(msg.tp)
		h.reportLogEndsSoon()
		h.Moves.replicaArrived(msg.tp)
	case *switchLog:
		h.onSwitchLog(ctx, msg)
	case *logMoved:
		h.onLogMoved(ctx, msg)
	case *replicaLost:
		h.onReplicaLost(msg)
	case *dirOffline:
		h.onDirOffline(ctx, msg)
	case *tailLost:
		h.onTailLost(msg)
	case *truncationRefused:
		h.onTruncationRefused(msg)
	case *replicaCondition:
		h.onReplicaCondition(msg)
	case *conditionReported:
		h.onConditionReported(msg)
	case *conditionTick:
		h.onConditionTick(msg)
	case *reported:
		h.onReported(msg)
	case *reportTick:
		h.onReportTick()
	case *recheckTick:
		h.onRecheckTick()
	case *actor.Terminated:
		h.onTerminated(ctx, msg)
	default:
		return false
	}
	return true
}

// Follow adapts the replicas to a new image, before readers see the image. Follow returns what has changed for this broker. For
// the first image with this broker's registration, it returns the whole image.
func (h *Host) Follow(ctx actor.Context, image *metadata.Local, delta metadata.Delta) metadata.Delta {
	if h.stopping {
		return delta
	}
	if registration, ok := image.Registration(h.Sys.Self); !h.registered && ok && registration.Incarnation == h.Sys.Incarnation {
		h.registered = true
		h.adoptLogs(image)
		h.forgetMissingLogs(image)
		h.doubtAbsentLogs(image)
		h.warnOfMissingDirs(image)
		h.warnOfShortReplicas(image)
		delta = metadata.Diff(metadata.NewImage(), image.Image)
	}
	if h.registered {
		h.allowFormats(image)
		h.settleStrays(image)
		h.settleHeld(image)
		h.warnOfUnknownCordons(image, &delta)
		h.follow(ctx, image, delta)
	}
	return delta
}

// allowFormats lets the log directories use the files that older versions cannot read.
func (h *Host) allowFormats(image *metadata.Local) {
	for _, d := range h.Dirs {
		if image.AllowsCheckpointChanges() { // first, so that a new directory skips data format 2
			d.AllowCheckpointChanges()
		}
		if image.AllowsJournals() {
			d.AllowJournal()
		}
	}
}

// Followed answers the requests that changed the metadata, once the partitions that they created can be used. Readers
// see the new image already.
func (h *Host) Followed(image *metadata.Local, answers []func()) {
	h.releaseSettled()
	h.noteRecovery()
	h.reportLogEnds(image)
	if len(answers) > 0 {
		h.answerWhenReady(answers)
	}
}

// inform reports an event on this broker to the controller.
func (h *Host) inform(command metadata.Command) { h.Controller.Report(command, func() {}) }

// Stop stops the actors of all topics. The method Stopped returns true once they have ended.
func (h *Host) Stop(ctx actor.Context) {
	h.stopping = true
	for _, local := range h.topics {
		ctx.Send(local.pid, &topicStop{})
	}
}

// End stops the actor for ISR proposals. The broker actor calls End after the method Stopped has returned true.
func (h *Host) End(ctx actor.Context) {
	if h.proposals != nil {
		ctx.Stop(h.proposals)
	}
}

// Stopped returns whether the actors of all topics have ended.
func (h *Host) Stopped() bool { return len(h.topics) == 0 && len(h.removed) == 0 }

// localTopic is a topic with at least one partition on this broker.
type localTopic struct {
	name  string
	pid   *actor.PID
	parts []*Partition // nil for partitions without a replica here
	dirs  map[int32]*storage.Dir
}

// successor is a new topic that waits until this broker has removed an earlier topic with the same name. The
// logs of both topics have the same paths. The successors in LeaderView are something else: replicas that could be
// elected.
type successor struct {
	name  string
	parts []wire.TopicPartition
}

// follow adapts this broker to a new image. It looks only at the differences, since a topic may have thousands of
// partitions of which one has changed. If a setting of the brokers has changed that concerns partitions, follow updates
// all topics. If a broker has changed, follow updates the partitions that this broker leads and that have a replica on the
// changed broker. That replica may have another address, or may be able to join the ISR now.
func (h *Host) follow(ctx actor.Context, image *metadata.Local, delta metadata.Delta) {
	configured := len(delta.Configs) > 0 && !image.ConfiguresPartitionsAs(h.Sys.Image.Load())
	changed := make(map[wire.TopicID]map[int32]struct{})
	add := func(tp wire.TopicPartition) {
		if changed[tp.Topic] == nil {
			changed[tp.Topic] = make(map[int32]struct{})
		}
		changed[tp.Topic][tp.Partition] = struct{}{}
	}
	for _, tp := range delta.Tiers {
		if h.topics[tp.Topic] != nil {
			add(tp)
		}
	}
	for _, id := range delta.Brokers {
		for tp := range image.Hosted(id) {
			if h.topics[tp.Topic] == nil {
				continue
			}
			if state, _ := image.Partition(tp.Topic, tp.Partition); state.Leader == h.Sys.Self {
				add(tp)
			}
		}
	}
	for _, t := range delta.Topics {
		if t.Created || t.Deleted || t.Configured || configured {
			h.reconcile(ctx, image, t.ID, nil)
			delete(changed, t.ID)
			continue
		}
		also := changed[t.ID]
		delete(changed, t.ID)
		for _, n := range t.Partitions {
			delete(also, n)
		}
		h.reconcile(ctx, image, t.ID, slices.AppendSeq(slices.Clone(t.Partitions), maps.Keys(also)))
	}
	if configured {
		for id := range h.topics {
			h.reconcile(ctx, image, id, nil)
		}
		return
	}
	for id, numbers := range changed {
		h.reconcile(ctx, image, id, slices.Collect(maps.Keys(numbers)))
	}
}

// reconcile adapts the partitions of a topic with the given numbers to the image. If that list is nil, it adapts all partitions.
func (h *Host) reconcile(ctx actor.Context, image *metadata.Local, id wire.TopicID, numbers []int32) {
	topic, exists := image.TopicByID(id)
	local := h.topics[id]
	if !exists {
		if local != nil {
			h.remove(ctx, id, local)
		}
		h.dropSuccessor(id)
		h.Moves.topicDeleted(id)
		return
	}
	if local == nil && h.beingRemoved(topic.Name) {
		h.awaitRemoval(image, &topic)
		return
	}
	if local == nil || numbers == nil {
		numbers = make([]int32, topic.Partitions)
		for n := range numbers {
			numbers[n] = int32(n)
		}
	}
	r := reconciliation{host: h, ctx: ctx, image: image, topic: &topic, local: local, changed: &topicChanged{}}
	r.config, _ = image.TopicConfig(id)
	for _, n := range numbers {
		r.partition(n)
	}
	if r.local == nil {
		return
	}
	if r.parts != nil {
		r.local.parts = r.parts
		h.Partitions.routes.set(id, r.parts)
	}
	ctx.Send(r.local.pid, r.changed)
}

// reconciliation is the state of one call of reconcile.
type reconciliation struct {
	host    *Host
	ctx     actor.Context
	image   *metadata.Local
	topic   *wire.Topic
	config  metadata.TopicConfig
	local   *localTopic  // nil while the topic is not on this broker
	parts   []*Partition // a copy of local.parts with the changes, since requests read the original
	changed *topicChanged
}

func (r *reconciliation) partition(n int32) {
	state, _ := r.image.Partition(r.topic.ID, n)
	here := slices.Contains(state.Replicas, r.host.Sys.Self)
	known := r.known(n)
	switch {
	case !here && known == nil:
		return
	case !here:
		r.changed.gone = append(r.changed.gone, n)
		r.host.logsIn[r.local.dirs[n]]--
		r.host.settled = append(r.host.settled, known.TP)
		r.replace(n, nil)
		return
	case known == nil || !r.followDir(known, &state):
		if r.local == nil {
			r.local = r.host.add(r.ctx, r.topic.ID, r.topic.Name)
		}
		known = r.host.newPartition(r.image, r.local, r.topic.ID, n)
		r.replace(n, known)
	case r.local.dirs[n] == nil: // the partition may have a directory by now
		r.local.dirs[n] = r.host.dirOf(r.image, known.TP)
	}
	if r.local.dirs[n] == nil {
		r.host.requestNewDirectory(r.image, known.TP)
		known.admission.refuse(wire.NotLeaderOrFollower, wire.LeaderHint{Broker: state.Leader, LeaderEpoch: state.LeaderEpoch})
		r.host.settled = append(r.host.settled, known.TP)
		return
	}
	a := r.host.assignmentOf(r.image, known, r.local.dirs[n], &state, &r.config)
	a.resumed = r.host.resumedMove(known)
	r.changed.assignments = append(r.changed.assignments, a)
}

// known returns a partition that this broker has already, or nil.
func (r *reconciliation) known(n int32) *Partition {
	if r.local == nil || int(n) >= len(r.local.parts) {
		return nil
	}
	return r.local.parts[n]
}

func (r *reconciliation) replace(n int32, p *Partition) {
	if r.parts == nil {
		r.parts = make([]*Partition, r.topic.Partitions)
		copy(r.parts, r.local.parts)
	}
	r.parts[n] = p
}

func (h *Host) beingRemoved(name string) bool {
	for _, local := range h.removed {
		if local.name == name {
			return true
		}
	}
	return false
}

// awaitRemoval delays a topic until the logs of an earlier topic with the same name are removed.
func (h *Host) awaitRemoval(image *metadata.Local, topic *wire.Topic) {
	waiting := &successor{name: topic.Name}
	for n := range topic.Partitions {
		state, _ := image.Partition(topic.ID, n)
		if slices.Contains(state.Replicas, h.Sys.Self) {
			tp := wire.TopicPartition{Topic: topic.ID, Partition: n}
			waiting.parts = append(waiting.parts, tp)
			h.await(tp)
		}
	}
	h.successors[topic.ID] = waiting
}

// admitSuccessors starts the topics that waited for the removal of a topic with the same name.
func (h *Host) admitSuccessors(ctx actor.Context, name string) {
	for id, waiting := range h.successors {
		if waiting.name == name {
			delete(h.successors, id)
			h.reconcile(ctx, h.Sys.Image.Load(), id, nil)
		}
	}
	h.releaseSettled()
}

// dropSuccessor drops a waiting topic that was deleted before it was started here.
func (h *Host) dropSuccessor(id wire.TopicID) {
	if waiting := h.successors[id]; waiting != nil {
		delete(h.successors, id)
		h.settled = append(h.settled, waiting.parts...)
	}
}

// add spawns the actor of a topic.
func (h *Host) add(ctx actor.Context, id wire.TopicID, name string) *localTopic {
	logger := h.Sys.Logger.With("topic", name)
	cfg := topicConfig{
		sys: h.Sys, name: name, id: id, broker: ctx.Self(), proposals: h.proposals, partitions: h.Partitions,
		spawn: func(r replicaConfig, name string) (*actor.PID, error) {
			made := newReplica(r) // outside the function, which the runtime keeps as long as the actor
			return h.Sys.Spawn(name, func() actor.Actor { return made })
		},
		background: h.Sys.Background, metrics: h.Metrics, logger: logger,
		newEpoch: func(partition int32, after wire.LeaderEpoch, done func(error)) {
			h.Controller.RequestError(metadata.ReplicaRestarted{
				Topic: id, Partition: partition, Broker: h.Sys.Self, Incarnation: h.Sys.Incarnation, LeaderEpoch: after,
			}, done)
		},
	}
	pid, err := h.Sys.Spawn("topic/"+id.String(), func() actor.Actor { return &topicActor{topicConfig: cfg} })
	if err != nil {
		panic("actors: a topic has two actors: " + err.Error())
	}
	ctx.Watch(pid)
	local := &localTopic{name: name, pid: pid, dirs: make(map[int32]*storage.Dir)}
	h.topics[id] = local
	return local
}

// newPartition creates the Partition of a replica that this Host does not have yet. After a start of the broker, the
// replica may already have a log.
func (h *Host) newPartition(image *metadata.Local, local *localTopic, id wire.TopicID, n int32) *Partition {
	tp := wire.TopicPartition{Topic: id, Partition: n}
	local.dirs[n] = h.dirOf(image, tp)
	h.await(tp)
	appended := h.Partitions.appended.of(local.name, image.TopicCount(), func(name string) bool {
		_, exists := image.Topic(name)
		return exists
	})
	part := newPartition(local.name, tp, h.Partitions.BytesInFlight, appended)
	if coordinated := h.Coordinated[local.name]; coordinated != nil {
		part.admission.onState = func() { coordinated(part) }
	}
	return part
}

func (h *Host) remove(ctx actor.Context, id wire.TopicID, local *localTopic) {
	delete(h.topics, id)
	h.Partitions.routes.set(id, nil)
	h.removed[local.pid.Id] = local
	for n, p := range local.parts {
		if p != nil {
			h.logsIn[local.dirs[int32(n)]]--
			h.settled = append(h.settled, p.TP)
		}
	}
	ctx.Send(local.pid, &topicStop{delete: true})
}

func (h *Host) onTerminated(ctx actor.Context, msg *actor.Terminated) {
	if before := h.removed[msg.Who.Id]; before != nil {
		delete(h.removed, msg.Who.Id)
		if !h.stopping {
			h.admitSuccessors(ctx, before.name)
		}
		return
	}
	for id, local := range h.topics {
		if local.pid.Id == msg.Who.Id {
			delete(h.topics, id)
			if !h.stopping {
				h.Sys.Logger.Error("topic actor stopped", "topic", local.name)
				h.Sys.Fail(errTopicActorStopped)
			}
		}
	}
}

var errTopicActorStopped = errors.New("a topic actor stopped, which is a bug")
