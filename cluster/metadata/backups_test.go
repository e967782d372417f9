package metadata

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/golden"
)

func someBackup() wire.Backup {
	return wire.Backup{
		ID: "b", ClusterID: "c", Time: time.UnixMilli(1_790_000_000_123), Topics: 1, Partitions: 2, ExcludedTopics: 3,
		Bytes: 1 << 33, CopiedBytes: 4, Users: 5, UsersLeftOut: 6, Problem: "p",
	}
}

func backupOfStandby() wire.Backup {
	b := someBackup()
	b.MirroredTopics, b.MirroredNames = 1, "orders"
	return b
}

func someRestore() BeginRestore {
	return BeginRestore{
		Token: 1, URL: "file:///b", Cluster: "c", Backup: "b", Topic: "orders", As: "copy", Source: wire.TopicID{7},
		Configs: []Setting{{"retention.ms", "-1"}}, Users: true,
	}
}

func someSaved() *Saved {
	return &Saved{
		MetadataVersion: 7, NextProducerID: 5000, Settings: []Setting{{"log.retention.ms", "5"}}, ACLs: []wire.ACL{readOrders},
		Quotas: []wire.QuotaEntry{{
			Entity: wire.QuotaEntity{{Type: "user", Name: "alice"}}, Values: []wire.QuotaValue{{Key: "producer_byte_rate", Value: 1000}},
		}},
		Topics: []SavedTopic{{
			ID: wire.TopicID{7}, Name: "orders", Partitions: 1, Factor: 3, LeaderEpoch: 9,
			Configs: []Setting{{"segment.ms", "1000"}}, Inherited: []Setting{{"retention.bytes", "-1"}, {"retention.ms", "-1"}},
		}},
	}
}

func someUsers() []wire.AlterCredentials {
	key := make([]byte, 32)
	return []wire.AlterCredentials{{User: "alice", Set: []wire.MechanismCredential{{
		Mechanism: wire.ScramSHA256, Credential: wire.ScramCredential{Salt: []byte("salt"), StoredKey: key, ServerKey: key, Iterations: 4096},
	}}}}
}

var someSecret = wire.NewSecret("0123456789abcdef")

// restore begins a restore of someSaved, and sends its commands twice, as a new controller would.
func (c *cluster) restore(order BeginRestore) wire.TopicID {
	c.t.Helper()
	if begun := c.do(order).(Begun); begun.Err != nil {
		c.t.Fatal(begun.Err)
	}
	for range 2 {
		for _, command := range c.img.RestoreCommands(someSaved(), someUsers(), someSecret) {
			reply := c.do(command)
			errs, _ := reply.([]error)
			if err, _ := reply.(error); errors.Join(append(errs, err)...) != nil {
				c.t.Fatalf("reply to %T = %v, want no error", command, reply)
			}
		}
		c.restoreSnapshot()
	}
	return c.img.topic(c.img.restore.first).id
}

func TestMetadataOfBackupKeepsItsBytes(t *testing.T) {
	saved, users := someSaved().Encode(), EncodeUsers(someUsers())
	golden.Check(t, "testdata/saved.txt", map[string][]byte{"metadata": saved, "users": users})
	if got, err := DecodeSaved(saved); err != nil || !reflect.DeepEqual(got, someSaved()) {
		t.Errorf("decoded metadata = %+v, %v; want %+v", got, err, someSaved())
	}
	if got, err := DecodeUsers(users); err != nil || !reflect.DeepEqual(got, someUsers()) {
		t.Errorf("decoded users differ, or have the error %v", err)
	}
	if _, err := DecodeSaved((&Saved{MetadataVersion: LatestMetadataVersion + 1}).Encode()); !errors.Is(err, ErrTooNew) {
		t.Errorf("metadata of a later version = %v, want ErrTooNew", err)
	}
}

func TestBackupHasNoSettingsOfMachinesOrBackups(t *testing.T) {
	c := newCluster(t, 1)
	c.write([]Record{&ConfigChanged{Resource: wire.ConfigResource{Type: wire.ConfigBroker}, Set: []Setting{
		{"backup.interval.ms", "1000"},
		{"cordoned.log.dirs", "/a"},
		{"group:g:share.isolation.level", "read_committed"},
		{"log.segment.bytes", "2000000"},
		{"listener.name.a.ssl.key.password", "secret"},
		{"metadata.voters", "5"},
		{"ssl.keystore.location", "/k"},
		{"ssl.keystore.password", "secret"},
	}}})
	c.mustCreate("orders", 2, 1, "leader.replication.throttled.replicas", "0:1", "retention.bytes", "5")
	saved, _ := c.img.Local(1, map[string]string{"log.retention.hours": "2"}).Save(func(string) bool { return false })
	if want := []Setting{{"balance.mode", "full"}, {"group:g:share.isolation.level", "read_committed"}, {"log.segment.bytes", "2000000"}}; !slices.Equal(saved.Settings, want) {
		t.Errorf("saved settings = %v, want %v", saved.Settings, want)
	}
	if topic := &saved.Topics[0]; !slices.Equal(topic.Configs, []Setting{{"retention.bytes", "5"}}) || !slices.Contains(topic.Inherited, Setting{"retention.ms", "7200000"}) {
		t.Errorf("saved topic = %+v, want retention.bytes=5 without the throttle, and the retention of the broker's file", topic)
	}
}

