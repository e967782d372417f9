package storage

import (
	"context"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/storage/disk"
)

// Moves, backups and compaction are background work: no client waits for their writes, but a commit waits behind them in the
// queue of the disk. So they write small pieces, call Dir.GiveWay before each piece, and start its write-back at once.
// give_way_rate.go has the rule.

// PieceBytes is the size of the pieces.
const PieceBytes = disk.PieceBytes

// backgroundGate applies the backgroundRate of a directory.
type backgroundGate struct {
	turn chan struct{} // of capacity 1; filled by the goroutine whose piece is next

	mu   sync.Mutex
	rate backgroundRate
}

// SetAwaited says whether producers wait for the batches that AppendReplicated gets from now on. They do not wait for a copy of
// committed records, so its syncs do not slow background work. They always wait for the batches of Append.
func (l *Log) SetAwaited(awaited bool) { l.awaited.Store(awaited) }

// awaited returns whether producers wait for this sync.
func (j syncJob) awaited() bool {
	return j.log.awaited.Load() && j.log.config.Load().Fsync && j.end > j.log.FlushedOffset()
}

// awaited returns whether producers wait for this entry of the journal.
func (c commit) awaited() bool { return c.log.awaited.Load() }

// noteCommit applies the duration of a commit that producers have waited for.
func (d *Dir) noteCommit(took time.Duration) {
	d.gate.mu.Lock()
	defer d.gate.mu.Unlock()
	d.gate.rate.committed(took, d.cfg.Now())
}

// HasProducers returns whether producers have recently waited for the disk. Otherwise GiveWay does not pause.
func (d *Dir) HasProducers() bool {
	d.gate.mu.Lock()
	defer d.gate.mu.Unlock()
	return d.gate.rate.limits(d.cfg.Now())
}

// GiveWay waits until background work may transfer some bytes. Callers take turns, one piece at a time. GiveWay returns early if
// the context ends or the directory is being closed.
func (d *Dir) GiveWay(ctx context.Context, bytes int64) {
	for ; bytes > 0 && ctx.Err() == nil; bytes -= PieceBytes {
		select {
		case d.gate.turn <- struct{}{}:
		case <-ctx.Done():
			return
		}
		d.gate.mu.Lock()
		pause := d.gate.rate.pause(min(bytes, PieceBytes), d.cfg.Now())
		d.gate.mu.Unlock()
		if pause > 0 && d.sleep(pause) {
			d.metrics.GaveWaySeconds.Add(pause.Seconds())
		}
		<-d.gate.turn
	}
}

// writePiece writes a piece at the end of a file of background work, and starts its write-back.
func writePiece(f disk.File, piece []byte, at int64) error {
	_, err := f.WriteAt(piece, at)
	if w, ok := f.(disk.WriteBacker); ok && err == nil {
		return w.WriteBack(at + int64(len(piece)))
	}
	return err
}
