package groups

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/sim/play"
	"github.com/troupe-mq/troupe/wire"
)

// fault injects one of the faults that the seed has enabled.
func (w *World) fault() {
	p := &w.profile
	w.InjectOne(
		play.If(p.Kill, w.kill),
		play.If(p.Move, func() { w.move() }),
		play.If(p.Restart, w.restartCoordinator),
		play.If(p.PauseBroker, w.pauseBroker),
		play.If(p.PauseClient, w.pauseClient),
		play.If(p.Churn, w.changeClients),
		play.If(p.Churn, w.changeClients), // listed twice, so that it happens twice as often
		play.If(p.Topics, w.changeTopics),
		play.If(p.Compact, w.log.compact),
		play.If(p.Tools, w.useTool),
	)
}

// kill stops a broker, often the leader, and starts it again later. If this broker was the leader, a running broker is elected after a while.
func (w *World) kill() {
	b := w.brokers[w.Random.IntN(len(w.brokers))]
	if w.log.leader != nil && w.Chance(50) {
		b = w.log.leader
	}
	if b.process == nil {
		return
	}
	w.stats.Kills++
	b.stop()
	if w.log.leader == b {
		w.log.leader = nil
		w.At(w.Between(50*time.Millisecond, 3*time.Second), nil, func() { w.move() })
	}
	w.At(w.Between(100*time.Millisecond, 5*time.Second), nil, func() {
		b.start()
		if w.log.leader == nil {
			w.move()
		}
	})
}

// move elects one of the running brokers as leader, possibly the present leader again.
func (w *World) move() {
	var up []*broker
	for _, b := range w.brokers {
		if b.process != nil {
			up = append(up, b)
		}
	}
	if len(up) > 0 {
		w.elect(up[w.Random.IntN(len(up))])
	}
}

func (w *World) restartCoordinator() {
	if b := w.log.leader; b != nil && b.shard != nil && len(b.shard.coordinators) > 0 && !b.shard.loading {
		b.shard.coordinators[w.Random.IntN(len(b.shard.coordinators))].crash()
	}
}

func (w *World) pauseBroker() {
	if b := w.brokers[w.Random.IntN(len(w.brokers))]; b.process != nil {
		w.stats.Pauses++
		b.process.PausedUntil = w.Now() + w.Between(50*time.Millisecond, 4*time.Second)
		w.Note(b.name(), "pauses until %v", b.process.PausedUntil)
	}
}

func (w *World) someClient() *client {
	if len(w.clients) == 0 {
		return nil
	}
	return w.clients[w.Random.IntN(len(w.clients))]
}

func (w *World) pauseClient() {
	if c := w.someClient(); c != nil {
		w.stats.ClientPauses++
		c.process.PausedUntil = w.Now() + w.Between(100*time.Millisecond, 3*w.profile.Session)
		c.note("pauses until %v", c.process.PausedUntil)
	}
}

// changeClients stops a client or starts a new one.
func (w *World) changeClients() {
	if len(w.clients) >= 3 && w.Chance(50) || len(w.clients) > 0 && w.Chance(25) {
		w.stopClient(w.someClient())
		return
	}
	if len(w.clients) < 10 {
		w.newClient(w.Random.IntN(w.profile.Groups), "")
	}
}

// stopClient lets a client leave or crash. A static member often restarts soon.
func (w *World) stopClient(c *client) {
	if w.Chance(50) {
		w.stats.Leaves++
		c.note("leaves")
		c.protocol.leave()
	} else {
		w.stats.Crashes++
	}
	c.crash()
	w.removeDeadClients()
	if c.instance != "" && w.Chance(80) {
		w.At(w.Between(10*time.Millisecond, 2*w.profile.Session), nil, func() {
			if !w.Calm {
				w.newClient(c.groupNumber(), c.instance)
			}
		})
	}
}

// groupNumber returns the number of the client's group.
func (c *client) groupNumber() int { return groupNumber(c.group) }

func groupNumber(id wire.GroupID) int { return int(id[len(id)-1] - '0') }

// removeDeadClients removes stopped clients from the list.
func (w *World) removeDeadClients() {
	kept := w.clients[:0]
	for _, c := range w.clients {
		if c.alive() {
			kept = append(kept, c)
		}
	}
	clear(w.clients[len(kept):])
	w.clients = kept
}

