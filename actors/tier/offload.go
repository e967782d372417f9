package tier

import (
	"errors"
	"fmt"

	"github.com/troupe-mq/troupe/actors/replica"
	"github.com/troupe-mq/troupe/cluster/metadata"
	"github.com/troupe-mq/troupe/cluster/settings"
)

// ErrTurnLost means that the tier or the turns of a restore have changed during Offload. That is no fault.
var ErrTurnLost = errors.New("the replica no longer fills the tier")

// Offload uploads the stable records of a log that a restore fills, and lets the log start at the tier end. The partition has
// no leader yet. The replica takes a leader's steps instead, with the same proofs.
func (t *Tiers) Offload(f *replica.Filling) error {
	image := t.Sys.Image.Load()
	if image.FillMode(f.TP, image.Self) != metadata.FillTier {
		return ErrTurnLost
	}
	state, _ := image.Partition(f.TP.Topic, f.TP.Partition)
	p := &partition{ctx: f.Context, leader: metadata.TierLeader{TopicPartition: f.TP, Broker: image.Self, LeaderEpoch: state.LeaderEpoch}}
	v := &visit{t: t, partition: p, folder: t.folder(f.TP), restored: &replica.LeaderView{Log: f.Log(), LastStable: f.Stable()}}
	v.pages = v.folder.Pages(p.ctx)
	err := v.uploadRestored()
	if err == nil && v.localStart() < v.head.End {
		err = v.folder.Prove(v.ctx, &v.head, v.localStart(), min(f.End(), v.head.End))
	}
	switch {
	case errors.Is(err, errLater):
		return ErrTurnLost
	case err != nil:
		return fmt.Errorf("move restored records to %s: %w", settings.KeyTierURL, err)
	}
	return f.StartAt(v.head.End)
}

// uploadRestored uploads all stable records. It needs no survey, since the first leader finds the leftovers of failed uploads.
func (v *visit) uploadRestored() error {
	err := v.refresh()
	if err == nil && v.head.ID == 0 {
		err = v.commit(v.head.Skip(v.localStart()))
	}
	if err == nil && v.localStart() > v.head.End {
		return fmt.Errorf("the offsets %d to %d are neither in the tier nor on the disk: delete the topic, and restore it again",
			v.head.End, v.localStart()-1)
	}
	v.surveyed = v.head.ID
	for more := v.head.End < v.restored.LastStable; more && err == nil; {
		more, err = v.upload()
	}
	return err
}
