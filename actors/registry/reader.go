package registry

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/troupe-mq/troupe/actors/coordinator"
	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

const (
	pollInterval = time.Second
	pieceBytes   = 1 << 20         // size of the pieces in which the log is read
	pieceTimeout = 3 * time.Second // after it, the reader looks for another leader
	maxOpenBatch = 64 << 20        // bytes of a decompressed batch; a foreign registry may compress
	maxDiskReads = 8               // at the same time, including those that hang
)

var errSlowDisk = wire.Errorf(wire.RequestTimedOut, "the disk of its leader is slow, or hangs")

// reader applies the committed records of _schemas to this broker's catalog. One goroutine reads in rounds, each up to the high watermark.
// A round begins after pollInterval, or when a request waits for it.
type reader struct {
	Config

	onRound func(*catalog.Catalog) // called after each successful round; must not wait

	start    sync.Once
	wanted   chan struct{}           // has an element if a request waits for the next round
	next     atomic.Pointer[round]   // the round that has not begun yet
	complete atomic.Pointer[reading] // result of the last successful round
	disk     *semaphore.Weighted     // counts the reads of this broker's replica
}

type round struct {
	done   chan struct{}
	result reading
	err    error
}

// origin identifies a log that only grows.
type origin struct {
	topic   wire.TopicID
	lineage uint64
}

func originOf(r metadata.Registry) origin { return origin{r.Topic, r.Lineage} }

// reading is a catalog with its position in a log.
type reading struct {
	origin

	catalog *catalog.Catalog
	end     wire.Offset      // the catalog has all records below it
	epoch   wire.LeaderEpoch // of the leader that has answered last
	resumed bool             // the catalog has records of an earlier round
	// outrun means that compaction has since removed records before the reader has seen them. One of them may have been a tombstone, so the
	// reader begins again.
	outrun bool
}

func newReader(cfg Config, onRound func(*catalog.Catalog)) *reader {
	r := &reader{Config: cfg, onRound: onRound, wanted: make(chan struct{}, 1), disk: semaphore.NewWeighted(maxDiskReads)}
	r.next.Store(&round{done: make(chan struct{})})
	return r
}

func (r *reader) known() *catalog.Catalog {
	r.start.Do(func() { r.Sys.Go(r.run) })
	last, now := r.complete.Load(), r.Sys.Image.Load().Registry()
	if last == nil || last.origin != originOf(now) || now.Unreadable != nil {
		return nil
	}
	return last.catalog
}

// sync returns the result of a round that begins after the call.
func (r *reader) sync(ctx context.Context) (reading, error) {
	awaited := r.next.Load()
	r.start.Do(func() { r.Sys.Go(r.run) })
	select {
	case r.wanted <- struct{}{}:
	default:
	}
	select {
	case <-awaited.done:
		return awaited.result, awaited.err
	case <-ctx.Done():
		return reading{}, wire.RequestTimedOut
	case <-r.Sys.Ending():
		return reading{}, wire.BrokerNotAvailable
	}
}

func (r *reader) run() {
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	var state reading
	for !r.Sys.IsEnding() {
		current := r.next.Swap(&round{done: make(chan struct{})})
		if current.err = r.catchUp(&state); current.err == nil {
			current.result = state
			r.complete.Store(&current.result)
			r.onRound(state.catalog)
		}
		state.resumed = state.end > 0
		close(current.done)
		select {
		case <-r.wanted:
		case <-poll.C:
		case <-r.Sys.Ending():
		}
	}
}

// catchUp reads up to the high watermark.
func (r *reader) catchUp(state *reading) error {
	var spare []byte // memory of the previous piece
	for !r.Sys.IsEnding() {
		image := r.Sys.Image.Load()
		registry := image.Registry()
		if registry.Unreadable != nil {
			return refusal(catalog.StoreError, registry.Unreadable)
		}
		if state.catalog == nil || state.outrun || state.origin != originOf(registry) {
			*state = reading{origin: originOf(registry), catalog: catalog.New()}
		}
		partition, exists := image.Partition(registry.Topic, 0)
		if !exists {
			return nil
		}
		// The epoch and the lineage are from one image. So the leader refuses the request after an unclean election that the image lacks.
		piece, err := r.read(partition.Leader, &wire.ReadSchemas{Topic: registry.Topic, Epoch: partition.LeaderEpoch, From: state.end}, spare)
		if err != nil {
			return err
		}
		spare = piece.Batches
		if piece.End < state.end {
			state.catalog = nil
			continue
		}
		if err := state.apply(piece); err != nil {
			return err
		}
		if state.end >= piece.End && !state.outrun {
			state.epoch = partition.LeaderEpoch
			return nil
		}
	}
	return wire.BrokerNotAvailable
}

