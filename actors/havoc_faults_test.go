package actors

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/troupe-mq/troupe/actors/system"
	"github.com/troupe-mq/troupe/storage"
	"github.com/troupe-mq/troupe/storage/faultfs"
	"github.com/troupe-mq/troupe/wire"
)

// breakThings causes random faults, one after the other.
func (h *havoc) breakThings() {
	faults := 4
	if *havocLong {
		faults = 12
	}
	for range faults {
		h.breakSomething()
	}
}

// breakSomething causes one random fault, waits for a random time, and repairs the fault.
func (h *havoc) breakSomething() {
	h.pause(2 * time.Second)
	id := wire.BrokerID(1 + h.rng.IntN(havocBrokers))
	other := 1 + id%havocBrokers
	switch kind := h.rng.IntN(10); kind {
	case 0, 1:
		if kind == 1 && h.replicated {
			h.settled()
		}
		h.crash(id, kind == 1)
		h.pause(6 * time.Second)
		h.start(id)
		if kind == 1 && h.replicated {
			h.settled()
		}
	case 2:
		power := h.rng.IntN(2) == 0 && !h.replicated
		for id := range wire.BrokerID(havocBrokers) {
			h.crash(id+1, power)
		}
		h.pause(2 * time.Second)
		h.startAll(1, 2, 3, 4)
	case 3:
		h.note("cut the link of brokers %d and %d", id, other)
		h.net.cut(id, other)
		h.pause(15 * time.Second)
		h.net.heal(id, other)
		h.note("restored the link of brokers %d and %d", id, other)
	case 4:
		h.cutOff(id)
	case 5:
		h.note("make a replica actor of broker %d panic", id)
		if part := h.members[id].partitions.Find(h.topic, int32(h.rng.IntN(havocPartitions))); part != nil {
			if pid := part.Replica(); pid != nil {
				h.members[id].sys.Send(pid, &system.KillActor{})
			}
		}
	case 6:
		h.note("make the controller actor of broker %d panic", id)
		if pid := h.members[id].client.Local(); pid != nil {
			h.members[id].sys.Send(pid, &system.KillActor{})
		}
	case 7, 8:
		h.breakDisk(id, kind)
	case 9:
		h.reassign(id)
	}
	if h.rng.IntN(2) == 0 {
		h.awaitReady()
	}
}

// killAllWithTails waits until the tail of a segment has records that the journal has made durable. It then kills all brokers, so that the
// next start must restore these records.
func (h *havoc) killAllWithTails() {
	var id wire.BrokerID
	var lost []storage.JournalRecords
	h.awaitAtMost(time.Minute, "a broker has durable records in a tail", func() bool {
		id = id%havocBrokers + 1
		lost = storage.InspectJournal(h.disks[id], "/data").OnlyInJournal()
		return len(lost) > 0
	})
	for i := range wire.BrokerID(havocBrokers) {
		h.crash((id+i-1)%havocBrokers+1, false) // first the broker with the tail
	}
	if len(storage.InspectJournal(h.disks[id], "/data").OnlyInJournal()) == 0 {
		h.t.Fatalf("the segments of broker %d have %+v after a kill, want that it has lost its tails", id, lost)
	}
	h.t.Logf("a kill of all brokers has lost the tails %+v of broker %d", lost, id)
	h.startAll(1, 2, 3, 4)
	h.settled()
}

func (h *havoc) pause(atMost time.Duration) { time.Sleep(time.Duration(h.rng.Int64N(int64(atMost)))) }

// cutOff disconnects a broker from all others for a random time.
func (h *havoc) cutOff(id wire.BrokerID) {
	h.note("disconnect broker %d", id)
	for other := range wire.BrokerID(havocBrokers) {
		if other+1 != id {
			h.net.cut(id, other+1)
		}
	}
	h.pause(15 * time.Second)
	for other := range wire.BrokerID(havocBrokers) {
		if other+1 != id {
			h.net.heal(id, other+1)
		}
	}
	h.note("connected broker %d again", id)
}

