package archive

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// A data object has a magic, and then chunks. A chunk has a head, and whole batches of one partition as they are in its log.
// Its checksum also covers the offsets and epochs of the batches, which their own checksums do not. A piece is a run of chunks.
const (
	dataMagic = "TROUPED\x01"

	// Positions in the head of a chunk. The checksum is first, and covers the rest of the chunk.
	lengthAt    = 4 // of the batches
	topicAt     = 8
	partitionAt = 24
	fromAt      = 28
	toAt        = 36
	chunkHead   = 44

	chunkBytes     = 1 << 20  // usual size of a chunk
	objectBytes    = 16 << 20 // size at which an object is put
	maxObjectBytes = 1 << 31
)

// sealChunk fills in the head of a chunk whose batches follow it already.
func sealChunk(chunk []byte, tp wire.TopicPartition, from, to wire.Offset) {
	binary.BigEndian.PutUint32(chunk[lengthAt:], uint32(len(chunk)-chunkHead))
	copy(chunk[topicAt:], tp.Topic[:])
	binary.BigEndian.PutUint32(chunk[partitionAt:], uint32(tp.Partition))
	binary.BigEndian.PutUint64(chunk[fromAt:], uint64(from))
	binary.BigEndian.PutUint64(chunk[toAt:], uint64(to))
	binary.BigEndian.PutUint32(chunk, crc32.Checksum(chunk[lengthAt:], castagnoli))
}

// Reader reads the pieces of a cluster. It reuses its memory, so only one goroutine at a time may use it.
type Reader struct {
	archive *Archive
	cluster string
	chunk   []byte
}

// Reader returns a Reader for the pieces of a cluster.
func (a *Archive) Reader(cluster string) *Reader { return &Reader{archive: a, cluster: cluster} }

// Read passes the batches of a piece to use, a chunk at a time. The function use may change the batches, but must not keep them.
func (r *Reader) Read(ctx context.Context, tp wire.TopicPartition, p wire.BackupPiece, use func(batches []byte) error) error {
	content, err := r.archive.store.Get(ctx, dataOf(r.cluster)+p.Object, p.Position, p.Bytes)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	return r.read(content, tp, p, use)
}

// read reads a piece from content, which begins at the piece.
func (r *Reader) read(content io.Reader, tp wire.TopicPartition, p wire.BackupPiece, use func(batches []byte) error) error {
	key, next := dataOf(r.cluster)+p.Object, p.From
	for position, end := p.Position, p.Position+p.Bytes; position < end; position += int64(len(r.chunk)) {
		r.chunk = slices.Grow(r.chunk[:0], chunkHead)[:chunkHead]
		if err := readFull(content, key, r.chunk); err != nil {
			return err
		}
		length := int64(binary.BigEndian.Uint32(r.chunk[lengthAt:]))
		if position+chunkHead+length > end {
			return damaged(key, "the chunk at position %d has a wrong length", position)
		}
		for left := int(length); left > 0; { // in steps, so that a wrong length cannot take more memory than the object has
			step, before := min(left, max(2*chunkBytes, len(r.chunk))), len(r.chunk)
			r.chunk, left = slices.Grow(r.chunk, step)[:before+step], left-step
			if err := readFull(content, key, r.chunk[before:]); err != nil {
				return err
			}
		}
		if crc32.Checksum(r.chunk[lengthAt:], castagnoli) != binary.BigEndian.Uint32(r.chunk) {
			return damaged(key, "the chunk at position %d has a wrong checksum", position)
		}
		of := wire.TopicPartition{Topic: wire.TopicID(r.chunk[topicAt:]), Partition: int32(binary.BigEndian.Uint32(r.chunk[partitionAt:]))}
		if from := wire.Offset(binary.BigEndian.Uint64(r.chunk[fromAt:])); of != tp || from != next {
			return damaged(key, "the chunk at position %d has other records than the manifest says", position)
		}
		next = wire.Offset(binary.BigEndian.Uint64(r.chunk[toAt:]))
		if err := use(r.chunk[chunkHead:]); err != nil {
			return err
		}
	}
	if next != p.To {
		return damaged(key, "the piece at position %d ends at offset %d instead of %d", p.Position, next, p.To)
	}
	return nil
}
