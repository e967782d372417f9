package actors

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/objects/objectstest"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// failingAt returns a fault for one operation of a store.
func failingAt(failing string, err error) objectstest.Fault {
	return func(op, _ string) error {
		if op == failing {
			return err
		}
		return nil
	}
}

func TestEveryBrokerReportsStalledUploadUntilStoreWorks(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, store := t.Context(), objectstest.NewMemory()
		cl := startBackedUp(t, "", 2, store, "remote.storage.url", "file:///tiers")
		defer cl.end()
		store.SetFault(failingAt("put", objects.ErrFull))
		topic := cl.any().topic("old", 1, "remote.storage.enable", "true", "local.retention.ms", "1000")
		cl.awaitTopic("old")
		leader, batch := cl.leader(topic, 0), recordsOf(10, wire.NoProducer, -1)
		leader.produce(new(replies), 0, topic, wire.AcksAll, batch)
		for _, stalled := range []bool{true, false} {
			time.Sleep(2 * time.Minute) // virtual time
			remote := int64(len(batch))
			if stalled {
				remote = 0
			}
			for id, b := range cl.members {
				report := b.observer.Collect(ctx)
				if got := report.Topics[0].Tier; got == nil || got.RemoteBytes != remote || got.Stalled == 1 != stalled || got.Lag > 0 != stalled {
					t.Errorf("totals at broker %d = %+v, want %d remote bytes, and a stall: %t", id, got, remote, stalled)
				}
				if h := report.Health; !h.Healthy || strings.Contains(fmt.Sprint(h.Warnings), "upload of old/0 (waits for the store)") != stalled {
					t.Errorf("health at broker %d = %+v, want a healthy cluster, and a warning: %t", id, h, stalled)
				}
				if d, err := b.explainer.Partition(ctx, "old", 0); err != nil || strings.Contains(fmt.Sprint(d), "the store is full") != stalled {
					t.Errorf("diagnosis at broker %d = %+v, %v; want the error of the store: %t", id, d, err, stalled)
				}
			}
			figures := leader.observer.Figures(ctx)
			for name, got := range map[string]*wire.TierStatus{
				"figures":      figures.Partitions[0].Tier,
				"append times": leader.partitions.AppendTimes([]wire.AppendTimeQuery{{Topic: topic, Offset: math.MaxInt64}})[0].Tier,
				"console":      leader.partitions.Browse(ctx, &wire.Browse{Topic: topic, Ranges: []wire.BrowseRange{{}}}).Partitions[0].Tier,
			} {
				if local := int64(len(batch)) - remote; got == nil || got.RemoteBytes != remote || got.LocalBytes != local || got.LagBytes != local {
					t.Errorf("status in the %s = %+v, want %d remote bytes, and %d local ones that are due", name, got, remote, local)
				}
			}
			if got := figures.Tiers.Topics; len(got) != 1 || got[0].CopyErrors == 0 || got[0].CopyBytes < remote {
				t.Errorf("counters = %+v, want failed uploads, and at least %d uploaded bytes", got, remote)
			}
			store.SetFault(nil)
		}
	})
}

func TestDoubtedPartitionCountsAsOffline(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		ctx, store := t.Context(), objectstest.NewMemory()
		cl := startBackedUp(t, "", 1, store, "remote.storage.url", "file:///tiers")
		defer cl.end()
		b := cl.any()
		tp := wire.TopicPartition{Topic: b.topic("old", 1, "remote.storage.enable", "true")}
		time.Sleep(time.Second) // virtual time
		head, _ := b.sys.Image.Load().Tier(tp)
		head.Doubted = true // as after a recovery
		doubt := metadata.AdvanceTier{TierLeader: metadata.TierLeader{TopicPartition: tp, Broker: 1}, Proposal: head.Propose()}
		if err := b.client.AskForError(ctx, doubt); err != nil {
			t.Fatal(err)
		}
		cl.kill(1)
		store.SetFault(func(_, _ string) error { return objects.ErrRefused })
		cl.start(1)
		b = cl.any()
		for _, want := range []int{1, 0} {
			time.Sleep(time.Minute) // virtual time
			report := b.observer.Collect(ctx)
			if got := [3]int{report.Health.Offline, report.Topics[0].Offline, b.observer.Figures(ctx).Offline}; got != [3]int{want, want, want} {
				t.Errorf("offline partitions in health, report and metrics = %v, want %d", got, want)
			}
			d, _ := b.explainer.Partition(ctx, "old", 0)
			if blames := d.State == wire.StateProblem && strings.Contains(fmt.Sprint(d), "refuses access"); blames != (want == 1) {
				t.Errorf("diagnosis = %+v, want the store as the cause of a problem: %t", d, want == 1)
			}
			store.SetFault(nil)
		}
	})
}

func TestProbeNamesFailingStepInTimeAndLeavesNoObjects(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		store := objectstest.NewMemory()
		cl := startBackedUp(t, "", 2, store, "remote.storage.url", "file:///tiers")
		defer cl.end()
		for _, step := range []wire.ProbeStep{wire.ProbePut, wire.ProbeGet, wire.ProbeList, wire.ProbeDelete} {
			store.SetFault(failingAt(string(step), objectstest.ErrHang))
			if got := cl.any().ProbeStore(t.Context()); len(got) != 2 || got[0].Failed != step || got[1].Failed != step {
				t.Errorf("probes while each %s hangs = %+v, want this step to fail on both brokers", step, got)
			}
		}
		if left := store.Keys(""); len(left) != 2 {
			t.Errorf("objects = %v, want only the two whose deletion has failed", left)
		}
		store.SetFault(nil)
		time.Sleep(11 * time.Minute) // virtual time
		for _, got := range cl.any().ProbeStore(t.Context()) {
			if got.Problem != "" || !slices.Equal(got.Sees, []wire.BrokerID{1, 2}) || len(store.Keys("")) > 0 {
				t.Errorf("probe = %+v, and leaves %v; want it to see both brokers, and to leave nothing", got, store.Keys(""))
			}
		}
	})
}

func TestProbeNoticesOtherStoreAndMissingSetting(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startBackedUp(t, "", 3, objectstest.NewMemory(), "remote.storage.url", "file:///tiers")
		defer cl.end()
		cl.kill(2)
		cl.store = objectstest.NewMemory()
		cl.start(2)
		cl.kill(3)
		cl.tune = nil
		cl.start(3)
		cl.awaitReady()
		const want = "[{1 file:///tiers   [1]} {2 file:///tiers   [2]} {3    []}]"
		if got := fmt.Sprint(cl.members[3].ProbeStore(t.Context())); got != want {
			t.Errorf("probes = %s, want %s", got, want)
		}
	})
}
