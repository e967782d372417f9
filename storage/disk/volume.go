package disk

import (
	"fmt"
	"slices"
	"strings"
)

// syncsWhole returns whether one syncfs can replace the fsyncs of all files on a volume, with the same durability and
// the same errors. The result depends on the type of the file system and on the release of the kernel (uname -r). If
// syncsWhole returns false, the syncer syncs each file.
//
// On ext4, xfs and btrfs, syncfs waits for the data, commits the journal or transaction, and flushes the disk's cache.
// Other file systems do less: FUSE writes nothing, an overlay (a container's own layer) does not report write-back
// errors, and ext2 does not flush the disk's cache. Before Linux 5.17 syncfs ignored the errors of the commit.
func syncsWhole(fileSystem, release string) bool {
	major, minor := kernelVersion(release)
	return (major > 5 || major == 5 && minor >= 17) && slices.Contains([]string{"ext4", "xfs", "btrfs"}, fileSystem)
}

// kernelVersion returns the first two numbers of a release such as "5.15.0-1034-aws" or "6.1-rc3", or 0 and 0 if it
// does not begin with them.
func kernelVersion(release string) (major, minor int) {
	if n, _ := fmt.Sscanf(release, "%d.%d", &major, &minor); n < 2 {
		return 0, 0
	}
	return major, minor
}

// mountType returns the type of the file system of a mount, or "" if the mount is unknown. mountInfo is the text of /proc/self/mountinfo:
//
//	36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw,errors=continue
func mountType(mountInfo string, id uint64) string {
	for line := range strings.Lines(mountInfo) {
		mount, device, _ := strings.Cut(line, " - ")
		if !strings.HasPrefix(mount, fmt.Sprintf("%d ", id)) {
			continue
		}
		fileSystem, _, _ := strings.Cut(device, " ")
		return fileSystem
	}
	return ""
}
