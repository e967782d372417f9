package sim

import (
	"fmt"
	"strconv"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// controller carries out commands with the rules of package metadata. It commits each decision a little later. A
// failover loses some of the uncommitted decisions, and the replies to all of them. The new controller starts a new session for
// every broker. The simulation has no Raft quorum.
type controller struct {
	w           *World
	up          bool
	term        int
	images      []*metadata.Image // committed, one for each entry of the metadata log
	speculative *metadata.Image   // image after all decisions, committed or not
	uncommitted []decision        // oldest first
	live        *metadata.Liveness
	startedAt   time.Time // when the present controller took over
	fencingLate bool      // the deliberate bug FenceFromStaleImage has decided to fence a broker, and has not written the decision yet
}

// reportTimeout is how long a new controller waits for all replicas to report their log ends before an unclean election.
const reportTimeout = 5 * time.Second

type decision struct {
	img   *metadata.Image
	reply func()
}

func (c *controller) create() {
	c.speculative = metadata.NewImage()
	c.images = []*metadata.Image{c.speculative}
	c.decideAtOnce(metadata.FoundCluster{ClusterID: "MkU3OEVBNTcwNTJENDM2Qg"})
	c.tick()
}

func (c *controller) committed() *metadata.Image { return c.images[len(c.images)-1] }

func (c *controller) now() time.Time { return play.Epoch.Add(c.w.Now()) }

func (c *controller) env() metadata.Env {
	return metadata.Env{
		Now: c.now(), Self: 1, NewTopicID: topicID,
		Silent: func(id wire.BrokerID) bool {
			// While w.truths is empty, the cluster is being created. No broker has sent a heartbeat yet, but none counts as silent.
			return len(c.w.truths) > 0 && c.w.mutant != SilentBrokerLeads && c.live.Silent(id, c.now())
		},
		JustStarted: func(id wire.BrokerID) bool { return c.w.mutant != ElectWithoutComparing && c.live.JustStarted(id) },
	}
}

// decideAtOnce carries out a command and commits the decision without delay. Only the creation of the cluster uses it.
func (c *controller) decideAtOnce(cmd metadata.Command) any {
	d := cmd.Decide(c.speculative, c.env())
	next, _, err := c.speculative.Apply(c.speculative.Index()+1, d.Records)
	if err != nil {
		panic(err)
	}
	c.speculative = next
	c.images = append(c.images, next)
	return d.Reply
}

func (c *controller) createBroker(m *machine) {
	registration := m.registration()
	registration.Fenced = false
	c.decideAtOnce(registration)
}

func (c *controller) createTopic(p Profile) wire.TopicID {
	set := func(name, value string) wire.ConfigValue { return wire.ConfigValue{Name: name, Value: &value} }
	topic := wire.NewTopic{
		Name: "orders", Partitions: int32(p.Partitions), ReplicationFactor: int16(p.Replicas),
		Configs: []wire.ConfigValue{set("min.insync.replicas", strconv.Itoa(p.MinISR))},
	}
	if p.Replicated {
		topic.Configs = append(topic.Configs, set("durability", "replicated"))
	}
	if p.Unclean {
		topic.Configs = append(topic.Configs, set("unclean.leader.election.enable", "true"))
	}
	created := c.decideAtOnce(metadata.CreateTopics{Topics: []wire.NewTopic{topic}}).([]wire.CreatedTopic)
	if created[0].Err != nil {
		panic(created[0].Err)
	}
	return created[0].ID
}

// decide carries out a command. It calls reply once this decision and all earlier ones are committed. While no
// controller runs, it drops the command.
func (c *controller) decide(cmd metadata.Command, reply func(any)) {
	if !c.up {
		return
	}
	cmd = c.mutateCommand(cmd)
	d := cmd.Decide(c.speculative, c.env())
	c.mutateDecision(cmd, &d)
	answer := func() { reply(d.Reply) }
	if len(d.Records) == 0 {
		if last := len(c.uncommitted) - 1; last >= 0 {
			before := c.uncommitted[last].reply
			c.uncommitted[last].reply = func() { before(); answer() }
			return
		}
		answer()
		return
	}
	c.write(d.Records, answer)
}

// write writes an entry of the metadata log, and commits it after a random time.
func (c *controller) write(records []metadata.Record, reply func()) {
	next, _, err := c.speculative.Apply(c.speculative.Index()+1, records)
	if err != nil {
		if c.w.mutant == FenceFromStaleImage {
			return // with this deliberate bug, the decision is based on an old image, so it may not fit the present image
		}
		c.w.Violate("a decision of the controller cannot be applied to its image: %v", err)
		return
	}
	c.speculative = next
	c.uncommitted = append(c.uncommitted, decision{next, reply})
	term := c.term
	c.w.At(c.w.Between(500*time.Microsecond, 8*time.Millisecond), nil, func() {
		if c.term == term {
			c.commit()
		}
	})
}

// commit commits the oldest decision and publishes it to the brokers.
func (c *controller) commit() {
	d := c.uncommitted[0]
	c.uncommitted = c.uncommitted[1:]
	before := c.committed()
	c.images = append(c.images, d.img)
	for _, t := range c.w.truths {
		t.checkEntry(before, d.img)
		c.w.isolateAtJoin(before, t.number)
	}
	for _, m := range c.w.machines {
		if r, _ := d.img.Registration(m.id); m.process != nil && r.Incarnation == m.process.incarnation {
			m.lostData = false // from the registration, the controller knows that the machine has lost records
		}
		c.publish(m.process)
	}
	if b := c.w.balancer; b != nil {
		b.committed(before, d.img)
	}
	d.reply()
}

// publish sends the newest image to a process, unless a fault prevents that.
func (c *controller) publish(p *process) {
	if p == nil || p.machine.cutOff || p.imagesDelayed > c.w.Now() {
		return
	}
	img := c.committed()
	c.w.At(c.w.Between(200*time.Microsecond, 20*time.Millisecond), &p.Process, func() { p.follow(img) })
}

// heartbeat returns the reply to a heartbeat, or nil while no controller runs.
func (c *controller) heartbeat(h *wire.Heartbeat) *wire.HeartbeatReply {
	if !c.up {
		return nil
	}
	reply, change := c.live.Heartbeat(h, c.committed(), c.now())
	if change != nil {
		c.decide(change, func(any) {})
	}
	return &reply
}

func (c *controller) tick() {
	c.w.At(metadata.HeartbeatInterval, nil, c.tick)
	if !c.up {
		return
	}
	for _, cmd := range c.live.Tick(c.speculative, c.now()) {
		c.w.stats.Fences++
		c.w.note(nil, "controller fences: %+v", cmd)
		if c.w.mutant == FenceFromStaleImage && c.fenceLate(cmd) {
			continue
		}
		c.decide(cmd, func(any) {})
	}
	c.decide(metadata.CompleteReassignments{}, func(any) {})
	for range c.speculative.Leaderless() {
		c.decide(metadata.ElectReported{Patient: c.now().Sub(c.startedAt) < reportTimeout}, func(any) {})
		break
	}
}

// failOver stops the controller, and starts another one after a pause. A random number of the newest uncommitted decisions is lost.
func (c *controller) failOver(pause time.Duration) {
	if !c.up {
		return
	}
	c.w.stats.ControllerFailovers++
	for kept := c.w.Random.IntN(len(c.uncommitted) + 1); kept > 0; kept-- {
		c.uncommitted[0].reply = func() {}
		c.commit()
	}
	c.w.note(nil, "controller fails; %d decisions are lost", len(c.uncommitted))
	c.up, c.uncommitted, c.speculative = false, nil, c.committed()
	c.term++
	term := c.term
	c.w.At(pause, nil, func() {
		if c.term == term {
			c.takeOver()
		}
	})
}

// takeOver starts a new controller, unless a controller runs.
func (c *controller) takeOver() {
	if c.up {
		return
	}
	c.up, c.startedAt = true, c.now()
	c.live.Begin(c.committed(), c.now())
	c.w.note(nil, "another controller takes over")
	if b := c.w.balancer; b != nil {
		b.takeOver()
	}
}

// partition returns the committed state of a partition.
func (c *controller) partition(number int) wire.Partition {
	state, _ := c.committed().Partition(c.w.topic, int32(number))
	return state
}

func describePartition(number int, p *wire.Partition) string {
	leader := "no leader"
	if p.Leader != wire.NoBroker {
		leader = fmt.Sprintf("leader %d", p.Leader)
	}
	return fmt.Sprintf("p%d: %s in epoch %d, partition epoch %d, ISR %v, ELR %v, last known ELR %v",
		number, leader, p.LeaderEpoch, p.PartitionEpoch, p.ISR, p.ELR, p.LastKnownELR)
}
