package wire

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// fakeShares is a ShareBackend with three partitions. As soon as a request waits on all three partitions, some of them get records.
type fakeShares struct {
	filled       []int32 // partitions that get records
	denied       error   // error of ShareReader.Check as soon as a request waits on all three partitions
	parked       [3]Parking
	fetched      []int32 // partitions of all calls of ShareFetch
	acknowledged []int32 // partitions of all calls of ShareAcknowledge
}

func (s *fakeShares) ShareFetch(_ context.Context, q *ShareFetch) ShareFetched {
	s.fetched = append(s.fetched, q.Partition)
	if len(s.fetched) > len(s.parked) && slices.Contains(s.filled, q.Partition) {
		return ShareFetched{Acquired: []AcquiredRecords{{Deliveries: 1}}, Leader: NoHint}
	}
	s.parked[q.Partition].Enter(q.Await, 0)
	if len(s.fetched) == len(s.parked) {
		for _, p := range s.filled {
			s.parked[p].First()
		}
	}
	return ShareFetched{Leader: NoHint}
}

func (s *fakeShares) ShareAcknowledge(q *ShareAcknowledge) func(context.Context) error {
	s.acknowledged = append(s.acknowledged, q.Partition)
	return nil
}

func (*fakeShares) ShareLockDuration(GroupID) time.Duration { return time.Second }

// read runs a ShareReader that waits for up to a minute.
func (s *fakeShares) read(t *testing.T, stopping <-chan struct{}) (results []ShareResult, took time.Duration) {
	t.Helper()
	r := &ShareReader{Backend: s, Partitions: make([]TopicPartition, len(s.parked)), Check: func(TopicID) error {
		if len(s.fetched) < len(s.parked) {
			return nil
		}
		return s.denied
	}}
	for i := range r.Partitions {
		r.Partitions[i].Partition = int32(i)
	}
	began := time.Now()
	r.Run(t.Context(), time.Minute, time.Second, stopping)
	r.End()
	return r.Results, time.Since(began)
}

func TestShareReaderAsksOnlyPartitionsThatWokeIt(t *testing.T) {
	shares := &fakeShares{filled: []int32{1}}
	results, _ := shares.read(t, nil)
	if want := []int32{0, 1, 2, 1}; !slices.Equal(shares.fetched, want) {
		t.Errorf("partitions that the reader asked = %v, want %v", shares.fetched, want)
	}
	if len(results) != 1 || results[0].Index != 1 || len(shares.acknowledged) != 0 {
		t.Errorf("results = %+v, empty acknowledgements for partitions %v; want a result for partition 1, and no acknowledgement", results, shares.acknowledged)
	}
}

// A leader wakes only one of the members that wait. A reader that does not fetch the new records sends an empty
// acknowledgement, so that the leader wakes another member.
func TestShareReaderPassesOnWakeUpsThatItDoesNotUse(t *testing.T) {
	shares := &fakeShares{filled: []int32{0, 2}}
	results, _ := shares.read(t, nil)
	if len(results) != 1 || results[0].Index != 0 || !slices.Equal(shares.acknowledged, []int32{2}) {
		t.Errorf("results = %+v, empty acknowledgements for partitions %v; want a result for partition 0, and an acknowledgement for partition 2",
			results, shares.acknowledged)
	}
}

func TestShareReaderPassesOnWakeUpsAfterLossOfPermission(t *testing.T) {
	shares := &fakeShares{filled: []int32{0, 2}, denied: TopicAuthorizationFailed}
	results, _ := shares.read(t, nil)
	if len(results) != 2 || Code(results[0].Err) != TopicAuthorizationFailed || !slices.Equal(shares.acknowledged, []int32{0, 2}) {
		t.Errorf("results = %+v, empty acknowledgements for partitions %v; want TOPIC_AUTHORIZATION_FAILED and an acknowledgement for partitions 0 and 2",
			results, shares.acknowledged)
	}
}

func TestShareReaderWithoutRecordsWaitsUntilTimeLimitOrStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, took := new(fakeShares).read(t, nil); took != time.Minute {
			t.Errorf("wait = %s, want %s", took, time.Minute)
		}
		stopping := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(stopping) })
		if _, took := new(fakeShares).read(t, stopping); took != time.Second {
			t.Errorf("wait while the broker stops = %s, want %s", took, time.Second)
		}
	})
}
