package explain

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupe-mq/troupe/wire"
)

var now = time.UnixMilli(1_790_000_000_000)

// at returns the progress in a partition of topic orders, in which the group has committed offset 1000.
func at(partition int32, member wire.MemberID, lag int64, behind, sinceCommit time.Duration) wire.PartitionProgress {
	return wire.PartitionProgress{
		Topic: "orders", Partition: partition, Member: member, Offset: 1000, Committed: now.Add(-sinceCommit),
		End: wire.Offset(1000 + lag), Stable: wire.Offset(1000 + lag), Lag: lag, Behind: behind, Arrives: 100,
	}
}

// reading sets how many records per second the group reads, and the time between two commits.
func reading(p wire.PartitionProgress, rate int64, interval time.Duration) wire.PartitionProgress {
	p.Pace = wire.CommitPace{Records: rate * int64(interval/time.Second) * 10, Time: 10 * interval, Commits: 10}
	return p
}

func members(ids ...wire.MemberID) (members []wire.DescribedMember) {
	for _, id := range ids {
		members = append(members, wire.DescribedMember{Member: id, ClientID: "client-" + string(id), ClientHost: "/10.0.0.7"})
	}
	return members
}

func TestGroupDiagnosisFindsCauseOfLag(t *testing.T) {
	busy := reading(at(0, "a", 90_000, 5*time.Minute, 3*time.Second), 200, 5*time.Second)
	busy.Arrives = 1000
	blocked := at(0, "a", 500, time.Minute, time.Minute)
	blocked.Stable = 1000
	uncommitted := at(0, "a", 0, 0, 0)
	uncommitted.Offset, uncommitted.Lag, uncommitted.Behind, uncommitted.End = wire.NoOffset, -1, -1, 10
	offline := at(0, "a", 0, 0, 0)
	offline.Err = wire.LeaderNotAvailable
	for name, c := range map[string]struct {
		state      wire.GroupState
		members    []wire.DescribedMember
		partitions []wire.PartitionProgress
		cause      wire.LagCause // in the first partition
		bad        wire.ExplainedState
		says       []string // parts of the first finding
	}{
		"the group has read everything": {wire.GroupStable, members("a"), []wire.PartitionProgress{at(0, "a", 0, 0, time.Hour)}, wire.NoLag, wire.StateFine, nil},
		"the group is only two seconds behind": {
			wire.GroupStable, members("a"), []wire.PartitionProgress{at(0, "a", 50, 2*time.Second, 3*time.Second)}, wire.NoLag, wire.StateFine, nil,
		},
		"no consumer runs": {
			wire.GroupEmpty, nil,
			[]wire.PartitionProgress{at(0, "", 1500, time.Hour, time.Hour)},
			wire.LagNoMember, wire.StateProblem,
			[]string{"1,500 records wait in orders/0.", "No consumer of the group is running.", "12 minutes ago", "stopped sending heartbeats"},
		},
		"a consumer hangs": {
			wire.GroupStable, members("a", "b"),
			[]wire.PartitionProgress{reading(at(0, "a", 9000, 90*time.Second, 95*time.Second), 100, 5*time.Second), at(1, "b", 0, 0, 0)},
			wire.LagStalled, wire.StateProblem,
			[]string{"client-a at 10.0.0.7", "committed nothing there for 95 seconds, but still sends heartbeats", "hangs"},
		},
		"a consumer hangs after it had read everything": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{reading(at(0, "a", 9000, 90*time.Second, 90*time.Second), 100, 5*time.Second)},
			wire.LagStalled, wire.StateProblem,
			[]string{"hangs"},
		},
		"a consumer processes slowly": {
			wire.GroupStable, members("a", "b"),
			[]wire.PartitionProgress{
				reading(at(0, "a", 9000, 2*time.Minute, 4*time.Second), 20, 5*time.Second), reading(at(1, "b", 10, time.Second, 4*time.Second), 100, 5*time.Second),
			},
			wire.LagSlow, wire.StateWarning,
			[]string{"client-a at 10.0.0.7, reads 20 records/s, and 100 records/s arrive", "never catches up", "The other members keep up."},
		},
		"all consumers process slowly": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{
				reading(at(0, "a", 9000, 2*time.Minute, 4*time.Second), 20, 5*time.Second), reading(at(1, "a", 9000, 2*time.Minute, 4*time.Second), 20, 5*time.Second),
			},
			wire.LagSlow, wire.StateWarning,
			[]string{"18,000 records wait in orders/0 and orders/1.", "reads 40 records/s, and 200 records/s arrive"},
		},
		"a member is slow in one partition, and has not begun to read another one": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{uncommitted, reading(at(1, "a", 9000, 2*time.Minute, 4*time.Second), 20, 5*time.Second)},
			wire.LagSlow, wire.StateWarning, nil,
		},
		"a member catches up in one partition, and has not begun to read another one": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{uncommitted, reading(at(1, "a", 9000, 2*time.Minute, 4*time.Second), 120, 5*time.Second)},
			wire.LagCatchingUp, wire.StateWarning,
			[]string{"reads 120 records/s, and 200 records/s arrive."},
		},
		"one partition is busy": {
			wire.GroupStable, members("a", "b", "c"),
			[]wire.PartitionProgress{
				busy, reading(at(1, "b", 0, 0, time.Second), 100, 5*time.Second), reading(at(2, "c", 0, 0, time.Second), 100, 5*time.Second),
			},
			wire.LagBusyPartition, wire.StateWarning,
			[]string{"1,000 records/s arrive in this partition", "reads 200 records/s", "more members do not help"},
		},
		"a consumer has committed nothing for 25 seconds": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{reading(at(0, "a", 900, 20*time.Second, 25*time.Second), 100, 5*time.Second)},
			wire.LagNotYetCommitted, wire.StateWarning,
			[]string{"at its last commit, 25 seconds ago", "client-a"},
		},
		"a slow consumer has committed nothing for 40 seconds": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{reading(at(0, "a", 9000, 5*time.Minute, 40*time.Second), 20, 5*time.Second)},
			wire.LagSlow, wire.StateWarning, nil,
		},
		"the group commits rarely": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{reading(at(0, "a", 6000, time.Minute, time.Minute), 100, 2*time.Minute)},
			wire.LagRareCommits, wire.StateFine,
			[]string{"commits only every 2 minutes"},
		},
		"the group catches up after a pause": {
			wire.GroupStable, members("a"),
			[]wire.PartitionProgress{reading(at(0, "a", 60_000, 10*time.Minute, 2*time.Second), 1100, 5*time.Second)},
			wire.LagCatchingUp, wire.StateWarning,
			[]string{"in about 60 seconds"},
		},
		"no member has subscribed to the topic": {
			wire.GroupStable, members("a"), []wire.PartitionProgress{at(0, "", 10, time.Hour, time.Hour)}, wire.LagNotAssigned, wire.StateProblem, []string{"No member of the group has subscribed to orders."},
		},
		"a classic group rebalances": {
			wire.GroupPreparingRebalance, members("a"), []wire.PartitionProgress{at(0, "a", 10, time.Minute, time.Minute)}, wire.LagRebalancing, wire.StateWarning, []string{"No member reads them meanwhile"},
		},
		"a partition moves to another member": {
			wire.GroupReconciling, members("a"), []wire.PartitionProgress{at(0, "", 10, time.Minute, time.Minute)}, wire.LagRebalancing, wire.StateWarning, nil,
		},
		"a static member has stopped": {
			wire.GroupStable,
			[]wire.DescribedMember{{Member: "a", Instance: "till 3", Epoch: wire.StaticMemberPauses}},
			[]wire.PartitionProgress{at(0, "a", 10, time.Minute, time.Minute)},
			wire.LagMemberAway, wire.StateProblem,
			[]string{"till 3 has stopped"}, // the instance id "till 3" names a cash register
		},
		"a consumer has stopped, and its session has not ended": {
			wire.GroupStable,
			[]wire.DescribedMember{{Member: "a", ClientID: "client-a", ClientHost: "/10.0.0.7", Silent: true}},
			[]wire.PartitionProgress{reading(at(0, "a", 9000, 40*time.Second, 40*time.Second), 100, 5*time.Second)},
			wire.LagMemberAway, wire.StateProblem,
			[]string{"client-a at 10.0.0.7", "sends no heartbeats", "until its session expires"},
		},
		"a transaction stays open": {
			wire.GroupStable, members("a"), []wire.PartitionProgress{blocked}, wire.LagOpenTransaction, wire.StateProblem, []string{"An open transaction begins at offset 1,000"},
		},
		"a member never commits": {
			wire.GroupStable, members("a"), []wire.PartitionProgress{uncommitted}, wire.LagNeverCommitted, wire.StateWarning, []string{"never committed an offset for orders/0"},
		},
		"a partition is offline": {
			wire.GroupStable, members("a"), []wire.PartitionProgress{offline}, wire.LagUnavailable, wire.StateProblem, []string{"cannot read orders/0", "broker 2 is down"},
		},
		"an application of Kafka Streams lacks a topic": {wire.GroupNotReady, members("a"), nil, wire.NoLag, wire.StateProblem, []string{"is not ready"}},
	} {
		g := Group{
			GroupDescription: &wire.GroupDescription{Group: "billing", State: c.state, Members: c.members}, Partitions: slices.Clone(c.partitions), Now: now,
			Rebalances: []wire.Rebalance{{Trigger: wire.MemberExpired, Cause: "a", Began: now.Add(-12 * time.Minute)}},
			Partition: func(string, int32) wire.Diagnosis {
				return wire.Diagnosis{State: wire.StateProblem, Findings: []wire.Finding{{Chain: []string{"broker 2 is down"}}}}
			},
		}
		d := g.Diagnose()
		if len(g.Partitions) > 0 && g.Partitions[0].Cause != c.cause || d.State != c.bad {
			t.Errorf("%s: partitions and state = %+v and %s, want the cause %q and state %s",
				name, g.Partitions, d.State, c.cause, c.bad)
		}
		var text string
		if len(d.Findings) > 0 {
			text = strings.Join(d.Findings[0].Chain, " ")
		}
		for _, part := range c.says {
			if !strings.Contains(text, part) {
				t.Errorf("%s: explanation = %q, want %q in it", name, text, part)
			}
		}
		if c.bad != wire.StateFine && (d.Findings[0].Command == "" && c.cause != wire.LagCatchingUp && c.cause != wire.LagUnavailable) {
			t.Errorf("%s: command = \"\", want one", name)
		}
	}
}

