package native_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/native"
	"github.com/troupe-mq/troupe/wire/native/nativetest"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/rights/rightstest"
)

// guarded is a broker with an authorizer. It records the calls of methods that change something or read records.
type guarded struct {
	*nativetest.Broker

	mu     sync.Mutex
	access wire.Access
	calls  []string
}

type guardedView struct {
	wire.View

	access wire.Access
}

func (v guardedView) Access() wire.Access { return v.access }

func (b *guarded) View() wire.View {
	b.mu.Lock()
	defer b.mu.Unlock()
	return guardedView{b.Broker.View(), b.access}
}

// permit changes the ACLs. It returns the calls that were recorded since the previous call of permit.
func (b *guarded) permit(a wire.Access) (calls []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	calls, b.calls, b.access = b.calls, nil, a
	return calls
}

func (b *guarded) note(call string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.calls = append(b.calls, call)
}

func (b *guarded) Produce(p *wire.Produce) { b.note("Produce"); b.Broker.Produce(p) }
func (b *guarded) Fetch(f *wire.Fetch) wire.Fetched {
	b.note("Fetch")
	return b.Broker.Fetch(f)
}

func (b *guarded) DeleteRecords(ctx context.Context, q *wire.DeleteRecords) (wire.Offset, error) {
	b.note("DeleteRecords")
	return b.Broker.DeleteRecords(ctx, q)
}

func (b *guarded) InitProducerID(ctx context.Context, q wire.InitProducerID) (wire.ProducerIdentity, error) {
	b.note("InitProducerID")
	return b.Broker.InitProducerID(ctx, q)
}

func (b *guarded) CreateTopics(ctx context.Context, topics []wire.NewTopic, validateOnly bool) []wire.CreatedTopic {
	b.note("CreateTopics")
	return b.Broker.CreateTopics(ctx, topics, validateOnly)
}

func (b *guarded) DeleteTopics(_ context.Context, refs []wire.TopicRef) []wire.DeletedTopic {
	b.note("DeleteTopics") // but keep the topics for further requests
	return make([]wire.DeletedTopic, len(refs))
}

func (b *guarded) CreatePartitions(ctx context.Context, more []wire.MorePartitions, validateOnly bool) []error {
	b.note("CreatePartitions")
	return b.Broker.CreatePartitions(ctx, more, validateOnly)
}

func (b *guarded) AlterConfigs(ctx context.Context, changes []wire.AlterConfigs, validateOnly bool) []error {
	b.note("AlterConfigs")
	return b.Broker.AlterConfigs(ctx, changes, validateOnly)
}

func (b *guarded) ElectLeaders(ctx context.Context, q wire.ElectLeaders) ([]wire.PartitionOutcome, error) {
	b.note("ElectLeaders")
	return b.Broker.ElectLeaders(ctx, q)
}

func (b *guarded) AlterReassignments(ctx context.Context, q wire.AlterReassignments) ([]wire.PartitionOutcome, error) {
	b.note("AlterReassignments")
	return b.Broker.AlterReassignments(ctx, q)
}

func (b *guarded) RemoveBroker(context.Context, wire.RemoveBroker) (wire.RemovedBroker, error) {
	b.note("RemoveBroker")
	return wire.RemovedBroker{}, nil
}

func (b *guarded) ReleaseTopics(ctx context.Context, q wire.ReleaseTopics) (wire.ReleasedTopics, error) {
	b.note("ReleaseTopics")
	return b.Broker.ReleaseTopics(ctx, q)
}

func (b *guarded) CreateBackup(ctx context.Context, q wire.CreateBackup) (wire.BegunBackup, error) {
	b.note("CreateBackup")
	return b.Broker.CreateBackup(ctx, q)
}

func (b *guarded) VerifyBackup(ctx context.Context, q wire.VerifyBackup) (wire.VerifiedBackup, error) {
	b.note("VerifyBackup")
	return b.Broker.VerifyBackup(ctx, q)
}

