package mirror_test

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
)

func TestCopiesOfTopicHaveNewIDsButSameOrigin(t *testing.T) {
	source, other := wire.TopicID{15: 1}, wire.TopicID{15: 2}
	var used []wire.TopicID
	for generation := range 4 {
		id := mirror.CopyID(source, func(id wire.TopicID) bool { return slices.Contains(used, id) })
		if slices.Contains(used, id) || (id == source) != (generation == 0) || mirror.SameOrigin(id, other) {
			t.Fatalf("after %v, the copy of %v gets the id %v", used, source, id)
		}
		used = append(used, id)
		for _, earlier := range used {
			if !mirror.SameOrigin(id, earlier) || !mirror.SameOrigin(earlier, id) {
				t.Errorf("%v and %v do not have the same origin", id, earlier)
			}
		}
	}
	if id := mirror.CopyID(source, func(wire.TopicID) bool { return true }); !id.IsZero() {
		t.Errorf("id when all are used = %v, want zero", id)
	}
}