func TestGroupDiagnosisLimitsFindings(t *testing.T) {
	g := Group{GroupDescription: &wire.GroupDescription{Group: "billing", State: wire.GroupStable}, Now: now}
	for n := range int32(50) {
		id := wire.MemberID(strings.Repeat("m", int(n)+1))
		g.Members = append(g.Members, wire.DescribedMember{Member: id, ClientID: strings.Repeat("x", 30_000)})
		g.Partitions = append(g.Partitions, at(n, id, int64(n)+1, time.Hour, time.Hour))
	}
	d := g.Diagnose()
	if len(d.Findings) != wire.MaxFindings || d.More != 40 || d.Findings[0].Partition != 49 {
		t.Errorf("findings, findings left out and first partition for 50 stalled members = %d, %d and %d, want %d, 40 and 49",
			len(d.Findings), d.More, d.Findings[0].Partition, wire.MaxFindings)
	}
	if length := len(strings.Join(d.Findings[0].Chain, "")); length > 1000 {
		t.Errorf("length of an explanation with a very long client id = %d, want 1000 at most", length)
	}
}

func TestProgressCombinesMembersAndCommits(t *testing.T) {
	group := &wire.GroupDescription{
		Members: []wire.DescribedMember{{Member: "a", Assigned: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{0, 1}}}}},
		Pending: []wire.NamedPartitions{{Topic: "orders", Partitions: []int32{3}}},
	}
	partitions := Progress(group, []wire.FetchedOffset{{Topic: "orders", Partition: 1, Offset: 7, Committed: now}, {Topic: "orders", Partition: 2, Offset: 9}})
	if len(partitions) != 4 {
		t.Fatalf("partitions of the group = %+v, want 4", partitions)
	}
	for n, want := range []wire.PartitionProgress{{Member: "a", Offset: -1}, {Member: "a", Offset: 7}, {Offset: 9}, {Offset: -1, Pending: true}} {
		if got := partitions[n]; got.Member != want.Member || got.Offset != want.Offset || got.Pending != want.Pending || got.Lag != -1 {
			t.Errorf("progress in partition %d = %+v, want %+v with unknown lag", n, got, want)
		}
	}
	p := &partitions[1]
	if Measure(p, &wire.AppendTime{LogStartOffset: 10, HighWatermark: 20, Appended: now, Age: time.Minute}); p.Lag != 13 || p.Deleted != 3 || p.Behind != time.Minute {
		t.Errorf("progress of a group at offset 7 in a log from 10 to 20 = %+v, want lag 13, 3 of them deleted, one minute behind", p)
	}
	if Measure(p, &wire.AppendTime{LogStartOffset: 0, HighWatermark: 7}); p.Lag != 0 || p.Behind != 0 {
		t.Errorf("progress of a group at the end = %+v, want no lag", p)
	}
}
