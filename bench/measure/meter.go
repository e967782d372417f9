package measure

import (
	"bytes"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// A run is disturbed if other processes used more CPU time than MaxOthers, or if the hypervisor withheld more than MaxSteal. Both limits are
// in percent of all cores.
const (
	MaxOthers = 10
	MaxSteal  = 5
)

// Cost is the time that a run took and the CPU time that it used.
type Cost struct {
	Elapsed time.Duration `json:"elapsed_ns"`
	Client  time.Duration `json:"client_cpu_ns"`          // CPU time of this process
	Broker  time.Duration `json:"broker_cpu_ns"`          // CPU time of the processes that were passed to Start
	Kernel  float64       `json:"kernel_threads_percent"` // CPU time of the kernel's threads, in percent of all cores
	Others  float64       `json:"others_percent"`         // CPU time of all other processes, in percent of all cores
	Steal   float64       `json:"steal_percent"`          // time that the hypervisor withheld, in percent of all cores
}

// Disturbed reports whether other work on the machine makes the result unreliable.
func (c Cost) Disturbed() bool { return c.Disturbance() != "" }

// Disturbance returns the reason why a run is disturbed, or "".
func (c Cost) Disturbance() string {
	switch {
	case c.Others > MaxOthers:
		return fmt.Sprintf("other processes used %.0f %% of the CPU time", c.Others)
	case c.Steal > MaxSteal:
		return fmt.Sprintf("the hypervisor withheld %.0f %% of the CPU time", c.Steal)
	}
	return ""
}

// Meter measures the Cost of a run, from Start to Stop.
type Meter struct {
	brokers []int
	begun   time.Time
	client  time.Duration
	broker  time.Duration
	kernel  time.Duration
	machine machineCPU
}

// Start begins to measure. The parameter "brokers" has the ids of the processes whose CPU time becomes Cost.Broker.
func Start(brokers ...int) (*Meter, error) {
	m := &Meter{brokers: brokers}
	var err error
	if m.broker, err = cpuOf(brokers); err != nil {
		return nil, err
	}
	if m.kernel, err = kernelThreadsCPU(); err != nil {
		return nil, err
	}
	if m.machine, err = readMachineCPU(); err != nil {
		return nil, err
	}
	m.client = ownCPU()
	m.begun = time.Now()
	return m, nil
}

// Stop returns the cost since Start.
func (m *Meter) Stop() (Cost, error) {
	c := Cost{Elapsed: time.Since(m.begun), Client: ownCPU() - m.client}
	broker, err := cpuOf(m.brokers)
	if err != nil {
		return c, err
	}
	c.Broker = broker - m.broker
	now, err := readMachineCPU()
	if err != nil {
		return c, err
	}
	kernel, err := kernelThreadsCPU()
	if err != nil {
		return c, err
	}
	kernel -= m.kernel
	all := c.Elapsed * time.Duration(runtime.NumCPU())
	c.Kernel = percent(kernel, all)
	c.Others = percent(now.busy-m.machine.busy-c.Client-c.Broker-kernel, all)
	c.Steal = percent(now.steal-m.machine.steal, all)
	return c, nil
}

func percent(part, whole time.Duration) float64 {
	return max(0, 100*float64(part)/float64(max(whole, 1)))
}

// tick is the unit of /proc/stat and /proc/PID/stat.
const tick = time.Second / 100

// kernelThreadsCPU returns the CPU time of all threads of the kernel.
func kernelThreadsCPU() (time.Duration, error) {
	processes, err := os.ReadDir("/proc")
	if err != nil {
		return 0, err
	}
	var total time.Duration
	for _, p := range processes {
		if _, err := strconv.Atoi(p.Name()); err != nil {
			continue // not a process
		}
		path := "/proc/" + p.Name() + "/stat"
		b, err := os.ReadFile(path)
		if err != nil {
			continue // the process has ended
		}
		cpu, err := parseKernelThread(string(b))
		if err != nil {
			return 0, fmt.Errorf("%s: %w", path, err)
		}
		total += cpu
	}
	return total, nil
}

// parseKernelThread returns the CPU time in a /proc/PID/stat if the parent of the process is kthreadd, and 0 otherwise. The format is
// pid (name) state parent ..., with the user time and the system time as 14th and 15th field.
func parseKernelThread(stat string) (time.Duration, error) {
	const kthreadd = "2"
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) < 13 {
		return 0, fmt.Errorf("%d fields after the name in %q", len(fields), stat)
	}
	if fields[1] != kthreadd {
		return 0, nil
	}
	user, err := strconv.ParseInt(fields[11], 10, 64)
	if err != nil {
		return 0, err
	}
	system, err := strconv.ParseInt(fields[12], 10, 64)
	return time.Duration(user+system) * tick, err
}

// machineCPU is the time of all cores since the machine started.
type machineCPU struct{ busy, steal time.Duration }

func readMachineCPU() (machineCPU, error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return machineCPU{}, err
	}
	line, _, _ := bytes.Cut(b, []byte("\n"))
	return parseMachineCPU(string(line))
}

// parseMachineCPU reads the first line of /proc/stat, which counts in 1/100 s:
// cpu user nice system idle iowait irq softirq steal.
func parseMachineCPU(line string) (machineCPU, error) {
	fields := strings.Fields(line)
	if len(fields) < 9 || fields[0] != "cpu" {
		return machineCPU{}, fmt.Errorf("/proc/stat begins with %q", line)
	}
	var ticks [9]time.Duration
	for i := 1; i < len(ticks); i++ {
		n, err := strconv.ParseInt(fields[i], 10, 64)
		if err != nil {
			return machineCPU{}, fmt.Errorf("/proc/stat: %w", err)
		}
		ticks[i] = time.Duration(n) * tick
	}
	return machineCPU{busy: ticks[1] + ticks[2] + ticks[3] + ticks[6] + ticks[7], steal: ticks[8]}, nil
}

// Traffic counts the bytes that processes have read and written with system calls, in files and sockets alike. A sendfile counts as both.
type Traffic struct{ Read, Written int64 }

// TrafficOf returns the sum for processes, since their starts.
func TrafficOf(pids ...int) (sum Traffic, _ error) {
	for _, pid := range pids {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
		if err != nil {
			return Traffic{}, err
		}
		var one Traffic
		if _, err := fmt.Sscanf(string(b), "rchar: %d\nwchar: %d", &one.Read, &one.Written); err != nil {
			return Traffic{}, fmt.Errorf("/proc/%d/io holds %q: %w", pid, b, err)
		}
		sum.Read += one.Read
		sum.Written += one.Written
	}
	return sum, nil
}

// ResidentBytes returns the memory that a process uses in RAM.
func ResidentBytes(pid int) (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(b))
	if len(fields) < 2 {
		return 0, fmt.Errorf("/proc/%d/statm holds %q", pid, b)
	}
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize()), err
}
