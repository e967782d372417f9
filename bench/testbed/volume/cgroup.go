package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// Cgroup is the directory of a control group, of version 1 or 2.
type Cgroup string

const (
	// RootV1 is the root group of version 1.
	RootV1 Cgroup = "/sys/fs/cgroup/blkio"
	rootV2 Cgroup = "/sys/fs/cgroup"

	limitFileV1 = "blkio.throttle.write_iops_device"
	limitFileV2 = "io.max"
)

// NewCgroup creates an empty group.
func NewCgroup() (Cgroup, error) {
	root := rootV2
	if RootV1.isV1() {
		root = RootV1
	}
	dir, err := os.MkdirTemp(string(root), "troupe-")
	return Cgroup(dir), err
}

// Remove removes a group whose processes have ended.
func (g Cgroup) Remove() error { return os.Remove(string(g)) }

// Add moves a process into the group.
func (g Cgroup) Add(pid int) error { return g.write("cgroup.procs", strconv.Itoa(pid)) }

// Inside returns a command that runs another command in the group, from its first instruction on.
func (g Cgroup) Inside() []string {
	return []string{"sh", "-c", `echo $$ > "$0" && exec "$@"`, filepath.Join(string(g), "cgroup.procs")}
}

// MissesWriteback reports whether the kernel's threads bypass the limits of the group. They do most writes of a syncfs, and version 1
// charges these to the root group.
func (g Cgroup) MissesWriteback() bool {
	return g.isV1() && Cgroup(filepath.Clean(string(g))) != RootV1
}

// Limit sets how many writes per second the group may send to each of the volumes. With 0, it removes the limit.
func (g Cgroup) Limit(iops int, volumes ...*Volume) (err error) {
	file, limit := limitFileV2, "wiops=max"
	if g.isV1() {
		file, limit = limitFileV1, strconv.Itoa(iops)
	} else if iops > 0 {
		limit = fmt.Sprint("wiops=", iops)
	}
	for _, v := range volumes {
		err = errors.Join(err, g.write(file, v.device+" "+limit))
	}
	return err
}

func (g Cgroup) isV1() bool {
	_, err := os.Stat(filepath.Join(string(g), limitFileV1))
	return err == nil
}

// write creates no file, so it fails in a directory that is not a control group.
func (g Cgroup) write(file, text string) error {
	f, err := os.OpenFile(filepath.Join(string(g), file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
