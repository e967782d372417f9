package exposition

import (
	"bufio"
	"bytes"
	"os"
	"runtime"
	"strconv"
	"sync"
	"time"
)

// cpuUse measures the processor time of the broker, to find out which share of the processors the broker leaves idle.
type cpuUse struct {
	mu     sync.Mutex
	at     time.Time // start of the present interval
	used   float64   // processor time of the process at that time, in seconds
	unused float64   // share of the processors that the process did not use in the previous interval
}

// minCPUInterval is the shortest interval for which the use of the processors is measured.
const minCPUInterval = 5 * time.Second

// idle returns the share of the processors that the process did not use in the last seconds. cpuTime is the processor
// time of the process in seconds.
func (c *cpuUse) idle(cpuTime float64, now time.Time) float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if took := now.Sub(c.at); c.at.IsZero() {
		c.at, c.used, c.unused = now, cpuTime, 1
	} else if took >= minCPUInterval {
		busy := (cpuTime - c.used) / took.Seconds() / float64(runtime.GOMAXPROCS(0))
		c.at, c.used, c.unused = now, cpuTime, min(max(1-busy, 0), 1)
	}
	return c.unused
}

// diskIO counts what the process has read and written since its start.
type diskIO struct {
	known                   bool  // false except on Linux
	read, written           int64 // bytes read from disks and written to disks
	readCalls, writtenCalls int64 // system calls, also for sockets
}

func readDiskIO() (io diskIO) {
	text, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return io
	}
	fields := map[string]*int64{"read_bytes": &io.read, "write_bytes": &io.written, "syscr": &io.readCalls, "syscw": &io.writtenCalls}
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		name, value, _ := bytes.Cut(lines.Bytes(), []byte(": "))
		if field := fields[string(name)]; field != nil {
			if *field, err = strconv.ParseInt(string(value), 10, 64); err != nil {
				return diskIO{}
			}
		}
	}
	io.known = true
	return io
}
