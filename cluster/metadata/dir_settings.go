package metadata

import "github.com/troupe-mq/troupe/wire"

// KeyCordonedDirs is the broker key with the log directories that get no new replicas (KIP-1066).
const KeyCordonedDirs = "cordoned.log.dirs"

const keyDirMoveRate = "replica.alter.log.dirs.io.max.bytes.per.second"

// versionDirMoves is the first metadata version in which brokers move logs between their directories, and cordon directories.
// An older broker would not find a log in the middle of a move, and would create an empty one.
const versionDirMoves = 7

var brokerDirKeys = []ConfigKey{
	{
		Name: KeyCordonedDirs, Type: wire.TypeList, Update: PerBroker,
		Doc: "The log directories that get no new replicas, or * for all directories of the broker. They keep the replicas that they have.",
	},
	{
		Name: keyDirMoveRate, Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		// Kafka: new records count, too, so the move of a log that grows faster never ends.
		Doc: "The largest number of bytes per second that a broker copies between its log directories. " +
			"Records that arrive during a move do not count.",
	},
}

// SupportsDirMoves returns whether brokers may move logs between their directories, and cordon directories.
func (img *Image) SupportsDirMoves() bool { return img.metadataVersion() >= versionDirMoves }

// CordonedDirs returns the items of this broker's cordoned.log.dirs: paths, or *.
func (l *Local) CordonedDirs() []string {
	value, _ := l.Value(KeyCordonedDirs)
	return splitList(value)
}

// DirMoveRate returns the largest number of bytes per second that this broker copies between its directories. It is at least 1.
func (l *Local) DirMoveRate() int64 {
	k, _ := LookupBrokerKey(keyDirMoveRate)
	v, _ := k.inForce(nil, l.sources())
	if k.Validate(v.value) != nil { // see LenientKeys
		return Unthrottled
	}
	return max(1, v.number())
}
