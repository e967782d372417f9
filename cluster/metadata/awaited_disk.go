package metadata

import (
	"slices"

	"github.com/troupe-mq/troupe/wire"
)

// A broker can start with a wrong disk, and get the right one back later. If the right disk may have the only copy of committed
// records, the partition waits for it. Only an unclean election ends this wait earlier.
//
//	wrong disk                                  what the image remembers
//	empty                                       the replica's directory, which is offline
//	former: the broker has replaced it          the same; ReplicaRefilling says that logs in other directories are stale
//	older copy: it has the right directory id   an AwaitedDisk

// AwaitedDisk identifies the right disk of a replica whose broker has started with an older copy.
type AwaitedDisk struct {
	PartitionRef
	Since     wire.LeaderEpoch // leader epoch before the wait
	Directory DirectoryID
	Start     wire.Incarnation // process that the right disk lists, and the older copy does not
}

func (a *AwaitedDisk) fields(f *codec) {
	a.PartitionRef.fields(f)
	number(f, &a.Since)
	text(f, &a.Directory)
	number(f, &a.Start)
}

// dependsOn reports whether a replica may have committed records that all other replicas lack.
func (p *partition) dependsOn(member ReplicaSet) bool {
	complete := p.isr | p.elr
	return complete&^member == 0 && (complete|p.lastKnownELR)&member != 0
}

// awaitedBy returns the disk of a broker that a partition still waits for.
func (h *DiskHistory) awaitedBy(p *partition, of wire.BrokerID) (AwaitedDisk, bool) {
	i, found := slices.BinarySearchFunc(h.Awaited, p.ref(), AwaitedDisk.compare)
	if !found || p.uncleanEpoch > h.Awaited[i].Since || !p.dependsOn(p.member(of)) {
		return AwaitedDisk{}, false
	}
	return h.Awaited[i], true
}

// onOlderCopy returns the replicas for which a partition waits, because their brokers have older copies of their disks.
func (img *Image) onOlderCopy(p *partition) (set ReplicaSet) {
	for i, id := range p.replicas {
		if b := img.broker(id); b != nil {
			if _, waits := b.disks.awaitedBy(p, id); waits {
				set |= 1 << i
			}
		}
	}
	return set
}

// onFormerDisk reports whether a partition waits for a missing directory of this broker, and logs in the broker's other
// directories are stale.
func (b *broker) onFormerDisk(p *partition) bool {
	return p.dependsOn(p.member(b.ID)) && b.offline(p.directoryOf(b.ID)) && b.condition(p.ref()) == ReplicaRefilling
}

// OnFormerDisk reports whether a broker must not use its log of a partition, because the current log is in a missing directory.
func (img *Image) OnFormerDisk(tp wire.TopicPartition, of wire.BrokerID) bool {
	_, p, _ := img.partition(tp.Topic, tp.Partition)
	return p.member(of) != 0 && img.broker(of).onFormerDisk(&p)
}

// AwaitsDisk reports whether a partition has no leader because a broker has started with a former disk or an older copy.
func (img *Image) AwaitsDisk(tp wire.TopicPartition, of wire.BrokerID) bool {
	_, p, _ := img.partition(tp.Topic, tp.Partition)
	return img.OnFormerDisk(tp, of) || img.onOlderCopy(&p)&p.member(of) != 0
}

// LacksDirectory reports whether a partition has no leader because a broker has started without the directory of its replica, as
// with an empty disk, or because this directory has failed.
func (img *Image) LacksDirectory(tp wire.TopicPartition, of wire.BrokerID) bool {
	_, p, _ := img.partition(tp.Topic, tp.Partition)
	return p.dependsOn(p.member(of)) && img.broker(of).offline(p.directoryOf(of)) && !img.AwaitsDisk(tp, of)
}
