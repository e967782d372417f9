package source_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/source"
	"github.com/troupe-mq/troupe/cmd/embedded"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
	"github.com/troupe-mq/troupe/wire/slow"
)

// startTroupe starts a broker that allows everything on a resource without ACLs.
func startTroupe(t *testing.T) (string, *kadm.Client, *source.Client) {
	address := embedded.StartWith(t, embedded.Config{Settings: map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
	}}).Bootstrap()
	return address, kadm.NewClient(producer(t, address)), open(t, wire.MirrorLogin{}, address)
}

func producer(t *testing.T, address string, options ...kgo.Opt) *kgo.Client {
	c := must(kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.DefaultProduceTopic("orders"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...))
	t.Cleanup(c.Close)
	return c
}

func TestTopicsBatchesAndOffsetsAreReadFromTroupe(t *testing.T) {
	slow.Test(t)
	address, admin, c := startTroupe(t)
	ctx := t.Context()
	created := must(admin.CreateTopic(ctx, 1, 1, map[string]*string{"retention.ms": new("7200000")}, "orders"))
	must(producer(t, address).ProduceSync(ctx, kgo.StringRecord("a"), kgo.StringRecord("b")).First())
	transactional := producer(t, address, kgo.TransactionalID("open"))
	expectError(t, "BeginTransaction", transactional.BeginTransaction(), nil)
	must(transactional.ProduceSync(ctx, kgo.StringRecord("c")).First())
	one := kadm.Offsets{"orders": {0: {Topic: "orders", At: 1, LeaderEpoch: -1, Metadata: "note"}}}
	must(admin.DeleteRecords(ctx, one))
	must(admin.CommitOffsets(ctx, "billing", one))

	s := must(c.Survey(ctx, everything, true))
	topic := must(s.Find("orders", wire.TopicID(created.ID)))
	expect(t, "number of topics, without the internal ones", len(s.Topics), "1")
	expect(t, "retention.ms", topic.Settings["retention.ms"], "7200000")
	expect(t, "own settings", topic.Own, "[retention.ms]")
	expect(t, "number of settings", len(topic.Settings), fmt.Sprint(len(mirror.CopiedKeys())))
	expect(t, "bounds", topic.Partitions[0].Bounds, "{1 2 3 <nil>}")

	f := at(0, 2)
	f.ID, f.Leader = topic.ID, topic.Partitions[0].Leader
	header, _, _, err := record.Next(fetch(t, c, f)[0].Batches)
	expect(t, "offset of the uncommitted batch", fmt.Sprint(header.BaseOffset, err), "2 <nil>")
	f.Offset = 0
	expectError(t, "a fetch below the start", fetch(t, c, f)[0].Err, wire.OffsetOutOfRange)
	f.Offset = 3
	expect(t, "two results at the end", outcomes(append(fetch(t, c, f), fetch(t, c, f)...)), "[1-3 1-3]")
	f.Offset, f.LastEpoch = 8, f.Leader.LeaderEpoch
	expect(t, "end of the epoch for a longer log", fetch(t, c, f)[0].Diverging, fmt.Sprintf("&{%d 3}", f.LastEpoch))
	f.Leader.LeaderEpoch++
	expectError(t, "a fetch in another epoch", fetch(t, c, f)[0].Err, wire.UnknownLeaderEpoch)
	expectError(t, "bounds in another epoch", c.Bounds(ctx, []mirror.Place{f.Place})[0].Err, wire.UnknownLeaderEpoch)

	offset := wire.OffsetCommit{Topic: "orders", Offset: 1, LeaderEpoch: wire.NoEpoch, Metadata: "note"}
	expect(t, "offsets", c.Offsets(ctx, append(must(c.Groups(ctx)), "absent"), true),
		fmt.Sprint([]mirror.Group{{ID: "billing", Offsets: []wire.OffsetCommit{offset}}, {ID: "absent"}}))
}

