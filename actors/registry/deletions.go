package registry

import (
	"time"

	"github.com/troupe-mq/troupe/cluster/catalog"
	"github.com/troupe-mq/troupe/wire"
)

// finishPause separates the attempts to finish deletions. An older leader refuses each of them.
const finishPause = 10 * time.Second

// finishDeletions asks the leader for the tombstones that another registry or an older broker has not written. Without them, deleted
// versions and settings would return after compaction. The reader calls it after each round, so it does not wait.
func (r *Registry) finishDeletions(c *catalog.Catalog) {
	state := r.Sys.Image.Load().Registry()
	if !state.Owned || state.ReadOnly != nil || !c.HasUnfinishedDeletions() {
		return
	}
	if !r.finishing.TryAcquire(1) {
		return
	}
	r.Sys.Go(func() {
		defer r.finishing.Release(1)
		if _, err := r.Change(r.Sys.Lost(), &wire.ChangeSchemas{Action: wire.SchemaFinishDeletions}); err != nil {
			r.Sys.Logger.Debug("cannot finish the deletions of schemas yet", "err", err)
		}
		r.Sys.Pause(r.Sys.Lost(), finishPause)
	})
}
