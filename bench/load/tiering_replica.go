package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/troupe-mq/troupe/bench/testbed"
)

// measureReplica adds replicas to a partition with a long history. Usually the store also has most of the records on the
// leader's disk. In the second case the store is down, and has none of them.
func (z *tieringSizes) measureReplica(ctx context.Context, b *bench) (found []figure, err error) {
	err = withTieredBroker(ctx, b, b.work, func(s *tiered) error {
		if _, err := s.fill(ctx, z.replicaGB, z.localMB*1e6); err != nil {
			return err
		}
		defer s.store.Delay(z.delay)()
		if err := s.cluster.Add(ctx); err != nil {
			return err
		}
		name := fmt.Sprintf("%g GB in the store, %d MB on the disk", z.replicaGB, z.localMB)
		if found, err = z.addReplicas(ctx, s, name); err != nil {
			return err
		}
		defer s.store.Fail(100)()
		if _, err := sendBatches(ctx, s.system, bulkWorkload(oldTopic, float64(z.localMB)/1000)); err != nil {
			return err
		}
		more, err := z.addReplicas(ctx, s, fmt.Sprintf("store down, %d MB more to upload", z.localMB))
		found = append(found, more...)
		return err
	})
	return found, err
}

// addReplicas gives the second broker a replica of oldTopic in each round, and removes it again.
func (z *tieringSizes) addReplicas(ctx context.Context, s *tiered, name string) ([]figure, error) {
	ctx, cancel := testbed.Within(ctx, 10*time.Minute)
	defer cancel()
	leader, added := s.cluster.Members[0], s.cluster.Members[1]
	var took, copied []float64
	for range z.rounds {
		if err := runTool(ctx, "sync", "--file-system", added.Data()); err != nil {
			return nil, err
		}
		begun := time.Now()
		if err := s.reassign(ctx, leader.ID(), added.ID()); err != nil {
			return nil, err
		}
		took = append(took, millis(time.Since(begun)))
		bytes, err := segmentBytes(filepath.Join(added.Data(), oldTopic+"-0"))
		copied = append(copied, float64(bytes)/1e6)
		for err = errors.Join(err, s.reassign(ctx, leader.ID())); err == nil && hasPartitionsOf(added.Data(), oldTopic); {
			err = testbed.Sleep(ctx, 20*time.Millisecond)
		}
		if err != nil {
			return nil, err
		}
	}
	return []figure{
		spreadOf(name+": a new replica is in sync after", took, "ms", ""),
		spreadOf(name+": it has copied", copied, "MB", ""),
	}, nil
}

// reassign changes the number of replicas of oldTopic, and waits until all are in sync.
func (s *tiered) reassign(ctx context.Context, brokers ...int32) error {
	answers, err := s.admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{oldTopic: {0: brokers}})
	for err = errors.Join(err, answers.Error()); err == nil; err = testbed.Sleep(ctx, 5*time.Millisecond) {
		view, err := s.cluster.Members[0].View(ctx, oldTopic)
		if err != nil || view.Partitions[0].Whole() && len(view.Partitions[0].Replicas) == len(brokers) {
			return err
		}
	}
	return fmt.Errorf("move the partition to the brokers %v: %w", brokers, err)
}
