package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// setForAllBrokers changes a setting of the cluster.
func (cl *cluster) setForAllBrokers(key, value string) {
	cl.t.Helper()
	change := wire.AlterConfigs{
		Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Changes: []wire.ConfigChange{{Name: key, Op: wire.OpSet, Value: &value}},
	}
	reply, err := cl.any().client.Ask(cl.t.Context(), metadata.AlterConfigs{Changes: []wire.AlterConfigs{change}})
	if err != nil || reply.([]error)[0] != nil {
		cl.t.Fatalf("setting %s = %v, %v, want no error", key, reply, err)
	}
}

// A broker actor needs seconds for an image with thousands of new topics. Until then, the published image names the old
// controller.
func TestBusyBrokersSendHeartbeatsToNewController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := make(chan struct{})
		cl := startTuned(t, 3, func(cfg *Config) {
			if cfg.ID != 1 {
				cfg.Configured = func(image *metadata.Local) {
					if image.Number("log.retention.ms") == 777_000 {
						<-busy
					}
				}
			}
		})
		defer cl.end()
		defer close(busy)
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		cl.setForAllBrokers("log.retention.ms", "777000")
		synctest.Wait()
		cl.kill(1)
		time.Sleep(3 * metadata.SessionTimeout)
		for id, c := range cl.members {
			if !c.membership.Leased() {
				t.Errorf("busy broker %d has no lease, want one from the new controller", id)
			}
		}
	})
}

// The other voters may have elected a new controller, whose sessions must outlast all leases.
func TestControllerWithoutMajorityExtendsNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		cl.awaitVoters(1, 2, 3)
		cl.awaitReady()
		cl.net.lose(func(_ wire.BrokerID, message any) bool {
			_, isRaft := message.(*wire.RaftStep)
			return isRaft
		})
		limit := time.Now().Add(metadata.SessionTimeout * 8 / 10)
		time.Sleep(metadata.SessionTimeout)
		for id, c := range cl.members {
			if end := c.membership.LeaseEnd(); end.After(limit) {
				t.Errorf("lease of broker %d ends %v too late, want no extension after the voters were disconnected", id, end.Sub(limit))
			}
		}
	})
}

func TestBrokerIsFencedAfterItsOwnSessionTimeout(t *testing.T) {
	for value, want := range map[string]time.Duration{"1000": time.Second, "9000": 9 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			cl := startTuned(t, 3, func(cfg *Config) {
				if cfg.ID == 3 {
					cfg.Static = map[string]string{"broker.session.timeout.ms": value}
				}
			})
			defer cl.end()
			cl.awaitVoters(1, 2, 3)
			cl.awaitReady()
			cl.net.cut(3, 1)
			cl.net.cut(3, 2)
			began := time.Now()
			cl.await("broker 3 is fenced", func() bool {
				r, _ := cl.members[1].sys.Image.Load().Registration(3)
				return r.Fenced
			})
			took, leased := time.Since(began), cl.members[3].membership.Leased()
			if (took-want).Abs() > metadata.HeartbeatInterval || leased {
				t.Errorf("broker was fenced after %v, with a lease: %t; want %v, and no lease", took, leased, want)
			}
		})
	}
}
