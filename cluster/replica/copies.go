package replica

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// Copy is one of several logs that a broker has of the same partition, each in another log directory.
type Copy struct {
	End    wire.EpochEnd // end offset, and the leader epoch of the last batch; NoEpoch without a batch
	AtHome bool          // the metadata names this directory
}

// ChooseCopy returns the index of the copy that the broker uses. That is the copy at home, unless another copy has
// continued further. An operator may have moved the log, and restored an older copy to its old place.
func ChooseCopy(copies []Copy) int {
	chosen := max(slices.IndexFunc(copies, func(c Copy) bool { return c.AtHome }), 0)
	for i, c := range copies {
		if c.continues(copies[chosen]) {
			chosen = i
		}
	}
	return chosen
}

// continues returns whether the copy has continued further than another one.
func (c Copy) continues(other Copy) bool {
	diverged := c.End.LeaderEpoch != wire.NoEpoch && c.End.LeaderEpoch < other.End.LeaderEpoch
	return c.End.EndOffset > other.End.EndOffset && !diverged
}
