package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

// The object ID.running keeps sweeps away while a backup is being made. Its maker adds an ID-N.running after each renewAfter. A sweep
// removes these marks once all are older than abandonedAfter, because their maker has died.
const (
	renewAfter     = 5 * time.Minute
	abandonedAfter = time.Hour
)

// Draft is a backup that is being made. Only one goroutine at a time may use it.
type Draft struct {
	Ref

	First bool // the store has shown no earlier backup of the cluster

	archive  *Archive
	renewals []string // keys
	renewed  time.Time
	doubt    bool // the manifest may exist, or may still appear
}

// Begin begins a backup of a cluster. The caller must call End. Begin also returns the logs of the backup with the id base, as far as
// their objects still exist. No sweep removes these objects before End.
func (a *Archive) Begin(ctx context.Context, cluster, base string) (*Draft, Logs, error) {
	refs, err := a.Backups(ctx, cluster)
	if err != nil {
		return nil, nil, err
	}
	now := a.now()
	d := &Draft{Ref: Ref{cluster, newID(now)}, First: len(refs) == 0, archive: a, renewed: now}
	if n := len(refs); n > 0 && refs[n-1].Began().After(now.Add(-time.Millisecond)) {
		d.ID = newID(refs[n-1].Began().Add(time.Millisecond)) // ids must ascend, also if a clock is wrong
	}
	if err := a.putAndCheck(ctx, d.running(), nil); err != nil {
		return nil, nil, err
	}
	if base == "" {
		return d, Logs{}, nil
	}
	logs, err := a.intactLogs(ctx, Ref{cluster, base})
	if err != nil {
		return nil, nil, errors.Join(err, d.End(ctx))
	}
	return d, logs, nil
}

// putAndCheck puts an object, and reads it back.
func (a *Archive) putAndCheck(ctx context.Context, key string, content []byte) error {
	if err := a.store.Put(ctx, key, content); err != nil {
		return err
	}
	has, err := objects.Has(ctx, a.store, key, content)
	if err == nil && !has {
		return notKept(key)
	}
	return err
}

func notKept(key string) error {
	return fmt.Errorf("the store has accepted %s, but does not have it: check backup.url, the endpoint and the store", key)
}

// intactLogs returns the logs of a backup. Each one ends before its first piece whose object is missing or too short.
func (a *Archive) intactLogs(ctx context.Context, ref Ref) (Logs, error) {
	m, err := a.Load(ctx, ref)
	if errors.Is(err, objects.ErrNotFound) || errors.Is(err, ErrDamaged) || errors.Is(err, ErrTooNew) {
		return Logs{}, nil
	} else if err != nil {
		return nil, err
	}
	sizes, err := a.sizesFor(ctx, ref.Cluster, m.Logs)
	if err != nil {
		return nil, err
	}
	for tp, log := range m.Logs {
		if i := slices.IndexFunc(log.Pieces, sizes.lack); i >= 0 {
			m.Logs[tp] = log.before(i)
		}
	}
	return m.Logs, nil
}

// before returns the part of a log that precedes a piece.
func (l Log) before(piece int) Log {
	return Log{Start: l.Start, End: max(l.Start, l.Pieces[piece].From), Pieces: l.Pieces[:piece]}
}

// sizes has the size of each data object of a cluster, by name.
type sizes map[string]int64

func (a *Archive) sizes(ctx context.Context, cluster string) (sizes, error) {
	listed, err := a.store.List(ctx, dataOf(cluster))
	all := make(sizes, len(listed))
	for _, o := range listed {
		all[o.Key[len(dataOf(cluster)):]] = o.Bytes
	}
	return all, err
}

// sizesFor is like sizes, but adds the objects of the tiers if the logs refer to any.
func (a *Archive) sizesFor(ctx context.Context, cluster string, logs Logs) (sizes, error) {
	all, err := a.sizes(ctx, cluster)
	if err != nil || !logs.anyTiered() {
		return all, err
	}
	listed, err := a.store.List(ctx, remote.Root(cluster))
	for _, o := range listed {
		all[tieredName(cluster, o.Key)] = o.Bytes
	}
	return all, err
}

func (s sizes) lack(p wire.BackupPiece) bool { return s[p.Object] < p.Position+p.Bytes }

