package actors

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func TestMirrorKeepsOffsetsAndTransactionsThroughElectionsOnBothSides(t *testing.T) {
	withTwoClusters(t, 3, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.commitBatch(orders, recordsOf(3, wire.NoProducer, 0), "")
		old.deleteBelow(orders, 2) // inside the batch
		p := newTxnClient(t, "a", wire.TransactionV2, old.any)
		old.putIn(p, orders, "aborted")
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitCopied(2, 4)

		first := cl.leader(orders, 0).Self()
		cl.kill(first)
		p.end(false)
		p.awaitEnd(wire.TransactionCompleteAbort)
		old.putIn(p, orders, "committed")
		p.end(true)
		cl.awaitCopied(2, 7)
		old.kill(1)
		old.start(1)
		old.putAll(orders, "last")
		cl.start(first)
		cl.awaitCopied(2, 8)
		cl.expectVisible("orders", "2[ 2: 5:committed 7:last ]8")
		old.deleteBelow(orders, 7)
		cl.reaches(orders, 3, 7, 8)
	})
}

func TestNewTopicsPartitionsAndSettingsFollowAndClientsChangeNothing(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		ctx, resource := t.Context(), wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}
		cl.createMirror(wire.MirrorConfig{ExcludeTopics: []string{"own-*"}})
		if created := cl.any().AutoCreateTopics(ctx, []string{"orders", "own-1"}); created[0].Err == nil || created[1].Err != nil {
			t.Errorf("automatic creation = %+v, want only the excluded name", created)
		}
		orders := old.smallTopic(1)
		old.putAll(orders, "a")
		cl.awaitCopied(0, 1)
		old.any().CreatePartitions(ctx, []wire.MorePartitions{{Topic: "orders", Count: 2}}, false)
		old.any().alter(resource, "retention.ms=40000")
		cl.await("the partition and the setting have followed", func() bool {
			topic, _ := cl.any().View().TopicByID(orders)
			config, _ := cl.any().sys.Image.Load().TopicConfig(orders)
			return topic.Partitions == 2 && config.RetentionAge == 40*time.Second
		})
		_, deletion := cl.any().DeleteRecords(ctx, &wire.DeleteRecords{Topic: orders, Before: 1})
		change := wire.AlterConfigs{Resource: resource, Changes: []wire.ConfigChange{{Name: "retention.ms", Op: wire.OpDelete}}}
		for what, err := range map[string]error{
			"produce":    cl.tryBatch(orders, recordsOf(1, wire.NoProducer, 0)).Err,
			"deletion":   deletion,
			"setting":    cl.any().AlterConfigs(ctx, []wire.AlterConfigs{change}, false)[0],
			"partitions": cl.any().CreatePartitions(ctx, []wire.MorePartitions{{Topic: "orders", Count: 3}}, false)[0],
		} {
			if !errors.Is(err, wire.PolicyViolation) || !strings.Contains(err.Error(), "mirror m") {
				t.Errorf("%s = %v, want POLICY_VIOLATION with the name of the mirror", what, err)
			}
		}
		cl.source.cluster.Store(nil)
		time.Sleep(80 * time.Second) // virtual time
		cl.awaitOrders("local retention has kept the record, and the lag in seconds has grown", func(p *wire.MirroredPartition) bool {
			return p.Start == 0 && p.Behind > 79*time.Second && p.Problem == errSourceDown.Error()
		})
		cl.source.cluster.Store(old)
		cl.awaitOrders("the disk has followed the source's retention", func(*wire.MirroredPartition) bool { return cl.logOn(1, orders).Size() == 0 })
	})
}

