package actors

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

const (
	balancedPartitions = 12
	balancedBytes      = 100_000 // of the one record in each partition
)

// oneRecordOf returns a batch with one record, whose value has the given size.
func oneRecordOf(bytes int) []byte {
	var b record.Builder
	b.Append(time.Now().UnixMilli(), nil, make([]byte, bytes), nil)
	return b.Finish(wire.NoProducer, -1, -1)
}

// balanced creates the topic orders with three replicas, and fills it. The cluster then settles in 4 s, and a broker is gone after 20 s.
func (cl *cluster) balanced() wire.TopicID {
	cl.t.Helper()
	topic := cl.topic("orders", balancedPartitions)
	cl.any().alter(allBrokersConfig, "balance.settle.ms=4000", "balance.gone.ms=20000")
	for n := range int32(balancedPartitions) {
		done := make(produceDone, 1)
		cl.leader(topic, n).Produce(&wire.Produce{
			Topic: topic, Partition: n, Acks: wire.AcksAll, Deadline: time.Now().Add(time.Second), Batches: oneRecordOf(balancedBytes), Done: done,
		})
		if reply := <-done; reply.Err != nil {
			cl.t.Fatalf("produce to partition %d = %v, want no error", n, reply.Err)
		}
	}
	return topic
}

// add starts a new broker.
func (cl *cluster) add(id wire.BrokerID) {
	cl.t.Helper()
	cl.disks[id] = blankDisk(cl.t)
	cl.start(id)
}

// awaitBalance asks a broker for the status every second, until the status meets a condition.
func (c *testBroker) awaitBalance(description string, condition func(*wire.Balance) bool) wire.Balance {
	c.t.Helper()
	for waited := 0; ; waited++ {
		status, err := c.Balance(c.t.Context(), wire.BalanceRequest{})
		if err == nil && condition(&status) {
			return status
		}
		if waited == 120 {
			c.t.Fatalf("status after two minutes = %+v, %v; want that %s", status, err, description)
		}
		time.Sleep(time.Second) // virtual time
	}
}

func isEven(status *wire.Balance) bool { return status.Even }

// replicasOn returns the number of replicas that a broker has.
func (cl *cluster) replicasOn(id wire.BrokerID) int {
	return len(slices.Collect(cl.any().sys.Image.Load().Hosted(id)))
}

// expectWhole checks that each partition of balanced has three replicas in sync, all of which have the record.
func (cl *cluster) expectWhole(topic wire.TopicID) {
	cl.t.Helper()
	cl.inSync(topic, balancedPartitions, 3)
	for n := range int32(balancedPartitions) {
		p, _ := cl.any().View().Partition(topic, n)
		if len(p.Replicas) != 3 {
			cl.t.Fatalf("partition %d = %+v, want three replicas", n, p)
		}
		for _, id := range p.Replicas {
			if log := cl.members[id].partitions.Find(topic, n).Log(); log.EndOffset() != 1 || log.Size() < balancedBytes {
				cl.t.Errorf("log of partition %d on broker %d ends at %d with %d bytes, want the record", n, id, log.EndOffset(), log.Size())
			}
		}
	}
}

// eventsOf returns the number of events of a kind.
func (c *testBroker) eventsOf(kind wire.EventKind) (n int) {
	for _, e := range c.sys.Image.Load().Events() {
		if e.Kind == kind {
			n++
		}
	}
	return n
}

func TestFourthBrokerTakesItsShare(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.balanced()
		cl.members[2].awaitBalance("three brokers are even", isEven)
		cl.add(4)
		if status, err := cl.members[4].Balance(t.Context(), wire.BalanceRequest{}); err != nil || status.Even || len(status.Running) > 0 {
			t.Errorf("status right after the start of the broker = %+v, %v; want it uneven, without moves", status, err)
		}
		status := cl.members[4].awaitBalance("four brokers are even", isEven)
		for _, b := range status.Brokers {
			if b.Has.Replicas != 9 || b.Has.Leaders != 3 || b.Has.Bytes/balancedBytes != 9 || b.Standing != wire.BrokerOnline {
				t.Errorf("broker = %+v, want it online with 9 replicas, their bytes, and 3 leaders", b)
			}
		}
		cl.expectWhole(topic)
		cl.awaitAtMost(time.Minute, "the new broker leads its share", func() bool { return cl.ledBy(4, topic, balancedPartitions) == 3 })
		if began, ended := cl.any().eventsOf(wire.EventMoveBegan), cl.any().eventsOf(wire.EventMoveEnded); began != 9 || ended != 9 {
			t.Errorf("events = %d moves that began, and %d that ended; want 9 of each", began, ended)
		}
	})
}

