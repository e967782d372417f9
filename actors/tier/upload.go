package tier

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/remote"
	"github.com/troupe-mq/troupe/wire"
)

// due returns the end of the records that have to be uploaded, if the log is stable up to the given offset.
func (t *Tiers) due(log *storage.Log, head *tier.Head, config *tier.Config, stable wire.Offset) (_ wire.Offset, err error) {
	if stable <= head.End {
		return 0, nil
	}
	b, now := tier.Backlog{Stable: stable, Sealed: log.SealedBelow(stable)}, t.Sys.Now()
	if b.Bytes, _, err = log.SizeBetween(head.End, stable); err != nil {
		return 0, err
	}
	if b.Expired, err = log.LocallyExpiredBelow(stable, config.Local.Age, config.Local.Bytes, now); err == nil && config.Delays() {
		b.Lagged, err = log.LocallyExpiredBelow(stable, config.Lag.Age, config.Lag.Bytes, now)
	}
	return config.Due(b), err
}

// due returns the end of the records that the visit has to upload.
func (v *visit) due() (wire.Offset, error) {
	if v.restored != nil {
		return v.restored.LastStable, nil
	}
	return v.t.due(v.view.Log, &v.head, &v.config, v.view.LastStable)
}

// upload puts one data object and the next manifest, and commits them. It returns whether more records are due.
func (v *visit) upload() (more bool, err error) {
	if v.surveyed != v.head.ID || v.localStart() > v.head.End {
		return false, errLater
	}
	m, err := v.manifest()
	if err == nil && v.head.Empty() {
		err = v.t.approve(v.ctx)
	}
	if err != nil {
		return false, err
	}
	u, due, err := v.putRecords()
	if err != nil || len(u.Chunks) == 0 && !v.borrowsManifest() {
		return false, err
	}
	x, err := m.Extend(&v.head, u, v.pages, tier.PageChunks)
	if err == nil && planted.HeadBeforeObjects {
		return false, errors.Join(v.commit(x.Proposal), v.folder.Put(v.ctx, &x))
	}
	if err == nil {
		err = v.put(0, func() error { return v.folder.Put(v.ctx, &x) })
	}
	if err == nil {
		err = v.confirm(&x.Proposal.Next)
	}
	if err != nil {
		return false, err
	}
	v.loaded, v.loadedName = x.Manifest, x.Proposal.Next.Manifest
	v.t.cache.Succeed(v.folder, v.head.Manifest, v.loadedName, v.loaded)
	if err := v.commit(x.Proposal); err != nil {
		return false, err
	}
	v.noteSuccess(false, v.t.Sys.Now())
	return v.head.End < due, nil
}

// confirm returns an error unless the cluster's store has the objects of an upload. The success of a put proves nothing:
// a gateway can answer each request with status 200, and a directory can be unmounted at any time.
func (v *visit) confirm(next *tier.Head) (err error) {
	if v.loaded = nil; !v.head.Empty() {
		_, err = v.manifest()
	} else if err = v.t.recognize(v.ctx); err == nil {
		err = v.t.identify(v.ctx)
	}
	if err != nil {
		return err
	}
	if err := v.folder.Prove(v.ctx, next, v.head.End, next.End); err != nil {
		return fmt.Errorf("the store has accepted an upload, but does not show it: %w", err)
	}
	return nil
}

// putRecords puts the next data object, if records are due. It also returns the end of all due records.
func (v *visit) putRecords() (tier.Upload, wire.Offset, error) {
	memory, _ := v.t.buffers.Get().(*[]byte)
	if memory == nil {
		memory = new([]byte)
	}
	o := remote.Object{Upload: tier.Upload{Name: v.head.NextName(v.leader.LeaderEpoch, rand.Uint64())}, Content: *memory}
	defer func() {
		*memory = o.Content
		v.t.buffers.Put(memory)
	}()
	v.waitsFor(wire.TierLog, v.t.Sys.Now())
	due, err := v.due()
	if err == nil {
		err = o.Fill(v.leader.TopicPartition, v.view.Log, v.head.End, due, v.t.Sys.Now())
	}
	if v.leading() == nil || v.localStart() > v.head.End { // the log may have other records than the view has promised
		err = errLater
	}
	if err == nil && len(o.Chunks) > 0 {
		err = v.put(int64(len(o.Content)), func() error { return v.folder.Store.Put(v.ctx, v.folder.Key(o.Name), o.Content) })
	}
	return o.Upload, due, err
}

// put paces and counts a put with some bytes of records.
func (v *visit) put(bytes int64, put func() error) error {
	v.waitsFor(wire.TierThrottled, v.t.Sys.Now())
	if v.t.copying.wait(v.ctx, bytes) != nil {
		return errLater
	}
	if !v.t.Partitions.Leased() { // the topic may be long deleted, and no sweeper would find the object
		v.waitsFor(wire.TierController, v.t.Sys.Now())
		return errors.New("the leader has no contact with a controller")
	}
	v.waitsFor(wire.TierStore, v.t.Sys.Now())
	err := put()
	if err == nil { // Tiers.run counts failures
		v.t.count(v.leader.TopicPartition, func(c *Counters) { c.Copy.add(bytes, err) })
	}
	v.sweeps.expectLate(v.head.Sequence, v.t.Sys.Now())
	return err
}
