package metadata

import "github.com/troupe-mq/troupe/cluster/settings"

// SupportsDirMoves returns whether brokers may move logs between their directories, and cordon directories.
func (img *Image) SupportsDirMoves() bool { return img.metadataVersion() >= versionDirMoves }

// CordonedDirs returns the items of this broker's cordoned.log.dirs: paths, or *.
func (l *Local) CordonedDirs() []string {
	value, _ := l.Value(settings.KeyCordonedDirs)
	return settings.SplitList(value)
}

// DirMoveRate returns the largest number of bytes per second that this broker copies between its directories. It is at least 1.
func (l *Local) DirMoveRate() int64 {
	k, _ := settings.LookupBrokerKey(settings.KeyDirMoveRate)
	v, _ := l.sources().inForce(k, nil)
	if k.Validate(v.value) != nil { // see LenientKeys
		return Unthrottled
	}
	return max(1, v.number())
}
