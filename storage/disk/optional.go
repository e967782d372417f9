package disk

import "io/fs"

// An FS or a File may also implement these interfaces. Callers find them with a type assertion, and work without them.

// Volume is a mounted file system that can be synced as a whole, with one call instead of one for each file.
type Volume interface {
	// Sync makes everything durable that was written to the volume before the call. If the kernel could not write a
	// part of the volume's data to the disk since the last call, Sync returns an error.
	Sync() error
	Close() error
}

// VolumeFS is an FS that can sync volumes. OpenVolume returns errors.ErrUnsupported if a sync of the volume is not as
// safe as a sync of each file: see syncsWhole.
type VolumeFS interface {
	OpenVolume(name string) (Volume, error)
}

// MountFS is an FS that can identify the mount of a volume. Mount returns the id of the mount that holds a file. If the
// id has changed, the volume was mounted again, and unsynced data may be lost. Mount returns "" if the id is unknown.
type MountFS interface {
	Mount(name string) string
}

// DeviceFS is an FS that can identify the file system of a file: see storage.Dir.Disk.
type DeviceFS interface {
	Disk(name string) (device uint64, size, free int64, err error)
}

// PermissionFS is an FS whose files have permissions.
type PermissionFS interface {
	Chmod(name string, mode fs.FileMode) error
}

// Preallocator is a File that can allocate disk blocks without changing its size.
type Preallocator interface {
	// Preallocate allocates the blocks from the position from to the position to. It does nothing if less than keepFree bytes would stay
	// free on the volume. It reports no error, because a later write to these positions does not depend on it.
	Preallocate(from, to, keepFree int64)
}

// WriteBacker is a File that can pass its content to the disk before a sync.
type WriteBacker interface {
	// WriteBack begins to write the file up to its end, and waits until little is left. It makes nothing durable. An error counts
	// like that of a sync.
	WriteBack(end int64) error
}

// PieceBytes is the size of one write of background work. It is small, because the sync of a log may wait behind it.
const PieceBytes = 256 << 10
