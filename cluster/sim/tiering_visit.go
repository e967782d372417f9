package sim

import (
	"errors"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/wire"
)

// visit takes the place of the type with this name in package actors/tier, and has the same steps.
type visit struct {
	*job
	process   *process
	partition int
	epoch     wire.LeaderEpoch
	surveyed  tier.ID // tier that was compared with the bucket in this leader epoch
	swept     time.Duration
	folder    folder

	// refresh sets these fields.
	image             *metadata.Image
	head              tier.Head
	replica           *replicaActor // nil while the head is doubted
	watermark, stable wire.Offset
}

// startJobs lets a process visit the partitions that it leads.
func (t *tiers) startJobs(p *process) {
	for i := range p.replicas {
		t.repeat(&p.Process, 500*time.Millisecond, (&visit{process: p, partition: i}).run)
	}
}

func (v *visit) run(j *job) error {
	if v.job = j; v.process.image == nil {
		return errLater
	}
	if state, _ := v.process.image.Partition(v.w.topic, int32(v.partition)); state.LeaderEpoch != v.epoch {
		v.epoch, v.surveyed = state.LeaderEpoch, 0
	}
	v.folder = j.downloads(v.partition)
	for {
		for _, step := range []func() error{v.refresh, v.reconcile, v.clean, v.refresh, v.upload} {
			if err := step(); err != nil {
				return err
			}
		}
	}
}

// refresh takes the newest image. It fails unless the broker still leads.
func (v *visit) refresh() error {
	v.image, v.replica = v.process.image, nil
	head, tiered := v.image.Tier(v.w.topicPartition(v.partition))
	state, _ := v.image.Partition(v.w.topic, int32(v.partition))
	if !tiered || state.LeaderEpoch != v.epoch || state.Leader != v.process.machine.id {
		return errLater
	}
	if v.head = head; head.Doubted {
		return nil
	}
	if v.replica = v.process.replicas[v.partition]; !v.leading() {
		return errLater
	}
	v.replica.followTier()
	v.watermark, v.stable = v.replica.watermark, v.replica.lastStable()
	return nil
}

func (v *visit) leading() bool {
	return v.replica != nil && v.replica.leader != nil && v.replica.epoch == v.epoch
}

func (v *visit) localStart() wire.Offset {
	if v.replica == nil {
		return 0
	}
	return v.replica.log.cache.start
}

// commit proposes a head, and waits until the image has another one. Unlike the real visit, it gives up after a while, so
// that several proposals of one leader can be on their way.
func (v *visit) commit(p tier.Proposal) error {
	v.w.note(v.process.machine, "p%d: proposes %+v", v.partition, p)
	v.process.commandTier(metadata.AdvanceTier{TierLeader: v.process.tierLeader(v.partition, v.epoch), Proposal: p}, func() {})
	for pause := 20 * time.Millisecond; pause < time.Second && v.sleep(pause); pause *= 2 {
		if err := v.refresh(); err != nil || v.head.Sequence != p.Previous {
			return err
		}
	}
	return errLater
}

func (v *visit) manifest() (*tier.Manifest, error) {
	m, err := v.folder.manifest(v.head.Manifest)
	if errors.Is(err, errNotFound) {
		v.surveyed = 0
	}
	return m, err
}

// reconcile makes the head agree with the bucket and with the leader's log.
func (v *visit) reconcile() error {
	if v.head.ID != 0 && (v.surveyed != v.head.ID || v.localStart() > v.head.End) {
		if err := v.survey(); err != nil {
			return err
		}
	}
	if v.head.ID == 0 || v.localStart() > v.head.End {
		v.stats.Skips++
		p, _ := v.head.Reach(v.epoch, v.localStart(), false) // the bucket is complete, so an operator would agree
		if err := v.commit(p); err != nil {
			return err
		}
	}
	if v.surveyed = v.head.ID; v.head.ID == 0 {
		return errLater
	}
	return nil
}