func TestEveryPartitionGetsItsTurnWhileAnswersAreFull(t *testing.T) {
	slow.Test(t)
	const partitions = 40
	address, admin, c := startTroupe(t)
	must(admin.CreateTopic(t.Context(), partitions, 1, nil, "orders"))
	writer := producer(t, address)
	for p := range int32(partitions) {
		must(writer.ProduceSync(t.Context(), &kgo.Record{Partition: p, Value: make([]byte, 900_000)}).First())
	}
	topic := must(c.Survey(t.Context(), everything, false)).Topics[0]
	fetches := make([]mirror.Fetch, partitions)
	for p := range fetches {
		fetches[p] = at(int32(p), 0)
		fetches[p].ID, fetches[p].Leader, fetches[p].MaxBytes = topic.ID, topic.Partitions[p].Leader, mirror.PartitionBytes
	}
	served := map[int]bool{}
	for _, n := range []int{partitions / 2, partitions, partitions, partitions} { // half of them join a busy session
		bytes := 0
		for p, r := range fetch(t, c, fetches[:n]...) {
			expect(t, "end and error", fmt.Sprint(r.End, r.Err), "1 <nil>")
			if bytes += len(r.Batches); len(r.Batches) > 900_000 {
				served[p] = true
			}
		}
		expect(t, "the batches exceed the limit by at most one", bytes < source.FetchBytes+1<<20, "true")
	}
	expect(t, "partitions with a batch", len(served), fmt.Sprint(partitions))
}

func TestACLsQuotasAndMissingPermissionsAreReadFromTroupe(t *testing.T) {
	slow.Test(t)
	_, admin, c := startTroupe(t)
	ctx := t.Context()
	must(admin.CreateTopics(ctx, 1, 1, nil, "open", "described", "hidden"))
	must(admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}, {Type: "client-id"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 5}},
	}}))
	allow := func(acls *kadm.ACLBuilder, principal wire.Principal) {
		must(admin.CreateACLs(ctx, acls.ResourcePatternType(kadm.ACLPatternLiteral).Allow(string(principal)).Operations(kadm.OpDescribe)))
	}
	missing := func(config wire.MirrorConfig) string {
		return fmt.Sprintf("%q", must(c.Missing(ctx, &mirror.Mirror{MirrorConfig: config})))
	}
	expect(t, "missing without ACLs", missing(wire.MirrorConfig{ACLs: true, Quotas: true}), "[]")

	allow(kadm.NewACLs().Topics("described"), wire.Anonymous)
	expect(t, "ACLs", must(c.ACLs(ctx)), fmt.Sprint([]wire.ACL{{
		Resource: wire.ResourceTopic, Name: "described", Pattern: wire.PatternLiteral, Principal: wire.Anonymous, Host: "*",
		Operation: wire.OperationDescribe, Permission: wire.PermissionAllow,
	}}))
	expect(t, "quotas", must(c.Quotas(ctx)), fmt.Sprint([]wire.QuotaEntry{{
		Entity: wire.QuotaEntity{{Type: wire.QuotaClientID, Default: true}, {Type: wire.QuotaUser, Name: "bob"}},
		Values: []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: 5}},
	}}))

	allow(kadm.NewACLs().Topics("hidden").Groups("*").Clusters(), "User:bob")
	expect(t, "missing for everything", missing(wire.MirrorConfig{}), `["Read on topic described" "DescribeConfigs on topic described" "Describe on group *"]`)
	expect(t, "missing for names", missing(wire.MirrorConfig{Topics: []string{"open", "hidden", "absent"}, Groups: []string{"billing"}}),
		`["Read on topic hidden" "DescribeConfigs on topic hidden" "Describe on group billing"]`)
	expect(t, "missing for ACLs and quotas", missing(wire.MirrorConfig{Topics: []string{"o*"}, ExcludeGroups: []string{"*"}, ACLs: true, Quotas: true}),
		`["Describe on the cluster" "DescribeConfigs on the cluster"]`)
}