func TestGroupGetsItsOffsetsAfterTheirRecordsUntilItCommitsHere(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		awaitGroup := func(want wire.MirroredGroup) {
			t.Helper()
			want.Group = "readers"
			cl.awaitMirror("the group has the expected state", func(s *wire.MirrorStatus) bool { return slices.Contains(s.Offsets, want) })
		}
		orders := old.smallTopic(1)
		old.putAll(orders, "a b")
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitCopied(0, 2)
		old.commitAt("readers", "orders", 1)
		reply, err := cl.any().Forwarder().AskGroup(t.Context(), fetchOf("readers", "orders"))
		if err != nil || reply.(*wire.FetchedOffsets).Offsets[0].Offset != 1 {
			t.Fatalf("offsets of a group that moves right after its first commit = %+v, %v; want offset 1", reply, err)
		}
		cl.any().expectCommitted("strangers", "orders", wire.NoOffset)

		cl.source.stalled.Store(true)
		old.putAll(orders, "c d")
		old.commitAt("readers", "orders", 4)
		time.Sleep(15 * time.Second) // virtual time
		awaitGroup(wire.MirroredGroup{Pending: 1})
		cl.any().expectCommitted("readers", "orders", 1)
		if f := cl.any().Fetch(readCommitted(orders, 4)); f.Err != nil {
			t.Errorf("fetch at an offset that is not copied yet = %v, want no error", f.Err)
		}
		cl.source.stalled.Store(false)
		awaitGroup(wire.MirroredGroup{Copied: 1})
		cl.any().expectCommitted("readers", "orders", 4)

		cl.commitAt("readers", "orders", 2)
		time.Sleep(15 * time.Second) // virtual time
		awaitGroup(wire.MirroredGroup{Moved: 1})
		cl.any().expectCommitted("readers", "orders", 2)
	})
}

func TestNewGroupGetsAnOffsetWhileOnePartitionHoldsUpTheRounds(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.putAll(orders, "a b")
		old.commitAt("known", "orders", 1)
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitMirror("the offsets are copied", func(s *wire.MirrorStatus) bool { return !s.OffsetsCopied.IsZero() })
		cl.source.stalled.Store(true)
		old.putAll(orders, "c")
		old.commitAt("known", "orders", 3)
		old.commitAt("new", "orders", 3)
		if reply, err := cl.any().Forwarder().AskGroup(t.Context(), fetchOf("new", "orders")); err == nil {
			t.Errorf("offsets that are not copied yet = %+v, want an error after which the consumer asks again", reply)
		}
		time.Sleep(time.Minute) // virtual time
		cl.awaitMirror("the partition is named", func(s *wire.MirrorStatus) bool { return strings.Contains(strings.Join(s.Problems, ";"), "orders/0") })
		cl.any().expectCommitted("known", "orders", 1)
		cl.any().expectCommitted("new", "orders", 2)
		cl.source.cluster.Store(nil)
		cl.any().expectCommitted("strangers", "orders", wire.NoOffset)
	})
}

func TestPlannedPromotionWaitsForSourceAndRecognisesRepeatedBatch(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		p := newTxnClient(t, "a", wire.TransactionV2, old.any)
		old.putIn(p, orders, "open")
		cl.createMirror(wire.MirrorConfig{})
		cl.changeMirror(wire.MirrorPromote)
		time.Sleep(7 * time.Second) // virtual time
		cl.awaitMirror("the promotion waits for the transaction", func(s *wire.MirrorStatus) bool { return strings.Contains(s.Waiting, "open transaction") })
		if err := cl.tryBatch(orders, recordsOf(1, 7, 0)).Err; !errors.Is(err, wire.NotEnoughReplicas) {
			t.Errorf("produce during the hold = %v, want an error after which clients retry", err)
		}
		p.end(true)
		p.awaitEnd(wire.TransactionCompleteCommit)
		old.commitBatch(orders, recordsOf(1, 7, 0), "")
		old.putAll(old.any().topic("late", 1), "x")
		cl.awaitMirror("the mirror is promoted", func(s *wire.MirrorStatus) bool { return s.Finished })

		for sequence, want := range []wire.Offset{2, 3} {
			if reply := cl.tryBatch(orders, recordsOf(1, 7, wire.Sequence(sequence))); reply.Err != nil || reply.BaseOffset != want {
				t.Errorf("batch %d of a producer that has moved = %+v, want offset %d", sequence, reply, want)
			}
		}
		cl.expectVisible("orders", "0[ 0:open 2: 3: ]4")
		cl.expectVisible("late", "0[ 0:x ]1")

		old.putAll(orders, "forgotten producer")
		old.commitAt("slow", "orders", 5)
		cl.awaitMirror("the late records are reported", func(s *wire.MirrorStatus) bool {
			return len(s.Problems) == 1 && strings.Contains(s.Problems[0], "orders has got 2 more")
		})
		cl.await("a group at the source gets the promotion offset", func() bool { return cl.any().committed("slow", "orders") == 3 })
	})
}

