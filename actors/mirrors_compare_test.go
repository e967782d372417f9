package actors

import (
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func (cl *cluster) compactedOrders() wire.TopicID {
	cl.t.Helper()
	return cl.smallTopic(1, "cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0")
}

// copyAndLeave mirrors the topic "orders" up to an offset, promotes it, and deletes the mirror.
func (cl *cluster) copyAndLeave(end wire.Offset, promotion wire.MirrorAction) {
	cl.t.Helper()
	cl.createMirror(wire.MirrorConfig{Reverse: true})
	cl.awaitCopied(0, end)
	cl.changeMirror(promotion)
	cl.awaitMirror("the mirror is promoted", func(s *wire.MirrorStatus) bool { return s.Finished })
	cl.changeMirror(wire.MirrorDelete)
}

func TestWayBackToEmptiedPartitionStopsUntilItsRestart(t *testing.T) {
	withTwoClusters(t, 1, func(_ *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.putAll(orders, "a")
		cl.copyAndLeave(1, wire.MirrorForce)
		old.putAll(orders, "uncopied")
		old.deleteBelow(orders, 2)
		cl.putAll(orders, "b c")
		old.createMirror(wire.MirrorConfig{Reverse: true})
		old.awaitStopped("cannot be compared")
		old.changeMirror(wire.MirrorRestart)
		old.awaitCopied(0, 3)
		old.expectVisible("orders", "0[ 0:a 1:b 2:c ]3")
	})
}

func TestRestartKeepsRecordsThatSourceCannotSendAgain(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.putAll(orders, "a")
		cl.copyAndLeave(1, wire.MirrorForce)
		cl.putAll(orders, "drill")
		cl.createMirror(wire.MirrorConfig{Reverse: true})
		cl.awaitStopped("offsets 1 to 1")
		old.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: orders}})
		err := cl.any().ChangeMirror(t.Context(), wire.ChangeMirror{Name: "m", Action: wire.MirrorRestart})
		if err == nil || !strings.Contains(err.Error(), "nothing is deleted") {
			t.Errorf("restart = %v, want a refusal", err)
		}
		cl.expectVisible("orders", "0[ 0:a 1:drill ]2")
	})
}

func TestRecordsThatDrillHasDeletedStopPartitionUnlessTheyHaveExpired(t *testing.T) {
	for _, tc := range []struct {
		key, value string
		start      wire.Offset
	}{{"retention.ms", "3600000", 0}, {"retention.ms", "5000", 1}, {"retention.bytes", "100000", 0}, {"retention.bytes", "10", 1}} {
		withTwoClusters(t, 1, func(_ *testing.T, old, cl *cluster) {
			orders := old.smallTopic(1, tc.key, tc.value)
			old.putAll(orders, "a")
			time.Sleep(4 * time.Second) // virtual time
			old.putAll(orders, "b")
			cl.copyAndLeave(2, wire.MirrorForce)
			time.Sleep(time.Second) // virtual time
			cl.deleteBelow(orders, 1)
			if cl.createMirror(wire.MirrorConfig{Reverse: true}); tc.start == 0 {
				cl.awaitStopped("has deleted the offsets 0 to 0")
				cl.changeMirror(wire.MirrorRestart)
			}
			cl.awaitCopied(tc.start, 2)
			cl.awaitOrders("missing offsets are named", func(p *wire.MirroredPartition) bool { return p.Unverified.End == tc.start })
		})
	}
}

func TestOffsetsToSaveIncludeTransactionThatFailoverHasAborted(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders, p := old.smallTopic(1), newTxnClient(t, "a", wire.TransactionV2, old.any)
		old.putAll(orders, "a")
		old.putIn(p, orders, "torn")
		old.putAll(orders, "b")
		cl.copyAndLeave(3, wire.MirrorForce)
		p.end(true)
		old.expectVisible("orders", "0[ 0:a 1:torn 2:b ]4")
		old.createMirror(wire.MirrorConfig{Reverse: true})
		old.awaitStopped("offsets 1 to 3")
	})
}

func TestLossBehindCompactionStopsPartitionOrStaysUnverified(t *testing.T) {
	slow.Test(t)
	for _, survivor := range []string{"rare", "filler"} {
		withTwoClusters(t, 1, func(_ *testing.T, old, cl *cluster) {
			orders := old.compactedOrders()
			old.putAll(orders, "a")
			older := old.copyOfDisk(1)
			old.putAll(orders, "b c")
			cl.createMirror(wire.MirrorConfig{})
			cl.awaitCopied(0, 3)
			cl.kill(1)
			old.kill(1)
			old.disks[1] = older
			old.start(1)
			old.putAll(orders, survivor+" filler")
			old.compactForMinutes(orders)
			cl.start(1)
			if survivor == "rare" {
				cl.awaitStopped("lost records, within the offsets 1 to 2")
				return
			}
			cl.awaitCopied(0, 7)
			cl.kill(1)
			cl.start(1)
			cl.awaitCopied(0, 7)
			cl.awaitOrders("the lost offsets are unverified", func(p *wire.MirroredPartition) bool {
				return p.Unverified == wire.OffsetRange{Start: 1, End: 3}
			})
		})
	}
}

func TestCompactedPartitionContinuesAfterEachDrillWithoutWrites(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 1, func(_ *testing.T, old, cl *cluster) {
		orders := old.compactedOrders()
		old.putAll(orders, "a filler")
		cl.copyAndLeave(2, wire.MirrorForce)
		old.compactForMinutes(orders)
		cl.copyAndLeave(6, wire.MirrorPromote)
		old.compactForMinutes(orders)
		cl.copyAndLeave(10, wire.MirrorForce)
		old.copyAndLeave(10, wire.MirrorPromote)
		cl.copyAndLeave(10, wire.MirrorForce)

		cl.putAll(orders, "trial")
		old.compactForMinutes(orders)
		cl.createMirror(wire.MirrorConfig{Reverse: true})
		cl.awaitStopped(" to 10: keep them")
	})
}

func TestSecondMirrorTakesBackTopicOfPartialDrillEvenWithAnotherID(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.putAll(orders, "a")
		cl.createMirror(wire.MirrorConfig{})
		cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: orders}})
		cl.awaitCopied(0, 1)
		cl.changeMirror(wire.MirrorForce, "orders")
		old.putAll(orders, "b")
		second := wire.MirrorConfig{Name: "second", Source: []string{"source:9092"}, Topics: []string{"orders"}, Reverse: true}
		if _, err := cl.any().CreateMirror(t.Context(), wire.CreateMirror{MirrorConfig: second}); err != nil {
			t.Fatal(err)
		}
		local, _ := cl.any().View().Topic("orders")
		cl.reaches(local.ID, 1, 0, 2)
		cl.expectVisible("orders", "0[ 0:a 1:b ]2")
	})
}
