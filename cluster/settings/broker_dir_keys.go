package settings

import "github.com/troupe-mq/troupe/wire"

// KeyCordonedDirs is the broker key with the log directories that get no new replicas (KIP-1066).
const KeyCordonedDirs = "cordoned.log.dirs"

// KeyDirMoveRate is the broker key that limits the speed of moves between log directories.
const KeyDirMoveRate = "replica.alter.log.dirs.io.max.bytes.per.second"

// IsDirKey reports whether a broker key concerns the placement of replicas in the log directories of a broker.
func IsDirKey(name string) bool { return hasKey(brokerDirKeys, name) }

var brokerDirKeys = []Key{
	{
		Name: KeyCordonedDirs, Type: wire.TypeList, Update: PerBroker,
		Doc: "The log directories that get no new replicas, or * for all directories of the broker. They keep the replicas that they have.",
	},
	{
		Name: KeyDirMoveRate, Type: wire.TypeLong, Default: maxLong, Update: PerBroker,
		// Kafka: new records count, too, so the move of a log that grows faster never ends.
		Doc: "The largest number of bytes per second that a broker copies between its log directories. " +
			"Records that arrive during a move do not count.",
	},
}
