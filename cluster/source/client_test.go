package source_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/source"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/slow"
)

// The mock fails the test at a request that writes. This test makes sure that it gets every kind of request.
func TestClientSendsNoRequestThatWrites(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	must(c.Survey(t.Context(), everything, true))
	config := wire.MirrorConfig{Topics: []string{"orders", "absent"}, Groups: []string{"absent"}, ACLs: true, Quotas: true}
	expect(t, "missing permissions", must(c.Missing(t.Context(), &mirror.Mirror{MirrorConfig: config})), "[]")
	expect(t, "searches for a coordinator, which create a topic", len(received[*kmsg.FindCoordinatorRequest](m)), "0")
	c.Bounds(t.Context(), []mirror.Place{at(0, 2).Place})
	fetch(t, c, at(0, 2))
	c.Offsets(t.Context(), must(c.Groups(t.Context())), true)
	must(c.Users(t.Context()))
	c.Close()
	expectError(t, "a fetch after Close", fetch(t, c, at(0, 2))[0].Err, source.ErrClosed)
	for _, key := range readingKeys {
		if !slices.ContainsFunc(received[kmsg.Request](m), func(q kmsg.Request) bool { return q.Key() == key.Int16() }) {
			t.Errorf("the source has got no %s, want one", key.Name())
		}
	}
}

func TestSourceWithoutTopicIDsIsRefused(t *testing.T) {
	_, c := startMock(t, kversion.V2_7_0())
	_, err := c.Survey(t.Context(), everything, false)
	expectText(t, "Survey", err, "Kafka 2.8")
}

func TestWrongMetadataDoesNotLookLikeDeletion(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	for i, test := range []struct {
		want   error
		change func(*kmsg.MetadataResponse)
	}{
		{source.ErrNoTopicIDs, func(a *kmsg.MetadataResponse) { a.Topics[0].TopicID = wire.TopicID{} }},
		{source.ErrRepeated, func(a *kmsg.MetadataResponse) { a.Topics = append(a.Topics, a.Topics[0]) }},
		{source.ErrOmitted, func(a *kmsg.MetadataResponse) { a.Topics[0].Partitions = nil }},
		{source.ErrImpossible, func(a *kmsg.MetadataResponse) { a.Topics[0].Partitions[0].Partition = -1 }},
		{source.ErrImpossible, func(a *kmsg.MetadataResponse) { a.Topics[0].Partitions[0].Partition = 1 }},
		{source.ErrImpossible, func(a *kmsg.MetadataResponse) { a.Topics[0].Partitions[0].Partition = 2 }},
		{source.ErrImpossible, func(a *kmsg.MetadataResponse) { a.Brokers = slices.Repeat(a.Brokers, source.MaxBrokers+1) }},
		{wire.BrokerNotAvailable, func(a *kmsg.MetadataResponse) { a.Brokers, a.Topics = nil, nil }},
	} {
		edit(m, func(_ *kmsg.MetadataRequest, a *kmsg.MetadataResponse) { test.change(a) })
		s, err := c.Survey(t.Context(), everything, true)
		if err == nil {
			_, err = s.Find("orders", ordersID)
		}
		expectError(t, fmt.Sprint("case ", i), err, test.want)
	}
}

func TestWrongEntryOfBoundsFailsOnlyItsPartition(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	for want, change := range map[error]func(*kmsg.ListOffsetsResponseTopic){
		source.ErrOmitted:    func(t *kmsg.ListOffsetsResponseTopic) { t.Partitions = t.Partitions[1:] },
		source.ErrRepeated:   func(t *kmsg.ListOffsetsResponseTopic) { t.Partitions = append(t.Partitions, t.Partitions[0]) },
		source.ErrImpossible: func(t *kmsg.ListOffsetsResponseTopic) { t.Partitions[0].Offset = 10 - t.Partitions[0].Offset },
	} {
		edit(m, func(_ *kmsg.ListOffsetsRequest, a *kmsg.ListOffsetsResponse) { change(&a.Topics[0]) })
		bounds := c.Bounds(t.Context(), []mirror.Place{at(1, 0).Place, at(0, 0).Place})
		expect(t, "bounds", bounds, "[{2 9 9 <nil>} {0 0 0 "+want.Error()+"}]")
	}
}

func TestOffsetsOfManyGroupsAreReadFromOldAndNewSources(t *testing.T) {
	for _, versions := range []*kversion.Versions{kversion.Stable(), kversion.V2_8_0()} {
		_, c := startMock(t, versions)
		ids := must(c.Groups(t.Context()))
		expect(t, "groups", ids, "[g- g-consumer g-streams]")
		for i := range source.GroupsPerRequest {
			ids = append(ids, wire.GroupID(fmt.Sprint(i)))
		}
		groups := c.Offsets(t.Context(), ids, false)
		for i, id := range ids {
			if g := groups[i]; g.ID != id || g.Err != nil || len(g.Offsets) != 1 || g.Offsets[0].Metadata != string(id) {
				t.Fatalf("group %s = %+v, want its own offset", id, g)
			}
		}
	}
}