// CheckObjects returns an error that names an object of the logs that is missing or too short. It does not read the objects.
func (a *Archive) CheckObjects(ctx context.Context, cluster string, logs Logs) error {
	sizes, err := a.sizesFor(ctx, cluster, logs)
	if err != nil {
		return err
	}
	for _, tp := range logs.sorted() {
		if i := slices.IndexFunc(logs[tp].Pieces, sizes.lack); i >= 0 {
			name := logs[tp].Pieces[i].Object
			if _, exists := sizes[name]; exists {
				return damaged(keyOf(cluster, name), "it ends early")
			}
			return fmt.Errorf("%s: %w", keyOf(cluster, name), objects.ErrNotFound)
		}
	}
	return nil
}

// Renew shows sweeps that the backup is still being made. The caller must call it at least every few minutes.
func (d *Draft) Renew(ctx context.Context) error {
	now := d.archive.now()
	if now.Sub(d.renewed) < renewAfter {
		return nil
	}
	if err := d.checkAlive(ctx); err != nil {
		return err
	}
	// The key sorts before ID.running. So the sweep of an older version finds it before that sweep would remove ID.running.
	key := Ref{d.Cluster, fmt.Sprintf("%s-%d", d.ID, len(d.renewals)+1)}.running()
	d.renewed, d.renewals = now, append(d.renewals, key)
	return d.archive.putAndCheck(ctx, key, nil)
}

// checkAlive returns an error if a sweep may have taken the backup for abandoned.
func (d *Draft) checkAlive(ctx context.Context) error {
	if paused := d.archive.now().Sub(d.renewed); paused > abandonedAfter/2 {
		return fmt.Errorf("the backup has paused for %s, so its objects may have been deleted", paused.Round(time.Minute))
	}
	return d.archive.checkRunning(ctx, d.Ref)
}

func (a *Archive) checkRunning(ctx context.Context, ref Ref) error {
	has, err := objects.Has(ctx, a.store, ref.running(), nil)
	if err == nil && !has {
		return fmt.Errorf("%s: %w", ref.running(), objects.ErrNotFound)
	}
	return err
}

// Bytes returns the size of the pieces of logs, and the part of it that this backup has copied.
func (d *Draft) Bytes(logs Logs) (all, copied int64) {
	for _, log := range logs {
		for _, p := range log.Pieces {
			if all += p.Bytes; strings.HasPrefix(p.Object, d.ID+"/") {
				copied += p.Bytes
			}
		}
	}
	return all, copied
}

// Complete makes the backup exist. It fills in the ids and sizes of m.
func (d *Draft) Complete(ctx context.Context, m *Manifest) error {
	m.ID, m.ClusterID = d.ID, d.Cluster
	m.Bytes, m.CopiedBytes = d.Bytes(m.Logs)
	if err := m.Logs.validate(); err != nil {
		return fmt.Errorf("the backup would have a gap, which is a bug: %w", err)
	}
	content, err := m.encode()
	if err == nil {
		err = d.checkAlive(ctx) // first, so that the store which lists the objects is the one where the backup has begun
	}
	if err == nil {
		err = d.archive.CheckObjects(ctx, d.Cluster, m.Logs)
	}
	if err == nil {
		err = d.checkAlive(ctx)
	}
	if err == nil {
		err = d.archive.putAndCheck(ctx, d.manifest(), content)
		d.doubt = err != nil
	}
	if err == nil {
		err = d.checkListed(ctx)
	}
	return err
}

// checkListed returns an error unless one listing shows both the manifest and ID.running. Otherwise another store may have
// taken the manifest.
func (d *Draft) checkListed(ctx context.Context) error {
	listed, err := d.archive.store.List(ctx, backupsOf(d.Cluster))
	for _, key := range []string{d.running(), d.manifest()} {
		if err == nil && !slices.ContainsFunc(listed, func(o objects.Object) bool { return o.Key == key }) {
			return notKept(key)
		}
	}
	return err
}

// End allows sweeps again. If the manifest may still appear, they have to wait until the backup counts as abandoned.
func (d *Draft) End(ctx context.Context) error {
	if d.doubt {
		return nil
	}
	return d.archive.store.Delete(ctx, append(d.renewals, d.running())...)
}
