package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/cluster/mirror"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

func pointer[T any](v T) *T { return &v }

// everyCommand returns a command of each kind, with every field set, and a reply to it.
func everyCommand() []struct {
	command Command
	reply   any
} {
	id := wire.TopicID{1, 15: 2}
	restored := someSaved().Topics
	restored[0].Owned, restored[0].Replaced = true, []mirror.Replacement{{At: time.UnixMilli(5), From: 20}}
	restored[0].TwoInSync = true
	tp := []wire.TopicPartition{{Topic: id, Partition: 7}}
	err := wire.Errorf(wire.PolicyViolation, "because")
	errs := []error{nil, wire.NotController, err}
	outcomes := []wire.PartitionOutcome{{Topic: "t", Partition: 1, Err: err}}
	credentials := AlterCredentials{Secret: wire.NewSecret("0123456789abcdef"), Users: []wire.AlterCredentials{{
		User: "alice", Remove: []wire.ScramMechanism{wire.ScramSHA512}, Set: []wire.MechanismCredential{{Mechanism: wire.ScramSHA256, Credential: credential(32)}},
	}}}
	type one = struct {
		command Command
		reply   any
	}
	return []one{
		{FoundCluster{ClusterID: "c", Credentials: credentials, ACLs: []wire.ACL{readOrders}, Random: 1 << 63}, err},
		{RegisterBroker{
			ID: 3, Incarnation: 1 << 63, Directories: []DirectoryID{"a", "b"}, Host: "h", Port: 9092, ClusterAddress: "h:1",
			Rack: "r", BootID: "boot", RaftID: 1 << 62, LostDurable: tp, Fenced: true, MetadataVersion: 3, Replaced: []DirectoryID{"c"}, SchemaRegistry: true,
			Endpoints: someEndpoints(), Starts: []DirectoryStarts{{Directory: "a", Incarnations: []wire.Incarnation{7, 1 << 63}}},
			IP: "10.0.0.1", NewPod: true,
		}, RegisteredBroker{Err: err, ID: 3}},
		{ChangeBrokers{Brokers: []BrokerState{{ID: 1, Epoch: 2, Fenced: true, ShuttingDown: true, Why: "w"}}}, nil},
		{AllocateProducerIDs{Broker: 1, Count: 5}, AllocatedProducerIDs{Err: err, First: 1 << 40, Count: 5}},
		{AlterPartitions{Broker: 1, Incarnation: 2, Proposals: []ISRProposal{{
			Topic: id, Partition: 1, LeaderEpoch: 2, PartitionEpoch: 3, ISR: []ISRMember{{Broker: 1, Incarnation: 2}},
		}}}, errs},
		{CreateTopics{ValidateOnly: true, IDs: []wire.TopicID{id, {2}}, Topics: []wire.NewTopic{{
			Name: "t", Partitions: -1, ReplicationFactor: 3, Assignment: [][]wire.BrokerID{{1, 2}, {2, 300}},
			Configs: []wire.ConfigValue{{Name: "a", Value: pointer("1")}, {Name: "b", Value: pointer("")}, {Name: "c"}},
		}}}, []wire.CreatedTopic{{
			Name: "t", ID: id, Err: err, Partitions: 2, ReplicationFactor: 1, Configs: []wire.ConfigEntry{{
				Name: "retention.ms", Value: pointer("1"), Source: 1, Type: 5, ReadOnly: true, Sensitive: true,
				Doc:      topicKeyDoc("retention.ms"),
				Synonyms: []wire.ConfigSynonym{{Name: "log.retention.ms", Value: pointer("1"), Source: 4}},
			}},
		}}},
		{CreatePartitions{ValidateOnly: true, Topics: []wire.MorePartitions{{Topic: "t", Count: 4, Assignment: [][]wire.BrokerID{{1}}}}}, errs},
		{DeleteTopics{Topics: []wire.TopicRef{{Name: "t", ID: id}}}, []wire.DeletedTopic{{Name: "t", ID: id, Err: err}}},
		{AlterConfigs{ValidateOnly: true, Changes: []wire.AlterConfigs{{
			Resource: wire.ConfigResource{Type: wire.ConfigTopic, Name: "t"}, Replace: true,
			Changes: []wire.ConfigChange{{Name: "k", Op: wire.OpAppend, Value: pointer("v")}},
		}}}, errs},
		{FailDirectories{Broker: 1, Incarnation: 2, Directories: []DirectoryID{"a"}}, wire.NotController},
		{MoveReplica{Topic: id, Partition: 1, Broker: 2, Incarnation: 3, Directory: "d", Empty: true}, err},
		{FailReplicas{Broker: 1, Incarnation: 2, Replicas: tp}, err},
		{ReplicaRestarted{Topic: id, Partition: 1, Broker: 2, Incarnation: 3, LeaderEpoch: 4}, err},
		{ElectLeaders{Unclean: true, Partitions: []wire.TopicNamePartition{{Topic: "t", Partition: 1}}}, outcomes},
		{AlterReassignments{SameFactor: true, Partitions: []wire.Reassignment{
			{Topic: "t", Partition: 1, Replicas: []wire.BrokerID{1, 2}}, {Topic: "t"}, {Topic: "t", Replicas: []wire.BrokerID{}},
		}}, outcomes},
		{CompleteReassignments{}, nil},
		{BalanceLeaders{To: []wire.BrokerID{1}, Limit: 2}, 2},
		{FinishUpgrade{DryRun: true}, wire.UpgradeProgress{From: 2, To: 3, Behind: []wire.BrokerID{1, 300}}},
		{RemoveBroker{Broker: 1, Cancel: true, Rate: 1 << 40}, RemovedBroker{Err: err, Left: 3, Moving: 2, Done: true, Automatic: true}},
		{ReleaseTopics{All: true, Topics: []string{"t"}}, ReleasedTopics{Err: err, Topics: []string{"t"}}},
		{BeginBackup{Token: 1 << 63, CreateBackup: wire.CreateBackup{Exclude: []string{"t*"}, Full: true}}, Begun{Err: err, Number: 3}},
		{ConfirmBackup{Number: 3}, err},
		{EndBackup{Number: 3, Made: backupOfStandby(), Failure: "full", Place: "file:///b"}, nil},
		{CorrectLastBackup{Was: "b", Last: backupOfStandby(), Emptied: true}, nil},
		{someRestore(), Begun{Err: err, Number: 2}},
		{RestoreSettings{Number: 2, Settings: []Setting{{"k", "v"}}, NextProducerID: 1 << 40}, err},
		{RestoreTopics{Number: 2, Topics: restored, Last: true}, err},
		{EndRestore{Number: 2, Failure: "missing"}, err},
		{ReleaseHolds{2}, err},
		{AdvanceTier{TierLeader{tp[0], 1, 2}, tier.Proposal{Next: someTierHead, Previous: 1, Fork: true}}, err},
		{TrimTier{TierLeader{tp[0], 1, 2}, 3, 4}, err},
		{ClaimStores{Claimant{2, 3}}, nil},
		{ConfirmClaim{7, "a twin"}, nil},
		{ResumeDeletions{}, nil},
		{OwnSchemas{true}, nil},
		{AttachTiers{tp[0].Topic, []tier.ID{4, 5}}, nil},
		{ForgetTiers{[]DroppedTier{{tp[0], 5}}}, nil},
		{CreateMirror{someMirror.MirrorConfig, someMirror.Login, "source", 1 << 63, true}, err},
		{ChangeMirror{wire.ChangeMirror{Name: "old", Action: wire.MirrorRestart, Topics: []string{"t"}, Partitions: []int32{1}, Offset: 2, DeleteTopics: true}}, err},
		{SyncMirror{MirrorVersion{1, 2}, []SourceTopic{{"t", id, []Setting{{"k", "v"}}, []SourcePartition{{3, 4}}, []string{"k"}}}}, errs},
		{InterruptMirror{[]Interruption{{tp[0], 1, 2, mirror.Stop{Why: "why", Differs: true, From: 4, Unreadable: true}, 3, wire.OffsetRange{Start: 5, End: 6}}}}, nil},
		{MarkMirror{MirrorVersion{1, 2}, []mirror.Reached{{TopicPartition: tp[0], LeaderEpoch: 3, Mark: someMirrored.Partitions[0].CaughtUp}}, true}, err},
		{CopyAccess{MirrorVersion{1, 2}, []wire.ACL{readOrders}, []wire.QuotaEntry{{
			Entity: wire.QuotaEntity{{Type: wire.QuotaUser, Name: "alice", Default: true}}, Values: []wire.QuotaValue{{Key: wire.RequestPercentage, Value: 0.5}},
		}}}, err},
		{GrowInternalTopics{Factor: 2}, 3},
		{ReportReplicas{Broker: 1, Incarnation: 2, Replicas: []ReportedReplica{{Topic: id, Partition: 3, LastEpoch: 4, End: 5, LostBelow: 2}}}, err},
		{ElectReported{Patient: true}, nil},
		{LoseTails{Broker: 1, Incarnation: 2, Replicas: tp}, err},
		{RefuseTruncation{Broker: 1, Incarnation: 2, Replica: tp[0], LeaderEpoch: 3}, err},
		{ReportDamage{Broker: 1, Incarnation: 2, Condition: ReplicaRefilling, Replicas: tp}, err},
		{ReportSlowDisks{Broker: 1, Incarnation: 2, Directories: []DirectoryID{"a"}, Hung: []DirectoryID{"a"}}, err},
		{CompleteRegistration{Broker: 1, Incarnation: 2, MetadataVersion: 3, Endpoints: someEndpoints(), SchemaRegistry: true}, err},
		{CreateInternalTopic{Name: "t"}, err},
		{CreateACLs{ACLs: []wire.ACL{readOrders}}, errs},
		{DeleteACLs{Filters: []wire.ACLFilter{{
			Resource: wire.ResourceTopic, Name: pointer("orders"), Pattern: wire.PatternMatch, Principal: pointer(wire.UserPrincipal("alice")), Host: pointer("*"),
			Operation: wire.OperationAny, Permission: wire.PermissionAny,
		}}}, []wire.DeletedACLs{{Err: err, ACLs: []wire.ACL{readOrders}}}},
		{AlterQuotas{ValidateOnly: true, Changes: []wire.AlterQuotas{{
			Entity: wire.QuotaEntity{{Type: wire.QuotaUser, Name: "alice", Default: true}},
			Set:    []wire.QuotaValue{{Key: wire.RequestPercentage, Value: 0.5}}, Remove: []wire.QuotaKey{wire.ProducerByteRate},
		}}}, errs},
		{credentials, errs},
	}
}

