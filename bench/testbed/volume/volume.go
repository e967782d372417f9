// Package volume gives a broker a disk of its own, whose writes can be counted and limited like those of a cloud volume. It needs Linux
// and the rights of root.
package volume

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Volume is a loop device with ext4. Its blocks are in memory, so it has almost no delay of its own.
type Volume struct {
	Dir    string // mount point
	device string // MAJOR:MINOR
}

// Mount creates a directory, and mounts a new volume there. Only written blocks take memory.
func Mount(dir string, bytes int64) (*Volume, error) {
	image, err := os.CreateTemp("/dev/shm", "volume-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(image.Name()) //nolint:errcheck // a temporary file, which the loop device keeps open
	if err := errors.Join(image.Truncate(bytes), image.Close(), os.Mkdir(dir, 0o700)); err != nil {
		return nil, err
	}
	// A lazy initialization would write during the measurement.
	if _, err := run("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0", image.Name()); err != nil {
		return nil, err
	}
	if _, err := run("mount", "-o", "loop", image.Name(), dir); err != nil {
		return nil, fmt.Errorf("mount a loop device, which only root may do: %w", err)
	}
	v := &Volume{Dir: dir}
	if v.device, err = run("mountpoint", "--fs-devno", dir); err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

// Close unmounts the volume. The kernel frees the device and its memory when the last file is closed.
func (v *Volume) Close() error {
	_, err := run("umount", "--lazy", v.Dir)
	return err
}

// Writes counts the completed write requests of devices. An empty request for a flush also counts.
type Writes struct{ Requests, Bytes int64 }

// Sync writes the dirty pages of the volumes, and returns the sum of their counters.
func Sync(volumes ...*Volume) (sum Writes, _ error) {
	for _, v := range volumes {
		if _, err := run("sync", "--file-system", v.Dir); err != nil {
			return Writes{}, err
		}
		stat, err := os.ReadFile(filepath.Join("/sys/dev/block", v.device, "stat"))
		if err != nil {
			return Writes{}, err
		}
		var skip, requests, sectors int64
		if _, err := fmt.Sscan(string(stat), &skip, &skip, &skip, &skip, &requests, &skip, &sectors); err != nil {
			return Writes{}, fmt.Errorf("read the counters of device %s: %w", v.device, err)
		}
		sum.Requests += requests
		sum.Bytes += 512 * sectors
	}
	return sum, nil
}

// Discard returns the memory of deleted files to the machine.
func Discard(volumes ...*Volume) error {
	if _, err := Sync(volumes...); err != nil { // ext4 frees blocks only with the commit of the deletion
		return err
	}
	for _, v := range volumes {
		if _, err := run("fstrim", v.Dir); err != nil {
			return err
		}
	}
	return nil
}

// run returns the output of a tool. It takes no context, because it also cleans up after an interrupt.
func run(tool string, args ...string) (string, error) {
	out, err := exec.Command(tool, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", tool, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
