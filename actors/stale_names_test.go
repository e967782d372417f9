package actors

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/wire/slow"
)

func TestBrokerAtNewAddressGetsNoClientsWhileCachesMayBeStale(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		const cacheTime = 30 * time.Second
		const partitions = 3
		cl, read, _ := inRacks(t)
		defer cl.end()
		led := cl.topic("led", partitions)
		cl.kill(2)
		tune := cl.tune
		cl.tune = func(cfg *Config) {
			tune(cfg)
			cfg.Registration.IP = "10.0.1.2"
		}
		cl.start(2)
		cl.inSync(read, 1, 3)
		time.Sleep(cacheTime)

		var catchUp CatchUp
		if err := catchUp.Check(t.Context(), cl.members[2].Broker); err == nil {
			t.Error("the broker has caught up while its name may be stale")
		}
		if n := cl.ledBy(2, led, partitions); n != 0 {
			t.Errorf("partitions that the broker leads while its name may be stale = %d, want 0", n)
		}
		if f := cl.leader(read, 0).fetchInRack("b", read, 0); f.Preferred == nil || *f.Preferred != 3 {
			t.Errorf("fetch by a consumer in the rack of brokers 2 and 3 = %+v, want preferred replica 3", f)
		}
		cl.awaitAtMost(15*time.Second, "the broker has caught up, and leads again", func() bool {
			return catchUp.Check(t.Context(), cl.members[2].Broker) == nil && cl.ledBy(2, led, partitions) > 0
		})
	})
}
