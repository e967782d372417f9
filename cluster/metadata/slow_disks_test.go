package metadata

import (
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// slowDisks sends a broker's report to the controller: either all log directories of the broker are on slow disks, or none is.
func (c *cluster) slowDisks(id wire.BrokerID, slow bool) {
	c.t.Helper()
	b, _ := c.img.Registration(id)
	report := ReportSlowDisks{Broker: id, Incarnation: b.Incarnation}
	for _, dir := range b.Directories {
		if slow {
			report.Directories = append(report.Directories, dir.ID)
		}
	}
	if err := c.do(report); err != nil {
		c.t.Fatal(err)
	}
}

func TestReplicaOnASlowDiskLeavesISROnlyIfTheOthersCanCommit(t *testing.T) {
	for name, tc := range map[string]struct {
		factor int16
		minISR string
		slow   []wire.BrokerID
		leave  []wire.BrokerID // brokers whose replicas should leave the ISR (see Image.ReplicaTooSlow)
	}{
		"two replicas on fast disks can commit":                {factor: 3, minISR: "2", slow: ids{1}, leave: ids{1}},
		"all three replicas are needed to commit":              {factor: 3, minISR: "3", slow: ids{1}},
		"one replica on a fast disk cannot commit":             {factor: 3, minISR: "2", slow: ids{1, 2}},
		"one replica on a fast disk would be alone in the ISR": {factor: 3, minISR: "1", slow: ids{1, 2}},
		"the faster of two replicas would be alone in the ISR": {factor: 2, minISR: "1", slow: ids{1}},
		"the only replica is on a slow disk":                   {factor: 1, minISR: "1", slow: ids{1, 2, 3}},
		"two fast replicas can commit without two slow ones":   {factor: 4, minISR: "2", slow: ids{1, 3}, leave: ids{1, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, max(3, int(tc.factor)))
			topic := c.mustCreate("t", 6, tc.factor, "min.insync.replicas", tc.minISR)
			for _, id := range tc.slow {
				c.slowDisks(id, true)
			}
			for n := range int32(6) {
				p, _ := c.img.Partition(topic, n)
				for _, id := range p.Replicas {
					if got, want := c.img.ReplicaTooSlow(topic, n, id), slices.Contains(tc.leave, id); got != want {
						t.Errorf("ReplicaTooSlow for partition %d and broker %d = %t, want %t", n, id, got, want)
					}
				}
				if slices.Contains(tc.leave, p.Leader) {
					t.Errorf("leader of partition %d = broker %d, whose disk is slow; want another one", n, p.Leader)
				}
				if len(tc.slow) == 1 && len(tc.leave) == 0 && (p.LeaderEpoch != 0 || len(p.ISR) != int(tc.factor)) {
					t.Errorf("partition %d = %+v, want no change, because the partition needs the replica on the slow disk", n, p)
				}
			}
		})
	}
}

func TestLeadershipReturnsOnceTheDiskIsFastAgain(t *testing.T) {
	c := newCluster(t, 3)
	topic := c.mustCreate("t", 1, 3, "min.insync.replicas", "2")
	p, _ := c.img.Partition(topic, 0)
	preferred := p.Replicas[0]
	leads := func(when string, want bool) {
		t.Helper()
		c.do(BalanceLeaders{To: p.Replicas})
		if now, _ := c.img.Partition(topic, 0); (now.Leader == preferred) != want {
			t.Errorf("leader %s = broker %d, preferred leader = broker %d; want the same broker = %t", when, now.Leader, preferred, want)
		}
	}
	c.slowDisks(preferred, true)
	c.mustJoin(topic, p.Replicas...) // simulates a leader of an older Troupe version, which also adds a replica on a slow disk to the ISR
	leads("while the disk is slow", false)
	c.slowDisks(preferred, false)
	leads("once the disk is fast again", true)
}

