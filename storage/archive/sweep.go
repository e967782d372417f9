package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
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
	if err != nil || len(unused) == 0 {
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
	if err := a.checkSettled(ctx, cluster, kept, dataOf(cluster)); err != nil {
		return 0, err
	}
	keys := make([]string, 0, len(unused))
	for name, size := range unused {
		keys, freed = append(keys, dataOf(cluster)+name), freed+size
	}
	return freed, a.store.Delete(ctx, keys...)
}

// eachPiece visits the pieces of a backup. It also fails if the manifest is missing: the store may only have lost sight of it.
func (a *Archive) eachPiece(ctx context.Context, ref Ref, visit func(wire.BackupPiece)) error {
	m, err := a.Load(ctx, ref)
	if err != nil {
		return fmt.Errorf("cannot tell which objects backup %s needs: %w", ref.ID, err)
	}
	for _, log := range m.Logs {
		for _, p := range log.Pieces {
			visit(p)
		}
	}
	return nil
}

// errUnsteady means that a sweep has deleted nothing, because the listings of the store contradict each other.
var errUnsteady = errors.New("the listing of the store has changed meanwhile")

// checkSettled returns an error unless a cluster has exactly the known backups, and none that runs. The caller has found
// objects in the folder swept. checkSettled lists twice, since a listing is not atomic: it could miss both objects of a backup
// that ends meanwhile.
func (a *Archive) checkSettled(ctx context.Context, cluster string, known []Ref, swept string) error {
	for range 2 {
		switch now, err := a.settledBackups(ctx, cluster); {
		case err != nil:
			return err
		case slices.ContainsFunc(now, func(ref Ref) bool { return !slices.Contains(known, ref) }):
			return ErrRunning
		case len(now) < len(known):
			return errUnsteady
		}
	}
	if len(known) == 0 {
		return a.checkNoBackups(ctx, cluster, swept)
	}
	return nil
}

// checkNoBackups returns an error unless one and the same listing shows the folder swept, and no backup. An empty listing
// proves nothing, since a share that is not mounted gives one too.
func (a *Archive) checkNoBackups(ctx context.Context, cluster, swept string) error {
	root, backups := path.Split(path.Clean(backupsOf(cluster)))
	folders, err := a.store.Folders(ctx, root)
	if err != nil || slices.Contains(folders, path.Base(swept)) && !slices.Contains(folders, backups) {
		return err
	}
	listed, err := a.store.List(ctx, root) // can be long, but the folder of the backups rarely outlasts them
	isSwept := func(o objects.Object) bool { return strings.HasPrefix(o.Key, swept) }
	isBackup := func(o objects.Object) bool {
		_, running := refIn(cluster, o.Key, runningSuffix)
		_, complete := refIn(cluster, o.Key, manifestSuffix)
		return running || complete
	}
	if err == nil && (!slices.ContainsFunc(listed, isSwept) || slices.ContainsFunc(listed, isBackup)) {
		return errUnsteady
	}
	return err
}

// settledBackups returns the backups of a cluster, or ErrRunning. It removes the marks of abandoned backups.
func (a *Archive) settledBackups(ctx context.Context, cluster string) ([]Ref, error) {
	listed, err := a.store.List(ctx, backupsOf(cluster))
	if err != nil {
		return nil, err
	}
	var abandoned []string
	for _, o := range listed {
		if _, running := refIn(cluster, o.Key, runningSuffix); !running {
			continue
		}
		if a.now().Sub(o.Modified) < abandonedAfter {
			return nil, ErrRunning
		}
		abandoned = append(abandoned, o.Key)
	}
	return completeIn(cluster, listed), a.store.Delete(ctx, abandoned...)
}
