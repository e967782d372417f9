package tier

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage/objects"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

// progress is what the jobs of a partition remember, so that an idle partition needs no request to the store.
type progress struct {
	surveyed tier.ID // tier that was compared with the store in this leader epoch

	loaded     *tier.Manifest // nil while the partition is idle
	loadedName tier.Name

	oldest     tier.Entry  // first chunk of the tier; zero if unknown
	oldestFrom wire.Offset // start of the head for which the field "oldest" is valid

	sweeps sweeps
}

// visit is one job of a leader. Each step that changes the tier ends with a committed head.
type visit struct {
	t *Tiers
	*partition
	folder   remote.Folder
	pages    tier.Pages
	restored *replica.LeaderView // the log that a restore fills; nil for a leader

	// refresh sets these fields.
	image  *metadata.Local
	head   tier.Head
	config tier.Config
	view   *replica.LeaderView // nil while the head is doubted
}

// errLater ends a job without a fault: the replica does not lead at the moment, or the head has changed.
var errLater = errors.New("the partition has changed")

// run runs a job, and reports its outcome to operators.
func (t *Tiers) run(p *partition, job func(*visit) (bool, error)) (more bool, err error) {
	v := &visit{t: t, partition: p, folder: t.folder(p.leader.TopicPartition)}
	v.pages = v.folder.Pages(p.ctx)
	if err = v.refresh(); err == nil {
		more, err = job(v)
	}
	if !more || err != nil {
		p.loaded = nil
	}
	if err != nil && !errors.Is(err, errLater) && p.ctx.Err() == nil {
		t.count(p.leader.TopicPartition, func(c *Counters) { c.Copy.add(0, err) })
		if p.noteFailure(err) {
			v.logger().Warn("upload to remote storage has failed; the records stay on disk", "err", err)
		}
	}
	p.waitsFor(wire.TierRuns, t.Sys.Now())
	return more, err
}

func (v *visit) logger() *slog.Logger {
	return v.t.Sys.Logger.With("topic", v.topic, "partition", v.leader.Partition)
}

// refresh takes the newest image. It fails unless this broker still leads, and its replica knows of the tier.
func (v *visit) refresh() error {
	tp := v.leader.TopicPartition
	v.image, v.view = v.t.Sys.Image.Load(), nil
	head, tiered := v.image.Tier(tp)
	state, _ := v.image.Partition(tp.Topic, tp.Partition)
	if !tiered || state.LeaderEpoch != v.leader.LeaderEpoch || v.ctx.Err() != nil {
		return errLater
	}
	config, _ := v.image.TopicConfig(tp.Topic)
	v.head, v.config = head, config.Tier()
	if v.waitsFor(wire.TierStore, v.t.Sys.Now()); head.Doubted {
		return nil
	}
	if v.view = v.leading(); v.view == nil {
		return errLater
	}
	return nil
}

// leading returns the view of the replica if it leads the tiered partition in the epoch of the visit.
func (v *visit) leading() *replica.LeaderView {
	if v.restored != nil {
		return v.restored
	}
	if part := v.t.Partitions.Find(v.leader.Topic, v.leader.Partition); part != nil && part.Tier() != nil {
		if view := part.View(); view != nil && view.LeaderEpoch == v.leader.LeaderEpoch {
			return view
		}
	}
	return nil
}

// commit proposes a head, and waits for the decision however long the controller takes.
func (v *visit) commit(p tier.Proposal) error {
	v.waitsFor(wire.TierController, v.t.Sys.Now())
	err := v.t.Controller.AskForError(v.ctx, metadata.AdvanceTier{TierLeader: v.leader, Proposal: p})
	if errors.Is(err, wire.InvalidUpdateVersion) || errors.Is(err, wire.NotLeaderOrFollower) {
		return errLater
	}
	if err != nil {
		return err
	}
	return v.refresh()
}

