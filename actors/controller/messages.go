package controller

import (
	"github.com/asynkron/protoactor-go/actor"
	raftpb "go.etcd.io/raft/v3/raftpb"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/wal"
	"github.com/troupe-mq/troupe/wire"
)

// This file has the messages of the controller actor and its children, the metadataLog and the snapshotEncoder.

// propose asks the controller actor of this broker to decide a command. The actor replies once, or not at all if
// it stops before it handles the message. So the sender must also watch the actor.
type propose struct {
	command metadata.Command
	reply   chan<- proposed // of capacity 1; nil if no caller on this broker waits
	remote  *remoteAsker    // the caller on another broker, or nil
}

// remoteAsker is the sender of a wire.Propose.
type remoteAsker struct {
	from *actor.PID
	id   uint64 // id of the wire.Propose, which the reply repeats
}

// proposed is the reply to the message propose. If err is nil, the controller has decided the command. This
// broker's metadata image then shows the effect, unless this broker's controller actor has stopped.
type proposed struct {
	reply any   // reply of the command itself, which can be an error as well
	err   error // why this broker has no reply of the command

	// The other fields explain err.

	outcomeUnknown bool // the command may be in the metadata log, and may be committed now or later
	decided        bool // the controller has replied, so the effect of the command is committed, but this broker's image may not show it yet
}

// refuse replies with an error. The command was not written to the metadata log.
func (p *propose) refuse(ctx actor.Context, err error) {
	if p.reply != nil {
		p.reply <- proposed{err: err}
	}
	if p.remote != nil {
		ctx.Send(p.remote.from, &wire.Proposed{ID: p.remote.id, Err: err})
	}
}

// replyOutcomeUnknown replies that the outcome of the command is unknown. The command is in the metadata log, but this
// broker stopped leading the log before the command was committed.
func (p *propose) replyOutcomeUnknown(ctx actor.Context) {
	if p.reply != nil {
		p.reply <- proposed{err: wire.NotController, outcomeUnknown: true}
	}
	if p.remote != nil {
		ctx.Send(p.remote.from, &wire.Proposed{ID: p.remote.id, Err: wire.RequestTimedOut})
	}
}

// awaitIndex makes the broker actor call reached once this broker's image includes the metadata log up to an index.
type awaitIndex struct {
	index   uint64
	reached func() // must not block
}

// peerRefused reports that the address of a broker refuses connections, so the broker's process has probably ended.
type peerRefused struct {
	Broker      wire.BrokerID
	Incarnation wire.Incarnation
}

// transferLeadership asks the controller to transfer the leadership of the metadata log to another voter.
type transferLeadership struct{}

// ImageApplied sends the broker actor the newest image of the metadata. The broker actor updates the broker to this image, and
// then calls the functions in Replies in order. If the image has not changed, the message only carries replies or a new
// Controller.
type ImageApplied struct {
	Image      *metadata.Image
	Delta      metadata.Delta // changes since the previous ImageApplied
	index      uint64         // index of the last metadata log entry that Image includes
	Controller wire.BrokerID  // leader of the metadata log, as far as this broker knows
	Replies    []func()       // replies to commands that wait for this image; must not block
}

// controllerFailed reports an error after which the controller actor cannot continue. The Supervisor then stops this
// actor.
type controllerFailed struct{ err error }

// metadataDiskError is a failed read or write of the metadata log. The Supervisor restarts the controller actor if the
// disk was full, or if other brokers can replace a damaged log. After any other disk error, the broker fails.
type metadataDiskError struct{ cause error }

func (e *metadataDiskError) Error() string { return e.cause.Error() }
func (e *metadataDiskError) Unwrap() error { return e.cause }

// stepRaft is a raft message from another voter.
type stepRaft struct{ message *raftpb.Message }

// pumpRaft makes the controller actor carry out what its raft node requests: write entries, send messages, apply entries.
// The actor sends this message to itself, so the message arrives after all messages that are already in the mailbox. The
// raft node handles these messages first, and their entries are written together.
type pumpRaft struct{}

// raftTick advances raft's clock. Each tick schedules the next one, so the mailbox never has two.
type raftTick struct{}

// walOpened has the content of the metadata log that was opened, or the error if it could not be opened.
type walOpened struct {
	state wal.State
	err   error
}

// appendToWAL asks the metadata log to write and sync the content of a MsgStorageAppend. A MsgStorageAppend is the raft
// node's request to store entries, votes and snapshots.
type appendToWAL struct{ message *raftpb.Message }

// keepCommit asks the metadata log to save the commit index at once. The controller sends it after each change of the
// voters.
//
// The metadata log saves other commit indexes only with the next entry. That is early enough, because a restarted voter
// learns the commit index from the leader. But new voters may restart without a leader. If they do not know that their
// change is committed, they still consider themselves learners, and elect no leader.
type keepCommit struct{ index uint64 }

// savePositions asks the metadata log to write the file of the positions.
type savePositions struct{}

// flushWAL makes the metadata log write all queued appends with one sync.
type flushWAL struct{}

// walAppended reports that the content of one or more appendToWAL is on disk. The field "messages" has the raft messages of
// these appendToWAL, in the order in which they were sent.
type walAppended struct{ messages []*raftpb.Message }

// encodeSnapshot asks the snapshotEncoder to encode an image and to save it as a snapshot of the metadata log.
type encodeSnapshot struct {
	image    *metadata.Image
	metadata *raftpb.SnapshotMetadata
}

// encodeForObserver asks the snapshotEncoder to encode an image and to send it to an observer. An observer is a broker
// outside the raft group, which fetches the committed log.
type encodeForObserver struct {
	image *metadata.Image
	index uint64                // index of the last metadata log entry whose changes are in the image
	to    *actor.PID            // controller actor of the observer
	reply *wire.MetadataFetched // complete except for First and Data
}

// saveSnapshot asks the metadata log to write a snapshot to disk.
type saveSnapshot struct{ snapshot *raftpb.Snapshot }

// snapshotSaved reports that the snapshot of a saveSnapshot is on disk.
type snapshotSaved struct{ snapshot *raftpb.Snapshot }

// walFailed reports that the metadata log could not be written. The metadata log has closed its files.
type walFailed struct{ err error }