func TestOneBackupRunsAtATimeAndEndsOnce(t *testing.T) {
	c := newCluster(t, 1)
	for range 2 {
		if begun := c.do(BeginBackup{Token: 1}).(Begun); begun != (Begun{Number: 1}) {
			t.Fatalf("reply to an order, or to its repetition = %+v, want number 1", begun)
		}
	}
	if begun := c.do(BeginBackup{Token: 2}).(Begun); !errors.Is(begun.Err, wire.ConcurrentTransactions) {
		t.Errorf("reply to a second order = %+v, want a refusal", begun)
	}
	c.do(EndBackup{Number: 1, Made: someBackup()})
	c.do(BeginBackup{Token: 2})
	c.do(EndBackup{Number: 1, Failure: "late"})
	c.restoreSnapshot()
	if b := c.img.Backups(); !b.Running || b.Last != someBackup() || b.LastNumber != 1 || b.Failed.Number != 0 {
		t.Errorf("state after a late failure of backup 1 = %+v, want backup 2 running after a complete backup 1", b)
	}
	if err, _ := c.do(ConfirmBackup{Number: 1}).(error); err == nil {
		t.Error("a backup that has ended is confirmed, want an error")
	}
	c.do(EndBackup{Number: 2, Failure: strings.Repeat("é", maxFailureBytes)})
	if b := c.img.Backups(); b.Running || b.Last != someBackup() || b.Failed.Number != 2 || len(b.Failed.Why) != maxFailureBytes {
		t.Errorf("state after a failure = %+v, want the earlier backup and a bounded reason", b)
	}
}

func TestBackupsAndRestoresWaitForEndOfUpgrade(t *testing.T) {
	c := newCluster(t, 1)
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionBackups - 1}})
	for _, command := range []Command{BeginBackup{}, someRestore()} {
		if d := command.Decide(c.img, c.env); len(d.Records) > 0 || !errors.Is(d.Reply.(Begun).Err, wire.ErrBackupsNeedUpgrade) {
			t.Errorf("decision on %T = %+v, want no record and the need for an upgrade", command, d)
		}
	}
}

func TestRestoredPartitionIsLedOnlyByFilledReplica(t *testing.T) {
	c := newCluster(t, 2)
	id := c.restore(BeginRestore{Cluster: "old", Backup: "b"})
	if p := c.partition(id, 0); id != (wire.TopicID{7}) || len(p.Replicas) != 2 || p.LeaderEpoch != 9+recoveredEpochs || !c.img.Unfilled(id, 0) {
		t.Fatalf("restored topic %v has the partition %+v, want the saved id, two unfilled replicas and a skipped epoch", id, p)
	}
	c.do(ElectReported{})
	c.restart(1)
	if outcomes := c.do(ElectLeaders{Unclean: true}).([]wire.PartitionOutcome); outcomes[0].Err == nil {
		t.Error("an operator has elected an empty replica, want a refusal")
	}
	c.report(id, 2, 9, 100)
	if err, _ := c.do(EndRestore{Number: 1}).(error); err == nil || c.partition(id, 0).Leader != wire.NoBroker {
		t.Fatalf("end of the restore while broker 1 fills its log = %v with the partition %+v, want an error and no leader", err, c.partition(id, 0))
	}
	c.fence(true, 1)
	c.do(ElectReported{})
	if p := c.partition(id, 0); p.Leader != 2 || !slices.Equal(p.ISR, []wire.BrokerID{2}) || len(p.ELR) > 0 || c.img.Unclean(id, 0) {
		t.Errorf("partition after broker 1 has failed = %+v, want a clean election of broker 2, which alone is eligible", p)
	}
	if reply, r := c.do(EndRestore{Number: 1}), c.img.Restore(); reply != nil || r.Runs() {
		t.Errorf("end of the restore = %v with the state %+v, want it ended", reply, r)
	}
}

func TestRestoreBringsSettingsAndKeepsInheritedRetention(t *testing.T) {
	c := newCluster(t, 1)
	own := someUsers()
	own[0].Set[0].Credential.Salt = []byte("own salt")
	c.do(AlterCredentials{Users: own, Secret: someSecret})
	id := c.restore(BeginRestore{Cluster: "old", Backup: "b", Configs: []Setting{{"segment.ms", "7"}}})
	if got, want := c.img.topicByID(id).configs, []Setting{{"segment.ms", "7"}}; !slices.Equal(got, want) {
		t.Errorf("settings of the topic = %v, want %v", got, want)
	}
	if got, want := c.img.topicByID(id).defaults.Kept, []Setting{{"retention.ms", "-1"}}; !slices.Equal(got, want) {
		t.Errorf("defaults of the topic = %v, want %v", got, want)
	}
	if retention, _ := setting(c.img.clusterConfigs, "log.retention.ms"); retention != "5" || !c.img.acls.Has(readOrders) || c.img.quotas.Len() != 1 {
		t.Errorf("log.retention.ms = %q, with %d ACLs and %d quotas; want 5, 1 and 1", retention, c.img.acls.Len(), c.img.quotas.Len())
	}
	if credential, _ := c.img.users.Credential("alice", wire.ScramSHA256); string(credential.Salt) != "own salt" {
		t.Error("the restore has replaced the password of an existing user, want it kept")
	}
	if next := c.img.nextProducerID; next != 5000+recoveredProducerIDs {
		t.Errorf("next producer id = %d, want %d", next, 5000+recoveredProducerIDs)
	}
}

