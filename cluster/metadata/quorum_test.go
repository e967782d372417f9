package metadata

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/troupe-mq/troupe/wire"
)

// quorumCluster is a cluster with a raft group. Broker n has raft id 100+n.
type quorumCluster struct {
	*watch
	quorum Quorum
	state  RaftState
	behind map[uint64]bool      // members that have not caught up with the log
	silent map[uint64]time.Time // members that do not respond, with the time of their last response
}

func newQuorumCluster(t testing.TB, racks ...string) *quorumCluster {
	q := &quorumCluster{watch: newWatch(t, 0), behind: map[uint64]bool{}, silent: map[uint64]time.Time{}}
	for i, rack := range racks {
		q.register(wire.BrokerID(i+1), rack)
	}
	q.state = RaftState{Self: 101, Commit: 1_000_000, Members: []RaftMember{{ID: 101}}}
	return q
}

func (q *quorumCluster) register(id wire.BrokerID, rack string) {
	r := registration(id, 1)
	r.RaftID, r.Rack = 100+uint64(id), rack
	if err := q.do(r).(RegisteredBroker).Err; err != nil {
		q.t.Fatal(err)
	}
}

func racks(n int) []string { return make([]string, n) }

func (q *quorumCluster) next() *VoterChange {
	q.live.follow(q.img, q.now)
	for i := range q.state.Members {
		m := &q.state.Members[i]
		m.Match, m.Silent = q.state.Commit, 0
		if q.behind[m.ID] {
			m.Match = 0
		}
		if since, ok := q.silent[m.ID]; ok && m.ID != q.state.Self {
			m.Silent = q.now.Sub(since)
		}
	}
	return q.quorum.Next(q.img, q.state, q.live, q.now)
}

// make applies a change to the raft group.
func (q *quorumCluster) make(change *VoterChange) {
	if change.TransferTo != 0 {
		q.state.Self = change.TransferTo
		return
	}
	gone := slices.Concat(change.RemoveVoters, change.RemoveLearners, change.AddVoters)
	q.state.Members = slices.DeleteFunc(q.state.Members, func(m RaftMember) bool { return slices.Contains(gone, m.ID) })
	for _, id := range change.AddVoters {
		q.state.Members = append(q.state.Members, RaftMember{ID: id})
	}
	for _, id := range change.AddLearners {
		q.state.Members = append(q.state.Members, RaftMember{ID: id, Learner: true})
	}
	if slices.Contains(change.RemoveVoters, q.state.Self) { // the leader was the only voter
		q.state.Self = q.voters()[0]
	}
}

