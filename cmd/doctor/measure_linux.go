package doctor

import (
	"golang.org/x/sys/unix"

	"github.com/troupe-mq/troupe/storage/disk"
	"github.com/troupe-mq/troupe/wire"
)

// Clock asks the kernel whether a time service keeps the clock of this machine right.
func Clock() wire.ClockState {
	var state unix.Timex
	switch _, err := unix.Adjtimex(&state); {
	case err != nil:
		return ""
	case state.Status&unix.STA_UNSYNC != 0:
		return wire.ClockFree
	}
	return wire.ClockRight
}

// readVolume fills the fields about the device and the space of the file system that has the directory.
func (d *Disk) readVolume(directory string) {
	d.Total, d.Free, _ = disk.OSFS{}.Space(directory) // 0 after an error
	var file unix.Stat_t
	if unix.Stat(directory, &file) == nil {
		d.Device = file.Dev
	}
}