var readOrders = wire.ACL{
	Resource: wire.ResourceTopic, Name: "orders", Pattern: wire.PatternLiteral, Principal: "User:alice", Host: "*",
	Operation: wire.OperationRead, Permission: wire.PermissionAllow,
}

// credential returns a credential whose keys have the given size in bytes.
func credential(size int) wire.ScramCredential {
	return wire.ScramCredential{
		Salt: []byte("salt"), StoredKey: bytes.Repeat([]byte{1}, size), ServerKey: bytes.Repeat([]byte{2}, size), Iterations: 4096,
	}
}

func topicKeyDoc(name string) string {
	key, _ := settings.LookupTopicKey(name)
	return key.Doc
}

// unsetField returns the path of a field in v that is zero, or "". If the codec omitted a field that is zero, no test would notice.
func unsetField(v reflect.Value, path string) string {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if p := unsetField(v.Field(i), path+"."+v.Type().Field(i).Name); p != "" {
				return p
			}
		}
		return ""
	case reflect.Slice:
		if v.Len() > 0 {
			return unsetField(v.Index(0), path)
		}
	default: // v has no fields
	}
	if v.IsZero() {
		return path
	}
	return ""
}

func TestEveryCommandAndReplyCanBeDecoded(t *testing.T) {
	seen := map[CommandKind]bool{}
	for _, tc := range everyCommand() {
		name := fmt.Sprintf("%T", tc.command)
		if field := unsetField(reflect.ValueOf(tc.command), name); field != "" {
			t.Errorf("field %s in everyCommand is zero, want a value", field)
		}
		seen[tc.command.(sendable).commandKind()] = true
		command, err := DecodeCommand(EncodeCommand(tc.command))
		if err != nil || !reflect.DeepEqual(command, tc.command) {
			t.Errorf("decoded %s = %+v, %v; want %+v", name, command, err, tc.command)
		}
		reply, err := DecodeReply(tc.command, EncodeReply(tc.command, tc.reply))
		if err != nil || !reflect.DeepEqual(reply, tc.reply) {
			t.Errorf("decoded reply to %s = %+v, %v; want %+v", name, reply, err, tc.reply)
		}
	}
	for kind := range commandCodecs {
		if (commandCodecs[kind].command != nil) != seen[CommandKind(kind)] {
			t.Errorf("kind %d is in everyCommand = %t, and in commandCodecs = %t; want both or neither", kind, seen[CommandKind(kind)], commandCodecs[kind].command != nil)
		}
	}
}

