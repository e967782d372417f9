package replica

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// Filling is the log of a replica while a restore fills it, before the replica actor gets it. All replicas of a partition write
// the same bytes, so their logs match. The log end offset is the only progress: after a crash, the next Filling continues there.
//
// One goroutine uses a Filling. After an error, it may call any method again.
type Filling struct {
	TP      wire.TopicPartition
	Context context.Context //nolint:containedctx // ends with the replica actor

	log       *storage.Log
	producers *replica.Producers
	accounted wire.Offset // the field "producers" includes every batch below this offset
	now       int64
	synced    chan storage.Synced // has the newest report
	truncated chan storage.Truncated
}

// fillLog fills a log that was just opened, and returns the new state of its producers.
func fillLog(a assignment, log *storage.Log, producers *replica.Producers, now int64) *replica.Producers {
	ending := a.partition.ending()
	if ending == nil {
		return producers
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		defer cancel()
		select {
		case <-ending.Gone:
		case <-ctx.Done():
		}
	}()
	f := &Filling{
		TP: a.partition.TP, Context: ctx, log: log, producers: producers, accounted: log.EndOffset(), now: now,
		synced: make(chan storage.Synced, 1), truncated: make(chan storage.Truncated, 1),
	}
	before := log.Config()
	defer log.SetConfig(before)
	cfg := before
	cfg.Fsync = true // so the disk writes while the store is being read
	cfg.Producers, cfg.Synced, cfg.Truncated = f.snapshot, f.onSynced, func(t storage.Truncated) { f.truncated <- t }
	log.SetConfig(cfg)
	a.fill(f)
	return f.producers
}

func (f *Filling) snapshot() storage.FrozenProducers {
	if f.accounted != f.log.EndOffset() {
		return nil
	}
	return f.producers.Freeze().Snapshot
}

// onSynced replaces the waiting report, but keeps its error. The syncer and the journal call it concurrently.
func (f *Filling) onSynced(s storage.Synced) {
	for {
		select {
		case f.synced <- s:
			return
		case waiting := <-f.synced:
			s.Err = cmp.Or(s.Err, waiting.Err)
		}
	}
}

// End returns the log end offset.
func (f *Filling) End() wire.Offset { return f.log.EndOffset() }

// Log returns the log, for reading.
func (f *Filling) Log() *storage.Log { return f.log }

// Stable returns the first offset of the oldest open transaction, or else the log end offset. Each restored marker counts
// as committed, since no replica can get another one at its offset.
func (f *Filling) Stable() wire.Offset {
	return replica.LastStable(f.log.StartOffset(), f.End(), f.producers.Unstable(f.End()))
}

// StartAt removes or skips the records below an offset. The caller has a proof that the tier has them.
func (f *Filling) StartAt(offset wire.Offset) error {
	if err := f.Begin(offset); err != nil || offset <= f.log.StartOffset() {
		return err
	}
	if err := f.sync(); err != nil {
		return err
	}
	return f.log.FreeBelow(offset)
}

// Begin makes the log begin at an offset, unless it has records from there on.
func (f *Filling) Begin(start wire.Offset) error {
	if f.End() >= start {
		return nil
	}
	f.log.RequestTruncate(start, true)
	select {
	case t := <-f.truncated:
		f.producers, f.accounted = replica.NewProducers(), f.End()
		return t.Err
	case <-f.Context.Done():
		return f.Context.Err()
	}
}

// restoredProducers is the number of producers above which a Filling keeps only those with an open transaction. No restored producer
// ever writes again.
const restoredProducers = 10_000

// Space returns the size and the free space of the log's disk, in bytes. The size is not positive if it is unknown.
func (f *Filling) Space() (size, free int64) {
	_, size, free = f.log.Dir().Disk()
	return size, free
}

// Append appends those of the batches that the log lacks. It sets metadata.RestoredProducer in their producer ids.
func (f *Filling) Append(batches []byte) error {
	missing, end := batches, f.End()
	for rest := batches; len(rest) > 0; {
		h, batch, after, err := record.Next(rest)
		switch {
		case err != nil:
			return err
		case h.NextOffset() <= end:
			missing = after
		case h.HasProducer():
			record.SetProducer(batch, h.Producer|metadata.RestoredProducer, h.ProducerEpoch, h.BaseSequence)
		}
		rest = after
	}
	if len(missing) == 0 {
		return nil
	}
	_, err := f.log.AppendReplicated(missing)
	for rest := missing; len(rest) > 0; { // also after an error, which can follow the append of some batches
		h, batch, after, _ := record.Next(rest)
		if h.NextOffset() > f.End() {
			break
		}
		if h.HasProducer() {
			account(f.producers, &h, batch, f.now)
		}
		rest = after
	}
	if f.accounted = f.End(); f.producers.Len() > restoredProducers {
		f.producers.Expire(math.MaxInt64)
	}
	return err
}

// Finish aborts the transactions that the backup has left open, since no coordinator knows them. The markers get the given time. Then
// Finish makes the log durable.
func (f *Filling) Finish(at time.Time) error {
	open := slices.DeleteFunc(f.producers.States(), func(p wire.ProducerState) bool {
		return p.CurrentTxnStart == wire.NoOffset || p.Producer&metadata.RestoredProducer == 0
	})
	slices.SortFunc(open, func(a, b wire.ProducerState) int { return cmp.Compare(a.Producer, b.Producer) })
	for _, p := range open {
		marker := record.EncodeMarker(wire.ProducerIdentity{Producer: p.Producer, Epoch: p.Epoch}, record.Marker{CoordinatorEpoch: -1}, at.UnixMilli())
		record.SetBaseOffset(marker, f.End())
		record.SetLeaderEpoch(marker, f.log.LastEpoch())
		if err := f.Append(marker); err != nil {
			return err
		}
	}
	return f.sync()
}

// sync makes the log durable.
func (f *Filling) sync() error {
	for f.log.RequestSync(); f.log.FlushedOffset() < f.End(); {
		select {
		case s := <-f.synced:
			if s.Err != nil {
				return s.Err
			}
		case <-f.Context.Done():
			return f.Context.Err()
		}
	}
	return nil
}
