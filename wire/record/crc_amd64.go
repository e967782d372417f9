//go:build !purego

package record

import (
	"hash/crc32"

	"golang.org/x/sys/cpu"
)

// This file computes the CRC-32C of large batches, in blocks of 96 KiB. A large batch is usually no longer in the fast caches of the CPU
// when it is checked. Package crc32 then spends most of its time waiting for memory, because it jumps between short ranges of the batch.
// The code here divides a block into three long ranges, called lanes, and prefetches their bytes: it asks the CPU to load them
// before they are needed. BenchmarkCRC compares this code with package crc32.
//
// A CRC is computed byte by byte. Its state is the intermediate result, which has 32 bits. The checksum is the last state, inverted.
const (
	laneBytes  = 32 << 10
	blockBytes = 3 * laneBytes
)

// laneStates returns the state after each of the three lanes of a block. The first lane begins with the state in the parameter "start".
// The other two begin with 0.
//
//go:noescape
func laneStates(start uint32, block *[blockBytes]byte) (a, b, c uint32)

// updateBlocks continues a checksum over b, in blocks of 96 KiB. It returns the new checksum, and the last bytes of b that fill no block.
func updateBlocks(sum uint32, b []byte) (newSum uint32, rest []byte) {
	for cpu.X86.HasSSE42 && len(b) >= blockBytes {
		// A CRC is linear, so the state after the lanes A and B is afterZeroLane(state of A) XOR (state of B). Three lanes need this
		// formula twice.
		first, second, third := laneStates(^sum, (*[blockBytes]byte)(b))
		sum = ^(afterZeroLane(afterZeroLane(first)^second) ^ third)
		b = b[blockBytes:]
	}
	return sum, b
}

// afterZeroLane continues a CRC from the given state over 32 KiB of zeros (one lane), and returns the new state.
func afterZeroLane(state uint32) (after uint32) {
	for i := range zeroLaneBits {
		mask := -(state >> i & 1) // all ones if bit i is set, otherwise 0
		after ^= zeroLaneBits[i] & mask
	}
	return after
}

// zeroLaneBits is the lookup table of afterZeroLane. Entry i is the result for the state 1<<i.
var zeroLaneBits = func() (table [32]uint32) {
	zeros := make([]byte, laneBytes)
	for i := range table {
		table[i] = ^crc32.Update(^(1 << i), castagnoli, zeros)
	}
	return table
}()