func TestOneTopicIsPromotedWhileAnotherStillFollows(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders, busy := old.smallTopic(1), old.any().topic("busy", 1)
		cl.createMirror(wire.MirrorConfig{})
		cl.changeMirror(wire.MirrorPromote, "orders")
		cl.awaitMirror("only the named topic is promoted", func(s *wire.MirrorStatus) bool {
			old.putAll(busy, "x")
			return s.Mirrored[0].State == wire.MirrorFollowing && s.Mirrored[1].State == wire.MirrorPromoted && !s.Finished
		})
		cl.putAll(orders, "a")
		cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: orders}})
		time.Sleep(12 * time.Second) // virtual time
		if _, exists := cl.any().View().Topic("orders"); exists {
			t.Error("the promoted topic is mirrored again after its deletion, want it to stay deleted")
		}
	})
}

func TestForcedPromotionAbortsOpenTransactionsAndSendsClientsBack(t *testing.T) {
	withTwoClusters(t, 3, func(t *testing.T, old, cl *cluster) {
		before := newTxnClient(t, "local", wire.TransactionV2, cl.any).identity.Producer
		orders := old.smallTopic(1)
		old.putIn(newTxnClient(t, "a", wire.TransactionV2, old.any), orders, "open")
		old.putAll(orders, "b")
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitCopied(0, 2)
		cl.source.cluster.Store(nil)
		cl.changeMirror(wire.MirrorForce)
		if err := cl.tryBatch(orders, recordsOf(1, before, 0)).Err; !errors.Is(err, wire.PolicyViolation) {
			t.Errorf("produce with an id that both clusters have handed out = %v, want POLICY_VIOLATION", err)
		}
		p := newTxnClient(t, "local", wire.TransactionV2, cl.any)
		cl.putIn(p, orders, "new")
		cl.kill(cl.leader(orders, 0).Self()) // the next leader must not abort this transaction
		leader := cl.leader(orders, 0)
		p.end(true)
		cl.expectVisible("orders", "0[ 1:b 3:new ]5")

		want := wire.EpochEnd{LeaderEpoch: 0, EndOffset: 2}
		if got := leader.OffsetForEpoch(&wire.OffsetForEpoch{Topic: orders, CurrentEpoch: wire.NoEpoch}); got.End != want {
			t.Errorf("end of the source's epoch = %+v, want %+v", got, want)
		}
		for _, c := range cl.members {
			for offset, served := range map[wire.Offset]bool{1: true, 3: false} {
				q := readCommitted(orders, offset)
				q.LastFetchedEpoch, q.Rack = 0, "any"
				f := c.Fetch(q)
				if (f.Records.Length > 0) != served {
					t.Errorf("fetch at %d with the source's epoch on broker %d = %+v, want records: %t", offset, c.Self(), f, served)
				}
				f.Records.Release()
			}
		}
	})
}

func TestPartitionRestartsOnAllReplicasWhenRetentionHasPassedPausedMirror(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 3, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		p := newTxnClient(t, "a", wire.TransactionV2, old.any)
		old.putIn(p, orders, "open")
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitCopied(0, 1)
		cl.changeMirror(wire.MirrorPause)
		p.end(false)
		p.awaitEnd(wire.TransactionCompleteAbort)
		old.putAll(orders, "c d")
		time.Sleep(time.Second) // virtual time
		old.deleteBelow(orders, 3)
		cl.changeMirror(wire.MirrorResume)
		cl.awaitOrders("two offsets are skipped", func(p *wire.MirroredPartition) bool { return p.Skipped == 2 })
		cl.reaches(orders, 3, 3, 4)
		cl.expectVisible("orders", "3[ 3:d ]4")
	})
}