func TestRepeatedReportOfASlowDiskMovesNewLeaderships(t *testing.T) {
	c := newCluster(t, 3)
	c.slowDisks(1, true)
	topic := c.mustCreate("t", 3, 3, "min.insync.replicas", "2")
	c.slowDisks(1, true)
	for n := range int32(3) {
		if p, _ := c.img.Partition(topic, n); p.Leader == 1 {
			t.Errorf("leader of partition %d after a repeated report = broker 1, whose disk is slow; want another one", n)
		}
	}
	index := c.img.Index()
	c.slowDisks(1, true)
	if c.img.Index() != index {
		t.Error("a report without changes was written to the log, want no entry")
	}
}

func TestRegistrationClearsSlowDisks(t *testing.T) {
	c := newCluster(t, 3)
	c.slowDisks(1, true)
	c.do(registration(1, 2))
	if b, _ := c.img.Registration(1); b.Directories[0].Slow {
		t.Error("the disk is marked as slow after a new registration, want it unmarked")
	}
}

func TestReassignmentToASlowDiskCompletes(t *testing.T) {
	c := newCluster(t, 4)
	id := c.assigned()
	c.slowDisks(4, true)
	c.mustReassign(1, 2, 4)
	if c.img.ReplicaTooSlow(id, 0, 4) {
		t.Error("the new replica of a reassignment is kept out of the ISR because its disk is slow, want it to join")
	}
	c.mustJoin(id, 1, 2, 3, 4)
	c.expectReplicas(id, ids{1, 2, 4}, nil, nil)
	if !c.img.ReplicaTooSlow(id, 0, 4) {
		t.Error("the replica on the slow disk may stay in the ISR after the reassignment, want it to leave")
	}
}

func TestReplicaOnASlowDiskStaysWhileTheOthersAreBeingRemoved(t *testing.T) {
	c := newCluster(t, 4)
	id := c.assigned()
	c.slowDisks(3, true)
	c.mustReassign(3, 4)
	if c.img.ReplicaTooSlow(id, 0, 3) {
		t.Error("ReplicaTooSlow for the replica on the slow disk = true, want false: otherwise only one in-sync replica would be left after the reassignment")
	}
}

func TestLeaderOnAHungDiskYieldsOnlyToAHealthyCompleteReplica(t *testing.T) {
	for name, tc := range map[string]struct {
		factor     int16
		minISR     string
		alone      bool // the leader has removed its followers from the ISR
		othersSlow bool
		moves      bool
		inSync     int
	}{
		"two others can commit":        {factor: 3, minISR: "2", moves: true, inSync: 2},
		"the ISR needs the replica":    {factor: 3, minISR: "3", moves: true, inSync: 3},
		"one other replica":            {factor: 2, minISR: "1", moves: true, inSync: 2},
		"the others are in the ELR":    {factor: 3, minISR: "2", alone: true, moves: true, inSync: 1},
		"the others may lack records":  {factor: 3, minISR: "1", alone: true, inSync: 1},
		"the others are on slow disks": {factor: 3, minISR: "2", othersSlow: true, inSync: 3},
		"no other replica":             {factor: 1, minISR: "1", inSync: 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3)
			topic := c.mustCreate("t", 1, tc.factor, "min.insync.replicas", tc.minISR, "unclean.leader.election.enable", "true")
			before, _ := c.img.Partition(topic, 0)
			if tc.alone {
				c.mustJoin(topic, before.Leader)
			}
			for _, id := range before.Replicas[1:] {
				c.slowDisks(id, tc.othersSlow)
			}
			b, _ := c.img.Registration(before.Leader)
			dir, _ := c.img.Directory(topic, 0, b.ID)
			if err := c.do(ReportSlowDisks{Broker: b.ID, Incarnation: b.Incarnation, Directories: []DirectoryID{dir}, Hung: []DirectoryID{dir}}); err != nil {
				t.Fatal(err)
			}
			if p, _ := c.img.Partition(topic, 0); p.Leader == wire.NoBroker || (p.Leader != b.ID) != tc.moves || len(p.ISR) != tc.inSync {
				t.Errorf("partition after the disk of leader %d hung = %+v, want another leader = %t, and %d in sync", b.ID, p, tc.moves, tc.inSync)
			}
		})
	}
}