// breakDisk breaks the log of partition 1 on a broker. With kind 7, all writes fail for a random time, as on a full disk.
// With kind 8, one sync fails, and the broker restarts after a random time.
//
// No fault here delays a sync. During the delay, another goroutine could wait for a lock, and virtual time does not
// advance while a goroutine waits for a lock. So the delay would never end.
func (h *havoc) breakDisk(id wire.BrokerID, kind int) {
	disk := h.members[id].disk
	switch kind {
	case 7:
		h.note("make writes to partition 1 fail on broker %d, as on a full disk", id)
		disk.Fail(faultfs.Rule{Kind: faultfs.Write, Match: faultfs.Under("/data/" + h.name + "-1"), Times: -1, Err: syscall.ENOSPC, Short: 20})
		h.pause(15 * time.Second)
		disk.Heal()
	case 8:
		h.note("make a sync of partition 1 fail on broker %d", id)
		disk.Fail(faultfs.Rule{Kind: faultfs.Sync, Match: faultfs.Under("/data/" + h.name + "-1")})
		h.pause(5 * time.Second)
		h.crash(id, false)
		h.start(id)
	}
	h.note("repaired the disk of broker %d", id)
}

// reassign starts to move a random partition to all brokers except one, and does not wait for the end of the move.
func (h *havoc) reassign(away wire.BrokerID) {
	partition := int32(h.rng.IntN(havocPartitions))
	var to []wire.BrokerID
	for id := range wire.BrokerID(havocBrokers) {
		if id+1 != away {
			to = append(to, id+1)
		}
	}
	h.note("reassign partition %d to brokers %v", partition, to)
	ctx, cancel := context.WithTimeout(h.t.Context(), 5*time.Second)
	defer cancel()
	outcomes, err := h.any().AlterReassignments(ctx, wire.AlterReassignments{
		Partitions: []wire.Reassignment{{Topic: h.name, Partition: partition, Replicas: to}},
	})
	if err == nil && outcomes[0].Err != nil {
		h.t.Errorf("reassignment of partition %d to brokers %v = %v, want no error", partition, to, outcomes[0].Err)
	}
}

// disturb creates another topic, writes to it and deletes it, again and again until ctx ends.
func (h *havoc) disturb(ctx context.Context) {
	for ctx.Err() == nil {
		each, cancel := context.WithTimeout(ctx, 5*time.Second)
		created := h.asked().CreateTopics(each, []wire.NewTopic{{Name: "noise", Partitions: 2, ReplicationFactor: 3}}, false)
		for range 20 {
			if leader := h.leaderOf(created[0].ID, 0); leader != nil && created[0].Err == nil {
				leader.Produce(&wire.Produce{
					Topic: created[0].ID, Acks: wire.AcksLeader, Batches: recordsOf(10, wire.NoProducer, 0), Done: make(produceDone, 1),
				})
			}
			time.Sleep(20 * time.Millisecond)
		}
		_ = h.asked().DeleteTopics(each, []wire.TopicRef{{Name: "noise"}})
		cancel()
		time.Sleep(100 * time.Millisecond)
	}
}

// asked returns a running broker to which the test can send requests. If no broker runs, it waits for one.
func (h *havoc) asked() *testBroker {
	for ; ; time.Sleep(10 * time.Millisecond) {
		h.cluster.mu.Lock()
		for _, c := range h.members {
			h.cluster.mu.Unlock()
			return c
		}
		h.cluster.mu.Unlock()
	}
}

// crash kills the process of a broker. If power is true, the machine loses its power, so writes that were not synced
// can be lost.
func (h *havoc) crash(id wire.BrokerID, power bool) {
	h.note("kill broker %d, with a power cut: %t", id, power)
	h.cluster.mu.Lock()
	c := h.members[id]
	delete(h.members, id)
	h.cluster.mu.Unlock()
	if power {
		h.disks[id] = h.disks[id].Crash(h.rng)
		h.boots[id]++
	} else {
		h.disks[id] = h.disks[id].Kill()
	}
	h.net.leave(id)
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	if err := c.Stop(ctx); errors.Is(err, context.DeadlineExceeded) {
		h.t.Errorf("Stop of broker %d = %v, want an end within a minute", id, err)
	}
	for _, d := range c.dirs {
		_ = d.Close() // fails, because the disk of the killed process accepts no more calls
	}
}
