package source_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/source"
	"github.com/troupe-mq/troupe/wire"
)

// readingKeys are the requests that change nothing. Every other request fails the test of a mock.
var readingKeys = []kmsg.Key{
	kmsg.ApiVersions, kmsg.Metadata, kmsg.DescribeConfigs, kmsg.ListOffsets, kmsg.Fetch, kmsg.ListGroups, kmsg.FindCoordinator,
	kmsg.OffsetFetch, kmsg.DescribeACLs, kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials,
}

var ordersID = wire.TopicID{7}

// mock is broker 1 of a source. It leads both partitions of the topic "orders" in epoch 5, with the offsets 2 to 9.
type mock struct {
	t        *testing.T
	listener net.Listener
	versions *kversion.Versions

	mu          sync.Mutex
	edits       map[int16]func(kmsg.Request, kmsg.Response)
	requests    []kmsg.Request
	connections []net.Conn
}

// listen returns a listener that answers nothing by itself.
func listen(t *testing.T) net.Listener {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	return listener
}

func startMock(t *testing.T, versions *kversion.Versions) (*mock, *source.Client) {
	m := &mock{t: t, listener: listen(t), versions: versions, edits: map[int16]func(kmsg.Request, kmsg.Response){}}
	go func() {
		for conn, err := m.listener.Accept(); err == nil; conn, err = m.listener.Accept() {
			m.mu.Lock()
			m.connections = append(m.connections, conn)
			m.mu.Unlock()
			go m.serve(conn)
		}
	}()
	return m, open(t, wire.MirrorLogin{}, m.listener.Addr().String())
}

// edit changes the later answers to one kind of request.
func edit[Q kmsg.Request, A kmsg.Response](m *mock, change func(Q, A)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var kind Q
	m.edits[kind.Key()] = func(q kmsg.Request, a kmsg.Response) { change(q.(Q), a.(A)) }
}

// received returns the requests of a type.
func received[Q kmsg.Request](m *mock) (all []Q) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, q := range m.requests {
		if q, ok := q.(Q); ok {
			all = append(all, q)
		}
	}
	return all
}

func (m *mock) disconnect() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, conn := range m.connections {
		conn.Close()
	}
}

func (m *mock) serve(conn net.Conn) {
	defer conn.Close()
	for size := int32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		r := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, r.Src); err != nil {
			return
		}
		q := kmsg.RequestForKey(r.Int16())
		q.SetVersion(r.Int16())
		frame := kbin.AppendInt32(nil, r.Int32())
		if r.NullableString(); q.IsFlexible() {
			kmsg.SkipTags(&r)
			if q.Key() != kmsg.ApiVersions.Int16() {
				frame = append(frame, 0)
			}
		}
		if err := q.ReadFrom(r.Src); err != nil || writes(q) {
			m.t.Errorf("request = %T %+[1]v, %v; want one that only reads", q, err)
		}
		_, _ = conn.Write(kbin.AppendBytes(nil, m.answer(q).AppendTo(frame)))
	}
}

func writes(q kmsg.Request) bool {
	switch q := q.(type) {
	case *kmsg.MetadataRequest:
		return q.AllowAutoTopicCreation
	case *kmsg.FetchRequest: // the fetch of a replica moves the high watermark
		return q.ReplicaID != -1 || q.ReplicaState.ID != -1
	}
	return !slices.Contains(readingKeys, kmsg.Key(q.Key()))
}

func brokerAt(id int32, l net.Listener) kmsg.MetadataResponseBroker {
	return kmsg.MetadataResponseBroker{NodeID: id, Host: "127.0.0.1", Port: int32(l.Addr().(*net.TCPAddr).Port)}
}

