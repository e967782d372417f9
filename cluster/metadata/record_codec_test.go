package metadata

import (
	"encoding/hex"
	"errors"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/balance"
	"github.com/troupe-mq/troupe/wire"
)

func someEndpoints() []wire.Endpoint {
	return []wire.Endpoint{
		{Listener: "INSIDE", Protocol: wire.ProtocolPlaintext, Host: "broker", Port: 19092},
		{Listener: "OUTSIDE", Protocol: wire.ProtocolSASLSSL, Host: "broker.example.com", Port: 9092},
	}
}

// everyRecord returns a record of each kind, with every field set.
func everyRecord() []Record {
	return []Record{
		&ClusterCreated{ClusterID: "cluster"},
		&BrokerRegistered{
			Broker: 1, Incarnation: 1 << 60, Directories: []DirectoryID{"d1", "d2"}, Host: "host", Port: 9092,
			ClusterAddress: "host:7946", Rack: "rack", BootID: "boot", Fenced: true, MetadataVersion: 3, RaftID: 1 << 63,
			Endpoints: someEndpoints(),
		},
		&BrokerChanged{Broker: 1, Epoch: 300, Fenced: true, ShuttingDown: true, Draining: true, MetadataVersion: 3, Endpoints: someEndpoints()},
		&BrokerRemoved{Broker: 2, Epoch: 70_000},
		&TopicCreated{
			Topic: 5, ID: wire.TopicID{15: 1}, Name: "t", Replicated: true, Configs: []Setting{{"k", "v"}},
			Partitions: []NewPartition{{Replicas: []wire.BrokerID{3, 200}, Leader: 3, ISR: 3, Directories: []byte{1, 2}}, {Replicas: []wire.BrokerID{1}, Leader: -1}},
		},
		&PartitionsAdded{Topic: 5, First: 2, Partitions: []NewPartition{{Replicas: []wire.BrokerID{4}, Leader: 4, ISR: 1}}},
		&PartitionsChanged{Changes: []PartitionChange{
			{Topic: 5, Partition: 0, PartitionEpoch: 8, LeaderEpoch: 6, Leader: 3, ISR: 1, ELR: 2, LastKnownELR: 4, Unclean: true},
			{Topic: 5, Partition: 70_000, PartitionEpoch: 1, Leader: -1},
			{Topic: 9, Partition: 1, PartitionEpoch: 1, Leader: 1, ISR: 1},
		}},
		&PartitionsChanged{Changes: []PartitionChange{{
			Topic: 9, Partition: 1, PartitionEpoch: 2, LeaderEpoch: 1, Leader: 1, ISR: 1,
			Replicas: []wire.BrokerID{1, 300, 2}, Directories: []byte{1, 0, 2}, Adding: 2, Removing: 4,
		}}},
		&TopicDeleted{Topic: 1 << 31},
		&ConfigChanged{
			Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}, Set: []Setting{{"a", "1"}}, Unset: []string{"b"},
		},
		&ProducerIDsAllocated{Broker: 1, First: 1000, Count: 1000},
		&FeatureLevelChanged{Feature: "metadata.version", Level: 1},
		&DirectoriesFailed{Broker: 1, Epoch: 4, Directories: []DirectoryID{"d1"}},
		&ReplicaMoved{Topic: 5, Partition: 1, Broker: 1, Directory: 2},
		&ReplicasFailed{Broker: 1, Epoch: 4, Replicas: []PartitionRef{{5, 0}, {5, 70_000}}},
		&ClusterRecovered{RecoveryEpoch: 3, RaftID: 1 << 63},
		&ReplicasReported{Broker: 1, Epoch: 4, Reports: []ReplicaReport{{PartitionRef: PartitionRef{5, 1}, LastEpoch: -1, End: 1 << 40}}},
		&PartitionsChanged{Changes: []PartitionChange{{Topic: 5, Partition: 1, PartitionEpoch: 1, Leader: -1, Awaiting: true}}},
		&ReplicaConditions{Broker: 1, Epoch: 4, Condition: ReplicaRefilling, Replicas: []PartitionRef{{5, 0}}},
		&DisksSlow{Broker: 1, Epoch: 4, Directories: []DirectoryID{"d1"}},
		&EventsNoted{Events: []wire.Event{{
			Kind: wire.EventBrokerLost, Time: time.UnixMilli(1_790_000_000_123), Last: time.UnixMilli(1_790_000_001_123), Broker: 3, Why: "it has sent no heartbeat for 3s",
			Partitions: 100, Elected: 30, Offline: 2, Unclean: 1, Topic: "orders", Partition: 4,
		}}},
		&ACLsChanged{Added: []wire.ACL{readOrders}, Removed: []wire.ACL{{
			Resource: wire.ResourceGroup, Name: "bill", Pattern: wire.PatternPrefixed, Principal: "User:*", Host: "10.0.0.1",
			Operation: wire.OperationAll, Permission: wire.PermissionDeny,
		}}},
		&QuotasChanged{
			Entity: wire.QuotaEntity{{Type: wire.QuotaClientID, Default: true}, {Type: wire.QuotaUser, Name: "alice"}},
			Values: []wire.QuotaValue{{Key: wire.ConsumerByteRate, Value: 1 << 20}, {Key: wire.RequestPercentage, Value: 0.5}},
		},
		&CredentialSecretCreated{Secret: wire.NewSecret("0123456789abcdef")},
		&CredentialChanged{User: "alice", Mechanism: wire.ScramSHA256, Credential: credential(32)},
		&CredentialChanged{User: "alice", Mechanism: wire.ScramSHA512, Removed: true},
		&MovesChanged{
			Set:     []Move{{PartitionRef: PartitionRef{5, 1}, Goal: balance.Shares, From: 1, To: 300, Rate: 1 << 20, Budget: 1 << 33, Reason: "why"}},
			Dropped: []PartitionRef{{5, 70_000}},
		},
		&PinsChanged{Pinned: []TopicNumber{5}, Released: []TopicNumber{9, 70_000}, ClientMovedAt: 1_790_000_000_123},
		&BrokerMarked{Broker: 1, Epoch: 4, Gone: true, Directories: []DirectoryMarks{{Gone: true}, {Cordoned: true}, {Full: true}}},
		&DrainThrottled{Broker: 1, Epoch: 4, Rate: 1 << 33},
		&BrokerLocated{Broker: 1, Incarnation: 1 << 63, IP: "10.0.0.1", StaleName: true},
		&BackupsChanged{Backups{
			Order: BackupOrder{BeginBackup{wire.CreateBackup{Exclude: []string{"t*"}, Full: true}, 7}, 3, someBackup().Time}, Running: true,
			Last: someBackup(), Base: "b", LastNumber: 1, Failed: wire.FailedBackup{Number: 2, Time: someBackup().Time, Why: "full"},
		}},
		&TierChanged{PartitionRef{1, 2}, someTierHead},
		&ClaimChanged{StoreClaim{7, Claimant{2, 3}, "a twin"}},
		&RegistryChanged{[]wire.BrokerID{2, 1}, 3, 4},
		&DefaultsChanged{[]DefaultsChange{{1, Defaults{MinISR: MinISRTwo}}, {300, Defaults{Kept: []Setting{{"retention.ms", "-1"}}}}}},
		&TopicCreated{Topic: 5, ID: wire.TopicID{15: 1}, Name: "t", Defaults: Defaults{[]Setting{{"retention.ms", "-1"}}, MinISRPending}},
		&TiersForgotten{[]DroppedTier{{wire.TopicPartition{Topic: wire.TopicID{1}, Partition: 2}, 3}}},
		&MirrorChanged{someMirror, true},
		&TopicMirrored{5, someMirrored},
		&ProducerIDsSkipped{First: 1 << 50, SharedBelow: 2000},
		&RestoreChanged{NextProducerID: 1 << 40, Restore: Restore{
			BeginRestore: someRestore(), Number: 2, Began: someBackup().Time, Ended: someBackup().Time, Failure: "missing",
			Created: true, first: 3, end: 4, recoveryEpoch: 5,
		}},
	}
}

