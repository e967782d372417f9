package disk

import (
	"errors"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// syncData calls fdatasync, which syncs the content and the metadata that is needed to read it.
func syncData(f *os.File) error {
	for {
		err := unix.Fdatasync(int(f.Fd()))
		if !errors.Is(err, unix.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// withDirectWrites returns a directFile on ext4 and XFS, and otherwise f. Other file systems may accept O_DIRECT and still use a cache,
// and FUSE may leave O_DSYNC to a server that ignores it.
func withDirectWrites(f *osFile) File {
	var stat unix.Statfs_t
	err := unix.Fstatfs(int(f.Fd()), &stat)
	if err != nil || (stat.Type != unix.EXT4_SUPER_MAGIC && stat.Type != unix.XFS_SUPER_MAGIC) {
		return f
	}
	direct, err := os.OpenFile(f.Name(), os.O_WRONLY|unix.O_DIRECT|unix.O_DSYNC, 0)
	if err != nil {
		return f // some mount options, such as data=journal, refuse O_DIRECT
	}
	return &directFile{File: f, direct: &osFile{File: direct}}
}

// Preallocate implements Preallocator, but only for ext4. XFS allocates blocks in advance by itself, and Btrfs would stop compressing the file.
func (f *osFile) Preallocate(from, to, keepFree int64) {
	var stat unix.Statfs_t
	fd := int(f.Fd())
	if unix.Fstatfs(fd, &stat) == nil && stat.Type == unix.EXT4_SUPER_MAGIC && int64(stat.Bavail)*stat.Bsize-(to-from) >= keepFree {
		_ = unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, from, to-from)
	}
}

// maxUnwrittenBytes limits what one file has in the queue of the disk, where the fsync of a log would wait behind it.
const maxUnwrittenBytes = 2 << 20

// WriteBack begins to write a file to the disk up to its end, and waits for all but the last maxUnwrittenBytes.
func WriteBack(file *os.File, end int64) error {
	err := unix.SyncFileRange(int(file.Fd()), 0, end, unix.SYNC_FILE_RANGE_WRITE)
	if err == nil && end > maxUnwrittenBytes {
		err = unix.SyncFileRange(int(file.Fd()), 0, end-maxUnwrittenBytes, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	}
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EPERM) {
		return nil // some sandboxes lack the call
	}
	return os.NewSyscallError("sync_file_range", err) // the kernel reports a failed write once, so fsync would succeed
}

// WriteBack implements WriteBacker.
func (f *osFile) WriteBack(end int64) error { return WriteBack(f.File, end) }

func lockFile(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

func volumeSpace(name string) (total, free int64, err error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(name, &stat); err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: name, Err: err}
	}
	return int64(stat.Blocks) * stat.Bsize, int64(stat.Bavail) * stat.Bsize, nil
}

func diskOf(name string) (device uint64, size, free int64, err error) {
	var file unix.Stat_t
	var stat unix.Statfs_t
	if err := errors.Join(unix.Stat(name, &file), unix.Statfs(name, &stat)); err != nil {
		return 0, 0, 0, &os.PathError{Op: "statfs", Path: name, Err: err}
	}
	return file.Dev, int64(stat.Blocks-stat.Bfree+stat.Bavail) * stat.Bsize, int64(stat.Bavail) * stat.Bsize, nil
}

// volume syncs a mounted file system with syncfs. It keeps a directory of the file system open, because syncfs
// reports only write errors that occurred after the directory was opened. syncfs reports each error once.
type volume struct{ dir *os.File }

func openVolume(name string) (Volume, error) {
	dir, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if !syncsWhole(fileSystemOf(int(dir.Fd()), "", unix.AT_EMPTY_PATH), kernelRelease()) {
		return nil, errors.Join(errors.ErrUnsupported, dir.Close())
	}
	return &volume{dir: dir}, nil
}

func (v *volume) Sync() error  { return os.NewSyscallError("syncfs", unix.Syncfs(int(v.dir.Fd()))) }
func (v *volume) Close() error { return v.dir.Close() }

// FileSystemType returns the type of the file system of a file or directory, such as ext4, or "" if it is unknown.
func FileSystemType(name string) string { return fileSystemOf(unix.AT_FDCWD, name, 0) }

// fileSystemOf does the same as FileSystemType for a file that is identified by the arguments of statx.
func fileSystemOf(directory int, name string, flags int) string {
	var stat unix.Statx_t
	if err := unix.Statx(directory, name, flags, unix.STATX_MNT_ID, &stat); err != nil || stat.Mask&unix.STATX_MNT_ID == 0 {
		return ""
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return ""
	}
	return mountType(string(mounts), stat.Mnt_id)
}

// statxMountUnique requests a mount id that is never reused (STATX_MNT_ID_UNIQUE, Linux 6.8).
const statxMountUnique = 0x4000

func mountOf(name string) string {
	var stat unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, name, 0, statxMountUnique, &stat); err != nil || stat.Mask&statxMountUnique == 0 {
		return ""
	}
	return strconv.FormatUint(stat.Mnt_id, 10)
}

func kernelRelease() string {
	var name unix.Utsname
	if err := unix.Uname(&name); err != nil {
		return ""
	}
	return unix.ByteSliceToString(name.Release[:])
}

// BootID returns the id of the current boot of the operating system, or "" if it is unknown.
func BootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}

// OpenFileLimit returns how many files this process may open. The Go runtime has raised the soft limit to the hard one.
func OpenFileLimit() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 1024
	}
	return int(min(limit.Cur, 1<<20))
}