// newClient starts a client with the protocol of its group.
func (w *World) newClient(number int, instance string) {
	w.lastID++
	c := &client{
		w: w, name: fmt.Sprintf("client%d", w.lastID), process: &play.Process{}, group: wire.GroupID(fmt.Sprintf("group%d", number)),
		topics: []string{"bills", "orders"}, instance: instance,
	}
	if instance == "" && w.FaultOccurs(w.profile.Static, 50) {
		c.instance = fmt.Sprintf("instance%d", w.Random.IntN(4)) // may be in use already
	}
	kind := w.profile.Kinds[number]
	classic := func(protocols ...string) { c.protocol = &classicMember{client: c, protocols: protocols} }
	modern := func() {
		c.protocol = &consumerMember{client: c, member: wire.MemberID(fmt.Sprintf("uuid-%d", w.lastID))}
	}
	switch kind {
	case Eager:
		classic(eager)
	case Cooperative:
		classic(cooperative)
	case Rolling:
		classic(w.rollingProtocols(number)...)
	case Streams:
		modern()
	case Consumer:
		modern()
		if w.Chance(20) && c.instance == "" {
			c.topics = nil
		}
	case Migrating, EagerMigrating:
		switch {
		case w.Chance(50):
			modern()
		case kind == Migrating:
			classic(cooperative)
		default:
			classic(eager)
		}
	}
	// The topics of a static member depend only on its instance id, so a restart does not change them. In groups with
	// the cooperative assignor of this simulation, all members subscribe to the same topics. With different topics, the
	// assignor would move partitions without need.
	topicsMayDiffer := kind == Eager || kind == Consumer || kind == EagerMigrating
	if topicsMayDiffer && (c.instance == "" && w.FaultOccurs(w.profile.Churn, 15) || c.instance == "instance3") {
		c.topics = []string{"orders"}
	}
	w.clients = append(w.clients, c)
	c.note("begins in %s as %T, instance %q, topics %v", c.group, c.protocol, c.instance, c.topics)
	c.protocol.begin()
	c.processRecords()
}

// rollingProtocols returns the protocols of a client in a group that moves from eager to cooperative members. As
// Kafka's documentation describes, first all members support both protocols, then none supports the eager one.
// Once new clients support only the cooperative protocol, clients that support only the eager one are stopped.
func (w *World) rollingProtocols(number int) []string {
	steps := [][]string{{eager}, {cooperative, eager}, {cooperative}}
	step := min(int(3*w.Now()/w.profile.Faults), 2)
	for _, c := range slices.Clone(w.clients) {
		if m, ok := c.protocol.(*classicMember); ok && c.groupNumber() == number && step == 2 && m.protocols[0] == eager {
			c.crash()
		}
	}
	w.removeDeadClients()
	return steps[step]
}

func (w *World) changeTopics() {
	w.stats.TopicChanges++
	name := []string{"bills", "orders"}[w.Random.IntN(2)]
	t, ok := w.image.Topic(name)
	switch {
	case !ok:
		w.setImage(w.image.create(name, 1+int32(w.Random.IntN(4))))
	case w.Chance(50) && t.Partitions < 8:
		w.setImage(w.image.grow(name))
	case w.Chance(40):
		w.setImage(w.image.remove(name))
		w.At(w.Between(0, 2*time.Second), nil, func() {
			if _, ok := w.image.Topic(name); !ok {
				w.setImage(w.image.create(name, 1+int32(w.Random.IntN(4))))
			}
		})
	}
	for _, t := range w.image.topics {
		w.Note("world", "topic %s with id %s has %d partitions", t.Name, t.ID, t.Partitions)
	}
}

// useTool sends a request of an operator's tool or of another client that is no member.
func (w *World) useTool() {
	w.stats.Tools++
	id := wire.GroupID(fmt.Sprintf("group%d", w.Random.IntN(w.profile.Groups)))
	tool := &client{w: w, name: "tool", process: &play.Process{}, group: id}
	var q wire.GroupRequest
	switch w.Random.IntN(6) {
	case 0:
		q = &wire.DeleteOffsets{Group: id, Topics: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{0, 1}}}}
	case 1:
		q = &wire.DeleteGroup{Group: id}
	case 2:
		q = &wire.FetchOffsets{Group: id, MemberEpoch: wire.UnknownMemberEpoch, All: true}
	case 3:
		reset := &wire.CommitOffsets{Group: id, Generation: wire.NoGeneration}
		reset.Offsets = append(reset.Offsets, w.newCommit(namedPartition{"orders", 0}, wire.TopicID{}, wire.Offset(w.Random.IntN(50))))
		q = reset
	case 4:
		q = &wire.LeaveGroup{Group: id, Members: []wire.LeavingMember{{Instance: fmt.Sprintf("instance%d", w.Random.IntN(4))}}}
	case 5:
		q = &wire.DescribeGroup{Group: id}
	}
	tool.ask(q, requestTimeout, func(wire.GroupReply, error) {})
}

// stopDuplicateInstances stops each client whose instance id a later client also uses. Otherwise the two clients would fence
// each other forever.
func (w *World) stopDuplicateInstances() {
	for i, c := range w.clients {
		for _, later := range w.clients[i+1:] {
			if c.alive() && c.instance != "" && later.instance == c.instance && later.group == c.group {
				c.crash()
			}
		}
	}
	w.removeDeadClients()
}

// heal ends all faults, and makes sure that each group has a member.
func (w *World) heal() {
	w.Calm = true
	w.Note("world", "faults end")
	for _, b := range w.brokers {
		b.start()
		b.process.PausedUntil = 0
	}
	if w.log.leader == nil {
		w.move()
	}
	for _, c := range w.clients {
		c.process.PausedUntil = 0
	}
	w.stopDuplicateInstances()
	for number := range w.profile.Groups {
		if w.profile.Kinds[number] == Rolling {
			w.rollingProtocols(number)
		}
		has := 0
		for _, c := range w.clients {
			if c.groupNumber() == number {
				has++
			}
		}
		if has == 0 {
			w.newClient(number, "")
		}
	}
}