// goldenEntry has the first records of everyRecord, as the released version of Troupe encodes them. Running brokers have such
// bytes in their logs, so every later version must be able to read these bytes. If TestReleasedEntryKeepsItsBytes fails, do not
// change these bytes: put new fields at the end of a record.
const goldenEntry = "dc0014" +
	"940101c291a7636c7573746572" +
	"940201c29a01cf100000000000000092a26431a26432a4686f7374cd2384a9686f73743a37393436a47261636ba4626f6f74c3cf8000000000000000" +
	"940302c29501cd012cc3c3c3" +
	"940401c29202ce00011170" +
	"940501c29605c41000000000000000000000000000000001a174c392a16ba176" +
	"92 949203ccc80303c4020102 949101ff00c400" +
	"940601c293050291 9491040401c400" +
	"940701c2919292059298000806030102 04c398ce00011170 0100ff000000c2 9209919801 01000101 0000c2" +
	"940702c291 919209919c 01020101010000c2 9301cd012c02 c403010002 0204" +
	"940801c291ce80000000" +
	"940901c29402a17492a161a13191a162" +
	"940a01c29301cd03e8cd03e8" +
	"940b01c292b06d657461646174612e76657273696f6e01" +
	"940c01c293010491a26431" +
	"940d01c29405010102" +
	"940e01c2930104929205009205ce00011170" +
	"940f01c29203cf8000000000000000" +
	"941001c2930104919405 01ffcf0000010000000000" +
	"940702c29191920591 9d010100ff000000c2 90c4000000c3" +
	"941101c3940104029192 0500" +
	"941201c393010491a26431"

