package storage

import "github.com/troupe-mq/troupe/storage/disk"

// A large segment gets its disk blocks ahead of the appends. Otherwise ext4 accounts for each block when it is written, which takes about
// a quarter of the CPU time of a large write. The size of the file does not change, so readers and recovery see no difference.
//
// The blocks after the end of a segment stay allocated until the segment is deleted. They are at most a sixteenth of its size, and
// retention.bytes does not count them.
const (
	minPreallocateBytes = 1 << 20
	maxPreallocateBytes = 8 << 20
	preallocateDivisor  = 16

	// plentyBytes is the free space, in addition to Config.ReserveBytes, below which segments get no blocks in advance.
	plentyBytes = 1 << 30
)

// preallocate allocates disk blocks for an append of n bytes, and for later appends. The parameter "size" is the present size of the file.
func (l *Log) preallocate(cfg *LogConfig, f disk.File, size, n int64) {
	if to := preallocationEnd(size, n, cfg.SegmentBytes); to > 0 {
		if p, ok := f.(disk.Preallocator); ok {
			p.Preallocate(size, to, l.dir.cfg.ReserveBytes+plentyBytes)
		}
	}
}

// preallocationEnd returns the position up to which a segment should have blocks before n bytes are appended to it. It returns 0 if
// nothing is to be allocated. The file is divided into steps, and the append that enters a step allocates the whole step.
func preallocationEnd(size, n, segmentBytes int64) int64 {
	step := int64(maxPreallocateBytes)
	for step > size/preallocateDivisor {
		if step /= 2; step < minPreallocateBytes {
			return 0
		}
	}
	if (size+n)/step == size/step {
		return 0
	}
	return max(min(((size+n)/step+1)*step, segmentBytes), size+n)
}