func TestReplicasOfGoneBrokerAreRebuilt(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 4)
		defer cl.end()
		topic := cl.balanced()
		cl.any().alter(allBrokersConfig, "balance.mode=repair")
		lost := cl.any().View().Controller()
		cl.kill(lost)
		time.Sleep(19 * time.Second) // virtual time
		if n := cl.any().eventsOf(wire.EventMoveBegan); n > 0 {
			t.Fatalf("moves before balance.gone.ms = %d, want 0", n)
		}
		cl.awaitAtMost(15*time.Second, "the gone broker has no replicas", func() bool { return cl.replicasOn(lost) == 0 })
		cl.expectWhole(topic)
		if b := cl.any().awaitBalance("the others are even", isEven).Brokers[lost-1]; !b.Gone || b.Standing != wire.BrokerFenced {
			t.Errorf("lost broker = %+v, want it gone, but still registered", b)
		}

		cl.start(lost)
		cl.any().alter(allBrokersConfig, "balance.mode=full")
		cl.any().awaitBalance("the returned broker has its share", func(s *wire.Balance) bool { return s.Even && s.Brokers[lost-1].Has.Replicas == 9 })
		cl.expectWhole(topic)
	})
}

func TestReplicasOfGoneDiskAreRebuiltOnOtherDiskOfTheirBroker(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		cl.secondDir = "/data2"
		cl.add(3)
		topic := cl.balanced()
		broken := cl.members[3]
		broken.disk.Fail(faultfs.Rule{Match: faultfs.Under("/data2"), Times: -1})
		// A new log makes the broker notice the failure.
		cl.any().CreateTopics(t.Context(), []wire.NewTopic{{Name: "later", Partitions: 2, ReplicationFactor: 3}}, false)
		cl.await("replicas are offline", func() bool { return cl.any().ClusterHealth(t.Context()).UnderReplicated > 0 })
		cl.any().awaitBalance("the replicas are rebuilt", func(s *wire.Balance) bool { return s.Even && cl.any().eventsOf(wire.EventMoveEnded) > 0 })
		cl.expectWhole(topic)
		if logs := broken.LogDirs()[0].Partitions; len(logs) != balancedPartitions+2 {
			t.Errorf("logs on the remaining disk = %+v, want all %d", logs, balancedPartitions+2)
		}
	})
}

func TestRollingRestartMovesNothing(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 4)
		defer cl.end()
		topic := cl.balanced()
		for id := range wire.BrokerID(4) {
			cl.kill(id + 1)
			time.Sleep(8 * time.Second) // virtual time; all four together are down for longer than balance.gone.ms
			cl.start(id + 1)
			cl.inSync(topic, balancedPartitions, 3)
		}
		time.Sleep(10 * time.Second)
		if status := cl.any().awaitBalance("the brokers are even", isEven); cl.any().eventsOf(wire.EventMoveBegan) > 0 {
			t.Errorf("events = %+v with the status %+v, want no move", cl.any().sys.Image.Load().Events(), status)
		}
	})
}

func TestControllerDrainsAndRemovesBrokerAfterOneRequest(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 5)
		defer cl.end()
		topic := cl.balanced()
		asked := cl.members[4]
		asked.alter(allBrokersConfig, "balance.mode=off")
		replicas := cl.replicasOn(5)
		dry, err := asked.Balance(t.Context(), wire.BalanceRequest{Without: []wire.BrokerID{5}})
		if r, _ := asked.sys.Image.Load().Registration(5); err != nil || len(dry.Next) != replicas || r.Draining {
			t.Fatalf("dry run = %+v, %v, draining = %t; want %d moves, and no change", dry, err, r.Draining, replicas)
		}
		cl.net.lose(func(_ wire.BrokerID, message any) bool { // so the first moves are still running when the controller fails
			_, records := message.(*wire.Append)
			return records
		})
		const rate = 20_000
		if removal, err := asked.RemoveBroker(t.Context(), wire.RemoveBroker{Broker: 5, Rate: rate}); err != nil || !removal.Automatic {
			t.Fatalf("removal = %+v, %v; want the controller to continue it", removal, err)
		}
		var sum int64
		moving := func(s *wire.Balance) bool { return len(s.Running) > 0 }
		running := asked.awaitBalance("replicas move", moving).Running
		for _, m := range running {
			sum += m.Rate
		}
		if sum <= 0 || sum > rate {
			t.Errorf("sum of the rates of the moves = %d, want 1 to %d", sum, rate)
		}
		controller := asked.View().Controller()
		cl.kill(controller)
		continued := asked.awaitBalance("the next controller knows the moves", moving).Running
		if got, want := continued[0], running[0]; got.Partition != want.Partition || got.Goal != wire.GoalDrain || got.Rate != want.Rate {
			t.Errorf("first move under the next controller = %+v, want %+v", got, want)
		}
		cl.net.lose(nil)
		cl.start(controller)
		asked.awaitBalance("the broker is empty", func(*wire.Balance) bool { return cl.replicasOn(5) == 0 })
		asked.awaitBalance("the broker is removed", func(s *wire.Balance) bool { return len(s.Brokers) == 4 })
		cl.kill(5)
		cl.expectWhole(topic)
	})
}

