package node_test

import (
	"path"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
	"github.com/troupe-mq/troupe/wire/slow"
)

// startAndStop founds the cluster with all its brokers as voters, and stops it.
func startAndStop(c *virtual.Cluster) {
	c.Found()
	time.Sleep(15 * time.Second)
	c.StopAtOnce()
}

func TestBrokerWithoutControllerLogsWhatItWaitsFor(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inVirtualCluster(t, map[string]string{}, func(c *virtual.Cluster) {
		const waiting = "waiting for a controller"
		startAndStop(c)
		if log := c.Log.Summary(); strings.Contains(log, waiting) {
			t.Errorf("log of brokers that had a controller = %s, want no %q", log, waiting)
		}
		c.Log.Reset()
		c.Brokers[0].Start(nil)
		time.Sleep(20 * time.Second)
		for _, want := range []string{waiting, "--join", c.Brokers[1].Config.Cluster, c.Brokers[2].Config.Cluster} {
			if log := c.Log.Summary(); !strings.Contains(log, want) {
				t.Errorf("log of a voter that is alone = %s, want %q in it", log, want)
			}
		}
	})
}

func TestBrokerThatReplacesDamagedMetadataLogAsksForNothing(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inVirtualCluster(t, map[string]string{}, func(c *virtual.Cluster) {
		startAndStop(c)
		c.Log.Reset()
		files := c.Brokers[0].Copy(virtual.Data)
		for name, content := range files {
			if path.Ext(name) == ".wal" {
				content[30] ^= 1
			}
		}
		c.Brokers[0].Restore(virtual.Data, files)
		for _, b := range c.Brokers {
			b.Start(nil)
		}
		c.Await("the damaged broker serves clients", c.Brokers[0].Ready)
		if log := c.Log.Summary(); !strings.Contains(log, "is damaged at byte") || strings.Contains(log, "empty directory") {
			t.Errorf("log = %s, want the damage, and no advice to empty the directory", log)
		}
	})
}
