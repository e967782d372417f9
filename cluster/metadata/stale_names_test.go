package metadata

import (
	"reflect"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// startAt registers the next process of a broker at an IP address, and unfences it.
func (c *cluster) startAt(id wire.BrokerID, ip string) {
	c.t.Helper()
	old, _ := c.img.Registration(id)
	r := registration(id, old.Incarnation+1)
	r.IP = ip
	r.Fenced = true
	c.do(r)
	c.fence(false, id)
}

func (c *cluster) trustName(id wire.BrokerID) {
	c.t.Helper()
	b, _ := c.img.Registration(id)
	c.do(TrustName{Broker: id, Incarnation: b.Incarnation})
}

func (c *cluster) expectLeader(id wire.TopicID, when string, want wire.BrokerID) {
	c.t.Helper()
	if got := c.partition(id, 0).Leader; got != want {
		c.t.Errorf("leader %s = %d, want %d", when, got, want)
	}
}

func TestNameIsStaleAfterChangeOfAddressOrPod(t *testing.T) {
	type process struct {
		ip     string
		newPod bool
	}
	for name, tc := range map[string]struct {
		processes []process
		want      bool
	}{
		"new broker, no topics":       {[]process{{"10.0.0.1", true}}, false},
		"same address":                {[]process{{"10.0.0.1", true}, {"10.0.0.1", false}}, false},
		"another address":             {[]process{{"10.0.0.1", false}, {"10.0.0.2", false}}, true},
		"new pod at the same address": {[]process{{"10.0.0.1", true}, {"10.0.0.1", true}}, true},
		"unknown former address":      {[]process{{"", false}, {"10.0.0.1", false}}, true},
		"no advertised name":          {[]process{{"", true}, {"", true}}, false},
		"restart with a stale name":   {[]process{{"10.0.0.1", false}, {"10.0.0.2", false}, {"10.0.0.2", false}}, true},
	} {
		c := newCluster(t, 1)
		for i, p := range tc.processes {
			r := registration(2, wire.Incarnation(i+1))
			r.IP = p.ip
			r.NewPod = p.newPod
			c.do(r)
			r.RaftID = uint64(100 + i) // so that the same process registers again, and does not only repeat its request
			c.do(r)
		}
		if got := c.img.hasStaleName(2); got != tc.want {
			t.Errorf("%s: stale name = %t, want %t", name, got, tc.want)
		}
	}
}

func TestNameOfNewBrokerIsStaleOnlyInPodThatJoinsClusterWithTopics(t *testing.T) {
	for _, newPod := range []bool{false, true} {
		c := newCluster(t, 3)
		c.assigned()
		r := registration(4, 1)
		r.IP = "10.0.0.4"
		r.NewPod = newPod
		c.do(r)
		if got := c.img.hasStaleName(4); got != newPod {
			t.Errorf("stale name of a fourth broker with NewPod %t = %t, want %t", newPod, got, newPod)
		}
	}
}

func TestNameIsStaleAfterLossOfDisk(t *testing.T) {
	c := newCluster(t, 2)
	c.startAt(2, "10.0.0.1")
	c.trustName(2)
	c.fence(true, 2)
	blank := registration(2, 9)
	blank.ID = wire.NoBroker
	blank.Directories = []DirectoryID{"new"}
	blank.IP = "10.0.0.2"
	c.do(blank)
	if !c.img.hasStaleName(2) {
		t.Error("the name of a broker with a new disk and a new address is not stale")
	}
}

func TestAddressIsNotStoredBeforeUpgradeIsFinished(t *testing.T) {
	c := newCluster(t, 2)
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionStaleNames - 1}})
	c.startAt(2, "10.0.0.1")
	if all := c.img.locations(); all != nil {
		t.Errorf("stored addresses = %v, want none", all)
	}
}

func TestSnapshotKeepsAddressesAndStaleNames(t *testing.T) {
	c := newCluster(t, 3)
	c.startAt(1, "10.0.0.1")
	c.startAt(2, "10.0.0.2")
	c.trustName(1)
	again, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil || !reflect.DeepEqual(again, c.img) {
		t.Errorf("image restored from a snapshot = %+v, %v; want %+v", again, err, c.img)
	}
}

func TestLeadershipReturnsOnlyWhenNameIsTrusted(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.startAt(1, "10.0.0.1")
	c.mustJoin(id, 1, 2, 3)
	c.do(BalanceLeaders{To: ids{1, 2, 3}})
	c.expectLeader(id, "while the name is stale", 2)
	c.do(TrustName{Broker: 1, Incarnation: 1})
	c.do(BalanceLeaders{To: ids{1, 2, 3}})
	c.expectLeader(id, "after a late command about the previous process", 2)
	c.trustName(1)
	c.do(BalanceLeaders{To: ids{1, 2, 3}})
	c.expectLeader(id, "once the name is trusted", 1)
}

func TestBrokerWithStaleNameLeadsOnlyIfNoOtherCan(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.startAt(1, "10.0.0.1")
	c.mustJoin(id, 1, 2, 3)
	c.expectLeader(c.createOn("new", ids{1, 3, 2}), "of a new partition", 3)
	c.expectLeader(c.createOn("single", ids{1}), "of a new partition with one replica", 1)
	c.fence(true, 2)
	c.expectLeader(id, "after the failure of one broker", 3)
	c.fence(true, 3)
	c.expectLeader(id, "after the failure of both other brokers", 1)
}

func TestHeartbeatsEndStaleNameInTime(t *testing.T) {
	w := newWatch(t, 2)
	w.startAt(2, "10.0.0.1")
	began := w.now
	for w.now.Sub(began) < staleNameTime {
		w.heartbeat(w.healthy(2))
		if !w.img.hasStaleName(2) {
			t.Fatalf("the name is trusted after %v, want %v", w.now.Sub(began), staleNameTime)
		}
		w.now = w.now.Add(HeartbeatInterval)
	}
	w.heartbeat(w.healthy(2))
	if w.img.hasStaleName(2) {
		t.Errorf("the name is still stale after %v", staleNameTime)
	}
}

func TestBrokerWithStaleNameHasNotCaughtUp(t *testing.T) {
	q := newSettledCluster(t, 3)
	q.startAt(3, "10.0.0.3")
	b := &restartedBroker{q: q, incarnation: 2}
	b.expect("DNS")
	q.trustName(3)
	b.expect("")
}

func TestBrokerDoesNotWaitForItsNameIfAllNamesAreStale(t *testing.T) {
	q := newSettledCluster(t, 3)
	q.fence(true, 1)
	q.startAt(2, "10.0.0.2")
	q.startAt(3, "10.0.0.3")
	(&restartedBroker{q: q, incarnation: 2}).expect("")
}
