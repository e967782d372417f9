package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var someTopic = TopicID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}

// samples returns at least one message of each type. Fields have different values, so that a test notices swapped fields.
func samples() map[string]Message {
	refused := &CodedError{Code: NotLeaderOrFollower, Message: "broker 2 leads it"}
	entries := []ConfigEntry{{
		Name: "retention.ms", Value: new("1000"), Source: SourceDynamicTopic, Type: TypeLong, ReadOnly: true,
		Sensitive: true, Doc: "how long", Synonyms: []ConfigSynonym{{Name: "log.retention.ms", Value: new("5"), Source: SourceDefault}, {Name: "none", Source: SourceStaticBroker}},
	}, {Name: "secret"}}
	all := map[string]Message{
		"greeting":               &Greeting{MinProtocol: 1, MaxProtocol: 3, Software: "troupe-go", Version: "v0.1.0"},
		"welcome":                &Welcome{Protocol: 1, Software: "troupe", Version: "v0.1.0", ClusterID: "IaXBTR2jSYq6kGh0X4v9Dg", Broker: 1, MaxFrame: 104857600, MaxInFlight: 1024, MaxFetches: 64, Mechanisms: []string{"PLAIN"}},
		"authenticate":           &Authenticate{Mechanism: "PLAIN", Token: []byte("token")},
		"authenticated":          &Authenticated{Token: []byte("answer"), Done: true, Lifetime: time.Hour},
		"failure":                &Failure{Err: refused},
		"failure without a text": &Failure{Err: UnknownTopicID},
		"empty":                  &Empty{},
		"produce":                &ProduceRequest{Topic: someTopic, Partition: 3, Acks: AcksAll, Timeout: 30 * time.Second},
		"produced":               &ProduceReply{BaseOffset: 1234567890123, LogStartOffset: 17, Leader: NoHint},
		"rejected produce":       &ProduceReply{Err: refused, BaseOffset: NoOffset, LogStartOffset: NoOffset, Leader: LeaderHint{Broker: 2, LeaderEpoch: 9}},
		"fetch":                  &FetchRequest{MaxWait: 500 * time.Millisecond, MinBytes: 1, MaxBytes: 1 << 20, Isolation: ReadCommitted, Partitions: []Fetch{{Topic: someTopic, Partition: 2, FetchOffset: 42, MaxBytes: 1 << 19, CurrentEpoch: 7, LastFetchedEpoch: 6, Isolation: ReadCommitted}, {CurrentEpoch: NoEpoch, LastFetchedEpoch: NoEpoch, Isolation: ReadCommitted}}},
		"fetched":                &FetchReply{Partitions: []Fetched{{HighWatermark: 100, LastStableOffset: 90, LogStartOffset: 10, Records: Records{Length: 4096}, Leader: NoHint, Aborted: []AbortedTransaction{{Producer: 5, FirstOffset: 6}}}, {Err: OffsetOutOfRange, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, Leader: LeaderHint{Broker: 1, LeaderEpoch: 2}, Diverging: &EpochEnd{LeaderEpoch: 3, EndOffset: 4}}}},
		"list offsets":           &ListOffsetsRequest{Partitions: []ListOffsets{{Topic: someTopic, Partition: 1, CurrentEpoch: 2, Timestamp: LatestTimestamp, Isolation: ReadCommitted}}},
		"listed offsets":         &ListOffsetsReply{Partitions: []ListedOffset{{Offset: 7, Timestamp: 1700000000000, LeaderEpoch: 3, Leader: NoHint}, {Err: refused, Offset: NoOffset, Timestamp: -1, LeaderEpoch: NoEpoch, Leader: LeaderHint{Broker: 3, LeaderEpoch: 4}}}},
		"offset for epoch":       &OffsetForEpochRequest{Partitions: []OffsetForEpoch{{Topic: someTopic, Partition: 1, CurrentEpoch: 5, LeaderEpoch: 4}}},
		"offsets for epochs":     &OffsetForEpochsReply{Partitions: []OffsetForEpochReply{{End: EpochEnd{LeaderEpoch: 4, EndOffset: 99}}, {Err: FencedLeaderEpoch, End: EpochEnd{LeaderEpoch: NoEpoch, EndOffset: NoOffset}}}},
		"delete records":         &DeleteRecords{Topic: someTopic, Partition: 2, Before: 1000},
		"deleted records":        &DeleteRecordsReply{LogStartOffset: 1000},
		"metadata":               &MetadataRequest{All: true, Names: []string{"a", "b"}, IDs: []TopicID{someTopic}, AutoCreate: true},
		"described metadata":     &MetadataReply{ClusterID: "IaXBTR2jSYq6kGh0X4v9Dg", Controller: 1, Brokers: []Broker{{ID: 1, Host: "localhost", Port: 9092, Rack: "r", Fenced: true}}, Topics: []TopicMetadata{{Name: "a", ID: someTopic, Internal: true, Partitions: []Partition{{Leader: 1, LeaderEpoch: 2, PartitionEpoch: 3, Replicas: []BrokerID{1, 2}, ISR: []BrokerID{1}, Offline: []BrokerID{2}, ELR: []BrokerID{2}, Adding: []BrokerID{3}, Removing: []BrokerID{2}}}}, {Err: UnknownTopicOrPartition, Name: "b", Partitions: []Partition{}}}},
		"create topics":          &CreateTopicsRequest{ValidateOnly: true, Topics: []NewTopic{{Name: "a", Partitions: 6, ReplicationFactor: 3, Assignment: [][]BrokerID{{1, 2}, {2, 1}}, Configs: []ConfigValue{{Name: "k", Value: new("v")}, {Name: "nothing"}}}, {Name: "b", Partitions: -1, ReplicationFactor: -1, Configs: []ConfigValue{}}}},
		"created topics":         &CreateTopicsReply{Topics: []CreatedTopic{{Name: "a", ID: someTopic, Partitions: 6, ReplicationFactor: 3, Configs: entries}, {Name: "b", Err: TopicAlreadyExists}}},
		"delete topics":          &DeleteTopicsRequest{Topics: []TopicRef{{Name: "a"}, {ID: someTopic}}},
		"deleted topics":         &DeleteTopicsReply{Topics: []DeletedTopic{{Name: "a", ID: someTopic}, {Err: UnknownTopicID, ID: someTopic}}},
		"create partitions":      &CreatePartitionsRequest{ValidateOnly: true, Topics: []MorePartitions{{Topic: "a", Count: 12, Assignment: [][]BrokerID{{1}}}, {Topic: "b", Count: 3}}},
		"errors":                 &ErrorsReply{Errors: []error{nil, refused, InvalidConfig}},
		"describe configs":       &DescribeConfigsRequest{Resources: []ConfigResource{{Type: ConfigTopic, Name: "a"}, {Type: ConfigBroker}}},
		"described configs":      &DescribeConfigsReply{Resources: []DescribedConfigs{{Entries: entries}, {Err: UnknownTopicOrPartition}}},
		"alter configs":          &AlterConfigsRequest{ValidateOnly: true, Changes: []AlterConfigs{{Resource: ConfigResource{Type: ConfigTopic, Name: "a"}, Replace: true, Changes: []ConfigChange{{Name: "k", Op: OpAppend, Value: new("v")}, {Name: "l", Op: OpDelete}}}}},
		"init producer id":       &InitProducerID{TransactionalID: new("tx"), TimeoutMillis: 60000, Producer: 4000, Epoch: 2, ClientID: "app", ClientHost: "/127.0.0.1"},
		"transactional produce":  &ProduceRequest{Topic: someTopic, Partition: 3, Acks: AcksAll, Timeout: 30 * time.Second, Transaction: "tx", TransactionVersion: TransactionV2},
		"transaction producer":   &TransactionProducer{Err: refused, Next: ProducerIdentity{Producer: 4000, Epoch: 3}},
		"add partitions":         &AddPartitions{ID: "tx", Identity: ProducerIdentity{Producer: 4000, Epoch: 3}, Partitions: []TopicNamePartition{{Topic: "a", Partition: 7}}, VerifyOnly: true, Version: TransactionV2, Also: []TopicNamePartition{{Topic: "b", Partition: 1}}},
		"added partitions":       &AddedPartitions{Err: refused, Errs: []error{nil, InvalidTxnState}, CoordinatorEpoch: 5},
		"add group offsets":      &AddGroupOffsets{ID: "tx", Identity: ProducerIdentity{Producer: 4000, Epoch: 3}, Group: "g"},
		"end transaction":        &EndTransaction{ID: "tx", Identity: ProducerIdentity{Producer: 4000, Epoch: 3}, Commit: true, Version: TransactionV1},
		"describe transaction":   &DescribeTransaction{ID: "tx"},
		"described transaction":  &TransactionDescription{Err: refused, ID: "tx", Coordinator: 2, State: TransactionOngoing, Identity: ProducerIdentity{Producer: 4000, Epoch: 3}, Timeout: time.Minute, Started: time.UnixMilli(1700000000000), Partitions: []TopicNamePartition{{Topic: "a", Partition: 7}}, ClientID: "app", ClientHost: "/127.0.0.1"},
		"list transactions":      &ListTransactions{States: []string{"Ongoing"}, Producers: []ProducerID{4000}, OpenFor: time.Minute, Pattern: "orders-.*"},
		"transaction list":       &TransactionList{Err: refused, Transactions: []ListedTransaction{{ID: "tx", Producer: 4000, State: TransactionEmpty, Coordinator: 2, Started: time.UnixMilli(1700000000000)}}},
		"write markers":          &WriteMarkers{Markers: []TransactionMarker{{Identity: ProducerIdentity{Producer: 4000, Epoch: 3}, CoordinatorEpoch: 5, Commit: true, Version: TransactionV2, Partitions: []TopicNamePartition{{Topic: "a", Partition: 7}}}}},
		"written markers":        &WrittenMarkers{Markers: []WrittenMarker{{Errs: []error{nil, refused}}}},
		"describe producers":     &DescribeProducers{Topic: someTopic, Partition: 4},
		"described producers":    &DescribedProducers{Producers: []ProducerState{{Producer: 4000, Epoch: 3, LastSequence: 9, LastOffset: 100, LastTimestamp: 1700000000000, CoordinatorEpoch: 5, CurrentTxnStart: 90}}},
		"producer identity":      &ProducerIdentity{Producer: 4000, Epoch: 3},
		"describe cluster": &ClusterDescription{
			ClusterID: "IaXBTR2jSYq6kGh0X4v9Dg",
			Brokers: []ClusterBroker{{
				Broker: Broker{
					ID: 1, Host: "localhost", Port: 9092, Rack: "r", Fenced: true,
					Endpoints: []Endpoint{{Listener: "OUTSIDE", Protocol: ProtocolSSL, Host: "b1.example.com", Port: 9093}},
				},
				ClusterAddress: "localhost:7946", Epoch: 1 << 50, Incarnation: 1<<64 - 1, Standing: BrokerFenced, Troubles: []string{"full", "slow"}, Warnings: []string{"open"},
				Concerns: Concerns{{Kind: ConcernSetting, Severity: SeverityUrgent, Subject: "key", Problem: "bad", Advice: "act", Mend: "mend"}},
			}},
			Quorum: Quorum{
				Leader: 1, Term: 4, Committed: 77,
				Voters:   []QuorumMember{{Broker: 1, RaftID: 1<<64 - 1, Match: 77}, {Broker: NoBroker, RaftID: 5, Match: 70, Silent: 1500 * time.Millisecond}},
				Learners: []QuorumMember{{Broker: 2, RaftID: 6, Match: 76, Silent: time.Second}},
				Changing: true,
			},
		},
		"cluster health":        &ClusterHealth{Healthy: true, Offline: 1, UnderReplicated: 2, MayLose: 3, Reasons: []string{"a", "b"}, Advice: "c", Warnings: []string{"b"}, MayLoseRack: true},
		"elect leaders":         &ElectLeaders{Unclean: true, Partitions: []TopicNamePartition{{Topic: "a", Partition: 7}}},
		"elect all leaders":     &ElectLeaders{},
		"alter reassignments":   &AlterReassignments{SameFactor: true, Partitions: []Reassignment{{Topic: "a", Partition: 1, Replicas: []BrokerID{3, 2}}, {Topic: "b", Partition: 2}, {Topic: "c", Replicas: []BrokerID{}}}},
		"partition outcomes":    &PartitionOutcomes{Partitions: []PartitionOutcome{{Topic: "a", Partition: 1}, {Topic: "b", Partition: 2, Err: refused}}},
		"remove broker":         &RemoveBroker{Broker: 3, Cancel: true, Rate: 1 << 33},
		"finish upgrade":        &FinishUpgrade{DryRun: true},
		"upgrade progress":      &UpgradeProgress{From: 2, To: 3, Behind: []BrokerID{1, 300}},
		"removed broker":        &RemovedBroker{Left: 7, Moving: 5, Done: true, Automatic: true},
		"gossip keys":           &GossipKeyList{Brokers: []GossipKeys{{Broker: 1, Fingerprints: []string{"a", "b"}}, {Broker: 2, Err: refused}}},
		"rotate gossip key":     &RotateGossipKey{Without: true},
		"gossip key step":       &GossipKeyStep{Action: ForgetGossipKeys, Key: GossipKey{1, 2, 3}, Fingerprints: []string{"a"}},
		"described directories": &DescribeLogDirsReply{Dirs: []LogDir{{Path: "/data", Err: KafkaStorageError, TotalBytes: 1 << 40, UsableBytes: -1, Partitions: []LogDirPartition{{Topic: "a", Partition: 1, Bytes: 1 << 33}}}}},
	}
	maps.Copy(all, groupSamples())
	maps.Copy(all, securitySamples())
	maps.Copy(all, reportSamples())
	maps.Copy(all, browseSamples())
	maps.Copy(all, explainSamples())
	maps.Copy(all, shareSamples())
	maps.Copy(all, balanceSamples())
	maps.Copy(all, backupSamples())
	maps.Copy(all, mirrorSamples())
	return all
}

