package coordinator

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// load reads the records of a partition, and passes them to a Fold, which builds the state of the coordinator from
// them. A load runs on a goroutine of its own, since it waits for the disk.
//
// A load reads up to the offset that was the log end offset at its start. So it includes all records that earlier
// coordinators may have acknowledged. It waits until these records are committed, because uncommitted records could still be lost.
type load struct {
	runtime *Runtime
	fold    Fold
	end     wire.Offset
	buffer  []byte
}

// partitionLoaded is the outcome of a load.
type partitionLoaded struct {
	fold Fold
	end  wire.Offset
	took time.Duration
	err  error
}

const (
	// loadBytes is the size of the pieces in which the log is read.
	loadBytes = 1 << 20
	// maxLoadedBatch bounds the size of a decompressed batch. Coordinators do not compress, but operators may: Kafka
	// clients with client.id=__admin_client can write to internal topics.
	maxLoadedBatch = 64 << 20
	// concurrentLoads is the largest number of partitions of a topic that are read at the same time.
	concurrentLoads = 4
)

var errLoadEnded = errors.New("this broker no longer leads the partition")

func (r *Runtime) newLoad(fold Fold) *load { return &load{runtime: r, fold: fold} }

// runAll loads the whole partition, once all appends of earlier coordinators of this partition have an outcome.
func (l *load) runAll() *partitionLoaded {
	shard := l.runtime.Shard
	select {
	case <-shard.inFlight.done():
	case <-shard.Gone:
		return &partitionLoaded{err: errLoadEnded}
	}
	l.end = l.runtime.log.EndOffset()
	if planted.LastOffsetsNotLoaded && shard.Partition.Topic == wire.OffsetsTopic {
		l.end--
	}
	return l.run()
}

// run loads the partition. If a record makes the fold panic, run returns an error. Otherwise the panic would end this
// broker, and then each broker that leads the partition next. With the error, only this partition lacks a coordinator,
// until its leader runs a version that can read the record.
func (l *load) run() (loaded *partitionLoaded) {
	defer func() {
		if r := recover(); r != nil {
			l.runtime.Logger.Error("partition cannot be loaded", "err", r, "stack", string(debug.Stack()))
			loaded = &partitionLoaded{err: fmt.Errorf("fold the records: panic: %v", r)}
		}
	}()
	began := l.runtime.Sys.Now()
	if err := l.read(); err != nil {
		return &partitionLoaded{err: err}
	}
	l.fold.End()
	return &partitionLoaded{fold: l.fold, end: l.end, took: l.runtime.Sys.Now().Sub(began)}
}

// read reads the log from its start up to the offset l.end.
func (l *load) read() error {
	from := l.runtime.log.StartOffset()
	for from < l.end {
		upTo, err := l.committed(from)
		if err != nil {
			return err
		}
		if from, err = l.readTo(from, upTo); err != nil {
			return err
		}
	}
	return nil
}

// committed waits until the record at the given offset is committed. It returns the offset up to which the log may be
// read.
func (l *load) committed(from wire.Offset) (wire.Offset, error) {
	shard := l.runtime.Shard
	w := wire.NewWaiter()
	defer w.Leave()
	for {
		shard.Partition.AwaitHighWatermark(w, from) // also works while this broker has no valid lease
		view := shard.Partition.View()
		switch {
		case view == nil || view.LeaderEpoch != shard.Epoch:
			return 0, errLoadEnded
		case view.HighWatermark > from:
			return min(view.HighWatermark, l.end), nil
		}
		select {
		case <-w.C():
		case <-shard.Gone:
			return 0, errLoadEnded
		}
	}
}

// readTo reads the committed records up to the offset upTo, one piece of the log at a time. It returns the offset at
// which to continue.
func (l *load) readTo(from, upTo wire.Offset) (wire.Offset, error) {
	log, loads := l.runtime.log, l.runtime.shards.loads
	if err := loads.Acquire(l.runtime.Sys.Lost(), 1); err != nil {
		return from, errLoadEnded
	}
	defer loads.Release(1)
	for from < upTo {
		if l.runtime.Shard.Over() {
			return from, errLoadEnded
		}
		records, err := log.Read(from, upTo, loadBytes, true)
		switch {
		case errors.Is(err, wire.OffsetOutOfRange) && from < log.StartOffset():
			from = log.StartOffset()
			continue
		case err != nil:
			return from, fmt.Errorf("read at offset %d: %w", from, err)
		case records.Length == 0: // compaction has removed all records from this offset to the offset upTo
			return upTo, nil
		}
		if cap(l.buffer) < records.Length {
			l.buffer = make([]byte, records.Length)
		}
		piece := l.buffer[:records.Length]
		err = records.ReadInto(piece)
		records.Release()
		if err == nil {
			from, err = l.replay(piece, from)
		}
		if err != nil {
			return from, fmt.Errorf("read at offset %d: %w", from, err)
		}
	}
	return from, nil
}

// replay passes the records of a piece of the log to the fold, and returns the offset after them.
func (l *load) replay(piece []byte, from wire.Offset) (wire.Offset, error) {
	var reader record.Reader
	defer reader.Close()
	next := from
	for len(piece) > 0 {
		head, batch, rest, err := record.Next(piece)
		if err != nil {
			if next > from {
				return next, nil // the piece ends inside of a batch
			}
			return from, err
		}
		piece = rest
		if head.Control() {
			err = l.replayMarker(&head, batch)
		} else {
			err = l.replayRecords(&reader, &head, batch)
		}
		if err != nil {
			return next, err
		}
		next = head.NextOffset()
	}
	return next, nil
}

func (l *load) replayRecords(reader *record.Reader, head *record.Header, batch []byte) error {
	if err := reader.Reset(batch, maxLoadedBatch); err != nil {
		return err
	}
	transactions, _ := l.fold.(TransactionalFold)
	var rec record.Record
	for reader.Next(&rec) {
		if transactions != nil && head.Transactional() {
			transactions.ReplayTransactional(head.Producer, rec.Key, rec.Value)
		} else {
			l.fold.Replay(rec.Key, rec.Value)
		}
	}
	return reader.Err()
}

func (l *load) replayMarker(head *record.Header, batch []byte) error {
	transactions, _ := l.fold.(TransactionalFold)
	if transactions == nil {
		return nil
	}
	marker, ok, err := record.ParseMarker(batch)
	if ok {
		transactions.ReplayMarker(head.Producer, marker.Commit)
	}
	return err
}
