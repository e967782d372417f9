package mirror

import (
	"crypto/sha256"

	"github.com/troupe-mq/troupe/wire"
)

// maxGenerations limits how often a topic can be deleted and copied again, and still be recognized by a reverse mirror.
const maxGenerations = 100

// CopyID returns the id for a new copy of a topic, or zero if all candidates were used. It is the source's id, unless this cluster
// has used that before: a broker that returns would take its log of the deleted topic for one of the new topic.
func CopyID(source wire.TopicID, used func(wire.TopicID) bool) wire.TopicID {
	id := source
	for range maxGenerations {
		if !used(id) {
			return id
		}
		sum := sha256.Sum256(id[:])
		id = wire.TopicID(sum[:len(id)])
		id[0] &= 0x7f // Kafka's tools take an id whose text begins with "-" for a flag
	}
	return wire.TopicID{}
}

// SameOrigin reports whether two ids belong to one topic or its copies.
func SameOrigin(a, b wire.TopicID) bool { return descends(a, b) || descends(b, a) }

func descends(id, origin wire.TopicID) bool {
	return !CopyID(origin, func(candidate wire.TopicID) bool { return candidate != id }).IsZero()
}
