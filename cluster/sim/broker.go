package sim

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// process is one incarnation of a broker.
type process struct {
	play.Process
	machine       *machine
	incarnation   wire.Incarnation
	imagesDelayed time.Duration // time until which the process receives no newer image
	stopping      bool          // in a controlled shutdown
	// eventsDelayed is the latest time to which a pause has delayed events of this process. A delayed event runs only at the
	// planned end of the pause, even if the pause itself ends earlier.
	eventsDelayed time.Duration

	linked   map[wire.BrokerID]int // by other broker: number of the connection that the process uses, or 0
	image    *metadata.Image       // nil until an image contains the registration of this process
	replicas []*replicaActor       // by partition; nil if the image assigns no replica to this broker
	runs     uint64                // number of replica actors started so far
	served   []wire.LeaderEpoch    // by partition: highest leader epoch in which this broker's replica led or followed

	lease      metadata.Lease
	leasedAt   time.Duration       // when the broker's present lease from the controller began
	heartbeats uint64              // number of heartbeats sent so far, which is also the id of the last one
	inquiries  map[uint64]*inquiry // by id
}

// register sends the broker's registration to the controller. It repeats this until the process has an image with the
// registration.
func (p *process) register() {
	if p.image != nil {
		return
	}
	m := p.machine
	p.command(m.registration(), func(any) {})
	m.w.At(m.w.Between(200*time.Millisecond, 600*time.Millisecond), &p.Process, p.register)
}

// command sends a command to the controller, and calls reply with the controller's answer. If the command or the answer
// is lost, it never calls reply.
func (p *process) command(c metadata.Command, reply func(any)) {
	w := p.machine.w
	if p.machine.cutOff {
		return
	}
	w.At(w.Between(100*time.Microsecond, 5*time.Millisecond), nil, func() {
		w.controller.decide(c, func(r any) {
			if !p.machine.cutOff {
				w.At(w.Between(100*time.Microsecond, 5*time.Millisecond), &p.Process, func() { reply(r) })
			}
		})
	})
}

func (p *process) heartbeat() {
	m := p.machine
	m.w.At(metadata.HeartbeatInterval+m.w.Between(0, 10*time.Millisecond), &p.Process, p.heartbeat)
	m.w.controller.publish(p) // the process may have missed images while the controller could not reach it
	if p.image == nil || m.cutOff {
		return
	}
	p.reportReplicas()
	p.replaceReplicas()
	p.reportConditions()
	p.reportSlowDisks()
	h := &wire.Heartbeat{
		Sender: m.id, Incarnation: p.incarnation, Applied: p.image.Index(), DiskHealthy: true, ShuttingDown: p.stopping,
	}
	p.heartbeats++
	h.ID = p.heartbeats
	p.lease.Sent(h.ID, m.clock())
	m.w.At(m.w.Between(100*time.Microsecond, 3*time.Millisecond), nil, func() {
		reply := m.w.controller.heartbeat(h)
		if reply == nil || m.cutOff {
			return
		}
		if reply.MayStop && p.stopping && !p.Dead {
			m.stop("stops after other brokers have taken over")
			m.w.scheduleRestart(m)
			return
		}
		m.w.At(m.w.Between(100*time.Microsecond, 3*time.Millisecond), &p.Process, func() {
			held := p.lease.Held(m.clock())
			if p.lease.Answered(reply); !held {
				p.leasedAt = m.w.Now()
			}
		})
	})
}

// reportSlowDisks sometimes reports to the controller that the broker's disk is slow, or that it is fast again.
func (p *process) reportSlowDisks() {
	m := p.machine
	if !m.w.profile.SlowDisks || !m.w.Calm && m.w.Random.IntN(10) > 0 {
		return
	}
	report := metadata.ReportSlowDisks{Broker: m.id, Incarnation: p.incarnation}
	if !m.w.Calm && m.w.Random.IntN(2) == 0 {
		report.Directories = append(report.Directories, m.directoryID())
	}
	p.command(report, func(any) {})
}

// reportReplicas reports the log ends of the replicas that an unclean election waits for.
func (p *process) reportReplicas() {
	report := metadata.ReportReplicas{Broker: p.machine.id, Incarnation: p.incarnation}
	for tp := range p.image.AwaitingReportOf(p.machine.id) {
		if r := p.replicas[tp.Partition]; r != nil && !r.log.truncating {
			report.Replicas = append(report.Replicas, metadata.ReportedReplica{
				Topic: tp.Topic, Partition: tp.Partition, LastEpoch: r.log.cache.lastEpoch(), End: r.log.cache.end,
			})
		}
	}
	if len(report.Replicas) > 0 {
		p.command(report, func(any) {})
	}
}

// replaceReplicas moves replicas from a replaced disk to the new disk. The controller moves most replicas itself when the
// broker registers. The exception is a replica that may have been the last complete one of its partition. replaceReplicas
// moves such a replica once the partition has continued without it after an unclean election (Image.Superseded).
func (p *process) replaceReplicas() {
	m := p.machine
	for i := range m.disks {
		if p.image.Superseded(m.w.topic, int32(i), m.id) {
			p.command(metadata.MoveReplica{
				Topic: m.w.topic, Partition: int32(i), Broker: m.id, Incarnation: p.incarnation, Directory: m.directoryID(), Empty: true,
			}, func(any) {})
		}
	}
}

// follow applies an image, unless the process already has this image or a newer one. The process may have missed earlier
// images.
func (p *process) follow(img *metadata.Image) {
	m := p.machine
	if p.image != nil && img.Index() <= p.image.Index() {
		return
	}
	if r, ok := img.Registration(m.id); !ok || r.Incarnation != p.incarnation {
		return
	}
	p.image = img
	for i := range p.replicas {
		p.apply(i)
	}
}

