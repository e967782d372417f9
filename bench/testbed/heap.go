package testbed

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// Heap describes the heap of a broker.
type Heap struct {
	LiveBytes      int64 // after a garbage collection
	AllocatedBytes int64 // since the start of the broker
}

// ReadHeap makes a broker collect garbage, and returns the state of its heap. Unlike ReadMetrics, it does not make the broker visit its
// partitions and groups.
func ReadHeap(ctx context.Context, admin string) (heap Heap, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/debug/pprof/heap?gc=1&debug=1", nil)
	if err != nil {
		return heap, err
	}
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return heap, err
	}
	defer reply.Body.Close() //nolint:errcheck // only read
	profile, err := io.ReadAll(reply.Body)
	if err != nil {
		return heap, err
	}
	_, statistics, _ := strings.Cut(string(profile), "# runtime.MemStats\n")
	if _, err := fmt.Sscanf(statistics, "# Alloc = %d\n# TotalAlloc = %d", &heap.LiveBytes, &heap.AllocatedBytes); err != nil {
		return heap, fmt.Errorf("read the heap profile of %s (%s): %w", admin, reply.Status, err)
	}
	return heap, nil
}
