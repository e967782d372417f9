package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Source has records to upload.
type Source struct {
	wire.CopyRange

	Records Records
}

// Records reads the batches of a partition, as a *storage.Anchor does.
type Records interface {
	AppendTo(b []byte, offset, upTo wire.Offset, maxBytes int) (_ []byte, next wire.Offset, epoch wire.LeaderEpoch, err error)
	Release()
}

// ErrSource is wrapped by an error of Upload or Repack that comes from the records to copy, not from the store.
var ErrSource = errors.New("cannot read the records")

// parallelPuts is the largest number of objects that an upload has in memory.
const parallelPuts = 4

// upload is the state of one call of Upload.
type upload struct {
	archive *Archive
	ref     Ref
	name    string // beginning of the names of the objects
	stored  func([]wire.CopiedPiece)

	open    *object   // object that is being filled, or nil
	putting []*object // the oldest first
	count   int
}

// object is a data object on its way to the store.
type object struct {
	name    string
	content []byte
	pieces  []wire.CopiedPiece
	put     chan error
}

// Upload copies records into data objects of a running backup. Small partitions share an object. Once an object and all
// earlier ones are in the store, Upload calls stored with its pieces. It releases each source when it has read all of it.
func (a *Archive) Upload(ctx context.Context, ref Ref, sources []Source, stored func([]wire.CopiedPiece)) error {
	if err := a.checkRunning(ctx, ref); errors.Is(err, objects.ErrNotFound) {
		return fmt.Errorf("%w, although the controller has just put it: all brokers need the same backup.url, and a directory must be shared", err)
	} else if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	u := &upload{archive: a, ref: ref, name: fmt.Sprintf("%s/%016x", ref.ID, rand.Uint64()), stored: stored}
	defer func() {
		cancel()
		for _, o := range u.putting {
			<-o.put //nolint:errcheck // Upload returns an earlier error
		}
	}()
	var unreadable error
	for _, s := range sources {
		switch err := u.add(ctx, s); {
		case errors.Is(err, ErrSource):
			unreadable = err // the other partitions need not be copied again after the next cut
		case err != nil:
			return err
		}
		s.Records.Release()
	}
	for u.flush(ctx); len(u.putting) > 0; {
		if _, err := u.awaitOldest(); err != nil {
			return err
		}
	}
	return unreadable
}

func (u *upload) add(ctx context.Context, s Source) error {
	for from := s.From; from < s.To; {
		if err := cmp.Or(ctx.Err(), u.ensureOpen()); err != nil {
			return err
		}
		o := u.open
		at := len(o.content)
		content, next, epoch, err := s.Records.AppendTo(append(o.content, make([]byte, chunkHead)...), from, s.To, chunkBytes)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrSource, err)
		}
		chunks.Seal(content[at:], s.TopicPartition, from, next)
		if n := len(o.pieces); n == 0 || o.pieces[n-1].TopicPartition != s.TopicPartition {
			o.pieces = append(o.pieces, wire.CopiedPiece{
				TopicPartition: s.TopicPartition, BackupPiece: wire.BackupPiece{Object: o.name, Position: int64(at), From: from},
			})
		}
		piece := &o.pieces[len(o.pieces)-1]
		piece.Bytes, piece.To, piece.LastEpoch = int64(len(content))-piece.Position, next, epoch
		o.content, from = content, next
		switch {
		case len(content) >= objectBytes:
			u.flush(ctx)
		case len(content) > chunkBytes/2: // the object is not one of the small ones, so let it grow only once
			o.content = slices.Grow(content, objectBytes+chunkHead+chunkBytes-len(content))
		}
	}
	return nil
}

// ensureOpen begins an object if none is open. It may have to wait for the memory of an earlier one.
func (u *upload) ensureOpen() (err error) {
	if u.open != nil {
		return nil
	}
	var memory []byte
	if len(u.putting) == parallelPuts {
		if memory, err = u.awaitOldest(); err != nil {
			return err
		}
	}
	u.count++
	u.open = &object{name: fmt.Sprintf("%s-%06d.data", u.name, u.count), content: append(memory[:0], dataMagic...), put: make(chan error, 1)}
	return nil
}

// flush begins to put the open object.
func (u *upload) flush(ctx context.Context) {
	o := u.open
	if u.open = nil; o == nil || len(o.pieces) == 0 {
		return
	}
	u.putting = append(u.putting, o)
	go func() { o.put <- u.archive.store.Put(ctx, dataOf(u.ref.Cluster)+o.name, o.content) }()
}

// awaitOldest waits until the oldest object is in the store, and returns its memory.
func (u *upload) awaitOldest() ([]byte, error) {
	o := u.putting[0]
	u.putting = slices.Delete(u.putting, 0, 1)
	if err := <-o.put; err != nil {
		return nil, err
	}
	u.stored(o.pieces)
	return o.content, nil
}
