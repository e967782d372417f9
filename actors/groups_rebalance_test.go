package actors

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// member is a client in a classic consumer group.
type member struct {
	c          *testBroker
	group      wire.GroupID
	id         wire.MemberID
	generation wire.GenerationID
	leads      bool
	members    []wire.MemberID // all members of the group, if this one is the group leader
}

// join sends JoinGroup requests until this member is in a new generation.
func (m *member) join() error {
	for began := time.Now(); ; time.Sleep(100 * time.Millisecond) { // virtual time
		reply, err := m.c.AskGroup(m.c.t.Context(), &wire.JoinGroup{
			Group: m.group, Member: m.id, ClientID: "test", ClientHost: "/127.0.0.1",
			SessionTimeout: 10 * time.Second, RebalanceTimeout: 10 * time.Second, ProtocolType: "consumer",
			Protocols: []wire.GroupProtocol{{Name: "range", Metadata: []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0}}}, MustKnowID: true,
		})
		var joined *wire.JoinedGroup
		if err == nil {
			joined, err = reply.(*wire.JoinedGroup), reply.Failure()
		}
		switch {
		case errors.Is(err, wire.MemberIDRequired):
			m.id = joined.Member
		case errors.Is(err, wire.UnknownMemberID):
			m.id = ""
		case err == nil:
			m.generation, m.leads, m.members = joined.Generation, joined.Leader == m.id, nil
			for _, other := range joined.Members {
				m.members = append(m.members, other.Member)
			}
			return nil
		case !wire.Code(err).Retriable() || time.Since(began) > time.Minute:
			return err
		}
	}
}

// sync sends a SyncGroup request. The assignment that the group leader sends for a member is the id of that member.
// sync checks that this member receives its own id.
func (m *member) sync() error {
	q := &wire.SyncGroup{Group: m.group, Generation: m.generation, Member: m.id}
	for _, other := range m.members {
		q.Assignments = append(q.Assignments, wire.MemberAssignment{Member: other, Assignment: []byte(other)})
	}
	reply, err := m.c.askWithRetry(q)
	if err == nil {
		err = reply.Failure()
	}
	if err == nil && string(reply.(*wire.SyncedGroup).Assignment) != string(m.id) {
		err = fmt.Errorf("assignment of member %s = %q, want its own id", m.id, reply.(*wire.SyncedGroup).Assignment)
	}
	return err
}

// commit commits an offset as this member, in its generation.
func (m *member) commit(offset wire.Offset) error {
	q := commitOf(m.group, "orders", offset)
	q.Generation, q.Member = m.generation, m.id
	reply, err := m.c.askWithRetry(q)
	if err == nil {
		err = errors.Join(reply.Failure(), reply.(*wire.CommittedOffsets).Errs[0])
	}
	return err
}

// together calls a function for all members at the same time, and returns the errors.
func together(members []*member, do func(*member) error) error {
	outcomes := make(chan error)
	for _, m := range members {
		go func() { outcomes <- do(m) }()
	}
	var err error
	for range members {
		err = errors.Join(err, <-outcomes)
	}
	return err
}

func TestRebalanceCompletesWhenTheGroupActorDies(t *testing.T) {
	for _, at := range []string{"joining", "syncing", "stable"} {
		for _, how := range []string{"panic", "stop"} {
			t.Run(at+"/"+how, func(t *testing.T) {
				withOrders(t, func(t *testing.T, c *testBroker) { killWhile(t, c, at, how) })
			})
		}
	}
}

// killWhile kills the actor of a group with three members, in the given phase of a rebalance.
func killWhile(t *testing.T, c *testBroker, at, how string) {
	c.commitOffset("billing", "orders", 1)
	members := []*member{{c: c, group: "billing"}, {c: c, group: "billing"}, {c: c, group: "billing"}}
	kill := func() {
		synctest.Wait()
		if err := c.Kill("group/billing", how); err != nil {
			t.Error(err)
		}
	}
	joined := make(chan error, 1)
	go func() { joined <- together(members, (*member).join) }()
	if at == "joining" {
		time.Sleep(time.Second) // the JoinGroup requests now wait for the initial rebalance delay
		kill()
	}
	if err := <-joined; err != nil {
		t.Fatal(err)
	}
	leaders := 0
	for _, m := range members {
		if m.leads {
			leaders++
		}
		if m.generation != members[0].generation {
			t.Fatalf("generations of two members = %d, %d, want the same", m.generation, members[0].generation)
		}
	}
	if leaders != 1 {
		t.Fatalf("number of group leaders = %d, want 1", leaders)
	}
	if at == "syncing" { // when the actor dies, the two other members wait for the assignment that the group leader sends
		parked := make(chan error, 2)
		for _, m := range members {
			if !m.leads {
				go func() {
					_, err := c.AskGroup(t.Context(), &wire.SyncGroup{Group: m.group, Generation: m.generation, Member: m.id})
					parked <- err
				}()
			}
		}
		kill()
		for range cap(parked) {
			if err := <-parked; !errors.Is(err, wire.CoordinatorNotAvailable) {
				t.Errorf("SyncGroup that waited in the dead actor = %v, want COORDINATOR_NOT_AVAILABLE", err)
			}
		}
		// The log has no assignments of this generation, so the new actor makes all members join again.
		if err := together(members, (*member).join); err != nil {
			t.Fatal(err)
		}
	}
	if err := together(members, (*member).sync); err != nil {
		t.Fatal(err)
	}
	if at == "stable" {
		kill()
	}
	// The generation of the members is still valid. If the actor died after the rebalance, the new actor has read this
	// generation from the log.
	for i, m := range members {
		if err := m.commit(wire.Offset(10 + i)); err != nil {
			t.Errorf("commit of member %d in generation %d = %v, want no error", i, m.generation, err)
		}
	}
	outdated := &member{c: c, group: "billing", id: members[0].id, generation: members[0].generation - 1}
	if err := outdated.commit(99); !errors.Is(err, wire.IllegalGeneration) {
		t.Errorf("commit in an older generation = %v, want ILLEGAL_GENERATION", err)
	}
	c.expectCommitted("billing", "orders", 12)
}

