package node_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
	"github.com/troupe-mq/troupe/wire/slow"
)

// diskSwap is a cluster whose founder has replaced its disks, and is stopped. The topics "one", "two" and "three" have that many
// replicas. The founder has the last complete replica of "one" and "two". Its former disks have "two", and a deleted "one".
type diskSwap struct {
	*shop
	victim *virtual.Broker
	disks  map[string]diskCopy
}

func newDiskSwap(c *virtual.Cluster, data []string) *diskSwap {
	s := &diskSwap{
		shop:   &shop{Cluster: c, shopLedger: shopLedger{committed: map[string][]client.Record{}}},
		victim: c.Brokers[0], disks: map[string]diskCopy{},
	}
	s.victim.Config.Data = data
	c.Found()
	s.victim.Config.Join = []string{c.Brokers[2].Config.Cluster}
	s.reconnect()
	s.createTopic("one", nil, 1)
	s.createTopic("two", nil, 1, 2)
	s.produce("two", nil)
	s.awaitHealthy()
	s.stopAs("former")
	s.recreate("one", 2)
	s.startWith("empty")
	s.recreate("one", 1)
	s.createTopic("three", nil, 1, 2, 3)
	s.produceToAll()
	s.awaitHealthy()
	s.stopAs("older")
	s.startWith("older")
	s.awaitHealthy()
	c.Brokers[1].Stop()
	s.produceToAll()
	s.stopAs("right")
	c.Brokers[1].Start(nil)
	c.Await("broker 2 serves clients", c.Brokers[1].Ready)
	return s
}

func (s *diskSwap) recreate(topic string, replicas ...wire.BrokerID) {
	s.Await("delete "+topic, func(ctx context.Context) error { return s.client.DeleteTopic(ctx, topic) })
	delete(s.committed, topic)
	s.createTopic(topic, nil, replicas...)
	s.reconnect()
}

func (s *diskSwap) produceToAll() {
	for _, topic := range []string{"one", "two", "three"} {
		s.produce(topic, nil)
	}
}

func (s *diskSwap) stopAs(disk string) {
	s.victim.Stop()
	s.disks[disk] = diskCopy(s.victim.Copy(virtual.Data))
}

func (s *diskSwap) startWith(disk string) {
	s.victim.Restore(virtual.Data, virtual.Files(s.disks[disk]))
	s.victim.Start(nil)
	s.Await("the broker serves clients with the "+disk+" disk", s.victim.Ready)
	time.Sleep(12 * time.Second) // long enough for any election
}

func (s *diskSwap) awaitHealth(what string, ok func(wire.ClusterHealth) bool) {
	s.T.Helper()
	s.Await(what, func(ctx context.Context) error {
		health, err := s.client.ClusterHealth(ctx)
		if err == nil && !ok(health) {
			err = fmt.Errorf("health: %q", health.Reasons)
		}
		return err
	})
}

func (s *diskSwap) awaitHealthy() {
	s.T.Helper()
	s.awaitHealth("the cluster is healthy", func(h wire.ClusterHealth) bool { return h.Healthy })
}

func (s *diskSwap) expectAllRecords() {
	s.T.Helper()
	s.awaitHealthy()
	s.reconnect()
	s.produceToAll()
	for _, topic := range slices.Sorted(maps.Keys(s.committed)) {
		s.Must("read "+topic, func(ctx context.Context) error { return s.read(ctx, topic) })
	}
}

func TestStartsWithWrongDisksLoseNoRecords(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, data := range [][]string{{virtual.Data}, {virtual.Data + "/a", virtual.Data + "/b"}} {
		for _, disks := range []string{"former former", "older older", "empty older former", "older empty former empty"} {
			t.Run(fmt.Sprint(len(data), " ", disks), func(t *testing.T) {
				t.Parallel()
				inVirtualCluster(t, shopSettings, func(c *virtual.Cluster) {
					s := newDiskSwap(c, data)
					for disk := range strings.FieldsSeq(disks) {
						s.startWith(disk)
						s.produce("three", nil)
						s.stopAs(disk)
					}
					s.startWith("right")
					s.expectAllRecords()
				})
			})
		}
	}
}

func TestStartWithOneWrongDiskOfTwoLosesNoRecords(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, disk := range []string{"former", "older"} {
		for _, dir := range []string{"a/", "b/"} {
			t.Run(dir+disk, func(t *testing.T) {
				t.Parallel()
				inVirtualCluster(t, shopSettings, func(c *virtual.Cluster) {
					s := newDiskSwap(c, []string{virtual.Data + "/a", virtual.Data + "/b"})
					for _, from := range []string{disk, "right"} {
						s.victim.Stop()
						s.disks["mixed"] = diskCopy(s.victim.Copy(virtual.Data))
						s.disks["mixed"].revert(dir, s.disks[from])
						s.startWith("mixed")
						s.produce("three", nil)
					}
					s.expectAllRecords()
				})
			})
		}
	}
}

func TestRightDiskIsAcceptedAfterManyStartsThatNeverRegistered(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inVirtualCluster(t, shopSettings, func(c *virtual.Cluster) {
		s := newDiskSwap(c, []string{virtual.Data})
		heal := c.Network.Cut(s.victim.Host, virtual.AnyHost)
		for range 70 { // more than a directory lists
			s.victim.Start(nil)
			time.Sleep(time.Second)
			s.victim.Kill()
		}
		heal()
		s.victim.Start(nil)
		s.expectAllRecords()
	})
}

func TestOperatorEndsWaitForRightDisk(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, disk := range []string{"former", "older", "empty"} {
		for _, recreates := range []bool{false, true} {
			t.Run(fmt.Sprint(disk, " recreates=", recreates), func(t *testing.T) {
				t.Parallel()
				inVirtualCluster(t, shopSettings, func(c *virtual.Cluster) {
					s := newDiskSwap(c, []string{virtual.Data})
					s.startWith(disk)
					s.awaitHealth("health names the disk", func(h wire.ClusterHealth) bool {
						return strings.Contains(strings.Join(h.Reasons, "\n"), "two/0 waits for the right disk of broker 1")
					})
					s.committed["two"] = s.committed["two"][:2] // the records that broker 2 has
					s.recreate("one", 1)
					if recreates {
						s.recreate("two", 1, 2)
					}
					s.Must("elect uncleanly", func(ctx context.Context) error {
						_, err := s.client.ElectLeaders(ctx, true)
						return err
					})
					s.expectAllRecords()
				})
			})
		}
	}
}