func TestUnstableAndOmittedOffsetsAreReported(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	edit(m, func(q *kmsg.OffsetFetchRequest, a *kmsg.OffsetFetchResponse) {
		if a.Groups = a.Groups[:1]; q.RequireStable {
			a.Groups[0].Topics[0].Partitions[0].ErrorCode = int16(wire.UnstableOffsetCommit)
		}
	})
	groups := c.Offsets(t.Context(), []wire.GroupID{"a", "b"}, true)
	expect(t, "numbers of stable and unstable offsets", []int{len(groups[0].Offsets), len(groups[0].Unstable)}, "[0 1]")
	expectError(t, "the omitted group", groups[1].Err, source.ErrOmitted)
}

func TestOffsetsAndACLsComeOnlyFromSurveyedCluster(t *testing.T) {
	m, c := startMock(t, kversion.Stable())
	must(c.Survey(t.Context(), everything, false))
	edit(m, func(_ *kmsg.MetadataRequest, a *kmsg.MetadataResponse) { a.ClusterID = new("other") })
	_, err := c.ACLs(t.Context())
	expectError(t, "ACLs", err, wire.InconsistentClusterID)
	expectError(t, "Offsets", c.Offsets(t.Context(), []wire.GroupID{"a"}, false)[0].Err, wire.InconsistentClusterID)
	expect(t, "cluster of the next survey", must(c.Survey(t.Context(), everything, false)).ClusterID, "other")
}

func TestClientWithClusterIDNeverTurnsToAnotherCluster(t *testing.T) {
	_, c := startMock(t, kversion.Stable())
	c.ClusterID = "expected"
	_, err := c.Survey(t.Context(), everything, false)
	expectError(t, "Survey", err, wire.InconsistentClusterID)
	expectError(t, "Offsets", c.Offsets(t.Context(), []wire.GroupID{"a"}, false)[0].Err, wire.InconsistentClusterID)
}

func TestSilentSourceIsNamedWhenCallerGivesUp(t *testing.T) {
	address := listen(t).Addr().String()
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := open(t, wire.MirrorLogin{}, address).Survey(ctx, everything, false)
	expectText(t, "Survey", err, "the source at "+address+" does not answer")
}

func TestSilentOrDeadBrokerFailsOnlyItsOwnShare(t *testing.T) {
	slow.Test(t)
	m, c := startMock(t, kversion.Stable())
	other := listen(t)
	edit(m, func(_ *kmsg.MetadataRequest, a *kmsg.MetadataResponse) {
		a.Brokers, a.Topics[0].Partitions[1].Leader = append(a.Brokers, brokerAt(2, other)), 2
	})
	for range 3 { // each broker is the first one once
		must(c.Survey(t.Context(), everything, false))
	}
	partitions := must(c.Survey(t.Context(), everything, true)).Topics[0].Partitions
	expect(t, "bounds at the live broker", partitions[0].Bounds, "{2 9 9 <nil>}")
	expectText(t, "the bounds at the silent broker", partitions[1].Err, "advertised.listeners")

	other.Close()
	ids, err := c.Groups(t.Context())
	expect(t, "groups of the live broker", ids, "[g- g-consumer g-streams]")
	expectText(t, "Groups", err, other.Addr().String())
	expectText(t, "Fetch", c.Fetch(t.Context(), 2, []mirror.Fetch{at(1, 2)}, 0)[0].Err, "cannot connect")
}

func TestLargestBatchOfKafkaIsRead(t *testing.T) {
	slow.Test(t)
	m, c := startMock(t, kversion.Stable())
	edit(m, func(_ *kmsg.FetchRequest, a *kmsg.FetchResponse) {
		a.Topics[0].Partitions[0].RecordBatches = make([]byte, 100<<20)
	})
	expect(t, "MiB of the batch", len(fetch(t, c, at(0, 2))[0].Batches)>>20, "100")
}

// distantConn delays each request by a second.
type distantConn struct{ net.Conn }

func (c distantConn) Write(b []byte) (int, error) {
	time.Sleep(time.Second)
	return c.Conn.Write(b)
}

func TestEachAnswerOfSourceCountsAsProgress(t *testing.T) {
	listener := listen(t) // only for its address
	synctest.Test(t, func(t *testing.T) {
		m := &mock{t: t, listener: listener, versions: kversion.V2_8_0()} // needs two requests for each group
		c := open(t, wire.MirrorLogin{}, listener.Addr().String())
		c.Dial = func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go m.serve(far)
			return distantConn{near}, nil
		}
		ctx, cancel := wire.WithPatience(t.Context(), 5*time.Second)
		defer cancel()
		for _, g := range c.Offsets(ctx, []wire.GroupID{"a", "b", "c", "d", "e"}, false) {
			expectError(t, "offsets of group "+string(g.ID), g.Err, nil)
		}
	})
}