func TestRestoreReservesNamesAndNeedsEmptyCluster(t *testing.T) {
	c := newCluster(t, 1)
	c.do(BeginRestore{Token: 1, Cluster: "old", Backup: "b"})
	if err, _ := c.do(CreateInternalTopic{Name: wire.OffsetsTopic}).(error); err == nil || c.create("orders", 1, 1).Err == nil {
		t.Error("a client has created a topic before the restore, want refusals")
	}
	if begun := c.do(BeginRestore{Token: 2, Cluster: "old", Backup: "b"}).(Begun); begun != (Begun{Number: 1}) {
		t.Errorf("reply to the same restore = %+v, want the running one", begun)
	}
	if begun := c.do(BeginRestore{Token: 3, Cluster: "old", Backup: "other"}).(Begun); begun.Err == nil {
		t.Error("a second restore is accepted, want a refusal")
	}

	c = newCluster(t, 1)
	original := c.mustCreate("orders", 1, 1)
	for _, order := range []BeginRestore{{Cluster: "old", Backup: "b"}, {Backup: "b", Topic: "orders", As: "orders"}, {Backup: "b", Topic: "orders", As: "a b"}} {
		if begun := c.do(order).(Begun); begun.Err == nil {
			t.Errorf("%+v is accepted, want a refusal", order)
		}
	}
	id := c.restore(someRestore())
	if copied, _ := c.img.TopicByID(id); copied.Name != "copy" || id == (wire.TopicID{7}) || c.img.Unfilled(original, 0) || c.img.acls.Len() > 0 {
		t.Errorf("restored topic = %+v with %d ACLs, want a new id, the name copy, and nothing else restored", copied, c.img.acls.Len())
	}
}

func TestRestoreCreatesInternalTopicsAfterAllOthers(t *testing.T) {
	saved := &Saved{Topics: []SavedTopic{{Name: wire.ShareStateTopic, Partitions: 1}}}
	for range 2 * restoreBatch {
		saved.Topics = append(saved.Topics, SavedTopic{Name: "jobs", Partitions: 1})
	}
	commands := newCluster(t, 1).img.RestoreCommands(saved, nil, someSecret)
	if last := commands[len(commands)-1].(RestoreTopics); !last.Last || len(last.Topics) != 1 || last.Topics[0].Name != wire.ShareStateTopic {
		t.Errorf("last command has %d topics, beginning with %s; want only %s", len(last.Topics), last.Topics[0].Name, wire.ShareStateTopic)
	}
}

func TestUsersWithBothMechanismsAreSavedAndRestored(t *testing.T) {
	alice := someUsers()[0]
	long := wire.ScramCredential{Salt: []byte("salt"), StoredKey: make([]byte, 64), ServerKey: make([]byte, 64), Iterations: 4096}
	alice.Set = append(alice.Set, wire.MechanismCredential{Mechanism: wire.ScramSHA512, Credential: long})
	want := []wire.AlterCredentials{alice, {User: "bob", Set: alice.Set}}
	original, restored := newCluster(t, 1), newCluster(t, 1)
	original.do(AlterCredentials{Users: want, Secret: someSecret})
	saved, users := original.img.Local(1, nil).Save(nil)
	restored.do(BeginRestore{Cluster: "old", Backup: "b"})
	for _, command := range restored.img.RestoreCommands(saved, users, someSecret) {
		restored.do(command)
	}
	if _, got := restored.img.Local(1, nil).Save(nil); !reflect.DeepEqual(got, want) {
		t.Errorf("%d users are saved and %d restored, want alice and bob with both credentials", len(users), len(got))
	}
}

func TestImageHasPlaceAndMirroredTopicsOfBackupOnlyAfterUpgrade(t *testing.T) {
	for _, upgraded := range []bool{false, true} {
		c, made := newCluster(t, 1), backupOfStandby()
		if !upgraded {
			c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: versionBackupPlace - 1}})
		}
		c.do(BeginBackup{Token: 1})
		c.do(EndBackup{Number: 1, Made: made, Place: "file:///b"})
		c.restoreSnapshot()
		b := c.img.Backups()
		if b.ExpectedAt("file:///b") != upgraded || b.ExpectedAt("file:///new") || (b.Last == made) != upgraded || (b.Last == someBackup()) == upgraded {
			t.Errorf("state = %+v, want the place and the mirrored topics: %v", b, upgraded)
		}
	}
}