// apply applies the image to one partition. A replica changes its role only in a higher leader epoch.
func (p *process) apply(partition int) {
	state, _ := p.image.Partition(p.machine.w.topic, int32(partition))
	r := p.replicas[partition]
	if !contains(state.Replicas, p.machine.id) {
		if r != nil {
			p.remove(r)
		}
		return
	}
	if dir, _ := p.image.Directory(p.machine.w.topic, int32(partition), p.machine.id); r == nil && !p.machine.has(dir) {
		return // the replica was on a disk that has been replaced or lost
	}
	p.refill(partition, &state)
	if r = p.replicas[partition]; r == nil {
		r = p.spawn(partition)
	}
	p.served[partition] = max(p.served[partition], state.LeaderEpoch)
	switch {
	case r.log.truncating:
		r.imageChanged = true
	case replica.Outranks(r.epoch, state.LeaderEpoch) && state.Leader == p.machine.id:
		r.lead(p.leadership(partition, &state))
	case replica.Outranks(r.epoch, state.LeaderEpoch):
		r.follow(state.Leader, state.LeaderEpoch, true)
	case r.follower != nil && r.epoch == state.LeaderEpoch && !r.confirmed:
		r.confirmed = true
		r.performFollowing(r.follower.Confirm())
	case r.leader != nil && r.epoch == state.LeaderEpoch:
		r.changed(p.leadership(partition, &state))
	}
}

// remove stops a replica that is no longer assigned to this broker, and deletes its log.
func (p *process) remove(r *replicaActor) {
	r.note("is removed")
	r.stop()
	p.replicas[r.partition] = nil
	p.machine.disks[r.partition] = &disk{}
}

// spawn starts a replica actor.
func (p *process) spawn(partition int) *replicaActor {
	p.runs++
	d := p.machine.disks[partition]
	r := &replicaActor{
		w: p.machine.w, process: p, partition: partition, run: p.runs,
		log: openLog(d), epoch: wire.NoEpoch, watermark: max(d.cache.start, min(d.checkpoint, d.cache.end)),
	}
	p.replicas[partition] = r
	return r
}

// restartActor replaces a replica actor, as after a panic. If the old actor led, the new actor asks the controller for a new leader
// epoch, because a replica may start to lead only once in each epoch.
func (p *process) restartActor(partition int) {
	old := p.replicas[partition]
	if old == nil || old.log.truncating || old.log.syncing {
		return
	}
	p.machine.w.stats.ActorRestarts++
	p.machine.w.note(p.machine, "p%d: actor restarts", partition)
	led := old.leader != nil || old.ledBefore
	old.stop()
	r := p.spawn(partition)
	r.epoch, r.leaderID = old.epoch, old.leaderID
	if led {
		r.ledBefore = true
		r.requestEpoch(r.epoch)
		return
	}
	r.follow(old.leaderID, old.epoch, old.confirmed)
}

// leadership returns the state of a partition in the image, as input for replica.Leader.
func (p *process) leadership(partition int, state *wire.Partition) replica.Leadership {
	w := p.machine.w
	l := replica.Leadership{
		Self: p.machine.id, Topic: w.topic, Partition: int32(partition),
		LeaderEpoch: state.LeaderEpoch, PartitionEpoch: state.PartitionEpoch,
		Replicas: state.Replicas, ISR: state.ISR, ELR: state.ELR,
		Fsync: !w.profile.Replicated, MaxLag: w.profile.MaxLag,
	}
	l.UncleanEpoch = p.image.UncleanEpoch(w.topic, int32(partition))
	l.MinISR = p.image.MinISR(w.topic, int32(partition))
	for _, b := range state.Replicas {
		r, _ := p.image.Registration(b)
		l.Incarnations = append(l.Incarnations, r.Incarnation)
		l.Eligible = append(l.Eligible, p.image.ReplicaUsable(w.topic, int32(partition), b))
		l.TooSlow = append(l.TooSlow, p.image.ReplicaTooSlow(w.topic, int32(partition), b))
	}
	return l
}

func (p *process) linkUp(to wire.BrokerID, connection int) {
	if connection < p.linked[to] {
		return // a pause has delayed this event, and a newer connection is in use; real links report connections in order
	}
	if p.linked[to] != 0 {
		p.linkDown(to)
	}
	p.linked[to] = connection
	for _, r := range p.replicas {
		if r != nil && r.leader != nil {
			r.perform(r.leader.LinkUp(to, p.machine.clock()))
		}
	}
}

func (p *process) linkDown(to wire.BrokerID) {
	p.linked[to] = 0
	for _, r := range p.replicas {
		if r != nil && r.leader != nil {
			r.leader.LinkDown(to)
		}
	}
}

// receive handles a message from another broker. If the message is a *wire.Append, batches has its records.
func (p *process) receive(m any, batches []batch) {
	var partition int32
	switch m := m.(type) {
	case *inquiryRequest:
		p.answerInquiry(m)
		return
	case *inquiryReply:
		p.onInquiryReply(m)
		return
	case *wire.Probe:
		partition = m.Partition
	case *wire.Truncate:
		partition = m.Partition
	case *wire.Append:
		partition = m.Partition
	case *wire.Position:
		partition = m.Partition
	case *wire.Appended:
		partition = m.Partition
	}
	if r := p.replicas[partition]; r != nil {
		r.receive(m.(wire.PeerMessage), batches)
	}
}

func contains(list []wire.BrokerID, b wire.BrokerID) bool {
	for _, other := range list {
		if other == b {
			return true
		}
	}
	return false
}
