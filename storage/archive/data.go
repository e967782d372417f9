package archive

import (
	"context"
	"io"
	"slices"

	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/wire"
)

// Package chunks has the format of a data object. A piece is a run of chunks.
const (
	dataMagic = chunks.Magic
	chunkHead = chunks.HeadBytes

	chunkBytes     = 1 << 20  // usual size of a chunk
	objectBytes    = 16 << 20 // size at which an object is put
	maxObjectBytes = 1 << 31
)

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
	content, err := r.archive.store.Get(ctx, keyOf(r.cluster, p.Object), p.Position, p.Bytes)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	return r.read(content, tp, p, func(batches []byte, _ wire.Offset) error { return use(batches) })
}

// read reads a piece from content, which begins at the piece. The function use also gets the end offset of each chunk.
func (r *Reader) read(content io.Reader, tp wire.TopicPartition, p wire.BackupPiece, use func([]byte, wire.Offset) error) error {
	key, next := keyOf(r.cluster, p.Object), p.From
	for position, end := p.Position, p.Position+p.Bytes; position < end; position += int64(len(r.chunk)) {
		r.chunk = slices.Grow(r.chunk[:0], chunkHead)[:chunkHead]
		if err := readFull(content, key, r.chunk); err != nil {
			return err
		}
		length := chunks.Length(r.chunk)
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
		var err error
		if next, err = chunks.Verify(r.chunk, tp, next); err != nil {
			return damaged(key, "the chunk at position %d has %v", position, err)
		}
		batches := r.chunk[chunkHead:]
		if next > p.To && isTiered(p) {
			batches, next = batchesBelow(batches, p.To), p.To
		}
		if err := use(batches, next); err != nil {
			return err
		}
	}
	if next != p.To {
		return damaged(key, "the piece at position %d ends at offset %d instead of %d", p.Position, next, p.To)
	}
	return nil
}
