package coordinator

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
)

// Coordinator returns the broker that leads a partition of the internal topic. The caller chooses the partition:
// partition gets the count of the topic's partitions, and returns the chosen partition. If the topic does not exist,
// Coordinator creates it.
func (s *Shards) Coordinator(ctx context.Context, partition func(partitions int32) int32) (wire.BrokerID, error) {
	topic, exists := s.Sys.Image.Load().Topic(s.Topic)
	if !exists {
		if err := s.CreateTopic(ctx); err != nil {
			return wire.NoBroker, err
		}
		if topic, exists = s.Sys.Image.Load().Topic(s.Topic); !exists {
			return wire.NoBroker, wire.CoordinatorNotAvailable
		}
	}
	state, _ := s.Sys.Image.Load().Partition(topic.ID, partition(topic.Partitions))
	if state.Leader == wire.NoBroker {
		return wire.NoBroker, wire.CoordinatorNotAvailable
	}
	return state.Leader, nil
}

// topicCreation is one attempt to create the topic. All callers of CreateTopic share it.
type topicCreation struct {
	done chan struct{}
	err  error // valid once done is closed
}

// creationPatience is how long a client waits for the topic to be created. After that it gets an error, and retries.
const creationPatience = time.Second

// CreateTopic creates the topic, and returns once this broker's metadata image has it. Several brokers may request the
// topic at the same time: the controller creates it only once.
func (s *Shards) CreateTopic(ctx context.Context) error {
	s.mu.Lock()
	creation := s.creation
	if creation == nil {
		creation = &topicCreation{done: make(chan struct{})}
		s.creation = creation
		s.Request(metadata.CreateInternalTopic{Name: s.Topic}, func(err error) {
			if creation.err = err; err != nil {
				s.Sys.Logger.Warn("internal topic could not be created", "topic", s.Topic, "err", err)
			}
			s.mu.Lock()
			s.creation = nil
			s.mu.Unlock()
			close(creation.done)
		})
	}
	s.mu.Unlock()
	patience := time.NewTimer(creationPatience)
	defer patience.Stop()
	select {
	case <-creation.done:
		if creation.err != nil {
			return wire.Errorf(wire.CoordinatorNotAvailable, "the topic %s cannot be created: %v", s.Topic, creation.err)
		}
		return nil
	case <-patience.C:
	case <-ctx.Done():
	}
	return wire.Errorf(wire.CoordinatorNotAvailable, "the topic %s is being created", s.Topic)
}
