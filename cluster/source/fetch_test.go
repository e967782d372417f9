package source_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/source"
	"github.com/troupe-mq/troupe/wire"
)

func fetch(t *testing.T, c *source.Client, fetches ...mirror.Fetch) []mirror.Fetched {
	return c.Fetch(t.Context(), 1, fetches, 0)
}

// outcomes returns each result as its error, or as "start-end" and its batches.
func outcomes(results []mirror.Fetched) (texts []string) {
	for _, r := range results {
		if r.Err != nil {
			texts = append(texts, r.Err.Error())
		} else {
			texts = append(texts, fmt.Sprintf("%d-%d%s", r.Start, r.End, r.Batches))
		}
	}
	return texts
}

// fetches returns each request as "session/epoch partition@offset -[forgotten]".
func (m *mock) fetches() string {
	var texts []string
	for _, q := range received[*kmsg.FetchRequest](m) {
		text := fmt.Sprintf("%d/%d", q.SessionID, q.SessionEpoch)
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				text += fmt.Sprintf(" %d@%d", p.Partition, p.FetchOffset)
			}
		}
		for _, t := range q.ForgottenTopics {
			text += fmt.Sprint(" -", t.Partitions)
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

func TestSessionNamesOnlyChangesAndFillsOmittedPartitions(t *testing.T) {
	for _, versions := range []*kversion.Versions{kversion.Stable(), kversion.V2_8_0()} {
		m, c := startMock(t, versions)
		expect(t, "first results", outcomes(fetch(t, c, at(0, 2), at(1, 9))), "[2-9batch 2-9]")
		expect(t, "results in another order", outcomes(fetch(t, c, at(1, 9), at(0, 5))), "[2-9 2-9batch]")
		expect(t, "idle result", outcomes(fetch(t, c, at(1, 9))), "[2-9]")
		fetch(t, c, at(0, 5), at(1, 9))
		expect(t, "requests", m.fetches(), "0/0 0@2 1@9, 77/1 0@5, 77/2 -[0], 77/3 0@5")
	}
}

func TestLostSessionIsReplacedWithinOneCall(t *testing.T) {
	for _, code := range []wire.ErrorCode{wire.FetchSessionIDNotFound, wire.InvalidFetchSessionEpoch, wire.FetchSessionTopicIDError} {
		m, c := startMock(t, kversion.Stable())
		edit(m, func(q *kmsg.FetchRequest, a *kmsg.FetchResponse) {
			if q.SessionEpoch > 0 {
				a.ErrorCode, a.SessionID, a.Topics = int16(code), 0, nil
			}
		})
		fetch(t, c, at(0, 9), at(1, 2))
		expect(t, "results", outcomes(fetch(t, c, at(0, 9), at(1, 5))), "[2-9 2-9batch]")
		expect(t, "requests", m.fetches(), "0/0 0@9 1@2, 77/1 1@5, 77/0 0@9 1@5")
	}
}

func TestPartitionsTakeTurnsWithoutSession(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	edit(m, func(_ *kmsg.FetchRequest, a *kmsg.FetchResponse) {
		a.SessionID, a.Topics[0].Partitions[1].RecordBatches = 0, nil
	})
	for _, want := range []string{"[2-9batch 2-9]", "[2-9 2-9batch]", "[2-9batch 2-9]"} {
		expect(t, "results", outcomes(fetch(t, c, at(0, 2), at(1, 2))), want)
	}
}

func TestThrottledAnswerDoesNotCountAsCaughtUp(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	fetch(t, c, at(0, 9))
	edit(m, func(_ *kmsg.FetchRequest, a *kmsg.FetchResponse) { a.ThrottleMillis, a.Topics = 1, nil })
	expectError(t, "a throttled fetch", fetch(t, c, at(0, 9))[0].Err, source.ErrThrottled)
}

func TestNewPartitionThatFullAnswerOmitsGetsItsOffsets(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	edit(m, func(q *kmsg.FetchRequest, a *kmsg.FetchResponse) {
		if q.SessionEpoch == 1 {
			a.Topics[0].Partitions = a.Topics[0].Partitions[:1]
		}
	})
	fetch(t, c, at(0, 2))
	expect(t, "results", outcomes(fetch(t, c, at(0, 5), at(1, 9))), "[2-9batch 2-9]")
	fetch(t, c, at(0, 9), at(1, 9))
	expect(t, "requests", m.fetches(), "0/0 0@2, 77/1 0@5 1@9, 0/-1 1@9, 77/2 0@9")
}

func TestEachPartitionLearnsOfNewConnection(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	must(c.Survey(t.Context(), everything, false))
	fetch(t, c, at(0, 2), at(1, 2))
	fetch(t, c, at(0, 3))
	m.disconnect()
	expectError(t, "a fetch over the broken connection", fetch(t, c, at(0, 4))[0].Err, wire.NetworkException)
	expectError(t, "the first fetch over the new one", fetch(t, c, at(0, 4))[0].Err, source.ErrReconnected)
	expect(t, "results once partition 1 returns", outcomes(fetch(t, c, at(0, 4), at(1, 3))), "[2-9batch "+source.ErrReconnected.Error()+"]")
	expect(t, "later results", outcomes(fetch(t, c, at(0, 5), at(1, 2))), "[2-9batch 2-9batch]")
}

func TestAnswersByNameAreRefusedFromAnotherTopicOrCluster(t *testing.T) {
	for want, change := range map[error]func(*kmsg.MetadataRequest, *kmsg.MetadataResponse){
		wire.InconsistentTopicID:   func(_ *kmsg.MetadataRequest, a *kmsg.MetadataResponse) { a.Topics[0].TopicID[0]++ },
		wire.InconsistentClusterID: func(_ *kmsg.MetadataRequest, a *kmsg.MetadataResponse) { a.ClusterID = new("other") },
	} {
		m, c := startMock(t, kversion.V2_8_0())
		must(c.Survey(t.Context(), everything, false))
		edit(m, change)
		expectError(t, "Fetch", fetch(t, c, at(0, 2))[0].Err, want)
		expectError(t, "Bounds", c.Bounds(t.Context(), []mirror.Place{at(0, 2).Place})[0].Err, want)
	}
}

func TestWrongEntryOfFetchFailsOnlyItsPartition(t *testing.T) {
	for want, change := range map[error]func(*kmsg.FetchResponseTopic){
		source.ErrOmitted:    func(t *kmsg.FetchResponseTopic) { t.Partitions[0].Partition = -8 },
		source.ErrRepeated:   func(t *kmsg.FetchResponseTopic) { t.Partitions = append(t.Partitions, t.Partitions[0]) },
		source.ErrImpossible: func(t *kmsg.FetchResponseTopic) { t.Partitions[0].LogStartOffset = 10 },
		source.ErrRedirected: func(t *kmsg.FetchResponseTopic) { t.Partitions[0].PreferredReadReplica = 2 },
	} {
		m, c := startMock(t, kversion.Stable())
		edit(m, func(_ *kmsg.FetchRequest, a *kmsg.FetchResponse) { change(&a.Topics[0]) })
		expect(t, "results", outcomes(fetch(t, c, at(0, 2), at(1, 2))), "["+want.Error()+" 2-9batch]")
	}
}
