package main

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// The garbage collector keeps as much free memory as the heap has in use, to run less often. An idle broker gains nothing from
// that, and the page cache can use the memory.
const (
	idleInterval = 10 * time.Second
	sparePause   = 2 * time.Minute // after each return; Go forces a collection this often anyway
	idleShare    = 32              // an idle broker allocates less than 1/idleShare of its heap in idleInterval
	spareShare   = 16              // spare memory is worth a collection if it exceeds 1/spareShare of the heap
	leastSpare   = 16 << 20        // and this number of bytes
)

// heapUse is the state of the heap, in bytes.
type heapUse struct {
	allocated uint64 // sum of all allocations so far
	live      uint64 // objects that the last collection has kept
	held      uint64 // all objects, and free memory that was not returned to the operating system
}

func readHeapUse() heapUse {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	return heapUse{allocated: samples[0].Value.Uint64(), live: samples[1].Value.Uint64(), held: samples[2].Value.Uint64() + samples[3].Value.Uint64()}
}

// hasSpare reports whether the broker was idle since an earlier state, and holds much memory that it does not use.
func (h heapUse) hasSpare(before heapUse) bool {
	return h.allocated-before.allocated < h.live/idleShare && h.held > h.live+max(h.live/spareShare, leastSpare)
}

// returnSpareMemory returns memory to the operating system whenever the broker has become idle, until ctx ends.
func returnSpareMemory(ctx context.Context) {
	ticker := time.NewTicker(idleInterval)
	defer ticker.Stop()
	for before, pause := readHeapUse(), time.Duration(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		now := readHeapUse()
		if pause -= idleInterval; pause <= 0 && now.hasSpare(before) {
			debug.FreeOSMemory()
			pause = sparePause
		}
		before = now
	}
}
