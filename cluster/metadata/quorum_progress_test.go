package metadata

import (
	"testing"
	"time"
)

func TestMemberIsStalledWhileItRespondsWithoutStoringEntries(t *testing.T) {
	const proposed = 9
	var p MemberProgress
	for second, step := range []struct {
		match         uint64
		down          bool
		stalled, took time.Duration
	}{
		{match: 5},
		{match: 5, stalled: time.Second},
		{match: 5, down: true},
		{match: 5},
		{match: 5, stalled: time.Second},
		{match: 6, took: time.Second},
		{match: proposed},
		{match: proposed},
	} {
		p.Update(step.match, proposed, !step.down, time.Unix(int64(second), 0))
		if p.Stalled != step.stalled || p.Took != step.took {
			t.Errorf("Stalled and Took in second %d = %v, %v, want %v, %v", second, p.Stalled, p.Took, step.stalled, step.took)
		}
	}
}

func TestStalledVoterIsReplacedOnlyByALearnerThatStoresEntries(t *testing.T) {
	for name, tc := range map[string]struct {
		stalled map[uint64]time.Duration
		voters  raftIDs
		learner uint64
	}{
		"a short stall":      {map[uint64]time.Duration{102: deadAfter - 1}, raftIDs{101, 102, 103}, 104},
		"a follower":         {map[uint64]time.Duration{102: deadAfter}, raftIDs{101, 103, 104}, 102},
		"the leader":         {map[uint64]time.Duration{101: deadAfter}, raftIDs{102, 103, 104}, 101},
		"the learner, too":   {map[uint64]time.Duration{102: deadAfter, 104: stalledAfter}, raftIDs{101, 102, 103}, 104},
		"most of the voters": {map[uint64]time.Duration{102: deadAfter, 103: deadAfter}, raftIDs{101, 102, 103}, 104},
	} {
		t.Run(name, func(t *testing.T) {
			q := newQuorumCluster(t, racks(4)...)
			q.settle()
			for i, m := range q.state.Members {
				q.state.Members[i].Stalled = tc.stalled[m.ID]
			}
			q.settle()
			q.expectGroup(tc.voters, raftIDs{tc.learner})
		})
	}
}
