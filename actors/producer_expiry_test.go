package actors

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// oldBatch returns the first batch of a producer, with a timestamp of 1970.
func oldBatch(producer wire.ProducerID) []byte {
	var b record.Builder
	b.Append(1000, nil, []byte("value"), nil)
	return b.Finish(producer, 0, 0)
}

func (c *testBroker) expectProducers(topic wire.TopicID, want ...wire.ProducerID) {
	c.t.Helper()
	synctest.Wait()
	states, err := c.Producers(c.t.Context(), topic, 0)
	var got []wire.ProducerID
	for _, state := range states {
		got = append(got, state.Producer)
	}
	if err != nil || !slices.Equal(got, want) {
		c.t.Fatalf("producers = %v, %v; want %v", got, err, want)
	}
}

// After a stop, the times are in the snapshot. After a kill, the replica finds them beside the batches.
func TestProducersExpireAcrossRestartsByTheTimeOfTheirAppend(t *testing.T) {
	for name, killed := range map[string]bool{"stop": false, "kill": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fsys := crashfs.New()
				c := start(t, fsys)
				defer func() { c.end() }()
				restartAfter := func(away time.Duration) {
					if killed {
						fsys = fsys.Kill()
					}
					c.end()
					time.Sleep(away)
					c = start(t, fsys)
					synctest.Wait()
				}
				topic := c.topic("events", 1, "retention.ms", "-1")
				var r replies
				for producer := range 2 {
					c.produce(&r, producer, topic, wire.AcksAll, oldBatch(wire.ProducerID(producer)))
					r.one(t, producer)
					restartAfter(10 * time.Hour)
				}
				c.expectProducers(topic, 0, 1)
				restartAfter(5 * time.Hour)
				c.expectProducers(topic, 1)
				c.produce(&r, 2, topic, wire.AcksAll, oldBatch(1))
				if reply := r.one(t, 2); reply.Err != nil || reply.BaseOffset != 1 {
					t.Errorf("reply to a repeated batch = %+v, want its first offset 1", reply)
				}
				restartAfter(10 * time.Hour)
				c.expectProducers(topic)
			})
		})
	}
}

func TestExpiryContinuesUntilAllSilentProducersAreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("events", 1, "retention.ms", "-1")
		var r replies
		for producer := range 1500 { // more than one step expires
			c.produce(&r, producer, topic, wire.AcksLeader, oldBatch(wire.ProducerID(producer)))
		}
		r.one(t, 1499)
		c.ahead.Add(int64(25 * time.Hour))
		time.Sleep(time.Minute) // virtual time
		c.expectProducers(topic)
	})
}