// manifest returns the manifest of the head.
func (v *visit) manifest() (m *tier.Manifest, err error) {
	if v.loaded == nil || v.loadedName != v.head.Manifest {
		v.loadedName = v.head.Manifest
		v.loaded, err = v.folder.Manifest(v.ctx, v.loadedName)
		if errors.Is(err, objects.ErrNotFound) {
			v.surveyed = 0
			err = fmt.Errorf("%w; all brokers need the same %s, and a directory must be shared", err, settings.KeyTierURL)
		}
		if remote.Lacks(err) {
			err = fmt.Errorf("%w; if the object is lost for good, delete the records below offset %d", err, v.head.End)
		}
	}
	return v.loaded, err
}

// check does everything but uploads. It returns whether an upload is due. A store that cannot delete, or a damaged page
// of old records, does not stop uploads.
func (v *visit) check() (uploads bool, err error) {
	if err := v.reconcile(); err != nil {
		return false, err
	}
	if err = v.retain(); !errors.Is(err, errLater) && v.surveyed == v.head.ID {
		err = errors.Join(err, v.sweep())
	}
	if errors.Is(err, errLater) || v.surveyed != v.head.ID {
		return false, err
	}
	if v.noteCleaning(err) && v.ctx.Err() == nil {
		v.logger().Warn("cannot delete from remote storage", "err", err)
	}
	if !v.t.identity.hasMark.Load() {
		if err := v.t.approve(v.ctx); err != nil {
			return false, err
		}
	}
	v.waitsFor(wire.TierLog, v.t.Sys.Now())
	due, err := v.t.due(v.view.Log, &v.head, &v.config, v.view.LastStable)
	if err != nil || due > v.head.End || v.borrowsManifest() {
		return err == nil, err
	}
	held, err := v.t.due(v.view.Log, &v.head, &v.config, v.view.HighWatermark)
	v.noteSuccess(held <= v.head.End, v.t.Sys.Now())
	return false, err
}

// borrowsManifest reports whether the head names a manifest from before a fork, which its owner may delete.
func (v *visit) borrowsManifest() bool { return !v.head.Empty() && v.head.Manifest.Tier != v.head.ID }

// localStart returns the first offset on the leader's disk, or 0 while no replica leads.
func (v *visit) localStart() wire.Offset {
	if v.view == nil {
		return 0
	}
	return v.view.Log.StartOffset()
}

// reconcile makes the head agree with the store and with the leader's log.
func (v *visit) reconcile() error {
	if v.head.ID == 0 && v.image.RecoveryEpoch() > 0 && !v.t.search.ended.Load() { // a new tier would hide a detached one
		if err := cmp.Or(v.t.attach(v.ctx, v.leader.Topic), v.refresh()); err != nil {
			return err
		}
	}
	if v.head.ID != 0 && (v.surveyed != v.head.ID || v.localStart() > v.head.End) {
		if err := v.survey(); err != nil {
			return err
		}
	}
	if v.head.ID == 0 || v.localStart() > v.head.End {
		if err := v.reachLog(); err != nil {
			return err
		}
	}
	if v.head.ID == 0 { // tiering was turned off and on again
		return errLater
	}
	if v.surveyed != v.head.ID {
		v.progress = progress{surveyed: v.head.ID}
	}
	return nil
}

// reachLog begins a tier, or moves its end up to the leader's local start.
func (v *visit) reachLog() error {
	if _, err := v.manifest(); err != nil { // a store without this manifest may lack later ones, too
		return err
	}
	before, start := v.head, v.localStart()
	p, certain := before.Reach(v.leader.LeaderEpoch, start, v.view.Log.StartLost())
	if !certain {
		if v.refresh() != nil || v.head != before { // a deletion of records has moved the local start
			return errLater
		}
		v.waitsFor(wire.TierLog, v.t.Sys.Now())
		return fmt.Errorf("the offsets %d to %d are neither in the store nor on the leader's disk: put their objects back, "+
			"or let a replica lead that has them, or save the older records and delete all below offset %d", before.End, start-1, start)
	}
	err := v.commit(p)
	if err == nil && !before.Empty() {
		v.logger().Warn("log starts later, because this leader had deleted the older records before tiering was turned on", "offset", start)
	}
	return err
}

