package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
)

// maker makes one backup. An attempt takes a cut, and has the leaders copy what the store lacks. If a broker or a partition fails
// meanwhile, the next attempt takes a new cut. It treats the copied pieces like those of an earlier backup, so each attempt has less to do.
type maker struct {
	*Backups

	order     metadata.BackupOrder
	draft     *archive.Draft
	retention time.Duration // backup.retention.ms

	mu       sync.Mutex // guards the remaining fields while brokers are being asked
	logs     archive.Logs
	progress wire.RunningBackup
	farthest int64 // most bytes of this backup that logs has had
}

// patience is how long a backup tries again without any progress. It outlasts a minute in which S3 scales up.
const patience = 80 * time.Second

func (m *maker) run(ctx context.Context) (_ wire.Backup, err error) {
	a, err := m.openPatiently("", patience)
	if err != nil {
		return wire.Backup{}, err
	}
	image, base := m.Sys.Image.Load(), ""
	_, m.retention = image.BackupSchedule()
	if !m.order.Full {
		base = image.Backups().Base
	}
	if m.draft, m.logs, err = a.Begin(ctx, image.ClusterID(), base); err != nil {
		return wire.Backup{}, err
	}
	defer func() { m.end(ctx, err) }()
	if state := image.Backups(); m.draft.First && state.ExpectedAt(m.url) {
		return wire.Backup{}, fmt.Errorf("broker %d finds %s at %s: check that the store is mounted, "+
			"and is the same for all brokers; if they are gone for good, run \"troupe backup create --full\" now", m.Sys.Self, metadata.NoEarlierBackups, m.url)
	}
	for progressed := m.Sys.Now(); ; {
		manifest, err := m.attempt(ctx)
		if err == nil {
			err = m.draft.Complete(ctx, manifest)
			return manifest.Backup, err
		}
		if m.advanced() {
			progressed = m.Sys.Now()
		}
		if isFatal(err) || m.Sys.Now().Sub(progressed) >= patience {
			return wire.Backup{}, err
		}
		m.report(func(p *wire.RunningBackup) { p.Problem = textOf(err) })
		if !m.Sys.Pause(ctx, retryPause) {
			return wire.Backup{}, err
		}
	}
}

// end ends the draft, also if ctx has ended. It waits for a slow store, since sweeps would otherwise wait for an hour after each backup.
// But it does not let a store delay the broker's stop, or the news of a failure, for long.
func (m *maker) end(ctx context.Context, failure error) {
	ending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	hurry := func() { time.AfterFunc(retryPause, cancel) }
	defer context.AfterFunc(ctx, hurry)()
	if failure != nil {
		hurry()
	}
	if err := m.draft.End(ending); err != nil {
		m.Sys.Logger.Warn("cannot mark the backup as ended in the store; unused objects stay for an hour", "backup", m.draft.ID, "err", err)
	}
}

// advanced reports whether the store has more of the backup than after any earlier attempt. Copying the same records again and again
// is no progress. Neither is copying only what producers have added, so the bytes must have grown by a percent.
func (m *maker) advanced() bool {
	_, bytes := m.draft.Bytes(m.logs)
	if bytes <= m.farthest+m.farthest/100 {
		return false
	}
	m.farthest = bytes
	return true
}

func (m *maker) report(change func(*wire.RunningBackup)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.progress)
}

func (m *maker) attempt(ctx context.Context) (*archive.Manifest, error) {
	if err := m.draft.Renew(ctx); err != nil {
		return nil, fatalError{err}
	}
	c := &cut{maker: m, id: rand.Uint64(), image: m.Sys.Image.Load(), ends: make(map[wire.BrokerID][]partitionEnd)}
	c.patterns = slices.Concat(m.order.Exclude, c.image.BackupExclusions())
	defer c.abandon()
	for _, step := range []func(context.Context) error{c.findUploaded, c.take, c.awaitMirroredSchemas, c.findSavedEpochs} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	if err := m.copy(ctx, c, m.plan(c)); err != nil {
		return nil, err
	}
	c.ends = nil // the brokers have released all partitions
	if err := m.draft.Repack(ctx, m.logs, m.aged); errors.Is(err, archive.ErrSource) {
		m.Sys.Logger.Warn("an object of earlier backups is lost; this backup copies its records again", "err", err)
		return nil, err
	} else if err != nil {
		return nil, fatalError{err}
	}
	return m.describe(c)
}

// aged reports whether the object of a piece is too old to keep deleted records any longer.
func (m *maker) aged(p wire.BackupPiece) bool {
	return backup.Aged(archive.CopiedAt(p), m.draft.Began(), m.retention)
}

