package node_test

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestRemovedBrokerEndsWithoutLoggingFailure(t *testing.T) {
	inVirtualCluster(t, map[string]string{}, func(c *virtualCluster) {
		for _, b := range c.brokers {
			b.start(nil)
			c.await("the broker is ready", b.ready)
		}
		admin, removed := c.connect(c.brokers[0]), c.brokers[2]
		c.await("broker 3 is removed", func(ctx context.Context) error {
			progress, err := admin.RemoveBroker(ctx, 3)
			if err == nil && !progress.Done {
				return errors.New("the removal continues")
			}
			return err
		})
		c.await("broker 3 ends", func(context.Context) error {
			select {
			case <-removed.exited:
				return nil
			default:
				return errors.New("it runs")
			}
		})
		if removed.err == nil || !strings.Contains(removed.err.Error(), "broker 3 was removed from the cluster") {
			t.Errorf("error of the removed broker = %v, want that it was removed", removed.err)
		}
		if log := c.log.summary(); strings.Contains(log, "broker failed") || strings.Contains(log, "stopping before") {
			t.Errorf("warnings and errors:\n%s\nwant no failure of a broker", log)
		}
	})
}
