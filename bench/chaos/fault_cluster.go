package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/client"
)

// The faults in this file are changes that an operator makes to a running cluster. Other faults can hit the cluster meanwhile, so each step is
// repeated until it succeeds.

// changeWithin limits the time of a change by an operator.
const changeWithin = 60 * time.Second

// until repeats a step until the step returns true or changeWithin has passed.
func until(ctx context.Context, what string, step func(ctx context.Context) (done bool, err error)) error {
	ctx, cancel := testbed.Within(ctx, changeWithin)
	defer cancel()
	return persist(ctx, fmt.Sprintf("%s: not done after %s", what, changeWithin), step)
}

// persist repeats a step until the step returns true. If ctx ends first, the error begins with the text "otherwise", and has
// the error of the last complete step.
func persist(ctx context.Context, otherwise string, step func(ctx context.Context) (done bool, err error)) error {
	var last error
	for {
		asked, cancel := context.WithTimeout(ctx, 5*time.Second)
		done, err := step(asked)
		cancel()
		if done {
			return nil
		}
		if ctx.Err() == nil {
			last = err
		}
		if sleepErr := testbed.Sleep(ctx, observeEvery); sleepErr != nil {
			return fmt.Errorf("%s: %w", otherwise, errors.Join(sleepErr, last))
		}
	}
}

// moveReplicas removes a replica of a random partition, and adds it again. The new replica copies the whole log.
func moveReplicas(ctx context.Context, s *strike) error {
	s.moving.Lock()
	defer s.moving.Unlock()
	partition := s.random.Int32N(max(1, int32(len(s.observer.Leaders()))))
	replicas := s.observer.Replicas(partition)
	if len(replicas) < 3 {
		return errNoVictim
	}
	removed := s.random.IntN(len(replicas))
	s.describe("%s/%d moves away from broker %d, and back", s.topic, partition, replicas[removed])
	c, err := client.New(s.cluster.Addresses()...)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // nothing is left to send
	fewer := slices.Delete(slices.Clone(replicas), removed, removed+1)
	for _, wanted := range [][]int32{fewer, replicas} {
		if err := s.reassign(ctx, c, partition, wanted); err != nil {
			return err
		}
	}
	s.Seen, s.Effect = true, append(s.Effect, "moved")
	return nil
}

// reassign moves a partition to other brokers, and waits until they are in sync.
func (s *strike) reassign(ctx context.Context, c *client.Client, partition int32, replicas []int32) error {
	change := client.Reassignment{Topic: s.topic, Partition: partition}
	for _, id := range replicas {
		change.Replicas = append(change.Replicas, wire.BrokerID(id))
	}
	// The request does not get the short time limit of a step: a broker could carry out an abandoned request later, and undo the next move.
	patient, cancel := testbed.Within(ctx, changeWithin)
	defer cancel()
	asked := false
	return until(ctx, fmt.Sprintf("move %s/%d to %v", s.topic, partition, replicas), func(context.Context) (bool, error) {
		if !asked {
			outcomes, err := c.Reassign(patient, change)
			if err == nil && outcomes[0].Err != nil {
				err = outcomes[0].Err
			}
			asked = err == nil
			return false, err
		}
		now := s.observer.Replicas(partition)
		return slices.Equal(now, replicas), fmt.Errorf("the replicas are %v", now)
	})
}