func (m *mock) answer(request kmsg.Request) kmsg.Response {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, request)
	answer := request.ResponseKind()
	switch a := answer.(type) {
	case *kmsg.ApiVersionsResponse:
		m.versions.EachMaxKeyVersion(func(key, version int16) {
			a.ApiKeys = append(a.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
		})
	case *kmsg.MetadataResponse:
		a.ClusterID, a.Brokers = new("old"), []kmsg.MetadataResponseBroker{brokerAt(1, m.listener)}
		a.Topics = []kmsg.MetadataResponseTopic{{
			Topic: new("orders"), TopicID: ordersID, AuthorizedOperations: -1 << 31,
			Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1, LeaderEpoch: 5}, {Partition: 1, Leader: 1, LeaderEpoch: 5}},
		}}
	case *kmsg.DescribeConfigsResponse:
		a.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceName: "orders"}}
	case *kmsg.ListOffsetsResponse:
		offset := map[int64]int64{wire.EarliestTimestamp: 2, wire.LatestTimestamp: 9}[request.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp]
		a.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}, {Partition: 1, Offset: offset}}}}
	case *kmsg.FetchResponse:
		answerFetch(request.(*kmsg.FetchRequest), a)
	case *kmsg.ListGroupsResponse:
		for _, protocol := range []string{"streams", "share", "consumer", "connect", ""} {
			a.Groups = append(a.Groups, kmsg.ListGroupsResponseGroup{Group: "g-" + protocol, ProtocolType: protocol})
		}
	case *kmsg.FindCoordinatorResponse:
		a.NodeID = 1
		for _, key := range request.(*kmsg.FindCoordinatorRequest).CoordinatorKeys {
			a.Coordinators = append(a.Coordinators, kmsg.FindCoordinatorResponseCoordinator{Key: key, NodeID: 1})
		}
	case *kmsg.OffsetFetchResponse: // the metadata of an offset is the name of its group
		q := request.(*kmsg.OffsetFetchRequest)
		a.Topics = []kmsg.OffsetFetchResponseTopic{{Topic: "orders", Partitions: []kmsg.OffsetFetchResponseTopicPartition{{Offset: 4, Metadata: &q.Group}}}}
		for _, g := range q.Groups {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: "orders", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: 4, Metadata: &g.Group}}}
			a.Groups = append(a.Groups, kmsg.OffsetFetchResponseGroup{Group: g.Group, Topics: []kmsg.OffsetFetchResponseGroupTopic{topic}})
		}
	}
	if change := m.edits[request.Key()]; change != nil {
		change(request, answer)
	}
	return answer
}

// answerFetch answers for the partitions that a request names.
func answerFetch(q *kmsg.FetchRequest, a *kmsg.FetchResponse) {
	if q.SessionEpoch >= 0 {
		a.SessionID = 77
	}
	for _, t := range q.Topics {
		topic := kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, asked := range t.Partitions {
			p := kmsg.NewFetchResponseTopicPartition()
			if p.Partition, p.LogStartOffset, p.HighWatermark = asked.Partition, 2, 9; asked.FetchOffset < 9 {
				p.RecordBatches = []byte("batch")
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		a.Topics = append(a.Topics, topic)
	}
}

func open(t *testing.T, login wire.MirrorLogin, addresses ...string) *source.Client {
	c := must(source.Open(addresses, login))
	t.Cleanup(c.Close)
	return c
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func everything(string) bool { return true }

// at returns a fetch from a partition of the mock.
func at(partition int32, offset wire.Offset) mirror.Fetch {
	place := mirror.Place{Topic: "orders", ID: ordersID, Partition: partition, Leader: wire.LeaderHint{Broker: 1, LeaderEpoch: 5}}
	return mirror.Fetch{Place: place, Offset: offset, LastEpoch: wire.NoEpoch, MaxBytes: 1000}
}

func expect(t *testing.T, what string, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%s = %v, want %s", what, got, want)
	}
}

func expectError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("error of %s = %v, want %v", what, got, want)
	}
}

func expectText(t *testing.T, what string, got error, words string) {
	t.Helper()
	if got == nil || !strings.Contains(got.Error(), words) {
		t.Errorf("error of %s = %v, want one with %q", what, got, words)
	}
}
