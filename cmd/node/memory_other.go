//go:build !linux

package node

import "math"

// ulimit and machineMemory return math.MaxInt64: on this system only GOMEMLIMIT limits the memory.
func ulimit() int64        { return math.MaxInt64 }
func machineMemory() int64 { return math.MaxInt64 }
