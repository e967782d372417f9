// Package archive keeps backups in a store of objects. ../FORMAT.md describes the bytes.
//
//	CLUSTER/backups/ID.running      exists while a backup is being made; ID-N.running renews it
//	CLUSTER/backups/ID.manifest     the metadata, and the pieces of each partition; put last, it makes the backup exist
//	CLUSTER/data/ID/RANDOM-N.data   record batches that the backup ID has copied; later backups use them too
//	CLUSTER/tiers/...               objects of tiered storage, which a backup can refer to (tiered.go)
//
// No object is ever put twice, and nothing needs a conditional put. So any number of programs may use an
// archive at the same time.
//
// Invariants:
//
//   - A manifest is put only after all objects that it names.
//   - An object is deleted only if no manifest names it, and no backup of its cluster is being made (sweep.go).
//   - A receipt of the store is no proof that it has an object, and an empty listing is no proof that it has none.
//   - A reader passes on only batches whose checksum, partition and offsets it has checked (data.go).
//
// Begin with manifest.go and data.go, which have the format, and draft.go and upload.go, which make a backup.
// repack.go takes deleted records out of the objects that backups share.
package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Archive has the backups of any number of clusters. Any goroutine may use it.
type Archive struct {
	store objects.Store
	now   func() time.Time
}

// New returns the archive in a store.
func New(store objects.Store, now func() time.Time) *Archive { return &Archive{store, now} }

// Ref names a backup in an archive.
type Ref struct{ Cluster, ID string }

// Errors that a repetition does not mend, besides those of package objects.
var (
	ErrDamaged  = errors.New("the object is damaged")
	ErrTooNew   = errors.New("a newer version of Troupe has made the backup: install that version")
	ErrNoBackup = errors.New("no backup")
)

// Permanent reports whether an error lasts until an operator acts.
func Permanent(err error) bool {
	return objects.Permanent(err) || errors.Is(err, ErrDamaged) || errors.Is(err, ErrTooNew) || errors.Is(err, ErrNoBackup)
}

const (
	manifestSuffix = ".manifest"
	runningSuffix  = ".running"
	dataSuffix     = ".data"
	idTime         = "20060102T150405.000Z"
)

func backupsOf(cluster string) string { return url.PathEscape(cluster) + "/backups/" }
func dataOf(cluster string) string    { return url.PathEscape(cluster) + "/data/" }

func (r Ref) manifest() string { return backupsOf(r.Cluster) + r.ID + manifestSuffix }
func (r Ref) running() string  { return backupsOf(r.Cluster) + r.ID + runningSuffix }

// Began returns the time in the id of a backup, or the zero time if the id is malformed.
func (r Ref) Began() time.Time {
	stamp, _, _ := strings.Cut(r.ID, "-")
	t, _ := time.Parse(idTime, stamp)
	return t
}

func newID(t time.Time) string { return fmt.Sprintf("%s-%08x", t.UTC().Format(idTime), rand.Uint32()) }

// refIn returns the backup that a key with the given suffix belongs to.
func refIn(cluster, key, suffix string) (Ref, bool) {
	id, ok := strings.CutSuffix(strings.TrimPrefix(key, backupsOf(cluster)), suffix)
	ref := Ref{cluster, id}
	return ref, ok && !strings.Contains(id, "/") && !ref.Began().IsZero()
}

// Backups returns the backups of a cluster, the oldest first.
func (a *Archive) Backups(ctx context.Context, cluster string) ([]Ref, error) {
	listed, err := a.store.List(ctx, backupsOf(cluster))
	return completeIn(cluster, listed), err
}

// completeIn returns the backups whose manifests are listed.
func completeIn(cluster string, listed []objects.Object) (refs []Ref) {
	for _, o := range listed {
		if ref, ok := refIn(cluster, o.Key, manifestSuffix); ok {
			refs = append(refs, ref)
		}
	}
	return refs
}

// all returns the backups of all clusters, the oldest first.
func (a *Archive) all(ctx context.Context) ([]Ref, error) {
	folders, err := a.store.Folders(ctx, "")
	if err != nil {
		return nil, err
	}
	var all []Ref
	for _, folder := range folders {
		cluster, err := url.PathUnescape(folder)
		if err != nil || url.PathEscape(cluster) != folder || folder == "lost+found" {
			continue // Troupe has not made this folder, and may not be allowed to read it
		}
		refs, err := a.Backups(ctx, cluster)
		if err != nil {
			return nil, err
		}
		all = append(all, refs...)
	}
	slices.SortFunc(all, func(x, y Ref) int { return cmp.Compare(x.ID, y.ID) })
	return all, nil
}

// Find returns the backup with an id. For the id "", it returns the newest backup of the preferred cluster, or else of the
// only cluster that has backups. It does not choose between other clusters, because one of them may be a drill.
func (a *Archive) Find(ctx context.Context, id, preferred string) (Ref, error) {
	all, err := a.all(ctx)
	if err != nil {
		return Ref{}, err
	}
	var newest []Ref // of each cluster
	for _, ref := range slices.Backward(all) {
		if ref.ID == id || id == "" && ref.Cluster == preferred {
			return ref, nil
		}
		if !slices.ContainsFunc(newest, func(r Ref) bool { return r.Cluster == ref.Cluster }) {
			newest = append(newest, ref)
		}
	}
	switch {
	case len(all) == 0:
		return Ref{}, fmt.Errorf("%w is in the store: none has been made yet, or the URL is not the backup.url of the cluster that has made them", ErrNoBackup)
	case id != "":
		return Ref{}, fmt.Errorf("%w has the id %.100q: \"troupe backup list\" shows the ids", ErrNoBackup, id)
	case len(newest) == 1:
		return newest[0], nil
	}
	var choices []string
	for _, ref := range newest[:min(len(newest), 10)] {
		choices = append(choices, ref.ID+" of cluster "+ref.Cluster)
	}
	return Ref{}, fmt.Errorf("%w is named, and %d clusters have backups at this URL: name one, such as %s",
		ErrNoBackup, len(newest), strings.Join(choices, ", or "))
}

// parallelReads is the number of manifests whose summaries List reads at the same time.
const parallelReads = 32

// List describes the backups of all clusters, the oldest first.
func (a *Archive) List(ctx context.Context) ([]wire.Backup, error) {
	all, err := a.all(ctx)
	if err != nil {
		return nil, err
	}
	list := make([]wire.Backup, len(all))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for i, ref := range all {
		group.Go(func() (err error) {
			switch list[i], err = a.Describe(ctx, ref); {
			case errors.Is(err, ErrDamaged), errors.Is(err, ErrTooNew):
				list[i] = ref.unreadable(err)
			case !errors.Is(err, objects.ErrNotFound): // otherwise the backup has just been deleted
				return err
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list, func(b wire.Backup) bool { return b.ID == "" }), nil
}

func (r Ref) unreadable(why error) wire.Backup {
	return wire.Backup{ID: r.ID, ClusterID: r.Cluster, Time: r.Began(), Problem: why.Error()}
}

func damaged(key, format string, args ...any) error {
	return fmt.Errorf("%s: %w: %s", key, ErrDamaged, fmt.Sprintf(format, args...))
}