// survey adopts what the store has beyond the head. Usually the newest objects show that there is nothing.
func (v *visit) survey() error {
	before, epoch := v.head, v.leader.LeaderEpoch
	from := before.Sequence
	if !before.Empty() {
		from = before.Manifest.Sequence
	}
	found, err := v.list(remote.GroupOf(from))
	if err != nil {
		return err
	}
	outdated := slices.ContainsFunc(found.Objects, func(n tier.Name) bool { return n.Tier == before.ID && before.Outdated(n, epoch) })
	complete := (before.Empty() || slices.Contains(found.Objects, before.Manifest)) && v.localStart() <= before.End
	if complete && !outdated && !before.Doubted {
		if before.Empty() {
			return v.t.recognize(v.ctx)
		}
		return nil
	}
	if found, err = v.listIdentified(); err != nil {
		return err
	}
	p, needed, err := before.Adopt(epoch, v.localStart(), found)
	if err == nil && before.Doubted {
		p, err = v.choose(p)
	}
	if err != nil || !needed {
		return err
	}
	if err = v.commit(p); err == nil && p.Fork {
		v.logger().Warn("remote storage is newer than the metadata, as with an older disk or a copy of the cluster; this folder will not be deleted",
			"dir", v.folder.Prefix(before.ID))
	}
	return err
}

// listIdentified lists all groups. It returns an error if the store may be the wrong one.
func (v *visit) listIdentified() (tier.Found, error) {
	unknown := v.t.identify(v.ctx) // before and after the listing, since a share can come or go at any time
	found, err := v.list(0)
	if err != nil || slices.Contains(found.Objects, v.head.Manifest) {
		return found, err
	}
	// Other manifests prove nothing: an upload may have begun in the right store, and ended in a wrong one.
	others := slices.ContainsFunc(found.Objects, func(n tier.Name) bool { return n.Kind == tier.KindManifest })
	if !others && !v.head.Empty() && !v.head.Doubted {
		return found, nil // the next step reports the missing manifest
	}
	return found, cmp.Or(unknown, v.t.identify(v.ctx))
}

// list returns the objects of the head's tier, and of the tier of its manifest, from a group on.
func (v *visit) list(from int64) (tier.Found, error) {
	if v.borrowsManifest() {
		return v.folder.Find(v.ctx, from, v.head.ID, v.head.Manifest.Tier)
	}
	return v.folder.Find(v.ctx, from, v.head.ID)
}

// retain applies the topic's retention to both tiers.
func (v *visit) retain() (err error) {
	log, limit, now := v.view.Log, v.config.Total, v.t.Sys.Now()
	var local tier.Unsent
	if local.Bytes, _, err = log.SizeBetween(v.head.End, v.view.HighWatermark); err != nil {
		return err
	}
	if v.oldest.Bytes > 0 && v.oldestFrom == v.head.Start && !limit.Expires(v.oldest, v.head.Bytes+local.Bytes, now) {
		return nil
	}
	if local.Expired, err = log.ExpiredBelow(v.view.HighWatermark, limit.Age, limit.Bytes, now); err != nil {
		return err
	}
	local.ExpiredEpoch = log.EpochAt(local.Expired - 1)
	m, err := v.manifest()
	if err != nil {
		return err
	}
	p, oldest, err := m.Retain(&v.head, limit, local, now, v.pages)
	if err == nil && p != v.head.Propose() {
		err = v.commit(p)
	}
	if err == nil {
		v.oldest, v.oldestFrom = oldest, p.Next.Start
	}
	return err
}