func blank(m Message) Message { return reflect.New(reflect.TypeOf(m).Elem()).Interface().(Message) }

func TestMessagesRoundTrip(t *testing.T) {
	for name, m := range samples() {
		got := blank(m)
		if err := Parse(AppendMessage(nil, m), got); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%s: decoded message = %+v, %v; want %+v", name, got, err, m)
		}
	}
}

func TestTruncatedMessageIsRefused(t *testing.T) {
	for name, m := range samples() {
		whole := AppendMessage(nil, m)
		for n := range whole {
			if err := Parse(whole[:n], blank(m)); !errors.Is(err, ErrMalformed) {
				t.Errorf("%s: Parse of the first %d of %d bytes = %v, want ErrMalformed", name, n, len(whole), err)
			}
		}
	}
}

// A message is encoded as an array of its fields. A newer version may append fields to the array.
func TestFieldsOfNewerVersionAreSkipped(t *testing.T) {
	nested := append(bytes.Repeat([]byte{0x91}, 100_000), 0xc0) // 100,000 nested arrays, for one message; the others get 100
	for name, m := range samples() {
		whole := AppendMessage(nil, m)
		head, fields := []byte{whole[0] + 1}, whole[1:]
		switch {
		case whole[0] == 0x9f: // an array of 16 fields or more has its length in two bytes
			head = []byte{0xdc, 0, 16}
		case whole[0] == 0xdc:
			head, fields = []byte{0xdc, 0, whole[2] + 1}, whole[3:]
		case whole[0]&0xf0 != 0x90:
			t.Fatalf("%s: first byte = %#x, want an array", name, whole[0])
		}
		for _, field := range [][]byte{{0xc0}, {0xa3, 'n', 'e', 'w'}, {0x81, 0x01, 0x02}, {0xcb, 1, 2, 3, 4, 5, 6, 7, 8}, {0xd6, 5, 1, 2, 3, 4}, {0xc4, 2, 0, 0}, nested} {
			longer := slices.Concat(head, fields, field)
			got := blank(m)
			if err := Parse(longer, got); err != nil || !reflect.DeepEqual(got, m) {
				t.Errorf("%s with the additional field % .8x = %+v, %v; want %+v", name, field, got, err, m)
			}
		}
		nested = nested[max(0, len(nested)-101):]
	}
}

