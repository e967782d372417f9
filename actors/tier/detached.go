package tier

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

// search is the state of the search for detached tiers. A recovery to metadata from before the tiering of a topic leaves
// no trace of its tiers in the image. So each broker of a recovered cluster looks at the store when it starts.
type search struct {
	begin   sync.Once
	tried   atomic.Bool
	ended   atomic.Bool // an attempt has succeeded in the cluster's own store
	problem atomic.Pointer[error]
}

// searchPatience is how long the elections after a recovery wait for the first answer of the store.
const searchPatience = 10 * time.Second

// Searching reports whether elections should wait, because the store may have later records than the disks.
func (t *Tiers) Searching() bool {
	return t.url != "" && t.Sys.Image.Load().RecoveryEpoch() > 0 && !t.search.tried.Load()
}

// searchDetached repeats the search until it has seen the cluster's own store. An empty store proves nothing.
func (t *Tiers) searchDetached() {
	for s := &t.search; ; {
		complete, err := t.attachAll()
		s.problem.Store(&err)
		s.ended.Store(complete)
		s.tried.Store(true)
		if complete || !t.Sys.Pause(t.ctx, t.settings().Interval) {
			return
		}
	}
}

// attachAll attaches the detached tiers of all topics. It returns whether no further attempt is needed.
func (t *Tiers) attachAll() (complete bool, err error) {
	ctx, cancel := context.WithTimeout(t.ctx, searchPatience)
	defer cancel()
	marked, markErr := t.marked(ctx)
	names, err := t.store.Folders(ctx, remote.Root(t.Sys.Image.Load().ClusterID()))
	for _, name := range names {
		if topic, invalid := wire.ParseTopicID(name); invalid == nil {
			err = cmp.Or(err, t.attach(t.ctx, topic))
		}
	}
	if err = cmp.Or(err, markErr); err != nil {
		return false, fmt.Errorf("the store may have records that the recovered metadata lacks: %w", err)
	}
	return marked && t.identify(t.ctx) == nil, nil
}

// attach gives a topic its detached tiers back, if it has any.
func (t *Tiers) attach(ctx context.Context, id wire.TopicID) error {
	image := t.Sys.Image.Load()
	topic, _ := image.TopicByID(id)
	stored, err := remote.TiersOf(ctx, t.store, image.ClusterID(), id)
	order := metadata.AttachTiers{Topic: id, IDs: make([]tier.ID, topic.Partitions)}
	for number := int32(0); number < topic.Partitions && err == nil; number++ {
		order.IDs[number], err = t.longestDetached(ctx, wire.TopicPartition{Topic: id, Partition: number}, stored[number])
	}
	if err != nil || !slices.ContainsFunc(order.IDs, func(id tier.ID) bool { return id != 0 }) {
		return err
	}
	if err := t.Controller.AskForError(ctx, order); err != nil {
		return fmt.Errorf("topic %s cannot get its uploaded records back: %w", topic.Name, err)
	}
	t.Sys.Logger.Warn("remote storage has records that the recovered metadata lacks; the topic is tiered again: check its retention",
		"topic", topic.Name)
	return nil
}

// longestDetached returns the detached tier of a partition that has the latest records, or 0.
func (t *Tiers) longestDetached(ctx context.Context, tp wire.TopicPartition, ids []tier.ID) (tier.ID, error) {
	var longest tier.Head
	for _, id := range ids {
		if !t.Sys.Image.Load().Detached(tp, id) {
			continue
		}
		found, err := t.folder(tp).Find(ctx, 0, id)
		if err != nil {
			return 0, err
		}
		p, _, err := (&tier.Head{ID: id, Doubted: true}).Adopt(0, 0, found)
		if err != nil {
			return 0, err
		}
		if p.Next.End > longest.End {
			longest = p.Next
		}
	}
	return longest.ID, nil
}
