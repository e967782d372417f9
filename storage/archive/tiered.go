package archive

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
	"github.com/troupe-mq/troupe/wire/record"
)

// If tiered storage uses the same store, a piece can be in a data object of a tier. An Archive never deletes such an object.
// The sweepers of the tiers do, once a Keeper allows it.

// tieredPrefix begins the name of such an object. The rest of the name is relative to remote.Root.
const tieredPrefix = "tiers/"

func isTiered(p wire.BackupPiece) bool { return strings.HasPrefix(p.Object, tieredPrefix) }

func (l Logs) anyTiered() bool {
	for _, log := range l {
		if slices.ContainsFunc(log.Pieces, isTiered) {
			return true
		}
	}
	return false
}

// keyOf returns the key for the name of an object in a piece.
func keyOf(cluster, name string) string {
	if rest, tiered := strings.CutPrefix(name, tieredPrefix); tiered {
		return remote.Root(cluster) + rest
	}
	return dataOf(cluster) + name
}

func tieredName(cluster, key string) string {
	return tieredPrefix + strings.TrimPrefix(key, remote.Root(cluster))
}

// IsIn reports whether another archive has the running backup too. Both then use the same store, however their URLs are
// spelled. If the other archive does not answer, the result is false.
func (d *Draft) IsIn(ctx context.Context, other *Archive) bool {
	return other.checkRunning(ctx, d.Ref) == nil
}

// TieredPieces returns a piece for each data object of a tier in the store of the backup. It reads only the lists of the objects
// that are not among the pieces of an earlier backup.
func (d *Draft) TieredPieces(
	ctx context.Context, tp wire.TopicPartition, head *tier.Head, earlier []wire.BackupPiece,
) (pieces []wire.BackupPiece, err error) {
	folder := remote.Folder{Store: d.archive.store, Cluster: d.Cluster, TopicPartition: tp}
	own, from := tieredName(d.Cluster, folder.Prefix(head.ID)), head.Start
	for _, p := range earlier {
		if p.From <= from && from < p.To && p.To <= head.End && strings.HasPrefix(p.Object, own) {
			pieces, from = append(pieces, p), p.To
		}
	}
	if from == head.End {
		return pieces, nil
	}
	m, err := folder.Manifest(ctx, head.Manifest)
	if err != nil {
		return nil, err
	}
	var object tier.Name
	for e, err := range m.Chunks(from, head.End, folder.Pages(ctx), nil) {
		if err != nil {
			return nil, err
		}
		if e.Object != object {
			object = e.Object
			name := tieredName(d.Cluster, folder.Key(object))
			pieces = append(pieces, wire.BackupPiece{Object: name, Position: int64(e.Position), From: e.From})
		}
		p := &pieces[len(pieces)-1]
		p.Bytes, p.To = p.Bytes+chunkHead+e.Bytes, min(e.To, head.End)
		p.LastEpoch = m.EpochAt(p.To - 1)
	}
	return pieces, nil
}

// batchesBelow returns the batches that begin below an offset. After tier.Head.Adopt, a tier can have only the first part of a
// chunk. The log then has other records than the rest of that chunk.
func batchesBelow(batches []byte, end wire.Offset) []byte {
	for rest := batches; len(rest) > 0; {
		h, _, after, err := record.Next(rest)
		if err != nil {
			break // a log refuses these batches
		}
		if h.BaseOffset >= end {
			return batches[:len(batches)-len(rest)]
		}
		rest = after
	}
	return batches
}

// Keeper tells which objects of a cluster's tiers its backups need. It reads each manifest only once, as long as backups are
// deleted in the order of their age. Any goroutine may use it.
type Keeper struct {
	seed maphash.Seed
	turn chan struct{} // has an element while a caller uses the fields below

	read   []Ref           // backups whose objects are in the field "needed", the oldest first
	needed map[uint64]*Ref // newest backup that needs an object, by the hash of the key; replaced, never changed
}

// NewKeeper returns a Keeper that knows no backup yet.
func NewKeeper() *Keeper { return &Keeper{seed: maphash.MakeSeed(), turn: make(chan struct{}, 1)} }

// Kept returns a function that reports whether a key must stay. Its answers stay valid for the objects that had left their tiers
// before the call: a later backup can only take these from an earlier one. Sweep explains the order of the requests.
func (k *Keeper) Kept(ctx context.Context, a *Archive, cluster string) (func(key string) bool, error) {
	listed, err := a.store.List(ctx, backupsOf(cluster))
	if err != nil {
		return nil, err
	}
	refs := completeIn(cluster, listed)
	needed, err := k.update(ctx, a, refs)
	if err == nil && len(listed) > 0 {
		err = a.checkSettled(ctx, cluster, refs, remote.Root(cluster))
	} else if err == nil {
		err = a.checkNoBackups(ctx, cluster, remote.Root(cluster))
	}
	if errors.Is(err, ErrRunning) || errors.Is(err, errUnsteady) || errors.Is(err, objects.ErrNotFound) {
		return func(key string) bool { return strings.HasSuffix(key, dataSuffix) }, nil
	} else if err != nil {
		return nil, err
	}
	return func(key string) bool { return needed[maphash.String(k.seed, key)] != nil }, nil
}

// update returns the objects that some backups need.
func (k *Keeper) update(ctx context.Context, a *Archive, refs []Ref) (map[uint64]*Ref, error) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if slices.Equal(k.read, refs) {
		return k.needed, nil
	}
	read, needed := k.read, make(map[uint64]*Ref)
	for len(read) > 0 && !slices.Equal(read, refs[:min(len(read), len(refs))]) {
		read = read[1:]
	}
	if len(read) > 0 {
		needed = maps.Clone(k.needed)
		maps.DeleteFunc(needed, func(_ uint64, newest *Ref) bool { return newest.ID < read[0].ID })
	}
	k.read, k.needed = read, needed
	for _, ref := range refs[len(read):] {
		err := a.eachPiece(ctx, ref, func(p wire.BackupPiece) {
			if isTiered(p) {
				needed[maphash.String(k.seed, keyOf(ref.Cluster, p.Object))] = &ref
			}
		})
		if err != nil {
			return nil, err
		}
		k.read = append(k.read, ref)
	}
	return needed, nil
}
