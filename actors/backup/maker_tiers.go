package backup

import (
	"cmp"
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/archive"
	"github.com/troupe-mq/troupe/wire"
)

// A backup refers to the objects of a tier if they are in its store. It takes the heads from an image that shows the backup as
// running. No sweeper deletes their objects, whatever the age of the sweeper's own image:
//
//	before the backup   the sweeper has an earlier head, whose garbage no later head names
//	during the backup   the sweeper does nothing
//	after the backup    Kept finds the manifest, or the mark that the manifest may still appear

// Kept returns which keys in the store of the tiers the backups of this cluster need. It looks for backups in that store, not at
// backup.url. So they stay intact if backup.url is changed or removed.
func (b *Backups) Kept(ctx context.Context) (func(key string) bool, error) {
	store, err := b.Tiers.Store()
	if err != nil {
		return nil, err
	}
	return b.keeper.Kept(ctx, archive.New(store, b.Sys.Now), b.Sys.Image.Load().ClusterID())
}

// uploaded is a tier in the store of the backup.
type uploaded struct {
	head   tier.Head
	pieces []wire.BackupPiece
}

// parallelTiers is the number of tiers whose lists a maker reads at the same time.
const parallelTiers = 32

// findUploaded sets c.uploaded. It runs before the cut is taken, since the lists of a long history take time.
func (c *cut) findUploaded(ctx context.Context) error {
	found := make(map[wire.TopicPartition]*uploaded)
	for _, name := range c.image.TopicNames() {
		t, _ := c.image.Topic(name)
		for number := range t.Partitions {
			tp := wire.TopicPartition{Topic: t.ID, Partition: number}
			if head, _ := c.image.Tier(tp); !head.Empty() && !c.excludesTopic(name) {
				found[tp] = &uploaded{head: head}
			}
		}
	}
	if len(found) == 0 || !c.sharesStore(ctx) {
		return nil
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelTiers)
	for tp, u := range found {
		if err := c.keepAlive(ctx); err != nil {
			return cmp.Or(group.Wait(), err)
		}
		group.Go(func() (err error) {
			u.pieces, err = c.draft.TieredPieces(ctx, tp, &u.head, c.logs[tp].Pieces)
			return tierError(c.image, tp, err)
		})
	}
	c.uploaded = found
	return group.Wait()
}

// sharesStore reports whether the tiers are in the store of the backup.
func (m *maker) sharesStore(ctx context.Context) bool {
	store, err := m.Tiers.Store()
	return err == nil && m.draft.IsIn(ctx, archive.New(store, m.Sys.Now))
}

// tieredPieces returns the pieces that a partition has in its tier. It returns none if the tier was replaced before the cut.
func (c *cut) tieredPieces(tp wire.TopicPartition) []wire.BackupPiece {
	if head, _ := c.image.Tier(tp); c.uploaded[tp] != nil && c.uploaded[tp].head.ID == head.ID {
		return c.uploaded[tp].pieces
	}
	return nil
}

// findSavedEpochs completes the ends of the partitions whose last saved record has left the leader's disk. Without the epoch of that
// record, the backup would copy the whole history again.
func (c *cut) findSavedEpochs(ctx context.Context) error {
	image := c.Sys.Image.Load() // newer than the ends, so its tiers reach the disks
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelTiers)
	for _, ends := range c.ends {
		for i := range ends {
			end, tp := &ends[i], ends[i].TopicPartition
			head, _ := image.Tier(tp)
			saved := backup.Saved(c.logs[tp].Pieces)
			inTier := head.Start < saved && saved <= head.End
			switch {
			case !inTier || end.SavedEpoch != wire.NoEpoch || saved <= backup.Saved(c.tieredPieces(tp)) || c.excludes(tp):
			case saved == head.End && head.LastEpoch != wire.NoEpoch:
				end.SavedEpoch = head.LastEpoch
			default:
				if err := c.keepAlive(ctx); err != nil {
					return cmp.Or(group.Wait(), err)
				}
				group.Go(func() error {
					m, err := c.Tiers.Reader(tp, &head).Folder.Manifest(ctx, head.Manifest)
					if err == nil {
						end.SavedEpoch = m.EpochAt(saved - 1)
					}
					return tierError(image, tp, err)
				})
			}
		}
	}
	return group.Wait()
}

func tierError(image *metadata.Local, tp wire.TopicPartition, err error) error {
	if err == nil {
		return nil
	}
	t, _ := image.TopicByID(tp.Topic)
	return fmt.Errorf("cannot list the uploaded records of partition %d of topic %s: %w", tp.Partition, t.Name, err)
}
