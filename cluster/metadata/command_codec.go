package metadata

import (
	"fmt"

	"github.com/troupe-mq/troupe/wire"
)

// A broker sends its commands to the controller, which sends the replies back. The form of a command is
// [kind, [fields ...]]. New fields are only appended, so brokers of different versions understand each other. The
// controller refuses an unknown kind with an error, which says that the controller is too old.
//
// The bytes may be damaged or come from an attacker. So each length in them is checked before memory is allocated for it.

// CommandKind identifies the type of a command that brokers send. A number is never reused for another type.
type CommandKind uint8

// The kinds of commands.
const (
	CommandFoundCluster          CommandKind = 1
	CommandRegisterBroker        CommandKind = 2
	CommandChangeBrokers         CommandKind = 3
	CommandAllocateProducerIDs   CommandKind = 4
	CommandAlterPartitions       CommandKind = 5
	CommandCreateTopics          CommandKind = 6
	CommandCreatePartitions      CommandKind = 7
	CommandDeleteTopics          CommandKind = 8
	CommandAlterConfigs          CommandKind = 9
	CommandFailDirectories       CommandKind = 10
	CommandMoveReplica           CommandKind = 11
	CommandFailReplicas          CommandKind = 12
	CommandReplicaRestarted      CommandKind = 13
	CommandElectLeaders          CommandKind = 14
	CommandAlterReassignments    CommandKind = 15
	CommandCompleteReassignments CommandKind = 16
	CommandBalanceLeaders        CommandKind = 17
	CommandRemoveBroker          CommandKind = 18
	CommandGrowInternalTopics    CommandKind = 19
	CommandReportReplicas        CommandKind = 20
	CommandElectReported         CommandKind = 21
	CommandLoseTails             CommandKind = 22
	CommandCreateInternalTopic   CommandKind = 23
	CommandReportDamage          CommandKind = 24
	CommandReportSlowDisks       CommandKind = 25
	CommandFinishUpgrade         CommandKind = 26
	CommandCreateACLs            CommandKind = 27
	CommandDeleteACLs            CommandKind = 28
	CommandAlterQuotas           CommandKind = 29
	CommandAlterCredentials      CommandKind = 30
	CommandCompleteRegistration  CommandKind = 31
	CommandRefuseTruncation      CommandKind = 32
	CommandReleaseTopics         CommandKind = 33
	CommandBeginBackup           CommandKind = 34
	CommandConfirmBackup         CommandKind = 35
	CommandEndBackup             CommandKind = 36
	CommandCorrectLastBackup     CommandKind = 37
	CommandBeginRestore          CommandKind = 38
	CommandRestoreSettings       CommandKind = 39
	CommandRestoreTopics         CommandKind = 40
	CommandEndRestore            CommandKind = 41
	CommandAdvanceTier           CommandKind = 42
	CommandTrimTier              CommandKind = 43
	CommandForgetTiers           CommandKind = 44
	CommandCreateMirror          CommandKind = 45
	CommandChangeMirror          CommandKind = 46
	CommandSyncMirror            CommandKind = 47
	CommandInterruptMirror       CommandKind = 48
	CommandMarkMirror            CommandKind = 49
	CommandCopyAccess            CommandKind = 50
	CommandClaimStores           CommandKind = 51
	CommandConfirmClaim          CommandKind = 52
	CommandResumeDeletions       CommandKind = 53
	CommandReleaseHolds          CommandKind = 54
	CommandAttachTiers           CommandKind = 55
	CommandOwnSchemas            CommandKind = 56
)

// Limits of commands and replies, in bytes.
const (
	MaxCommandBytes = 4 << 20
	MaxReplyBytes   = 16 << 20

	maxListLength = 100_000 // largest number of elements in any list of a command or reply
)

// sendable is a command that a broker can send to the controller.
type sendable interface {
	Command
	commandKind() CommandKind
}

