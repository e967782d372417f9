package sim

import (
	"slices"
	"time"

	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/tier"
)

// sweep deletes the objects that neither the head nor a backup needs. Unlike the real sweeper, it lists the whole tier.
func (v *visit) sweep() error {
	if v.w.Now()-v.swept < time.Second || v.backupRuns(v.image) {
		return nil
	}
	v.swept = v.w.Now()
	m, err := v.manifest()
	if err != nil {
		return err
	}
	names, err := v.list(v.partition, v.head.ID)
	if err != nil {
		return err
	}
	head := v.mutateSweep()
	if slices.ContainsFunc(names, func(n tier.Name) bool { return head.Outdated(n, v.epoch) }) {
		v.surveyed = 0
		return errLater
	}
	if names, err = m.Garbage(&head, v.epoch, names, v.folder.pages); err == nil {
		_, err = v.deleteUnlessKept(v.partition, names)
	}
	return err
}

func (t *tiers) backupRuns(img *metadata.Image) bool {
	return img.Backups().Running && t.w.mutant != SweepDuringBackup
}

// deleteUnlessKept deletes garbage, and reports whether backups need some of it.
func (j *job) deleteUnlessKept(partition int, garbage []tier.Name) (spared bool, err error) {
	doomed := slices.DeleteFunc(garbage, func(n tier.Name) bool {
		return j.kept(objectKey{partition, n}) && j.w.mutant != SweepIgnoresBackups
	})
	if spared = len(doomed) < len(garbage); spared {
		j.stats.Spared++
	}
	if len(doomed) > 0 {
		err = j.delete(partition, doomed)
	}
	return spared, err
}

// forgetAfter is how long a dropped tier stays in the image. No broker with an older image may put an object later. The
// faults of a seed can keep images from a broker all the time, so this is longer than they last.
const forgetAfter = 50 * time.Second

// droppedSweeper deletes the objects of dropped tiers for the controller.
type droppedSweeper struct {
	term int
	seen map[metadata.DroppedTier]time.Duration // by the controller of that term
}

func (s *droppedSweeper) sweep(j *job) error {
	c := j.w.controller
	if s.seen == nil || s.term != c.term {
		s.term, s.seen = c.term, make(map[metadata.DroppedTier]time.Duration)
	}
	if !c.up || j.backupRuns(c.committed()) {
		return nil
	}
	for gone := range c.committed().DroppedTiers() {
		if s.seen[gone] == 0 {
			s.seen[gone] = j.w.Now()
		}
		last := j.w.Now()-s.seen[gone] >= forgetAfter || j.w.mutant == DroppedTierForgotten
		names, err := j.list(int(gone.Partition), gone.ID)
		if err != nil {
			return err
		}
		spared, err := j.deleteUnlessKept(int(gone.Partition), names)
		if err != nil {
			return err
		}
		if last && !spared {
			j.stats.ForgottenTiers++
			c.decide(metadata.ForgetTiers{Tiers: []metadata.DroppedTier{gone}}, func(any) {})
		}
	}
	return nil
}

// backup is what the sweepers know of a backup: the data objects to which it refers.
type backup struct{ objects []objectKey }

func (t *tiers) kept(key objectKey) bool {
	return slices.ContainsFunc(t.backups, func(b *backup) bool { return slices.Contains(b.objects, key) })
}

// backUp orders a backup, or makes the one that is ordered. The sweepers can see its objects only when it is complete.
func (j *job) backUp() error {
	w, c := j.w, j.w.controller
	state, recoveries := c.committed().Backups(), j.stats.Recoveries
	if !state.Running {
		if !w.Calm {
			c.decide(metadata.BeginBackup{Token: w.Random.Uint64()}, func(any) {})
		}
		return nil
	}
	b := new(backup)
	for _, t := range j.truths {
		for _, name := range t.objects {
			if name.Kind == tier.KindData {
				b.objects = append(b.objects, objectKey{t.partition, name})
			}
		}
	}
	if !j.sleep(w.Between(0, 2*time.Second)) || recoveries != j.stats.Recoveries {
		return errLater
	}
	for _, key := range b.objects {
		if j.bucket.objects[key] == nil {
			w.Violate("a new backup refers to %+v, which is deleted", key)
		}
	}
	j.stats.Backups++
	j.backups = append(j.backups, b)
	w.At(8*time.Second, nil, func() { j.backups = j.backups[1:] })
	c.decide(metadata.EndBackup{Number: state.Order.Number}, func(any) {})
	return nil
}
