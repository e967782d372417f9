package tier

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/objects"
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

// searchPatience is how long the elections after a recovery wait for a store that does not answer.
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
	ctx, cancel := wire.WithPatience(t.ctx, searchPatience)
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
		head, err := storedHead(ctx, t.folder(tp), id)
		if err != nil {
			return 0, err
		}
		if head.End > longest.End {
			longest = head
		}
	}
	return longest.ID, nil
}

// storedHead returns the head of a tier by its objects alone.
func storedHead(ctx context.Context, folder remote.Folder, id tier.ID) (tier.Head, error) {
	found, err := folder.Find(ctx, 0, id)
	if err != nil {
		return tier.Head{}, err
	}
	p, _, err := (&tier.Head{ID: id, Doubted: true}).Adopt(0, 0, found)
	return p.Next, err
}

// rivals returns the partition's other tiers that have records beyond the head.
func (v *visit) rivals() (rivals []tier.Head, _ error) {
	stored, err := remote.TiersOf(v.ctx, v.folder.Store, v.folder.Cluster, v.leader.Topic)
	for _, id := range stored[v.leader.Partition] {
		if id == v.head.ID || id == v.head.Manifest.Tier || v.image.TierDropped(v.leader.TopicPartition, id) {
			continue
		}
		head, err := storedHead(v.ctx, v.folder, id)
		if err != nil {
			return nil, err
		}
		if head.End > v.head.End {
			rivals = append(rivals, head)
		}
	}
	return rivals, err
}

// choose returns the proposal for a doubted head: the given one, unless the partition continues with a rival. The lost
// metadata may have begun that tier, but so may a copy of the cluster. Only an operator knows, and answers with a file.
func (v *visit) choose(own tier.Proposal) (tier.Proposal, error) {
	rivals, err := v.rivals()
	if err != nil || len(rivals) == 0 {
		return own, err
	}
	name := fmt.Sprintf("chosen-%d", v.image.RecoveryEpoch())
	var folders []string
	var chosen []tier.Head
	for _, head := range append(rivals, own.Next) {
		prefix := v.folder.Prefix(head.ID)
		folders = append(folders, fmt.Sprintf("%s (ends at offset %d)", prefix, head.End))
		listed, err := v.folder.Store.List(v.ctx, prefix)
		if err != nil {
			return own, err
		}
		if slices.ContainsFunc(listed, func(o objects.Object) bool { return o.Key == prefix+name }) {
			chosen = append(chosen, head)
		}
	}
	switch {
	case len(chosen) != 1:
		return own, fmt.Errorf("the store has several histories of this partition, and the recovered metadata names only the last of %s: "+
			"put a file with the name %s into the one folder that this cluster used before the recovery", strings.Join(folders, ", "), name)
	case chosen[0].ID == v.head.ID:
		return own, nil
	}
	return v.head.Switch(chosen[0]), nil
}
