package backup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
)

// filler fills the logs of this broker's replicas during a restore.
type filler struct {
	backups *Backups
	loading chan struct{} // has an element while the manifest is being loaded
	slots   chan struct{} // has an element for each log that is being filled

	mu  sync.Mutex // also guards the fields of the fills
	now *fills     // nil if no restore runs
}

// fills is what the replicas of one restore share.
type fills struct {
	number     int64
	source     *source                       // nil until it is loaded
	logs       map[wire.TopicPartition]*fill // by partition in the backup
	hasTrouble bool                          // a replica has had trouble, and has logged it

	// The holder of filler.loading owns these. They save thousands of replicas from asking a failing store one after the other.
	failure  error
	failedAt time.Time
}

// source is the backup of a restore.
type source struct {
	time    time.Time
	logs    archive.Logs
	readers sync.Pool
}

// fill is the progress of one replica.
type fill struct {
	copied  int64
	trouble *trouble
}

const (
	// parallelFills is the number of logs that a broker fills at the same time.
	parallelFills = 8
	// longestFillPause limits the growing pause after a failure.
	longestFillPause = 10 * time.Second
)

// Fill fills the log of a replica from the backup of a restore. After a failure it tries again, so the restore goes on once an
// operator has put a missing object back. It gives up only if the replica has ended, or can copy the log from a leader.
func (b *Backups) Fill(r *metadata.Restore, log *replica.Filling) {
	f := &b.filler
	all, one := f.enter(r, log.TP)
	defer f.update(func() { one.trouble = nil })
	for pause := retryPause / 8; ; pause = min(2*pause, longestFillPause) {
		err := f.attempt(r, all, one, log)
		if err == nil || log.Context.Err() != nil || f.ledElsewhere(log.TP) {
			return
		}
		problem := troubleOf(b, err)
		f.update(func() {
			if !all.hasTrouble {
				b.Sys.Logger.Error("restore cannot go on", "backup", r.Backup, "err", err)
			}
			one.trouble, all.hasTrouble = problem, true
		})
		select { // not System.Pause: while the broker stops, the replica must not get the log
		case <-time.NewTimer(pause).C:
		case <-log.Context.Done():
			return
		}
	}
}

func (f *filler) ledElsewhere(tp wire.TopicPartition) bool {
	p, exists := f.backups.Sys.Image.Load().Partition(tp.Topic, tp.Partition)
	return exists && p.Leader != wire.NoBroker && p.Leader != f.backups.Sys.Self
}

var (
	errLedElsewhere = errors.New("another replica leads")
	errNoRoom       = errors.New("the restored topic would leave less than 10 % of a disk free for the other topics: free space, or delete the restored topic")
)

func (f *filler) attempt(r *metadata.Restore, all *fills, one *fill, log *replica.Filling) error {
	ctx := log.Context
	src, err := f.load(ctx, r, all)
	if err != nil {
		return err
	}
	select {
	case f.slots <- struct{}{}:
		defer func() { <-f.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	from := sourceOf(r, log.TP)
	saved := src.logs[from]
	if err := log.Begin(saved.Start); err != nil {
		return err
	}
	reader := src.readers.Get().(*archive.Reader)
	defer src.readers.Put(reader)
	copied, total := int64(0), saved.Bytes()
	for _, piece := range saved.Pieces {
		if f.ledElsewhere(log.TP) {
			return errLedElsewhere
		}
		if piece.To > log.End() {
			if size, free := log.Space(); r.Topic != "" && !backup.MayFill(total-copied, size, free) {
				return errNoRoom
			}
			if err := reader.Read(ctx, from, piece, log.Append); err != nil {
				return err
			}
			f.update(func() { one.trouble = nil })
		}
		copied += piece.Bytes
		f.update(func() { one.copied = copied })
	}
	if log.End() < saved.End {
		return fmt.Errorf("the records of partition %v end at offset %d instead of %d: %w", from, log.End(), saved.End, archive.ErrDamaged)
	}
	return log.Finish(src.time)
}

// sourceOf returns the partition in the backup from which a partition is restored.
func sourceOf(r *metadata.Restore, tp wire.TopicPartition) wire.TopicPartition {
	if r.Topic != "" {
		tp.Topic = r.Source
	}
	return tp
}

// load returns the backup of a restore. Only the first replica reads its manifest.
func (f *filler) load(ctx context.Context, r *metadata.Restore, all *fills) (src *source, err error) {
	select {
	case f.loading <- struct{}{}:
		defer func() { <-f.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	f.update(func() { src = all.source })
	if now := f.backups.Sys.Now(); src != nil || now.Sub(all.failedAt) < retryPause {
		return src, all.failure
	}
	src, err = f.read(ctx, r)
	if ctx.Err() == nil {
		all.failure, all.failedAt = err, f.backups.Sys.Now()
	}
	f.update(func() { all.source = src })
	return src, err
}

func (f *filler) read(ctx context.Context, r *metadata.Restore) (*source, error) {
	a, err := f.backups.open(r.URL)
	if err != nil {
		return nil, err
	}
	m, err := a.Load(ctx, refOf(&r.BeginRestore))
	if err != nil {
		return nil, err
	}
	return &source{time: m.Time, logs: m.Logs, readers: sync.Pool{New: func() any { return a.Reader(r.Cluster) }}}, nil
}

func (f *filler) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// enter registers a replica of a restore.
func (f *filler) enter(r *metadata.Restore, tp wire.TopicPartition) (*fills, *fill) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.now == nil || f.now.number != r.Number {
		f.now = &fills{number: r.Number, logs: make(map[wire.TopicPartition]*fill)}
	}
	one := new(fill)
	f.now.logs[sourceOf(r, tp)] = one
	return f.now, one
}

// forget frees the memory of a restore that has ended.
func (f *filler) forget(number int64) {
	f.update(func() {
		if f.now != nil && f.now.number <= number {
			f.now = nil
		}
	})
}

// report adds this broker's bytes to p, and returns the troubles of its replicas.
func (f *filler) report(p *wire.BackupProgress) (troubles []*trouble) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.now == nil {
		return nil
	}
	for tp, one := range f.now.logs {
		if p.Copied += one.copied; f.now.source != nil {
			p.Total += f.now.source.logs[tp].Bytes()
		}
		if one.trouble != nil {
			troubles = append(troubles, one.trouble)
		}
	}
	return troubles
}
