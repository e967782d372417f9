package actors

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func seesAll(wire.Resource) bool { return true }

// Many visitors of the console can look at the same group. The brokers look up the lag of the group once for all
// visitors.
func TestConsoleVisitorsShareLagOfGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl, coordinator := billing(t)
		defer cl.end()
		watch := func(sees func(wire.Resource) bool) *wire.GroupProgress {
			t.Helper()
			progress, err := cl.members[1].WatchGroup(t.Context(), "billing", sees)
			if err != nil {
				t.Fatal(err)
			}
			return progress
		}
		if p := watch(seesAll).Partitions; len(p) != 1 || p[0].Offset != 1 {
			t.Fatalf("partitions of the group = %+v, want one with committed offset 1", p)
		}
		coordinator.commitOffset("billing", "orders", 0)
		if p := watch(seesAll).Partitions; len(p) != 1 || p[0].Offset != 1 {
			t.Errorf("partitions for the next visitor = %+v, want the shared answer with committed offset 1", p)
		}
		if p := watch(func(r wire.Resource) bool { return r.Type != wire.ResourceTopic }).Partitions; len(p) != 0 {
			t.Errorf("partitions for a visitor who may see no topic = %+v, want none", p)
		}
		if p, err := cl.members[1].GroupProgress(t.Context(), "billing", seesAll); err != nil || p.Partitions[0].Offset != 0 {
			t.Errorf("answer of GroupProgress = %+v, %v, want the present committed offset 0, not a shared answer", p, err)
		}
		if p := watch(seesAll).Partitions; len(p) != 1 || p[0].Offset != 0 {
			t.Errorf("partitions for the next visitor = %+v, want the latest answer with committed offset 0", p)
		}
		coordinator.commitOffset("billing", "orders", 1)
		time.Sleep(2 * time.Second)
		if p := watch(seesAll).Partitions; len(p) != 1 || p[0].Offset != 1 {
			t.Errorf("partitions two seconds later = %+v, want a new answer with offset 1", p)
		}
	})
}

// expectFinding checks the state of a diagnosis and the text of its first finding. The text ends with the advice and the
// command. The text must contain all strings of the parameter "parts", in the given order.
func expectFinding(t *testing.T, d wire.Diagnosis, state wire.ExplainedState, parts ...string) {
	t.Helper()
	var text string
	if len(d.Findings) > 0 {
		f := &d.Findings[0]
		text = strings.Join(append(f.Chain[:len(f.Chain):len(f.Chain)], f.Advice, f.Command), "\n")
	}
	rest := text
	for _, part := range parts {
		_, after, found := strings.Cut(rest, part)
		if !found {
			t.Errorf("explanation =\n%s\n%s\n%q is missing or at the wrong place, want all of %q in this order", d.Summary, text, part, parts)
			return
		}
		rest = after
	}
	if d.State != state {
		t.Errorf("state = %s, want %s:\n%s", d.State, state, text)
	}
}

// Every broker must find the same cause, even if the cause is on another broker.
func TestPartitionExplanationNamesFaultyDiskLinkOrBroker(t *testing.T) {
	slow.Test(t)
	follower := func(leader *testBroker) wire.BrokerID { return leader.cfg.ID%3 + 1 }
	for name, c := range map[string]struct {
		stage func(cl *cluster, topic wire.TopicID, leader *testBroker)
		state wire.ExplainedState
		says  []string // parts of the first finding; {F} stands for the id of the follower, and {L} for that of the leader
	}{
		"all is well": {func(*cluster, wire.TopicID, *testBroker) {}, wire.StateFine, nil},
		"a broker has died": {
			func(cl *cluster, _ wire.TopicID, leader *testBroker) { cl.kill(follower(leader)) },
			wire.StateWarning,
			[]string{"The replica on broker {F}", "Broker {F} (10.0.0.{F}:7946) is not running", "Start broker {F} again", "troupe cluster health"},
		},
		"the link between a follower and the leader is cut": {
			func(cl *cluster, topic wire.TopicID, leader *testBroker) {
				cl.net.cut(leader.cfg.ID, follower(leader))
				cl.produceFours(topic, 1)
			},
			wire.StateWarning,
			[]string{"broker {F}", "There is no connection between broker {L}, which is the leader, and broker {F}", "Look at the network"},
		},
		"the link to a follower is too slow": {
			func(cl *cluster, topic wire.TopicID, leader *testBroker) {
				cl.net.setFull(leader.cfg.ID, follower(leader), true)
				leader.produce(new(replies), 0, topic, wire.AcksLeader, recordsOf(4, wire.NoProducer, 0))
				time.Sleep(time.Minute)
			},
			wire.StateWarning,
			[]string{"The replica on broker {F}", "The leader, broker {L},", "Look at the network between the machines of brokers {L} and {F}"},
		},
		"the disk of a follower is full": {
			func(cl *cluster, topic wire.TopicID, leader *testBroker) {
				cl.members[follower(leader)].disk.SetFree(0)
				cl.produceFours(topic, 1)
			},
			wire.StateWarning,
			[]string{"The replica on broker {F} lacks 4 records", "no free space on the disk of log directory /data on broker {F}", "Free space"},
		},
		"the disk of a follower is slow": {
			func(cl *cluster, topic wire.TopicID, leader *testBroker) {
				cl.members[follower(leader)].disk.Slow("/data", 2*time.Second)
				cl.produceFours(topic, 1)
				time.Sleep(time.Minute)
			},
			wire.StateWarning,
			[]string{"broker {F}", "on the disk of log directory /data on broker {F}", "Find out whether this disk begins to fail"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				cl.awaitVoters(1, 2, 3)
				topic := cl.topic("orders", 1)
				leader := cl.leader(topic, 0)
				c.stage(cl, topic, leader)
				time.Sleep(5 * time.Second)
				ids := strings.NewReplacer("{F}", fmt.Sprint(follower(leader)), "{L}", fmt.Sprint(leader.cfg.ID))
				for i := range c.says {
					c.says[i] = ids.Replace(c.says[i])
				}
				for _, b := range cl.members {
					d, err := b.ExplainPartition(t.Context(), "orders", 0)
					if err != nil {
						t.Fatal(err)
					}
					expectFinding(t, d, c.state, c.says...)
				}
			})
		})
	}
}

// consumer is a member of a group that reads one topic. It owns partitions of this topic.
type consumer struct {
	c       *testBroker
	group   wire.GroupID
	topic   string
	id      wire.MemberID
	epoch   int32
	owned   []wire.AssignedTopic
	offsets map[int32]wire.Offset
}

// heartbeat sends a heartbeat, and adopts the partitions that the coordinator assigns.
func (m *consumer) heartbeat() {
	m.c.t.Helper()
	q := &wire.ConsumerHeartbeat{
		Group: m.group, Member: m.id, MemberEpoch: m.epoch, ClientID: "client-" + string(m.id), ClientHost: "/10.0.0.7", OwnedTold: true, Owned: m.owned,
	}
	if m.epoch == wire.MemberJoins {
		q.RebalanceTimeout, q.Subscribed, q.Topics = time.Minute, true, []string{m.topic}
	}
	answer, err := m.c.askWithRetry(q)
	if err != nil || answer.Failure() != nil {
		m.c.t.Fatalf("heartbeat of member %s of group %s = %+v, %v, want no error", m.id, m.group, answer, err)
	}
	reply := answer.(*wire.ConsumerHeartbeatReply)
	m.epoch = reply.MemberEpoch
	if reply.Assigned {
		m.owned = reply.Assignment
	}
}

// read commits offsets as if the member had read up to n more records from each of its partitions. end returns the log end
// offset of a partition.
func (m *consumer) read(n int, end func(partition int32) wire.Offset) {
	m.c.t.Helper()
	for _, topic := range m.owned {
		for _, p := range topic.Partitions {
			m.offsets[p] = min(m.offsets[p]+wire.Offset(n), end(p))
			q := &wire.CommitOffsets{
				Group: m.group, Member: m.id, Generation: wire.GenerationID(m.epoch), Modern: true,
				Offsets: []wire.OffsetCommit{{Topic: m.topic, Partition: p, Offset: m.offsets[p], LeaderEpoch: wire.NoEpoch}},
			}
			if answer, err := m.c.askWithRetry(q); err != nil || answer.Failure() != nil {
				m.c.t.Fatalf("commit of member %s of group %s = %+v, %v, want no error", m.id, m.group, answer, err)
			}
		}
	}
}

func TestGroupExplanationNamesCauseOfLag(t *testing.T) {
	slow.Test(t)
	const (
		step    = 5 * time.Second // time between two commits of a member
		arrives = 20              // records that arrive in a partition during a step
	)
	type group struct {
		arrives [3]int // records that arrive in each partition during a step
		reads   int    // maximum number of records that a member reads from a partition during a step
		// gone says what a member still does in a step: whether it commits, and whether it sends heartbeats. If gone is
		// nil, all members do both.
		gone  func(step int, m wire.MemberID) (commits, beats bool)
		cause wire.LagCause
		state wire.ExplainedState
		says  []string // parts of the first finding; {T} stands for the topic
	}
	groups := map[string]group{
		"all members keep up": {[3]int{arrives, arrives, arrives}, 10 * arrives, nil, wire.NoLag, wire.StateFine, nil},
		"all members have stopped": {
			[3]int{arrives, arrives, arrives},
			10 * arrives,
			func(step int, _ wire.MemberID) (bool, bool) { return step < 10, step < 10 },
			wire.LagNoMember, wire.StateProblem,
			[]string{"records wait in {T}/0, {T}/1 and {T}/2", "No consumer of the group is running", "stopped sending heartbeats", "Start the consumers again"},
		},
		"a member hangs": {
			[3]int{arrives, arrives, arrives},
			10 * arrives,
			func(step int, m wire.MemberID) (bool, bool) { return step < 10 || m != "b", true },
			wire.LagStalled, wire.StateProblem,
			[]string{"The owner is client client-b at 10.0.0.7. It has committed nothing there for", "So this client hangs", "restart it"},
		},
		"all members are slow": {
			[3]int{arrives, arrives, arrives},
			arrives / 2, nil, wire.LagSlow, wire.StateWarning,
			[]string{"3 members together read 6.0 records/s, and 12 records/s arrive. At this speed, the group never catches up.", "add partitions"},
		},
		"one partition is busy": {
			[3]int{arrives, 10 * arrives, arrives},
			2 * arrives, nil, wire.LagBusyPartition, wire.StateWarning,
			[]string{"records wait in {T}/1.", "40 records/s arrive in this partition, many more than in the other partitions", "reads 8.0 records/s", "more members do not help", "Look for a key"},
		},
	}
	topicOf := func(group string) string { return strings.ReplaceAll(group, " ", "-") }
	// Every broker must find the cause. All groups use the same cluster, each with a topic of its own.
	progress := make(map[string][]*wire.GroupProgress)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		topics, members, ends := make(map[string]wire.TopicID), make(map[string][]*consumer), make(map[string]*[3]wire.Offset)
		for name := range groups {
			topics[name], ends[name] = cl.topic(topicOf(name), 3), new([3]wire.Offset)
			coordinator := cl.coordinator(wire.GroupID(name))
			for _, id := range []wire.MemberID{"a", "b", "c"} {
				m := &consumer{c: coordinator, group: wire.GroupID(name), topic: topicOf(name), id: id, offsets: make(map[int32]wire.Offset)}
				m.heartbeat()
				members[name] = append(members[name], m)
			}
			for range 5 {
				for _, m := range members[name] {
					m.heartbeat()
				}
			}
		}
		for number := range 40 {
			var r replies
			for name, g := range groups {
				for p, n := range g.arrives {
					cl.any().Forwarder().Produce(&wire.Produce{
						Topic: topics[name], Partition: int32(p), Acks: wire.AcksAll, Batches: recordsOf(n, wire.NoProducer, 0), Done: &r, Slot: p, Deadline: time.Now().Add(time.Minute),
					})
					ends[name][p] += wire.Offset(n)
				}
			}
			time.Sleep(step)
			for name, g := range groups {
				for _, m := range members[name] {
					commits, beats := true, true
					if g.gone != nil {
						commits, beats = g.gone(number, m.id)
					}
					if commits {
						m.read(g.reads, func(p int32) wire.Offset { return ends[name][p] })
					}
					if beats {
						m.heartbeat()
					}
				}
			}
		}
		for name := range groups {
			for _, b := range cl.members {
				p, err := b.GroupProgress(t.Context(), wire.GroupID(name), seesAll)
				if err != nil {
					t.Fatal(err)
				}
				progress[name] = append(progress[name], p)
			}
		}
	})
	for name, g := range groups {
		t.Run(name, func(t *testing.T) {
			for i := range g.says {
				g.says[i] = strings.ReplaceAll(g.says[i], "{T}", topicOf(name))
			}
			for _, p := range progress[name] {
				expectFinding(t, p.Diagnosis, g.state, g.says...)
				if !slices.ContainsFunc(p.Partitions, func(p wire.PartitionProgress) bool { return p.Cause == g.cause }) {
					t.Errorf("partitions = %+v, want one with the cause %q", p.Partitions, g.cause)
				}
			}
		})
	}
}

// The events are in the metadata log, so every broker has them, also after all brokers have restarted.
func TestEveryBrokerReportsLastEvents(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.topic("orders", 3)
		time.Sleep(time.Minute)
		cl.kill(1) // the controller
		died := time.Now()
		time.Sleep(time.Minute)
		for _, id := range []wire.BrokerID{2, 3} {
			cl.kill(id)
		}
		cl.startAll(2, 3)
		cl.start(1)
		time.Sleep(time.Minute)
		for id, b := range cl.members {
			events := b.Observe(t.Context()).Events
			lost := slices.IndexFunc(events, func(e wire.Event) bool { return e.Kind == wire.EventBrokerLost && e.Broker == 1 })
			if lost < 0 {
				t.Fatalf("events in the report of broker %d = %+v, want the loss of broker 1", id, events)
			}
			e := events[lost]
			if since := e.Time.Sub(died); since < 0 || since > 5*time.Second || e.Elected == 0 || e.Why == "" || !strings.HasPrefix(e.What, "Broker 1 was lost: ") {
				t.Errorf("loss of broker 1 in the report of broker %d = %+v, %v after its death, "+
					"want up to 5 s, a reason, and partitions with another leader",
					id, e, since)
			}
			if next := events[lost-1]; next.Kind == wire.EventBrokerLost || !slices.ContainsFunc(events[:lost], func(e wire.Event) bool { return e.Kind == wire.EventBrokerOnline && e.Broker == 1 }) {
				t.Errorf("events after the loss of broker 1, newest first = %+v; want broker 1 online again, and an oldest event other than the loss of a broker",
					events[:lost])
			}
		}
	})
}