func TestTopicThatClientHasPlacedStaysUntilItIsReleased(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.balanced()
		cl.move(3, 2, 1)
		cl.add(4)
		time.Sleep(time.Minute) // virtual time; longer than the pause after the reassignment
		status := cl.any().awaitBalance("the topic is pinned", func(s *wire.Balance) bool { return slices.Equal(s.Pinned, []string{"orders"}) })
		if n := cl.replicasOn(4); n > 0 {
			t.Fatalf("replicas on the new broker = %d with the status %+v, want 0", n, status)
		}
		released, err := cl.members[4].ReleaseTopics(t.Context(), wire.ReleaseTopics{All: true})
		if err != nil || !slices.Equal(released.Topics, []string{"orders"}) {
			t.Fatalf("released topics = %+v, %v; want orders", released, err)
		}
		cl.any().awaitBalance("the new broker has its share", func(s *wire.Balance) bool { return s.Even && cl.replicasOn(4) == 9 })
	})
}

func TestHealthSaysWhyNothingMovesIfNoTargetHasRoom(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		topic := cl.balanced()
		cl.any().alter(allBrokersConfig, "balance.mode=repair")
		cl.add(4)
		cl.members[4].disk.SetFree(1 << 30)
		cl.kill(3)
		warning := func() string { return strings.Join(cl.members[4].ClusterHealth(t.Context()).Warnings, "\n") }
		cl.any().awaitBalance("health has a warning", func(*wire.Balance) bool { return strings.Contains(warning(), "replicas cannot move") })
		if got := warning(); !strings.Contains(got, "room") || cl.replicasOn(4) > 0 {
			t.Errorf("warnings = %q with %d replicas on the full broker, want the lack of room, and no replica", got, cl.replicasOn(4))
		}
		cl.members[4].disk.SetFree(-1)
		cl.any().awaitBalance("the replicas are rebuilt", func(s *wire.Balance) bool { return s.Even && cl.replicasOn(3) == 0 })
		cl.expectWhole(topic)
		if got := warning(); strings.Contains(got, "replicas cannot move") {
			t.Errorf("warnings after the repair = %q, want none about moves", got)
		}
	})
}

// twoVolumes is a file system on which /a and /b are disks of 1 GB. Other files take the given number of bytes on /a.
type twoVolumes struct {
	*faultfs.FS
	foreign atomic.Int64
}

func (v *twoVolumes) Space(dir string) (total, free int64, err error) {
	const size = 1_000_000_000
	if dir == "/a" {
		return size, size - v.foreign.Load() - v.used(dir), nil
	}
	return size, size - v.used(dir), nil
}

func (v *twoVolumes) used(dir string) (bytes int64) {
	entries, _ := v.ReadDir(dir)
	for _, entry := range entries {
		if entry.IsDir() {
			bytes += v.used(dir + "/" + entry.Name())
		} else if info, err := entry.Info(); err == nil && strings.HasSuffix(entry.Name(), ".log") {
			bytes += info.Size()
		}
	}
	return bytes
}

