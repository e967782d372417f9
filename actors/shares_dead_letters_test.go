package actors

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// deadLetters returns the records in the first partition of the topic dlq.jobs as text, in order. It returns nil if this
// broker does not lead the partition.
func (c *testBroker) deadLetters() (found []string) {
	c.t.Helper()
	topic, _ := c.View().Topic("dlq.jobs")
	for next := wire.Offset(0); ; { // a fetch returns records of one segment
		fetched := c.Fetch(&wire.Fetch{Topic: topic.ID, FetchOffset: next, CurrentEpoch: wire.NoEpoch, LastFetchedEpoch: wire.NoEpoch, MaxBytes: 1 << 20, AtLeastOne: true})
		rest := make([]byte, fetched.Records.Length)
		if len(rest) == 0 {
			return found
		}
		err := fetched.Records.ReadInto(rest)
		fetched.Records.Release()
		for err == nil && len(rest) > 0 {
			var h record.Header
			var batch []byte
			if h, batch, rest, err = record.Next(rest); err != nil {
				break
			}
			next = h.NextOffset()
			err = record.Iterate(batch, record.DefaultMaxDecompressed, func(r record.Record) error {
				text := fmt.Sprintf("%s=%s", r.Key, r.Value)
				for _, h := range r.Headers {
					text += fmt.Sprintf(" %s=%s", h.Key, h.Value)
				}
				found = append(found, text)
				return nil
			})
		}
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *testBroker) wantDeadLetters(what string, want ...string) {
	c.t.Helper()
	if got := c.deadLetters(); !slices.Equal(got, want) {
		c.t.Errorf("dead letters %s =\n%q, want\n%q", what, got, want)
	}
}

// deadLetter returns the headers of a dead letter from the topic "jobs".
func deadLetter(offset, deliveries int, message string) string {
	return fmt.Sprintf(" __dlq.errors.topic=jobs __dlq.errors.partition=0 __dlq.errors.offset=%d __dlq.errors.group=workers __dlq.errors.delivery.count=%d __dlq.errors.message=%s",
		offset, deliveries, message)
}

const (
	rejected  = "Offset rejected by client."
	exhausted = "Offset delivery count exceeded the threshold."
)

func TestRecordsThatAGroupCannotProcessGoToTheDeadLetterTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		c.configureGroup("workers", "share.delivery.count.limit", "2")
		c.configureGroup("workers", "errors.deadletterqueue.topic.name", "dlq.jobs")
		c.alter(wire.ConfigResource{Type: wire.ConfigBroker}, "errors.deadletterqueue.auto.create.topics.enable=true")
		var b record.Builder
		b.Reset(record.Zstd, 0, false)
		for i := range 6 {
			b.Append(time.Now().UnixMilli(), fmt.Appendf(nil, "key %d", i), fmt.Appendf(nil, "value %d", i), []record.RecordHeader{
				{Key: "trace", Value: []byte("t")}, {Key: "__dlq.errors.offset", Value: []byte("77")},
			})
		}
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, b.Finish(-1, -1, -1))
		a := joinShare(t, "workers", "a", always(&c))
		wantTaken(t, "records of the member", a.take(6), 1, 0, 5)
		a.mustAcknowledge(wire.AcknowledgeReject, 1, 1)
		time.Sleep(2 * time.Second) // virtual time
		c.wantDeadLetters("without the data of the records", "="+deadLetter(1, 1, rejected))

		c.configureGroup("workers", "errors.deadletterqueue.copy.record.enable", "true")
		a.mustAcknowledge(wire.AcknowledgeAccept, 0, 0)
		a.mustAcknowledge(wire.AcknowledgeReject, 3, 3)
		a.mustAcknowledge(wire.AcknowledgeAccept, 4, 5)
		a.mustAcknowledge(wire.AcknowledgeRelease, 2, 2)
		wantTaken(t, "released record", a.take(6), 2, 2, 2)
		a.mustAcknowledge(wire.AcknowledgeRelease, 2, 2)
		time.Sleep(2 * time.Second) // virtual time
		c.wantDeadLetters("with the data of the records", "="+deadLetter(1, 1, rejected),
			"key 3=value 3"+deadLetter(3, 1, rejected)+" trace=t", "key 2=value 2"+deadLetter(2, 2, exhausted)+" trace=t")
		c.wantProgress(wire.SharedPartition{Topic: "jobs", StartOffset: 6, EndOffset: 6, Dead: 3})
		if created, _ := c.DescribeConfigs(wire.ConfigResource{Type: wire.ConfigTopic, Name: "dlq.jobs"}); !slices.ContainsFunc(created, func(e wire.ConfigEntry) bool {
			return e.Name == "errors.deadletterqueue.group.enable" && e.Value != nil && *e.Value == "true"
		}) {
			t.Errorf("configuration of the created topic = %+v, want errors.deadletterqueue.group.enable=true", created)
		}
	})
}

func (c *testBroker) wantProgress(want wire.SharedPartition) {
	c.t.Helper()
	if got, err := c.Forwarder().ShareProgress(c.t.Context(), "workers"); err != nil || len(got) != 1 || got[0] != want {
		c.t.Errorf("progress = %+v, %v, want %+v", got, err, want)
	}
}