func (b *guarded) EndHolds(ctx context.Context) error {
	b.note("EndHolds")
	return b.Broker.EndHolds(ctx)
}

func (b *guarded) ResumeDeletions(ctx context.Context) error {
	b.note("ResumeDeletions")
	return b.Broker.ResumeDeletions(ctx)
}

func (b *guarded) DeleteBackup(ctx context.Context, q wire.BackupRef) (wire.DeletedBackup, error) {
	b.note("DeleteBackup")
	return b.Broker.DeleteBackup(ctx, q)
}

func (b *guarded) RestoreBackup(ctx context.Context, q wire.RestoreBackup) (wire.BegunRestore, error) {
	b.note("RestoreBackup")
	return b.Broker.RestoreBackup(ctx, q)
}

func (b *guarded) DescribeMirrors(ctx context.Context, q wire.DescribeMirrors) (wire.MirrorList, error) {
	b.note("DescribeMirrors")
	return b.Broker.DescribeMirrors(ctx, q)
}

func (b *guarded) CreateMirror(ctx context.Context, q wire.CreateMirror) (wire.MirrorPlan, error) {
	b.note("CreateMirror")
	return b.Broker.CreateMirror(ctx, q)
}

func (b *guarded) ChangeMirror(ctx context.Context, q wire.ChangeMirror) error {
	b.note("ChangeMirror")
	return b.Broker.ChangeMirror(ctx, q)
}

func (b *guarded) FinishUpgrade(ctx context.Context, q wire.FinishUpgrade) (wire.UpgradeProgress, error) {
	b.note("FinishUpgrade")
	return b.Broker.FinishUpgrade(ctx, q)
}

func (b *guarded) RotateGossipKey(ctx context.Context, q wire.RotateGossipKey) ([]wire.GossipKeys, error) {
	b.note("RotateGossipKey")
	return b.Broker.RotateGossipKey(ctx, q)
}

func (b *guarded) AlterCredentials(ctx context.Context, users []wire.AlterCredentials) []error {
	b.note("AlterCredentials")
	return b.Broker.AlterCredentials(ctx, users)
}

func (b *guarded) CreateACLs(ctx context.Context, acls []wire.ACL) []error {
	b.note("CreateACLs")
	return b.Broker.CreateACLs(ctx, acls)
}

func (b *guarded) DeleteACLs(ctx context.Context, filters []wire.ACLFilter) []wire.DeletedACLs {
	b.note("DeleteACLs")
	return b.Broker.DeleteACLs(ctx, filters)
}

func (b *guarded) AlterQuotas(ctx context.Context, changes []wire.AlterQuotas, validateOnly bool) []error {
	b.note("AlterQuotas")
	return b.Broker.AlterQuotas(ctx, changes, validateOnly)
}

func (b *guarded) AskGroup(ctx context.Context, q wire.GroupRequest) (wire.GroupReply, error) {
	b.note("AskGroup")
	return b.Broker.AskGroup(ctx, q)
}

func (b *guarded) AskTransaction(ctx context.Context, q wire.TransactionRequest) (wire.TransactionReply, error) {
	b.note("AskTransaction")
	return b.Broker.AskTransaction(ctx, q)
}

func (b *guarded) WriteMarkers(ctx context.Context, q *wire.WriteMarkers) wire.WrittenMarkers {
	b.note("WriteMarkers")
	return b.Broker.WriteMarkers(ctx, q)
}

// guardedRequest is a request with the rights that it needs.
type guardedRequest struct {
	request wire.Message
	needs   string
	payload []byte
}