func (q *quorumCluster) voters() (ids []uint64) {
	for _, m := range q.state.Members {
		if !m.Learner {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func (q *quorumCluster) learners() (ids []uint64) {
	for _, m := range q.state.Members {
		if m.Learner {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// settle lets a minute pass, and applies all changes that the Quorum returns in this time.
func (q *quorumCluster) settle() {
	q.t.Helper()
	for range 60 {
		for n := 0; ; n++ {
			change := q.next()
			if change == nil {
				break
			}
			if n == 20 {
				q.t.Fatalf("next change after 20 changes in a row = %+v with members %+v, want no more changes", change, q.state.Members)
			}
			q.make(change)
		}
		q.now = q.now.Add(time.Second)
	}
}

func (q *quorumCluster) kill(id wire.BrokerID) {
	b, _ := q.img.Registration(id)
	q.silent[b.RaftID] = q.now
	q.fence(true, id)
}

func (q *quorumCluster) expectGroup(voters, learners []uint64) {
	q.t.Helper()
	if !slices.Equal(q.voters(), voters) || !slices.Equal(q.learners(), learners) {
		q.t.Errorf("voters = %v and learners = %v, want %v and %v", q.voters(), q.learners(), voters, learners)
	}
}

type raftIDs = []uint64

func TestNumberOfVotersFollowsTheRegisteredBrokers(t *testing.T) {
	for brokers, want := range map[int][2]int{
		1: {1, 0}, 2: {1, 1}, 3: {3, 0}, 4: {3, 1}, 5: {3, 2}, 6: {3, 2}, 7: {5, 2}, 12: {5, 2},
	} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			q := newQuorumCluster(t, racks(brokers)...)
			q.settle()
			if len(q.voters()) != want[0] || len(q.learners()) != want[1] {
				t.Errorf("voters = %v and learners = %v, want %d voters and %d learners", q.voters(), q.learners(), want[0], want[1])
			}
		})
	}
	q := newQuorumCluster(t, racks(9)...)
	q.askForVoters("3")
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 105})
}

// While there is only one voter, its failure stops all changes of metadata. So the learners become voters as soon as they have
// the log.
func TestGrowthToThreeVotersWaitsOnlyUntilTheLearnersHaveTheLog(t *testing.T) {
	q := newQuorumCluster(t, racks(3)...)
	if change, want := q.next(), (&VoterChange{AddLearners: raftIDs{102, 103}}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change with one voter of three brokers = %+v, want %+v", change, want)
	}
	q.make(&VoterChange{AddLearners: raftIDs{102, 103}})
	q.behind[103] = true
	if change := q.next(); change != nil { // with two voters, the failure of either one would stop the group
		t.Fatalf("change while one learner is behind = %+v, want none", change)
	}
	q.behind[103] = false
	q.state.Changing = true
	if change := q.next(); change != nil {
		t.Fatalf("change while another one is in progress = %+v, want none", change)
	}
	q.state.Changing = false
	if change, want := q.next(), (&VoterChange{AddVoters: raftIDs{102, 103}}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change once both learners have the log = %+v, want %+v", change, want)
	}
}

func TestGrowthToFiveVotersWaitsForStableLearners(t *testing.T) {
	q := newQuorumCluster(t, racks(6)...)
	q.settle()
	q.quorum = Quorum{} // a new leader of the metadata log begins with an empty Quorum
	q.register(7, "")
	q.make(q.next()) // adds two learners
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 105, 106, 107})
	q.behind[106], q.behind[107] = true, true
	q.now = q.now.Add(stableAfter - time.Second)
	q.behind[105] = true // so learner 105 counts as stable only after another period of stableAfter
	if change := q.next(); change != nil {
		t.Fatalf("change without a stable learner = %+v, want none", change)
	}
	q.behind[105] = false
	q.now = q.now.Add(time.Second)
	if change := q.next(); change != nil {
		t.Fatalf("change with one stable learner = %+v, want none", change)
	}
	q.now = q.now.Add(stableAfter)
	q.silent[104] = q.now.Add(-recently)
	if change := q.next(); change != nil {
		t.Fatalf("change while one of two stable learners is silent = %+v, want none", change)
	}
	delete(q.silent, 104)
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103, 104, 105}, raftIDs{106, 107})
}

func TestVotersAreSpreadOverRacks(t *testing.T) {
	q := newQuorumCluster(t, "a", "a", "a", "b", "b", "c")
	q.settle()
	q.expectGroup(raftIDs{101, 104, 106}, raftIDs{102, 105})
}

func TestFailureOfAVoterDoesNotReduceTheNumberOfVoters(t *testing.T) {
	q := newQuorumCluster(t, racks(3)...)
	q.settle()
	q.kill(3)
	for range 3 {
		q.settle()
		q.expectGroup(raftIDs{101, 102, 103}, nil)
	}
}

func TestDeadVoterIsReplacedAfterAWhile(t *testing.T) {
	q := newQuorumCluster(t, racks(5)...)
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 105})
	q.kill(2)
	for range deadAfter / time.Second {
		if change := q.next(); change != nil {
			t.Fatalf("change shortly after the failure of a voter = %+v, want none", change)
		}
		q.now = q.now.Add(time.Second)
	}
	if change, want := q.next(), (&VoterChange{AddVoters: raftIDs{104}, RemoveVoters: raftIDs{102}}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change after a voter has been dead for a while = %+v, want %+v", change, want)
	}
	q.settle()
	q.expectGroup(raftIDs{101, 103, 104}, raftIDs{105})
	q.fence(false, 2)
	delete(q.silent, 102)
	q.settle()
	q.expectGroup(raftIDs{101, 103, 104}, raftIDs{102, 105})
}

func TestOnlySilentAndFencedVoterCountsAsDead(t *testing.T) {
	q := newQuorumCluster(t, racks(5)...)
	q.settle()
	q.silent[102] = q.now
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 105})
	delete(q.silent, 102)
	q.fence(true, 2)
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 105})
}