func TestArrayLengthBeyondMessageIsRefusedBeforeAllocation(t *testing.T) {
	// The lists in these two fetches have the encoded lengths 2^32-1 and 3, but too few bytes for so many partitions.
	for _, b := range [][]byte{
		{0x95, 0, 1, 1, 0, 0xdd, 0xff, 0xff, 0xff, 0xff, 0x90, 0x90},
		{0x95, 0, 1, 1, 0, 0xdd, 0, 0, 0, 3, 0x90, 0x90, 0x90},
	} {
		if n := testing.AllocsPerRun(10, func() {
			if err := Parse(b, new(FetchRequest)); !errors.Is(err, ErrMalformed) {
				t.Fatalf("Parse(% x) = %v, want ErrMalformed", b, err)
			}
		}); n > 12 {
			t.Errorf("allocations of Parse(% x) = %v, want at most 12", b, n)
		}
	}
}

func TestFetchWithoutEpochsIsAccepted(t *testing.T) {
	whole := AppendMessage(nil, &FetchRequest{Partitions: []Fetch{{Topic: someTopic, Partition: 1, FetchOffset: 5, MaxBytes: 9}}})
	short := bytes.Clone(whole[:len(whole)-2])
	short[bytes.IndexByte(short, 0x96)] = 0x94
	var got FetchRequest
	if err := Parse(short, &got); err != nil {
		t.Fatal(err)
	}
	if p := got.Partitions[0]; p.CurrentEpoch != NoEpoch || p.LastFetchedEpoch != NoEpoch || p.MaxBytes != 9 {
		t.Errorf("fetch without epochs = %+v, want NoEpoch for both epochs and 9 for MaxBytes", p)
	}
}