func guardedRequests(topic wire.TopicID) map[wire.Kind]guardedRequest {
	id, named := "payments", []wire.NamedPartitions{{Topic: "t", Partitions: []int32{0}}}
	return map[wire.Kind]guardedRequest{
		wire.KindPing:              {request: &wire.Empty{}},
		wire.KindProduce:           {produceTo(topic), "Write topic", batch("v")},
		wire.KindFetch:             {fetchOf(topic, 0, 0), "Read topic", nil},
		wire.KindListOffsets:       {&wire.ListOffsetsRequest{Partitions: []wire.ListOffsets{{Topic: topic, Timestamp: -1}}}, "Describe topic", nil},
		wire.KindOffsetForEpoch:    {&wire.OffsetForEpochRequest{Partitions: []wire.OffsetForEpoch{{Topic: topic}}}, "Describe topic | ClusterAction cluster", nil},
		wire.KindAppendTimes:       {&wire.AppendTimesRequest{Partitions: []wire.AppendTimeQuery{{Topic: topic}}}, "Describe topic", nil},
		wire.KindDeleteRecords:     {&wire.DeleteRecords{Topic: topic, Before: -1}, "Delete topic", nil},
		wire.KindDescribeProducers: {&wire.DescribeProducers{Topic: topic}, "Read topic", nil},

		wire.KindMetadata:         {&wire.MetadataRequest{Names: []string{"t"}}, "Describe topic", nil},
		wire.KindCreateTopics:     {&wire.CreateTopicsRequest{Topics: []wire.NewTopic{{Name: "x", Partitions: 1}}}, "Create topic | Create cluster", nil},
		wire.KindDeleteTopics:     {&wire.DeleteTopicsRequest{Topics: []wire.TopicRef{{Name: "t"}}}, "Delete topic | Delete cluster", nil},
		wire.KindCreatePartitions: {&wire.CreatePartitionsRequest{Topics: []wire.MorePartitions{{Topic: "t", Count: 1}}}, "Alter topic", nil},
		wire.KindDescribeConfigs: {
			&wire.DescribeConfigsRequest{Resources: []wire.ConfigResource{{Type: wire.ConfigTopic, Name: "t"}, {Type: wire.ConfigBroker, Name: "1"}}},
			"DescribeConfigs topic + DescribeConfigs cluster", nil,
		},
		wire.KindAlterConfigs: {&wire.AlterConfigsRequest{Changes: []wire.AlterConfigs{{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}}}}, "AlterConfigs topic", nil},

		wire.KindConsumerHeartbeat: {&wire.ConsumerHeartbeat{Group: "g", Member: "m", Subscribed: true, Topics: []string{"t"}, OwnedTold: true}, "Read group + Describe topic", nil},
		wire.KindCommitOffsets:     {&wire.CommitOffsets{Group: "g", Generation: wire.NoGeneration, Offsets: []wire.OffsetCommit{{Topic: "t"}}}, "Read group + Read topic", nil},
		wire.KindFetchOffsets:      {&wire.FetchOffsets{Group: "g", MemberEpoch: -1, Topics: named}, "Describe group + Describe topic", nil},
		wire.KindDeleteOffsets:     {&wire.DeleteOffsets{Group: "g", Topics: named}, "Delete group + Read topic", nil},
		wire.KindListGroups:        {request: &wire.ListGroups{}},
		wire.KindDescribeGroup:     {&wire.DescribeGroup{Group: "g"}, "Describe group + Describe topic", nil},
		wire.KindGroupHistory:      {&wire.GroupHistory{Group: "g"}, "Describe group", nil},
		wire.KindLeaveGroup:        {&wire.LeaveGroup{Group: "g", Members: []wire.LeavingMember{{Member: "n"}}}, "Read group", nil},
		wire.KindDeleteGroup:       {&wire.DeleteGroup{Group: "g"}, "Delete group", nil},

		wire.KindShareHeartbeat:       {&wire.ShareHeartbeat{Group: "g", Member: "m", Subscribed: true, Topics: []string{"t"}}, "Read group + Describe topic", nil},
		wire.KindShareFetch:           {&wire.ShareFetchRequest{Group: "g", Member: "m", Records: 1, Partitions: []wire.TopicPartition{{Topic: topic}}}, "Read group + Read topic", nil},
		wire.KindShareAcknowledge:     {&wire.ShareAcknowledge{ShareKey: wire.ShareKey{Group: "g", TopicPartition: wire.TopicPartition{Topic: topic}}, Member: "m"}, "Read group + Read topic", nil},
		wire.KindDescribeShareOffsets: {&wire.DescribeShareOffsets{Group: "g", Topics: named}, "Describe group + Describe topic", nil},
		wire.KindAlterShareOffsets:    {&wire.AlterShareOffsets{Group: "g", Offsets: []wire.ShareOffset{{Topic: "t"}}}, "Read group + Read topic", nil},
		wire.KindDeleteShareOffsets:   {&wire.DeleteShareOffsets{Group: "g", Topics: []string{"t"}}, "Delete group + Read topic", nil},
		wire.KindShareProgress:        {&wire.ShareProgressRequest{Group: "g"}, "Describe group", nil},

		wire.KindInitProducerID:      {&wire.InitProducerID{Producer: -1, Epoch: -1}, "IdempotentWrite cluster | Write topic", nil},
		wire.KindInitTransactions:    {&wire.InitProducerID{TransactionalID: &id, TimeoutMillis: 1000, Producer: -1, Epoch: -1}, "Write transactional id", nil},
		wire.KindAddPartitions:       {&wire.AddPartitions{ID: "payments", Partitions: []wire.TopicNamePartition{{Topic: "t"}}}, "Write transactional id + Write topic", nil},
		wire.KindAddGroupOffsets:     {&wire.AddGroupOffsets{ID: "payments", Group: "g"}, "Write transactional id + Read group", nil},
		wire.KindEndTransaction:      {&wire.EndTransaction{ID: "payments"}, "Write transactional id", nil},
		wire.KindDescribeTransaction: {&wire.DescribeTransaction{ID: "payments"}, "Describe transactional id", nil},
		wire.KindListTransactions:    {request: &wire.ListTransactions{}},
		wire.KindWriteMarkers: {
			&wire.WriteMarkers{Markers: []wire.TransactionMarker{{CoordinatorEpoch: -1, Partitions: []wire.TopicNamePartition{{Topic: "t"}}}}},
			"Alter cluster | ClusterAction cluster", nil,
		},

		wire.KindAuthenticate: {request: &wire.Authenticate{Mechanism: "PLAIN"}},

		wire.KindDescribeCluster:    {&wire.Empty{}, "Describe cluster", nil},
		wire.KindClusterHealth:      {&wire.Empty{}, "Describe cluster", nil},
		wire.KindDescribeLogDirs:    {&wire.Empty{}, "Describe cluster", nil},
		wire.KindExplain:            {&wire.ExplainRequest{Topic: "t"}, "Describe topic + Describe cluster", nil},
		wire.KindClusterReport:      {&wire.ClusterReportRequest{}, "Describe cluster", nil},
		wire.KindListClients:        {&wire.ListClients{}, "Describe cluster", nil},
		wire.KindListActors:         {&wire.ListActors{Broker: wire.NoBroker}, "Describe cluster", nil},
		wire.KindElectLeaders:       {&wire.ElectLeaders{}, "Alter cluster", nil},
		wire.KindAlterReassignments: {&wire.AlterReassignments{}, "Alter cluster", nil},
		wire.KindRemoveBroker:       {&wire.RemoveBroker{Broker: 9}, "Alter cluster", nil},
		wire.KindBalance:            {&wire.BalanceRequest{Without: []wire.BrokerID{9}}, "Describe cluster", nil},
		wire.KindReleaseTopics:      {&wire.ReleaseTopics{All: true}, "Alter cluster", nil},
		wire.KindFinishUpgrade:      {&wire.FinishUpgrade{}, "Alter cluster", nil},
		wire.KindGossipKeys:         {&wire.Empty{}, "Describe cluster", nil},
		wire.KindRotateGossipKey:    {&wire.RotateGossipKey{}, "Alter cluster", nil},

		wire.KindSchemaRegistry: {&wire.RegistryRequest{}, "", nil}, // the registry checks the permissions

		wire.KindEndHolds:        {&wire.Empty{}, "Alter cluster", nil},
		wire.KindResumeDeletions: {&wire.Empty{}, "Alter cluster", nil},

		wire.KindBackupStatus:  {&wire.Empty{}, "Describe cluster", nil},
		wire.KindCreateBackup:  {&wire.CreateBackup{}, "Alter cluster", nil},
		wire.KindListBackups:   {&wire.Empty{}, "Describe cluster", nil},
		wire.KindVerifyBackup:  {&wire.VerifyBackup{}, "Describe cluster", nil},
		wire.KindDeleteBackup:  {&wire.BackupRef{ID: "b"}, "Alter cluster", nil},
		wire.KindRestoreBackup: {&wire.RestoreBackup{}, "Alter cluster", nil},

		wire.KindDescribeMirrors: {&wire.DescribeMirrors{}, "Describe cluster", nil},
		wire.KindCreateMirror:    {&wire.CreateMirror{DryRun: true}, "Alter cluster", nil},
		wire.KindChangeMirror:    {&wire.ChangeMirror{}, "Alter cluster", nil},

		wire.KindDescribeUsers:  {&wire.DescribeUsers{}, "Describe cluster", nil},
		wire.KindAlterUsers:     {&wire.AlterUsersRequest{}, "Alter cluster", nil},
		wire.KindDescribeACLs:   {&wire.DescribeACLsRequest{Filter: wire.EveryACL}, "Describe cluster", nil},
		wire.KindCreateACLs:     {&wire.CreateACLsRequest{}, "Alter cluster", nil},
		wire.KindDeleteACLs:     {&wire.DeleteACLsRequest{}, "Alter cluster", nil},
		wire.KindCheckAccess:    {&wire.CheckAccess{Principal: "User:alice", Operation: wire.OperationRead, Resource: wire.ClusterResource}, "Describe cluster", nil},
		wire.KindDescribeQuotas: {&wire.DescribeQuotasRequest{}, "DescribeConfigs cluster", nil},
		wire.KindAlterQuotas:    {&wire.AlterQuotasRequest{}, "AlterConfigs cluster", nil},
	}
}

