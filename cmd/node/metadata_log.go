package node

import (
	"github.com/troupe-mq/troupe/actors/controller"
	"github.com/troupe-mq/troupe/storage/disk"
)

// ErrOutdatedMetadata ends a broker that has used a metadata log from an earlier time, for example from a restored disk.
// After a restart, the broker copies the metadata of its cluster.
var ErrOutdatedMetadata = controller.ErrOutdatedMetadata

// VerifyMetadata checks the metadata log at a path. It writes nothing, and may run while a broker uses the log.
func VerifyMetadata(fsys disk.FS, path string) ([]disk.Damage, error) {
	return controller.VerifyMetadata(fsys, path)
}

// MissingMetadata reports a log directory that has no metadata log, although its broker remembers one there.
func MissingMetadata(fsys disk.FS, dir string) []disk.Damage {
	return controller.MissingMetadata(fsys, dir)
}
