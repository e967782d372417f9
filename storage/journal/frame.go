package journal

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/troupe-mq/troupe/wire"
)

const (
	// BlockBytes is the unit of writes. A frame begins at a block and is padded, so a torn frame cannot damage its neighbors.
	BlockBytes = 4096

	maxFrameBytes    = 2 << 20
	frameHeaderBytes = 32
	entryHeaderBytes = 41
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Position is a place in a ring, in bytes. It never wraps around.
type Position int64

// Entry is a copy of bytes that were appended to a segment.
type Entry struct {
	Log     string       // name of the log's directory, such as orders-3; at most 255 bytes
	Topic   wire.TopicID // id of the log's topic
	Base    wire.Offset  // base offset of the segment
	At      int64        // position of the batches in the segment
	End     wire.Offset  // offset after the last record
	Batches []byte       // whole record batches
}

func (e *Entry) size() int { return entryHeaderBytes + len(e.Log) + len(e.Batches) }

func (e *Entry) appendTo(b []byte) []byte {
	b = append(b, e.Topic[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(e.Base))
	b = binary.BigEndian.AppendUint64(b, uint64(e.End))
	b = binary.BigEndian.AppendUint32(b, uint32(e.At))
	b = binary.BigEndian.AppendUint32(b, uint32(len(e.Batches)))
	b = append(b, byte(len(e.Log)))
	return append(append(b, e.Log...), e.Batches...)
}

// parseEntry returns the first entry of b. The entry refers to b.
func parseEntry(b []byte) (e Entry, ok bool) {
	if len(b) < entryHeaderBytes {
		return e, false
	}
	name, batches, rest := int64(b[40]), int64(binary.BigEndian.Uint32(b[36:])), b[entryHeaderBytes:]
	if name+batches > int64(len(rest)) {
		return e, false
	}
	return Entry{
		Topic:   wire.TopicID(b[:16]),
		Base:    wire.Offset(binary.BigEndian.Uint64(b[16:])),
		End:     wire.Offset(binary.BigEndian.Uint64(b[24:])),
		At:      int64(binary.BigEndian.Uint32(b[32:])),
		Log:     string(rest[:name]),
		Batches: rest[name : name+batches],
	}, true
}

// frameHeader follows the checksum at the beginning of a frame.
type frameHeader struct {
	length int64    // bytes of the frame, with the header, without the padding
	salt   uint64   // unknown to clients, so the value of a record cannot pass for a frame
	start  Position // tells the frame from those of earlier laps
	serial uint64   // serial number of the newest durable checkpoint
}

func (h frameHeader) end() Position { return h.start + Position(padded(h.length)) }

// seal writes the header and the checksum into a frame.
func (h frameHeader) seal(frame []byte) {
	binary.BigEndian.PutUint32(frame[4:], uint32(h.length))
	binary.BigEndian.PutUint64(frame[8:], h.salt)
	binary.BigEndian.PutUint64(frame[16:], uint64(h.start))
	binary.BigEndian.PutUint64(frame[24:], h.serial)
	setChecksum(frame[:h.length])
}

func parseFrameHeader(block []byte) frameHeader {
	return frameHeader{
		length: int64(binary.BigEndian.Uint32(block[4:])),
		salt:   binary.BigEndian.Uint64(block[8:]),
		start:  Position(binary.BigEndian.Uint64(block[16:])),
		serial: binary.BigEndian.Uint64(block[24:]),
	}
}

// setChecksum sets the first four bytes to the checksum of the others.
func setChecksum(b []byte) { binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli)) }

func hasChecksum(b []byte) bool {
	return binary.BigEndian.Uint32(b) == crc32.Checksum(b[4:], castagnoli)
}

// padded rounds up to whole blocks.
func padded(n int64) int64 { return (n + BlockBytes - 1) / BlockBytes * BlockBytes }
