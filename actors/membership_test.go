package actors

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	raftpb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// fenced returns whether a broker is fenced in the metadata image of broker c.
func (c *testBroker) fenced(id wire.BrokerID) bool {
	registration, _ := c.sys.Image.Load().Registration(id)
	return registration.Fenced
}

func TestBrokerStopsWhenAnotherProcessRegistersWithItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitReady()
		c := cl.members[2]
		other := c.cfg.Registration
		other.RaftID, other.Incarnation = c.controller.CurrentRaftID(), other.Incarnation+1000
		if r := cl.members[3].Register(t.Context(), other); r.Err != nil || r.ID != 2 {
			t.Fatalf("registration of another process as broker 2 = %+v, want id 2", r)
		}
		cl.await("the first process of broker 2 stops", func() bool { return c.Err() != nil })
		if err := c.Err(); !strings.Contains(err.Error(), "another process runs as broker 2") {
			t.Errorf("failure of the first process = %v, want \"another process runs as broker 2\"", err)
		}
		if c.Ready() == nil {
			t.Error("the first process is ready, want an error")
		}
	})
}

// A controller of an older version does not know the field for the endpoints of a broker. The test simulates this with
// a command that removes the endpoints from the registration.
func TestBrokerCompletesItsRegistrationAtNewerController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoints := []wire.Endpoint{{Listener: "OUTSIDE", Protocol: wire.ProtocolPlaintext, Host: "b.example.com", Port: 9092}}
		cl := startTuned(t, 2, func(cfg *Config) { cfg.Registration.Endpoints = endpoints })
		defer cl.end()
		cl.awaitReady()
		c := cl.members[2]
		older := metadata.CompleteRegistration{Broker: 2, Incarnation: c.cfg.Incarnation, MetadataVersion: 2}
		if err := c.client.AskForError(t.Context(), older); err != nil {
			t.Fatal(err)
		}
		cl.await("the registration of broker 2 has its endpoints again", func() bool {
			registration, _ := cl.members[1].sys.Image.Load().Registration(2)
			return slices.Equal(registration.Endpoints, endpoints) && registration.MetadataVersion == metadata.LatestMetadataVersion
		})
	})
}

func TestBrokerIsFencedWhileItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		c := cl.members[3]
		gate := c.disk.Hold("/data")
		defer gate.Release()
		// At most 15 seconds after a disk begins to hang, the broker reports this problem. The broker is fenced when its session ends.
		cl.awaitAtMost(15*time.Second+metadata.SessionTimeout+time.Second, "the broker with the hanging disk is fenced", func() bool {
			return cl.members[1].fenced(3)
		})
		if c.Ready() == nil || c.membership.Leased() {
			t.Error("the fenced broker is ready or has a lease, want neither")
		}
		gate.Release()
		cl.awaitReady()
		if cl.members[1].fenced(3) {
			t.Error("the broker is still fenced, although its disk works again")
		}
	})
}

func TestGossipHintFencesOnlyBrokerWithoutHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		incarnation := cl.members[3].cfg.Incarnation
		cl.members[2].MemberFailed(3, incarnation)
		time.Sleep(time.Second)
		synctest.Wait()
		if cl.members[1].fenced(3) {
			t.Fatal("broker 3 was fenced on a hint of gossip, although it sends heartbeats")
		}
		cl.net.cut(3, 1)
		cl.net.cut(3, 2)
		began := time.Now()
		cl.members[2].MemberFailed(3, incarnation)
		cl.members[2].MemberFailed(3, incarnation+1) // a wrong incarnation must not replace the earlier hint
		cl.await("broker 3 is fenced", func() bool { return cl.members[1].fenced(3) })
		if took := time.Since(began); took >= metadata.SessionTimeout || cl.members[3].membership.Leased() {
			t.Errorf("broker 3 was fenced after %v, and still had a lease: %t; want less than %v, and false",
				took, cl.members[3].membership.Leased(), metadata.SessionTimeout)
		}
		cl.net.heal(3, 1)
		cl.net.heal(3, 2)
		cl.awaitReady()
	})
}

func TestRaftMessagesFromTheWrongBrokerAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		before := cl.members[1].Quorum()
		pid := cl.members[1].client.Local()
		// step sends broker 1 a raft message from another broker.
		step := func(sender wire.BrokerID, m *raftpb.Message) {
			data, err := proto.Marshal(m)
			if err != nil {
				t.Fatal(err)
			}
			cl.members[1].sys.Send(pid, &wire.RaftStep{Sender: sender, Data: data})
		}
		id := proto.Uint64
		// deposing returns a message in a later term. A leader that accepts it steps down.
		deposing := func() *raftpb.Message {
			return &raftpb.Message{
				Type: raftpb.MsgAppResp.Enum(), To: id(101), From: id(102), Term: id(before.Term + 100),
			}
		}
		step(3, deposing()) // comes from broker 3, but names the raft id of broker 2 as its sender
		wrong := deposing()
		wrong.To = id(103)
		step(2, wrong) // names the raft id of broker 3 as its receiver, but goes to broker 1
		local := deposing()
		local.Type = raftpb.MsgHup.Enum()
		step(2, local) // a raft node sends this type only to itself
		proposal := deposing()
		proposal.Type, proposal.Term, proposal.Entries = raftpb.MsgProp.Enum(), id(0), []*raftpb.Entry{{Data: []byte("x")}}
		step(2, proposal) // only the controller itself may propose entries
		own := deposing()
		own.From = id(101)
		step(2, own) // names the raft id of broker 1 as its sender and its receiver
		cl.members[1].sys.Send(pid, &wire.RaftStep{Sender: 2, Data: []byte("garbage")})
		cl.members[1].sys.Send(pid, &wire.Propose{Sender: 2, Command: []byte("garbage")})
		cl.members[1].sys.Send(pid, &wire.MetadataFetched{Sender: 2, Snapshot: true, First: 1 << 40, Data: []byte("garbage")})
		time.Sleep(time.Second)
		synctest.Wait()
		if after := cl.members[1].Quorum(); after.Term != before.Term || after.Leader != 1 || after.Committed < before.Committed {
			t.Errorf("quorum after the dropped messages = %+v, want the same term and leader as before: %+v", after, before)
		}
		cl.members[2].topic("still-there", 1)
		cl.awaitTopic("still-there")
		if now := cl.members[1].client.Local(); now != pid {
			t.Error("the controller actor was replaced, want the same one")
		}
		// The message names the raft id of broker 2 as its sender, so broker 1 accepts the message from broker 2.
		step(2, deposing())
		cl.await("the term has increased", func() bool { return cl.members[1].Quorum().Term > before.Term })
	})
}

func TestRemovedBrokerStopsAndIsReplacedAsVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 4)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		removed := cl.members[2]
		cl.awaitAtMost(2*time.Minute, "broker 2 is removed", func() bool {
			reply, err := cl.members[3].client.Ask(t.Context(), metadata.RemoveBroker{Broker: 2})
			if errors.Is(err, wire.RequestTimedOut) {
				return false
			}
			state, ok := reply.(metadata.RemovedBroker)
			if !ok || err != nil {
				t.Fatalf("reply to RemoveBroker = %+v, %v, want a RemovedBroker", reply, err)
			}
			return state.Done || errors.Is(state.Err, wire.BrokerIDNotRegistered)
		})
		cl.await("the removed broker stops", func() bool { return removed.Err() != nil })
		if err := removed.Err(); !strings.Contains(err.Error(), "broker 2 was removed from the cluster") {
			t.Errorf("failure of the removed broker = %v, want \"broker 2 was removed from the cluster\"", err)
		}
		cl.kill(2)
		cl.awaitAtMost(2*time.Minute, "broker 4 votes instead of broker 2", func() bool {
			return slices.Equal(cl.voters(), []wire.BrokerID{1, 3, 4})
		})
		cl.kill(1)
		cl.members[3].topic("afterwards", 1)
		cl.awaitTopic("afterwards")
	})
}

