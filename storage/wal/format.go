package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Sizes and magic numbers of the files of the WAL, which stores the metadata log; see storage/FORMAT.md. Numbers are little-endian,
// varints are Go's.
const (
	segmentMagic  = "troupwal"
	formatVersion = 1
	headerBytes   = 8 + 4 + 4 + 8 // magic, version, checksum, sequence

	frameMagic       = 0xF1A3E57A
	frameHeaderBytes = 4 + 4 + 4 // magic, length, checksum

	// WAL.Append refuses more data than maxAppendBytes. A segment or snapshot above its limit is treated as damaged.
	maxAppendBytes   = 256 << 20
	maxSegmentBytes  = 1 << 30
	maxSnapshotBytes = 2 << 30

	snapshotMagic       = "troupsnp"
	snapshotHeaderBytes = 8 + 4 + 4 + 8 + 8 + 8 // magic, version, checksum, index, term, length
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// The items of a frame.
const (
	hardStateItem = 1
	entryItem     = 2
	snapshotItem  = 3 // index and term of a valid snapshot
	replacedItem  = 4 // the entries in all earlier segments are invalid, because a snapshot has replaced them
)

// snapshotID identifies a snapshot.
type snapshotID struct{ index, term uint64 }

func (m snapshotID) file() string {
	return fmt.Sprintf("%020d-%016d%s", m.index, m.term, snapshotSuffix)
}

// frame is the content of one write to a segment.
type frame struct {
	hardState []byte // Raft's term, vote and commit index; nil: unchanged
	snapshots []snapshotID
	replaces  bool
	entries   []Entry
}

func appendHeader(b []byte, sequence uint64) []byte {
	start := len(b)
	b = append(b, segmentMagic...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint64(b, sequence)
	binary.LittleEndian.PutUint32(b[start+12:], headerChecksum(b[start:start+headerBytes]))
	return b
}

// headerChecksum covers the header without the checksum itself.
func headerChecksum(header []byte) uint32 {
	return crc32.Update(crc32.Checksum(header[:12], castagnoli), castagnoli, header[16:])
}

func validHeader(b []byte) bool {
	return len(b) >= headerBytes && string(b[:8]) == segmentMagic &&
		headerChecksum(b[:headerBytes]) == binary.LittleEndian.Uint32(b[12:])
}

// checkHeader returns an error if the header of a segment is invalid.
func checkHeader(b []byte, sequence uint64) error {
	switch {
	case !validHeader(b):
		return errors.New("the header is invalid")
	case binary.LittleEndian.Uint32(b[8:]) != formatVersion:
		return fmt.Errorf("it has version %d, which this program does not support", binary.LittleEndian.Uint32(b[8:]))
	case binary.LittleEndian.Uint64(b[16:]) != sequence:
		return fmt.Errorf("it has the content of segment %d", binary.LittleEndian.Uint64(b[16:]))
	}
	return nil
}

// frameChecksum covers the payload, and also the segment number and the position, so that old data in reused disk blocks is never
// accepted as a frame.
func frameChecksum(sequence uint64, position int64, payload []byte) uint32 {
	var location [20]byte
	binary.LittleEndian.PutUint64(location[0:], sequence)
	binary.LittleEndian.PutUint64(location[8:], uint64(position))
	binary.LittleEndian.PutUint32(location[16:], uint32(len(payload)))
	return crc32.Update(crc32.Checksum(location[:], castagnoli), castagnoli, payload)
}

// appendFrame encodes f for a position in a segment.
func appendFrame(b []byte, sequence uint64, position int64, f *frame) []byte {
	start := len(b)
	b = append(b, make([]byte, frameHeaderBytes)...)
	if f.hardState != nil {
		b = append(b, hardStateItem)
		b = binary.AppendUvarint(b, uint64(len(f.hardState)))
		b = append(b, f.hardState...)
	}
	if f.replaces {
		b = append(b, replacedItem)
	}
	for _, m := range f.snapshots {
		b = append(b, snapshotItem)
		b = binary.AppendUvarint(b, m.index)
		b = binary.AppendUvarint(b, m.term)
	}
	for _, e := range f.entries {
		b = append(b, entryItem)
		b = binary.AppendUvarint(b, e.Index)
		b = binary.AppendUvarint(b, e.Term)
		b = binary.AppendUvarint(b, uint64(len(e.Data)))
		b = append(b, e.Data...)
	}
	payload := b[start+frameHeaderBytes:]
	binary.LittleEndian.PutUint32(b[start:], frameMagic)
	binary.LittleEndian.PutUint32(b[start+4:], uint32(len(payload)))
	binary.LittleEndian.PutUint32(b[start+8:], frameChecksum(sequence, position, payload))
	return b
}

// frameAt returns the payload of the frame at a position, and false if there is no valid frame.
func frameAt(content []byte, sequence uint64, position int64) ([]byte, bool) {
	b := content[position:]
	if len(b) < frameHeaderBytes || binary.LittleEndian.Uint32(b) != frameMagic {
		return nil, false
	}
	length := binary.LittleEndian.Uint32(b[4:])
	if uint64(length) > uint64(len(b)-frameHeaderBytes) {
		return nil, false
	}
	payload := b[frameHeaderBytes : frameHeaderBytes+int(length)]
	return payload, frameChecksum(sequence, position, payload) == binary.LittleEndian.Uint32(b[8:])
}

// nextFrame returns the position of the first valid frame at or after a position.
func nextFrame(content []byte, sequence uint64, position int64) (int64, bool) {
	magic := binary.LittleEndian.AppendUint32(nil, frameMagic)
	for position < int64(len(content)) {
		found := bytes.Index(content[position:], magic)
		if found < 0 {
			return 0, false
		}
		position += int64(found)
		if _, ok := frameAt(content, sequence, position); ok {
			return position, true
		}
		position++
	}
	return 0, false
}

var errInvalidItem = errors.New("a frame has a valid checksum, but invalid content")

// parseFrame decodes a payload. The frame refers to the payload's memory.
func parseFrame(payload []byte) (f frame, err error) {
	p := parser{rest: payload}
	for len(p.rest) > 0 && !p.failed {
		kind := p.rest[0]
		p.rest = p.rest[1:]
		switch kind {
		case hardStateItem:
			f.hardState = p.bytes()
		case replacedItem:
			f.replaces = true
		case snapshotItem:
			f.snapshots = append(f.snapshots, snapshotID{index: p.uvarint(), term: p.uvarint()})
		case entryItem:
			f.entries = append(f.entries, Entry{Index: p.uvarint(), Term: p.uvarint(), Data: p.bytes()})
		default:
			p.failed = true
		}
	}
	if p.failed {
		return frame{}, errInvalidItem
	}
	return f, nil
}

type parser struct {
	rest   []byte
	failed bool
}

func (p *parser) uvarint() uint64 {
	v, n := binary.Uvarint(p.rest)
	if n <= 0 {
		p.failed = true
		return 0
	}
	p.rest = p.rest[n:]
	return v
}

func (p *parser) bytes() []byte {
	n := p.uvarint()
	if p.failed || n > uint64(len(p.rest)) {
		p.failed = true
		return nil
	}
	b := p.rest[:n:n]
	p.rest = p.rest[n:]
	return b
}

func encodeSnapshotHeader(s Snapshot) []byte {
	b := make([]byte, 0, snapshotHeaderBytes)
	b = append(b, snapshotMagic...)
	b = binary.LittleEndian.AppendUint32(b, formatVersion)
	b = binary.LittleEndian.AppendUint32(b, 0)
	b = binary.LittleEndian.AppendUint64(b, s.Index)
	b = binary.LittleEndian.AppendUint64(b, s.Term)
	b = binary.LittleEndian.AppendUint64(b, uint64(len(s.Data)))
	binary.LittleEndian.PutUint32(b[12:], snapshotChecksum(b, s.Data))
	return b
}

// snapshotChecksum covers the data, and the header without the checksum itself.
func snapshotChecksum(header, data []byte) uint32 {
	sum := crc32.Checksum(header[:12], castagnoli)
	return crc32.Update(crc32.Update(sum, castagnoli, header[16:snapshotHeaderBytes]), castagnoli, data)
}

// decodeSnapshot decodes a snapshot file. The data refers to b's memory.
func decodeSnapshot(b []byte, m snapshotID) (Snapshot, error) {
	if len(b) < snapshotHeaderBytes || string(b[:8]) != snapshotMagic {
		return Snapshot{}, errors.New("it has no snapshot header")
	}
	data := b[snapshotHeaderBytes:]
	switch {
	case binary.LittleEndian.Uint64(b[32:]) != uint64(len(data)):
		return Snapshot{}, fmt.Errorf("it has %d bytes of data, want %d", len(data), binary.LittleEndian.Uint64(b[32:]))
	case snapshotChecksum(b, data) != binary.LittleEndian.Uint32(b[12:]):
		return Snapshot{}, errors.New("the checksum is wrong")
	case binary.LittleEndian.Uint32(b[8:]) != formatVersion:
		return Snapshot{}, fmt.Errorf("it has version %d, which this program does not support", binary.LittleEndian.Uint32(b[8:]))
	}
	s := Snapshot{Index: binary.LittleEndian.Uint64(b[16:]), Term: binary.LittleEndian.Uint64(b[24:]), Data: data}
	if s.Index != m.index || s.Term != m.term {
		return Snapshot{}, fmt.Errorf("it has the content of the snapshot of index %d and term %d", s.Index, s.Term)
	}
	return s, nil
}