func TestReleasedEntryKeepsItsBytes(t *testing.T) {
	want := everyRecord()[:20] // the released version has no other records
	registered, changed := want[1].(*BrokerRegistered), want[2].(*BrokerChanged)
	registered.MetadataVersion, registered.Endpoints = 0, nil // the released version does not write these fields
	changed.MetadataVersion, changed.Endpoints = 0, nil
	golden := strings.ReplaceAll(goldenEntry, " ", "")
	if got := hex.EncodeToString(EncodeRecords(want)); got != golden {
		t.Errorf("encoded entry = %s, want %s", got, golden)
	}
	b, _ := hex.DecodeString(golden)
	if records, err := DecodeRecords(b); err != nil || !reflect.DeepEqual(records, want) {
		t.Errorf("decoded entry = %+v, %v; want %+v", records, err, want)
	}
}

func TestEveryKindOfRecordIsTested(t *testing.T) {
	seen := map[Kind]bool{}
	for _, rec := range everyRecord() {
		seen[rec.kind()] = true
	}
	for kind, create := range newRecords {
		if (create != nil) != seen[Kind(kind)] {
			t.Errorf("kind %d is in everyRecord = %t, and in newRecords = %t; want both or neither", kind, seen[Kind(kind)], create != nil)
		}
	}
}

// entry returns a log entry with one record, as another version may write it.
func entry(kind Kind, version uint64, ignorable bool, fields func(*writer)) []byte {
	var w writer
	w.array(1)
	w.array(4)
	w.uint(uint64(kind))
	w.uint(version)
	w.bool(ignorable)
	fields(&w)
	return w.b
}

func TestFieldsOfANewerVersionAreSkipped(t *testing.T) {
	b := entry(KindTopicDeleted, recordVersion, false, func(w *writer) {
		w.array(4)
		w.uint(7)
		w.string("new")
		w.array(2)
		w.array(0)
		w.bytes([]byte{1, 2, 3})
		w.int(-1 << 40)
	})
	records, err := DecodeRecords(b)
	if want := []Record{&TopicDeleted{Topic: 7}}; err != nil || !reflect.DeepEqual(records, want) {
		t.Errorf("record with fields of a newer version = %v, %v; want %v", records, err, want)
	}
}