// The codec must expect the types that Decide returns as replies.
func TestRepliesOfDecideCanBeDecoded(t *testing.T) {
	c := newCluster(t, 3)
	c.mustCreate("t", 3, 2)
	for _, tc := range everyCommand() {
		d := tc.command.Decide(c.img, c.env)
		reply, err := DecodeReply(tc.command, EncodeReply(tc.command, d.Reply))
		if err != nil || fmt.Sprint(reply) != fmt.Sprint(d.Reply) && !holdsPointers(d.Reply) {
			t.Errorf("decoded reply of %T = %+v, %v; want %+v", tc.command, reply, err, d.Reply)
		}
	}
	created := CreateTopics{Topics: []wire.NewTopic{{Name: "new", Partitions: 2, ReplicationFactor: -1}}}
	d := created.Decide(c.img, c.env)
	reply, err := DecodeReply(created, EncodeReply(created, d.Reply))
	if err != nil || !reflect.DeepEqual(reply, d.Reply) {
		t.Errorf("decoded reply of a successful CreateTopics = %+v, %v; want %+v", reply, err, d.Reply)
	}
}

// holdsPointers reports whether a reply has pointers. fmt.Sprint prints their addresses, so equal replies can have
// different texts.
func holdsPointers(reply any) bool {
	_, topics := reply.([]wire.CreatedTopic)
	return topics
}

