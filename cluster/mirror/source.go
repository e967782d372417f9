package mirror

import (
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/wire"
)

// Survey is what the source says about its topics.
type Survey struct {
	ClusterID string
	Topics    []SourceTopic // sorted by name; without those that do not exist, or that the login may not describe
}

// SourceTopic is a topic of the source.
type SourceTopic struct {
	Name       string
	ID         wire.TopicID
	Partitions []SourcePartition // by number
	Err        error             // why the id or the partitions are unknown

	Settings    map[string]string // values in force of SourceKeys; nil if they were not asked for
	Own         []string          // keys of Settings that the topic sets itself; it inherits the other values
	SettingsErr error
}

// SourcePartition is a partition of the source.
type SourcePartition struct {
	Leader wire.LeaderHint // Broker is NoBroker without a leader
	Bounds                 // only if they were asked for
}

// Bounds has the offsets of a partition of the source, as the leader in a given epoch has answered.
type Bounds struct {
	Start, LastStable, End wire.Offset // End is the high watermark, and was read last
	Err                    error
}

// Find returns the source's topic for a mirrored one. Its error is UNKNOWN_TOPIC_ID if the topic is gone. A topic is
// never followed by its name alone.
func (s *Survey) Find(name string, id wire.TopicID) (*SourceTopic, error) {
	i, found := slices.BinarySearchFunc(s.Topics, name, func(t SourceTopic, name string) int { return strings.Compare(t.Name, name) })
	switch {
	case !found:
		return nil, wire.Errorf(wire.UnknownTopicID, "the source has deleted the topic, or the login may no longer describe it: "+
			"keep the records with \"troupe mirror promote NAME TOPIC --force\", or delete the topic here")
	case s.Topics[i].Err != nil:
		return nil, s.Topics[i].Err
	case s.Topics[i].ID != id:
		return nil, wire.Errorf(wire.UnknownTopicID, "the source has deleted the topic and created it again: "+
			"keep the old records with \"troupe mirror promote NAME TOPIC --force\", or delete the topic here to mirror the new one")
	}
	return &s.Topics[i], nil
}

// Place names a partition of the source, and the leader epoch in which its leader must answer.
type Place struct {
	Topic     string
	ID        wire.TopicID
	Partition int32
	Leader    wire.LeaderHint
}

// Fetch asks the source for the batches of a partition, with read_uncommitted.
type Fetch struct {
	Place
	Offset    wire.Offset
	LastEpoch wire.LeaderEpoch // Kafka's LastFetchedEpoch, or NoEpoch
	MaxBytes  int32
}

// Fetched answers a Fetch.
type Fetched struct {
	Err        error
	Batches    []byte      // as the source has sent them, so the last one may be partial; the receiver may change them
	Start, End wire.Offset // log start offset and high watermark
	Diverging  *wire.EpochEnd
}

// Group has the offsets that a group has committed at the source.
type Group struct {
	ID       wire.GroupID
	Offsets  []wire.OffsetCommit       // with Topic, Partition, Offset and Metadata
	Unstable []wire.TopicNamePartition // partitions with an offset in an open transaction, if stable offsets were asked for
	Err      error
}

// Text returns an error as a status shows it: without the name of its code, if it has a message.
func Text(err error) string {
	if coded, ok := err.(*wire.CodedError); ok { //nolint:errorlint // a wrapping error has more to say
		return coded.Message
	}
	return err.Error()
}