func TestFieldsThatAnOlderVersionDidNotWriteAreZero(t *testing.T) {
	b := entry(KindBrokerChanged, recordVersion, false, func(w *writer) {
		w.array(2)
		w.int(3)
		w.uint(9)
	})
	records, err := DecodeRecords(b)
	if want := []Record{&BrokerChanged{Broker: 3, Epoch: 9}}; err != nil || !reflect.DeepEqual(records, want) {
		t.Errorf("record without its last fields = %v, %v; want %v", records, err, want)
	}
}

func TestRecordOfANewerVersionIsRefused(t *testing.T) {
	fields := func(w *writer) { w.array(1); w.string("?") }
	for _, b := range [][]byte{
		entry(200, 1, false, fields),
		entry(KindTopicDeleted, recordVersion+1, false, fields),
	} {
		if _, err := DecodeRecords(b); !errors.Is(err, ErrTooNew) {
			t.Errorf("record %x of a newer version = %v, want ErrTooNew", b, err)
		}
	}
}

func TestIgnorableRecordOfANewerVersionIsSkipped(t *testing.T) {
	fields := func(w *writer) { w.array(1); w.array(1); w.string("?") }
	for _, b := range [][]byte{
		entry(200, 1, true, fields),
		entry(KindTopicDeleted, recordVersion+1, true, fields),
	} {
		records, err := DecodeRecords(b)
		if err != nil {
			t.Fatal(err)
		}
		img := newCluster(t, 1).img
		next, delta, err := img.Apply(img.Index()+1, records)
		if err != nil || !delta.empty() || next.Index() != img.Index()+1 {
			t.Errorf("entry with an ignorable record = %v, delta %+v; want no error and an empty delta", err, delta)
		}
	}
}