func TestFrameHasPayloadAfterBody(t *testing.T) {
	payload := []byte("record batches")
	b := AppendFrame([]byte("before"), 7, KindProduce, &ProduceRequest{Topic: someTopic, Acks: AcksLeader}, len(payload))
	b = append(b, payload...)[len("before"):]
	r := NewFrameReader(bytes.NewReader(b), 1<<20)
	buf, err := r.Next()
	if err != nil {
		t.Fatal(err)
	}
	f, err := ParseFrame(buf.Bytes)
	if err != nil || f.Correlation != 7 || f.Kind != KindProduce || !bytes.Equal(f.Payload, payload) {
		t.Fatalf("ParseFrame = %+v, %v; want correlation id 7, kind produce and payload %q", f, err, payload)
	}
	var req ProduceRequest
	if err := Parse(f.Body, &req); err != nil || req.Topic != someTopic || req.Acks != AcksLeader {
		t.Errorf("Parse of the body = %+v, %v; want topic %s and acks 1", req, err, someTopic)
	}
	if _, err := r.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("error of Next after the last frame = %v, want io.EOF", err)
	}
}

func TestFrameWithInvalidHeadIsRefused(t *testing.T) {
	for name, b := range map[string][]byte{
		"nothing":                         {},
		"no array":                        {0x01},
		"no fields":                       {0x90},
		"no body":                         {0x93, 1, 2, 0},
		"a payload longer than the frame": {0x94, 1, 2, 9, 0x90},
		"a negative payload":              {0x94, 1, 2, 0xff, 0x90},
		"a negative correlation id":       {0x94, 0xff, 2, 0, 0x90},
		"an array of 2^32-1 fields":       {0xdd, 0xff, 0xff, 0xff, 0xff, 1},
		"nil in the place of numbers":     {0x94, 0xc0, 0xc0, 0xc0, 0xc0},
	} {
		if f, err := ParseFrame(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("ParseFrame of %s = %+v, %v; want ErrMalformed", name, f, err)
		}
	}
}

