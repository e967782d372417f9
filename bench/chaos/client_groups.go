package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire/client"
)

// pollWithin limits how long a group member waits for further records. A member commits only between two polls, so a longer
// wait would delay the commit of the records that it has read.
const pollWithin = 500 * time.Millisecond

// joinClassic joins with Kafka's older group protocol, in which one member assigns the partitions.
func joinClassic(s *scene, group string, m *member) (groupClient, error) {
	return joinKafka(s, group, m, kgo.SessionTimeout(memberSession), kgo.HeartbeatInterval(memberSession/6))
}

// joinModern joins with the protocol of KIP-848, in which the coordinator assigns the partitions.
func joinModern(s *scene, group string, m *member) (groupClient, error) {
	return joinKafka(s, group, m, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
}

type kafkaMember struct {
	topic  string
	client *kgo.Client
	die    context.CancelFunc
}

func joinKafka(s *scene, group string, m *member, options ...kgo.Opt) (groupClient, error) {
	alive, die := context.WithCancel(context.Background())
	topic := s.main.Topic
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.addresses...), kgo.MetadataMinAge(metadataMinAge), kgo.WithContext(alive),
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.FetchMinBytes(10_000), kgo.FetchMaxWait(pollWithin),
		kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, revoked map[string][]int32) { m.revoked(revoked[topic]) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { m.lost(lost[topic]) }),
	}, options...)...)
	if err != nil {
		die()
		return nil, err
	}
	return &kafkaMember{topic, c, die}, nil
}

func (k *kafkaMember) poll(ctx context.Context, each func(int32, int64, []byte)) error {
	ctx, cancel := context.WithTimeout(ctx, pollWithin)
	defer cancel()
	fetches := k.client.PollFetches(ctx)
	fetches.EachRecord(func(r *kgo.Record) { each(r.Partition, r.Offset, r.Value) })
	k.client.AllowRebalance()
	return nil // the client retries after errors, and the history shows whether it continues at the right offset
}

func (k *kafkaMember) commit(ctx context.Context, offsets map[int32]int64) (accepted []int32, err error) {
	all := make(map[int32]kgo.EpochOffset)
	for partition, offset := range offsets {
		all[partition] = kgo.EpochOffset{Epoch: -1, Offset: offset}
	}
	k.client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{k.topic: all},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, answer *kmsg.OffsetCommitResponse, failed error) {
			if err = failed; err != nil {
				return
			}
			for _, t := range answer.Topics {
				for _, p := range t.Partitions {
					if kerr.ErrorForCode(p.ErrorCode) == nil {
						accepted = append(accepted, p.Partition)
					}
				}
			}
		})
	return accepted, err
}

func (k *kafkaMember) close(crash bool) {
	if crash {
		k.die()
	}
	k.client.CloseAllowingRebalance()
	k.die()
}

type nativeMember struct {
	topic  string
	client *client.Client
	group  *client.GroupConsumer
}

// joinNative joins with Troupe's own client, which also uses the protocol of KIP-848.
func joinNative(s *scene, group string, m *member) (groupClient, error) {
	c, err := client.New(s.addresses...)
	if err != nil {
		return nil, err
	}
	n := &nativeMember{topic: s.main.Topic, client: c}
	settings := client.DefaultGroupConfig()
	settings.AutoCommit = false
	settings.Consumer.MinBytes, settings.Consumer.MaxWait = 10_000, pollWithin
	settings.OnRevoked = func(revoked []client.PartitionName) { m.revoked(numbers(revoked)) }
	settings.OnLost = func(lost []client.PartitionName) { m.lost(numbers(lost)) }
	if n.group, err = c.NewGroupConsumer(group, client.WithGroupConfig(settings), client.Topics(n.topic)); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return n, nil
}

func numbers(names []client.PartitionName) (partitions []int32) {
	for _, name := range names {
		partitions = append(partitions, name.Partition)
	}
	return partitions
}

func (n *nativeMember) poll(ctx context.Context, each func(int32, int64, []byte)) error {
	ctx, cancel := context.WithTimeout(ctx, pollWithin)
	defer cancel()
	records, err := n.group.Poll(ctx)
	for _, r := range records {
		each(r.Partition, int64(r.Offset), r.Value)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

func (n *nativeMember) commit(ctx context.Context, offsets map[int32]int64) (accepted []int32, err error) {
	var all []client.GroupOffset
	for partition, offset := range offsets {
		all = append(all, client.GroupOffset{Topic: n.topic, Partition: partition, Offset: client.Offset(offset)})
		accepted = append(accepted, partition)
	}
	if err := n.group.CommitSync(ctx, all...); err != nil {
		return nil, err
	}
	return accepted, nil
}

// close leaves the group, even if the caller asks for a crash: Troupe's own client has no way to end without leaving.
func (n *nativeMember) close(bool) {
	_ = n.group.Close() // an error does not matter, because the session of the member will expire
	_ = n.client.Close()
}