func TestFalseLengthAllocatesLittleMemory(t *testing.T) {
	for _, prefix := range []string{
		"ddffffffff",           // 4 billion records
		"91940101c2ddffffffff", // 4 billion fields
		"91940501c29601c410000000000000000000000000000000c1a174c290ddffffffff", // 4 billion partitions
		"91940101c291dbffffffff",       // a string of 4 GB
		"91940501c29201c6ffffffff",     // a byte string of 4 GB
		"91940701c291dc7fff9201dc7fff", // nested lists
	} {
		b, err := hex.DecodeString(prefix)
		if err != nil {
			t.Fatal(err)
		}
		b = append(b, make([]byte, 1000)...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err = DecodeRecords(b)
		runtime.ReadMemStats(&after)
		if err == nil || after.TotalAlloc-before.TotalAlloc > 200<<10 {
			t.Errorf("decoding of %s = %v with %d bytes allocated, want an error and at most %d bytes", prefix, err, after.TotalAlloc-before.TotalAlloc, 200<<10)
		}
	}
}

func TestRecordThatDoesNotFitTheImageChangesNothing(t *testing.T) {
	c := newCluster(t, 2)
	id := c.mustCreate("t", 2, 1)
	number := c.img.topicByID(id).number
	replicas := []wire.BrokerID{c.partition(id, 0).Leader}
	good := PartitionChange{Topic: number, PartitionEpoch: 1, LeaderEpoch: 1, Leader: replicas[0], ISR: 1}
	change := func(f func(*PartitionChange)) Record {
		changed := good
		f(&changed)
		return &PartitionsChanged{Changes: []PartitionChange{changed}}
	}
	one := []NewPartition{{Replicas: []wire.BrokerID{1}, Leader: 1, ISR: 1}}
	topic := func(f func(*TopicCreated)) Record {
		rec := &TopicCreated{Topic: c.img.nextTopic, ID: wire.TopicID{7}, Name: "new", Partitions: one}
		f(rec)
		return rec
	}
	if _, _, err := c.img.Apply(c.img.Index()+1, []Record{change(func(*PartitionChange) {}), topic(func(*TopicCreated) {})}); err != nil {
		t.Fatal(err)
	}
	for name, rec := range map[string]Record{
		"a partition epoch that has not grown":  change(func(c *PartitionChange) { c.PartitionEpoch = 0 }),
		"a skipped partition epoch":             change(func(c *PartitionChange) { c.PartitionEpoch = 2 }),
		"an older leader epoch":                 change(func(c *PartitionChange) { c.LeaderEpoch = -1 }),
		"another leader in the same epoch":      change(func(c *PartitionChange) { c.LeaderEpoch, c.Leader = 0, -1 }),
		"a leader outside the ISR":              change(func(c *PartitionChange) { c.ISR = 0 }),
		"a leader that is not a replica":        change(func(c *PartitionChange) { c.Leader = 9 }),
		"an ISR with an unknown replica":        change(func(c *PartitionChange) { c.ISR = 3 }),
		"an unknown partition":                  change(func(c *PartitionChange) { c.Partition = 2 }),
		"an unknown topic":                      change(func(c *PartitionChange) { c.Topic = 99 }),
		"a partition listed twice":              &PartitionsChanged{Changes: []PartitionChange{good, good}},
		"a skipped topic number":                topic(func(r *TopicCreated) { r.Topic++ }),
		"a topic number in use":                 topic(func(r *TopicCreated) { r.Topic = number }),
		"a topic name in use":                   topic(func(r *TopicCreated) { r.Name = "t" }),
		"a topic id in use":                     topic(func(r *TopicCreated) { r.ID = id }),
		"a topic without partitions":            topic(func(r *TopicCreated) { r.Partitions = nil }),
		"unsorted configurations":               topic(func(r *TopicCreated) { r.Configs = []Setting{{"b", ""}, {"a", ""}} }),
		"a replica on an unknown broker":        &PartitionsAdded{Topic: number, First: 2, Partitions: []NewPartition{{Replicas: []wire.BrokerID{9}, Leader: 9, ISR: 1}}},
		"two replicas on one broker":            &PartitionsAdded{Topic: number, First: 2, Partitions: []NewPartition{{Replicas: []wire.BrokerID{1, 1}, Leader: 1, ISR: 1}}},
		"a skipped partition":                   &PartitionsAdded{Topic: number, First: 3, Partitions: one},
		"the deletion of an unknown topic":      &TopicDeleted{Topic: 99},
		"a second cluster id":                   &ClusterCreated{ClusterID: "x"},
		"skipped producer ids":                  &ProducerIDsAllocated{First: 5, Count: 5},
		"a skip to a lower producer id":         &ProducerIDsSkipped{First: -1},
		"an unknown mirrored topic":             &TopicMirrored{99, someMirrored},
		"too few mirrored partitions":           &TopicMirrored{number, someMirrored},
		"a wrong broker epoch":                  &BrokerChanged{Broker: 1, Epoch: 99},
		"the removal of a broker with replicas": &BrokerRemoved{Broker: replicas[0], Epoch: c.img.broker(replicas[0]).Epoch},
		"the configuration of an unknown topic": &ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "x"}},
		"a ConfigChanged for a group":           &ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigGroup, Name: "x"}},
		"a ConfigChanged for an invalid broker": &ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker, Name: "x"}},
	} {
		before := string(c.img.EncodeSnapshot())
		// The first record fits the image, but an entry is applied as a whole or not at all.
		_, _, err := c.img.Apply(c.img.Index()+1, []Record{&FeatureLevelChanged{Feature: "f", Level: 1}, rec})
		if !errors.Is(err, ErrMismatch) {
			t.Errorf("entry with %s = %v, want ErrMismatch", name, err)
		}
		if string(c.img.EncodeSnapshot()) != before {
			t.Errorf("entry with %s changed the image, want the same image", name)
		}
	}
	if _, _, err := c.img.Apply(c.img.Index(), nil); !errors.Is(err, ErrMismatch) {
		t.Errorf("repeated entry = %v, want ErrMismatch", err)
	}
}

