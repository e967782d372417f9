package actors

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

var thorough = flag.Bool("thorough", false, "cause each fault on every broker in turn, not only on one")

// faultyBrokers returns the ids of the brokers on which a test causes its fault: with -thorough all three, and
// otherwise one that depends on the name of the test.
func faultyBrokers(t *testing.T) []wire.BrokerID {
	if *thorough {
		return []wire.BrokerID{1, 2, 3}
	}
	return []wire.BrokerID{1 + wire.BrokerID(crc32.ChecksumIEEE([]byte(t.Name()))%3)}
}

// underLoad runs three brokers, with a producer for each partition of a topic. During that time, f causes a fault and
// repairs it. At the end, underLoad checks that each replica has every acknowledged record once and at its offset.
func underLoad(t *testing.T, f func(h *havoc)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &havoc{cluster: startCluster(t, 3), rng: seeded(1), acked: make([]map[wire.Offset]string, havocPartitions), light: true}
		defer h.end()
		defer h.logTrace()
		h.awaitVoters(1, 2, 3)
		h.topic = h.cluster.topic("orders", havocPartitions)
		ctx, stop := context.WithCancel(t.Context())
		var producers sync.WaitGroup
		defer func() {
			stop()
			producers.Wait()
		}()
		h.startProducers(ctx, &producers)
		h.expectProgress(time.Second)
		f(h)
		h.inSync(h.topic, havocPartitions, 3)
		h.expectProgress(time.Second)
		stop()
		producers.Wait()
		h.check()
	})
}

// expectProgress waits until each partition has acknowledged two more batches, and fails the test if that takes too
// long.
func (h *havoc) expectProgress(within time.Duration) {
	h.t.Helper()
	time.Sleep(5 * time.Millisecond) // until replies that are already under way have arrived
	before := h.acknowledged()
	h.awaitAtMost(within, "every partition has acknowledged two more batches", func() bool {
		for n, now := range h.acknowledged() {
			if now < before[n]+2 {
				return false
			}
		}
		return true
	})
}

// acknowledged returns the number of acknowledged batches of each partition.
func (h *havoc) acknowledged() (counts [havocPartitions]int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for n := range counts {
		counts[n] = len(h.acked[n])
	}
	return counts
}

// epochs returns the leader epochs of the topic's partitions and the raft term of the metadata log. Each election
// changes one of them.
func (h *havoc) epochs() string {
	var all []wire.LeaderEpoch
	b := h.any()
	for n := range int32(havocPartitions) {
		p, _ := b.View().Partition(h.topic, n)
		all = append(all, p.LeaderEpoch)
	}
	return fmt.Sprint(all, " and term ", h.members[b.View().Controller()].Quorum().Term)
}

func TestClusterIgnoresChangesOfTheWallClock(t *testing.T) {
	slow.Test(t)
	for _, jump := range []time.Duration{time.Hour, -time.Hour} {
		for _, id := range faultyBrokers(t) {
			t.Run(fmt.Sprintf("the clock of broker %d changes by %v", id, jump), func(t *testing.T) {
				underLoad(t, func(h *havoc) {
					before := h.epochs()
					h.members[id].wall.Store(int64(jump / time.Second))
					for range 100 { // 20 seconds, longer than every lease and replica.lag.time.max.ms
						time.Sleep(200 * time.Millisecond)
						h.expectProgress(100 * time.Millisecond)
						for id, b := range h.members {
							if err := b.Ready(); err != nil {
								h.t.Fatalf("Ready of broker %d after the change of the clock = %v, want no error", id, err)
							}
						}
					}
					h.members[id].wall.Store(0)
					h.expectProgress(100 * time.Millisecond)
					if after := h.epochs(); after != before {
						h.t.Errorf("leader epochs and raft term after the change of the clock = %s, want the same as before: %s", after, before)
					}
				})
			})
		}
	}
}

func TestOtherBrokersLeadWhileADiskIsFull(t *testing.T) {
	slow.Test(t)
	for _, id := range faultyBrokers(t) {
		t.Run(fmt.Sprintf("the disk of broker %d is full", id), func(t *testing.T) {
			underLoad(t, func(h *havoc) {
				full := h.members[id]
				full.disk.SetFree(0)
				h.expectProgress(3 * time.Second)
				time.Sleep(20 * time.Second)
				h.expectProgress(100 * time.Millisecond)
				for n := range int32(havocPartitions) {
					for other, b := range h.members {
						if p, _ := b.View().Partition(h.topic, n); other != id && p.Leader == id {
							h.t.Errorf("leader of partition %d in the image of broker %d = %d, want a broker without a full disk", n, other, p.Leader)
						}
					}
				}
				select {
				case <-full.Failed():
					h.t.Fatalf("the broker with the full disk failed: %v, want it to keep running", full.Err())
				default:
				}
				full.disk.SetFree(1 << 40)
				h.inSync(h.topic, havocPartitions, 3)
			})
		})
	}
}

func TestOtherBrokersLeadWhenADiskFails(t *testing.T) {
	for _, kind := range []faultfs.Kind{faultfs.Sync, faultfs.Write} {
		for _, id := range faultyBrokers(t) {
			t.Run(fmt.Sprintf("broker %d fails to %v", id, kind), func(t *testing.T) {
				underLoad(t, func(h *havoc) {
					failed := h.members[id]
					failed.disk.Fail(faultfs.Rule{Kind: kind, Times: -1})
					h.awaitAtMost(20*time.Second, "the broker has failed", func() bool { return failed.Err() != nil })
					h.kill(id) // the process of a failed broker exits
					h.expectProgress(3 * time.Second)
					h.expectProgress(time.Second)
					h.disks[id] = h.disks[id].Kill()
					h.start(id)
				})
			})
		}
	}
}

// clock returns the present time on the clocks of a test broker. The parameter "lead" is the time by which both the
// monotonic clock and the wall clock are ahead of the virtual time. wallSeconds changes only the wall clock, and can be
// negative.
//
// Virtual times have no monotonic reading, and package time has no function that adds one. So clock writes the fields
// of time.Time directly.
func clock(lead time.Duration, wallSeconds int64) time.Time {
	const (
		monotonic    = 1 << 63
		secondsShift = 30
		// days from January 1 of year 1 to January 1 of 1885. A time.Time counts its seconds from 1885 if it has a monotonic
		// reading, and otherwise from year 1.
		since1885 = 1884*365 + 1884/4 - 1884/100 + 1884/400
	)
	t := time.Now().Round(0).Add(lead)
	parts := (*struct {
		wall uint64
		ext  int64
		loc  *time.Location
	})(unsafe.Pointer(&t))
	seconds, nanoseconds := parts.ext, parts.wall
	parts.ext = t.UnixNano()
	parts.wall = monotonic | uint64(seconds+wallSeconds-since1885*86400)<<secondsShift | nanoseconds
	return t
}

func TestChangeOfWallClockDoesNotChangeMonotonicClock(t *testing.T) {
	before, after := clock(0, 0), clock(time.Minute, -3600)
	if passed := after.Sub(before); passed < time.Minute || passed > 2*time.Minute {
		t.Errorf("time between two readings of the monotonic clock = %v, want 1m to 2m", passed)
	}
	if set := after.Unix() - before.Unix(); set < 59-3600 || set > 119-3600 {
		t.Errorf("change of the wall clock = %ds, want %ds to %ds", set, 59-3600, 119-3600)
	}
	if now := time.Now().Unix(); before.Unix() > now || before.Unix() < now-60 {
		t.Errorf("clock(0, 0) = %v, want the present time", before)
	}
}
