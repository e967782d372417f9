package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/troupe-mq/troupe/wire"
)

// swapped is a trio whose broker 1 has replaced its disk, and has then become the last complete replica.
type swapped struct {
	trio
	disks map[string]DirectoryStarts
}

func newSwapped(t *testing.T, level uint16) swapped {
	c := swapped{newTrio(t, "1"), map[string]DirectoryStarts{
		"former": {registration(1, 1).Directories[0], []wire.Incarnation{1}}, "right": {Directory: "right"}, "empty": {Directory: "empty"},
	}}
	c.write([]Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: level}})
	c.startWith("right")
	c.disks["older"], c.disks["other older"] = c.disks["right"], c.disks["right"]
	c.startWith("right")
	c.leaveOnlyFirst()
	return c
}

// leaveOnlyFirst makes broker 1 the last complete replica. The other brokers run.
func (c swapped) leaveOnlyFirst() {
	c.mustJoin(c.id, 1, 2, 3)
	c.fence(true, 2, 3)
	c.fence(false, 2, 3)
}

// startWith restarts broker 1 with a disk. All brokers then report their logs, of which broker 3 has the longest.
func (c swapped) startWith(name string) {
	c.t.Helper()
	c.fence(true, 1)
	r, disk := registration(1, c.incarnation(1)+1), c.disks[name]
	disk.Incarnations = append(slices.Clone(disk.Incarnations), r.Incarnation)
	c.disks[name] = disk
	r.Fenced, r.RaftID, r.Directories, r.Starts = true, 0, []DirectoryID{disk.Directory}, []DirectoryStarts{disk}
	if err := c.do(r).(RegisteredBroker).Err; err != nil {
		c.t.Fatal(err)
	}
	if name == "former" { // as a broker of an older version does
		c.do(MoveReplica{Topic: c.id, Broker: 1, Incarnation: r.Incarnation, Directory: disk.Directory})
		c.loseTail(1)
	}
	c.fence(false, 1)
	for id := wire.BrokerID(1); id <= 3; id++ {
		c.reportLog(id, wire.Offset(id), 0)
	}
	c.do(ElectReported{})
	var err error
	if c.img, err = DecodeSnapshot(c.img.EncodeSnapshot()); err != nil { // the wait must survive a restart of the controller
		c.t.Fatal(err)
	}
}

// sequencesOf returns all sequences of one to n of the names.
func sequencesOf(names []string, n int) [][]string {
	all := [][]string{nil}
	for i := 0; len(all[i]) < n; i++ {
		for _, name := range names {
			all = append(all, append(slices.Clone(all[i]), name))
		}
	}
	return all[1:]
}

func TestLastCompleteReplicaWaitsForItsDiskAfterAnyWrongOnes(t *testing.T) {
	for level, wrong := range map[uint16][]string{
		versionDiskHistory - 1: {"former", "empty"},
		versionDiskHistory:     {"former", "empty", "older", "other older"},
	} {
		for _, disks := range sequencesOf(wrong, 4) {
			c := newSwapped(t, level)
			for i, disk := range disks {
				c.startWith(disk)
				c.expectLeader(fmt.Sprintf("in version %d after the disks %q", level, disks[:i+1]), wire.NoBroker, false)
			}
			c.startWith("right")
			c.expectLeader(fmt.Sprintf("in version %d with the right disk after %q", level, disks), 1, slices.Contains(disks, "empty"))
			if got := c.img.ReplicaCondition(c.id, 0, 1); got != ReplicaWhole {
				t.Fatalf("condition with the right disk after %q = %d, want ReplicaWhole", disks, got)
			}
		}
	}
}

func TestUncleanElectionEndsWaitForDisk(t *testing.T) {
	c := newSwapped(t, versionDiskHistory)
	c.startWith("older")
	c.do(ElectLeaders{Unclean: true})
	c.expectLeader("after an unclean election", 3, true)
	c.leaveOnlyFirst()
	c.expectLeader("after the older copy has caught up", 1, false)
	c.startWith("right")
	c.expectLeader("with the disk that was given up", wire.NoBroker, false)
	c.startWith("older")
	c.expectLeader("with the disk that has caught up", 1, false)
}

func TestFormerDiskIsShortAndUsableIfAnotherReplicaIsComplete(t *testing.T) {
	c := newSwapped(t, versionDiskHistory)
	c.mustJoin(c.id, 1, 2, 3)
	c.fence(true, 1, 2, 3)
	c.restartWith(1, 1)
	c.fence(false, 1)
	c.expectLeader("with only the former disk", wire.NoBroker, false)
	if got, usable := c.img.ReplicaCondition(c.id, 0, 1), c.img.ReplicaUsable(c.id, 0, 1); got != ReplicaRefilling || !usable {
		t.Errorf("replica on the former disk has the condition %d, usable = %t; want ReplicaRefilling, true", got, usable)
	}
}

func TestDiskWithoutListOfStartsIsComparedAndNotAwaited(t *testing.T) {
	c := newSwapped(t, versionDiskHistory)
	c.disks["right"] = DirectoryStarts{Directory: "right"}
	c.startWith("right")
	c.expectLeader("after all reports", 3, true)
}

func TestRegistrationHasNoDiskHistoryBeforeUpgradeIsFinished(t *testing.T) {
	c := newSwapped(t, versionDiskHistory-1)
	c.startWith("older")
	if h := c.img.broker(1).disks; h.LastStarts != nil || h.Awaited != nil {
		t.Errorf("history = %+v, want none", h)
	}
}
