package storage_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/troupe-mq/troupe/storage/crashfs"
	"github.com/troupe-mq/troupe/wire"
)

// A recovery of the cluster raises the leader epochs by 2^20. A partition that gets no records can also see many
// elections between two batches.
func TestEpochJumpIsNotTakenForDamage(t *testing.T) {
	const recovery = 1 << 20
	for name, c := range map[string]struct {
		recoveries uint64
		epochs     []wire.LeaderEpoch // of the batches after the first ones, which have epoch 6
	}{
		"one batch after a recovery":             {1, []wire.LeaderEpoch{recovery + 7}},
		"lost voters had used higher epochs":     {1, []wire.LeaderEpoch{9, recovery + 7}},
		"one batch after three recoveries":       {3, []wire.LeaderEpoch{3*recovery + 9}},
		"one batch after each of two recoveries": {2, []wire.LeaderEpoch{recovery + 7, 2*recovery + 8}},
		"recovery that meta.json does not show":  {0, []wire.LeaderEpoch{recovery + 7, recovery + 7}},
		"many elections, and then one more":      {0, []wire.LeaderEpoch{100_000, 100_001}},
		"two jumps that meta.json does not show": {0, []wire.LeaderEpoch{recovery, 2 * recovery, 2 * recovery}},
	} {
		for _, rebuilt := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/rebuilt=%t", name, rebuilt), func(t *testing.T) {
				disk := crashfs.New()
				s := epochLog(t, disk, func(int) wire.LeaderEpoch { return 6 })
				identity := s.dir.Identity()
				identity.RecoveryEpoch = c.recoveries
				err := s.dir.SaveIdentity(identity)
				for _, epoch := range c.epochs {
					err = errors.Join(err, s.append(epoch))
				}
				h := s.h
				if rebuilt {
					err = errors.Join(err, s.close(), disk.Remove("data/orders-0/leader-epoch-checkpoint"))
				} else { // the jump is above the recovery point
					disk = disk.Kill()
					_ = s.dir.Close()
				}
				if err != nil {
					t.Fatal(err)
				}
				if s, err = openSession(disk, "boot-1", h); err != nil {
					t.Fatal(err)
				}
				s.expectHealthy(t, disk)
			})
		}
	}
}
