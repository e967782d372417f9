package backup

import (
	"context"
	"time"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/backup"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

const (
	// turnInterval is the time between two looks at the image while a replica waits for its turn.
	turnInterval = 250 * time.Millisecond
	// largestPassage still fits into one object after the append that exceeds it.
	largestPassage = tier.ObjectBytes - 2*tier.ChunkBytes
)

// awaitTurn waits while another replica fills the tier, and counts the uploads as progress. The caller must hold no slot,
// since that replica may wait for a slot of its own broker.
func (f *filler) awaitTurn(ctx context.Context, tp wire.TopicPartition, one *fill, total int64) (metadata.FillMode, error) {
	for sys := f.backups.Sys; ; {
		image := sys.Image.Load()
		_, known := image.TopicByID(tp.Topic) // a replica starts before its image is published
		self, _ := image.Registration(sys.Self)
		if mode := image.FillMode(tp, sys.Self); known && self.Incarnation == sys.Incarnation && mode != metadata.FillLater {
			return mode, nil
		}
		head, _ := image.Tier(tp)
		f.update(func() { one.copied, one.trouble = min(head.Bytes, total), nil })
		select {
		case <-time.NewTimer(turnInterval).C:
		case <-ctx.Done():
			return metadata.FillLater, ctx.Err()
		}
	}
}

// passageOf returns how many bytes a log collects before they move on to the tier.
func passageOf(log *replica.Filling) int64 {
	size, free := log.Space()
	return backup.Passage(largestPassage, size, free/parallelFills)
}

// copyToTier is like copy, but the records only pass through the log. Those from the first open transaction on stay there.
func (c *logCopy) copyToTier() error {
	log, tiers := c.log, c.backups.Tiers
	if log.End() > c.saved.End {
		// An earlier attempt has aborted the open transactions. Their records must not be uploaded: each replica needs
		// them, to write the same markers.
		return nil
	}
	if err := tiers.Offload(log); err != nil {
		return err
	}
	passage := passageOf(log)
	err := c.copy(passage, func(batches []byte) error {
		if err := log.Append(batches); err != nil {
			return err
		}
		if stable, _, err := log.Log().SizeBetween(0, log.Stable()); err != nil || stable < passage {
			return err
		}
		return tiers.Offload(log)
	})
	if err != nil {
		return err
	}
	return tiers.Offload(log)
}