func TestSourceThatHasLostRecordsStopsPartitionUntilItsRestart(t *testing.T) {
	slow.Test(t)
	for _, afterwards := range []string{"", "x y z"} {
		withTwoClusters(t, 3, func(t *testing.T, old, cl *cluster) {
			orders := old.smallTopic(1)
			old.putAll(orders, "a")
			older := old.copyOfDisk(1)
			old.putAll(orders, "b c")
			cl.createMirror(wire.MirrorConfig{})
			cl.awaitCopied(0, 3)
			cl.changeMirror(wire.MirrorPause)
			absent := cl.leader(orders, 0).Self() // the next leader knows no epochs of the source
			cl.kill(absent)
			old.kill(1)
			old.disks[1] = older
			old.start(1)
			old.putAll(orders, afterwards)
			cl.changeMirror(wire.MirrorResume)
			cl.awaitStopped("the source has lost records")
			cl.expectVisible("orders", "0[ 0:a 1:b 2:c ]3")
			cl.awaitHealth("health warns of the mirror", func(h wire.ClusterHealth) bool {
				return strings.Contains(strings.Join(h.Warnings, ";"), "stopped copying topic orders")
			})

			cl.changeMirror(wire.MirrorRestart)
			end := wire.Offset(1 + len(strings.Fields(afterwards)))
			cl.awaitCopied(0, end)
			cl.start(absent)
			cl.reaches(orders, 3, 0, end)
			if epochs := cl.logOn(absent, orders).Epochs(); len(epochs) != 1 {
				t.Errorf("epochs of a replica that has missed the restart = %v, want only the new one", epochs)
			}
		})
	}
}

func TestOtherClusterAndRecreatedTopicStopMirror(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.putAll(orders, "a")
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitCopied(0, 1)
		cl.source.cluster.Store(cl)
		cl.awaitStopped("another cluster answers")
		cl.source.cluster.Store(old)
		cl.awaitCopied(0, 1)

		old.any().DeleteTopics(t.Context(), []wire.TopicRef{{ID: orders}})
		old.putAll(old.smallTopic(1), "x y")
		cl.awaitStopped("created it again")
		cl.expectVisible("orders", "0[ 0:a ]1")
		for range 2 { // the second copy cannot have the source's id
			cl.any().DeleteTopics(t.Context(), []wire.TopicRef{{Name: "orders"}})
			cl.awaitCopied(0, 2)
			cl.expectVisible("orders", "0[ 0:x 1:y ]2")
		}
	})
}

func TestMirrorThatHasMissedTombstoneStopsAndCopiesCompactedTopicAgain(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 1, func(_ *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1, "cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "5000", "min.cleanable.dirty.ratio", "0")
		old.putAll(orders, "kept deleted")
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitCopied(0, 2)
		cl.changeMirror(wire.MirrorPause)
		old.put(orders, "deleted", nil)
		old.compactForMinutes(orders)
		old.any().alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "orders"}, "delete.retention.ms=86400000") // too late
		cl.changeMirror(wire.MirrorResume)
		cl.awaitStopped("delete.retention.ms")
		cl.changeMirror(wire.MirrorResume)
		cl.awaitStopped("delete.retention.ms")
		cl.changeMirror(wire.MirrorRestart)
		cl.awaitCopied(0, 7)
		cl.expectVisible("orders", "0[ 0:kept ]7")
	})
}

func TestReverseMirrorBringsOldClusterBack(t *testing.T) {
	slow.Test(t)
	for _, uncopied := range []string{"", "u", "u v w x"} {
		withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
			orders := old.smallTopic(1)
			old.putAll(orders, "a")
			old.commitAt("readers", "orders", 1)
			cl.createMirror(wire.MirrorConfig{})
			cl.awaitCopied(0, 1)
			cl.changeMirror(wire.MirrorForce)
			cl.changeMirror(wire.MirrorDelete)
			old.putAll(orders, uncopied)
			cl.putAll(orders, "b c")
			cl.commitAt("readers", "orders", 2)

			if plan := old.createMirror(wire.MirrorConfig{Reverse: true}); !plan.Topics[0].Existing {
				t.Errorf("plan = %+v, want that the topic exists", plan)
			}
			if uncopied != "" {
				old.awaitStopped("not copied before the failover, within the offsets 1 to")
				old.changeMirror(wire.MirrorRestart)
			}
			old.changeMirror(wire.MirrorPromote)
			old.awaitMirror("the mirror is promoted", func(s *wire.MirrorStatus) bool { return s.Finished })
			old.putAll(orders, "d")
			old.expectVisible("orders", "0[ 0:a 1:b 2:c 3:d ]4")
			old.any().expectCommitted("readers", "orders", 2)
		})
	}
}

