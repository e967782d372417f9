package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// copier is this broker's part in the cuts of a maker: it keeps the records below the ends that it has reported, and copies them.
// A replica that no longer leads still has these records, so the copy goes on after an election.
type copier struct {
	backups *Backups

	mu   sync.Mutex // also guards the fields of each localCut
	cuts map[uint64]*localCut
}

// localCut is what this broker has of one cut.
type localCut struct {
	anchors map[wire.TopicPartition]*replica.Anchored
	expiry  *time.Timer

	cancel context.CancelFunc // nil until the copy begins
	pieces []wire.CopiedPiece // those that the maker may not have seen
	seen   int                // number of pieces before them
	err    error
	done   chan struct{} // closed when the copy has ended
}

const (
	// abandonedAfter is how long a broker keeps a cut of which it hears nothing.
	abandonedAfter = 2 * time.Minute
	// newsInterval is how long the answer to a CopyRecords waits for the end of the copy.
	newsInterval = 500 * time.Millisecond
)

// cut answers a CutPartitions.
func (c *copier) cut(_ context.Context, q *wire.CutPartitions) *wire.CutEnds {
	c.mu.Lock()
	defer c.mu.Unlock()
	local := c.cuts[q.Cut]
	if c.backups.ctx.Err() != nil || local != nil && local.cancel != nil {
		return &wire.CutEnds{Ends: slices.Repeat([]wire.CutEnd{{Err: wire.NotLeaderOrFollower}}, len(q.Partitions))}
	}
	if local == nil {
		local = &localCut{
			anchors: make(map[wire.TopicPartition]*replica.Anchored),
			expiry:  time.AfterFunc(abandonedAfter, func() { c.end(q.Cut) }), done: make(chan struct{}),
		}
		c.cuts[q.Cut] = local
	}
	local.expiry.Reset(abandonedAfter)
	reply := &wire.CutEnds{Ends: make([]wire.CutEnd, len(q.Partitions))}
	for i := range q.Partitions {
		var anchor *replica.Anchored
		if reply.Ends[i], anchor = c.backups.Partitions.Cut(&q.Partitions[i]); anchor != nil {
			tp := q.Partitions[i].TopicPartition
			if earlier := local.anchors[tp]; earlier != nil {
				earlier.Release()
			}
			local.anchors[tp] = anchor
		}
	}
	return reply
}

// errUnknownCut has the code after which the maker takes a new cut.
var errUnknownCut = wire.Errorf(wire.KafkaStorageError, "it has restarted, or has heard nothing of the backup for too long")

// copy answers a CopyRecords.
func (c *copier) copy(ctx context.Context, q *wire.CopyRecords) *wire.CopiedRecords {
	if q.Stop {
		c.end(q.Cut)
		return &wire.CopiedRecords{Done: true}
	}
	local := c.begin(q)
	if local == nil {
		return &wire.CopiedRecords{Done: true, Err: errUnknownCut}
	}
	ctx, cancel := context.WithTimeout(ctx, newsInterval)
	defer cancel()
	reply := new(wire.CopiedRecords)
	select {
	case <-local.done:
		reply.Done = true
		defer c.end(q.Cut)
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := q.Seen - local.seen; known < 0 || known > len(local.pieces) {
		return &wire.CopiedRecords{Done: true, Err: errUnknownCut}
	}
	local.pieces, local.seen = local.pieces[q.Seen-local.seen:], q.Seen
	reply.Pieces, reply.Err = slices.Clip(local.pieces), local.err
	return reply
}

// begin returns a cut, or nil if it is unknown. At the first request, it begins the copy.
func (c *copier) begin(q *wire.CopyRecords) *localCut {
	c.mu.Lock()
	defer c.mu.Unlock()
	local := c.cuts[q.Cut]
	if local == nil {
		return nil
	}
	local.expiry.Reset(abandonedAfter)
	if local.cancel != nil {
		return local
	}
	ctx, cancel := context.WithCancel(c.backups.ctx)
	unneeded := maps.Clone(local.anchors)
	pace := c.backups.pacer(ctx)
	way := c.backups.newYielder(ctx)
	shared := &downloads{ctx: ctx}
	sources := make([]archive.Source, len(q.Ranges))
	for i, r := range q.Ranges {
		anchor := local.anchors[r.TopicPartition]
		if anchor == nil {
			cancel()
			return nil
		}
		var records archive.Records = anchor
		if anchor.Tier != nil {
			records = tieredRecords{anchor.Anchor, c.backups.Tiers.Reader(r.TopicPartition, anchor.Tier), shared}
		}
		sources[i] = archive.Source{CopyRange: r, Records: pacedRecords{records, func(bytes int) {
			pace(bytes)
			way.read(anchor.Dir(), bytes)
		}}}
		delete(unneeded, r.TopicPartition)
	}
	for _, anchor := range unneeded {
		anchor.Release()
	}
	local.cancel = cancel
	ref := archive.Ref{Cluster: q.ClusterID, ID: q.Backup}
	c.backups.Sys.Go(func() { c.upload(objects.WithPace(ctx, way.giveWay), local, ref, sources) })
	return local
}

func (c *copier) upload(ctx context.Context, local *localCut, ref archive.Ref, sources []archive.Source) {
	defer close(local.done)
	a, err := c.backups.openPatiently("", patience) // also without sources, since Upload checks that the brokers share the store
	if err == nil {
		err = a.Upload(ctx, ref, sources, func(pieces []wire.CopiedPiece) {
			c.mu.Lock()
			defer c.mu.Unlock()
			local.pieces = append(local.pieces, pieces...)
		})
	}
	if errors.Is(err, archive.ErrSource) || err != nil && ctx.Err() != nil {
		err = wire.Errorf(wire.KafkaStorageError, "%v", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	local.err = refusal(err)
}

// end stops the copy of a cut, and releases its records.
func (c *copier) end(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	local := c.cuts[id]
	if local == nil {
		return
	}
	delete(c.cuts, id)
	local.expiry.Stop()
	if local.cancel != nil {
		local.cancel()
	}
	for _, anchor := range local.anchors {
		anchor.Release()
	}
}

func (c *copier) endAll() {
	c.mu.Lock()
	ids := slices.Collect(maps.Keys(c.cuts))
	c.mu.Unlock()
	for _, id := range ids {
		c.end(id)
	}
}
