package actors

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

// withObserver runs a test with six brokers. Broker 1 is the controller. The test gets the observer and one of the two learners.
func withObserver(t *testing.T, f func(t *testing.T, cl *cluster, observer, learner wire.BrokerID)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 6)
		defer cl.end()
		cl.awaitLearners()
		f(t, cl, cl.observer(), cl.members[1].Quorum().Learners[0].Broker)
	})
}

// isolate disconnects a broker from all other brokers except the listed ones.
func (cl *cluster) isolate(id wire.BrokerID, except ...wire.BrokerID) {
	for other := range cl.members {
		if other != id && !slices.Contains(except, other) {
			cl.net.cut(id, other)
		}
	}
}

// Two brokers know the controller only from the replies of voters. Then they can reach only each other. Neither may go on naming
// the controller just because the other one names it.
func TestIsolatedObserversDoNotConfirmTheControllerToEachOther(t *testing.T) {
	withObserver(t, func(_ *testing.T, cl *cluster, observer, learner wire.BrokerID) {
		bothName := func(controller wire.BrokerID) bool {
			return cl.members[observer].View().Controller() == controller && cl.members[learner].View().Controller() == controller
		}
		cl.net.cut(1, observer)
		cl.net.cut(1, learner)
		time.Sleep(5 * time.Second) // the learner stops following, and fetches the log like an observer
		cl.await("both brokers know the controller from other brokers", func() bool { return bothName(1) })

		cl.net.lose(func(wire.BrokerID, any) bool { return true }) // so that both brokers lose all their links at once
		cl.isolate(observer, learner)
		cl.isolate(learner, observer)
		cl.net.lose(nil)
		cl.await("both brokers know no controller", func() bool { return bothName(wire.NoBroker) })
	})
}

// An observer's only link leads to a broker that also fetches the log. That broker refuses each fetch, and names a controller that the
// observer cannot reach.
func TestObserverPausesBetweenRefusedFetches(t *testing.T) {
	withObserver(t, func(t *testing.T, cl *cluster, observer, learner wire.BrokerID) {
		var refusals atomic.Int64
		cl.net.lose(func(to wire.BrokerID, message any) bool {
			if m, ok := message.(*wire.MetadataFetched); ok && to == observer && m.Err != nil && m.Controller == 1 {
				refusals.Add(1)
			}
			_, raft := message.(*wire.RaftStep)
			return raft && to == learner
		})
		time.Sleep(5 * time.Second) // the learner stops following, and fetches the log like an observer
		cl.isolate(observer, learner)
		time.Sleep(time.Second)
		if got := refusals.Load(); got == 0 || got > 50 {
			t.Errorf("refused fetches in one second = %d, want 1 to 50", got)
		}
	})
}
