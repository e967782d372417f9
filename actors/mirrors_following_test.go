package actors

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

func (cl *cluster) awaitOffsetsCopied() {
	cl.t.Helper()
	now := time.Now()
	cl.awaitMirror("the offsets are copied", func(s *wire.MirrorStatus) bool { return s.OffsetsCopied.After(now) })
}

// failOverAt creates a mirror, and promotes it by force once it has copied the records below an offset.
func (cl *cluster) failOverAt(end wire.Offset) {
	cl.t.Helper()
	cl.createMirror(wire.MirrorConfig{})
	cl.awaitCopied(0, end)
	cl.changeMirror(wire.MirrorForce)
}

func TestFrozenOffsetStaysInsideLogAndUncopiedOneIsNamed(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders, unrelated := old.smallTopic(1), old.any().topic("unrelated", 1)
		old.putAll(orders, "a b c d")
		old.commitAt("frozen", "orders", 1)
		cl.createMirror(wire.MirrorConfig{})
		cl.awaitOffsetsCopied()
		cl.commitAt("trial", "orders", 1)
		old.putIn(newTxnClient(t, "a", wire.TransactionV2, old.any), unrelated, "open")
		old.commitAt("frozen", "orders", 3)
		old.commitAt("new", "orders", 3)
		old.deleteBelow(orders, 2)
		cl.awaitCopied(2, 4)
		cl.awaitMirror("a group is named", func(s *wire.MirrorStatus) bool { return len(s.Uncopied) > 0 })
		cl.source.cluster.Store(nil)
		time.Sleep(6 * time.Second) // virtual time
		cl.awaitMirror("the new group is still named", func(s *wire.MirrorStatus) bool { return slices.Equal(s.Uncopied, []string{"new"}) })
		cl.changeMirror(wire.MirrorForce)
		cl.changeMirror(wire.MirrorDelete)
		cl.leader(orders, 0)
		cl.any().expectCommitted("frozen", "orders", 2)
		cl.any().expectCommitted("trial", "orders", 2)
		cl.commitAt("frozen", "orders", 0)
		cl.any().expectCommitted("frozen", "orders", 0)
	})
}

func TestOffsetFromBeforeWayBackSkipsNoReplacedRecord(t *testing.T) {
	slow.Test(t)
	withTwoClusters(t, 1, func(_ *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.putAll(orders, "a")
		cl.failOverAt(1)
		old.putAll(orders, "lost also-lost")
		old.commitAt("left-out", "orders", 3)
		old.commitAt("readers", "orders", 3)
		cl.putAll(orders, "b c d")
		cl.commitAt("readers", "orders", 2)

		old.createMirror(wire.MirrorConfig{Reverse: true})
		old.awaitStopped("")
		old.changeMirror(wire.MirrorRestart)
		old.awaitCopied(0, 4)
		old.awaitOffsetsCopied()
		old.changeMirror(wire.MirrorForce)
		old.leader(orders, 0)
		old.any().expectCommitted("readers", "orders", 2)
		old.any().expectCommitted("left-out", "orders", 1)
	})
}

func TestConsumerDoesNotGetOffsetOfDrill(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		old.putAll(old.smallTopic(1), "a b c")
		old.commitAt("readers", "orders", 1)
		cl.failOverAt(3)
		cl.commitAt("readers", "orders", 3)
		cl.changeMirror(wire.MirrorDelete)
		time.Sleep(time.Second) // virtual time
		cl.source.stalled.Store(true)
		cl.createMirror(wire.MirrorConfig{Reverse: true})
		if reply, err := cl.any().Forwarder().AskGroup(t.Context(), fetchOf("readers", "orders")); err == nil {
			t.Errorf("offsets before the first copy = %+v, want an error after which the consumer asks again", reply)
		}
	})
}

func TestPromotionIsHinderedByOffsetThatCannotBeCommitted(t *testing.T) {
	withTwoClusters(t, 1, func(_ *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		old.commitAt("readers", "orders", 0)
		cl.source.largeMetadata.Store(true)
		cl.createMirror(wire.MirrorConfig{})
		cl.changeMirror(wire.MirrorPromote)
		for _, waiting := range []string{"cannot be committed", "stop its producers"} {
			cl.awaitMirror("the promotion says: "+waiting, func(s *wire.MirrorStatus) bool {
				old.putAll(orders, "x")
				return strings.Contains(s.Waiting, waiting) && s.Hindered == cl.source.largeMetadata.Load()
			})
			cl.source.largeMetadata.Store(false)
		}
	})
}