// zeros is an endless stream of zero bytes.
type zeros struct{ read int } // number of bytes that were read

func (z *zeros) Read(p []byte) (int, error) {
	clear(p)
	z.read += len(p)
	return len(p), nil
}

func TestFrameReaderAllocatesOnlyForReceivedBytes(t *testing.T) {
	const size = 5 << 20
	source := new(zeros)
	r := NewFrameReader(source, 1<<30)
	r.Limit(1 << 30)
	short := NewFrameReader(io.LimitReader(&zeros{}, 100), 1<<30)
	short.Limit(1 << 30)
	var err error
	if n := allocatedBytes(func() { _, err = short.Read(1 << 30) }); !errors.Is(err, io.ErrUnexpectedEOF) || n > 1<<20 {
		t.Errorf("a frame of 1 GiB that ends after 100 bytes: allocated %d bytes, error = %v; want at most 1 MiB, and io.ErrUnexpectedEOF", n, err)
	}
	buf, err := r.Read(size)
	if err != nil || len(buf.Bytes) != size || source.read != size {
		t.Errorf("bytes read for a frame of %d bytes = %d, error = %v; want exactly the frame", size, source.read, err)
	}
}

func TestFrameReaderRefusesLengthAboveLimit(t *testing.T) {
	r := NewFrameReader(bytes.NewReader([]byte{0, 1, 0, 1, 'x'}), 1<<30)
	if _, err := r.Length(); !errors.Is(err, ErrFrameTooLarge) {
		t.Errorf("error of Length for a first frame of 64 KiB and one byte = %v, want ErrFrameTooLarge", err)
	}
	r = NewFrameReader(bytes.NewReader([]byte{0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}), 1<<20)
	r.Limit(1 << 20)
	for range 2 {
		if _, err := r.Length(); !errors.Is(err, ErrFrameTooLarge) {
			t.Errorf("error of Length for a frame of 2 GiB with a limit of 1 MiB = %v, want ErrFrameTooLarge", err)
		}
	}
}

