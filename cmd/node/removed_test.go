package node_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
)

func TestRemovedBrokerEndsWithoutLoggingFailure(t *testing.T) {
	inVirtualCluster(t, map[string]string{}, func(c *virtual.Cluster) {
		c.Found()
		admin, removed := c.Connect(c.Brokers[0]), c.Brokers[2]
		c.Await("broker 3 is removed", func(ctx context.Context) error {
			progress, err := admin.RemoveBroker(ctx, 3)
			if err == nil && !progress.Done {
				return errors.New("the removal continues")
			}
			return err
		})
		c.Await("broker 3 ends", func(context.Context) error {
			exited, err := removed.Exited()
			if !exited {
				return errors.New("it runs")
			}
			if err == nil || !strings.Contains(err.Error(), "broker 3 was removed from the cluster") {
				t.Errorf("error of the removed broker = %v, want that it was removed", err)
			}
			return nil
		})
		if log := c.Log.Summary(); strings.Contains(log, "broker failed") || strings.Contains(log, "stopping before") {
			t.Errorf("warnings and errors:\n%s\nwant no failure of a broker", log)
		}
	})
}
