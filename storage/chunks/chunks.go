// Package chunks has the format of the data objects that backups and tiered storage share. ../FORMAT.md describes the bytes.
//
// A data object has a magic, and then chunks. A chunk has a head, and whole batches of one partition as they are in its
// log. Its checksum also covers the offsets and epochs of the batches, which their own checksums do not.
package chunks

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/troupe-mq/troupe/wire"
)

// Magic is the beginning of a data object.
const Magic = "TROUPED\x01"

// HeadBytes is the size of the head of a chunk.
const HeadBytes = 44

// Positions in the head. The checksum is first, and covers the rest of the chunk.
const (
	lengthAt    = 4
	topicAt     = 8
	partitionAt = 24
	fromAt      = 28
	toAt        = 36
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Seal fills in the head of a chunk whose content follows it already.
func Seal(chunk []byte, tp wire.TopicPartition, from, to wire.Offset) {
	binary.BigEndian.PutUint32(chunk[lengthAt:], uint32(len(chunk)-HeadBytes))
	copy(chunk[topicAt:], tp.Topic[:])
	binary.BigEndian.PutUint32(chunk[partitionAt:], uint32(tp.Partition))
	binary.BigEndian.PutUint64(chunk[fromAt:], uint64(from))
	binary.BigEndian.PutUint64(chunk[toAt:], uint64(to))
	binary.BigEndian.PutUint32(chunk, crc32.Checksum(chunk[lengthAt:], castagnoli))
}

// Length returns the size of the content according to a head, which may be damaged.
func Length(head []byte) int64 { return int64(binary.BigEndian.Uint32(head[lengthAt:])) }

// Verify checks that a chunk is intact, and begins at an offset of a partition. It returns the end of the chunk's offsets.
// The text of an error continues "the chunk has".
func Verify(chunk []byte, tp wire.TopicPartition, from wire.Offset) (to wire.Offset, err error) {
	if crc32.Checksum(chunk[lengthAt:], castagnoli) != binary.BigEndian.Uint32(chunk) {
		return 0, errors.New("a wrong checksum")
	}
	of := wire.TopicPartition{Topic: wire.TopicID(chunk[topicAt:]), Partition: int32(binary.BigEndian.Uint32(chunk[partitionAt:]))}
	if of != tp || wire.Offset(binary.BigEndian.Uint64(chunk[fromAt:])) != from {
		return 0, errors.New("other records than the manifest says")
	}
	return wire.Offset(binary.BigEndian.Uint64(chunk[toAt:])), nil
}
