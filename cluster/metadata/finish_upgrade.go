package metadata

import "github.com/troupe-mq/troupe/wire"

// A rolling upgrade has two steps. First each broker restarts with the new version. The brokers still write only records that
// the old version reads, so every broker can still return to the old version. Then an operator finishes the upgrade. This
// raises the metadata version, and from then on the brokers may write newer records.

// FinishUpgrade raises the metadata version to the highest that every registered broker supports. The reply is a
// wire.UpgradeProgress.
type FinishUpgrade struct {
	DryRun bool // return the reply without raising the version
}

// Decide implements Command.
func (c FinishUpgrade) Decide(img *Image, _ Env) Decision {
	level := img.metadataVersion()
	newest, common := level, uint16(LatestMetadataVersion)
	for _, b := range img.brokers {
		newest, common = max(newest, b.metadataVersion()), min(common, b.metadataVersion())
	}
	common = max(common, level)
	progress := wire.UpgradeProgress{From: int(level), To: int(common)}
	for _, b := range img.brokers {
		if b.metadataVersion() < newest {
			progress.Behind = append(progress.Behind, b.ID)
		}
	}
	if c.DryRun || common == level {
		return Decision{Reply: progress}
	}
	records := []Record{&FeatureLevelChanged{Feature: MetadataVersion, Level: common}}
	if level < VersionTopicDefaults && common >= VersionTopicDefaults {
		records = append(records, img.firstMinISRDefaults()...)
	}
	return Decision{Records: records, Reply: progress}
}

// metadataVersion returns the highest metadata version that the broker supports.
func (r *Registration) metadataVersion() uint16 {
	if r.MetadataVersion == 0 {
		return registeredMetadataVersion
	}
	return r.MetadataVersion
}

// AllowsJournals reports whether no broker can go back to a version that lacks the journal.
func (img *Image) AllowsJournals() bool { return img.metadataVersion() >= versionJournals }

// SupportsLargePatterns reports whether every broker can match the large topic patterns that package group accepts.
func (img *Image) SupportsLargePatterns() bool { return img.metadataVersion() >= versionLargePatterns }

// AllowsCheckpointChanges reports whether no broker can go back to a version that ignores the changes of checkpoints.
func (img *Image) AllowsCheckpointChanges() bool {
	return img.metadataVersion() >= versionCheckpointChanges
}
