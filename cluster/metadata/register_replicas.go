package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// brokerRestart decides what the registration of a known broker does to its replicas. A replica is complete if it has all
// committed records.
//
//   - With durability=fsync, a replica stays complete after any restart, unless the disk lost data or is an older copy.
//   - With durability=replicated, a replica stays complete unless the machine restarted.
//   - If all disks of the broker are new, its replicas are empty.
//   - If a former disk has taken the place of a replica's disk, the replica is short.
//   - A replica in a missing directory stays complete, but cannot lead until the broker registers with this directory.
//   - The last complete replica waits for its disk, whichever disk the broker has instead: see awaited_disk.go.
//   - A replica that failed before the restart is usable again.
type brokerRestart struct {
	RegisterBroker
	img      *Image
	old      *broker
	next     Registration // only the directories
	outdated []directory  // older copies
	wiped    bool         // all directories are new
	returned bool         // a directory that was offline is back
	lostTail map[wire.TopicPartition]bool

	record       *BrokerRegistered
	short, whole []PartitionRef // replicas that get the conditions ReplicaRefilling and ReplicaWhole
}

func newRestart(c RegisterBroker, img *Image, old *broker, record *BrokerRegistered) *brokerRestart {
	isBack := func(d Directory) bool { return d.Offline && slices.Contains(c.Directories, d.ID) }
	s := &brokerRestart{
		RegisterBroker: c, img: img, old: old, record: record,
		next:     Registration{Directories: registeredDirectories(old.Directories, c.Directories)},
		outdated: c.olderCopies(img, old),
		wiped:    !slices.ContainsFunc(c.Directories, old.has),
		returned: slices.ContainsFunc(old.Directories, isBack),
		lostTail: make(map[wire.TopicPartition]bool, len(c.LostDurable)),
	}
	for _, tp := range c.LostDurable {
		s.lostTail[tp] = true
	}
	return s
}

// records returns the log entry of the registration, which changes every partition with a replica on the broker.
func (s *brokerRestart) records(env Env) []Record {
	var changes []PartitionChange
	var of *topic
	var r rules
	for t, p := range s.img.hosted(s.ID) {
		if t != of {
			of, r = t, s.img.rulesOf(t, env.sentBy(s.ID), s.availability)
			r.onOlderCopy = s.onOlderCopy
		}
		s.changeSets(&r, t, &p)
		changes = append(changes, r.next(&p))
	}
	// The conditions name the old broker epoch, so they come first. The new registration keeps them.
	return slices.Concat(s.conditions(ReplicaRefilling, s.short), s.conditions(ReplicaWhole, s.whole),
		[]Record{s.record}, partitionsChanged(changes))
}

// changeSets removes the broker's replica from the ISR, and from the ELR too if the replica is no longer complete.
func (s *brokerRestart) changeSets(r *rules, t *topic, p *partition) {
	member, home := p.member(s.ID), p.directoryOf(s.ID)
	declaredLost := (p.isr|p.elr)&^member != 0 && s.next.lacks(home, s.Replaced)
	disk := s.examineDisk(p)
	switch disk {
	case diskUsual:
	case diskBack:
		s.whole = append(s.whole, p.ref())
	case diskFormer, diskOlder, diskAwaited:
		s.short = append(s.short, p.ref())
	}
	switch {
	case s.wiped, declaredLost, disk == diskFormer:
		p.displace(member, &s.next)
	case disk == diskOlder, disk != diskAwaited && s.lostTail[wire.TopicPartition{Topic: t.id, Partition: p.number}]:
		r.markShort(p, member)
	case t.replicated && (s.BootID == "" || s.BootID != s.old.BootID):
		p.markIncomplete(member)
	default:
		r.leaveISR(p, member)
	}
}

// diskFinding is what a registration shows about the disk of one replica.
type diskFinding int8

const (
	diskUsual   diskFinding = iota // the broker has no stale log of the replica
	diskFormer                     // the replica continues on a former disk
	diskOlder                      // the replica continues on an older copy
	diskAwaited                    // the partition waits for the right disk
	diskBack                       // the awaited disk has returned
)

// examineDisk returns the finding for the broker's replica of a partition. It adds an awaited disk to the record.
func (s *brokerRestart) examineDisk(p *partition) diskFinding {
	home, needed := p.directoryOf(s.ID), p.dependsOn(p.member(s.ID))
	missing := s.next.offline(home)
	older := slices.Contains(s.outdated, home) || home == 0 && len(s.outdated) > 0
	awaited, waits := s.old.disks.awaitedBy(p, s.ID)
	if !waits && older && needed {
		awaited, waits = s.rightDisk(p)
	}
	switch {
	case waits && slices.Contains(s.startsOf(awaited.Directory), awaited.Start):
		return diskBack
	case waits:
		s.record.Disks.Awaited = append(s.record.Disks.Awaited, awaited)
		return diskAwaited
	case older:
		return diskOlder
	case missing && needed && (s.returned || len(s.outdated) > 0):
		return diskAwaited
	case missing && s.returned && !s.old.offline(home):
		return diskFormer
	case !missing && s.old.onFormerDisk(p):
		return diskBack
	}
	return diskUsual
}

// rightDisk returns the disk that an older copy has replaced, and whether the partition waits for it. The only replica of a
// partition does not wait, because it overwrites no other copy.
func (s *brokerRestart) rightDisk(p *partition) (AwaitedDisk, bool) {
	home := p.directoryOf(s.ID)
	if home == 0 || len(p.replicas) == 1 || s.img.metadataVersion() < versionDiskHistory {
		return AwaitedDisk{}, false
	}
	id := s.old.Directories[home-1].ID
	hasHistory := len(s.startsOf(id)) > 1 // otherwise the directory has lost its list, and is probably the right disk
	return AwaitedDisk{PartitionRef: p.ref(), Since: p.leaderEpoch, Directory: id, Start: s.img.lastStart(s.old, home)}, hasHistory
}

// availability is Image.availability after the registration.
func (s *brokerRestart) availability(p *partition, replica int) availability {
	switch {
	case p.replicas[replica] != s.ID:
		return s.img.availability(p, replica)
	case s.next.offline(p.dirs[replica]):
		return unavailable
	}
	return availabilityOf(s.Fenced, false)
}

// onOlderCopy is Image.onOlderCopy after the registration.
func (s *brokerRestart) onOlderCopy(p *partition) ReplicaSet {
	set := s.img.onOlderCopy(p) &^ p.member(s.ID)
	if _, waits := s.record.Disks.awaitedBy(p, s.ID); waits {
		set |= p.member(s.ID)
	}
	return set
}

func (s *brokerRestart) conditions(condition ReplicaCondition, replicas []PartitionRef) []Record {
	if len(replicas) == 0 {
		return nil
	}
	return []Record{&ReplicaConditions{Broker: s.ID, Epoch: s.old.Epoch, Condition: condition, Replicas: replicas}}
}

// displace moves a replica from a lost disk to another directory, where the replica begins with an empty log. A replica
// that may be the only complete one stays in the lost directory, because the directory may work again. Once another replica
// is elected uncleanly, the broker requests a new directory with MoveReplica.
func (p *partition) displace(member ReplicaSet, to *Registration) {
	last := p.isr|p.elr|p.lastKnownELR == member
	p.removeFromSets(member)
	if last {
		p.lastKnownELR = member
		return
	}
	p.dirs, p.assigned = slices.Clone(p.dirs), true
	for i := range p.dirs {
		if member.has(i) {
			p.dirs[i] = to.nextDirectory(int(p.topic) + int(p.number))
		}
	}
}
