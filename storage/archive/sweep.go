package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Delete deletes a backup, and the objects that no other backup needs.
func (a *Archive) Delete(ctx context.Context, id string) (wire.DeletedBackup, error) {
	if id == "" {
		return wire.DeletedBackup{}, fmt.Errorf("%w is named: \"troupe backup list\" shows the ids", ErrNoBackup)
	}
	ref, err := a.Find(ctx, id, "")
	if err == nil {
		err = a.Forget(ctx, ref)
	}
	if err != nil {
		return wire.DeletedBackup{}, err
	}
	freed, err := a.Sweep(ctx, ref.Cluster)
	if err != nil {
		return wire.DeletedBackup{Postponed: err.Error()}, nil //nolint:nilerr // the backup is deleted
	}
	return wire.DeletedBackup{FreedBytes: freed}, nil
}

// Forget deletes the manifests of backups. Their data stays until a Sweep.
func (a *Archive) Forget(ctx context.Context, refs ...Ref) error {
	keys := make([]string, len(refs))
	for i, ref := range refs {
		keys[i] = ref.manifest()
	}
	return a.store.Delete(ctx, keys...)
}

// ErrRunning means that a Sweep has deleted nothing because of a running backup.
var ErrRunning = errors.New("a backup is being made, or was interrupted within the last hour")

// Sweep deletes the data objects of a cluster that no backup needs, and returns their size.
//
// It needs no lock. A backup puts ID.running before it reads an earlier manifest or puts data, and deletes ID.running after it has
// put its manifest. So after Sweep has read the manifests, it looks for running backups, and then for new manifests. A backup that
// both listings miss has begun later. Its own objects are not in the list of data, and it reuses only objects that Sweep keeps.
func (a *Archive) Sweep(ctx context.Context, cluster string) (freed int64, err error) {
	unused, err := a.sizes(ctx, cluster)
	if err != nil {
		return 0, err
	}
	maps.DeleteFunc(unused, func(name string, _ int64) bool { return !strings.HasSuffix(name, dataSuffix) })
	kept, err := a.settledBackups(ctx, cluster)
	if err != nil {
		return 0, err
	}
	for _, ref := range slices.Backward(kept) {
		if len(unused) == 0 {
			return 0, nil
		}
		if err := a.eachPiece(ctx, ref, func(p wire.BackupPiece) { delete(unused, p.Object) }); err != nil {
			return 0, err
		}
	}
	if err := a.checkSettled(ctx, cluster, kept); err != nil {
		return 0, err
	}
	keys := make([]string, 0, len(unused))
	for name, size := range unused {
		keys, freed = append(keys, dataOf(cluster)+name), freed+size
	}
	return freed, a.store.Delete(ctx, keys...)
}

// eachPiece visits the pieces of a backup, unless it has just been deleted.
func (a *Archive) eachPiece(ctx context.Context, ref Ref, visit func(wire.BackupPiece)) error {
	m, err := a.Load(ctx, ref)
	if errors.Is(err, objects.ErrNotFound) {
		return nil
	} else if err != nil {
		return fmt.Errorf("cannot tell which objects backup %s needs: %w", ref.ID, err)
	}
	for _, log := range m.Logs {
		for _, p := range log.Pieces {
			visit(p)
		}
	}
	return nil
}

// checkSettled returns ErrRunning if a cluster has other backups than the known ones, running or complete.
func (a *Archive) checkSettled(ctx context.Context, cluster string, known []Ref) error {
	now, err := a.settledBackups(ctx, cluster)
	if err == nil && slices.ContainsFunc(now, func(ref Ref) bool { return !slices.Contains(known, ref) }) {
		return ErrRunning
	}
	return err
}

// settledBackups returns the backups of a cluster, or ErrRunning. It lists them twice, since a listing is not atomic: it could miss
// both objects of a backup that ends meanwhile.
func (a *Archive) settledBackups(ctx context.Context, cluster string) ([]Ref, error) {
	listed, err := a.store.List(ctx, backupsOf(cluster))
	if err != nil {
		return nil, err
	}
	for _, o := range listed {
		if _, running := refIn(cluster, o.Key, runningSuffix); !running {
			continue
		}
		if a.now().Sub(o.Modified) < abandonedAfter {
			return nil, ErrRunning
		}
		if err := a.store.Delete(ctx, o.Key); err != nil {
			return nil, err
		}
	}
	return a.Backups(ctx, cluster)
}
