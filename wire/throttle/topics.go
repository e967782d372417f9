package throttle

import (
	"context"

	"github.com/troupe-mq/troupe/wire"
)

// TopicBackend creates and deletes partitions.
type TopicBackend interface {
	View() wire.View
	wire.TopicBackend
}

// Topics is a TopicBackend for one client. It counts the partitions that the client creates and deletes. While the client
// is over its limit, Topics refuses further changes with THROTTLING_QUOTA_EXCEEDED (KIP-599).
//
// Kafka: the controller counts the partitions, so the limit applies to the whole cluster. In Troupe, each broker counts separately.
type Topics struct {
	TopicBackend

	Client *Client
	// Permissive makes Topics accept all changes. If the client is over its limit, its connection pauses instead. KIP-599 requires this for
	// clients that use API versions without the error THROTTLING_QUOTA_EXCEEDED.
	Permissive bool
}

// CreateTopics implements TopicBackend.
func (t *Topics) CreateTopics(ctx context.Context, topics []wire.NewTopic, validateOnly bool) []wire.CreatedTopic {
	create := func(topics []wire.NewTopic) []wire.CreatedTopic {
		return t.TopicBackend.CreateTopics(ctx, topics, validateOnly)
	}
	if validateOnly {
		return create(topics)
	}
	return change(t, topics, create, changes[wire.NewTopic, wire.CreatedTopic]{
		expected: func(topic *wire.NewTopic) int32 {
			return max(topic.Partitions, int32(len(topic.Assignment)), 1) // the controller chooses the number if it is -1
		},
		changed: func(_ *wire.NewTopic, created *wire.CreatedTopic) int32 {
			return unless(created.Err, created.Partitions)
		},
		refuse: func(topic *wire.NewTopic, err error) wire.CreatedTopic {
			return wire.CreatedTopic{Name: topic.Name, Err: err}
		},
	})
}

// DeleteTopics implements TopicBackend.
func (t *Topics) DeleteTopics(ctx context.Context, refs []wire.TopicRef) []wire.DeletedTopic {
	view := t.View()
	partitions := func(ref *wire.TopicRef) int32 {
		topic, ok := view.Topic(ref.Name)
		if ref.Name == "" {
			topic, ok = view.TopicByID(ref.ID)
		}
		if !ok {
			return 0
		}
		return topic.Partitions
	}
	remove := func(refs []wire.TopicRef) []wire.DeletedTopic { return t.TopicBackend.DeleteTopics(ctx, refs) }
	return change(t, refs, remove, changes[wire.TopicRef, wire.DeletedTopic]{
		expected: partitions,
		changed: func(ref *wire.TopicRef, deleted *wire.DeletedTopic) int32 {
			return unless(deleted.Err, partitions(ref))
		},
		refuse: func(ref *wire.TopicRef, err error) wire.DeletedTopic {
			return wire.DeletedTopic{Name: ref.Name, ID: ref.ID, Err: err}
		},
	})
}

// CreatePartitions implements TopicBackend.
func (t *Topics) CreatePartitions(ctx context.Context, more []wire.MorePartitions, validateOnly bool) []error {
	create := func(more []wire.MorePartitions) []error {
		return t.TopicBackend.CreatePartitions(ctx, more, validateOnly)
	}
	if validateOnly {
		return create(more)
	}
	view := t.View()
	partitions := func(more *wire.MorePartitions) int32 {
		topic, ok := view.Topic(more.Topic)
		if !ok {
			return 0
		}
		return max(more.Count-topic.Partitions, 0)
	}
	return change(t, more, create, changes[wire.MorePartitions, error]{
		expected: partitions,
		changed:  func(more *wire.MorePartitions, err *error) int32 { return unless(*err, partitions(more)) },
		refuse:   func(_ *wire.MorePartitions, err error) error { return err },
	})
}

// changes describes requests of type Q with answers of type A.
type changes[Q, A any] struct {
	expected func(*Q) int32     // number of partitions that a request will probably change
	changed  func(*Q, *A) int32 // number of partitions that the request has changed
	refuse   func(*Q, error) A
}

// unless returns the given number of partitions, or 0 if err is not nil.
func unless(err error, partitions int32) int32 {
	if err != nil {
		return 0
	}
	return partitions
}

var errExceeded = wire.Errorf(wire.ThrottlingQuotaExceeded,
	"the client has exceeded its limit for created and deleted partitions (controller_mutation_rate): try again later")

// change carries out the requests that the limit allows. As in Kafka, the first request that exceeds the limit is still
// carried out, and only the requests after it are refused.
func change[Q, A any](t *Topics, asked []Q, carryOut func([]Q) []A, of changes[Q, A]) []A {
	counter, now := t.Client.Counter(Mutated), t.Client.usage.now
	if counter == nil {
		return carryOut(asked)
	}
	answers := make([]A, len(asked))
	var allowed []Q
	var positions []int // the answer to allowed[i] belongs in answers[positions[i]]
	for i := range asked {
		if !t.Permissive && t.Client.Use(Mutated, 0) > 0 {
			answers[i] = of.refuse(&asked[i], errExceeded)
			continue
		}
		counter.Use(float64(of.expected(&asked[i])), now())
		allowed, positions = append(allowed, asked[i]), append(positions, i)
	}
	if len(allowed) > 0 {
		for i, answer := range carryOut(allowed) {
			answers[positions[i]] = answer
			counter.Use(float64(of.changed(&allowed[i], &answer)-of.expected(&allowed[i])), now())
		}
	}
	if t.Permissive {
		t.Client.Use(Mutated, 0)
	}
	return answers
}
