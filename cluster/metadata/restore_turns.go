package metadata

import (
	"github.com/troupe-mq/troupe/cluster/settings"
	"github.com/troupe-mq/troupe/wire"
)

// A tiered history can be larger than the disks. So a replica uploads the restored records while it fills its log, and
// removes them from its disk. The replicas take turns, in the order of their assignment. Each one continues at the tier end,
// so the later ones usually find nothing left to do.
//
// Turns only save work. All replicas write the same bytes, and the controller accepts one successor of each head.

// FillMode says how a replica gets the records of a restore.
type FillMode int8

// The modes of a replica.
const (
	FillDisk  FillMode = iota // all records that the log lacks stay on the disk
	FillLater                 // another replica has its turn
	FillTier                  // the replica may advance the tier
)

// FillMode returns the mode of the replica on a broker.
func (img *Image) FillMode(tp wire.TopicPartition, broker wire.BrokerID) FillMode {
	if !img.Unfilled(tp.Topic, tp.Partition) || !img.awaitsReportOf(tp.Topic, tp.Partition, broker) {
		return FillDisk
	}
	t, p, _ := img.partition(tp.Topic, tp.Partition)
	recovered := img.restore.recoveryEpoch != img.recoveryEpoch // the head may be outdated, and only a leader can settle that
	if recovered || !img.uploadsRestored(t.configs) {
		return FillDisk
	}
	for i := 0; p.replicas[i] != broker; i++ {
		if _, reported := img.reportOf(&p, i); !reported && img.availability(&p, i) == usable {
			return FillLater
		}
	}
	return FillTier
}

// uploadsRestored reports whether a restore uploads the records of a topic with the given settings.
func (img *Image) uploadsRestored(configs []Setting) bool {
	return img.metadataVersion() >= versionRestores && isOn(configs, settings.KeyTiered) && !isOn(configs, settings.KeyCopyDisabled)
}