func TestACLsAndQuotasFollowUntilPromotionBegins(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		acl := wire.ACL{
			Resource: wire.ResourceTopic, Name: "orders", Pattern: wire.PatternLiteral, Principal: "User:shop", Host: "*",
			Operation: wire.OperationWrite, Permission: wire.PermissionAllow,
		}
		old.smallTopic(1)
		cl.createMirror(wire.MirrorConfig{ACLs: true, Quotas: true})
		old.any().CreateACLs(t.Context(), []wire.ACL{acl})
		old.any().AlterQuotas(t.Context(), []wire.AlterQuotas{{
			Entity: wire.QuotaEntity{{Type: wire.QuotaUser, Name: "shop"}}, Set: []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: 1000}},
		}}, false)
		copied := func() bool {
			acls, _ := cl.any().DescribeACLs(wire.EveryACL)
			return slices.Equal(acls, []wire.ACL{acl}) && len(cl.any().DescribeQuotas(wire.QuotaFilter{})) == 1
		}
		cl.await("the ACL and the quota are copied", copied)
		cl.source.stalled.Store(true)
		if err := cl.any().ChangeMirror(t.Context(), wire.ChangeMirror{Name: "m", Action: wire.MirrorPromote}); err == nil {
			t.Error("the topics hold although the source's ACLs cannot be read, want an error")
		}
		cl.source.stalled.Store(false)
		acl.Principal = "User:successor"
		old.any().DeleteACLs(t.Context(), []wire.ACLFilter{wire.EveryACL})
		old.any().CreateACLs(t.Context(), []wire.ACL{acl})
		cl.changeMirror(wire.MirrorPromote)
		cl.await("the last change before the promotion is copied", copied)
		old.any().DeleteACLs(t.Context(), []wire.ACLFilter{wire.EveryACL})
		if time.Sleep(12 * time.Second); !copied() { // virtual time
			t.Error("the producer has lost its ACL in both clusters, want only at the source")
		}
	})
}

func TestMirrorKeepsItsRateAndOutlivesPanicOfPuller(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		for range 100 {
			old.put(orders, "large", make([]byte, 10_000))
		}
		cl.createMirror(wire.MirrorConfig{BytesPerSecond: 100_000})
		time.Sleep(5 * time.Second) // virtual time
		if _, end := cl.any().offsets(orders); end < 35 || end > 65 {
			t.Errorf("%d of 100 records are copied after half of their time, want about 50", end)
		}
		cl.any().planted.Store(new("(*puller).plan"))
		if cl.awaitCopied(0, 100); cl.any().planted.Load() != nil {
			t.Error("the puller has not panicked, want a panic")
		}
	})
}

func TestMistakesAreNamedBeforeAnyProducerHasToStop(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		old.smallTopic(1)
		cl.smallTopic(1)
		plan := cl.createMirror(wire.MirrorConfig{Topics: []string{"orders", "unknown-topic"}, Groups: []string{"unknown-group"}})
		if notes := strings.Join(plan.Notes, ";"); !strings.Contains(notes, "by: unknown-topic") || !strings.Contains(notes, "by: unknown-group") {
			t.Errorf("notes = %q, want both patterns that select nothing", notes)
		}
		for _, want := range []string{"another topic with this name", "--force"} {
			err := cl.any().ChangeMirror(t.Context(), wire.ChangeMirror{Name: "m", Action: wire.MirrorPromote})
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("promotion = %v, want a refusal with %q", err, want)
			}
			cl.source.cluster.Store(nil)
		}
	})
}