// When an operator has removed a voter, or has replaced its disk, the cluster survives the failure of another voter a moment later.
func TestClusterSurvivesAFailureSoonAfterTheLossOfAVoter(t *testing.T) {
	for _, test := range []struct {
		name    string
		brokers int
		lose    func(cl *cluster)
	}{
		{"voter with a new disk", 3, func(cl *cluster) {
			cl.kill(3)
			cl.wipe(3)
			cl.start(3)
			cl.awaitReady()
		}},
		{"removed voter", 4, func(cl *cluster) {
			cl.await("broker 3 is removed", func() bool {
				reply, err := cl.members[2].client.Ask(cl.t.Context(), metadata.RemoveBroker{Broker: 3})
				state, _ := reply.(metadata.RemovedBroker)
				return err == nil && (state.Done || errors.Is(state.Err, wire.BrokerIDNotRegistered))
			})
			cl.kill(3)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, test.brokers)
				defer cl.end()
				cl.awaitVoters(1, 2, 3)
				cl.awaitReady()
				test.lose(cl)
				time.Sleep(time.Second)
				cl.kill(1)
				cl.await("another broker is the controller", func() bool {
					id := cl.members[2].View().Controller()
					return cl.members[id] != nil
				})
			})
		})
	}
}

// Broker 1, the founder of the cluster, is removed while it is the controller. In a cluster of two brokers, it is the
// only voter, and removes itself from the voters. In a larger cluster, it first hands over the leadership of the
// metadata log. In both cases, broker 1 stops being a voter while its disk still writes entries of that log.
func TestControllerCanBeRemovedWithUnwrittenEntries(t *testing.T) {
	slow.Test(t)
	for _, brokers := range []int{2, 3, 4} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { removeBusyFounder(t, brokers) })
		})
	}
}

// removeBusyFounder removes broker 1, the controller. Meanwhile, many commands arrive, and the disk of broker 1 is slow.
func removeBusyFounder(t *testing.T, brokers int) {
	cl := startCluster(t, brokers)
	defer cl.end()
	cl.awaitReady()
	if brokers > 2 {
		cl.awaitVoters(1, 2, 3)
	}
	founder, other := cl.members[1], cl.members[2]
	other.topic("orders", 1)
	controller := founder.client.Local()
	removed := func() bool {
		reply, err := other.client.Ask(t.Context(), metadata.RemoveBroker{Broker: 1})
		state, _ := reply.(metadata.RemovedBroker)
		return err == nil && (state.Done || errors.Is(state.Err, wire.BrokerIDNotRegistered))
	}
	stop := make(chan struct{})
	var busy sync.WaitGroup
	for i := range 8 {
		busy.Go(func() {
			for n := 1; ; n++ {
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond):
					_, _ = other.client.Ask(t.Context(), setRetention("orders", n*(i+1)))
				}
			}
		})
	}
	busy.Go(func() { // make each write to the metadata log of the founder take some milliseconds
		for {
			gate := founder.disk.Hold("/data/__cluster_metadata")
			time.Sleep(5 * time.Millisecond)
			gate.Release()
			select {
			case <-stop:
				return
			default:
			}
		}
	})
	cl.awaitAtMost(2*time.Minute, "the founder is removed", removed)
	close(stop)
	busy.Wait()
	cl.await("the founder stops", func() bool { return founder.Err() != nil })
	if now := founder.client.Local(); now != nil && now != controller {
		t.Error("the controller actor of the founder failed and was replaced during the removal, want no failure")
	}
}

// setRetention returns the command that sets retention.ms of a topic.
func setRetention(topic string, ms int) metadata.AlterConfigs {
	value := strconv.Itoa(ms)
	return metadata.AlterConfigs{Changes: []wire.AlterConfigs{{
		Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: topic},
		Changes:  []wire.ConfigChange{{Name: "retention.ms", Op: wire.OpSet, Value: &value}},
	}}}
}
