package actors

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// clusterSource lets a mirror follow broker 1 of another test cluster, without sockets.
type clusterSource struct {
	cluster atomic.Pointer[cluster] // nil while the source does not answer
	stalled atomic.Bool             // fetches fail

	perGroup atomic.Int64 // time that the offsets of one group take, in nanoseconds

	invalidACL    atomic.Bool // the source has an ACL that Troupe refuses
	largeMetadata atomic.Bool // offsets have more metadata than a coordinator accepts
	oldFormat     atomic.Bool // answers begin with a batch of format 1
}

var errSourceDown = errors.New("connection refused")

func (s *clusterSource) broker() *testBroker {
	cl := s.cluster.Load()
	if cl == nil {
		return nil
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.members[1]
}

func (s *clusterSource) Survey(ctx context.Context, selects func(string) bool, _ bool) (*mirror.Survey, error) {
	b := s.broker()
	if b == nil {
		return nil, errSourceDown
	}
	image := b.sys.Image.Load()
	survey := &mirror.Survey{ClusterID: image.ClusterID()}
	for _, name := range image.TopicNames() {
		if !selects(name) {
			continue
		}
		topic, _ := image.Topic(name)
		t := mirror.SourceTopic{Name: name, ID: topic.ID, Settings: make(map[string]string)}
		for _, e := range image.TopicConfigEntries(name) {
			if e.Value != nil {
				t.Settings[e.Name] = *e.Value
			}
			if e.Source == wire.SourceDynamicTopic {
				t.Own = append(t.Own, e.Name)
			}
		}
		for n := range topic.Partitions {
			p, _ := image.Partition(topic.ID, n)
			place := mirror.Place{ID: topic.ID, Partition: n, Leader: wire.LeaderHint{Broker: p.Leader, LeaderEpoch: p.LeaderEpoch}}
			t.Partitions = append(t.Partitions, mirror.SourcePartition{Leader: place.Leader, Bounds: s.Bounds(ctx, []mirror.Place{place})[0]})
		}
		survey.Topics = append(survey.Topics, t)
	}
	return survey, nil
}

func (s *clusterSource) Bounds(_ context.Context, places []mirror.Place) []mirror.Bounds {
	bounds := make([]mirror.Bounds, len(places))
	for i, p := range places {
		b := &bounds[i]
		list := func(timestamp int64, isolation wire.IsolationLevel) wire.Offset {
			listed := wire.ListedOffset{Err: errSourceDown}
			if broker := s.broker(); broker != nil {
				listed = broker.ListOffsets(&wire.ListOffsets{
					Topic: p.ID, Partition: p.Partition, CurrentEpoch: p.Leader.LeaderEpoch, Timestamp: timestamp, Isolation: isolation,
				})
			}
			b.Err = cmp.Or(b.Err, listed.Err)
			return listed.Offset
		}
		b.Start, b.LastStable = list(wire.EarliestTimestamp, wire.ReadUncommitted), list(wire.LatestTimestamp, wire.ReadCommitted)
		b.End = list(wire.LatestTimestamp, wire.ReadUncommitted)
	}
	return bounds
}

func (s *clusterSource) Fetch(_ context.Context, _ wire.BrokerID, fetches []mirror.Fetch, wait time.Duration) []mirror.Fetched {
	time.Sleep(wait / 5) // virtual time
	answers := make([]mirror.Fetched, len(fetches))
	for i, f := range fetches {
		b := s.broker()
		if b == nil || s.stalled.Load() {
			answers[i].Err = errSourceDown
			continue
		}
		got := b.Fetch(&wire.Fetch{
			Topic: f.ID, Partition: f.Partition, CurrentEpoch: f.Leader.LeaderEpoch, LastFetchedEpoch: f.LastEpoch, Unfiltered: true,
			FetchOffset: f.Offset, MaxBytes: int(f.MaxBytes), AtLeastOne: true,
		})
		answers[i] = mirror.Fetched{Err: got.Err, Start: got.LogStartOffset, End: got.HighWatermark, Diverging: got.Diverging}
		if got.Records.Length > 0 {
			answers[i].Batches = make([]byte, got.Records.Length)
			answers[i].Err = got.Records.ReadInto(answers[i].Batches)
			got.Records.Release()
			if s.oldFormat.Load() {
				answers[i].Batches[record.MagicAt] = 1
			}
		}
	}
	return answers
}

func (s *clusterSource) Groups(ctx context.Context) (ids []wire.GroupID, _ error) {
	b := s.broker()
	if b == nil {
		return nil, errSourceDown
	}
	list := b.ListGroups(ctx, new(wire.ListGroups))
	for _, g := range list.Groups {
		ids = append(ids, g.Group)
	}
	return ids, list.Err
}

func (s *clusterSource) Offsets(ctx context.Context, ids []wire.GroupID, _ bool) []mirror.Group {
	groups := make([]mirror.Group, len(ids))
	for i, id := range ids {
		g := &groups[i]
		*g = mirror.Group{ID: id, Err: errSourceDown}
		var reply wire.GroupReply
		if err := s.answerSlowly(ctx); err != nil {
			g.Err = err
		} else if b := s.broker(); b != nil {
			reply, g.Err = b.Forwarder().AskGroup(ctx, &wire.FetchOffsets{Group: id, MemberEpoch: -1, All: true})
		}
		if g.Err == nil {
			for _, o := range reply.(*wire.FetchedOffsets).Offsets {
				if s.largeMetadata.Load() {
					o.Metadata = strings.Repeat("x", 5000)
				}
				g.Offsets = append(g.Offsets, wire.OffsetCommit{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, Metadata: o.Metadata})
			}
		}
	}
	return groups
}

func (s *clusterSource) ACLs(context.Context) ([]wire.ACL, error) {
	if s.stalled.Load() {
		return nil, errSourceDown
	}
	if s.invalidACL.Load() {
		return []wire.ACL{{Name: "orders"}}, nil
	}
	return s.broker().sys.Image.Load().ACLs(wire.EveryACL)
}

func (s *clusterSource) Quotas(context.Context) ([]wire.QuotaEntry, error) {
	return s.broker().DescribeQuotas(wire.QuotaFilter{}), nil
}

func (*clusterSource) Users(context.Context) ([]string, error)                   { return nil, nil }
func (*clusterSource) Missing(context.Context, *mirror.Mirror) ([]string, error) { return nil, nil }
func (*clusterSource) Close()                                                    {}

// withTwoClusters runs a test with an old cluster of one broker, and a new one. Each can be the source of the other.
func withTwoClusters(t *testing.T, newBrokers int, test func(t *testing.T, old, cl *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		settings := []string{"backup.url", "", "authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
		old := startBackedUp(t, "old", 1, nil, settings...)
		defer old.end()
		cl := startBackedUp(t, "new", newBrokers, nil, settings...)
		defer cl.end()
		if newBrokers == 3 {
			cl.awaitVoters(1, 2, 3)
		}
		cl.source.cluster.Store(old)
		old.source.cluster.Store(cl)
		test(t, old, cl)
	})
}

func (cl *cluster) createMirror(config wire.MirrorConfig) wire.MirrorPlan {
	cl.t.Helper()
	config.Name, config.Source = "m", []string{"source:9092"}
	plan, err := cl.any().CreateMirror(cl.t.Context(), wire.CreateMirror{MirrorConfig: config})
	if err != nil {
		cl.t.Fatal(err)
	}
	return plan
}

func (cl *cluster) changeMirror(action wire.MirrorAction, topics ...string) {
	cl.t.Helper()
	if err := cl.any().ChangeMirror(cl.t.Context(), wire.ChangeMirror{Name: "m", Action: action, Topics: topics}); err != nil {
		cl.t.Fatal(err)
	}
}

// awaitMirror waits until the status of the mirror meets a condition.
func (cl *cluster) awaitMirror(description string, condition func(s *wire.MirrorStatus) bool) {
	cl.t.Helper()
	var list wire.MirrorList
	for began := time.Now(); time.Since(began) < 40*time.Second; time.Sleep(200 * time.Millisecond) { // virtual time
		list, _ = cl.any().DescribeMirrors(cl.t.Context(), wire.DescribeMirrors{Groups: true})
		if len(list.Mirrors) == 1 && condition(&list.Mirrors[0]) {
			return
		}
	}
	cl.t.Fatalf("mirrors = %+v, want that %s", list, description)
}

// awaitOrders waits until the first partition of the mirrored topic "orders" meets a condition.
func (cl *cluster) awaitOrders(description string, condition func(p *wire.MirroredPartition) bool) {
	cl.t.Helper()
	cl.awaitMirror(description, func(s *wire.MirrorStatus) bool {
		for _, t := range s.Mirrored {
			if t.Name == "orders" && len(t.Partitions) > 0 {
				return condition(&t.Partitions[0])
			}
		}
		return false
	})
}

func (cl *cluster) awaitCopied(start, end wire.Offset) {
	cl.t.Helper()
	cl.awaitOrders("the partition has caught up", func(p *wire.MirroredPartition) bool {
		return p.Start == start && p.End == end && p.SourceEnd == end && !p.FirstCopy && p.Problem == ""
	})
}

func (cl *cluster) awaitStopped(cause string) {
	cl.t.Helper()
	cl.awaitOrders("the partition has stopped with "+cause, func(p *wire.MirroredPartition) bool {
		return p.Stopped && strings.Contains(p.Problem, cause)
	})
}

// tryBatch returns the reply to a batch for the first partition of a topic.
func (cl *cluster) tryBatch(topic wire.TopicID, batch []byte) wire.ProduceReply {
	cl.t.Helper()
	done := make(chan wire.ProduceReply, 1)
	cl.leader(topic, 0).Produce(&wire.Produce{Topic: topic, Acks: wire.AcksAll, Batches: batch, Done: produceDone(done)})
	return <-done
}

func (cl *cluster) putAll(topic wire.TopicID, keys string) {
	cl.t.Helper()
	for _, key := range strings.Fields(keys) {
		cl.put(topic, key, someValue)
	}
}

func (cl *cluster) deleteBelow(topic wire.TopicID, offset wire.Offset) {
	cl.t.Helper()
	if _, err := cl.any().Forwarder().DeleteRecords(cl.t.Context(), &wire.DeleteRecords{Topic: topic, Before: offset}); err != nil {
		cl.t.Fatal(err)
	}
}