func TestLogsLeaveFillingDiskAndNewOnesAvoidIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		volumes := &twoVolumes{FS: faultfs.New(blankDisk(t))}
		c := start(t, volumes, "/a", "/b")
		defer c.end()
		c.alter(allBrokersConfig, "balance.settle.ms=4000")
		var r replies
		for n := range 4 {
			topic := c.topic(fmt.Sprint("t", n), 1)
			for i := range 2 {
				c.produce(&r, 2*n+i, topic, wire.AcksAll, oneRecordOf(600_000))
			}
		}
		if logs := c.LogDirs()[0].Partitions; len(logs) != 2 {
			t.Fatalf("logs on the first disk = %+v, want two", logs)
		}
		volumes.foreign.Store(900_000_000)
		c.awaitBalance("both logs have moved", func(*wire.Balance) bool { return c.eventsOf(wire.EventReplicaMoved) == 2 })
		c.topic("later", 4)
		if dirs := c.LogDirs(); len(dirs[0].Partitions) > 0 || len(dirs[1].Partitions) != 8 {
			t.Errorf("log directories = %+v, want all eight logs on the second disk", dirs)
		}
	})
}

func TestNewPartitionsAvoidCordonedBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 4)
		defer cl.end()
		cl.awaitReady()
		cl.any().alter(wire.ConfigResource{Type: wire.ConfigBroker, Name: "4"}, "cordoned.log.dirs=*")
		time.Sleep(2 * time.Second) // virtual time; much less than the time between two regular reports
		cl.topic("orders", 4)
		if n := cl.replicasOn(4); n > 0 {
			t.Errorf("replicas on the cordoned broker = %d, want 0", n)
		}
	})
}

func TestBrokerOfReleasedVersionIsNotAskedAndCanBeRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const released = 6
		cl := startCluster(t, 1)
		defer cl.end()
		if _, err := cl.any().client.Ask(t.Context(), setMetadataVersion(released)); err != nil {
			t.Fatal(err)
		}
		var askedForSizes [5]atomic.Bool // by broker id
		cl.net.lose(func(to wire.BrokerID, message any) bool {
			if m, is := message.(*wire.Forward); is && m.Request == wire.KindSizeReport {
				askedForSizes[to].Store(true)
			}
			return false
		})
		cl.add(2)
		cl.add(3)
		cl.awaitVoters(1, 2, 3)
		cl.tune = func(cfg *Config) { cfg.Registration.MetadataVersion = released }
		cl.add(4)
		cl.topic("orders", 4)
		asked := cl.members[2]
		if status, err := asked.Balance(t.Context(), wire.BalanceRequest{}); err != nil || !status.NeedsUpgrade || status.Brokers[3].Has.Replicas != 3 {
			t.Errorf("status = %+v, %v; want the need for an upgrade, and 3 replicas on broker 4", status, err)
		}
		if _, err := asked.ReleaseTopics(t.Context(), wire.ReleaseTopics{All: true}); !errors.Is(err, metadata.ErrBalanceNeedsUpgrade) {
			t.Errorf("release of topics = %v, want the need for an upgrade", err)
		}
		cl.await("the broker is removed", func() bool {
			removal, err := asked.RemoveBroker(t.Context(), wire.RemoveBroker{Broker: 4})
			if err != nil || removal.Automatic {
				t.Fatalf("removal = %+v, %v; want one that needs further requests", removal, err)
			}
			return removal.Done
		})
		if upgraded, old := askedForSizes[3].Load(), askedForSizes[4].Load(); !upgraded || old {
			t.Errorf("request for sizes to an upgraded broker = %t, to the released one = %t; want true, false", upgraded, old)
		}
	})
}

func TestMetricsCountWhatBlocksMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewPedanticRegistry()
		c := startWith(t, blankDisk(t), Dependencies{Metrics: NewMetrics(registry), Logger: slog.New(slog.DiscardHandler)})
		defer c.end()
		c.disk.SetFree(1 << 30)
		c.awaitBalance("the full disk blocks", func(s *wire.Balance) bool { return len(s.Blockers) > 0 })
		synctest.Wait()
		expectValues(t, gathered(t, registry), map[string]float64{"troupe_balance_blockers": 1, "troupe_balance_moves": 0})
	})
}

func TestPanicOfBalancerStopsNoBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, blankDisk(t))
		defer c.end()
		planted := "(*balancer).onReportsCollected"
		c.planted.Store(&planted)
		c.awaitBalance("a new balancer answers", func(*wire.Balance) bool { return c.planted.Load() == nil })
		if err := c.Err(); err != nil {
			t.Errorf("error of the broker = %v, want none", err)
		}
	})
}
