package config

import (
	"path/filepath"

	"golang.org/x/sys/unix"
)

// isMountPoint reports whether a volume is mounted at a path. Before Linux 5.8, it finds only a volume that is on
// another file system than its parent.
func isMountPoint(path string) bool {
	var extended unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, 0, &extended)
	if err == nil && extended.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return extended.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
	}
	var own, parent unix.Stat_t
	return unix.Stat(path, &own) == nil && unix.Stat(filepath.Dir(path), &parent) == nil && own.Dev != parent.Dev
}

// checkWritable returns an error if this process may not create files in a directory.
func checkWritable(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }
