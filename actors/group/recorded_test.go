package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/recording"
	"github.com/troupe-mq/troupe/cluster/recording/recordingtest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// This test records the calls to groups of all types. Then it generates and runs a Go test that repeats these calls on
// new groups. The new groups must have the same descriptions as the recorded groups. But FailsAgain can compare only the
// message of a panic. So the generated test ends with a panic whose message has the descriptions of the new groups.
func TestRepeatedCallsLeadToSameGroups(t *testing.T) {
	slow.Test(t)
	var descriptions []byte
	failure := recording.Failure{Actor: "groups/7/group/g", Broker: 1, Calls: []string{"var descriptions []byte", "_ = at(0)"}}
	for _, live := range []func(*member){(*member).liveClassic, (*member).liveConsumer, (*member).liveStreams, (*member).liveShare} {
		c := newClients(t)
		c.live(live)
		rules, calls := c.group.calls.Statements()
		failure.Rules = rules
		failure.Calls = slices.Concat(failure.Calls, []string{"{"}, calls, []string{
			"described := g.Handle(&wire.DescribeGroup{}, 1, &recording.View{}, time.Unix(1_000_000_000, 0)).Answers[0].Reply.(*wire.GroupDescription)",
			"descriptions = wire.AppendMessage(descriptions, described)", "}",
		})
		described := c.group.Group.Handle(&wire.DescribeGroup{}, 1, &recording.View{}, c.now).Answers[0].Reply.(*wire.GroupDescription)
		if len(described.Members) != len(c.members) {
			t.Errorf("group = %+v, want %d members", described, len(c.members))
		}
		descriptions = wire.AppendMessage(descriptions, described)
	}
	failure.Calls = append(failure.Calls, `panic(wire.Errorf(wire.InvalidRequest, "%x", descriptions))`)
	failure.Reason = wire.Errorf(wire.InvalidRequest, "%x", descriptions).Error()
	recordingtest.FailsAgain(t, "../..", &failure)
}

// clients has the members of a group, and carries out the effects of the group at once.
type clients struct {
	t       testing.TB
	group   *recordedGroup
	view    *recording.View
	now     time.Time
	members []*member
	call    group.Call
	answers map[group.Call]wire.GroupReply
}

func newClients(t testing.TB) *clients {
	c := &clients{t: t, now: time.Date(2026, 3, 4, 5, 6, 7, 89, time.UTC), answers: make(map[group.Call]wire.GroupReply)}
	c.view = &recording.View{Topics: []wire.Topic{{Name: "in", ID: wire.TopicID{7}, Partitions: 4}}, Names: []string{"in"}}
	config := group.Default()
	config.NewMemberID, config.InitialRebalanceDelay, config.StreamsInitialDelay = newMemberID, 0, 0
	c.group = recordGroup(recording.NewBudget(time.Now), group.New("g", config), config, c.now)
	for i := range 3 {
		c.members = append(c.members, &member{clients: c, name: fmt.Sprint("m", i)})
	}
	return c
}

// live lets the members use the group for 40 s. Meanwhile each member leaves and joins again several times, and the
// topic gets more partitions.
func (c *clients) live(live func(*member)) {
	for round := range 40 {
		for i, m := range c.members {
			if (round+i)%13 == 12 {
				m.leave()
			}
			live(m)
		}
		c.now = c.now.Add(time.Second)
		c.perform(c.group.Tick(c.view, c.now))
		if round%10 == 9 {
			topics := slices.Clone(c.view.Topics)
			topics[0].Partitions++
			c.view = &recording.View{Topics: topics, Names: c.view.Names}
			c.perform(c.group.TopicsChanged(c.view, c.now))
		}
	}
}

func (c *clients) perform(e group.Effects) {
	for _, a := range e.Answers {
		c.answers[a.Call] = a.Reply
	}
	for _, list := range e.States {
		states := make([]*wire.ShareState, len(list.Requests))
		for i := range states {
			states[i] = &wire.ShareState{}
		}
		c.perform(c.group.StatesAnswered(list.Number, states, c.view, c.now))
	}
}

// member is a client of any type.
type member struct {
	*clients
	name  string
	id    wire.MemberID
	epoch int32
	owned []wire.AssignedTopic
	tasks wire.StreamsTasks
	join  group.Call // JoinGroup without an answer; 0 if there is none
}

func (m *member) send(q wire.GroupRequest) wire.GroupReply {
	m.call++
	m.perform(m.group.Handle(q, m.call, m.view, m.now))
	reply := m.answers[m.call]
	if reply != nil && reply.Failure() != nil && wire.Code(reply.Failure()) != wire.MemberIDRequired && wire.Code(reply.Failure()) != wire.RebalanceInProgress {
		m.t.Fatalf("reply to %+v = %v, want no error", q, reply.Failure())
	}
	return reply
}

func (m *member) leave() {
	if m.id != "" {
		m.send(&wire.LeaveGroup{Group: "g", Members: []wire.LeavingMember{{Member: m.id}}})
	}
	*m = member{clients: m.clients, name: m.name}
}

// liveClassic joins again whenever the group rebalances.
func (m *member) liveClassic() {
	if m.join == 0 && m.epoch > 0 {
		if reply := m.send(&wire.GroupHeartbeat{Group: "g", Member: m.id, Generation: wire.GenerationID(m.epoch)}); reply.Failure() == nil {
			m.send(&wire.CommitOffsets{Group: "g", Member: m.id, Generation: wire.GenerationID(m.epoch), Offsets: []wire.OffsetCommit{{Topic: "in", Offset: wire.Offset(m.call), Metadata: "x"}}})
			return
		}
	}
	for m.join == 0 {
		q := &wire.JoinGroup{
			Group: "g", Member: m.id, ClientID: m.name, ClientHost: "/host", SessionTimeout: time.Minute, RebalanceTimeout: 3 * time.Second,
			ProtocolType: "consumer", Protocols: []wire.GroupProtocol{{Name: "range", Metadata: []byte("\x00\x01\x00\x00\x00\x01\x00\x02in\xff\xff\xff\xff")}}, MustKnowID: true,
		}
		reply, _ := m.send(q).(*wire.JoinedGroup)
		if reply != nil && reply.Err != nil {
			m.id = reply.Member
			continue
		}
		m.join = m.call
	}
	joined, _ := m.answers[m.join].(*wire.JoinedGroup)
	if joined == nil {
		return
	}
	m.join, m.epoch = 0, int32(joined.Generation)
	q := &wire.SyncGroup{Group: "g", Member: m.id, Generation: joined.Generation, ProtocolType: "consumer", Protocol: "range"}
	for _, other := range joined.Members {
		q.Assignments = append(q.Assignments, wire.MemberAssignment{Member: other.Member, Assignment: []byte("\x00\x01\x00\x00\x00\x00\xff\xff\xff\xff")})
	}
	m.send(q)
}

func (m *member) liveConsumer() {
	q := &wire.ConsumerHeartbeat{Group: "g", Member: m.id, MemberEpoch: m.epoch, ClientID: m.name, ClientHost: "/host", OwnedTold: true, Owned: m.owned}
	if m.epoch == wire.MemberJoins {
		pattern := "i.*"
		q.Subscribed, q.RebalanceTimeout, q.Pattern = true, time.Minute, &pattern
	}
	reply := m.send(q).(*wire.ConsumerHeartbeatReply)
	m.id, m.epoch = reply.Member, reply.MemberEpoch
	if reply.Assigned {
		m.owned = reply.Assignment
	}
}

func (m *member) liveStreams() {
	m.id = wire.MemberID(m.name)
	q := &wire.StreamsHeartbeat{Group: "g", Member: m.id, MemberEpoch: m.epoch, ClientID: m.name, ClientHost: "/host", OwnedTold: true, Owned: m.tasks}
	if m.epoch == wire.MemberJoins {
		q.Topology, q.Process, q.RebalanceTimeout, q.TagsTold = &wire.StreamsTopology{Subtopologies: []wire.Subtopology{{ID: "0", Sources: []string{"in"}}}}, m.name, time.Minute, true
	}
	reply := m.send(q).(*wire.StreamsHeartbeatReply)
	m.epoch = reply.MemberEpoch
	if reply.Assigned {
		m.tasks = reply.Tasks
	}
}

func (m *member) liveShare() {
	m.id = wire.MemberID(m.name)
	q := &wire.ShareHeartbeat{Group: "g", Member: m.id, MemberEpoch: m.epoch, ClientID: m.name, ClientHost: "/host"}
	if m.epoch == wire.MemberJoins {
		q.Subscribed, q.Topics = true, []string{"in"}
	}
	m.epoch = m.send(q).(*wire.ShareHeartbeatReply).MemberEpoch
}

// How much time and memory does the recording add to the heartbeats and commits of a member?
func BenchmarkRecording(b *testing.B) {
	for _, members := range []int{3, 100} {
		for _, recorded := range []bool{false, true} {
			b.Run(fmt.Sprintf("members=%d/recorded=%t", members, recorded), func(b *testing.B) {
				c := newClients(b)
				for i := len(c.members); i < members; i++ {
					c.members = append(c.members, &member{clients: c, name: fmt.Sprint("m", i)})
				}
				for range 10 {
					for _, m := range c.members {
						m.liveConsumer()
					}
				}
				handle := c.group.Group.Handle
				if recorded {
					handle = c.group.Handle
				}
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					m := c.members[i%members]
					c.now = c.now.Add(time.Millisecond)
					handle(&wire.ConsumerHeartbeat{Group: "g", Member: m.id, MemberEpoch: m.epoch, ClientID: m.name, ClientHost: "/host"}, 1, c.view, c.now)
					handle(&wire.CommitOffsets{
						Group: "g", Member: m.id, Generation: wire.GenerationID(m.epoch), Offsets: []wire.OffsetCommit{{Topic: "in", Offset: wire.Offset(i)}},
					}, 2, c.view, c.now)
				}
			})
		}
	}
}