func TestRecreatedTopicIsNamedUntilItsPromotedPredecessorIsDeleted(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := []wire.TopicRef{{ID: old.smallTopic(1)}}
		cl.createMirror(wire.MirrorConfig{})
		old.any().DeleteTopics(t.Context(), orders)
		old.putAll(old.smallTopic(1), "x y")
		cl.changeMirror(wire.MirrorForce, "orders")
		cl.awaitMirror("the topic is named", func(s *wire.MirrorStatus) bool {
			return strings.Contains(strings.Join(s.Problems, ";"), "created again")
		})
		cl.any().DeleteTopics(t.Context(), orders)
		cl.awaitCopied(0, 2)
		cl.awaitMirror("no problem is left", func(s *wire.MirrorStatus) bool { return len(s.Problems) == 0 })
	})
}

func TestDryRunNamesWhatWouldStopCopy(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		old.putAll(old.smallTopic(1, "cleanup.policy", "compact", "delete.retention.ms", "100"), "a")
		for _, bad := range []bool{false, true} {
			cl.source.oldFormat.Store(bad)
			cl.source.invalidACL.Store(bad)
			config := wire.MirrorConfig{Name: "m", Source: []string{"source:9092"}, ACLs: true}
			plan, err := cl.any().CreateMirror(t.Context(), wire.CreateMirror{MirrorConfig: config, DryRun: true})
			if err != nil {
				t.Fatal(err)
			}
			said := strings.Join(append(plan.Notes, plan.Topics[0].Problem), ";")
			for text, want := range map[string]bool{"delete.retention.ms=100": true, "before Kafka 0.11": bad, "is refused": bad, "not checked": false} {
				if strings.Contains(said, text) != want {
					t.Errorf("plan = %q, want %q in it: %t", said, text, want)
				}
			}
		}
	})
}

func TestPromotedTopicIsNoProblemOnceSecondMirrorFollowsIt(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		old.smallTopic(1)
		cl.createMirror(wire.MirrorConfig{})
		cl.changeMirror(wire.MirrorForce, "orders")
		cl.awaitMirror("the topic is named", func(s *wire.MirrorStatus) bool { return len(s.Problems) == 1 })
		second := wire.MirrorConfig{Name: "second", Source: []string{"source:9092"}, Reverse: true}
		if _, err := cl.any().CreateMirror(t.Context(), wire.CreateMirror{MirrorConfig: second}); err != nil {
			t.Fatal(err)
		}
		cl.await("the first mirror has no problem", func() bool {
			list, err := cl.any().DescribeMirrors(t.Context(), wire.DescribeMirrors{Name: "m"})
			return err == nil && len(list.Mirrors[0].Problems) == 0
		})
	})
}

func TestReplacedMirrorTakesBackTopicAfterEachTrial(t *testing.T) {
	withTwoClusters(t, 1, func(t *testing.T, old, cl *cluster) {
		orders := old.smallTopic(1)
		cl.createMirror(wire.MirrorConfig{})
		for i, trial := range []struct {
			promotion wire.MirrorAction
			reverse   []bool // of each replacement that the status advises
		}{{wire.MirrorPromote, []bool{true}}, {wire.MirrorForce, []bool{true}}, {wire.MirrorPromote, []bool{false, true}}} {
			cl.changeMirror(trial.promotion, "orders")
			cl.awaitMirror("the topic is promoted", func(s *wire.MirrorStatus) bool { return s.Mirrored[0].State == wire.MirrorPromoted })
			old.putAll(orders, "x")
			for _, reverse := range trial.reverse {
				config := wire.MirrorConfig{Name: "m", Source: []string{"source:9092"}, Reverse: reverse}
				if _, err := cl.any().CreateMirror(t.Context(), wire.CreateMirror{MirrorConfig: config, Replace: true}); err != nil {
					t.Fatal(err)
				}
			}
			cl.awaitCopied(0, wire.Offset(i+1))
		}
	})
}
