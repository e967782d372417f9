package registry

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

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
	// maxAbsence is how long the reader may be without the leader. After that it reads the log again, because compaction may have removed
	// tombstones that it has not seen.
	maxAbsence = 10 * time.Minute
)

// reader applies the committed records of _schemas to this broker's catalog. One goroutine reads in rounds, each up to the high watermark.
// A round begins after pollInterval, or when a request waits for it.
type reader struct {
	Config

	start    sync.Once
	wanted   chan struct{}           // has an element if a request waits for the next round
	next     atomic.Pointer[round]   // the round that has not begun yet
	complete atomic.Pointer[reading] // result of the last successful round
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
	at      time.Time        // of that answer
}

func newReader(cfg Config) *reader {
	r := &reader{Config: cfg, wanted: make(chan struct{}, 1)}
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
	if state := r.Sys.Image.Load().Registry(); state.Unreadable == nil && state.Topic == (wire.TopicID{}) {
		// Another broker may just have created the topic. The answer to any command brings this broker's image up to date.
		if _, err := r.Controller.Ask(ctx, metadata.FinishUpgrade{DryRun: true}); err != nil {
			return reading{}, err
		}
	}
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
		}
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
		if state.catalog == nil || state.origin != originOf(registry) || r.Sys.Now().Sub(state.at) > maxAbsence {
			*state = reading{origin: originOf(registry), catalog: catalog.New(), at: r.Sys.Now()}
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
		state.epoch, state.at = partition.LeaderEpoch, r.Sys.Now()
		if err := state.apply(piece); err != nil || state.end >= piece.End {
			return err
		}
	}
	return wire.BrokerNotAvailable
}

func (r *reader) read(leader wire.BrokerID, q *wire.ReadSchemas, spare []byte) (*wire.SchemasRead, error) {
	switch leader {
	case wire.NoBroker:
		return nil, wire.LeaderNotAvailable
	case r.Sys.Self:
		return r.readHere(q, spare)
	}
	ctx, cancel := context.WithTimeout(r.Sys.Lost(), pieceTimeout)
	defer cancel()
	return coordinator.Forward(ctx, r.Sys, leader, wire.KindReadSchemas, q, new(wire.SchemasRead))
}

// readHere answers as the leader. Unlike a fetch, ListOffsets fails until a new leader knows all that its predecessor has committed.
// The answer may use the memory of spare.
func (r *reader) readHere(q *wire.ReadSchemas, spare []byte) (*wire.SchemasRead, error) {
	end := r.Partitions.ListOffsets(&wire.ListOffsets{Topic: q.Topic, CurrentEpoch: q.Epoch, Timestamp: wire.LatestTimestamp})
	answer := &wire.SchemasRead{End: end.Offset}
	if end.Err != nil || q.From >= end.Offset {
		return answer, end.Err
	}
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
		return answer, fetched.Err
	}
	answer.Batches = slices.Grow(spare[:0], fetched.Records.Length)[:fetched.Records.Length]
	return answer, fetched.Records.ReadInto(answer.Batches)
}

// apply adds the whole batches of a piece to the catalog.
func (s *reading) apply(piece *wire.SchemasRead) error {
	if len(piece.Batches) == 0 {
		s.end = piece.End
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
		rest, s.end = after, head.NextOffset()
	}
	return nil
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
