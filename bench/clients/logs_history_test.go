package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/bench/testbed"
	"github.com/troupe-mq/troupe/wire"
	wirerecord "github.com/troupe-mq/troupe/wire/record"
)

// replacedKey is written again at the end of a keyedLog, so compaction removes all earlier records with this key.
const replacedKey = "replaced"

// keyedLog writes the history of a partition with one replica, and knows what compaction leaves of it.
type keyedLog struct {
	t       *testing.T
	cluster *testbed.Cluster
	topic   string
	plain   *kgo.Client // a producer without an id
	admin   *kadm.Client

	start, end int64
	latest     map[string]int64 // offset of the last record of each key
	markers    []int64
}

// writeKeyedLog creates a topic, repeats a step between records that stay, and then turns compaction on.
func writeKeyedLog(t *testing.T, c *testbed.Cluster, topic string, step func(*keyedLog)) *keyedLog {
	l := &keyedLog{t: t, cluster: c, topic: topic, latest: make(map[string]int64)}
	l.plain = l.producer(kgo.DisableIdempotentWrite())
	l.admin = kadm.NewClient(l.plain)
	_, err := l.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"internal.segment.bytes": new("4096"), "min.cleanable.dirty.ratio": new("0")}, topic)
	l.check(err)
	for i := range 4 {
		step(l)
		l.putBytes(l.plain, fmt.Sprint("kept-", i), 1400) // two fit into a segment
	}
	step(l)
	l.putBytes(l.plain, replacedKey, 4000) // this record and the next one each fill a segment
	l.putBytes(l.plain, "active", 4000)
	l.set("cleanup.policy", "compact")
	return l
}

func (l *keyedLog) check(errs ...error) {
	l.t.Helper()
	if err := errors.Join(errs...); err != nil {
		l.t.Fatalf("history of %s: %v", l.topic, err)
	}
}

func (l *keyedLog) producer(more ...kgo.Opt) *kgo.Client {
	return connect(l.t, l.cluster.Addresses()[0], append(more, kgo.RequestRetries(1000), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }))...)
}

func (l *keyedLog) put(producer *kgo.Client, key string) { l.putBytes(producer, key, 1) }

func (l *keyedLog) putBytes(producer *kgo.Client, key string, size int) {
	r, err := producer.ProduceSync(l.t.Context(), &kgo.Record{Topic: l.topic, Key: []byte(key), Value: make([]byte, size)}).First()
	l.check(err)
	l.latest[key], l.end = r.Offset, r.Offset+1
}

// putByNewProducers leaves three empty batches in a row, since each is the last one of its producer.
func (l *keyedLog) putByNewProducers() {
	for range 3 {
		l.put(l.producer(), replacedKey)
	}
}

// putInTwoEpochs leaves two empty batches in a row, since each is the first one of a leader epoch.
func (l *keyedLog) putInTwoEpochs() {
	for _, m := range l.cluster.Members {
		moves, err := l.admin.AlterPartitionAssignments(l.t.Context(), kadm.AlterPartitionAssignmentsReq{l.topic: {0: {m.ID()}}})
		l.check(err, moves.Error())
		eventually(l.t, "the new replica leads", func() bool {
			view, err := m.View(l.t.Context(), l.topic)
			return err == nil && len(view.Partitions) == 1 && view.Partitions[0].Leader == m.ID()
		})
		l.put(l.plain, replacedKey)
	}
}

// putInTransactions aborts one transaction within another. The producer of the inner one then commits a record.
func (l *keyedLog) putInTransactions() {
	outer, inner := l.producer(kgo.TransactionalID(uniqueName())), l.producer(kgo.TransactionalID(uniqueName()))
	begin := func(producer *kgo.Client, key string) {
		l.check(producer.BeginTransaction())
		l.put(producer, key)
	}
	end := func(producer *kgo.Client, outcome kgo.TransactionEndTry) {
		l.check(producer.EndTransaction(l.t.Context(), outcome))
		l.markers, l.end = append(l.markers, l.end), l.end+1
		l.awaitOffset(l.admin.ListEndOffsets, l.end)
	}
	begin(outer, replacedKey)
	begin(inner, replacedKey)
	end(inner, kgo.TryAbort)
	end(outer, kgo.TryAbort)
	begin(inner, uniqueName())
	end(inner, kgo.TryCommit)
}

func (l *keyedLog) set(key, value string) {
	altered, err := l.admin.AlterTopicConfigs(l.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, l.topic)
	l.check(err)
	l.check(altered[0].Err)
}

// trim deletes the records below an offset.
func (l *keyedLog) trim(start int64) {
	l.set("cleanup.policy", "compact,delete")
	eventually(l.t, "the leader deletes records", func() bool {
		deleted, err := l.admin.DeleteRecords(l.t.Context(), kadm.OffsetsList{{Topic: l.topic, At: start}}.Offsets())
		return err == nil && deleted.Error() == nil
	})
	l.start = start
}

func (l *keyedLog) awaitOffset(list func(context.Context, ...string) (kadm.ListedOffsets, error), least int64) {
	l.t.Helper()
	eventually(l.t, fmt.Sprintf("the offset of %s reaches %d", l.topic, least), func() bool {
		listed, err := list(l.t.Context(), l.topic)
		return err == nil && listed[l.topic][0].Offset >= least
	})
}

// offsets returns the offsets of the records that stay.
func (l *keyedLog) offsets(withMarkers bool) []int64 {
	all := slices.Collect(maps.Values(l.latest))
	if withMarkers {
		all = append(all, l.markers...)
	}
	slices.Sort(all)
	return slices.DeleteFunc(all, func(offset int64) bool { return offset < l.start })
}

// awaitAt waits until a mirror would get this log from a topic: the records that stay, and empty batches.
func (l *keyedLog) awaitAt(t *testing.T, address, topic string) {
	t.Helper()
	c := connect(t, address, kgo.ClientID(wire.MirrorClientID), kgo.MetadataMinAge(10*time.Millisecond))
	eventually(t, topic+" is compacted, and has empty batches", func() bool {
		topics, err := kadm.NewClient(c).ListTopics(t.Context(), topic)
		if err != nil || topics.Error() != nil {
			return false
		}
		var full, empty []int64
		for next := l.start; next < l.end; {
			h, err := fetchHeader(t.Context(), c, topics[topic], next)
			switch {
			case err != nil:
				return false
			case h.Count == 0:
				empty = append(empty, int64(h.BaseOffset))
			default:
				full = append(full, int64(h.BaseOffset))
			}
			next = int64(h.NextOffset())
		}
		return len(empty) > 0 && slices.Equal(full, l.offsets(true))
	})
}

// fetchHeader returns the header of the first batch that a client gets from an offset.
func fetchHeader(ctx context.Context, c *kgo.Client, topic kadm.TopicDetail, offset int64) (wirerecord.Header, error) {
	q, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	a, err := q.RequestWith(ctx, c.Broker(int(topic.Partitions[0].Leader)))
	if err != nil {
		return wirerecord.Header{}, err
	}
	return wirerecord.ParseHeader(a.Topics[0].Partitions[0].RecordBatches)
}