func TestNoVoterIsReplacedWithoutALivingMajority(t *testing.T) {
	q := newQuorumCluster(t, racks(5)...)
	q.settle()
	q.kill(2)
	q.silent[103] = q.now // only one of the three voters is alive
	q.now = q.now.Add(deadAfter)
	q.live.follow(q.img, q.now)
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 105})
}

func TestOldRaftIDOfAWipedBrokerIsReplaced(t *testing.T) {
	q := newQuorumCluster(t, racks(3)...)
	q.settle()
	q.kill(3)
	wiped := registration(3, 2)
	wiped.Directories, wiped.RaftID = []DirectoryID{"new"}, 303
	q.do(wiped)
	q.settle()
	q.expectGroup(raftIDs{101, 102, 303}, nil)
}

// The raft id of a wiped broker never votes again. Until it is replaced, the failure of one more voter stops the metadata log. So
// a learner replaces it as soon as the learner has the log.
func TestVoterThatIsGoneForGoodIsReplacedWithoutDelay(t *testing.T) {
	q := newQuorumCluster(t, racks(3)...)
	q.settle()
	q.kill(3)
	wiped := registration(3, 2)
	wiped.Directories, wiped.RaftID = []DirectoryID{"new"}, 303
	q.do(wiped)
	if change, want := q.next(), (&VoterChange{AddLearners: raftIDs{303}}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change after a voter was wiped = %+v, want %+v", change, want)
	}
	q.make(&VoterChange{AddLearners: raftIDs{303}})
	q.behind[303] = true
	for _, commit := range []uint64{1_000_000, 10} { // a learner without entries counts as behind, even if the log is short
		q.state.Commit = commit
		if change := q.next(); change != nil {
			t.Fatalf("change while the learner does not have the log with %d entries = %+v, want none", commit, change)
		}
	}
	q.behind[303] = false
	if change, want := q.next(), (&VoterChange{AddVoters: raftIDs{303}, RemoveVoters: raftIDs{103}}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change once the learner has the log = %+v, want %+v", change, want)
	}
}

// A learner that has kept up for a while is less likely to fail soon than a new one.
func TestStableLearnerIsPreferredToANewOne(t *testing.T) {
	q := newQuorumCluster(t, racks(5)...)
	q.settle()
	q.behind[104] = true
	q.next()
	q.behind[104] = false
	q.remove(2)
	if change, want := q.next(), (&VoterChange{AddVoters: raftIDs{105}, RemoveVoters: raftIDs{102}}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change after a voter was removed = %+v, want %+v", change, want)
	}
}

func TestDeadLearnerIsReplaced(t *testing.T) {
	q := newQuorumCluster(t, racks(6)...)
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 105})
	q.kill(5)
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, raftIDs{104, 106})
}

// drain marks a broker as being removed.
func (q *quorumCluster) drain(id wire.BrokerID) {
	b, _ := q.img.Registration(id)
	q.write([]Record{&BrokerChanged{Broker: id, Epoch: b.Epoch, Draining: true}})
}

func (q *quorumCluster) remove(id wire.BrokerID) {
	b, _ := q.img.Registration(id)
	q.write([]Record{&BrokerRemoved{Broker: id, Epoch: b.Epoch}})
}

func TestVoterThatIsBeingRemovedIsReplaced(t *testing.T) {
	q := newQuorumCluster(t, racks(4)...)
	q.settle()
	q.drain(1) // the leader of the metadata log
	if change := q.next(); change == nil || change.TransferTo == 0 || change.AddVoters != nil {
		t.Fatalf("change while the leader's broker is being removed = %+v, want a transfer of the leadership", change)
	}
	q.settle()
	q.expectGroup(raftIDs{102, 103, 104}, nil)
	q.remove(1)
	q.settle()
	q.expectGroup(raftIDs{102, 103, 104}, nil)
	q.remove(3) // without draining it first
	q.settle()
	if len(q.voters()) != 1 || len(q.learners()) != 1 || slices.Contains(q.voters(), 103) {
		t.Errorf("voters = %v and learners = %v after a voter was removed, want one learner, and one voter that is not 103", q.voters(), q.learners())
	}
}