func TestRegistrationWithADirectoryOfARemovedBrokerIsRefused(t *testing.T) {
	c := newCluster(t, 2)
	c.write([]Record{&BrokerRemoved{Broker: 2, Epoch: c.img.broker(2).Epoch}})
	if reply := c.do(registration(2, 2)).(RegisteredBroker); wire.Code(reply.Err) != wire.InvalidRegistration {
		t.Errorf("registration with the directory of a removed broker = %+v, want INVALID_REGISTRATION", reply)
	}
	restored, err := DecodeSnapshot(c.img.EncodeSnapshot())
	if err != nil || !reflect.DeepEqual(restored.removedDirs, c.img.removedDirs) || len(c.img.Brokers()) != 1 {
		t.Errorf("directories of removed brokers in a snapshot = %q, %v; want %q, and 1 broker", restored.removedDirs, err, c.img.removedDirs)
	}
}

func TestSnapshotOfAnUnknownVersionIsRefused(t *testing.T) {
	b := newCluster(t, 1).img.EncodeSnapshot()
	b[1] = snapshotVersion + 1
	if _, err := DecodeSnapshot(b); !errors.Is(err, ErrTooNew) {
		t.Errorf("snapshot of a newer version = %v, want ErrTooNew", err)
	}
	b[1] = 0
	if _, err := DecodeSnapshot(b); !errors.Is(err, ErrMalformed) {
		t.Errorf("snapshot of version 0 = %v, want ErrMalformed", err)
	}
}

func FuzzDecodeRecords(f *testing.F) {
	f.Add(EncodeRecords(everyRecord()))
	for _, rec := range everyRecord() {
		f.Add(EncodeRecords([]Record{rec}))
	}
	f.Add(entry(200, 1, true, func(w *writer) { w.array(0) }))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		records, err := DecodeRecords(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrTooNew) {
				t.Errorf("error of DecodeRecords = %v, want ErrMalformed or ErrTooNew", err)
			}
			return
		}
		for _, rec := range records {
			if _, skipped := rec.(*ignored); skipped {
				return // an unknown record loses its fields
			}
		}
		again, err := DecodeRecords(EncodeRecords(records))
		if err != nil || !reflect.DeepEqual(again, records) {
			t.Errorf("records after another round of encoding = %v, %v; want %v", again, err, records)
		}
		c := newCluster(t, 1)
		c.mustCreate("t", 2, 1)
		if next, _, err := c.img.Apply(c.img.Index()+1, records); err == nil {
			if _, err := DecodeSnapshot(next.EncodeSnapshot()); err != nil {
				t.Errorf("snapshot of the image with the records = %v, want no error", err)
			}
		}
	})
}

// empty reports whether the two images that the delta compares are equal, except for their index.
func (d Delta) empty() bool {
	return len(d.Topics) == 0 && len(d.Brokers) == 0 && len(d.Configs) == 0 && !d.ACLs
}

func FuzzDecodeSnapshot(f *testing.F) {
	c := newCluster(f, 2)
	f.Add(c.img.EncodeSnapshot())
	c.mustCreate("a.b", 3, 2, "retention.ms", "1")
	c.do(AllocateProducerIDs{Broker: 1})
	c.fence(true, 1)
	f.Add(c.img.EncodeSnapshot())
	f.Add(imageWithMirror(f).EncodeSnapshot())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		img, err := DecodeSnapshot(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrTooNew) {
				t.Errorf("error of DecodeSnapshot = %v, want ErrMalformed or ErrTooNew", err)
			}
			return
		}
		again, err := DecodeSnapshot(img.EncodeSnapshot())
		if err != nil || !Diff(img, again).empty() {
			t.Errorf("snapshot after another round of encoding = %v, want the same image", err)
		}
	})
}
