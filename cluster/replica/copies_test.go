package replica

import (
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

func TestBrokerUsesCopyAtHomeUnlessAnotherHasContinued(t *testing.T) {
	at := func(epoch wire.LeaderEpoch, end wire.Offset, home bool) Copy {
		return Copy{End: wire.EpochEnd{LeaderEpoch: epoch, EndOffset: end}, AtHome: home}
	}
	for name, copies := range map[string][]Copy{ // the second copy is the right one
		"older copy":                       {at(1, 10, false), at(1, 30, true)},
		"equal copy":                       {at(1, 30, false), at(1, 30, true)},
		"copy with a truncated end":        {at(1, 40, false), at(2, 30, true)},
		"older copy at home":               {at(1, 10, true), at(2, 30, false)},
		"no copy at home":                  {at(1, 10, false), at(1, 30, false)},
		"all records expired in the newer": {at(1, 10, true), at(wire.NoEpoch, 30, false)},
	} {
		if got := ChooseCopy(copies); got != 1 {
			t.Errorf("%s: chosen copy = %d, want 1", name, got)
		}
	}
}
