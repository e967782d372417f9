package kafka

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/troupe-mq/troupe/wire"
)

// shareFetchOf returns a request that reads one partition, for member "m" of group "g".
func shareFetchOf(epoch int32, topic wire.TopicID, acks ...kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) *kmsg.ShareFetchRequest {
	q := kmsg.NewPtrShareFetchRequest()
	q.GroupID, q.MemberID, q.ShareSessionEpoch = kmsg.StringPtr("g"), kmsg.StringPtr("m"), epoch
	q.MaxRecords, q.MaxBytes, q.BatchSize = 100, 1<<20, 100
	p := kmsg.NewShareFetchRequestTopicPartition()
	p.AcknowledgementBatches = acks
	t := kmsg.NewShareFetchRequestTopic()
	t.TopicID, t.Partitions = topic, []kmsg.ShareFetchRequestTopicPartition{p}
	q.Topics = append(q.Topics, t)
	return q
}

func TestShareFetchReturnsAcquiredRecords(t *testing.T) {
	backend, orders := fakeBroker()
	records := []wire.AcquiredRecords{{First: 3, Last: 5, Deliveries: 2}}
	backend.shares.fetch = func(*wire.ShareFetch) wire.ShareFetched {
		return wire.ShareFetched{Acquired: records, Leader: wire.NoHint}
	}
	client := start(t, backend).dial(t)
	for version := int16(1); version <= 2; version++ {
		a := askAt[*kmsg.ShareFetchResponse](client, shareFetchOf(0, orders.ID), version)
		if a.ErrorCode != 0 || len(a.Topics) != 1 || a.AcquisitionLockTimeoutMillis != 30_000 {
			t.Fatalf("version %d: response = %+v, want one topic", version, a)
		}
		p := a.Topics[0].Partitions[0]
		if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 || len(p.AcquiredRecords) != 1 || p.AcquiredRecords[0].LastOffset != 5 || p.AcquiredRecords[0].DeliveryCount != 2 {
			t.Errorf("version %d: partition = %+v, want the acquired records %+v", version, p, records)
		}
	}
}

func TestLeaderWithoutLeaseDoesNotNameItselfToShareGroup(t *testing.T) {
	backend, orders := fakeBroker()
	backend.shares.fetch = func(*wire.ShareFetch) wire.ShareFetched {
		return wire.ShareFetched{Err: wire.NotLeaderOrFollower, Leader: wire.NoHint}
	}
	a := askAt[*kmsg.ShareFetchResponse](start(t, backend).dial(t), shareFetchOf(0, orders.ID), 1)
	if p := a.Topics[0].Partitions[0]; p.ErrorCode != int16(wire.NotLeaderOrFollower) || p.CurrentLeader.LeaderID != -1 {
		t.Errorf("partition = %+v, want NOT_LEADER_OR_FOLLOWER without a leader", p)
	}
}

func TestShareSessionChecksEpochs(t *testing.T) {
	backend, orders := fakeBroker()
	h := start(t, backend, func(c *Config) { c.MaxShareSessions = 1 })
	client := h.dial(t)
	accept := kmsg.NewShareFetchRequestTopicPartitionAcknowledgementBatch()
	accept.LastOffset, accept.AcknowledgeTypes = 9, []int8{1}
	for _, step := range []struct {
		what string
		q    *kmsg.ShareFetchRequest
		want wire.ErrorCode
	}{
		{"a session that does not exist", shareFetchOf(1, orders.ID), wire.ShareSessionNotFound},
		{"acknowledgements in the first request", shareFetchOf(0, orders.ID, accept), wire.InvalidRequest},
		{"the first request", shareFetchOf(0, orders.ID), wire.None},
		{"a wrong epoch", shareFetchOf(2, orders.ID), wire.InvalidShareSessionEpoch},
		{"the next request", shareFetchOf(1, orders.ID, accept), wire.None},
		{"the last request", shareFetchOf(-1, orders.ID), wire.None},
		{"a request after the end", shareFetchOf(2, orders.ID), wire.ShareSessionNotFound},
	} {
		wantCode(t, step.what, askAt[*kmsg.ShareFetchResponse](client, step.q, 2).ErrorCode, step.want)
	}
	backend.mu.Lock()
	defer backend.mu.Unlock()
	if got := backend.shares.acknowledged; len(got) != 2 || got[0].Release || got[0].List[0].Last != 9 || !got[1].Release {
		t.Errorf("acknowledgements = %+v, want one for the records up to offset 9, and the release of all other records at the end of the session", got)
	}
}