// commandCodecs has the codecs of each command and of its reply.
var commandCodecs = [256]struct {
	command func(f *codec, c Command) Command // writes c, or reads a command and returns it
	reply   replyCodec
}{
	CommandFoundCluster:          {command[FoundCluster], errorReply},
	CommandRegisterBroker:        {command[RegisterBroker], registeredReply},
	CommandChangeBrokers:         {command[ChangeBrokers], errorReply},
	CommandAllocateProducerIDs:   {command[AllocateProducerIDs], producerIDsReply},
	CommandAlterPartitions:       {command[AlterPartitions], errorsReply},
	CommandCreateTopics:          {command[CreateTopics], createdTopicsReply},
	CommandCreatePartitions:      {command[CreatePartitions], errorsReply},
	CommandDeleteTopics:          {command[DeleteTopics], deletedTopicsReply},
	CommandAlterConfigs:          {command[AlterConfigs], errorsReply},
	CommandFailDirectories:       {command[FailDirectories], errorReply},
	CommandMoveReplica:           {command[MoveReplica], errorReply},
	CommandFailReplicas:          {command[FailReplicas], errorReply},
	CommandReplicaRestarted:      {command[ReplicaRestarted], errorReply},
	CommandElectLeaders:          {command[ElectLeaders], outcomesReply},
	CommandAlterReassignments:    {command[AlterReassignments], outcomesReply},
	CommandCompleteReassignments: {command[CompleteReassignments], errorReply},
	CommandBalanceLeaders:        {command[BalanceLeaders], countReply},
	CommandRemoveBroker:          {command[RemoveBroker], removedReply},
	CommandGrowInternalTopics:    {command[GrowInternalTopics], countReply},
	CommandReportReplicas:        {command[ReportReplicas], errorReply},
	CommandElectReported:         {command[ElectReported], errorReply},
	CommandLoseTails:             {command[LoseTails], errorReply},
	CommandCreateInternalTopic:   {command[CreateInternalTopic], errorReply},
	CommandReportDamage:          {command[ReportDamage], errorReply},
	CommandReportSlowDisks:       {command[ReportSlowDisks], errorReply},
	CommandFinishUpgrade:         {command[FinishUpgrade], upgradeReply},
	CommandCreateACLs:            {command[CreateACLs], errorsReply},
	CommandDeleteACLs:            {command[DeleteACLs], deletedACLsReply},
	CommandAlterQuotas:           {command[AlterQuotas], errorsReply},
	CommandAlterCredentials:      {command[AlterCredentials], errorsReply},
	CommandCompleteRegistration:  {command[CompleteRegistration], errorReply},
	CommandRefuseTruncation:      {command[RefuseTruncation], errorReply},
	CommandReleaseTopics:         {command[ReleaseTopics], releasedReply},
	CommandBeginBackup:           {command[BeginBackup], begunReply},
	CommandConfirmBackup:         {command[ConfirmBackup], errorReply},
	CommandEndBackup:             {command[EndBackup], errorReply},
	CommandCorrectLastBackup:     {command[CorrectLastBackup], errorReply},
	CommandBeginRestore:          {command[BeginRestore], begunReply},
	CommandRestoreSettings:       {command[RestoreSettings], errorReply},
	CommandRestoreTopics:         {command[RestoreTopics], errorReply},
	CommandEndRestore:            {command[EndRestore], errorReply},
	CommandReleaseHolds:          {command[ReleaseHolds], errorReply},
	CommandAdvanceTier:           {command[AdvanceTier], errorReply},
	CommandTrimTier:              {command[TrimTier], errorReply},
	CommandAttachTiers:           {command[AttachTiers], errorReply},
	CommandForgetTiers:           {command[ForgetTiers], errorReply},
	CommandCreateMirror:          {command[CreateMirror], errorReply},
	CommandChangeMirror:          {command[ChangeMirror], errorReply},
	CommandSyncMirror:            {command[SyncMirror], errorsReply},
	CommandInterruptMirror:       {command[InterruptMirror], errorReply},
	CommandMarkMirror:            {command[MarkMirror], errorReply},
	CommandCopyAccess:            {command[CopyAccess], errorReply},
	CommandClaimStores:           {command[ClaimStores], errorReply},
	CommandConfirmClaim:          {command[ConfirmClaim], errorReply},
	CommandResumeDeletions:       {command[ResumeDeletions], errorReply},
	CommandOwnSchemas:            {command[OwnSchemas], errorReply},
}

// command writes or reads commands of type T.
func command[T Command, P interface {
	*T
	fields(f *codec)
}](f *codec, c Command) Command {
	var v T
	if !f.reads() {
		v = c.(T)
	}
	f.structure(P(&v).fields)
	return v
}

// EncodeCommand encodes a command. It panics for the commands that are never sent to another broker: Recover, and those of a
// Balancer.
func EncodeCommand(c Command) []byte {
	t, ok := c.(sendable)
	if !ok {
		panic(fmt.Sprintf("metadata: %T is not a command that brokers send", c))
	}
	f := &codec{w: new(writer)}
	f.w.array(2)
	f.w.uint(uint64(t.commandKind()))
	commandCodecs[t.commandKind()].command(f, c)
	return f.w.b
}

// DecodeCommand decodes a command, which a broker of another version may have sent. The command shares no memory with b.
func DecodeCommand(b []byte) (Command, error) {
	if len(b) > MaxCommandBytes {
		return nil, fmt.Errorf("%w: a command has %d bytes, and at most %d are allowed: %w",
			ErrMalformed, len(b), MaxCommandBytes, wire.InvalidRequest)
	}
	r := &reader{b: b, left: 1}
	_, outer := r.open()
	kind := readNumber[CommandKind](r)
	if r.err != nil {
		return nil, fmt.Errorf("command: %w: %w", r.err, wire.InvalidRequest)
	}
	read := commandCodecs[kind].command
	if read == nil {
		return nil, fmt.Errorf("command of kind %d: %w: the controller does not know this command: "+
			"upgrade the broker that is the controller: %w", kind, ErrTooNew, wire.UnsupportedVersion)
	}
	c := read(&codec{r: r, longest: maxListLength}, nil)
	r.close(outer)
	if err := r.end("the command"); err != nil {
		return nil, fmt.Errorf("command of kind %d: %w: %w", kind, err, wire.InvalidRequest)
	}
	return c, nil
}

// Package metadata cannot add methods to the types of package wire. So functions such as topicPartition write or read the
// fields of these types.

func topicPartition(p *wire.TopicPartition, f *codec) {
	f.topicID(&p.Topic)
	number(f, &p.Partition)
}
