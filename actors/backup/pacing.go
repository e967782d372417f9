package backup

import (
	"context"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/storage/archive"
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
