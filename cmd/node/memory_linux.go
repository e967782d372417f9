package node

import (
	"math"

	"golang.org/x/sys/unix"
)

// ulimit returns the memory that the resource limits of this process allow, in bytes, or math.MaxInt64 without a limit.
func ulimit() int64 {
	bytes := int64(math.MaxInt64)
	for _, resource := range []int{unix.RLIMIT_AS, unix.RLIMIT_DATA} {
		var limit unix.Rlimit
		if unix.Getrlimit(resource, &limit) == nil && limit.Cur < math.MaxInt64 {
			bytes = min(bytes, int64(limit.Cur))
		}
	}
	return bytes
}

// machineMemory returns the RAM of the machine in bytes, or math.MaxInt64 if it is unknown.
func machineMemory() int64 {
	var machine unix.Sysinfo_t
	if unix.Sysinfo(&machine) != nil {
		return math.MaxInt64
	}
	return int64(machine.Totalram) * int64(machine.Unit)
}
