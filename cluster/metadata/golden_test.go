package metadata

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/golden"
)

// Brokers of other versions read these bytes, and running clusters have them in their logs and snapshots. So the only allowed
// change of a record, command or reply is a new field at its end.
func TestMetadataIsEncodedAsInOtherVersions(t *testing.T) {
	encoded := make(map[string][]byte)
	name := func(v any) string { return strings.TrimPrefix(fmt.Sprintf("%T", v), "*")[len("metadata."):] }
	seen := make(map[Kind]int)
	for _, rec := range everyRecord() {
		empty := reflect.New(reflect.TypeOf(rec).Elem()).Interface().(Record)
		encoded["record "+name(rec)] = EncodeRecords([]Record{empty})
		seen[rec.kind()]++
		encoded[fmt.Sprintf("record %s, full %d", name(rec), seen[rec.kind()])] = EncodeRecords([]Record{rec})
	}
	for _, tc := range everyCommand() {
		empty := reflect.Zero(reflect.TypeOf(tc.command)).Interface().(Command)
		encoded["command "+name(tc.command)] = EncodeCommand(empty)
		encoded["command "+name(tc.command)+", full"] = EncodeCommand(tc.command)
		encoded["reply to "+name(tc.command)+", full"] = EncodeReply(tc.command, tc.reply)
		if tc.reply != nil {
			if none := reflect.Zero(reflect.TypeOf(tc.reply)); none.Kind() != reflect.Pointer {
				encoded["reply to "+name(tc.command)] = EncodeReply(tc.command, none.Interface())
			}
		}
	}
	encoded["entries"] = EncodeEntries([]Entry{{Index: 3, Records: []byte("records")}, {Index: 1 << 40}, {Records: bytes.Repeat([]byte("r"), 256)}})
	encoded["snapshot"] = NewImage().EncodeSnapshot()
	encoded["snapshot, full"] = fullImage(t).EncodeSnapshot()
	encoded["snapshot, with a mirror"] = imageWithMirror(t).EncodeSnapshot()
	golden.Check(t, "testdata/encoded.txt", encoded)
}

// Goroutines share an image and its records. With the race detector, this test fails if an encoder writes to them.
func TestMetadataCanBeEncodedConcurrently(t *testing.T) {
	records, commands, img := everyRecord(), everyCommand(), fullImage(t)
	var both sync.WaitGroup
	for range 2 {
		both.Go(func() {
			EncodeRecords(records)
			img.EncodeSnapshot()
			for _, tc := range commands {
				EncodeCommand(tc.command)
				EncodeReply(tc.command, tc.reply)
			}
		})
	}
	both.Wait()
}

// fullImage returns an image with a value in every part of a snapshot.
func fullImage(t *testing.T) *Image {
	img := NewImage()
	apply := func(records ...Record) {
		t.Helper()
		next, _, err := img.Apply(img.Index()+1, records)
		if err != nil {
			t.Fatal(err)
		}
		img = next
	}
	register := func(id wire.BrokerID) {
		apply(&BrokerRegistered{
			Broker: id, Incarnation: 1<<63 + wire.Incarnation(id), Directories: []DirectoryID{DirectoryID(fmt.Sprint("a", id)), DirectoryID(fmt.Sprint("b", id))},
			Host: "host", Port: 9092, ClusterAddress: "host:7946", Rack: "rack", BootID: "boot", Fenced: id == 2, RaftID: 1 << 62,
		})
	}
	apply(&ClusterCreated{ClusterID: "cluster"}, &FeatureLevelChanged{Feature: "metadata.version", Level: 300})
	for id := wire.BrokerID(1); id <= 4; id++ {
		register(id)
	}
	apply(&BrokerRemoved{Broker: 4, Epoch: img.broker(4).Epoch}, &ProducerIDsAllocated{Broker: 1, Count: 1000})
	replicas := []wire.BrokerID{1, 2, 3}
	apply(&TopicCreated{
		Topic: 1, ID: wire.TopicID{15: 1}, Name: "orders", Replicated: true, Configs: []Setting{{"retention.ms", "1000"}},
		Partitions: []NewPartition{
			{Replicas: replicas, Leader: 1, ISR: 0b111, Directories: []byte{1, 2, 1}},
			{Replicas: replicas, Leader: 2, ISR: 0b111},
			{Replicas: replicas, Leader: 3, ISR: 0b111},
			{Replicas: replicas, Leader: 1, ISR: 0b111},
		},
	})
	apply(&PartitionsChanged{Changes: []PartitionChange{
		{Topic: 1, Partition: 0, PartitionEpoch: 1, LeaderEpoch: 1, Leader: 1, ISR: 0b001, ELR: 0b010, LastKnownELR: 0b100},
		{Topic: 1, Partition: 1, PartitionEpoch: 1, LeaderEpoch: 5, Leader: 2, ISR: 0b010, Unclean: true},
		{Topic: 1, Partition: 2, PartitionEpoch: 1, LeaderEpoch: 1, Leader: wire.NoBroker, Awaiting: true},
		{Topic: 1, Partition: 3, PartitionEpoch: 1, LeaderEpoch: 1, Leader: 1, ISR: 0b001, Replicas: replicas, Adding: 0b010, Removing: 0b100},
	}})
	epoch := img.broker(1).Epoch
	apply(
		&BrokerChanged{Broker: 3, Epoch: img.broker(3).Epoch, Fenced: true, ShuttingDown: true, Draining: true, MetadataVersion: 3, Endpoints: someEndpoints()},
		&DirectoriesFailed{Broker: 1, Epoch: epoch, Directories: []DirectoryID{"b1"}},
		&ReplicasFailed{Broker: 1, Epoch: epoch, Replicas: []PartitionRef{{1, 0}}},
		&ReplicasReported{Broker: 1, Epoch: epoch, Reports: []ReplicaReport{{PartitionRef: PartitionRef{1, 2}, LastEpoch: 4, End: 1 << 40}}},
		&ReplicaConditions{Broker: 1, Epoch: epoch, Condition: ReplicaDamaged, Replicas: []PartitionRef{{1, 1}}},
		&ReplicaConditions{Broker: 1, Epoch: epoch, Condition: ReplicaRefilling, Replicas: []PartitionRef{{1, 3}}},
		&DisksSlow{Broker: 1, Epoch: epoch, Directories: []DirectoryID{"a1"}},
		&EventsNoted{Events: []wire.Event{{Kind: wire.EventDiskSlow, Time: time.UnixMilli(1_790_000_000_123), Last: time.UnixMilli(1_790_000_000_123), Broker: 1}}},
		&ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Set: []Setting{{"log.retention.ms", "5"}}},
		&ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker, Name: "1"}, Set: []Setting{{"log.retention.ms", "6"}}},
	)
	apply(
		&ACLsChanged{Added: []wire.ACL{readOrders}},
		&QuotasChanged{Entity: wire.QuotaEntity{{Type: wire.QuotaUser, Name: "alice"}}, Values: []wire.QuotaValue{{Key: wire.ProducerByteRate, Value: 1000}}},
		&CredentialSecretCreated{Secret: wire.NewSecret("0123456789abcdef")},
		&CredentialChanged{User: "alice", Mechanism: wire.ScramSHA512, Credential: credential(64)},
	)
	return img
}