// On the same port, a native connection begins with Magic, and a Kafka connection with the length of its first request.
func TestMagicIsNoValidKafkaLength(t *testing.T) {
	if Magic[0] < 0x80 {
		t.Errorf("Magic = % x, which is also a valid length of a Kafka request; want a negative length", Magic)
	}
}

// protocolExamples returns the example frames of PROTOCOL.md. The keys are the names in the comments above the examples.
func protocolExamples() map[string][]byte {
	batch := []byte("<record batch>")
	records := "<records>"
	return map[string][]byte{
		"greeting":                AppendFrame(bytes.Clone(Magic[:]), 0, KindGreeting, &Greeting{MinProtocol: 1, MaxProtocol: 1, Software: "demo", Version: "1"}, 0),
		"welcome":                 AppendFrame(bytes.Clone(Magic[:]), 0, KindGreeting, &Welcome{Protocol: 1, Software: "troupe", Version: "v0.1", ClusterID: "IaXBTR2jSYq6kGh0X4v9Dg", Broker: 1, MaxFrame: 104857600, MaxInFlight: 1024, MaxFetches: 64}, 0),
		"produce":                 append(AppendFrame(nil, 1, KindProduce, &ProduceRequest{Topic: someTopic, Partition: 3, Acks: AcksAll, Timeout: 30 * time.Second}, len(batch)), batch...),
		"produced":                AppendFrame(nil, 1, KindProduce, &ProduceReply{BaseOffset: 42, Leader: NoHint}, 0),
		"not the leader":          AppendFrame(nil, 1, KindProduce, &ProduceReply{Err: &CodedError{Code: NotLeaderOrFollower, Message: "broker 2 leads it"}, BaseOffset: -1, LogStartOffset: -1, Leader: LeaderHint{Broker: 2, LeaderEpoch: 9}}, 0),
		"fetch":                   AppendFrame(nil, 2, KindFetch, &FetchRequest{MaxWait: 500 * time.Millisecond, MinBytes: 1, MaxBytes: 1 << 20, Partitions: []Fetch{{Topic: someTopic, Partition: 3, FetchOffset: 42, MaxBytes: 1 << 20, CurrentEpoch: NoEpoch, LastFetchedEpoch: NoEpoch}}}, 0),
		"fetched":                 append(AppendFrame(nil, 2, KindFetch, &FetchReply{Partitions: []Fetched{{HighWatermark: 43, LastStableOffset: 43, Records: Records{Length: len(records)}, Leader: NoHint}}}, len(records)), records...),
		"a member joins":          AppendFrame(nil, 4, KindConsumerHeartbeat, &ConsumerHeartbeat{Group: "billing", Member: "m1", RebalanceTimeout: 5 * time.Minute, Subscribed: true, Topics: []string{"orders"}, OwnedTold: true}, 0),
		"an unknown kind":         AppendFrame(nil, 3, KindFailed, &Failure{Err: &CodedError{Code: InvalidRequest, Message: "requests of kind 99 are not supported: update the broker"}}, 0),
		"a permission is granted": AppendFrame(nil, 6, KindCreateACLs, &CreateACLsRequest{ACLs: []ACL{{Resource: ResourceTopic, Name: "orders", Pattern: PatternLiteral, Principal: "User:alice", Host: "*", Operation: OperationRead, Permission: PermissionAllow}}}, 0),
		"transaction end":         AppendFrame(nil, 5, KindEndTransaction, &EndTransaction{ID: "billing-1", Identity: ProducerIdentity{Producer: 4000, Epoch: 3}, Commit: true, Version: TransactionV2}, 0),
	}
}

