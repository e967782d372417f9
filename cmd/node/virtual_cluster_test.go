package node_test

import (
	"testing"

	"github.com/troupe-mq/troupe/bench/testbed/virtual"
)

// inVirtualCluster calls f with three brokers in virtual time, which have empty disks and are not started yet.
func inVirtualCluster(t *testing.T, settings map[string]string, f func(*virtual.Cluster)) {
	t.Helper()
	virtual.Run(t, func(w *virtual.World) { f(w.NewCluster(3, settings)) })
}
