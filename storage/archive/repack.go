package archive

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// CopiedAt returns when the backup began that has put the object of a piece. For a piece in a tier, it returns the zero time.
func CopiedAt(p wire.BackupPiece) time.Time { return Ref{ID: p.Object}.Began() }

// repacking is the replacement of one object.
type repacking struct {
	before []wire.CopiedPiece
	after  []wire.BackupPiece // in the same order
	lost   error              // the object is missing or damaged
}

// Repack replaces each aged object that has more than the records of the logs, such as those of a deleted topic. It copies the
// needed records into a new object, and changes the pieces of the logs. Earlier backups keep the old object until they expire.
//
// If an object is missing or damaged, the logs lose their pieces from there on, and the error wraps ErrSource.
func (d *Draft) Repack(ctx context.Context, logs Logs, aged func(wire.BackupPiece) bool) (err error) {
	jobs, err := d.findSurplus(ctx, logs, aged)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(jobs, parallelPuts) {
		var group errgroup.Group
		for _, job := range some {
			group.Go(func() error { return d.repack(ctx, logs, job) })
		}
		if err := cmp.Or(group.Wait(), d.Renew(ctx)); err != nil {
			return err
		}
	}
	for _, job := range jobs {
		if job.apply(logs); job.lost != nil {
			err = fmt.Errorf("%w: %w", ErrSource, job.lost)
		}
	}
	return err
}

func (d *Draft) findSurplus(ctx context.Context, logs Logs, aged func(wire.BackupPiece) bool) (jobs []*repacking, _ error) {
	for pieces := range logs.byObject {
		if aged(pieces[0].BackupPiece) {
			jobs = append(jobs, &repacking{before: pieces})
		}
	}
	if len(jobs) == 0 {
		return nil, nil
	}
	sizes, err := d.archive.sizes(ctx, d.Cluster)
	return slices.DeleteFunc(jobs, func(job *repacking) bool {
		needed := int64(len(dataMagic))
		for _, p := range job.before {
			if p.From >= logs[p.TopicPartition].Start {
				needed += p.Bytes
			}
		}
		return needed == sizes[job.before[0].Object]
	}), err
}

// repack puts the new object of a job. It only reads the logs.
func (d *Draft) repack(ctx context.Context, logs Logs, job *repacking) error {
	name, content := fmt.Sprintf("%s/%016x-000001%s", d.ID, rand.Uint64(), dataSuffix), []byte(dataMagic)
	job.after = make([]wire.BackupPiece, len(job.before))
	err := d.archive.Reader(d.Cluster).scan(ctx, job.before, func(i int, batches []byte, end wire.Offset) {
		old, p, at := job.before[i], &job.after[i], len(content)
		if p.Object == "" {
			from := max(old.From, logs[old.TopicPartition].Start)
			*p = wire.BackupPiece{Object: name, Position: int64(at), From: from, To: from, LastEpoch: old.LastEpoch}
		}
		if end > p.From {
			content = append(append(content, make([]byte, chunkHead)...), batchesFrom(batches, p.From)...)
			chunks.Seal(content[at:], old.TopicPartition, p.To, end)
			p.Bytes, p.To = int64(len(content))-p.Position, end
		}
	})
	if isLost(err) {
		job.lost = err
		return nil
	} else if err != nil {
		return err
	}
	return d.archive.store.Put(ctx, dataOf(d.Cluster)+name, content)
}

// batchesFrom drops the batches that lie wholly below an offset.
func batchesFrom(batches []byte, start wire.Offset) []byte {
	for {
		h, _, rest, err := record.Next(batches)
		if err != nil || h.NextOffset() > start {
			return batches
		}
		batches = rest
	}
}

func (r *repacking) apply(logs Logs) {
	for i, old := range r.before {
		log := logs[old.TopicPartition]
		switch at := slices.Index(log.Pieces, old.BackupPiece); {
		case at < 0: // an earlier piece is lost
		case r.lost != nil:
			logs[old.TopicPartition] = log.before(at)
		default:
			log.Pieces[at] = r.after[i]
		}
	}
}