func TestSilentMemberIsRemovedAfterItsSessionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logged := &lockedLog{}
		c := startWith(t, crashfs.New(), Dependencies{Logger: slog.New(slog.NewTextHandler(logged, nil))})
		defer c.end()
		c.topic("orders", 1)
		m := &member{c: c, group: "billing"}
		if err := errors.Join(m.join(), m.sync()); err != nil {
			t.Fatal(err)
		}
		state := func() wire.GroupState {
			list := c.ListGroups(t.Context(), &wire.ListGroups{})
			if list.Err != nil || len(list.Groups) != 1 || list.Groups[0].Coordinator != 1 {
				t.Fatalf("groups = %+v, want only billing, with coordinator 1", list)
			}
			return list.Groups[0].State
		}
		heartbeat := func() error {
			reply, err := c.askWithRetry(&wire.GroupHeartbeat{Group: "billing", Member: m.id, Generation: m.generation})
			if err == nil {
				err = reply.Failure()
			}
			return err
		}
		for range 10 { // each heartbeat extends the session by 10 seconds
			time.Sleep(9 * time.Second)
			if err := heartbeat(); err != nil || state() != wire.GroupStable {
				t.Fatalf("heartbeat after 9s = %v in a group that is %s, want no error in a stable group", err, state())
			}
		}
		time.Sleep(10*time.Second + 100*time.Millisecond)
		if state() != wire.GroupEmpty {
			t.Errorf("state of the group after the session timeout = %s, want %s", state(), wire.GroupEmpty)
		}
		if err := heartbeat(); !errors.Is(err, wire.UnknownMemberID) {
			t.Errorf("heartbeat after the session timeout = %v, want UNKNOWN_MEMBER_ID", err)
		}
		if removed := `msg="removed members from a group after a timeout"`; logged.count(removed) != 1 || logged.count("group=billing members=1 first="+string(m.id)) != 1 {
			t.Errorf("log = %s\nwant %s once, with the group and the member", logged.text.String(), removed)
		}
	})
}

func TestBrokerSettingsApplyToRunningGroups(t *testing.T) {
	withOrders(t, func(t *testing.T, c *testBroker) {
		c.commitOffset("billing", "orders", 1)
		c.alter(wire.ConfigResource{Type: wire.ConfigBroker}, "offset.metadata.max.bytes=3")
		for _, group := range []wire.GroupID{"billing", "new"} {
			q := commitOf(group, "orders", 2)
			q.Offsets[0].Metadata = "long"
			reply, err := c.askWithRetry(q)
			if err != nil {
				t.Fatal(err)
			}
			if err := reply.(*wire.CommittedOffsets).Errs[0]; !errors.Is(err, wire.OffsetMetadataTooLarge) {
				t.Errorf("commit with 4 bytes of metadata in group %s = %v, want OFFSET_METADATA_TOO_LARGE", group, err)
			}
		}
	})
}

func TestAssignmentFollowsNewAndDeletedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		c.topic("orders", 2)
		heartbeat := &wire.ConsumerHeartbeat{
			Group: "billing", Member: "m", MemberEpoch: wire.MemberJoins, RebalanceTimeout: time.Minute,
			Subscribed: true, Topics: []string{"orders", "returns"}, OwnedTold: true,
		}
		// assigned sends five heartbeats and returns the number of partitions that the member has then.
		assigned := func() (partitions int) {
			t.Helper()
			for range 5 {
				reply, err := c.askWithRetry(heartbeat)
				if err != nil || reply.Failure() != nil {
					t.Fatalf("heartbeat = %+v, %v, want no error", reply, err)
				}
				beat := reply.(*wire.ConsumerHeartbeatReply)
				heartbeat = &wire.ConsumerHeartbeat{Group: "billing", Member: "m", MemberEpoch: beat.MemberEpoch}
				if beat.Assigned {
					partitions = 0
					for _, topic := range beat.Assignment {
						partitions += len(topic.Partitions)
					}
					heartbeat.OwnedTold, heartbeat.Owned = true, beat.Assignment
				}
				time.Sleep(time.Second)
			}
			return partitions
		}
		if got := assigned(); got != 2 {
			t.Fatalf("assigned partitions = %d, want the 2 of topic orders", got)
		}
		c.topic("returns", 3)
		if got := assigned(); got != 5 {
			t.Errorf("assigned partitions after the creation of topic \"returns\" = %d, want 5, including the 3 of this topic", got)
		}
		more := c.CreatePartitions(t.Context(), []wire.MorePartitions{{Topic: "orders", Count: 4}}, false)
		if more[0] != nil {
			t.Fatal(more[0])
		}
		if got := assigned(); got != 7 {
			t.Errorf("assigned partitions after topic orders got 2 more = %d, want 7", got)
		}
		c.DeleteTopics(t.Context(), []wire.TopicRef{{Name: "returns"}})
		if got := assigned(); got != 4 {
			t.Errorf("assigned partitions after the deletion of topic \"returns\" = %d, want the 4 of topic orders", got)
		}
	})
}
