package group

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/cluster/group"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// There may be ten thousand idle groups. So they must not check their topics each time that the ISR of a partition
// changes.
func TestGroupsCheckTopicsOnlyIfTheirTopicsMayHaveChanged(t *testing.T) {
	before := metadata.NewImage().Local(1, nil)
	var orders, returns group.TopicFilter
	orders.Add("orders")
	returns.Add("returns")
	for _, tc := range []struct {
		name  string
		delta metadata.TopicDelta
		want  bool
	}{
		{"the state of a partition changes", metadata.TopicDelta{Name: "orders", Partitions: []int32{0}}, false},
		{"the topic is configured", metadata.TopicDelta{Name: "orders", Configured: true}, false},
		{"the topic is created", metadata.TopicDelta{Name: "orders", Created: true, Partitions: []int32{0}}, true},
		{"the topic is deleted", metadata.TopicDelta{Name: "orders", Deleted: true}, true},
	} {
		changed := changedTopics(before, before, &metadata.Delta{Topics: []metadata.TopicDelta{tc.delta}})
		if own, other := changed.Overlaps(&orders), changed.Overlaps(&returns); own != tc.want || other {
			t.Errorf("%s: groups of the topic check = %t, others check = %t, want %t, false", tc.name, own, other, tc.want)
		}
	}
	// With an authorizer, the ACLs decide which topics the members of a group get.
	guarded := metadata.NewImage().Local(1, map[string]string{"authorizer.class.name": "StandardAuthorizer"})
	for view, want := range map[*metadata.Local]bool{before: false, guarded: true} {
		if changed := changedTopics(view, view, &metadata.Delta{ACLs: true}) != (group.TopicFilter{}); changed != want {
			t.Errorf("with an authorizer: %t; new ACLs count as a change of the topics = %t, want %t", want, changed, want)
		}
	}
}

// A groupShard may learn that the coordinator actor of a group has ended, and receive the last messages from this actor only afterwards.
func TestShardDropsMessagesOfEndedCoordinator(t *testing.T) {
	s := newGroupShard(nil, &coordinator.Runtime{Shard: &coordinator.Shard{Ending: system.NewEnding()}}, nil) // this Runtime panics if the shard appends records
	dead := newGroupRun("billing", groupAwake, wire.ListedGroup{})
	dead.pid = actor.NewPID("", "groups/0/group/billing")
	answer := make(chan wire.GroupReply, 1)
	s.onEmitted(nil, &groupEmitted{run: dead, number: 2, records: []group.Record{{Key: []byte("k")}}, answers: []heldAnswer{{to: answer}}})
	s.children[dead.pid.Id] = newGroupRun("billing", groupAwake, wire.ListedGroup{}) // the new coordinator of the group
	s.onEmitted(nil, &groupEmitted{run: dead, number: 2, answers: []heldAnswer{{to: answer}}})
	if len(answer) != 0 {
		t.Error("a client got an answer from a coordinator that has ended, want none")
	}
}