func TestShareSessionEndsWithItsConnection(t *testing.T) {
	backend, orders := fakeBroker()
	h := start(t, backend, func(c *Config) { c.MaxShareSessions = 1 })
	first := h.dial(t)
	wantCode(t, "the first consumer", askAt[*kmsg.ShareFetchResponse](first, shareFetchOf(0, orders.ID), 2).ErrorCode, wire.None)
	second, q := h.dial(t), shareFetchOf(0, orders.ID)
	q.MemberID = kmsg.StringPtr("n")
	wantCode(t, "a consumer above the limit", askAt[*kmsg.ShareFetchResponse](second, q, 2).ErrorCode, wire.ShareSessionLimitReached)
	_ = first.net.Close()
	for deadline := time.Now().Add(10 * time.Second); ; {
		backend.mu.Lock()
		released := slices.ContainsFunc(backend.shares.acknowledged, func(a wire.ShareAcknowledge) bool { return a.Release && a.Member == "m" })
		backend.mu.Unlock()
		if released {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the records of a disconnected consumer were not released")
		}
		time.Sleep(time.Millisecond)
	}
	wantCode(t, "the second consumer", askAt[*kmsg.ShareFetchResponse](second, q, 2).ErrorCode, wire.None)
}

func TestShareRequestsAreRefusedUntilUpgradeIsFinished(t *testing.T) {
	backend, orders := fakeBroker()
	backend.view.noTransactions = true
	client := start(t, backend).dial(t)
	wantCode(t, "ShareFetch", askAt[*kmsg.ShareFetchResponse](client, shareFetchOf(0, orders.ID), 2).ErrorCode, wire.UnsupportedVersion)
	q := kmsg.NewPtrShareGroupHeartbeatRequest()
	q.GroupID, q.MemberID, q.SubscribedTopicNames = "g", "m", []string{"orders"}
	wantCode(t, "ShareGroupHeartbeat", askAt[*kmsg.ShareGroupHeartbeatResponse](client, q, 1).ErrorCode, wire.UnsupportedVersion)
}

// commitSync of the Java client sends a ShareAcknowledge, which takes a session epoch, too. All partitions have a backlog,
// except those in the list "idle".
func TestShareFetchServesPartitionsInTurn(t *testing.T) {
	for name, c := range map[string]struct {
		commits int // number of ShareAcknowledge requests after each fetch
		idle    []int32
		want    []int32
	}{
		"without commits":         {want: []int32{0, 1, 2, 3, 0, 1}},
		"one commit after each":   {commits: 1, want: []int32{0, 1, 2, 3, 0, 1}},
		"three commits":           {commits: 3, want: []int32{0, 1, 2, 3, 0, 1}},
		"two partitions are idle": {idle: []int32{1, 2}, want: []int32{0, 3, 0, 3, 0, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			backend, _ := fakeBroker()
			jobs := backend.create("jobs", 4)
			backend.shares.fetch = func(q *wire.ShareFetch) wire.ShareFetched {
				if slices.Contains(c.idle, q.Partition) {
					return wire.ShareFetched{Leader: wire.NoHint}
				}
				return wire.ShareFetched{Acquired: []wire.AcquiredRecords{{Deliveries: 1}}, Leader: wire.NoHint}
			}
			client := start(t, backend).dial(t)
			var served []int32
			for epoch := int32(0); len(served) < len(c.want); {
				q := shareFetchOf(epoch, jobs.ID)
				q.Topics[0].Partitions = []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}, {Partition: 1}, {Partition: 2}, {Partition: 3}}
				a := askAt[*kmsg.ShareFetchResponse](client, q, 2)
				if a.ErrorCode != 0 || len(a.Topics) != 1 {
					t.Fatalf("response = %+v, want the records of one partition", a)
				}
				served, epoch = append(served, a.Topics[0].Partitions[0].Partition), epoch+1
				for range c.commits {
					commit := kmsg.NewPtrShareAcknowledgeRequest()
					commit.GroupID, commit.MemberID, commit.ShareSessionEpoch = q.GroupID, q.MemberID, epoch
					wantCode(t, "ShareAcknowledge", askAt[*kmsg.ShareAcknowledgeResponse](client, commit, 2).ErrorCode, wire.None)
					epoch++
				}
			}
			if !slices.Equal(served, c.want) {
				t.Errorf("partitions that returned records = %v, want %v", served, c.want)
			}
		})
	}
}
