package backup

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/replica"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// pacedRecords reads records, and calls a function with the size of each read.
type pacedRecords struct {
	archive.Records

	copied func(bytes int)
}

// AppendTo implements archive.Records.
func (p pacedRecords) AppendTo(b []byte, offset, upTo wire.Offset, maxBytes int) ([]byte, wire.Offset, wire.LeaderEpoch, error) {
	longer, next, epoch, err := p.Records.AppendTo(b, offset, upTo, maxBytes)
	p.copied(len(longer) - len(b))
	return longer, next, epoch, err
}

// pacedBytes is the least number of bytes between two pauses.
const pacedBytes = 512 << 10

// pacer returns a function that waits as long as backup.Pace says. Only one goroutine may call it.
func (b *Backups) pacer(ctx context.Context) func(bytes int) {
	pace, copied := backup.NewPace(b.Partitions.AppendedBytes()), int64(0)
	return func(bytes int) {
		if copied += int64(bytes); copied < pacedBytes {
			return
		}
		if pause := pace.Pause(copied, b.Partitions.AppendedBytes(), b.Sys.Image.Load().BackupRate(), b.Sys.Now()); pause > 0 {
			b.Sys.Pause(ctx, pause)
		}
		copied = 0
	}
}

// yielder lets a copy give way to the producers of the log directory that it reads. Each byte that producers append pays for one
// copied byte, so backups keep up with any load.
type yielder struct {
	ctx      context.Context
	appended func() int64
	// A store that is a directory may be on the disk of the logs. So its writes give way instead of the reads: otherwise a whole
	// object would reach the disk at once.
	atWrites bool
	dir      atomic.Pointer[storage.Dir] // directory of the last read; nil before the first one

	mu      sync.Mutex
	pace    replica.Pace
	counted int64 // last result of appended
}

func (b *Backups) newYielder(ctx context.Context) *yielder {
	return &yielder{ctx: ctx, appended: b.Partitions.AppendedBytes, atWrites: objects.IsDirectory(b.url), counted: b.Partitions.AppendedBytes()}
}

// read is called after each read of a log.
func (y *yielder) read(dir *storage.Dir, bytes int) {
	if y.dir.Store(dir); !y.atWrites {
		y.giveWay(bytes)
	}
}

// giveWay waits until some bytes that were read may be copied. Several puts call it concurrently.
func (y *yielder) giveWay(bytes int) {
	if dir := y.dir.Load(); dir != nil && dir.HasProducers() {
		dir.GiveWay(y.ctx, y.price(int64(bytes)))
	}
}

// price returns how many of the bytes producers have not paid for.
func (y *yielder) price(bytes int64) int64 {
	y.mu.Lock()
	defer y.mu.Unlock()
	appended := y.appended()
	y.pace.Appended(max(0, appended-y.counted))
	y.counted = appended
	defer y.pace.Sent(bytes)
	return y.pace.Price(bytes)
}
