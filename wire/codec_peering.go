package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// This file encodes and decodes the frames between brokers. Unlike the frames of clients, they name the actors that
// send and receive the message, and have no correlation id. An answer is a message like any other.

// ErrUnknownKind is the error that ParsePeer wraps if this version does not know the kind of a frame. The caller can skip such
// a frame.
var ErrUnknownKind = errors.New("unknown kind of message")

const peerHeadFields = 5

// AppendPeerFrame appends a frame to b, without its payload. The parameter "payload" is only the length of the payload, in bytes.
// After the frame, the caller has to send the result of PeerPayload.
func AppendPeerFrame(b []byte, to, from string, m PeerMessage, payload int) []byte {
	start := len(b)
	e := newEncoder(append(b, 0, 0, 0, 0))
	e.array(peerHeadFields)
	e.string(to)
	e.string(from)
	e.int(int64(m.Kind()))
	e.int(int64(payload))
	e.codec.message(m)
	b = e.finish()
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-frameLengthBytes+payload))
	return b
}

// ParsePeer decodes a frame, without its length field. The parameter "sender" is the broker that has sent the frame. If the
// message uses memory of the frame, ParsePeer retains the frame for the receiver, and stores it in the message's field Buffer.
// The caller must always release its own reference to the frame.
func ParsePeer(frame *Buffer, sender BrokerID) (Envelope, error) {
	b := frame.Bytes
	d := newDecoder(b)
	var e Envelope
	d.open()
	e.To, e.From = d.string(), d.string()
	kind := integer[Kind](d)
	payload := d.length()
	if d.err == nil && d.left == 0 {
		d.fail(malformed("the frame has no body"))
	}
	body := d.in.at
	if err := d.finish(); err != nil {
		return Envelope{}, err
	}
	if payload > len(b)-body {
		return Envelope{}, malformed("the payload length is %d bytes, but only %d follow the header", payload, len(b)-body)
	}
	m := newPeerMessage(kind, sender)
	if m == nil {
		return Envelope{}, fmt.Errorf("%w: %d", ErrUnknownKind, kind)
	}
	end := len(b) - payload
	if err := Parse(b[body:end:end], m); err != nil {
		return Envelope{}, fmt.Errorf("%s: %w", kind, err)
	}
	takePayload(m, b[end:], frame)
	e.Message = m
	return e, nil
}

// PeerPayload returns the payload of m without a copy. It also returns the Buffer that holds the payload, or nil if there is
// none.
func PeerPayload(m PeerMessage) ([]byte, *Buffer) {
	switch m := m.(type) {
	case *Append:
		return m.Batches, m.Buffer
	case *RaftStep:
		return m.Data, nil
	case *Propose:
		return m.Command, nil
	case *Proposed:
		return m.Reply, nil
	case *MetadataFetched:
		return m.Data, nil
	case *Forward:
		return m.Payload, m.Buffer
	case *Forwarded:
		return m.Payload, m.Buffer
	}
	return nil, nil
}

// takePayload sets the payload of m. Record batches remain in the frame, and m retains the frame. Other payloads are small or rare, so
// takePayload copies them, and the receiver does not have to release them.
func takePayload(m PeerMessage, payload []byte, frame *Buffer) {
	switch m := m.(type) {
	case *Append:
		if len(payload) > 0 {
			m.Batches, m.Buffer = payload, frame.Retain()
		}
	case *RaftStep:
		m.Data = bytes.Clone(payload)
	case *Propose:
		m.Command = bytes.Clone(payload)
	case *Proposed:
		m.Reply = bytes.Clone(payload)
	case *MetadataFetched:
		m.Data = bytes.Clone(payload)
	case *Forward: // retains the frame even without a payload, because the field Body is also a part of the frame
		m.Payload, m.Buffer = payload, frame.Retain()
	case *Forwarded:
		m.Payload, m.Buffer = payload, frame.Retain()
	}
}