// addBroker adds a broker to the cluster, moves a partition there, and removes the broker again.
func addBroker(ctx context.Context, s *strike) (err error) {
	s.moving.Lock()
	defer s.moving.Unlock()
	partition := s.random.Int32N(max(1, int32(len(s.observer.Leaders()))))
	replicas := s.observer.Replicas(partition)
	added, err := s.cluster.Spare()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, added.Discard()) }()
	if err := added.Start(ctx); err != nil {
		return err
	}
	s.describe("broker %d joins, gets a replica of %s/%d, and is removed", added.ID(), s.topic, partition)
	c, err := client.New(s.cluster.Addresses()...)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // nothing is left to send
	if len(replicas) > 0 {
		if err := s.reassign(ctx, c, partition, append(slices.Clone(replicas), added.ID())); err != nil {
			return err
		}
		if err := s.reassign(ctx, c, partition, replicas); err != nil {
			return err
		}
	}
	err = until(ctx, fmt.Sprintf("remove broker %d", added.ID()), func(ctx context.Context) (bool, error) {
		removal, err := c.RemoveBroker(ctx, added.ID())
		return err == nil && removal.Done || errors.Is(err, wire.BrokerIDNotRegistered), err
	})
	if err != nil {
		return err
	}
	s.Seen, s.Effect = true, append(s.Effect, "moved")
	return nil
}

// churnTopic is the topic that the fault "topic" deletes and creates again.
const churnTopic = "chaos-churn"

// recreateTopic deletes a topic while a client writes to it, and creates it again with the same name. The new topic must not have a record of
// the old one.
func recreateTopic(ctx context.Context, s *strike) error {
	s.describe("%s is deleted and created again", churnTopic)
	c, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.Addresses()...), kgo.MetadataMinAge(metadataMinAge), kgo.DefaultProduceTopic(churnTopic),
		kgo.RecordDeliveryTimeout(changeWithin), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer c.Close()
	admin := kadm.NewClient(c)
	for _, generation := range []string{"old", "new"} {
		if err := until(ctx, "create "+churnTopic, func(ctx context.Context) (bool, error) {
			err := CreateTopic(ctx, s.cluster.Addresses(), churnTopic, 1, min(3, len(s.cluster.Members)), "")
			return err == nil, err
		}); err != nil {
			return err
		}
		for range 10 {
			c.Produce(ctx, kgo.StringRecord(generation), nil)
		}
		if generation == "old" {
			_ = testbed.Sleep(ctx, s.between(0, 300*time.Millisecond)) // some records are still on their way
			c.PurgeTopicsFromClient(churnTopic)                        // the producer must not send unacknowledged records again, to the new topic
		} else if err := c.Flush(ctx); err != nil {
			return err
		} else if err := s.checkChurn(ctx); err != nil {
			return err
		}
		if err := until(ctx, "delete "+churnTopic, func(ctx context.Context) (bool, error) {
			if _, err := admin.DeleteTopics(ctx, churnTopic); err != nil {
				return false, err
			}
			topics, err := admin.ListTopics(ctx, churnTopic)
			return err == nil && !topics.Has(churnTopic), err
		}); err != nil {
			return err
		}
	}
	s.Seen, s.Effect = true, append(s.Effect, "recreated")
	return nil
}

// checkChurn reads the new topic, and reports records of the old one.
func (s *strike) checkChurn(ctx context.Context) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.Addresses()...), kgo.MetadataMinAge(metadataMinAge), kgo.ConsumeTopics(churnTopic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := testbed.Within(ctx, changeWithin)
	defer cancel()
	for read := 0; read < 10; {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("read %s: only %d of 10 records: %w", churnTopic, read, ctx.Err())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			read++
			if string(r.Value) != "new" {
				s.found("%s has the record %q at offset %d, which was written before the topic was deleted", churnTopic, r.Value, r.Offset)
			}
		})
	}
	return nil
}

// upgrade restarts the next broker that still runs the old version. After the restart, the broker runs the new version.
func upgrade(ctx context.Context, s *strike) error {
	for i, m := range s.cluster.Members {
		if !m.HasOwnBinary() {
			continue
		}
		broker, err := s.take(i)
		if err != nil || broker != i {
			return errNoVictim
		}
		s.describe("%s: gets the new version", s.name(broker))
		if err := s.act(ctx, broker, ActTerm); err != nil {
			return err
		}
		s.Seen = s.target.Down(ctx, broker)
		m.UseBinary("")
		return s.act(ctx, broker, ActStart)
	}
	return fmt.Errorf("all brokers run the new version: %w", errUnsupported)
}