// plan replaces m.logs with the logs of a cut, which have only the reused pieces so far. It returns what each broker has to copy.
func (m *maker) plan(c *cut) map[wire.BrokerID][]wire.CopyRange {
	logs, ranges, total := make(archive.Logs, len(m.logs)), make(map[wire.BrokerID][]wire.CopyRange), int64(0)
	for broker, ends := range c.ends {
		ranges[broker] = nil // a broker with nothing to copy must learn that too
		for _, end := range ends {
			if c.excludes(end.TopicPartition) {
				logs[end.TopicPartition] = archive.Log{Start: end.End, End: end.End} // so that no group is ahead of the restored partition
				continue
			}
			config, _ := c.image.TopicConfig(end.Topic)
			earlier := backup.WithoutErased(m.logs[end.TopicPartition].Pieces, end.CutEnd, config.Compact, m.aged)
			kept, start, from := backup.Refer(c.tieredPieces(end.TopicPartition), earlier, end.CutEnd)
			logs[end.TopicPartition] = archive.Log{Start: start, End: end.End, Pieces: kept}
			if from < end.End {
				ranges[broker] = append(ranges[broker], wire.CopyRange{TopicPartition: end.TopicPartition, From: from, To: end.End})
				total += backup.Estimate(end.CutEnd, from)
			}
		}
	}
	for name := range c.unavailable {
		t, _ := c.image.Topic(name)
		for number := range t.Partitions {
			tp := wire.TopicPartition{Topic: t.ID, Partition: number}
			logs[tp] = archive.Log{Start: m.logs[tp].End, End: m.logs[tp].End} // the last end that a backup knows
		}
	}
	m.logs = logs
	m.report(func(p *wire.RunningBackup) { p.Total, p.Problem = p.Copied+total, "" })
	return ranges
}

// copy has the brokers copy their ranges, and adds the pieces to m.logs. If one broker fails, the others still finish, unless the
// store has failed.
func (m *maker) copy(ctx context.Context, c *cut, ranges map[wire.BrokerID][]wire.CopyRange) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var renewing sync.Mutex
	return forEach(ranges, func(broker wire.BrokerID, own []wire.CopyRange) (err error) {
		defer func() {
			if isFatal(err) {
				cancel()
			}
		}()
		q := &wire.CopyRecords{Cut: c.id, ClusterID: m.draft.Cluster, Backup: m.draft.ID, Ranges: own}
		for ctx.Err() == nil {
			copied, err := ask(ctx, m.Backups, broker, wire.KindCopyRecords, q, m.copier.copy)
			if err != nil {
				return err
			}
			m.add(copied.Pieces)
			if copied.Done {
				return copyError(broker, copied.Err)
			}
			q.Ranges, q.Seen = nil, q.Seen+len(copied.Pieces)
			renewing.Lock()
			err = m.draft.Renew(ctx)
			renewing.Unlock()
			if err != nil {
				return fatalError{err}
			}
		}
		return ctx.Err()
	})
}

func (m *maker) add(pieces []wire.CopiedPiece) {
	m.report(func(progress *wire.RunningBackup) {
		for _, p := range pieces {
			log := m.logs[p.TopicPartition]
			log.Pieces = append(log.Pieces, p.BackupPiece)
			m.logs[p.TopicPartition] = log
			progress.Copied += p.Bytes
		}
		progress.Total = max(progress.Total, progress.Copied)
	})
}

// copyError returns the error for the outcome of a broker's copy.
func copyError(broker wire.BrokerID, outcome error) error {
	if outcome == nil {
		return nil
	}
	err := fmt.Errorf("broker %d: %s", broker, textOf(outcome))
	if errors.Is(outcome, wire.KafkaStorageError) {
		return err
	}
	return fatalError{err}
}

// describe returns the manifest of a cut whose records are copied.
func (m *maker) describe(c *cut) (manifest *archive.Manifest, err error) {
	saved, users := c.image.Save(c.omits)
	manifest = &archive.Manifest{Backup: wire.Backup{Time: c.time}, Metadata: saved.Encode(), Logs: m.logs, SchemasCaughtUp: c.schemasCaughtUp}
	for _, t := range saved.Topics {
		if wire.IsInternalTopic(t.Name) {
			continue
		}
		manifest.Topics++
		manifest.Partitions += int(t.Partitions)
		if c.excludesTopic(t.Name) {
			manifest.ExcludedTopics++
		}
	}
	backup.SetMirrored(&manifest.Backup, slices.DeleteFunc(c.image.MirroredNames(), c.excludesTopic))
	if m.key.Reveal() == "" || len(users) == 0 {
		manifest.UsersLeftOut = len(users)
		return manifest, nil
	}
	manifest.Users = len(users)
	if manifest.Secrets, err = archive.Seal(m.key, m.draft.Ref, metadata.EncodeUsers(users)); err != nil {
		return nil, fatalError{fmt.Errorf("encrypt the users: %w", err)}
	}
	return manifest, nil
}