// newPeerMessage returns a message of the given kind, or nil if the kind is unknown. It sets only the field Sender.
func newPeerMessage(kind Kind, sender BrokerID) PeerMessage {
	switch kind {
	case KindProbe:
		return &Probe{Sender: sender}
	case KindPosition:
		return &Position{Sender: sender}
	case KindTruncate:
		return &Truncate{Sender: sender}
	case KindAppend:
		return &Append{Sender: sender}
	case KindAppended:
		return &Appended{Sender: sender}
	case KindRaftStep:
		return &RaftStep{Sender: sender}
	case KindPropose:
		return &Propose{Sender: sender}
	case KindProposed:
		return &Proposed{Sender: sender}
	case KindFetchMetadata:
		return &FetchMetadata{Sender: sender}
	case KindMetadataFetched:
		return &MetadataFetched{Sender: sender}
	case KindHeartbeat:
		return &Heartbeat{Sender: sender}
	case KindHeartbeatReply:
		return &HeartbeatReply{Sender: sender}
	case KindHint:
		return &Hint{Sender: sender}
	case KindWatch:
		return &Watch{}
	case KindUnwatch:
		return &Unwatch{}
	case KindTerminated:
		return &Terminated{}
	case KindForward:
		return &Forward{Sender: sender}
	case KindForwarded:
		return &Forwarded{Sender: sender}
	default:
		return nil
	}
}

var peerKindNames = map[Kind]string{
	KindProbe: "probe", KindPosition: "position", KindTruncate: "truncate", KindAppend: "append", KindAppended: "appended",
	KindRaftStep: "raft_step", KindPropose: "propose", KindProposed: "proposed",
	KindFetchMetadata: "fetch_metadata", KindMetadataFetched: "metadata_fetched",
	KindHeartbeat: "heartbeat", KindHeartbeatReply: "heartbeat_reply", KindHint: "hint",
	KindWatch: "watch", KindUnwatch: "unwatch", KindTerminated: "terminated",
	KindForward: "forward", KindForwarded: "forwarded",
	KindGossipKeyStep: "gossip_key_step", KindBrokerReport: "broker_report", KindKillActor: "kill_actor",
	KindBrowse: "browse", KindReplicaState: "replica_state", KindProbeStore: "probe_store", KindTrend: "trend", KindRelay: "relay",
	KindReadSchemas: "read_schemas", KindChangeSchemas: "change_schemas",
	KindReadShareState: "read_share_state", KindWriteShareState: "write_share_state",
	KindInitializeShareState: "initialize_share_state", KindDeleteShareState: "delete_share_state", KindSummarizeShareState: "summarize_share_state",
	KindShareFigures: "share_figures", KindAwaitImage: "await_image", KindSizeReport: "size_report", KindMoveLog: "move_log",
	KindHaltTransactions: "hold_transactions", KindCutPartitions: "cut_partitions", KindCopyRecords: "copy_records",
	KindBackupProgress: "backup_progress", KindMirrorProgress: "mirror_progress", KindCopyOffsets: "copy_offsets",
}

func (m *AwaitImage) fields(c *codec) { unsigned(c, &m.Index) }

// unsigned appends a number that may use all 64 bits.
func (e *Encoder) unsigned(n uint64) { _ = e.pack.EncodeUint(n) }

func (e *Encoder) bytes(b []byte) {
	_ = e.pack.EncodeBytesLen(len(b))
	e.out.b = append(e.out.b, b...)
}

// unsigned reads a number that may use all 64 bits.
func (d *Decoder) unsigned() uint64 {
	if d.err == nil && d.left > 0 && d.in.at < len(d.in.b) && d.in.b[d.in.at] == msgpcode.Uint64 {
		d.left--
		d.in.at++
		if b := d.advance(8); b != nil {
			return binary.BigEndian.Uint64(b)
		}
		return 0
	}
	n := d.int64()
	if n < 0 {
		d.fail(malformed("the number %d is out of range for its field", n))
		return 0
	}
	return uint64(n)
}
