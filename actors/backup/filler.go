package backup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/actors/tier"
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
		if !errors.Is(err, tier.ErrTurnLost) {
			problem := troubleOf(b, err)
			f.update(func() {
				if !all.hasTrouble {
					b.Sys.Logger.Error("restore cannot go on", "backup", r.Backup, "err", err)
				}
				one.trouble, all.hasTrouble = problem, true
			})
		}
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
	c := logCopy{filler: f, progress: one, log: log, from: sourceOf(r, log.TP), besideOthers: r.Topic != ""}
	c.saved = src.logs[c.from]
	mode, err := f.awaitTurn(ctx, log.TP, one, c.saved.Bytes())
	if err != nil {
		return err
	}
	select {
	case f.slots <- struct{}{}:
		defer func() { <-f.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := log.Begin(c.saved.Start); err != nil {
		return err
	}
	c.reader = src.readers.Get().(*archive.Reader)
	defer src.readers.Put(c.reader)
	if mode == metadata.FillTier {
		err = c.copyToTier()
	} else {
		err = c.copy(c.saved.Bytes(), log.Append)
	}
	if err != nil {
		return err
	}
	f.update(func() { one.copied = c.saved.Bytes() })
	return log.Finish(src.time)
}

// logCopy is one attempt to fill a log.
type logCopy struct {
	*filler

	progress     *fill
	log          *replica.Filling
	from         wire.TopicPartition // in the backup
	saved        archive.Log
	reader       *archive.Reader
	besideOthers bool // the cluster serves other topics
}

// copy passes the pieces that the log lacks to write, which keeps at most diskBytes of them on the disk.
func (c *logCopy) copy(diskBytes int64, write func(batches []byte) error) error {
	log, copied, total := c.log, int64(0), c.saved.Bytes()
	for _, piece := range c.saved.Pieces {
		if c.ledElsewhere(log.TP) {
			return errLedElsewhere
		}
		if piece.To > log.End() {
			if size, free := log.Space(); c.besideOthers && !backup.MayFill(min(total-copied, diskBytes), size, free) {
				return errNoRoom
			}
			if err := c.reader.Read(log.Context, c.from, piece, write); err != nil {
				return err
			}
			c.update(func() { c.progress.trouble = nil })
		}
		copied += piece.Bytes
		c.update(func() { c.progress.copied = copied })
	}
	if log.End() < c.saved.End {
		return fmt.Errorf("the records of partition %v end at offset %d instead of %d: %w", c.from, log.End(), c.saved.End, archive.ErrDamaged)
	}
	return nil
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