func (r *reader) read(leader wire.BrokerID, q *wire.ReadSchemas, spare []byte) (*wire.SchemasRead, error) {
	ctx, cancel := context.WithTimeout(r.Sys.Lost(), pieceTimeout)
	defer cancel()
	switch leader {
	case wire.NoBroker:
		return nil, wire.LeaderNotAvailable
	case r.Sys.Self:
		return r.readHere(ctx, q, spare)
	}
	return coordinator.Forward(ctx, r.Sys, leader, wire.KindReadSchemas, q, new(wire.SchemasRead))
}

// readHere answers as the leader. Unlike a fetch, ListOffsets fails until a new leader knows all that its predecessor has committed.
// The answer may use the memory of spare. After an error, a slow read may still write to it.
func (r *reader) readHere(ctx context.Context, q *wire.ReadSchemas, spare []byte) (*wire.SchemasRead, error) {
	end := r.Partitions.ListOffsets(&wire.ListOffsets{Topic: q.Topic, CurrentEpoch: q.Epoch, Timestamp: wire.LatestTimestamp})
	answer := &wire.SchemasRead{End: end.Offset}
	if end.Err != nil || q.From >= end.Offset {
		return answer, end.Err
	}
	// A disk that hangs must not keep the reader from the next leader.
	if r.disk.Acquire(ctx, 1) != nil {
		return nil, errSlowDisk
	}
	done := make(chan error, 1)
	r.Sys.Go(func() {
		defer r.disk.Release(1)
		var err error
		answer.Batches, err = r.fetch(q, spare)
		done <- err
	})
	select {
	case err := <-done:
		return answer, err
	case <-ctx.Done():
		return nil, errSlowDisk
	}
}

// fetch reads a piece from this broker's replica.
func (r *reader) fetch(q *wire.ReadSchemas, spare []byte) ([]byte, error) {
	view := r.Partitions.View(q.Topic, 0)
	if view == nil {
		return nil, wire.NotLeaderOrFollower
	}
	fetched := r.Partitions.Fetch(&wire.Fetch{
		Topic: q.Topic, CurrentEpoch: q.Epoch, LastFetchedEpoch: wire.NoEpoch, FetchOffset: max(q.From, view.Start),
		MaxBytes: pieceBytes, AtLeastOne: true, Unfiltered: true,
	})
	defer fetched.Records.Release()
	switch {
	case fetched.Pending != nil:
		return nil, wire.OffsetNotAvailable
	case fetched.Err != nil || fetched.Records.Length == 0:
		return nil, fetched.Err
	}
	batches := slices.Grow(spare[:0], fetched.Records.Length)[:fetched.Records.Length]
	return batches, fetched.Records.ReadInto(batches)
}

// apply adds the whole batches of a piece to the catalog.
func (s *reading) apply(piece *wire.SchemasRead) error {
	if len(piece.Batches) == 0 {
		s.advance(piece.End, 0)
	}
	for rest, began := piece.Batches, s.end; len(rest) > 0; {
		head, batch, after, err := record.Next(rest)
		if err != nil && s.end > began {
			break // the piece ends within a batch
		}
		if err == nil && !head.Control() {
			err = s.applyBatch(batch)
		}
		if err != nil {
			return fmt.Errorf("read at offset %d: %w", s.end, err)
		}
		s.advance(head.NextOffset(), head.Count)
		rest = after
	}
	return nil
}

// advance moves the end past the given number of records.
func (s *reading) advance(end wire.Offset, records int32) {
	s.outrun = s.outrun || s.resumed && end > s.end+wire.Offset(records)
	s.end = end
}

func (s *reading) applyBatch(batch []byte) error {
	if !record.VerifyCRC(batch) {
		return wire.CorruptMessage
	}
	var records record.Reader
	defer records.Close()
	if err := records.Reset(batch, maxOpenBatch); err != nil {
		return err
	}
	for r := new(record.Record); records.Next(r); {
		s.catalog.Apply(catalog.Record{Key: r.Key, Value: r.Value})
	}
	return records.Err()
}
