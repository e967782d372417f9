package metadata

import (
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// decide carries out a command, as do does. It also adds the record EventsNoted, like the controller.
func (c *cluster) decide(cmd Command) {
	c.t.Helper()
	d := cmd.Decide(c.img, c.env)
	if noted := Note(c.img, cmd, d.Records, c.env, c.env.Now); noted != nil {
		d.Records = append(d.Records, noted)
	}
	if len(d.Records) > 0 {
		c.write(d.Records)
	}
}

// kinds returns the kinds of the last n events, oldest first.
func (c *cluster) kinds(n int) (kinds []wire.EventKind) {
	all := c.img.Events()
	for _, e := range all[max(len(all)-n, 0):] {
		kinds = append(kinds, e.Kind)
	}
	return kinds
}

func (c *cluster) change(id wire.BrokerID, fenced, shuttingDown bool, why string) {
	c.t.Helper()
	c.decide(ChangeBrokers{Brokers: []BrokerState{{ID: id, Epoch: c.img.broker(id).Epoch, Fenced: fenced, ShuttingDown: shuttingDown, Why: why}}})
}

func TestEventsRecordFailoverAndShutdown(t *testing.T) {
	c := newCluster(t, 3)
	c.mustCreate("orders", 3, 3)
	c.env.Now = c.env.Now.Add(time.Hour)
	c.change(2, true, false, "its process has ended")
	c.env.Now = c.env.Now.Add(time.Minute)
	c.decide(registration(2, 2))
	c.change(2, false, false, "")
	c.change(3, false, true, "")
	c.change(3, true, true, "")
	want := []wire.EventKind{
		wire.EventController, wire.EventBrokerLost, wire.EventBrokerStarted, wire.EventBrokerStops, wire.EventBrokerStopped,
	}
	if got := c.kinds(10); !slices.Equal(got, want) {
		t.Errorf("events = %v, want %v", got, want)
	}
	lost := c.img.Events()[1]
	if wanted := (wire.Event{
		Kind: wire.EventBrokerLost, Time: lost.Time, Last: lost.Time, Broker: 2, Why: "its process has ended", Partitions: 3, Elected: 1, Topic: "orders", Partition: lost.Partition,
	}); lost != wanted || !lost.Time.Equal(time.Unix(1_700_003_600, 0)) {
		t.Errorf("event of the lost broker = %+v, want %+v", lost, wanted)
	}
	restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil || !reflect.DeepEqual(restored.Events(), c.img.Events()) {
		t.Errorf("events after a snapshot = %+v, %v, want those before", restored.Events(), err)
	}
}

func TestEventSaysWhyLeaderRemovedReplicaFromISR(t *testing.T) {
	c := newCluster(t, 3)
	id := c.mustCreate("orders", 1, 3, "min.insync.replicas", "2")
	leader := c.partition(id, 0).Leader
	followers := slices.DeleteFunc(ids{1, 2, 3}, func(b wire.BrokerID) bool { return b == leader })
	for _, tc := range []struct {
		slow bool
		why  string
	}{{false, "they did not get or flush the newest records in time"}, {true, "a disk is slow"}} {
		c.mustJoin(id, 1, 2, 3)
		c.slowDisks(followers[0], tc.slow)
		c.decide(c.proposal(id, leader, followers[1]))
		events := c.img.Events()
		if e := events[len(events)-1]; e.Kind != wire.EventOutOfSync || e.Broker != followers[0] || e.Why != tc.why {
			t.Errorf("event after a follower left the ISR, with a slow disk = %t: %+v, want %s of broker %d with the reason %q",
				tc.slow, e, wire.EventOutOfSync, followers[0], tc.why)
		}
	}
}

func TestEventOfLeaderThatHandsOverBlamesNoSlowReplica(t *testing.T) {
	c := newCluster(t, 3)
	id := c.assigned()
	c.mustJoin(id, 1)
	c.do(ChangeBrokers{Brokers: []BrokerState{{ID: 1, Epoch: c.img.broker(1).Epoch, ShuttingDown: true}}})
	c.decide(c.proposal(id, 1, 2))
	events := c.img.Events()
	if i := slices.IndexFunc(events, func(e wire.Event) bool { return e.Kind == wire.EventLeaders }); i < 0 || events[i].Why != "" {
		t.Errorf("events after a follower took over from a leader that shuts down = %+v, want a new leader without a reason", events)
	}
}

func TestEachKindAndReasonOfISRChangeGetsItsOwnEvent(t *testing.T) {
	c := newCluster(t, 3)
	var proposals AlterPartitions
	for _, topic := range []struct {
		name          string
		before, after ids
	}{{"joins", ids{1, 2}, ids{1, 2, 3}}, {"slow", ids{1, 2, 3}, ids{1, 2}}, {"lags", ids{1, 3}, ids{1}}} {
		created := c.do(CreateTopics{Topics: []wire.NewTopic{{
			Name: topic.name, Partitions: -1, ReplicationFactor: -1, Assignment: [][]wire.BrokerID{{1, 2, 3}},
		}}}).([]wire.CreatedTopic)[0]
		c.mustJoin(created.ID, topic.before...)
		p := c.proposal(created.ID, topic.after...)
		proposals.Broker, proposals.Incarnation = p.Broker, p.Incarnation
		proposals.Proposals = append(proposals.Proposals, p.Proposals...)
	}
	c.slowDisks(3, true)
	c.decide(proposals)
	type change struct {
		kind wire.EventKind
		why  string
	}
	got := make(map[change]int)
	for _, e := range c.img.Events() {
		if e.Broker == 3 && aboutPartitions(&e) {
			got[change{e.Kind, e.Why}] += e.Partitions
		}
	}
	want := map[change]int{
		{wire.EventInSync, ""}:                  1,
		{wire.EventOutOfSync, "a disk is slow"}: 1,
		{wire.EventOutOfSync, "they did not get or flush the newest records in time"}: 1,
	}
	if !maps.Equal(got, want) {
		t.Errorf("replicas of broker 3 in events, by kind and reason = %v, want %v", got, want)
	}
}

func TestRepeatedISREventsDoNotDisplaceBrokerFailure(t *testing.T) {
	c := newCluster(t, 3)
	c.mustCreate("orders", 3, 3)
	c.change(2, true, false, "")
	event := func(kind wire.EventKind) *EventsNoted {
		return &EventsNoted{Events: []wire.Event{{Kind: kind, Time: c.env.Now, Last: c.env.Now, Broker: 3, Partitions: 1}}}
	}
	for range 500 {
		c.write([]Record{event(wire.EventOutOfSync)})
		c.env.Now = c.env.Now.Add(10 * time.Second)
		c.write([]Record{event(wire.EventOutOfSync)})
		c.env.Now = c.env.Now.Add(2 * repeatTime)
	}
	all := c.img.Events()
	if len(all) != 2+maxPartitionEvents || all[1].Kind != wire.EventBrokerLost {
		t.Errorf("number of events and second event = %d and %+v, want %d and the loss of broker 2",
			len(all), all[1], 2+maxPartitionEvents)
	}
	if last := all[len(all)-1]; last.Partitions != 2 || last.Last.Sub(last.Time) != 10*time.Second {
		t.Errorf("last event = %+v, want one event for both changes within 10 s", last)
	}
	for range 2 * maxBrokerEvents {
		c.write([]Record{event(wire.EventDiskFailed)})
	}
	if got := len(c.img.Events()); got != maxBrokerEvents+maxPartitionEvents {
		t.Errorf("number of events = %d, want %d", got, maxBrokerEvents+maxPartitionEvents)
	}
}