// survey adopts what the bucket has beyond the head.
func (v *visit) survey() error {
	names, err := v.list(v.partition, v.head.ID, v.head.Manifest.Tier)
	if err != nil {
		return err
	}
	found := tier.Found{Objects: names, Manifest: v.folder.manifest, Pages: v.folder.pages}
	p, needed, err := v.head.Adopt(v.epoch, v.localStart(), found)
	if needed = v.mutateSurvey(&p) || needed; err != nil || !needed {
		return err
	}
	if v.head.Doubted && p.Next.End > v.head.End {
		v.stats.Adoptions++
	}
	return v.commit(p)
}

// clean applies the retention and sweeps. A failure of the bucket in these steps does not stop uploads.
func (v *visit) clean() error {
	err := v.retain()
	if err == nil {
		err = v.sweep()
	}
	if errors.Is(err, errBucket) {
		return nil
	}
	return err
}

func (v *visit) retain() error {
	c, limit, now := &v.replica.log.cache, v.profile.Config.Total, v.now()
	v.truths[v.partition].allowExpiry(v.replica)
	local := tier.Unsent{Bytes: sizeOf(between(c.batches, v.head.End, v.watermark)), Expired: v.replica.expiredBelow(v.watermark, limit)}
	local.ExpiredEpoch = c.epochBefore(local.Expired)
	if v.w.mutant == BytesCountTwice {
		local.Bytes = sizeOf(c.batches)
	}
	m, err := v.manifest()
	if err != nil {
		return err
	}
	p, _, err := m.Retain(&v.head, limit, local, now, v.folder.pages)
	if err != nil || p == v.head.Propose() {
		return err
	}
	v.stats.Expiries++
	return v.commit(p)
}

// upload puts one data object and the next manifest, and commits them. It returns errLater if nothing is due.
func (v *visit) upload() error {
	m, err := v.manifest()
	if err != nil {
		return err
	}
	if v.surveyed != v.head.ID || !v.leading() || v.localStart() > v.head.End {
		return errLater
	}
	u, data := v.fill()
	if borrowed := !v.head.Empty() && v.head.Manifest.Tier != v.head.ID; len(u.Chunks) == 0 && !borrowed {
		return errLater
	}
	x, err := m.Extend(&v.head, u, v.folder.pages, pageChunks)
	if err != nil {
		return err
	}
	v.mutateExtension(&x)
	put := func(needed bool, kind tier.Kind, o *object) {
		if needed && err == nil {
			err = v.put(objectKey{v.partition, u.Name.As(kind)}, o)
		}
	}
	put(len(u.Chunks) > 0, tier.KindData, data)
	put(x.Page != nil, tier.KindPage, &object{Manifest: tier.Manifest{Entries: x.Page}})
	put(true, tier.KindManifest, &object{Manifest: *x.Manifest})
	if err != nil {
		return err
	}
	if v.stats.Uploads++; x.Page != nil {
		v.stats.Pages++
	}
	if v.w.mutant == RemovalBeforeCommit && v.leading() {
		v.replica.removeBelow(v.replica.expiredBelow(x.Proposal.Next.End, v.profile.Config.Local))
	}
	return v.commit(x.Proposal)
}

// fill returns the next data object.
func (v *visit) fill() (tier.Upload, *object) {
	u, data := tier.Upload{Name: v.head.NextName(v.epoch, uint64(v.w.Random.Uint32()))}, new(object)
	from, due := v.mutateRange(v.head.End, v.replica.due(v.head.End, v.stable))
	c := &v.replica.log.cache
	rest := between(c.batches, from, due)
	if n := len(rest); n > 0 && rest[n-1].next() > due {
		rest = rest[:n-1] // a read of the real log has no record at or above its limit
	}
	for len(rest) > 0 && len(u.Chunks) < 4 {
		batches := rest[:min(len(rest), 1+v.w.Random.IntN(8))]
		e := tier.Entry{Object: u.Name, From: from, Bytes: sizeOf(batches), Position: uint32(len(u.Chunks))}
		for _, b := range batches {
			e.To, e.Newest = b.next(), max(e.Newest, b.time)
			u.Epochs = append(u.Epochs, tier.EpochStart{Epoch: b.epoch, Start: max(b.base, from)})
		}
		u.Chunks, data.chunks = append(u.Chunks, e), append(data.chunks, chunk{batches, c.abortedIn(e.From, e.To)})
		rest, from = rest[len(batches):], e.To
	}
	v.mutateObject(data, from)
	return u, data
}
