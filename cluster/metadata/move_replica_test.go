package metadata

import (
	"testing"

	"github.com/troupe-mq/troupe/cluster/settings"
)

func TestMovedLeaderStaysLeaderInNewEpoch(t *testing.T) {
	c := newCluster(t, 0)
	c.do(twoDisks(1))
	id := c.mustCreate("t", 2, 1)
	n := c.partitionIn(id, "disk-b")
	for range 2 { // the second report changes nothing
		if err := c.do(MoveReplica{Topic: id, Partition: n, Broker: 1, Incarnation: 1, Directory: "disk-a"}); err != nil {
			t.Fatal(err)
		}
		c.expect(id, n, want{1, [2]int32{1, 2}, ids{1}, nil})
	}
}

func TestInvalidRateOfMovesBetweenDirectoriesCountsAsDefault(t *testing.T) {
	for value, want := range map[string]int64{"fast": Unthrottled, "-1": Unthrottled, "0": 1, "500": 500} {
		if err := settings.ValidateBrokerConfig(settings.KeyDirMoveRate, value); err != nil {
			t.Errorf("start with the rate %q = %v, want no error, as in released versions", value, err)
		}
		if got := NewImage().Local(1, map[string]string{settings.KeyDirMoveRate: value}).DirMoveRate(); got != want {
			t.Errorf("rate for %q = %d, want %d", value, got, want)
		}
	}
}