func TestErrorWithoutACodeKeepsItsText(t *testing.T) {
	reply, err := DecodeReply(FoundCluster{}, EncodeReply(FoundCluster{}, errors.New("a bug")))
	arrived, _ := reply.(error)
	if err != nil || wire.Code(arrived) != wire.UnknownServerError || wire.Sentence(arrived) != "a bug" {
		t.Errorf("decoded error without a code = %v, %v; want UNKNOWN_SERVER_ERROR with the text \"a bug\"", reply, err)
	}
}

func TestCommandOfAnUnknownKindIsRefused(t *testing.T) {
	var w writer
	w.array(2)
	w.uint(250)
	w.array(1)
	w.string("?")
	if _, err := DecodeCommand(w.b); !errors.Is(err, ErrTooNew) || wire.Code(err) != wire.UnsupportedVersion {
		t.Errorf("command of an unknown kind = %v, want UNSUPPORTED_VERSION", err)
	}
}

func TestCommandOfAnotherVersionKeepsTheKnownFields(t *testing.T) {
	var w writer
	w.array(2)
	w.uint(uint64(CommandAllocateProducerIDs))
	w.array(4) // as a newer version writes it
	w.int(3)
	w.int(5)
	w.string("new")
	w.array(0)
	if c, err := DecodeCommand(w.b); err != nil || c != (AllocateProducerIDs{Broker: 3, Count: 5}) {
		t.Errorf("command with two fields of a newer version = %+v, %v; want broker 3 and count 5", c, err)
	}
	w.b = nil
	w.array(2)
	w.uint(uint64(CommandAllocateProducerIDs))
	w.array(1) // as an older version writes it
	w.int(3)
	if c, err := DecodeCommand(w.b); err != nil || c != (AllocateProducerIDs{Broker: 3}) {
		t.Errorf("command without its second field = %+v, %v; want broker 3 and count 0", c, err)
	}
}

