package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Sizes and magic numbers of the files of the WAL, which stores the metadata log; see FORMAT.md. Numbers are little-endian,
// varints are Go's.
const (
	walMagic       = "troupwal"
	walVersion     = 1
	walHeaderBytes = 8 + 4 + 4 + 8 // magic, version, checksum, sequence

	walFrameMagic       = 0xF1A3E57A
	walFrameHeaderBytes = 4 + 4 + 4 // magic, length, checksum

	// WAL.Append refuses more data than maxWALAppendBytes. A segment or snapshot above its limit is treated as damaged.
	maxWALAppendBytes   = 256 << 20
	maxWALSegmentBytes  = 1 << 30
	maxWALSnapshotBytes = 2 << 30

	walSnapshotMagic       = "troupsnp"
	walSnapshotHeaderBytes = 8 + 4 + 4 + 8 + 8 + 8 // magic, version, checksum, index, term, length
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// The items of a frame.
const (
	walHardState    = 1
	walEntry        = 2
	walSnapshotItem = 3 // index and term of a valid snapshot
	walReplaced     = 4 // the entries in all earlier segments are invalid, because a snapshot has replaced them
)

// walSnapshotID identifies a snapshot.
type walSnapshotID struct{ index, term uint64 }

func (m walSnapshotID) file() string {
	return fmt.Sprintf("%020d-%016d%s", m.index, m.term, walSnapshotSuffix)
}

// walFrame is the content of one write to a segment.
type walFrame struct {
	hardState []byte // Raft's term, vote and commit index; nil: unchanged
	snapshots []walSnapshotID
	replaces  bool
	entries   []Entry
}

func appendWALHeader(b []byte, sequence uint64) []byte {
	start := len(b)
	b = append(b, walMagic...)
	b = binary.LittleEndian.AppendUint32(b, walVersion)
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint64(b, sequence)
	binary.LittleEndian.PutUint32(b[start+12:], walHeaderChecksum(b[start:start+walHeaderBytes]))
	return b
}

// walHeaderChecksum covers the header without the checksum itself.
func walHeaderChecksum(header []byte) uint32 {
	return crc32.Update(crc32.Checksum(header[:12], castagnoli), castagnoli, header[16:])
}

func validWALHeader(b []byte) bool {
	return len(b) >= walHeaderBytes && string(b[:8]) == walMagic &&
		walHeaderChecksum(b[:walHeaderBytes]) == binary.LittleEndian.Uint32(b[12:])
}

// checkWALHeader returns an error if the header of a segment is invalid.
func checkWALHeader(b []byte, sequence uint64) error {
	switch {
	case !validWALHeader(b):
		return errors.New("the header is invalid")
	case binary.LittleEndian.Uint32(b[8:]) != walVersion:
		return fmt.Errorf("it has version %d, which this program does not support", binary.LittleEndian.Uint32(b[8:]))
	case binary.LittleEndian.Uint64(b[16:]) != sequence:
		return fmt.Errorf("it has the content of segment %d", binary.LittleEndian.Uint64(b[16:]))
	}
	return nil
}

// walFrameChecksum covers the payload, and also the segment number and the position, so that old data in reused disk blocks is never
// accepted as a frame.
func walFrameChecksum(sequence uint64, position int64, payload []byte) uint32 {
	var location [20]byte
	binary.LittleEndian.PutUint64(location[0:], sequence)
	binary.LittleEndian.PutUint64(location[8:], uint64(position))
	binary.LittleEndian.PutUint32(location[16:], uint32(len(payload)))
	return crc32.Update(crc32.Checksum(location[:], castagnoli), castagnoli, payload)
}

// appendWALFrame encodes f for a position in a segment.
func appendWALFrame(b []byte, sequence uint64, position int64, f *walFrame) []byte {
	start := len(b)
	b = append(b, make([]byte, walFrameHeaderBytes)...)
	if f.hardState != nil {
		b = append(b, walHardState)
		b = binary.AppendUvarint(b, uint64(len(f.hardState)))
		b = append(b, f.hardState...)
	}
	if f.replaces {
		b = append(b, walReplaced)
	}
	for _, m := range f.snapshots {
		b = append(b, walSnapshotItem)
		b = binary.AppendUvarint(b, m.index)
		b = binary.AppendUvarint(b, m.term)
	}
	for _, e := range f.entries {
		b = append(b, walEntry)
		b = binary.AppendUvarint(b, e.Index)
		b = binary.AppendUvarint(b, e.Term)
		b = binary.AppendUvarint(b, uint64(len(e.Data)))
		b = append(b, e.Data...)
	}
	payload := b[start+walFrameHeaderBytes:]
	binary.LittleEndian.PutUint32(b[start:], walFrameMagic)
	binary.LittleEndian.PutUint32(b[start+4:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(b[start+8:], walFrameChecksum(sequence, position, payload))
	return b
}

// walFrameAt returns the payload of the frame at a position, and false if there is no valid frame.
func walFrameAt(segment []byte, sequence uint64, position int64) ([]byte, bool) {
	b := segment[position:]
	if len(b) < walFrameHeaderBytes || binary.LittleEndian.Uint32(b) != walFrameMagic {
		return nil, false
	}
	length := binary.LittleEndian.Uint32(b[4:])
	if uint64(length) > uint64(len(b)-walFrameHeaderBytes) {
		return nil, false
	}
	payload := b[walFrameHeaderBytes : walFrameHeaderBytes+int(length)]
	return payload, walFrameChecksum(sequence, position, payload) == binary.LittleEndian.Uint32(b[8:])
}

// nextWALFrame returns the position of the first valid frame at or after a position.
func nextWALFrame(segment []byte, sequence uint64, position int64) (int64, bool) {
	magic := binary.LittleEndian.AppendUint32(nil, walFrameMagic)
	for position < int64(len(segment)) {
		found := bytes.Index(segment[position:], magic)
		if found < 0 {
			return 0, false
		}
		position += int64(found)
		if _, ok := walFrameAt(segment, sequence, position); ok {
			return position, true
		}
		position++
	}
	return 0, false
}

var errWALItem = errors.New("a frame has a valid checksum, but invalid content")

// parseWALFrame decodes a payload. The frame refers to the payload's memory.
func parseWALFrame(payload []byte) (f walFrame, err error) {
	p := walParser{rest: payload}
	for len(p.rest) > 0 && !p.failed {
		kind := p.rest[0]
		p.rest = p.rest[1:]
		switch kind {
		case walHardState:
			f.hardState = p.bytes()
		case walReplaced:
			f.replaces = true
		case walSnapshotItem:
			f.snapshots = append(f.snapshots, walSnapshotID{index: p.uvarint(), term: p.uvarint()})
		case walEntry:
			f.entries = append(f.entries, Entry{Index: p.uvarint(), Term: p.uvarint(), Data: p.bytes()})
		default:
			p.failed = true
		}
	}
	if p.failed {
		return walFrame{}, errWALItem
	}
	return f, nil
}

type walParser struct {
	rest   []byte
	failed bool
}

func (p *walParser) uvarint() uint64 {
	v, n := binary.Uvarint(p.rest)
	if n <= 0 {
		p.failed = true
		return 0
	}
	p.rest = p.rest[n:]
	return v
}

func (p *walParser) bytes() []byte {
	n := p.uvarint()
	if p.failed || n > uint64(len(p.rest)) {
		p.failed = true
		return nil
	}
	b := p.rest[:n:n]
	p.rest = p.rest[n:]
	return b
}

func encodeWALSnapshotHeader(s Snapshot) []byte {
	b := make([]byte, 0, walSnapshotHeaderBytes)
	b = append(b, walSnapshotMagic...)
	b = binary.LittleEndian.AppendUint32(b, walVersion)
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint64(b, s.Index)
	b = binary.LittleEndian.AppendUint64(b, s.Term)
	b = binary.LittleEndian.AppendUint64(b, uint64(len(s.Data)))
	binary.LittleEndian.PutUint32(b[12:], walSnapshotChecksum(b, s.Data))
	return b
}

// walSnapshotChecksum covers the data, and the header without the checksum itself.
func walSnapshotChecksum(header, data []byte) uint32 {
	sum := crc32.Checksum(header[:12], castagnoli)
	return crc32.Update(crc32.Update(sum, castagnoli, header[16:walSnapshotHeaderBytes]), castagnoli, data)
}

// decodeWALSnapshot decodes a snapshot file. The data refers to b's memory.
func decodeWALSnapshot(b []byte, m walSnapshotID) (Snapshot, error) {
	if len(b) < walSnapshotHeaderBytes || string(b[:8]) != walSnapshotMagic {
		return Snapshot{}, errors.New("it has no snapshot header")
	}
	data := b[walSnapshotHeaderBytes:]
	switch {
	case binary.LittleEndian.Uint64(b[32:]) != uint64(len(data)):
		return Snapshot{}, fmt.Errorf("it has %d bytes of data, want %d", len(data), binary.LittleEndian.Uint64(b[32:]))
	case walSnapshotChecksum(b, data) != binary.LittleEndian.Uint32(b[12:]):
		return Snapshot{}, errors.New("the checksum is wrong")
	case binary.LittleEndian.Uint32(b[8:]) != walVersion:
		return Snapshot{}, fmt.Errorf("it has version %d, which this program does not support", binary.LittleEndian.Uint32(b[8:]))
	}
	s := Snapshot{Index: binary.LittleEndian.Uint64(b[16:]), Term: binary.LittleEndian.Uint64(b[24:]), Data: data}
	if s.Index != m.index || s.Term != m.term {
		return Snapshot{}, fmt.Errorf("it has the content of the snapshot of index %d and term %d", s.Index, s.Term)
	}
	return s, nil
}