// Each request must succeed if the client has only the rights that the request needs. If one of them is missing, the request
// must be refused and change nothing, even if the client has all other rights.
func TestEveryRequestNeedsExactlyItsPermissions(t *testing.T) {
	b := &guarded{Broker: nativetest.New()}
	requests := guardedRequests(b.CreateTopic("t", 1))
	p := overTCP(t, b).greet()
	for _, kind := range native.RequestKinds() {
		r, known := requests[kind]
		if !known {
			t.Errorf("rights for %s are missing in this test", kind)
			continue
		}
		ask := func(a wire.Access) (answer []byte, calls []string) {
			b.permit(a)
			p.send(kind, r.request, r.payload...)
			return p.read().Body, b.permit(nil)
		}
		if r.needs == "" {
			if answer, _ := ask(rightstest.Only()); bytes.Contains(answer, []byte("has no permission")) {
				t.Errorf("%s of a client without rights returned %q, want no refusal", kind, answer)
			}
			continue
		}
		need := rightstest.ParseNeed(r.needs)
		for missing, others := range need.Insufficient() {
			answer, calls := ask(rightstest.Only(others...))
			if want := fmt.Sprintf("has no permission for %s on %s", missing.Operation, missing.On); !bytes.Contains(answer, []byte(want)) {
				t.Errorf("%s without %s returned %q, want the text %q", kind, missing, answer, want)
			}
			// The permissions for topics can be checked only after DescribeGroup was called, because its reply names the topics.
			if len(calls) > 0 && kind != wire.KindDescribeGroup {
				t.Errorf("%s without %s called %v, want no call", kind, missing, calls)
			}
		}
		for name, rights := range need.Sufficient() {
			if answer, _ := ask(rightstest.Only(rights...)); bytes.Contains(answer, []byte("has no permission")) {
				t.Errorf("%s of a client with %s returned %q, want no refusal", kind, name, answer)
			}
		}
	}
}

