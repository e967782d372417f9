package node

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/cluster/gossip"
	"github.com/troupe-mq/troupe/wire"
)

// process returns an incarnation of broker 2 as gossip sees it.
func process(incarnation wire.Incarnation, address string) gossip.Member {
	return gossip.Member{Broker: 2, Directory: "d", Incarnation: incarnation, Address: address}
}

func TestAddressBookListsMostLikelyAddressFirst(t *testing.T) {
	b := newAddressBook()
	steps := []struct {
		what string
		do   func()
		want []string
	}{
		{"an earlier address", func() { b.addKnown([]wire.Member{{Broker: 2, Address: "once:1"}}) }, []string{"once:1"}},
		{"registered in the metadata log", func() { b.register(2, 7, []string{"log:1"}) }, []string{"log:1", "once:1"}},
		{"seen by gossip, so the earlier address is dropped", func() { b.setAlive(process(7, "log:1")) }, []string{"log:1"}},
		{"started at another address", func() { b.setAlive(process(8, "new:1")) }, []string{"new:1", "log:1"}},
		{"the former process failed, but the metadata log still has its address", func() { b.setFailed(process(7, "log:1")) }, []string{"new:1", "log:1"}},
		{"registered at the new address", func() { b.register(2, 8, []string{"new:1"}) }, []string{"new:1"}},
		{"the new process failed, so new:1 becomes the earlier address", func() { b.setFailed(process(8, "new:1")) }, []string{"new:1"}},
	}
	for _, step := range steps {
		step.do()
		if got := b.brokers[2].addresses(); !slices.Equal(got, step.want) {
			t.Errorf("%s: addresses of broker 2 = %v, want %v", step.what, got, step.want)
		}
	}
	if got := b.members(); !slices.Equal(got, []wire.Member{{Broker: 2, Address: "new:1"}}) {
		t.Errorf("members = %v, want broker 2 at new:1", got)
	}
}

func TestAddressBookLeavesOutRemovedBroker(t *testing.T) {
	b := newAddressBook()
	b.register(2, 7, []string{"two:1"})
	b.register(3, 7, []string{"three:1"})
	b.setAlive(process(7, "two:1"))
	b.remove(2)
	if got := b.contacts(); !slices.Equal(got, []string{"three:1"}) {
		t.Errorf("contacts after broker 2 was removed = %v, want three:1", got)
	}
	b.register(2, 9, []string{"two:2"}) // a new broker may get the id of a removed one
	if got := b.contacts(); !slices.Contains(got, "two:2") {
		t.Errorf("contacts with a new broker 2 = %v, want two:2 among them", got)
	}
}

func TestLinksDoNotDialBrokersOfAnotherClusterWithTheSameID(t *testing.T) {
	b := newAddressBook()
	b.register(2, 7, []string{"two:1"})
	b.register(3, 7, []string{"three:1"})
	b.setAlive(process(7, "two:1"))
	b.shun([]wire.Member{{Broker: 2, Address: "two:1"}, {Broker: 3, Address: "three:1"}})
	if _, err := (shunningDialer{book: b}).Dial(t.Context(), "three:1"); err == nil || b.shuns("two:1") {
		t.Errorf("dial of the missing broker = %v, running broker shunned = %t; want an error and false", err, b.shuns("two:1"))
	}
	b.setAlive(gossip.Member{Broker: 3, Incarnation: 8, Address: "three:1"})
	if b.shuns("three:1") {
		t.Error("address is shunned although gossip has accepted a process there, want it dialled")
	}
}
