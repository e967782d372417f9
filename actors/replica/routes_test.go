package replica

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// Each new topic copies its map, so topics that share one map take quadratic time.
func TestTopicsOfOneRequestAreSpreadOverRoutes(t *testing.T) {
	var r routes
	const topics = 1024
	for i := range topics {
		r.set(wire.TopicID{0: 7, 14: byte(i >> 8), 15: byte(i)}, []*Partition{{}}) // as in metadata.CreateTopics
	}
	for i := range r.maps {
		if m := r.maps[i].Load(); m != nil && len(*m) > topics/len(r.maps) {
			t.Fatalf("map %d has %d of %d topics, want %d", i, len(*m), topics, topics/len(r.maps))
		}
	}
}
