package actors

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func (cl *cluster) awaitRedundant() {
	cl.t.Helper()
	cl.awaitVoters(1, 2, 3)
	cl.awaitReady()
	cl.await("the cluster survives a failure", func() bool { return cl.any().ClusterHealth(cl.t.Context()).MayLose == 1 })
}

func TestFirstHealthAfterLossOfMostVotersIsNotHealthy(t *testing.T) {
	slow.Test(t)
	for name, fail := range map[string]func(*cluster, ...wire.BrokerID){
		"killed": (*cluster).killAtOnce,
		"silent": func(cl *cluster, _ ...wire.BrokerID) { cl.net.lose(func(wire.BrokerID, any) bool { return true }) },
	} {
		for _, asked := range []wire.BrokerID{1, 2, 4} { // the controller, another voter, and no voter
			t.Run(fmt.Sprint(name, ", broker ", asked), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cl := startCluster(t, 3)
					defer cl.end()
					cl.awaitRedundant()
					if asked == 4 {
						cl.add(4)
						cl.awaitReady()
					}
					if h := cl.members[asked].Observe(t.Context()).Health; !h.Healthy {
						t.Fatalf("observed health before the failure = %+v, want healthy", h)
					}
					fail(cl, max(3-asked, 1), 3)
					defer cl.net.lose(nil)
					observed := make(chan wire.ClusterHealth)
					go func() { observed <- cl.members[asked].Observe(t.Context()).Health }()
					for i, h := range []wire.ClusterHealth{cl.members[asked].ClusterHealth(t.Context()), <-observed} {
						if h.Healthy || h.MayLose != 0 || !strings.HasPrefix(h.Reasons[0], "no controller can be reached") {
							t.Errorf("health (observed: %t) = %+v, want no controller", i == 1, h)
						}
					}
					time.Sleep(30 * time.Second) // virtual time, until the lease has ended
					if err := cl.members[asked].Ready(); err == nil || strings.Contains(err.Error(), "NOT_CONTROLLER") {
						t.Errorf("Ready = %v, want an error that does not blame the role of this broker", err)
					}
				})
			})
		}
	}
}

func TestClusterStaysHealthyIfVotersAnswerOnlyRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitRedundant()
		cl.net.lose(func(_ wire.BrokerID, m any) bool { // voters of older versions do not know these requests
			f, is := m.(*wire.Forward)
			return is && f.Request >= wire.KindAwaitImage
		})
		began := time.Now()
		if h := cl.members[2].ClusterHealth(t.Context()); !h.Healthy || time.Since(began) >= majorityTime {
			t.Errorf("health = %+v after a virtual %s, want healthy at once", h, time.Since(began))
		}
		cl.net.lose(func(_ wire.BrokerID, m any) bool { _, is := m.(*wire.Forwarded); return is })
		defer cl.net.lose(nil)
		began = time.Now()
		if h := cl.members[1].ClusterHealth(t.Context()); !h.Healthy || time.Since(began) < majorityTime {
			t.Errorf("health without answers = %+v after a virtual %s, want healthy after %s", h, time.Since(began), majorityTime)
		}
	})
}
