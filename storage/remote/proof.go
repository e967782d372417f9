package remote

import (
	"context"
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/chunks"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/wire"
)

// Prove returns an error unless the store returns the manifest of a head, and lists the whole objects with the records
// in [from, to). The name of a manifest is random and part of its content, so no other store can pass.
func (f Folder) Prove(ctx context.Context, head *tier.Head, from, to wire.Offset) error {
	m, err := f.Manifest(ctx, head.Manifest)
	if err != nil {
		return err
	}
	var listed Listing
	for e, err := range m.Chunks(max(from, head.Start), to, f.Pages(ctx), nil) {
		if _, known := listed[e.Object]; err == nil && !known {
			listed, err = f.list(ctx, e.Object.Tier, GroupOf(e.Object.Sequence))
		}
		switch size, exists := listed[e.Object]; {
		case err != nil:
			return err
		case !exists:
			return fmt.Errorf("%s: %w", f.Key(e.Object), objects.ErrNotFound)
		case size < chunks.HeadBytes+max(int64(e.Position)+e.Bytes, int64(e.AbortedAt)+int64(e.Aborted)*abortedBytes):
			return f.damaged(e.Object, "it has only %d bytes", size)
		}
	}
	return nil
}

// Lacks reports whether an error means that the store has answered, but not with the object.
func Lacks(err error) bool { return errors.Is(err, objects.ErrNotFound) || errors.Is(err, ErrDamaged) }
