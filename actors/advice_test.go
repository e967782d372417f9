package actors

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

func TestRemovalIsRecommendedOnlyIfItIsAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int
		dead     []wire.BrokerID
		command  string
	}{
		"spare broker":    {2, []wire.BrokerID{2}, "troupe cluster remove-broker 2"},
		"too few brokers": {3, []wire.BrokerID{2}, "troupe broker --join ADDRESS --node-id 2"},
		"no controller":   {2, []wire.BrokerID{2, 3}, "troupe cluster recover --help"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := startCluster(t, 3)
				defer cl.end()
				cl.awaitRedundant()
				cl.createOrdersOn([]wire.BrokerID{1, 2, 3}[:c.replicas]...)
				cl.killAtOnce(c.dead...)
				time.Sleep(5 * time.Second) // virtual time, until the broker is fenced
				b := cl.members[1]
				if advice := b.ClusterHealth(t.Context()).Advice; !strings.HasSuffix(advice, c.command) {
					t.Errorf("advice of the health = %q, want %q", advice, c.command)
				}
				if d, err := b.ExplainBroker(t.Context(), 2); err != nil || d.Findings[0].Command != c.command {
					t.Errorf("diagnosis of the broker = %+v, %v; want %q", d, err, c.command)
				}
				if len(c.dead) > 1 {
					return
				}
				recommended := strings.Contains(c.command, "remove-broker")
				if err := b.sys.Image.Load().ValidateUnregister(2); strings.Contains(fmt.Sprint(err), "remove-broker") != recommended {
					t.Errorf("refusal to unregister = %v, want remove-broker in it: %t", err, recommended)
				}
				if _, err := b.RemoveBroker(t.Context(), wire.RemoveBroker{Broker: 2}); (err == nil) != recommended {
					t.Errorf("removal = %v, want it accepted: %t", err, recommended)
				}
			})
		})
	}
}

func TestAdviceForMoreReplicasNamesBrokersOfTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 2)
		defer cl.end()
		cl.add(7)
		cl.awaitVoters(1, 2, 7)
		cl.smallTopic(1)
		cl.await("the advice names broker 7", func() bool {
			return strings.HasSuffix(cl.any().ClusterHealth(t.Context()).Advice, "--brokers 1,2,7 --replication-factor 3")
		})
	})
}
