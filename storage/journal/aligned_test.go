package journal

import (
	"testing"
	"unsafe"

	"github.com/troupe-mq/troupe/storage/disk"
)

func TestFramesOfAnySizeAreAlignedForDirectWrites(t *testing.T) {
	var b Buffer
	b.Saved(Checkpoint{Shape: Shape{Salt: 1, Bytes: 1 << 30}})
	for entries := 1; entries < 500; entries = entries*3/2 + 1 {
		for range entries {
			b.Add(&Entry{Log: "orders-0", Batches: make([]byte, 1000)})
		}
		blocks := b.Take().blocks
		if address := uintptr(unsafe.Pointer(&blocks[0])); address%disk.DirectAlignment != 0 || len(blocks)%disk.DirectAlignment != 0 {
			t.Errorf("frame of %d entries has %d bytes at %#x, want multiples of %d", entries, len(blocks), address, disk.DirectAlignment)
		}
	}
}
