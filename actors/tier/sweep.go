package tier

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/troupe-mq/troupe/actors/planted"
	"github.com/troupe-mq/troupe/cluster/tier"
	"github.com/troupe-mq/troupe/cluster/twin"
	"github.com/troupe-mq/troupe/storage/remote"
)

const (
	// lateLimit is how long after its call a put is expected to take effect, also one that has failed.
	lateLimit = 10 * time.Minute
	// fullInterval is the time between two sweeps of all groups. They find what has come even later.
	fullInterval = 24 * time.Hour
	// keptIntervals is the number of intervals after which the sweeper looks again at objects that backups have needed.
	keptIntervals = 20
)

// sweeps says which groups of a tier can have garbage: the newest, and those that retention has passed. A new leader
// sweeps all groups.
type sweeps struct {
	head  tier.Head // at the last sweep
	first int64     // group of its oldest chunk
	at    time.Time
	full  time.Time // when all groups are due
	kept  time.Time // when the groups below the oldest chunk are due; zero unless backups need some of their objects

	late     time.Time // when the groups from lateFrom on are due; zero if no put can be on its way
	lateFrom int64
	lastPut  time.Time

	waiting twin.Waiting[tier.Name] // garbage that another cluster with the same id may need
}

// expectLate notes that an object above a sequence number may appear later.
func (s *sweeps) expectLate(sequence int64, now time.Time) {
	if s.lastPut = now; s.late.IsZero() {
		s.late, s.lateFrom = now.Add(lateLimit), remote.GroupOf(sequence)
	}
}

func isDue(at, now time.Time) bool { return !at.IsZero() && !now.Before(at) }

// sweep deletes the objects that neither the head nor a backup needs. A reader of an older head gets an error, and
// retries with the new one.
func (v *visit) sweep() error {
	s, now, interval := &v.sweeps, v.t.Sys.Now(), v.image.TierSettings().Interval
	full, late, kept := !now.Before(s.full), isDue(s.late, now), isDue(s.kept, now)
	permit, waited := v.t.watch.Permit(), make(map[int64]bool)
	for _, n := range s.waiting.Due(permit) {
		waited[remote.GroupOf(n.Sequence)] = true
	}
	due := full || late || kept || len(waited) > 0 || v.head != s.head
	backingUp := v.image.Backups().Running && !planted.SweepDuringBackup
	if !due || now.Sub(s.at) < interval/2 || backingUp {
		return nil
	}
	s.at = now
	first, newest := remote.GroupOf(v.oldest.Object.Sequence), remote.GroupOf(s.head.Manifest.Sequence)
	if late {
		newest = min(newest, s.lateFrom)
	}
	remain, err := v.sweepGroups(permit, func(group int64) bool {
		passed := (group <= first || v.head.Empty()) && (group >= s.first || kept)
		return full || passed || waited[group] || group >= newest
	})
	if err != nil {
		return err
	}
	if late {
		if s.late = (time.Time{}); now.Sub(s.lastPut) < lateLimit {
			s.late, s.lateFrom = now.Add(lateLimit), remote.GroupOf(v.head.Sequence)
		}
	}
	if s.full.IsZero() {
		s.expectLate(v.head.Manifest.Sequence, now) // of the previous leader
	}
	if full {
		s.full = now.Add(fullInterval)
	}
	if kept {
		s.kept = time.Time{}
	}
	if remain && s.kept.IsZero() {
		s.kept = now.Add(keptIntervals * interval)
	}
	s.waiting.RemoveDue(permit)
	s.head, s.first = v.head, first
	return nil
}

// sweepGroups sweeps the wanted groups, and returns whether backups need some of their garbage.
func (v *visit) sweepGroups(permit twin.Permit, wanted func(group int64) bool) (remain bool, err error) {
	m, err := v.manifest()
	if err != nil {
		return false, err
	}
	b := broom{t: v.t, waits: func(n tier.Name) bool { return !v.sweeps.waiting.Admit(n, permit) }}
	err = v.folder.EachGroup(v.ctx, v.head.ID, wanted, func(listed remote.Listing) error {
		names := slices.Collect(maps.Keys(listed))
		if slices.ContainsFunc(names, func(n tier.Name) bool { return v.head.Outdated(n, v.leader.LeaderEpoch) }) {
			v.surveyed = 0
			return errLater
		}
		garbage, err := m.Garbage(&v.head, v.leader.LeaderEpoch, names, v.pages)
		if err != nil {
			return err
		}
		return b.delete(v.ctx, v.folder, garbage, listed)
	})
	v.noteGarbage(b.failed)
	return b.spared, err
}

// broom deletes garbage unless backups need it. Its owner has seen an image without a running backup before.
type broom struct {
	t      *Tiers
	waits  func(tier.Name) bool  // nil if all garbage has waited long enough
	kept   func(key string) bool // nil until a data object is garbage
	spared bool                  // backups need some of the garbage
	failed amount                // objects that could not be deleted
}

type amount struct{ objects, bytes int64 }

func (b *broom) delete(ctx context.Context, folder remote.Folder, garbage []tier.Name, sizes remote.Listing) (err error) {
	var doomed []tier.Name
	var bytes int64
	for _, n := range garbage {
		if n.Kind == tier.KindData && b.kept == nil && b.t.Kept != nil {
			if b.kept, err = b.t.Kept(ctx); err != nil {
				return err
			}
		}
		if b.kept != nil && b.kept(folder.Key(n)) {
			b.spared = true
		} else if b.waits == nil || !b.waits(n) {
			doomed, bytes = append(doomed, n), bytes+sizes[n]
		}
	}
	if len(doomed) == 0 {
		return nil
	}
	if err := b.t.watch.Confirm(ctx); err != nil {
		return err
	}
	if err = folder.Delete(ctx, doomed); err != nil {
		b.failed = amount{int64(len(doomed)), bytes}
	}
	b.t.count(folder.TopicPartition, func(c *Counters) { c.Delete.add(bytes, err) })
	return err
}