// The cluster has no fourth broker that could replace the controller as a voter.
func TestControllerOfThreeBrokersCanBeRemoved(t *testing.T) {
	q := newQuorumCluster(t, racks(3)...)
	q.settle()
	q.drain(1)
	q.behind[102] = true
	if change, want := q.next(), (&VoterChange{TransferTo: 103}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change while voter 102 is behind = %+v, want %+v", change, want)
	}
	q.silent[103] = q.now.Add(-recently)
	if change := q.next(); change != nil {
		t.Fatalf("change while no other voter keeps up = %+v, want none", change)
	}
	q.behind, q.silent = map[uint64]bool{}, map[uint64]time.Time{}
	q.settle()
	q.expectGroup(raftIDs{101, 102, 103}, nil) // without a fourth broker, broker 1 stays a voter until it is removed
	if q.state.Self != 102 {
		t.Fatalf("leader after the transfer = %d, want 102", q.state.Self)
	}
	q.remove(1)
	if change, want := q.next(), (&VoterChange{RemoveVoters: raftIDs{101, 103}}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change after the removal = %+v, want %+v", change, want)
	}
	q.settle()
	q.expectGroup(raftIDs{102}, raftIDs{103})
}

func TestLeadershipIsNotTransferredToABrokerThatIsBeingRemoved(t *testing.T) {
	q := newQuorumCluster(t, racks(3)...)
	q.settle()
	q.drain(1)
	q.drain(2)
	if change, want := q.next(), (&VoterChange{TransferTo: 103}); !reflect.DeepEqual(change, want) {
		t.Fatalf("change while brokers 1 and 2 are being removed = %+v, want %+v", change, want)
	}
	q.drain(3)
	if change := q.next(); change != nil {
		t.Fatalf("change while all brokers are being removed = %+v, want none", change)
	}
}

func TestSingleVoterCanBeRemoved(t *testing.T) {
	q := newQuorumCluster(t, racks(2)...)
	q.settle()
	q.drain(1)
	q.settle()
	q.expectGroup(raftIDs{102}, nil)
}

// For any sequence of events, the group has 1, 3 or 5 voters. After each event, the Quorum returns only a finite number of changes.
// The number of voters changes only if a majority of the voters is alive before and after the change.
func TestRaftGroupSettlesAfterAnyEvents(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		q := newQuorumCluster(t, "")
		brokers := wire.BrokerID(1)
		raftID := uint64(1000)
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			known := q.img.Brokers()
			b := rapid.SampledFrom(known).Draw(rt, "broker")
			r, _ := q.img.Registration(b.ID)
			switch rapid.IntRange(0, 6).Draw(rt, "what") {
			case 0, 1:
				brokers++
				q.register(brokers, rapid.SampledFrom([]string{"", "a", "b"}).Draw(rt, "rack"))
			case 2:
				if r.RaftID != q.state.Self && !b.Fenced {
					q.kill(b.ID)
				}
			case 3:
				delete(q.silent, r.RaftID)
				q.fence(false, b.ID)
			case 4:
				if b.Fenced {
					raftID++
					again := registration(b.ID, wire.Incarnation(raftID))
					again.Directories, again.RaftID = []DirectoryID{DirectoryID(fmt.Sprint(raftID))}, raftID
					q.do(again)
				}
			case 5:
				if len(known) > 1 && r.RaftID != q.state.Self {
					q.remove(b.ID)
				}
			case 6:
				q.now = q.now.Add(time.Minute)
			}
			for n := 0; ; n++ {
				change := q.next()
				if change == nil {
					break
				}
				if n == 20 {
					rt.Fatalf("next change after 20 changes in a row = %+v, want no more changes", change)
				}
				alive := func() (n int) {
					for _, id := range q.voters() {
						if since, silent := q.silent[id]; !silent || q.now.Sub(since) < recently {
							n++
						}
					}
					return n
				}
				before, lived := len(q.voters()), alive()
				q.make(change)
				after, lives := len(q.voters()), alive()
				if after != 1 && after != 3 && after != 5 || len(q.learners()) > 4 {
					rt.Fatalf("voters = %v and learners = %v, want 1, 3 or 5 voters and at most 4 learners", q.voters(), q.learners())
				}
				if before != after && (lived <= before/2 || lives <= after/2) {
					rt.Fatalf("living voters after %+v = %d of %d, and before it %d of %d; want a majority both times", change, lives, after, lived, before)
				}
			}
		}
	})
}
