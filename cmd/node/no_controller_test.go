package node_test

import (
	"path"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire/slow"
)

// startAndStop founds the cluster with all its brokers as voters, and stops it.
func (c *virtualCluster) startAndStop() {
	for _, b := range c.brokers {
		b.start(nil)
		c.await("a new broker serves clients", b.ready)
	}
	time.Sleep(15 * time.Second)
	c.stopAtOnce()
}

func TestBrokerWithoutControllerLogsWhatItWaitsFor(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inVirtualCluster(t, map[string]string{}, func(c *virtualCluster) {
		const waiting = "waiting for a controller"
		c.startAndStop()
		if log := c.log.summary(); strings.Contains(log, waiting) {
			t.Errorf("log of brokers that had a controller = %s, want no %q", log, waiting)
		}
		c.log.reset()
		c.brokers[0].start(nil)
		time.Sleep(20 * time.Second)
		for _, want := range []string{waiting, "--join", c.brokers[1].cfg.Cluster, c.brokers[2].cfg.Cluster} {
			if log := c.log.summary(); !strings.Contains(log, want) {
				t.Errorf("log of a voter that is alone = %s, want %q in it", log, want)
			}
		}
	})
}

func TestBrokerThatReplacesDamagedMetadataLogAsksForNothing(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	inVirtualCluster(t, map[string]string{}, func(c *virtualCluster) {
		c.startAndStop()
		c.log.reset()
		files := c.brokers[0].copyDisk()
		for name, content := range files {
			if path.Ext(name) == ".wal" {
				content[30] ^= 1
			}
		}
		c.brokers[0].restoreDisk(files)
		for _, b := range c.brokers {
			b.start(nil)
		}
		c.await("the damaged broker serves clients", c.brokers[0].ready)
		if log := c.log.summary(); !strings.Contains(log, "is damaged at byte") || strings.Contains(log, "empty directory") {
			t.Errorf("log = %s, want the damage, and no advice to empty the directory", log)
		}
	})
}