var exampleBlock = regexp.MustCompile("(?s)<!-- example: ([^>]*) -->\n+```\n(.*?)```")

func TestProtocolPageShowsEncodingOfExamples(t *testing.T) {
	page, err := os.ReadFile("PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	shown := make(map[string][]byte)
	for _, m := range exampleBlock.FindAllStringSubmatch(string(page), -1) {
		var digits strings.Builder
		for line := range strings.Lines(m[2]) {
			bytesOfLine, _, _ := strings.Cut(line, "|")
			digits.WriteString(strings.Join(strings.Fields(bytesOfLine), ""))
		}
		b, err := hex.DecodeString(digits.String())
		if err != nil {
			t.Errorf("hexadecimal digits of example %q: %v, want valid ones", m[1], err)
		}
		shown[m[1]] = b
	}
	for name, want := range protocolExamples() {
		if got, ok := shown[name]; !ok || !bytes.Equal(got, want) {
			t.Errorf("example %q in PROTOCOL.md =\n% x, want the encoding\n% x\n%s", name, got, want, dump(want))
		}
		delete(shown, name)
	}
	for name := range shown {
		t.Errorf("example %q in PROTOCOL.md is not checked: add it to protocolExamples", name)
	}
}

// dump formats bytes like the examples in PROTOCOL.md.
func dump(b []byte) string {
	var s strings.Builder
	for line := range slices.Chunk(b, 16) {
		printable := strings.Map(func(r rune) rune {
			if r < ' ' || r > '~' {
				return '.'
			}
			return r
		}, string(latin1(line)))
		fmt.Fprintf(&s, "%-47s | %s\n", fmt.Sprintf("% x", line), printable)
	}
	return s.String()
}

func latin1(b []byte) []rune {
	runes := make([]rune, len(b))
	for i, c := range b {
		runes[i] = rune(c)
	}
	return runes
}

// FuzzParse passes each input to Parse once for every type of message. Parse must not panic. If Parse accepts the input, the
// message must be the same after it is encoded and decoded again.
func FuzzParse(f *testing.F) {
	var kinds []Message
	for _, m := range samples() {
		kinds = append(kinds, m)
		f.Add(AppendMessage(nil, m))
	}
	for _, b := range protocolExamples() {
		f.Add(b[4:])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if frame, err := ParseFrame(b); err == nil && len(frame.Body)+len(frame.Payload) > len(b) {
			t.Errorf("frame of %d bytes has a body of %d bytes and a payload of %d, want at most the whole frame", len(b), len(frame.Body), len(frame.Payload))
		}
		for _, kind := range kinds {
			first, second := blank(kind), blank(kind)
			if Parse(b, first) != nil {
				continue
			}
			if err := Parse(AppendMessage(nil, first), second); err != nil {
				t.Errorf("decoding a %T that was decoded and encoded again returned %v, want no error", kind, err)
			}
			if !bytes.Equal(AppendMessage(nil, first), AppendMessage(nil, second)) {
				t.Errorf("%T after encoding and decoding = %+v, want %+v", kind, second, first)
			}
		}
	})
}

func BenchmarkProduceFrameWithoutRecords(b *testing.B) {
	req := &ProduceRequest{Topic: someTopic, Partition: 3, Acks: AcksAll, Timeout: 30 * time.Second}
	b.Run("encode", func(b *testing.B) {
		b.ReportAllocs()
		var buf []byte
		for b.Loop() {
			buf = AppendFrame(buf[:0], 1, KindProduce, req, 0)
		}
	})
	frame := AppendFrame(nil, 1, KindProduce, req, 0)[4:]
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		got := new(ProduceRequest)
		for b.Loop() {
			f, err := ParseFrame(frame)
			if err == nil {
				err = Parse(f.Body, got)
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	})
}