func TestDeadLettersWaitUntilTheTopicAcceptsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t, crashfs.New())
		defer c.end()
		topic := c.topic("jobs", 1)
		c.fromStart("workers")
		c.configureGroup("workers", "errors.deadletterqueue.topic.name", "dlq.jobs")
		var r replies
		c.produce(&r, 1, topic, wire.AcksAll, recordsOf(10, wire.NoProducer, 0))
		a := joinShare(t, "workers", "a", always(&c))
		a.take(10)
		a.mustAcknowledge(wire.AcknowledgeReject, 0, 0)
		time.Sleep(time.Minute) // virtual time, without the topic
		c.topic("dlq.jobs", 1)
		time.Sleep(time.Minute) // virtual time, while the topic does not accept dead letters
		c.wantDeadLetters("in a topic that does not accept them")
		c.wantProgress(wire.SharedPartition{Topic: "jobs", EndOffset: 10, Lag: 9, Again: 9, Dead: 1, Oldest: c.oldest()})
		c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "dlq.jobs"}, "errors.deadletterqueue.group.enable=true")
		time.Sleep(time.Minute) // virtual time
		c.wantDeadLetters("after the topic accepts them", "="+deadLetter(0, 1, rejected))

		c.alter(wire.ConfigResource{Type: wire.ConfigTopic, Name: "dlq.jobs"}, "errors.deadletterqueue.group.enable=false")
		a.take(10)
		a.mustAcknowledge(wire.AcknowledgeReject, 1, 1)
		time.Sleep(10 * time.Minute) // virtual time
		c.wantProgress(wire.SharedPartition{Topic: "jobs", StartOffset: 2, EndOffset: 10, Lag: 8, Again: 8, Dead: 2, Oldest: c.oldest()})
	})
}

// oldest returns the age of the oldest record that the group has not processed.
func (c *testBroker) oldest() time.Duration {
	c.t.Helper()
	all, err := c.Forwarder().ShareProgress(c.t.Context(), "workers")
	if err != nil {
		c.t.Fatal(err)
	}
	return all[0].Oldest
}

// Each broker fails in turn. These brokers include the leader of the partition, the leader of the dead letter topic, and the
// broker that stores the progress of the group.
func TestNoDeadLetterIsLostWhenBrokersFail(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, func(t *testing.T) {
		cl := startCluster(t, 3)
		defer cl.end()
		yes := "true"
		created := cl.any().CreateTopics(t.Context(), []wire.NewTopic{
			{Name: "jobs", Partitions: 1, ReplicationFactor: 3},
			{Name: "dlq.jobs", Partitions: 1, ReplicationFactor: 3, Configs: []wire.ConfigValue{{Name: "errors.deadletterqueue.group.enable", Value: &yes}}},
		}, false)
		if created[0].Err != nil || created[1].Err != nil {
			t.Fatal(created)
		}
		cl.awaitTopic("dlq.jobs")
		cl.awaitVoters(1, 2, 3)
		cl.any().fromStart("workers")
		cl.any().configureGroup("workers", "errors.deadletterqueue.topic.name", "dlq.jobs")
		const records = 30
		done := make(chan wire.ProduceReply, 1)
		cl.any().Forwarder().Produce(&wire.Produce{
			Topic: created[0].ID, Acks: wire.AcksAll, Batches: recordsOf(records, wire.NoProducer, 0), Done: produceDone(done), Deadline: time.Now().Add(time.Minute),
		})
		if reply := <-done; reply.Err != nil {
			t.Fatal(reply.Err)
		}
		member := joinShare(t, "workers", "a", cl.memberOrAny)
		dead := make(map[wire.Offset]bool)
		for round := 0; len(dead) < records; round++ {
			if round == 50 {
				t.Fatalf("records rejected after %d rounds = %d, want %d", round, len(dead), records)
			}
			for offset := range member.take(5) {
				if member.acknowledge(wire.AcknowledgeReject, offset, offset) == nil {
					dead[offset] = true
				}
			}
			if round%2 == 1 {
				down := wire.BrokerID(1 + round/2%3)
				cl.kill(down)
				time.Sleep(5 * time.Second) // virtual time
				cl.start(down)
				cl.awaitReady()
				cl.awaitVoters(1, 2, 3)
			}
		}
		cl.awaitAtMost(2*time.Minute, "every rejected record is in the dead letter topic", func() bool {
			// A new leader copies dead letters only after a ShareFetch.
			member.leader().ShareFetch(t.Context(), &wire.ShareFetch{ShareKey: member.key, Member: member.member, Records: 1, MaxBytes: 1})
			described, _ := cl.any().View().Topic("dlq.jobs")
			state, _ := cl.any().View().Partition(described.ID, 0)
			found := cl.memberOrAny(state.Leader).deadLetters()
			for offset := range dead {
				if !slices.ContainsFunc(found, func(s string) bool { return strings.Contains(s, fmt.Sprintf("__dlq.errors.offset=%d ", offset)) }) {
					return false
				}
			}
			return true
		})
	})
}