func TestCommandThatIsTooLargeIsRefused(t *testing.T) {
	if _, err := DecodeCommand(make([]byte, MaxCommandBytes+1)); wire.Code(err) != wire.InvalidRequest {
		t.Errorf("command with %d bytes = %v, want INVALID_REQUEST", MaxCommandBytes+1, err)
	}
	var w writer
	w.array(2)
	w.uint(uint64(CommandDeleteTopics))
	w.array(1)
	w.array(maxListLength + 1)
	for range maxListLength + 1 {
		w.array(0)
	}
	if _, err := DecodeCommand(w.b); wire.Code(err) != wire.InvalidRequest {
		t.Errorf("command with a list of %d elements = %v, want INVALID_REQUEST", maxListLength+1, err)
	}
}

func TestLogEntriesMustBeInOrder(t *testing.T) {
	entries := []Entry{{Index: 3, Records: []byte("records")}, {Index: 4, Records: []byte{}}, {Index: 1 << 40, Records: make([]byte, 300)}}
	if got, err := DecodeEntries(EncodeEntries(entries)); err != nil || !reflect.DeepEqual(got, entries) {
		t.Errorf("decoded entries = %v, %v; want %v", got, err, entries)
	}
	if got, err := DecodeEntries(EncodeEntries(nil)); err != nil || len(got) != 0 {
		t.Errorf("decoded empty list of entries = %v, %v; want none", got, err)
	}
	entries[2].Index = 4
	if _, err := DecodeEntries(EncodeEntries(entries)); !errors.Is(err, ErrMalformed) {
		t.Errorf("entries with the same index = %v, want ErrMalformed", err)
	}
}

func FuzzDecodeCommand(f *testing.F) {
	for _, tc := range everyCommand() {
		f.Add(EncodeCommand(tc.command))
	}
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		command, err := DecodeCommand(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrTooNew) {
				t.Errorf("error of DecodeCommand = %v, want ErrMalformed or ErrTooNew", err)
			}
			return
		}
		again, err := DecodeCommand(EncodeCommand(command))
		if err != nil || !reflect.DeepEqual(again, command) {
			t.Errorf("command after another round of encoding = %+v, %v; want %+v", again, err, command)
		}
		c := newCluster(t, 2)
		c.mustCreate("t", 2, 2)
		c.do(command) // fails if the image refuses the records
	})
}

func FuzzDecodeReply(f *testing.F) {
	commands := map[CommandKind]Command{}
	for _, tc := range everyCommand() {
		kind := tc.command.(sendable).commandKind()
		commands[kind] = tc.command
		f.Add(uint8(kind), EncodeReply(tc.command, tc.reply))
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		command := commands[CommandKind(kind)]
		if command == nil {
			return
		}
		reply, err := DecodeReply(command, b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Errorf("error of DecodeReply = %v, want ErrMalformed", err)
			}
			return
		}
		if again, err := DecodeReply(command, EncodeReply(command, reply)); err != nil || !reflect.DeepEqual(again, reply) {
			t.Errorf("reply after another round of encoding = %+v, %v; want %+v", again, err, reply)
		}
	})
}

func FuzzDecodeEntries(f *testing.F) {
	f.Add(EncodeEntries([]Entry{{Index: 1, Records: []byte("r")}, {Index: 2}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		entries, err := DecodeEntries(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Errorf("error of DecodeEntries = %v, want ErrMalformed", err)
			}
			return
		}
		if again, err := DecodeEntries(EncodeEntries(entries)); err != nil || len(again) != len(entries) {
			t.Errorf("entries after another round of encoding = %v, %v; want %v", again, err, entries)
		}
	})
}
