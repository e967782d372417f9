// Package remote keeps the old records of tiered partitions in a store of objects, and reads them through a cache. The
// rules are in cluster/tier, and ../FORMAT.md describes the bytes.
//
//	CLUSTER/tiers/TOPIC/PARTITION-ID/GROUP/SEQUENCE-EPOCH-RANDOM.data, .page or .manifest
//
// A group has the objects of 256 sequence numbers, so that no listing grows with the history.
//
//	folder.go            keys; calls that wait for the store
//	proof.go             checks that the store has objects
//	format.go            manifests, pages and lists of aborted transactions
//	object.go            builds a data object from a log
//	reader.go, chunk.go  reads records and searches by time; never waits for the store
//	cache.go             the downloads of a broker
//
// A reader gets only bytes whose checksum, partition and offsets were verified after the download.
package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Folder has the objects of one partition.
type Folder struct {
	Store   objects.Store
	Cluster string
	wire.TopicPartition
}

// ErrDamaged is wrapped by each error about the content of an object.
var ErrDamaged = errors.New("the object is damaged")

func (f Folder) damaged(name tier.Name, format string, args ...any) error {
	return fmt.Errorf("%s: %w: %s", f.Key(name), ErrDamaged, fmt.Sprintf(format, args...))
}

const groupSequences = 256

// GroupOf returns the group of the objects with a sequence number.
func GroupOf(sequence int64) int64 { return sequence / groupSequences }

var suffixes = map[tier.Kind]string{tier.KindData: "data", tier.KindPage: "page", tier.KindManifest: "manifest"}

// Root returns the prefix of all objects of a cluster's tiers.
func Root(cluster string) string { return url.PathEscape(cluster) + "/tiers/" }

// Marks returns the prefix of the objects that mark a store as the one with a cluster's tiers.
func Marks(cluster string) string { return url.PathEscape(cluster) + "/marks/" }

// Prefix returns the prefix of all objects of a tier.
func (f Folder) Prefix(id tier.ID) string {
	return fmt.Sprintf("%s%s/%d-%016x/", Root(f.Cluster), f.Topic, f.Partition, id)
}

// TiersOf returns the IDs of a topic's tiers in a store, by partition.
func TiersOf(ctx context.Context, store objects.Store, cluster string, topic wire.TopicID) (map[int32][]tier.ID, error) {
	names, err := store.Folders(ctx, fmt.Sprintf("%s%s/", Root(cluster), topic))
	ids := make(map[int32][]tier.ID)
	for _, name := range names {
		var partition int32
		var id tier.ID
		if _, err := fmt.Sscanf(name, "%d-%x", &partition, &id); err == nil {
			ids[partition] = append(ids[partition], id)
		}
	}
	return ids, err
}

// Find lists the objects of some tiers, from a group on.
func (f Folder) Find(ctx context.Context, from int64, ids ...tier.ID) (tier.Found, error) {
	found := tier.Found{Pages: f.Pages(ctx), Manifest: func(n tier.Name) (*tier.Manifest, error) { return f.Manifest(ctx, n) }}
	for _, id := range ids {
		err := f.EachGroup(ctx, id, func(group int64) bool { return group >= from }, func(listed Listing) error {
			found.Objects = slices.AppendSeq(found.Objects, maps.Keys(listed))
			return nil
		})
		if err != nil {
			return tier.Found{}, err
		}
	}
	return found, nil
}

func (f Folder) groupPrefix(id tier.ID, group int64) string {
	return fmt.Sprintf("%s%010d/", f.Prefix(id), group)
}

// Key returns the key of an object.
func (f Folder) Key(n tier.Name) string {
	return fmt.Sprintf("%s%012d-%010d-%016x.%s", f.groupPrefix(n.Tier, GroupOf(n.Sequence)), n.Sequence, n.Epoch, n.Random, suffixes[n.Kind])
}

// Listing has the objects of a group with their sizes, without the keys that Troupe has not written.
type Listing map[tier.Name]int64

// EachGroup lists the wanted groups of a tier, the newest first.
func (f Folder) EachGroup(ctx context.Context, id tier.ID, wanted func(group int64) bool, visit func(Listing) error) error {
	names, err := f.Store.Folders(ctx, f.Prefix(id))
	if err != nil {
		return err
	}
	for _, name := range slices.Backward(names) {
		group, err := strconv.ParseInt(name, 10, 64)
		if err != nil || !wanted(group) {
			continue
		}
		listed, err := f.list(ctx, id, group)
		if err == nil {
			err = visit(listed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f Folder) list(ctx context.Context, id tier.ID, group int64) (Listing, error) {
	listed, err := f.Store.List(ctx, f.groupPrefix(id, group))
	sizes := make(Listing, len(listed))
	for _, o := range listed {
		n := tier.Name{Tier: id}
		stem, _, _ := strings.Cut(path.Base(o.Key), ".")
		_, _ = fmt.Sscanf(stem, "%d-%d-%x", &n.Sequence, &n.Epoch, &n.Random) // a wrong name gives another key
		for n.Kind = range suffixes {
			if f.Key(n) == o.Key {
				sizes[n] = o.Bytes
			}
		}
	}
	return sizes, err
}

// Delete deletes objects. Manifests go first, so that a crash leaves none without its data.
func (f Folder) Delete(ctx context.Context, names []tier.Name) error {
	var manifests, others []string
	for _, n := range names {
		if n.Kind == tier.KindManifest {
			manifests = append(manifests, f.Key(n))
		} else {
			others = append(others, f.Key(n))
		}
	}
	for _, keys := range [][]string{manifests, others} {
		slices.Sort(keys)
		if err := f.Store.Delete(ctx, keys...); err != nil {
			return err
		}
	}
	return nil
}

// Put puts the page and the manifest of an extension.
func (f Folder) Put(ctx context.Context, x *tier.Extension) error {
	name := x.Proposal.Next.Manifest
	if page := name.As(tier.KindPage); x.Page != nil {
		if err := f.Store.Put(ctx, f.Key(page), encodeList(page, &tier.Manifest{Entries: x.Page})); err != nil {
			return err
		}
	}
	return f.Store.Put(ctx, f.Key(name), encodeList(name, x.Manifest))
}

// Manifest downloads a manifest or a page. The zero name gives an empty manifest.
func (f Folder) Manifest(ctx context.Context, name tier.Name) (*tier.Manifest, error) {
	if name == (tier.Name{}) {
		return new(tier.Manifest), nil
	}
	content, err := f.Store.Get(ctx, f.Key(name), 0, -1)
	if err != nil {
		return nil, err
	}
	defer func() { _ = content.Close() }()
	b, err := io.ReadAll(io.LimitReader(content, maxListBytes))
	if err != nil {
		return nil, err
	}
	m, err := decodeList(name, b)
	if err != nil {
		return nil, f.damaged(name, "%v", err)
	}
	return m, nil
}

// Pages returns a function that downloads pages. It keeps the last one, and is for one goroutine.
func (f Folder) Pages(ctx context.Context) tier.Pages {
	var name tier.Name
	var entries []tier.Entry
	return func(page tier.Entry) ([]tier.Entry, error) {
		if page.Object != name {
			m, err := f.Manifest(ctx, page.Object)
			if err != nil {
				return nil, err
			}
			name, entries = page.Object, m.Entries
		}
		return entries, nil
	}
}