func TestTransactionalProduceNeedsPermissionForTransactionalID(t *testing.T) {
	b := &guarded{Broker: nativetest.New()}
	q := produceTo(b.CreateTopic("t", 1))
	q.Transaction, q.TransactionVersion = "payments", wire.TransactionV2
	var builder record.Builder
	builder.Reset(record.None, 0, true)
	builder.Append(time.Now().UnixMilli(), nil, []byte("v"), nil)
	payload := builder.Finish(7, 0, 0)
	p := overTCP(t, b).greet()
	for _, missing := range rightstest.Parse("Write topic + Write transactional id") {
		b.permit(rightstest.Without(missing))
		p.send(wire.KindProduce, q, payload...)
		if answer, want := p.read().Body, []byte("has no permission for "+missing.Operation.String()+" on "+missing.On.String()); !bytes.Contains(answer, want) {
			t.Errorf("produce without %s returned %q, want the text %q", missing, answer, want)
		}
	}
	if calls := b.permit(nil); slices.Contains(calls, "Produce") {
		t.Errorf("calls of the broker = %v, want no Produce", calls)
	}
}

func TestMetadataShowsOnlyPermittedTopics(t *testing.T) {
	b := &guarded{Broker: nativetest.New()}
	id := b.CreateTopic("t", 1)
	p := overTCP(t, b).greet()
	for permitted, policy := range map[bool]wire.Access{false: rightstest.Without(rightstest.Parse("Describe topic")...), true: rightstest.Only(rightstest.Parse("Describe topic")...)} {
		b.permit(policy)
		var all, named wire.MetadataReply
		p.ask(wire.KindMetadata, &wire.MetadataRequest{All: true}, &all)
		p.ask(wire.KindMetadata, &wire.MetadataRequest{IDs: []wire.TopicID{id}, Names: []string{"absent"}, AutoCreate: true}, &named)
		if (len(all.Topics) == 1) != permitted || (named.Topics[1].Name == "t") != permitted {
			t.Errorf("all topics = %+v, topic by id = %+v, want both to name topic t only if permitted; permitted = %t", all.Topics, named.Topics[1], permitted)
		}
		if code := wire.Code(named.Topics[0].Err); code != wire.TopicAuthorizationFailed {
			t.Errorf("error for a missing topic, without permission to create it = %v, want TOPIC_AUTHORIZATION_FAILED", code)
		}
	}
	if _, created := b.View().Topic("absent"); created {
		t.Error("a topic was created without permission, want none")
	}
}

// The fetch begins while the client may read the topic. Then the client loses its permission, and a record arrives.
func TestWaitingFetchObeysChangedPermissions(t *testing.T) {
	b := &guarded{Broker: nativetest.New()}
	id := b.CreateTopic("t", 1)
	b.permit(rightstest.Without())
	p, producer := overTCP(t, b).greet(), overTCP(t, b).greet()
	p.send(wire.KindFetch, fetchOf(id, 0, time.Minute))
	p.alive() // the broker answers this ping only after the fetch has found no record, so the fetch waits now
	b.permit(rightstest.Without(rightstest.Parse("Read topic")...))
	producer.ask(wire.KindProduce, produceTo(id), &wire.ProduceReply{}, batch("secret")...)
	var reply wire.FetchReply
	p.parse(p.read(), wire.KindFetch, &reply)
	if got := reply.Partitions[0]; wire.Code(got.Err) != wire.TopicAuthorizationFailed || got.Records.Length != 0 {
		t.Errorf("answer to a fetch after the permission was withdrawn = %+v, want TOPIC_AUTHORIZATION_FAILED and no records", got)
	}
}
